"""OVSDB (RFC 7047 and its extensions): schema, transactions, monitors, file format, server and client, all without I/O.

A table is a class, and a row an immutable instance of it (`row.py`). A changed row is a new object, so a change is the pair of old and new
(`change.py`), and everybody may keep rows without copying them. A user of a database sees a `Store` (`store.py`): it reads rows, takes
changes, and sends operations (`operation.py`). It cannot tell a database in its own process from a copy of one on a server.

A transaction on a server goes this way:

    protocol/   bytes become a request, and its JSON becomes operations
    serving/    the session's rights are checked; a `wait` is put off
    engine/     rows are replaced in place; references, indexes and limits are checked; an error restores the old rows
    storage/    the commit is appended to the file
    serving/    each view of the changed rows is encoded once, and sent to all its monitors
    client/     a replica applies the update whole, and offers its changes

`data/` has the types and values for all of these. Begin with `store.py`, then `engine/database.py`.
"""
