"""Tab completion for vtep-ctl's arguments."""

from __future__ import annotations

ARGUMENTS = {
    "PS": "Physical_Switch.name",
    "PORT": "Physical_Port.name",
    "LS": "Logical_Switch.name",
    "LR": "Logical_Router.name",
    "MODE": "service_node source_node",
    "ENCAP": "vxlan_over_ipv4",
    "add-ps:PS": "",
    "add-port:PORT": "",
    "add-ls:LS": "",
    "add-lr:LR": "",
}  # fmt: skip
"""How to complete each argument. A key is ARGUMENT, optionally after `COMMAND:` or `COMMAND-PREFIX:`. A value is
TABLE.COLUMN (that column's values), #TABLE (row names), @TABLE (columns to set), or a list of keywords.
"""
