"""Tab completion for ovs-vsctl's arguments."""

from __future__ import annotations

ARGUMENTS = {
    "BRIDGE": "Bridge.name",
    "PARENT": "Bridge.name",
    "PORT": "Port.name",
    "BOND": "Port.name",
    "IFACE": "Interface.name",
    "add-bond:BOND": "",
    "add-bond:IFACE": "",
    "add-bond-iface:IFACE": "",
    "add-port:COLUMN[:KEY]=VALUE": "@Port",
    "add-bond:COLUMN[:KEY]=VALUE": "@Port",
    "br-get-external-id:KEY": "Bridge.external_ids",
    "MODE": "secure standalone",
    "DATAPATH": "Open_vSwitch.datapaths",
}  # fmt: skip
"""How to complete each argument. A key is ARGUMENT, optionally after `COMMAND:` or `COMMAND-PREFIX:`. A value is
TABLE.COLUMN (that column's values), #TABLE (row names), @TABLE (columns to set), or a list of keywords.
"""
