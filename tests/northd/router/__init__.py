"""Tests of the router flow generators, one module for each feature."""
