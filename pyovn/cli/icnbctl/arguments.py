"""Tab completion for ovn-ic-nbctl's arguments."""

from __future__ import annotations

ARGUMENTS = {
    "SWITCH": "Transit_Switch.name",
    "ROUTER": "Transit_Router.name",
    "trp-del:PORT": "Transit_Router_Port.name",
    "trp-add:COLUMN[:KEY]=VALUE": "@Transit_Router_Port",
    "ts-add:SWITCH": "",
    "tr-add:ROUTER": "",
}
"""How to complete each argument. A key is ARGUMENT, optionally after `COMMAND:` or `COMMAND-PREFIX:`. A value is
TABLE.COLUMN (that column's values), #TABLE (row names), @TABLE (columns to set), or a list of keywords.
"""
