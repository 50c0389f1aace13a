"""Debian's FRR for `test_frr.py`."""
