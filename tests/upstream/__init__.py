"""Runs the test suites of Open vSwitch and OVN with pyovn's programs.

`docs/internals/upstream-tests.md` describes the command.
"""
