"""The accepted differences from upstream's ovn-northd: results that depend on hash order or on history, and upstream's
bugs.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from itertools import chain
from typing import Any
from unittest.mock import patch

from pyovn.logical.version import MATCHING_VERSIONS
from pyovn.northd.backend_health import ONLINE
from pyovn.northd.contents import COLLECTIONS
from pyovn.northd.router.bridged import BEFORE_NAT
from pyovn.northd.router.nat import belongs
from pyovn.northd.router.networks import EVERY_ROUTER, ports_towards
from pyovn.northd.settings import flag
from pyovn.query import Engine
from pyovn.schemas.nb import (
    ACL,
    NAT,
    LogicalRouter,
    LogicalRouterPolicy,
    LogicalRouterStaticRoute,
    LogicalSwitch,
)

Words = tuple[str, int, str, str]
"""A flow's stage, priority, match, actions."""

Row = dict[str, Any]

Excuse = Callable[[Row, Row, "Past"], bool]

Excuses = dict[str, tuple[tuple[frozenset[str], Excuse], ...]]


@dataclass(slots=True)
class Past:
    """Facts collected from pyovn's query engine over all steps of a test network.

    The functions in `EXCUSES` use them to decide whether a difference is accepted.
    """

    db: Engine
    claims: dict[Words, set[str]] = field(default_factory=dict)
    """For each flow, the stage hints of all rows that produce it now or did earlier."""
    ports: dict[str, frozenset[str]] = field(default_factory=dict)
    """The port UUIDs of each switch and router at the last step."""
    losers: set[str] = field(default_factory=set)
    """The switches and routers that have lost a port, by name."""

    def note(self) -> None:
        """Record the current flows and ports."""
        for collection in COLLECTIONS:
            for placed in self.db.items(collection):
                flow = placed.flow
                words = flow.stage.name.lower(), flow.priority, flow.match, flow.actions
                self.claims.setdefault(words, set()).add(flow.hint[:8])
        switches = self.rows(LogicalSwitch)
        routers = self.rows(LogicalRouter)
        for row in chain[LogicalSwitch | LogicalRouter](switches, routers):
            ports: frozenset[str] = frozenset(row.ports)
            if not self.ports.get(row.uuid, ports) <= ports:
                self.losers.add(f"Datapath_Binding:{row.name}")
            self.ports[row.uuid] = ports

    def rows[T](self, table: type[T]) -> list[T]:
        """The rows of a table, as they are now."""
        found = (self.db.get(table, ref) for ref in self.db.every(table))
        return [row for row in found if row is not None]


def unexplained_differences(lines: Iterable[str], past: Past, excuses: Excuses | None = None) -> list[str]:
    """The differences in `lines` (`-` upstream, `+` pyovn) that remain after removing each pair of rows that differ
    only in an accepted way.
    """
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
    """Whether a flow comes from a `drop` or `reject` ACL with a network function group.

    Upstream ignores such ACLs, so packets pass.
    """
    table, text = row.split(" ", 1)
    if table != "Logical_Flow" or "_acl_" not in text:
        return False
    refusals = (acl for acl in past.rows(ACL) if acl.network_function_group and acl.action in ("drop", "reject"))
    return _hint(json.loads(text)) in {acl.uuid[:8] for acl in refusals}


def has_leftover_match(line: str, past: Past) -> bool:
    """Whether an upstream flow has a known bug: for stateless NAT with allowed or exempted IPs, its match starts with
    leftover text.
    """
    table, text = line[2:].split(" ", 1)
    row = json.loads(text)
    if (
        table != "Logical_Flow"
        or row["priority"] not in (70, 75)
        or ["stage-name", "lr_in_gw_redirect"] not in row["external_ids"]
    ):
        return False
    return any(
        flag(nat.options, "stateless") and (nat.allowed_ext_ips or nat.exempted_ext_ips) for nat in past.rows(NAT)
    )


def _is_excused(theirs: str, ours: str, past: Past, excuses: Excuses) -> bool:
    table, text = theirs[2:].split(" ", 1)
    other, other_text = ours[2:].split(" ", 1)
    if table != other or table not in excuses:
        return False
    their_row = json.loads(text)
    our_row = json.loads(other_text)
    differing = {name for name in their_row if their_row[name] != our_row[name]}
    return bool(differing) and any(
        differing <= columns and excuse(their_row, our_row, past) for columns, excuse in excuses[table]
    )


def _hint(row: Row) -> str:
    return str(dict(row["external_ids"]).get("stage-hint", ""))


def chosen_hint(theirs: Row, ours: Row, past: Past) -> bool:
    """Accept a different `stage-hint` if both hinted northbound rows produce the flow.

    Upstream names whichever row it processed first.
    """
    words = dict(ours["external_ids"])["stage-name"], ours["priority"], ours["match"], ours["actions"]
    return {_hint(theirs), _hint(ours)} <= past.claims.get(words, set())


def chosen_way(theirs: Row, ours: Row, past: Past) -> bool:
    """Accept a different output port if several ports have the next hop in their networks.

    Upstream picks one by hash order.
    """
    (their_hop, their_port), (hop, port) = map(_way, (theirs["actions"], ours["actions"]))
    asked = (row for row in past.rows(LogicalRouterStaticRoute) if row.uuid.startswith(_hint(ours) or "-"))
    if their_hop != hop or not hop or any(row.output_port for row in asked):
        return False
    routers = {found.name: found.router for found in ports_towards(past.db, EVERY_ROUTER, hop)}
    return port in routers and routers[port] == routers.get(their_port)


def _way(actions: str) -> tuple[str, str]:
    """The next hop and the output port that a flow's actions set."""
    hop = re.search(r"reg0 = ([0-9a-f.:]+);", actions)
    port = re.search(r'outport = "([^"]*)"', actions)
    return hop[1] if hop else "", port[1] if port else ""


def before_chains(theirs: Row, ours: Row, past: Past) -> bool:
    """Accept that upstream lacks the chain match for a policy without a chain.

    Upstream adds that match only after it has processed a router with a chain.
    """
    return ours["match"] == f"reg9[16..31] == 0 && ({theirs['match']})" and any(
        row.chain for row in past.rows(LogicalRouterPolicy)
    )


def lasting_source(theirs: Row, ours: Row, past: Past) -> bool:
    """Accept stale source addresses of IGMP queries in upstream's row.

    Upstream does not clear them when the options are removed.
    """
    return all(ours[name] in ("", theirs[name]) for name in SOURCES)


def used_key(theirs: Row, ours: Row, past: Past) -> bool:
    """Accept a different port key on a datapath that has lost a port.

    Upstream reuses the freed key only after a full recompute.
    """
    return ours["datapath"] in past.losers


def common_flow(row: Row) -> Row | None:
    """Undo pyovn's deliberate differences in a flow; None if only one implementation has the flow."""
    stage = dict(row["external_ids"]).get("stage-name")
    if (stage, row["priority"]) in OUR_FLOWS:
        return None
    if stage == "lr_in_ip_input" and row["match"].startswith(("arp.spa == {0.0.0.0, ", "ip6.src == {::, ")):
        # Upstream answers a VM's probe for its own address if a NAT rule maps that address to itself.
        return None
    if stage == "lr_in_unsnat" and row["match"].endswith(("tcp", "udp", "sctp")):
        # Ignore upstream's unSNAT flow for a VIP without an L4 port. pyovn omits it, because it mistakes replies to the
        # SNAT address for new requests.
        return None
    if row["actions"].startswith("commit_lb_aff("):
        # Upstream drops the first packet of each new client.
        return {**row, "actions": row["actions"].replace("next;", "/* drop */")}
    # Reduce the match to source 0.0.0.0, because upstream does not relay the DHCP requests of a client that rebinds.
    return {**row, "match": re.sub(r"ip4\.src == \{0\.0\.0\.0, \S+\}", "ip4.src == 0.0.0.0", row["match"])}


OUR_FLOWS = {
    ("ls_in_l2_lkup", 109): "frames with the MAC address of the health checks would bypass ACLs",
    ("lr_in_arp_request", 200): "the ovn-controller of 26.03.2 needs them to solicit IPv6 next hops",
    ("lr_in_gw_redirect", 210): "replies of a backend that also has a distributed NAT address",
    ("lr_out_post_undnat", 210): "the same",
    ("lr_in_arp_request", 210): "packets to a NAT address with redirect-type=bridged",
    ("lr_in_unsnat", BEFORE_NAT): "the same",
    ("lr_in_dnat", BEFORE_NAT): "the same",
    ("lr_in_arp_resolve", BEFORE_NAT): "the same",
    ("ls_in_arp_rsp", 31): "only the gateway chassis answers a physical network for an arp_proxy",
    ("lr_out_undnat", 119): "fragmented replies of a UDP backend",
    ("lr_out_egr_loop", 50): "invalid packets must not leave without SNAT",
    ("lr_out_egr_loop", 51): "unless their destination is exempted, or they reject a connection to a VIP",
    ("lr_out_egr_loop", 52): "invalid packets must not leave without their floating IP",
    ("lr_out_egr_loop", 53): "unless their destination is exempted",
    ("ls_out_pre_acl", 111): "the ACLs of a localnet port must not see the conntrack state of the sender's zone",
}
"""The flows that only pyovn generates, by (stage, priority), with the reason."""

_PLACES = (
    f'"{stage}".*"priority": {priority},'
    for stage, priority in (*OUR_FLOWS, ("lr_in_unsnat", 120), ("lr_in_ip_input", 91))
)
DELIBERATE = re.compile(f"Logical_Flow .*(DHCP_RELAY_REQ|commit_lb_aff|{'|'.join(_PLACES)})")
"""A regular expression for the flows that `common_flow` may change, and for the flows that may then be
equal to them.
"""


AS_UPSTREAM: dict[str, Callable[..., Any]] = {
    # Upstream keeps the status of a BFD session that has lost its chassis.
    "southbound.bfd.is_abandoned": lambda db, session: False,
    # It uses a backend before its first probe, even if others are online.
    "backend_health.usable_results": lambda results: {ONLINE, None},
    # It sends a port with `mcast_flood` a second copy, as a member of a snooped group or of the group of all VMs.
    "multicast.gets_every_group": lambda db, port: False,
    "switch.snooping.floods_to_routers": lambda db, switch: True,
    # It ignores a whole VIP if one of its backends is invalid.
    "vips.is_usable": lambda vip: not vip.ignored,
    # It copies the match of a faulty rule, and invalid port security, although hosts then ignore them.
    "rule_matches.RuleMatch.applied_to": lambda self, flow: flow,
    "rule_matches.RuleMatch.is_rewritten": False,
    "southbound.ports.enforced": lambda security: security,
    # It can send a port's BFD packets through another port in the same subnet.
    "router.connected.sent_by": lambda port, match: match,
    # It does not announce IPv6 addresses of NAT rules.
    "southbound.nat_addresses.belongs": lambda db, rule, port: not rule.external.is_ipv6 and belongs(db, rule, port),
}
"""The functions of `pyovn.northd` that correct a fault of upstream, each with a replacement that has the fault. The
rows alone do not suffice to undo these corrections. Each has its own tests.
"""


@contextmanager
def with_upstream_faults() -> Iterator[None]:
    """Apply `AS_UPSTREAM`, so that the rows can be compared exactly."""
    with ExitStack() as stack:
        for name, replacement in AS_UPSTREAM.items():
            stack.enter_context(patch(f"pyovn.northd.{name}", replacement))
        yield


OWN_DHCP_OPTIONS: set[str] = set()
"""The names of the DHCP options that pyovn has and upstream lacks."""


def in_common(lines: Iterable[str]) -> Iterator[str]:
    """The normalized rows of either implementation, with the deliberate differences removed."""
    others = []
    corrected = []
    flows = dict[str, set[str]]()
    vacated = set()
    for line in lines:
        if line.startswith("DHCP") and json.loads(line.partition(" ")[2])["name"] in OWN_DHCP_OPTIONS:
            continue
        if not DELIBERATE.match(line):
            others.append(line.replace(*MATCHING_VERSIONS))
        elif flow := common_flow(ours := json.loads(line.partition(" ")[2])):
            corrected.append(flow)
        elif ours["logical_dp_group"]:
            vacated.add(ours["logical_dp_group"])
    for flow in corrected:
        where = flow.pop("logical_datapath") or flow.pop("logical_dp_group").removeprefix("group:")
        flows.setdefault(json.dumps({**flow, "logical_dp_group": []}, sort_keys=True), set()).update(where.split(","))
    for text, places in flows.items():
        # Flows that differed only in the removed part are a single flow upstream, shared by all their datapaths.
        several = f"group:{','.join(sorted(places))}" if len(places) > 1 else []
        flow = {**json.loads(text), "logical_datapath": [] if several else min(places), "logical_dp_group": several}
        others.append(f"Logical_Flow {json.dumps(flow, sort_keys=True)}")
    unused = [
        group.removeprefix("group:").split(",")
        for group in vacated
        if not any(json.dumps(group) in line for line in others)
    ]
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
"""By table: the columns in which two rows may differ, each with the function that decides whether the difference is
accepted.
"""

ON_TAKING_OVER: Excuses = {
    table: tuple((columns, excuse) for columns, excuse in excuses if excuse not in (chosen_hint, used_key))
    for table, excuses in EXCUSES.items()
}
"""The differences accepted when one ovn-northd takes over from the other. Existing hints and port keys must be kept."""

ON_HANDING_BACK: Excuses = ON_TAKING_OVER | {"Logical_Flow": EXCUSES["Logical_Flow"]}
"""Upstream's ovn-northd writes all hints again when it takes over from another version."""
