"""Tab completion for ovn-ic-sbctl's arguments."""

from __future__ import annotations

ARGUMENTS = {
    "AZ": "Availability_Zone.name",
}
"""How to complete each argument. A key is ARGUMENT, optionally after `COMMAND:` or `COMMAND-PREFIX:`. A value is
TABLE.COLUMN (that column's values), #TABLE (row names), @TABLE (columns to set), or a list of keywords.
"""
