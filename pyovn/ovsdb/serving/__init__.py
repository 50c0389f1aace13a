"""The database server: sessions, requests, monitors, permissions and relays.

A client receives the updates of its monitors before the reply to its own transaction. A commit costs time only for the monitors that want
its rows (`audience.py`), and each view of it is encoded once (`monitor.py`). A slow client delays no other: its updates are merged until it
reads again. An exception while serving a session ends only that session. Begin with `server.py`.
"""
