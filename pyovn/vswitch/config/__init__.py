"""Applies the Open_vSwitch database to the switch, and reports back to it."""
