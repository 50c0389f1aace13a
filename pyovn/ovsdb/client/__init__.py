"""The two stores: `replica`, a live copy of a database on a server, and `local`, a database in the same process."""
