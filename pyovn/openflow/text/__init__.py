"""The syntax of `ovs-ofctl`: flows, groups, meters and messages, printed and parsed.

The output equals Open vSwitch's, because scripts parse it. A parser raises ValueError, which names the wrong part; a `PlacedError` also has
its offset. `flow_dump.py` is a fast path that must print the same text as the general code.
"""
