"""Translation's data in arrays of 64-bit words, which compiled code reads without Python objects.

`packet.py` holds a packet, `index.py` the keys of a subtable, and `fields.py` joins them as an implementation of
`xlate.fields.Fields`. The actions are those of `xlate/`. Every index into an array is checked, also in compiled code.

These modules need the library `librt`. They also run uncompiled, for tests, but are then slower than
`xlate/list_fields.py`.
"""
