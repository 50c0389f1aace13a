"""Tests of parsing, formatting and encoding logical actions."""
