"""Tests of topology files, `pyovn apply` and `pyovn export`."""
