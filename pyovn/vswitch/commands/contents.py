"""All ovs-appctl commands of ovs-vswitchd."""

from __future__ import annotations

from pyovn.vswitch.commands import (
    bonds,
    connections,
    datapaths,
    features,
    flows,
    fragments,
    lacp,
    mac_tables,
    monitors,
    observing,
    pmd_threads,
    refused,
    snooping,
    spanning_trees,
    tracing,
    tunnels,
    upkeep,
)
from pyovn.vswitch.commands.command import Command

COMMANDS: tuple[Command, ...] = (
    *tracing.COMMANDS,
    *flows.COMMANDS,
    *datapaths.COMMANDS,
    *mac_tables.COMMANDS,
    *monitors.COMMANDS,
    *observing.COMMANDS,
    *connections.COMMANDS,
    *fragments.COMMANDS,
    *bonds.COMMANDS,
    *lacp.COMMANDS,
    *spanning_trees.COMMANDS,
    *tunnels.COMMANDS,
    *upkeep.COMMANDS,
    *features.COMMANDS,
    *snooping.COMMANDS,
    *pmd_threads.COMMANDS,
    *refused.COMMANDS,
)
