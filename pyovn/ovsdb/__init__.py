"""OVSDB (RFC 7047 and its extensions): schema, transactions, monitors, file format, server and client, all without I/O.

A table is a class, and a row is an immutable instance of it (`row.py`). A changed row is a new object, so a change is
the pair of old and new row (`change.py`), and any code may keep rows without copying them. Code that uses a database
sees a `Store` (`store.py`), through which it reads rows, collects changes, and sends operations (`operation.py`). The
interface is the same for a database in the same process and for a replica of a remote database.

A transaction on a server passes through these packages:

- `protocol/` turns bytes into a request, and its JSON into operations.
- `serving/` checks the session's permissions, and defers a `wait`.
- `engine/` replaces rows in place, and checks references, indexes and limits. An error restores the old rows.
- `storage/` appends the commit to the file.
- `serving/` encodes the update once for each distinct monitor request, and sends it to all monitors with that request.
- `client/` applies the update to a replica atomically, and queues the row changes for `take_changes`.

`data/` has the types and values for all of these. Begin with `store.py`, then `engine/database.py`.
"""
