"""The state of ovs-vswitchd: bridges, ports, flow tables, groups, meters and learned addresses.

Begin with `ofproto.py` and `bridge.py`. `classifier.py` finds flows, and `changes.py` records the dependencies of
megaflows. Whenever code changes state that translation reads, it must call `changes.invalidate` for that state.
Otherwise outdated megaflows stay in the datapath.
"""
