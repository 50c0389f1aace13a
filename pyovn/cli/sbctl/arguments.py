"""Tab completion for ovn-sbctl's arguments."""

from __future__ import annotations

ARGUMENTS = {
    "CHASSIS": "Chassis.name",
    "PORT": "Port_Binding.logical_port",
    "DATAPATH": "#Datapath_Binding",
    "SWITCH": "#Datapath_Binding",
    "ENCAP-TYPE": "geneve vxlan",
}
"""How to complete each argument. A key is ARGUMENT, optionally after `COMMAND:` or `COMMAND-PREFIX:`. A value is
TABLE.COLUMN (that column's values), #TABLE (row names), @TABLE (columns to set), or a list of keywords.
"""
