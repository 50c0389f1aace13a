"""The commands of ovs-ofctl that print flows."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.core.value import replace
from pyovn.openflow.fields import FIELDS
from pyovn.openflow.match import meets
from pyovn.openflow.message_registry import find_form
from pyovn.openflow.messages.flow_stats import AggregateRequest, FlowStatsReply, FlowStatsRequest, format_flow_stats
from pyovn.openflow.text.flow_formats import ANY_FORMAT, NXM10, PLAIN, PLAIN10
from pyovn.openflow.text.message_text import format_title, hex_dump

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from pyovn.cli.ofctl.call import OfctlCall
    from pyovn.cli.ofctl.client import OpenFlowClient
    from pyovn.openflow.messages.flow_stats import FlowSelection, FlowStats


def _request(call: OfctlCall, kind: type[FlowSelection]) -> tuple[OpenFlowClient, FlowSelection]:
    request = kind()
    usable = ANY_FORMAT
    if call.word(1):
        from pyovn.cli.ofctl.flows import flow_of
        from pyovn.openflow.messages.flow_mods import FlowCommand

        flow, usable = flow_of(call, call.words[1], FlowCommand.DELETE)
        request = kind(flow.match, flow.table, flow.out_port, flow.out_group, flow.cookie, flow.cookie_mask)
    # Also allow the OpenFlow 1.0 formats without the table id extension: unlike a flow mod, a statistics request can
    # always name a table.
    client, chosen = call.connect_for_flows(usable | usable >> 1 & (PLAIN10 | NXM10), dumping=True)
    return client, replace(request, is_plain=bool(chosen & PLAIN))


def dump_flows(call: OfctlCall) -> None:
    """`dump-flows SWITCH [FLOW]`: print flows with their statistics."""
    from pyovn.openflow.text.flow_dump import FlowPrinter

    keys = [
        _sort_key(key or "priority", -1 if name == "rsort" else 1)
        for name, key in call.options.given
        if name in ("sort", "rsort")
    ]
    client, request = _request(call, FlowStatsRequest)
    names = call.shown_names
    stats = call.options.last_of("stats", "no-stats") != "no-stats"
    if keys:
        flows = [flow for reply in client.ask(request, FlowStatsReply) for flow in reply.flows]
        flows.sort(key=lambda flow: ([key(flow) for key in keys], -flow.priority))
        _print(call, "".join(f" {format_flow_stats(flow, names, stats=stats)}\n" for flow in flows))
        return
    printer = FlowPrinter(client.version, names, stats=stats)
    for data in client.replies(request):
        form = find_form(data)[0]
        if form.layout.kind is not FlowStatsReply:
            client.decode(data, FlowStatsReply)
        if stats and not call.shows_names:
            call.out(format_title(form, data) + "\n")
        _print(call, printer.lines(data))
        if call.verbosity >= 4:
            call.out(hex_dump(data))


def _print(call: OfctlCall, lines: str) -> None:
    if call.options.is_colored(call.world.is_terminal):
        from pyovn.openflow.text.flow_colors import colored

        lines = colored(lines, call.world.colors)
    call.out(lines)


def _sort_key(name: str, sign: int) -> Callable[[FlowStats], tuple[bool, int]]:
    """The sort key for one --sort or --rsort field. Flows that do not match on the field come last in both
    directions.
    """
    if name.lower() in ("priority", "table"):
        return lambda flow: (False, sign * getattr(flow, name.lower()))
    if name not in FIELDS:
        raise CommandError(f"{name}: unknown field name")

    def key(flow: FlowStats) -> tuple[bool, int]:
        value, mask = flow.match.get(FIELDS[name])
        return not mask or not meets(flow.match, FIELDS[name].need), sign * value

    return key


def dump_aggregate(call: OfctlCall) -> None:
    """`dump-aggregate SWITCH [FLOW]`: print the total statistics of flows."""
    client, request = _request(call, AggregateRequest)
    call.dump(request, client)
