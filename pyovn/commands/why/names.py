"""The candidates of Tab completion for the two ends of a question."""

from __future__ import annotations

from pyovn.commands.call import Call
from pyovn.diagnostics.model.endpoints.directory import directory_in
from pyovn.schemas import nb


def endpoints(call: Call) -> list[str]:
    """The VMs' ports and the switches, by the names that the answers show."""
    names = ["any", "internet"]
    for northbound in call.databases.northbound_readers():
        directory = directory_in(northbound)
        for uuid, port in directory.rows(nb.LogicalSwitchPort).items():
            if isinstance(port, nb.LogicalSwitchPort) and not port.type:
                names.append(directory.shown(nb.LogicalSwitchPort, uuid))
        names += (directory.shown(nb.LogicalSwitch, uuid) for uuid in directory.rows(nb.LogicalSwitch))
    return names
