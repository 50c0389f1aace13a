"""Traces, megaflows and datapath actions in Open vSwitch's syntax."""
