"""Runs the test suites of Open vSwitch and OVN with pyovn's programs.

`docs/internals/clouds.md` describes the command.
"""
