"""Parses and builds protocol headers, one protocol per file, and extracts the fields that a switch matches on.

There are two views of a frame. Code that answers packets uses a protocol's `parse` and `build`, which check everything and raise
`Malformed`. The switch uses `flow.py`, which reads a frame once into a list of numbers, one for each slot of `slot.py`. Matches and
actions work on that list, and `rewrite.py` writes the changed fields back into the frame. Addresses are numbers in both views
(`address.py`).

A frame may exceed the MTU or lack its checksum until it is sent to a device without those offloads (`offload.py`).
"""
