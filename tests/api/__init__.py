"""Tests of the stable interface that docs/api.md promises."""
