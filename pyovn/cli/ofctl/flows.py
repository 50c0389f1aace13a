"""The commands of ovs-ofctl that change flows."""

from __future__ import annotations

from pyovn.cli.ofctl.changes import first_word, print_parsed, read_lines, send_changes
from pyovn.core.value import replace
from pyovn.openflow.messages.flow_mods import FlowCommand, normalized_with_log
from pyovn.openflow.text import flow_parse

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.ofctl.call import OfctlCall
    from pyovn.openflow.messages.flow_mods import FlowMod


def flow_of(call: OfctlCall, text: str, command: FlowCommand | None) -> tuple[FlowMod, int]:
    """Parse a flow; also returns the flow formats that can express it. If `command` is None, an optional first keyword
    gives it (default: add).
    """
    if command is None:
        text, command = first_word(text, flow_parse.FLOW_COMMANDS, FlowCommand.ADD)
    flow, formats = flow_parse.parse_flow(text, command, call.names)
    match = normalized_with_log(flow.match, call.log)
    return flow if match is flow.match else replace(flow, match=match), formats


def _from_file(call: OfctlCall, command: FlowCommand) -> None:
    send_changes(call, *flows_to_send(call, None if command is FlowCommand.ADD else command))


def flows_to_send(call: OfctlCall, command: FlowCommand | None) -> tuple[list[FlowMod], int]:
    """Parse the command's file of flows; also returns their usable formats. Only a bundle is atomic, so without
    --bundle each flow is first checked against the switch's groups, meters and tunnel options.
    """
    from pyovn.cli.ofctl.inventory import SwitchInventory

    inventory = SwitchInventory(call)

    def parse(line: str) -> tuple[FlowMod, int]:
        flow, formats = flow_of(call, line, command)
        if "bundle" not in call.options:
            inventory.check(flow, line)
        return flow, formats

    return read_lines(call, call.words[1], parse)


def _change(call: OfctlCall, command: FlowCommand) -> None:
    if call.word(1) == "-":
        _from_file(call, command)
    else:
        flow, formats = flow_of(call, call.word(1), command)
        send_changes(call, [flow], formats)


def add_flow(call: OfctlCall) -> None:
    """`add-flow SWITCH FLOW`: add a flow."""
    _change(call, FlowCommand.ADD)


def add_flows(call: OfctlCall) -> None:
    """`add-flows SWITCH FILE`: add the flows in a file; none if a line is wrong."""
    _from_file(call, FlowCommand.ADD)


def mod_flows(call: OfctlCall) -> None:
    """`mod-flows SWITCH FLOW`: change the actions of matching flows."""
    _change(call, FlowCommand.MODIFY_STRICT if "strict" in call.options else FlowCommand.MODIFY)


def del_flows(call: OfctlCall) -> None:
    """`del-flows SWITCH [FLOW]`: delete matching flows, or all."""
    _change(call, FlowCommand.DELETE_STRICT if "strict" in call.options else FlowCommand.DELETE)


def parse_flow(call: OfctlCall) -> None:
    """`parse-flow FLOW`: print a flow as it would be sent, without a switch."""
    call.names = None
    flow, formats = flow_of(call, call.words[0], FlowCommand.ADD)
    print_parsed(call, [flow], formats)


def parse_flows(call: OfctlCall) -> None:
    """`parse-flows FILE`: print the flows in a file as they would be sent, without a switch."""
    call.names = None
    print_parsed(call, *read_lines(call, call.words[0], lambda line: flow_of(call, line, None)))
