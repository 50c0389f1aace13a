"""The database server of a process."""
