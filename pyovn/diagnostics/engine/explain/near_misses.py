"""Finds the ACL or routing policy that was probably meant to match a packet, and the one condition that fails.

A match is split at `&&`. For example, a packet from 10.0.1.3 to port 22 is dropped, and these rules allow traffic:

    ip4.src == 10.0.1.2 && tcp.dst == 22    one condition fails: "would allow it, but 10.0.1.3 does not match …"
    ip4.src == 10.0.1.2 && tcp.dst == 80    two conditions fail, so it is no near miss

A rule whose conditions all hold is a near miss if it comes too late. Of several misses, the most surprising is noted.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from enum import IntEnum
from typing import NamedTuple

from pyovn.catalogue.upstream import Difference, optional_groups
from pyovn.core.listing import some_of
from pyovn.diagnostics.engine.explain.causes.owners import cloud_on_path
from pyovn.diagnostics.engine.explain.causes.permissions import AttachedAcl, acl_behind
from pyovn.diagnostics.engine.explain.conditions import holds
from pyovn.diagnostics.engine.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.reach.conjuncts import conjuncts
from pyovn.diagnostics.engine.reach.flows import tables_in
from pyovn.diagnostics.engine.reach.matches import empty_groups
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT
from pyovn.diagnostics.model.clouds.cloud import ids_of, port_groups
from pyovn.diagnostics.model.clouds.known import describe
from pyovn.diagnostics.model.endpoints.lookup import INTERNET
from pyovn.diagnostics.model.network.hosts import may_run_upstream
from pyovn.diagnostics.model.network.stages import ACL_ACTION, ACL_EVAL, decides_to_drop
from pyovn.diagnostics.model.network.words import called
from pyovn.logical.expression import Compare
from pyovn.logical.set_names import group_of_set
from pyovn.logical.uses import match_uses
from pyovn.northd.pipeline import Stage
from pyovn.packet import slot
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import ACLOptions

ALLOWING = ("allow", "allow-related", "allow-stateless")
MAX_GROUPS = 20


class Miss(IntEnum):
    """The kinds of failed conditions, the most surprising first."""

    PORT_GROUP = 0
    PRIORITY = 1
    PEER = 2
    FAMILY = 3
    L4_PORT = 4
    MEMBER = 5


class NearMiss(NamedTuple):
    """Sorts by its kind, so that the least is the one to report."""

    kind: Miss
    sentence: str
    group: str = ""
    """The port group of the ACL that fails by a condition on a header."""


def near_miss(question: Question) -> Iterator[str]:
    """A note on the ACL or routing policy that nearly allows a dropped request, or that fails to drop a request because
    of a port group.
    """
    leg = question.there
    if leg is None or not leg.resolved or not leg.tables:
        return
    last = leg.tables[-1]
    evaluations = [step for step in leg.tables if step.stage in ACL_EVAL]
    if leg.arrived:
        yield from _most_surprising(_failing_open(question, leg, evaluations))
    elif evaluations and last.stage in (*ACL_EVAL, *ACL_ACTION):
        yield from _about_dropped(question, leg, evaluations[-1])
    elif last.stage == Stage.LR_IN_POLICY:
        yield from _most_surprising(_of_policies(question, leg, last))


def _most_surprising(misses: Iterable[NearMiss]) -> list[str]:
    """The sentence of one miss, if there are any."""
    return [miss.sentence for miss in sorted(misses)[:1]]


def _failing_open(question: Question, leg: Leg, evaluations: list[TraceStep]) -> Iterator[NearMiss]:
    """The ACLs that do not drop a packet only because of a port group."""
    for step in evaluations:
        if _may_fail_open(question, step):
            yield from (miss for miss in _misses(question, leg, step) if miss.kind is Miss.PORT_GROUP)


def _about_dropped(question: Question, leg: Leg, step: TraceStep) -> Iterator[str]:
    """The notes on a packet that an ACL drops."""
    best = min(_misses(question, leg, step), default=None)
    if best and best.kind <= Miss.PRIORITY:
        yield best.sentence
        return
    # A rule for other peers or ports is a weak sign, so say where else the port's rules could be.
    of_other_group = min(_of_other_groups(question, leg, step), default=None)
    misses = [miss for miss in (best, of_other_group) if miss]
    yield from (miss.sentence for miss in misses)
    yield from _searched_groups(question, step, [miss.group for miss in misses])


def _of_policies(question: Question, leg: Leg, step: TraceStep) -> Iterator[NearMiss]:
    """The routing policies that would allow a dropped packet, but fail for one reason."""
    router = question.northbound.row(nb.LogicalRouter, step.datapath.northbound)
    for row in question.northbound.among(nb.LogicalRouterPolicy, "_uuid", router.policies if router else []):
        parts = conjuncts(row.match) if row.action in ("allow", "reroute") else []
        failing = [part for part in parts if not holds(question, leg, step, part)]
        title = f"routing policy {row.priority}"
        if parts and not failing:
            yield NearMiss(Miss.PRIORITY, f"{title} would allow it, but has a lower priority")
        elif len(failing) == 1 and row.priority > step.priority:
            if reason := _by_missing_set(question, failing[0]):
                yield NearMiss(Miss.PORT_GROUP, f"{title} does not allow it, because {reason}")
            elif len(parts) > 1 and (miss := _by_header(question, leg, failing[0], step.packet[slot.TP_DST])):
                yield NearMiss(miss.kind, f"{title} would allow it, but {miss.sentence}")


def _may_fail_open(question: Question, step: TraceStep) -> bool:
    """Whether a dropping flow uses port groups for more than selecting its own ports.

    This needs no request to a server.
    """
    table = tables_in(question.network).table(
        (step.datapath.uuid, ("ingress" if step.is_ingress else "egress", step.number))
    )
    other_side = "outport" if step.is_ingress else "inport"
    for flow in table.candidates(list(step.packet), [], question.network.port_number.names.__getitem__):
        if "@" not in flow.match or flow.priority <= step.priority or not decides_to_drop(flow.actions):
            continue
        uses = match_uses(flow.match)
        if len(uses.port_groups) > 1 or (uses.port_groups and other_side in uses.fields):
            return True
    return False


def _acls(question: Question, step: TraceStep) -> Iterator[AttachedAcl]:
    """The ACLs of the switch, and of the port groups of both ports."""
    switches = question.northbound.where(nb.LogicalSwitch, "_uuid", step.datapath.northbound, columns="acls")
    holders = {("switch", step.datapath.name): switches[0].acls if switches else ()}
    for field in (INPORT, OUTPORT):
        for group in port_groups(question.network, question.network.port_at(step.packet[field])):
            holders["port group", group.name] = group.acls
    for (kind, name), uuids in holders.items():
        yield from (AttachedAcl(row, kind, name) for row in question.northbound.among(nb.ACL, "_uuid", uuids))


def _misses(question: Question, leg: Leg, step: TraceStep) -> Iterator[NearMiss]:
    """The ACLs with the opposite verdict that fail for one reason."""
    deciding = acl_behind(question, step)
    verb, actions = ("drop", ("drop", "reject")) if leg.arrived else ("allow", ALLOWING)
    for acl in _acls(question, step):
        if acl.row.action not in actions:
            continue
        parts = conjuncts(acl.row.match)
        failing = [part for part in parts if not holds(question, leg, step, part)]
        if len(failing) > 1:
            failing = _without_implied(failing)
        is_outranked = deciding is not None and _precedence(acl.row) < _precedence(deciding.row)
        if (acl.row.direction == "from-lport") != step.is_ingress:
            # The output port is not known yet when a packet enters the switch.
            if not failing and not step.is_ingress and any("outport" in match_uses(part).fields for part in parts):
                yield NearMiss(Miss.PRIORITY, f"{acl.title} would {verb} it, but only a to-lport ACL can match outport")
        elif not failing and step.stage == Stage.LS_IN_ACL_EVAL and ACLOptions.apply_after_lb(acl.row.options):
            yield NearMiss(Miss.PRIORITY, f"{acl.title} would {verb} it, but has apply-after-lb, so it comes too late")
        elif is_outranked and not failing:
            yield NearMiss(Miss.PRIORITY, f"{acl.title} would {verb} it, but has a lower priority")
        elif len(failing) == 1 and not is_outranked:
            if reason := _by_port_group(question, leg, step, failing[0]) or _by_missing_set(question, failing[0]):
                yield NearMiss(Miss.PORT_GROUP, f"{acl.title} does not {verb} it, because {reason}")
            elif len(parts) > 1 and (miss := _by_header(question, leg, failing[0], step.packet[slot.TP_DST])):
                group = acl.holder if acl.kind == "port group" else ""
                yield NearMiss(miss.kind, f"{acl.title} would {verb} it, but {miss.sentence}", group)


def _without_implied(conditions: list[str]) -> list[str]:
    """Leave out a protocol that another condition implies, as `ip4.src == 10.0.1.2` implies `ip4`."""
    fields = {field for condition in conditions for field in match_uses(condition).fields}
    implied = {field.partition(".")[0] for field in fields if "." in field}
    return [condition for condition in conditions if condition not in implied]


def _precedence(acl: nb.ACL) -> tuple[int, int]:
    """Higher for the ACL that is evaluated first."""
    return -acl.tier, acl.priority


def _of_other_groups(question: Question, leg: Leg, step: TraceStep) -> Iterator[NearMiss]:
    """The ACLs that would allow a packet if its port were in their port group.

    Only the groups count that are empty or have members on the switch, because the others belong to other tenants.
    """
    network = question.network
    side = "inport" if step.is_ingress else "outport"
    port = network.port_at(step.packet[INPORT if step.is_ingress else OUTPORT])
    if port is None:
        return
    prefix = f"{step.datapath.key}_"
    own = {group.name for group in port_groups(network, port)}
    names = {
        row.name.removeprefix(prefix)
        for row in question.southbound.where(sb.PortGroup, columns="name")
        if row.name.startswith(prefix)
    }
    on_switch = question.northbound.among(nb.PortGroup, "name", sorted(names - own))
    empty = question.northbound.where(nb.PortGroup, "ports", None)
    for group in [*on_switch, *empty][:MAX_GROUPS]:
        for row in question.northbound.among(nb.ACL, "_uuid", group.acls):
            if row.action in ALLOWING and (row.direction == "from-lport") == step.is_ingress:
                failing = [part for part in conjuncts(row.match) if not holds(question, leg, step, part)]
                if len(failing) == 1 and _is_membership(failing[0], side, group.name):
                    title = AttachedAcl(row, "port group", group.name).title
                    yield NearMiss(Miss.MEMBER, f"{title} would allow it, but {called(port)} is not in that group")


def _is_membership(condition: str, side: str, group: str) -> bool:
    """Whether a condition says only that `inport` or `outport` is in a port group."""
    uses = match_uses(condition)
    return isinstance(uses.expression, Compare) and uses.sets(side) == [group]


def _searched_groups(question: Question, step: TraceStep, named: list[str]) -> Iterator[str]:
    """The port groups in which an ACL for a packet was looked for, besides that of the dropping ACL and those already
    `named`.
    """
    port = question.network.port_at(step.packet[INPORT if step.is_ingress else OUTPORT])
    deciding = acl_behind(question, step)
    names = [
        group.name for group in port_groups(question.network, port) if not deciding or group.name != deciding.holder
    ]
    names = [name for name in names if name not in named]
    if port and names and not cloud_on_path(question):
        groups = (
            f"port group {names[0]}, which does"
            if len(names) == 1
            else f"the port groups {some_of(names)}, each of which does"
        )
        yield f"{called(port)} is also in {groups} not allow it"


def _by_port_group(question: Question, leg: Leg, step: TraceStep, condition: str) -> str:
    """The reason if a condition fails because a port group is empty, or because of the way in which hosts see port
    groups.
    """
    titles = {}
    for name in match_uses(condition).port_groups:
        ids = ids_of(question.network, nb.PortGroup, name=name) if name.startswith("pg_") else {}
        titles[name] = describe(nb.PortGroup, name, ids) or f"port group {name}"
    if titles and holds(question, leg, step, condition, on_one_host=True):
        groups = some_of(list(titles.values()))
        return (
            f"{called(leg.port)} is on another host, and a host knows only its own members of {groups}; "
            "ovn-trace does not show this"
        )
    on_switch = [f"{step.datapath.key}_{name}" for name in titles]
    if titles and not question.southbound.among(sb.PortGroup, "name", on_switch):
        return f"{some_of(list(titles.values()))} has no member on this switch"
    empty = empty_groups(question.network, step.datapath.key, optional_groups(condition))
    if empty and may_run_upstream(question.network, step.host):
        return f"{titles[empty[0]]} is empty here, and {Difference.EMPTY_PORT_GROUP.sentence}"
    return ""


def _by_missing_set(question: Question, condition: str) -> str:
    """The reason if a condition names an address set that does not exist."""
    for name in match_uses(condition).address_sets:
        if not question.southbound.where(sb.AddressSet, "name", name, columns=""):
            group = _group_of_set(name)
            return f"there is no address set {name}" + (f", and no port group {group}" if group else "")
    return ""


def _group_of_set(name: str) -> str:
    """The port group for which ovn-northd would make an address set of this name; empty if there is none."""
    group, _ = group_of_set(name) or ("", 0)
    return group


def _set_title(question: Question, name: str) -> str:
    """An address set's name in messages. ovn-northd makes two for each port group."""
    group = _group_of_set(name)
    is_derived = group and question.northbound.where(nb.PortGroup, "name", group, columns="")
    return f"port group {group}" if is_derived else f"address set {name}"


def _by_header(question: Question, leg: Leg, condition: str, number: int) -> NearMiss | None:
    """The reason if a condition on the peer's address, the family or the L4 port fails."""
    uses = match_uses(condition)
    fields = {field for field in uses.fields if field.partition(".")[0] in ("ip4", "ip6", "tcp", "udp", "sctp")}
    version = 6 if question.ipv6 else 4
    for side, address in (("src", leg.seen_source), ("dst", leg.seen_destination)):
        if f"ip{version}.{side}" in fields:
            sets = uses.address_sets
            subject = INTERNET.name if question.has_internet and address in INTERNET.addresses else address
            if sets:
                return NearMiss(
                    Miss.PEER,
                    f"{subject} is not in {describe(nb.AddressSet, sets[0], {}) or _set_title(question, sets[0])}",
                )
            return NearMiss(Miss.PEER, f"{subject} does not match {condition}")
    other_version = 4 if question.ipv6 else 6
    if fields and all(field.startswith(f"ip{other_version}") for field in fields):
        return NearMiss(Miss.FAMILY, f"is only for IPv{other_version}")
    if f"{question.traffic.protocol}.dst" in fields:
        return NearMiss(Miss.L4_PORT, f"the port is {number}, and it needs {condition}")
    return None
