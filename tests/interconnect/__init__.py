"""Tests of `ovn-ic`, which connects availability zones."""
