"""Tests of the switch flow generators, one module for each feature."""
