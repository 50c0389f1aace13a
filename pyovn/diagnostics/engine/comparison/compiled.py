"""Reads the rules of a switch or router back from its logical flows, port bindings and port groups.

For example, `lr-route-add r1 10.9.0.0/16 10.0.0.7` causes a flow that matches `ip4.dst == 10.9.0.0/16`, and whose
actions have `reg0 = 10.0.0.7;`. `_routes` turns it into the key `("dst", "10.9.0.0/16", False, "10.0.0.7/32")`, which
`configured.py` also makes from the row. `rules.py` lists the keys.

The flows are read with regular expressions, which must fit the flows of every release of ovn-northd.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from pyovn.diagnostics.engine.comparison.rules import (
    EXEMPTED,
    LINK,
    NOT_A_REPLY,
    SECURITY,
    Rule,
    bare,
    copied_options,
    nat_conditions,
    port_type,
    prefix_of,
    router_port_key,
    without_register_tests,
)
from pyovn.diagnostics.engine.reach.flows import tables_in
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import Datapath
from pyovn.diagnostics.model.network.addresses import PROTOCOLS, PortAddress, addresses_in
from pyovn.diagnostics.model.network.stages import ACL_EVAL, is_refusal, stage_named
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.logical.actions.learned import parse_endpoint
from pyovn.logical.lexer import STRING_LITERAL, unquote
from pyovn.logical.port_security import enforced
from pyovn.northd.pipeline import Stage
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import PortOptions

_ACL_OFFSET = 1000
_MAX_PRIORITY = 32767
_ADDRESS = r"[0-9a-fA-F]*[.:][0-9a-fA-F.:/]*"

# ACLs: reg8[30..31] has the tier, reg0[7] to reg0[10] the hints from conntrack, and reg8[16] to reg8[18] the verdict.
_TIER = re.compile(r"reg8\[30\.\.31\] == (\d) && ")
_CONNTRACK_HINT = re.compile(r"(?:reg8\[30\.\.31\] == \d && )?\(?reg0\[(?:7|8|9|10)\] == 1")
_LOG = re.compile(rf'log\((?:{STRING_LITERAL}|[^")])*\);')
_VERDICTS = {"reg8[16] = 1": "allow", "reg8[17] = 1": "drop", "reg8[18] = 1": "reject"}

# Ports: a switch drops the packets to a disabled port, and a router admits multicast from each enabled one.
_TO_PORT = re.compile(rf"outport == ({STRING_LITERAL})")
_MULTICAST_FROM_PORT = re.compile(rf"eth\.mcast && inport == ({STRING_LITERAL})(?: &&.*)?")
_NO_PORT = "none"
"""The `outport` of a packet for an unknown MAC address, which is dropped like one for a disabled port."""

# Routes and policies: reg7 has the route table, reg0 or xxreg0 the next hop, and reg8[0..15] the ECMP group.
_ROUTE = re.compile(rf"(?:reg7 == (\d+) && )?ip[46]\.(src|dst) == ({_ADDRESS})")
_NEXT_HOP = re.compile(rf"\b(?:xx)?reg0 = ({_ADDRESS});")
_ECMP_GROUP = re.compile(r"reg8\[0\.\.15\] ==? ([1-9]\d*)")

# Load balancers: a flow tests the packet's own fields, or the registers to which an earlier stage has copied them.
_VIP = re.compile(rf"(?:ip[46]\.dst|reg\d) == ({_ADDRESS})")
_VIP_PORT = re.compile(r"(?:p\.dst|reg\d\[0\.\.15\]|reg9\[16\.\.31\]) == (\d+)")
_VIP_PROTOCOL = re.compile(r"\b(?P<name>tcp|udp|sctp)\b|reg1\[16\.\.23\] == (?P<number>\d+)")
_BACKENDS = re.compile(r"backends=([^;)]*)")
_BY_AFFINITY = "reg9[6] == 1"


class _NatForm(NamedTuple):
    """The flows of one direction of NAT."""

    direction: str
    stage: Stage
    old_address: re.Pattern[str]
    """Finds the address that the match tests."""
    new_address: re.Pattern[str]
    """Finds the address that the actions write, through conntrack or without state."""


_DNAT = _NatForm(
    "dnat",
    Stage.LR_IN_DNAT,
    re.compile(rf"ip[46]\.dst == ({_ADDRESS})"),
    re.compile(rf"(?:ct_dnat\w*\(|\bip[46]\.dst ?= ?)({_ADDRESS})"),
)
_SNAT = _NatForm(
    "snat",
    Stage.LR_OUT_SNAT,
    re.compile(rf"ip[46]\.src == ({_ADDRESS})"),
    re.compile(rf"(?:ct_snat\w*\(|\bip[46]\.src ?= ?)({_ADDRESS})"),
)
_NAT_TESTS = re.compile(
    rf"ip && ip[46]\.(?:src|dst) == \S+(?: && (?:in|out)port == {STRING_LITERAL})?"
    rf"(?: && is_chassis_resident\({STRING_LITERAL}\))?"
    r"(?: && ip[46]\.(?:src|dst) == \$(?P<set>\S+))?(?: && \((?P<match>.*)\))?",
    re.DOTALL,
)
"""The beginning of a NAT flow's match, with the rule's address set and its own match."""
_PROTOCOL_NAMES = {str(number): name for name, number in PROTOCOLS.items()}


class Compilation:
    """The southbound rows of one datapath."""

    def __init__(self, network: ReadNetwork, datapath: Datapath) -> None:
        self._network = network
        self._datapath = datapath
        self._flows: dict[Stage | None, list[sb.LogicalFlow]] = {}
        self._stage_names = set()
        for name, flows in tables_in(network).by_stage(datapath.uuid):
            self._flows.setdefault(stage_named(name), []).extend(flows)
            self._stage_names.add(name)

    @property
    def has_named_stages(self) -> bool:
        """Whether the flows tell their stages. Without that, they cannot be compared."""
        return bool(self._flows.keys() - {None})

    @property
    def has_port_security(self) -> bool:
        """Whether the bindings have the ports' `port_security`. Before OVN 22.06, only flows had it."""
        return Stage.LS_IN_CHECK_PORT_SEC in self._flows

    def _flows_in(self, *stages: Stage) -> list[sb.LogicalFlow]:
        return [flow for stage in stages for flow in self._flows.get(stage, ())]

    def rules(self) -> Iterator[Rule]:
        if self._datapath.is_router:
            yield from self._router_ports()
            yield from self._routes()
            yield from self._policies()
            for form in (_DNAT, _SNAT):
                for flow in self._flows_in(form.stage):
                    yield from _nat_rules(flow, form)
        else:
            yield from self._switch_ports()
            yield from self._acls()
        for flow in self._flows_in(Stage.LS_IN_LB, Stage.LR_IN_DNAT):
            yield from _vips(flow)

    # Switches

    def _switch_ports(self) -> Iterator[Rule]:
        network = self._network
        bindings = [
            row for row in network.bindings(self._datapath.uuid) if row.type not in ("chassisredirect", "mirror")
        ]
        ports = {row.logical_port: _switch_port(network, row) for row in bindings}
        yield from ports.values()
        if self.has_port_security:
            for row in bindings:
                yield ports[row.logical_port]._replace(key=(SECURITY, row.logical_port, enforced(row.port_security)))
        for flow in self._flows_in(Stage.LS_IN_L2_UNKNOWN, Stage.LS_OUT_APPLY_PORT_SEC):
            found = _TO_PORT.fullmatch(flow.match)
            name = unquote(found[1]) if found else _NO_PORT
            if name in ports and name != _NO_PORT and is_refusal(flow.actions):
                yield ports[name]._replace(key=("disabled", name))
        names = _group_names(network).get(str(self._datapath.key), [])
        for group in network.southbound.among(sb.PortGroup, "name", names):
            for member in ports.keys() & group.ports:
                yield ports[member]._replace(table=nb.PortGroup, key=(group.name.partition("_")[2], member), row=group)

    def _acls(self) -> Iterator[Rule]:
        # Since OVN 23.06, a later stage applies the verdict.
        has_verdicts = Stage.LS_IN_ACL_EVAL.stage_name in self._stage_names
        for stage in ACL_EVAL:
            for flow in filter(_is_of_acl, self._flows_in(stage)):
                tier = _TIER.match(flow.match)
                verdict = _verdict(flow.actions) if has_verdicts else _immediate_verdict(flow.actions)
                tier_number = int(tier[1]) if tier else 0
                key = stage, flow.priority - _ACL_OFFSET, tier_number, bare(flow.match), verdict
                yield Rule(nb.ACL, key, flow, without_register_tests(flow.match))
                if _CONNTRACK_HINT.match(flow.match):
                    yield Rule(nb.ACL, ("stateful",), flow)
        for stage in (Stage.LS_IN_PRE_ACL, Stage.LS_OUT_PRE_ACL):
            for flow in filter(_is_of_acl, self._flows_in(stage)):
                yield Rule(nb.ACL, (stage, flow.priority - _ACL_OFFSET, bare(flow.match)), flow, flow.match)

    # Routers

    def _router_ports(self) -> Iterator[Rule]:
        bindings = {row.logical_port: row for row in self._network.bindings(self._datapath.uuid)}
        for name, row in bindings.items():
            if row.type == "chassisredirect":
                yield Rule(nb.LogicalRouterPort, ("gateway", PortOptions.distributed_port(row.options)), row)
                continue
            mac = " ".join(row.mac).partition(" ")[0]
            key = router_port_key(name, mac, addresses_in(row.mac), PortOptions.l3gateway_chassis(row.options))
            yield Rule(nb.LogicalRouterPort, key, row)
        for flow in self._flows_in(Stage.LR_IN_ADMISSION):
            found = _MULTICAST_FROM_PORT.fullmatch(flow.match)
            if found and (name := unquote(found[1])) in bindings:
                yield Rule(nb.LogicalRouterPort, ("enabled", name), bindings[name])

    def _routes(self) -> Iterator[Rule]:
        groups = _ecmp_groups(self._flows_in(Stage.LR_IN_IP_ROUTING_ECMP))
        for flow in self._flows_in(Stage.LR_IN_IP_ROUTING):
            found = _ROUTE.match(flow.match)
            if found is None:
                continue
            table, side, prefix = found.groups()
            is_in_route_table = table not in (None, "0")
            start = side, prefix_of(prefix), is_in_route_table
            # Leave out the test of the route table.
            match = found[0].rpartition(" && ")[2]
            if is_refusal(flow.actions):
                yield Rule(nb.LogicalRouterStaticRoute, (*start, ""), flow, match)
            for source, hop in _next_hops(flow, groups):
                yield Rule(nb.LogicalRouterStaticRoute, (*start, hop), source, match)

    def _policies(self) -> Iterator[Rule]:
        groups = _ecmp_groups(self._flows_in(Stage.LR_IN_POLICY_ECMP))
        for flow in self._flows_in(Stage.LR_IN_POLICY):
            if flow.priority > _MAX_PRIORITY:
                continue
            outcomes = [hop for _, hop in _next_hops(flow, groups)] or [_policy_action(flow.actions)]
            for outcome in outcomes:
                key = flow.priority, bare(flow.match), outcome
                yield Rule(nb.LogicalRouterPolicy, key, flow, without_register_tests(flow.match))


def _nat_rules(flow: sb.LogicalFlow, form: _NatForm) -> Iterator[Rule]:
    tested = form.old_address.search(flow.match)
    if tested is None:
        return
    old = prefix_of(tested[1])
    address_set = ""
    own_match = ""
    if tests := _NAT_TESTS.match(flow.match.replace(NOT_A_REPLY, "")):
        address_set = tests["set"] or ""
        own_match = tests["match"] or ""

    if address_set and flow.actions == "next;":
        yield Rule(nb.NAT, (EXEMPTED, old, address_set), flow, addresses=(old,))
    if written := form.new_address.search(flow.actions):
        new = prefix_of(written[1])
        external, internal = (old, new) if form is _DNAT else (new, old)
        key = form.direction, external, internal, nat_conditions(address_set, own_match)
        yield Rule(nb.NAT, key, flow, addresses=(old, new))


@remembered
def _group_names(network: ReadNetwork) -> dict[str, list[str]]:
    """The names of the southbound port groups, by the tunnel key of their switch."""
    names: dict[str, list[str]] = {}
    for row in network.southbound.where(sb.PortGroup, columns="name"):
        names.setdefault(row.name.partition("_")[0], []).append(row.name)
    return names


def _switch_port(network: ReadNetwork, row: sb.PortBinding) -> Rule:
    kind = port_type(row.type)
    tag = row.tag if kind == "localnet" else None
    router_port = ""
    if kind == LINK and not _leads_to_switch(network, row):
        router_port = PortOptions.peer(row.options)
    options = copied_options(kind, row.options)
    key = row.logical_port, kind, frozenset(row.mac), row.parent_port or "", tag or 0, router_port, options
    if kind in (LINK, "localnet"):
        return Rule(nb.LogicalSwitchPort, key, row)
    addresses = tuple(map(str, addresses_in(network.addresses(row))))
    return Rule(nb.LogicalSwitchPort, key, row, addresses=addresses, port=row.logical_port)


def _leads_to_switch(network: ReadNetwork, row: sb.PortBinding) -> bool:
    port = network.port(row.logical_port)
    peer = network.peer(port) if port else None
    return peer is not None and not network.datapath(peer.datapath).is_router


def _is_of_acl(flow: sb.LogicalFlow) -> bool:
    return 0 <= flow.priority - _ACL_OFFSET <= _MAX_PRIORITY


def _verdict(actions: str) -> str:
    actions = _LOG.sub("", actions)
    return next((verdict for assignment, verdict in _VERDICTS.items() if assignment in actions), "pass")


def _immediate_verdict(actions: str) -> str:
    actions = _LOG.sub("", actions)
    if "reject {" in actions:
        return "reject"
    return "allow" if "next;" in actions else "drop"


def _policy_action(actions: str) -> str:
    if is_refusal(actions):
        return "drop"
    return "jump" if "next(" in actions else "allow"


def _ecmp_groups(members: Sequence[sb.LogicalFlow]) -> dict[str, list[sb.LogicalFlow]]:
    groups: dict[str, list[sb.LogicalFlow]] = {}
    for flow in members:
        if found := _ECMP_GROUP.match(flow.match):
            groups.setdefault(found[1], []).append(flow)
    return groups


def _next_hops(flow: sb.LogicalFlow, groups: dict[str, list[sb.LogicalFlow]]) -> Iterator[tuple[sb.LogicalFlow, str]]:
    """The next hops of a route or policy, each with the flow that sets it."""
    group = _ECMP_GROUP.search(flow.actions)
    sources = groups.get(group[1], []) if group else [flow]
    for source in sources:
        if found := _NEXT_HOP.search(source.actions):
            yield source, prefix_of(found[1])


def _vips(flow: sb.LogicalFlow) -> Iterator[Rule]:
    listed = _BACKENDS.search(flow.actions)
    if listed is None or _BY_AFFINITY in flow.match or "^" in flow.match:
        return
    address = _VIP.search(flow.match)
    vip = parse_endpoint(address[1]) if address else None
    if vip is None:
        return
    port = 0
    protocol = ""
    if port_test := _VIP_PORT.search(flow.match):
        port = int(port_test[1])
        if protocol_test := _VIP_PROTOCOL.search(flow.match):
            protocol = protocol_test["name"] or _PROTOCOL_NAMES.get(protocol_test["number"], "")
    addresses = (str(PortAddress(vip.address, vip.ipv6, -1)),)
    for backend in filter(None, map(parse_endpoint, listed[1].split(","))):
        key = vip.address, protocol, port, backend.address, backend.port
        yield Rule(nb.LoadBalancer, key, flow, addresses=addresses)
