"""Tests of `pyovn why --probe` and `pyovn doctor --probe`."""
