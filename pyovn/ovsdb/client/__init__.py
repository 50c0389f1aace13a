"""The two implementations of `Store`: `replica.py`, a live copy of a database on a server, and `local.py`, a database
in the same process.

A replica's rows (`copy.py`) always equal a state that the server had, because an update is applied completely or not at
all. If an update is inconsistent with those rows, the replica reconnects and requests all rows. While disconnected it
keeps its rows, and its transactions fail at once.
"""
