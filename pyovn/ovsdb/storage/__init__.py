"""Database files (ovsdb(5)). `log` has the records, and `database_file` joins them with a database."""
