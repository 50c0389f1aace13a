"""Parses and builds protocol headers, one protocol per file, and extracts the fields that OpenFlow matches on.

There are two views of a frame. Code that answers packets uses a protocol's `parse` and `build`; `parse` checks
everything and raises `Malformed`. ovs-vswitchd uses `flow.py`, which reads a frame once into a list of integers. An
index into that list is called a slot, and `slot.py` names the slots. Matches and actions work on that list, and
`rewrite.py` writes the changed fields back into the frame. Addresses are integers in both views (`address.py`).

A frame may exceed the MTU or lack its checksum until it is sent to a device without segmentation and checksum offloads
(`offload.py`).
"""
