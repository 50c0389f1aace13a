"""Tests of the twin, which runs a connection through a copy of the hosts."""
