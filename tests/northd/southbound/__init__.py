"""Tests of the southbound rows that ovn-northd generates."""
