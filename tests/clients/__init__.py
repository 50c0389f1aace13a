"""Tests of third-party software with pyovn's Debian package.

Each runs in its own container-like machine (`machine.py`). `make test-clients` runs them.
"""
