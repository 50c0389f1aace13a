"""Where the two compilers may differ: what the reference leaves to hash tables, or to what was there before; what it has wrong."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import chain, product
from typing import Any, TypeVar

from pyovn.northd.contents import COLLECTIONS
from pyovn.northd.flow import quoted
from pyovn.northd.router.networks import EVERY_ROUTER, ports_towards
from pyovn.northd.settings import flag
from pyovn.northd.topology import SwitchPort, ports_of_type, router_port, switch_port
from pyovn.query import Engine
from pyovn.schemas.nb import (
    ACL,
    NAT,
    LogicalRouter,
    LogicalRouterPolicy,
    LogicalRouterPort,
    LogicalRouterStaticRoute,
    LogicalSwitch,
    LogicalSwitchPort,
)

Words = tuple[str, int, str, str]
"""A flow's stage, priority, match, actions."""

Row = dict[str, Any]

Excuse = Callable[[Row, Row, "Past"], bool]

Excuses = dict[str, tuple[tuple[frozenset[str], Excuse], ...]]

T = TypeVar("T")


@dataclass(slots=True)
class Past:
    """What our compiler has seen of a history."""

    db: Engine
    claims: dict[Words, set[str]] = field(default_factory=dict)
    """The hints of all rows that want a flow, or did."""
    ports: dict[str, frozenset[str]] = field(default_factory=dict)
    """By switch or router: its ports."""
    losers: set[str] = field(default_factory=set)
    """The switches and routers that have lost a port, by name."""

    def note(self) -> None:
        """Take in how things are now."""
        for collection in COLLECTIONS:
            for placed in self.db.items(collection):
                flow = placed.flow
                words = flow.stage.name.lower(), flow.priority, flow.match, flow.actions
                self.claims.setdefault(words, set()).add(flow.hint[:8])
        switches, routers = self.rows(LogicalSwitch), self.rows(LogicalRouter)
        for row in chain[LogicalSwitch | LogicalRouter](switches, routers):
            ports: frozenset[str] = frozenset(row.ports)
            if not self.ports.get(row.uuid, ports) <= ports:
                self.losers.add(f"Datapath_Binding:{row.name}")
            self.ports[row.uuid] = ports

    def gateways(self) -> set[str]:
        """The names of ports that are on gateways."""
        ports = (router_port(self.db, row.uuid) for row in self.rows(LogicalRouterPort))
        return {port.name for port in ports if port and port.redirect}

    def rows(self, table: type[T]) -> list[T]:
        """The rows of a table, as they are now."""
        found = (self.db.get(table, ref) for ref in self.db.every(table))
        return [row for row in found if row is not None]


def inexcusable(lines: Iterable[str], past: Past, excuses: Excuses | None = None) -> list[str]:
    """Of rows that only one compiler has (`-` theirs, `+` ours), those that have no counterpart which differs where it may."""
    excuses = EXCUSES if excuses is None else excuses
    theirs: list[str] = []
    ours: list[str] = []
    for line in lines:
        (theirs if line.startswith("-") else ours).append(line)
    left = []
    for line in theirs:
        counterpart = next((other for other in ours if _is_excused(line, other, past, excuses)), None)
        (left.append(line) if counterpart is None else ours.remove(counterpart))
    return [line for line in left if not has_leftover_match(line, past)] + ours


def is_refusal_with_group(row: str, past: Past) -> bool:
    """The reference ignores an ACL that drops or rejects and names a network function group, and so lets its packets pass."""
    table, text = row.split(" ", 1)
    if table != "Logical_Flow" or "_acl_" not in text:
        return False
    refusals = (acl for acl in past.rows(ACL) if acl.network_function_group and acl.action in ("drop", "reject"))
    return _hint(json.loads(text)) in {acl.uuid[:8] for acl in refusals}


def has_leftover_match(line: str, past: Past) -> bool:
    """At a gateway port, a stateless translation for some outside gets flows that begin with whatever the reference has matched on last."""
    table, text = line[2:].split(" ", 1)
    row = json.loads(text)
    if table != "Logical_Flow" or row["priority"] not in (70, 75) or ["stage-name", "lr_in_gw_redirect"] not in row["external_ids"]:
        return False
    return any(flag(nat.options, "stateless") and (nat.allowed_ext_ips or nat.exempted_ext_ips) for nat in past.rows(NAT))


def _is_excused(theirs: str, ours: str, past: Past, excuses: Excuses) -> bool:
    table, text = theirs[2:].split(" ", 1)
    other, other_text = ours[2:].split(" ", 1)
    if table != other or table not in excuses:
        return False
    their_row, our_row = json.loads(text), json.loads(other_text)
    differing = {name for name in their_row if their_row[name] != our_row[name]}
    return bool(differing) and any(differing <= columns and excuse(their_row, our_row, past) for columns, excuse in excuses[table])


def _hint(row: Row) -> str:
    return str(dict(row["external_ids"]).get("stage-hint", ""))


def chosen_hint(theirs: Row, ours: Row, past: Past) -> bool:
    """Of several rows that want the same flow, one is named in it: the one that the reference came to first when it made it."""
    words = dict(ours["external_ids"])["stage-name"], ours["priority"], ours["match"], ours["actions"]
    return {_hint(theirs), _hint(ours)} <= past.claims.get(words, set())


def chosen_way(theirs: Row, ours: Row, past: Past) -> bool:
    """Of several ports with the next hop in their networks, the reference takes the one that its hash table holds first."""
    (their_hop, their_port), (hop, port) = map(_way, (theirs["actions"], ours["actions"]))
    asked = (row for row in past.rows(LogicalRouterStaticRoute) if row.uuid.startswith(_hint(ours) or "-"))
    if their_hop != hop or not hop or any(row.output_port for row in asked):
        return False
    routers = {found.name: found.router for found in ports_towards(past.db, EVERY_ROUTER, hop)}
    return port in routers and routers[port] == routers.get(their_port)


def _way(actions: str) -> tuple[str, str]:
    """The next hop and the port that a flow chooses."""
    hop, port = re.search(r"reg0 = ([0-9a-f.:]+);", actions), re.search(r'outport = "([^"]*)"', actions)
    return hop[1] if hop else "", port[1] if port else ""


def before_chains(theirs: Row, ours: Row, past: Past) -> bool:
    """Whether a policy in no chain says so depends on whether the reference came to a router with a chain before."""
    return ours["match"] == f"reg9[16..31] == 0 && ({theirs['match']})" and any(row.chain for row in past.rows(LogicalRouterPolicy))


def lasting_source(theirs: Row, ours: Row, past: Past) -> bool:
    """The reference sets the addresses that queries come from, and does not take them back."""
    return all(ours[name] in ("", theirs[name]) for name in SOURCES)


def used_key(theirs: Row, ours: Row, past: Past) -> bool:
    """Whether a port gets the key of one that is gone depends on whether the reference has worked out everything anew since."""
    return ours["datapath"] in past.losers


def released(row: Row, past: Past) -> Row | None:
    """A flow of ours as the reference's release 26.03.2 has it, where that is wrong (later ones correct it); None if it lacks it."""
    stage, (match, actions) = dict(row["external_ids"]).get("stage-name"), (row["match"], row["actions"])
    if stage == "lr_in_lookup_neighbor" and "nd.tll == 0" in match:
        # An advertisement without a link-layer address does not refresh its MAC binding.
        return None
    if stage == "ls_in_l2_lkup" and (match.startswith("flags[1] == 0 && eth.") or match == "eth.mcast && (arp.op == 1 || nd_ns)"):
        # Requests for a router's address are flooded to all ports, even unicast ones, which exceeds the limit of resubmits.
        if row["priority"] == 90:
            return None
        match = re.sub(r"(?<=== 0 && )(eth\.dst == ff:ff:ff:ff:ff:ff|eth\.mcast) && ", "", match)
        actions = actions.replace("_MC_unknown", "_MC_flood_l2")
    elif stage in EXTERNAL_STAGES and (resident := re.search(r'is_chassis_resident\((".*?")\)', match)):
        return _with_external_inport(row, json.loads(resident[1]), past)
    elif stage in ("ls_in_acl_eval", "ls_out_acl_eval") and row["priority"] == 1:
        # A connection that an ACL has ended is allowed in the first tier, before the others are asked.
        match = re.sub(r" && reg8\[30\.\.31\] == \d$", "", match)
    elif stage == "lr_in_ip_input" and row["priority"] == 31 and match.split('"')[1] in past.gateways():
        # At a gateway port a packet that is too old is answered in the name of whom it was for.
        actions = re.sub(r"ip(.)\.dst = ip.\.src; ip.\.src = \S+ ;", r"ip\1.dst <-> ip\1.src ;", actions)
    elif "DHCP_RELAY_REQ" in actions:
        # A client that rebinds is not relayed.
        match = re.sub(r"ip4\.src == \{0\.0\.0\.0, \S+\}", "ip4.src == 0.0.0.0", match)
    return {**row, "match": match, "actions": actions}


EXTERNAL_STAGES = ("ls_in_external_port", "ls_in_dhcp_options", "ls_in_dhcp_response")


def _external_ports(past: Past) -> Iterator[tuple[SwitchPort, Sequence[str]]]:
    """The external ports, each with the localnet ports of its switch."""
    for port in (switch_port(past.db, row.uuid) for row in past.rows(LogicalSwitchPort) if row.type == "external"):
        if port is not None:
            yield port, ports_of_type(past.db, port.switch, "localnet")


def _with_external_inport(row: Row, name: str, past: Past) -> Row:
    """The release matches on an external port where we match on each localnet port: see `_inport_rewrites`."""
    for port, localnets in _external_ports(past):
        if port.name == name:
            tagged = localnets[0] if ["stage-name", "ls_in_external_port"] in row["external_ids"] else name
            match = f"inport == {port.json} && eth.src{row['match'].partition(' && eth.src')[2]}"
            return {**row, "match": match, "tags": [["in_out_port", tagged]]}
    return row


def _inport_rewrites(past: Past) -> Iterator[Row]:
    """The release gives an external port's packets that port as `inport`, which breaks their TCP and loops their IGMP reports."""
    switches = {row.uuid: row.name for row in past.rows(LogicalSwitch)}
    for port, localnets in _external_ports(past):
        for localnet, own in product(localnets, port.addresses):
            yield {
                "match": f"inport == {quoted(localnet)} && eth.src == {own.mac}",
                "actions": f"flags.localnet = 1; inport = {port.json}; next;",
                "logical_datapath": f"Datapath_Binding:{switches[port.switch]}", "logical_dp_group": [],
                "external_ids": [["stage-name", "ls_in_check_port_sec"]], "pipeline": "ingress", "table_id": 0, "priority": 75,
                "controller_meter": [], "flow_desc": [], "tags": [],
            }  # fmt: skip


CORRECTED = re.compile(
    r'Logical_Flow .*(Time exceeded|DHCP_RELAY_REQ|"ip && ct\.est && ct_mark\.blocked == 1|nd\.tll == 0|"flags\[1\] == 0 && '
    r'|"eth\.mcast && \(arp|inport = \\"|(dhcp_options|dhcp_response|external_port).*is_chassis_resident)'
)
"""Finds the flows that `released` may change, and those that they may coincide with."""


def as_released(lines: Iterable[str], past: Past) -> Iterator[str]:
    """Our normal rows, with the faults of the reference's release."""
    others, corrected, flows = [], list(_inport_rewrites(past)), dict[str, set[str]]()
    vacated = set()
    for line in lines:
        if not CORRECTED.match(line):
            others.append(line)
        elif flow := released(ours := json.loads(line.partition(" ")[2]), past):
            corrected.append(flow)
        elif ours["logical_dp_group"]:
            vacated.add(ours["logical_dp_group"])
    for flow in corrected:
        where = flow.pop("logical_datapath") or flow.pop("logical_dp_group").removeprefix("group:")
        flows.setdefault(json.dumps({**flow, "logical_dp_group": []}, sort_keys=True), set()).update(where.split(","))
    for text, places in flows.items():
        # Flows that differ only in the corrected part are one flow there, for all their datapaths.
        several = f"group:{','.join(sorted(places))}" if len(places) > 1 else []
        flow = {**json.loads(text), "logical_datapath": [] if several else min(places), "logical_dp_group": several}
        others.append(f"Logical_Flow {json.dumps(flow, sort_keys=True)}")
    unused = [group.removeprefix("group:").split(",") for group in vacated if not any(json.dumps(group) in line for line in others)]
    left_out = {f"Logical_DP_Group {json.dumps({'datapaths': datapaths})}" for datapaths in unused}
    yield from (line for line in others if line not in left_out)


SOURCES = frozenset(("eth_src", "ip4_src", "ip6_src"))

EXCUSES: Excuses = {
    "Logical_Flow": (
        (frozenset(("external_ids",)), chosen_hint),
        (frozenset(("actions",)), chosen_way),
        (frozenset(("match",)), before_chains),
    ),
    "IP_Multicast": ((SOURCES, lasting_source),),
    "Port_Binding": ((frozenset(("tunnel_key",)), used_key),),
}
"""By table: in which columns rows may differ, and when."""

ON_TAKING_OVER: Excuses = {
    table: tuple((columns, excuse) for columns, excuse in excuses if excuse not in (chosen_hint, used_key))
    for table, excuses in EXCUSES.items()
}
"""What may change when one compiler takes over from the other: not what is kept as it is found."""
