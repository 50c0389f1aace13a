"""Tests of the front end that the commands of `pyovn` share."""
