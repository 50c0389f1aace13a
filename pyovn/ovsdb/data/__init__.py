"""Schemas and values (RFC 7047 3.2 and 5.1): their checks, their JSON and their text.

Outside input is checked here, once, and a bad value raises `OvsdbError` in `ovsdb-server`'s words. So every value that other packages see
satisfies its column's type, with sets and maps sorted. Begin with `schema.py` and `value.py`.
"""
