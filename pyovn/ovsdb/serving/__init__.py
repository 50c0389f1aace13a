"""The database server: sessions, requests, monitors, permissions and relays.

A client receives the updates of its monitors before the reply to its own transaction. A commit costs time only for the
monitors that select its rows (`audience.py`). Clients that get the same rows share their encoding (`monitor.py`,
`download.py`). A slow client does not delay other clients: its updates are merged until it reads again. An exception
while serving a session ends only that session.

`history.py` keeps the latest commits, so that a relay's clients get only the missed changes after a reconnection. For a
standalone database the server sends all rows again, as upstream does, because clients' tests expect that;
`--keep-history` changes this. If a session is read-only or has an RBAC role, its transaction is tried and rolled back
before it waits or is forwarded (`rights.py`, `guards.py`). Begin with `server.py`.
"""
