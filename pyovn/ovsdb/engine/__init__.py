"""A database in memory and its transactions. Begin with `database`."""
