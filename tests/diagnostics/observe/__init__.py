"""Tests of `pyovn observe`."""
