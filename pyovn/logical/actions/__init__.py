"""The actions of logical flows, one class each.

A `read_…` function parses an action, `format` prints it, and `encode` compiles it to OpenFlow. A class's docstring is
its entry in ovn-logical-flows(7), in the form "`SYNTAX`: meaning". Invalid text raises `LogicalError` in OVN's words.
Begin with `read.py`, which lists the keywords, and `flow.py`.
"""
