"""Traces, megaflows and datapath actions in Open vSwitch's syntax.

A line of `dpctl/dump-flows` can be pasted into `ofproto/trace`, of pyovn or of Open vSwitch. A trace (`explain.py`)
uses the real translation, so it cannot differ from the forwarding. Invalid text is refused with a one-line error.
"""
