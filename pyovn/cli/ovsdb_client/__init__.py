"""The commands of `ovsdb-client` (ovsdb-client(1)).

`program.py` parses the command line, and calls one function of `commands.py`, `backup.py` or `watch.py` with a `Job`.
These functions work on JSON and need no built-in schema, so they work with any database. A server's error becomes a
`CommandError`.
"""
