"""Tests of the model of the outside."""
