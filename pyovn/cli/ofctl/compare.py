"""The commands of ovs-ofctl that compare sets of flows."""

from __future__ import annotations

from struct import error

from pyovn.cli.ofctl.changes import deliver, read_lines
from pyovn.cli.ofctl.flows import flow_of, flows_to_send
from pyovn.core.value import replace
from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.message_registry import decode, encode, find_form
from pyovn.openflow.messages.flow_entries import flow_entries
from pyovn.openflow.messages.flow_mods import FlowCommand, FlowMod
from pyovn.openflow.messages.flow_parts import ALL_TABLES
from pyovn.openflow.messages.flow_stats import FlowStatsReply, FlowStatsRequest
from pyovn.openflow.text.action_text import format_actions
from pyovn.openflow.text.flow_formats import ANY_FORMAT, PLAIN, WITH_TABLES, formats_since
from pyovn.openflow.text.match_text import format_match
from pyovn.openflow.versions import OF13

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

    from pyovn.cli.ofctl.call import OfctlCall
    from pyovn.cli.ofctl.client import OpenFlowClient
    from pyovn.openflow.ports import Names

    FlowSet = dict[tuple[int, int, str], tuple[str, FlowMod]]
    """Flows keyed by (table, negated priority, match). Each value is the text of the cookie, timeouts, importance and
    actions, and the flow itself.
    """


def _flow_set(flows: Iterable[FlowMod], version: int | None) -> FlowSet:
    """Index flows for comparison. With a version, they are normalized as a switch would report them in that OpenFlow
    version.
    """
    by_key = {}
    for flow in (replace(given, table=0) if given.table == ALL_TABLES else given for given in flows):
        seen = decode(encode(flow, version, 0))[2] if version else flow
        assert isinstance(seen, FlowMod)
        by_key[flow.table, -flow.priority, format_match(seen.match)] = (_details(seen, None), flow)
    return by_key


def _details(flow: FlowMod, names: Names) -> str:
    text = f" cookie={flow.cookie:#x}" if flow.cookie else ""
    text += "".join(
        f" {name}={getattr(flow, name)}"
        for name in ("idle_timeout", "hard_timeout", "importance")
        if getattr(flow, name)
    )
    return f"{text} actions={format_actions(flow.actions, names)}"


def _on_switch(client: OpenFlowClient, chosen: int) -> list[FlowMod]:
    if client.version >= OF13:
        return [flow for data in client.replies(FlowStatsRequest()) for flow in _flows_of(client, data)]
    replies = client.ask(FlowStatsRequest(is_plain=bool(chosen & PLAIN)), FlowStatsReply)
    return [flow for reply in replies for flow in _additions(reply)]


def _flows_of(client: OpenFlowClient, data: bytes) -> list[FlowMod]:
    """Decode a part of a reply quickly. Anything unusual goes to the general decoder, which also reports errors."""
    try:
        if find_form(data)[0].name == "OFPST_FLOW reply":
            return [entry.decoded() for entry in flow_entries(data)]
    except OpenFlowError, error:
        pass
    return _additions(client.decode(data, FlowStatsReply))


def _additions(reply: FlowStatsReply) -> list[FlowMod]:
    kept = ("match", "actions", "table", "priority", "cookie", "idle_timeout", "hard_timeout", "importance")
    return [FlowMod(**{name: getattr(flow, name) for name in kept}) for flow in reply.flows]


def _without_equals(wanted: list[FlowMod], here: list[FlowMod]) -> tuple[list[FlowMod], list[FlowMod]]:
    """Remove the flows that are in both lists. Comparing `FlowMod` values is much faster than comparing their texts. Of
    several flows with the same table, priority and match, only the last is kept.
    """
    left, right = (
        {(each.table % ALL_TABLES, each.priority, each.match.terms): each for each in flows} for flows in (wanted, here)
    )
    # Many flows share their actions, so compare each pair of tuples once.
    same_actions: dict[tuple[int, int], bool] = {}
    different = []
    for key, flow in left.items():
        other = right.get(key)
        if other is not None and _settings(flow) == _settings(other):
            pair = id(flow.actions), id(other.actions)
            if pair not in same_actions:
                same_actions[pair] = flow.actions == other.actions
            if same_actions[pair]:
                del right[key]
                continue
        different.append(flow)
    return different, list(right.values())


def _settings(flow: FlowMod) -> tuple[int, ...]:
    return flow.cookie, flow.idle_timeout, flow.hard_timeout, flow.importance


def diff_flows(call: OfctlCall) -> int:
    """`diff-flows SOURCE1 SOURCE2`: compare the flows of switches or files; exit status 2 if they differ."""
    switches = [source for source in call.words if source[:1] not in "-." and not call.world.is_file(source)]
    call.switch, call.names = (switches[0], call.names) if switches else ("", None)
    files = {
        name: read_lines(call, name, lambda line: flow_of(call, line, FlowCommand.ADD))
        for name in call.words
        if name not in switches
    }
    sides = {name: flows for name, (flows, _) in files.items()}
    version = None
    for call.switch in switches:
        client, chosen = call.connect_for_flows(
            next((usable for _, usable in files.values()), ANY_FORMAT), dumping=True
        )
        sides[call.switch], version = _on_switch(client, chosen), client.version
    unequal = _without_equals(*(sides[source] for source in call.words))
    left, right = (_flow_set(flows, version if name in files else None) for name, flows in zip(call.words, unequal))
    different = [
        key
        for key in sorted(left.keys() | right.keys())
        if key not in left or key not in right or left[key][0] != right[key][0]
    ]
    for key in different:
        for sign, flow in ((sign, side[key][1]) for sign, side in (("-", left), ("+", right)) if key in side):
            table = f"table={flow.table} " if flow.table else ""
            call.out(
                f"{sign}{table}{format_match(flow.match, flow.priority, call.shown_names)}"
                f"{_details(flow, call.shown_names)}\n"
            )
    return 2 if different else 0


def replace_flows(call: OfctlCall) -> None:
    """`replace-flows SWITCH FILE`: make the switch's flows those in a file, changing only what differs."""
    flows, usable = flows_to_send(call, FlowCommand.ADD)
    bundled = "bundle" in call.options
    client, chosen = call.connect_for_flows(usable & (formats_since(OF13) if bundled else WITH_TABLES), dumping=True)
    present = _on_switch(client, chosen)
    if "readd" not in call.options:
        flows, present = _without_equals(flows, present)
    wanted = _flow_set(flows, client.version)
    here = _flow_set(present, None)
    changes = [
        replace(flow, command=FlowCommand.DELETE_STRICT, actions=(), importance=0)
        for key, (_, flow) in here.items()
        if key not in wanted
    ]
    changes += [
        flow
        for key, (text, flow) in wanted.items()
        if "readd" in call.options or key not in here or here[key][0] != text
    ]
    deliver(call, client, sorted(changes, key=lambda flow: flow.table), bundled=bundled)
