"""Schemas and values (RFC 7047 3.2 and 5.1): their validation, JSON form and text form.

Outside input is checked here, once, and a bad value raises `OvsdbError` with the same message as upstream's
`ovsdb-server`. So every value that other packages see satisfies its column's type, with sets and maps sorted. Begin
with `schema.py` and `value.py`.
"""
