"""The syntax of `ovs-ofctl`: flows, groups, meters and messages, printed and parsed.

The output equals Open vSwitch's, because scripts parse it. A parser raises a ValueError that names the invalid part; a
`PlacedError` also has the offset of that part. `flow_dump.py` is an optimized printer that must produce the same text
as the general code.
"""
