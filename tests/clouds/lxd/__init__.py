"""Debian's LXD for `test_lxd.py`."""
