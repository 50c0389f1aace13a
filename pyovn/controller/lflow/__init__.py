"""Compiles logical flows to OpenFlow flows. Begin with `logical_flows.py`.

A flow of a datapath group is compiled once, and the members of large address sets are filled in afterwards, so the work
is proportional to the change. A flow that does not parse is logged and skipped.
"""
