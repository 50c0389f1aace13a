"""The state of a switch: bridges, ports, flow tables, groups, meters and learned addresses.

Begin with `ofproto.py` and `bridge.py`. `classifier.py` finds flows, and `changes.py` records the dependencies of megaflows. Code that
changes anything that translation reads must call `changes.invalidate` for it. Otherwise outdated megaflows stay in the datapath.
"""
