"""Describes a gateway that has yielded, or cannot, for the log, `pyovn problems` and the command `gateway-status`."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import NamedTuple

from pyovn.catalogue import host_facts
from pyovn.catalogue.gateway_state import CopyingState, Finding, GatewayState, StayingPort
from pyovn.controller.binding.duties import DUTIES, Duty, duty_of
from pyovn.controller.binding.ha import is_yielding, members_of
from pyovn.controller.binding.leader import available_members, leader_among, name_of
from pyovn.controller.binding.ports import PINNED, VIF, is_here
from pyovn.controller.copying.zones import UNPREPARED_HEIRS
from pyovn.controller.facts import COPYING, GATEWAY, Copying
from pyovn.controller.gateway.handovers import Offer, obstacle_to
from pyovn.controller.gateway.status import Uplink
from pyovn.controller.gateway.succession import obstacle_of
from pyovn.controller.gateway.uplinks import DeadBridge, cards_of
from pyovn.controller.gateway.weakness import failure_of, own_state
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.host.settings import asks_for_copies, is_on
from pyovn.logical.hosts import GATEWAY_TYPES
from pyovn.query import Engine, index
from pyovn.schemas import sb
from pyovn.schemas.vswitch_settings import HostIds

STAYS_DEAD = "distributed floating IPs on this host cannot move, and stay unreachable"


class Handed(NamedTuple):
    """The reasons why this gateway has handed ports over."""

    failed: tuple[Uplink, ...]
    recovering: tuple[str, ...]
    """The physical networks that have returned, but are not yet stable."""
    bridgeless: frozenset[str]
    """The networks that have failed for lack of a bridge."""
    awaits_copies: bool


class Kept(NamedTuple):
    """A failed uplink that ports on this gateway still depend on, or would if they came here."""

    uplink: Uplink
    obstacle: str
    """Empty if no standby is known to be better off."""


class Trouble(NamedTuple):
    """This fact exists while this gateway has a reason to yield. Keyed by `GATEWAY`."""

    is_drained: bool = False
    obstacle: str = ""
    """The reason why it cannot yield all its ports."""
    handed: Handed | None = None
    kept: tuple[Kept, ...] = ()
    awaits_copies: bool = False
    awaits_partners: bool = False


def _obstacle_to_handover(db: Engine, duty: Duty) -> str | None:
    """The reason why this host cannot hand over a duty's ports. None if it has done so, or they are elsewhere."""
    ours = chassis_ref(db)
    if leader_among(db, available_members(db, duty), duty.networks) != ours:
        return None
    obstacles = (obstacle_to(db, Offer(duty.networks, standby)) for standby in duty.after(ours))
    return " and ".join(filter(None, obstacles))


def _stuck(db: Engine, duty: Duty) -> Iterator[tuple[Uplink, str]]:
    for uplink in own_state(db).failed:
        if uplink.network in duty.networks and (obstacle := _obstacle_to_handover(db, duty)) is not None:
            yield uplink, obstacle


_STUCK = index((DUTIES, _stuck))


def kept_uplinks(db: Engine, is_expected_to_work: Callable[[Uplink], bool], handed: Handed | None) -> Iterator[Kept]:
    for uplink in own_state(db).failed:
        obstacle = max(_STUCK(db, uplink), default="")
        has_moved_ports = handed is not None and uplink in handed.failed
        is_worth_a_report = bool(obstacle) if has_moved_ports else is_expected_to_work(uplink)
        if is_worth_a_report:
            yield Kept(uplink, obstacle)


def copying_findings(db: Engine) -> Iterator[Finding]:
    """Where copying cannot work, only a host that has asked for it says so."""
    copying = db.get(Copying, COPYING)
    if copying is None:
        return
    for name in sorted(name_of(db, chassis) for chassis in copying.short_heirs):
        sentence = f"the next gateway {name} has no room for some copies of connections, so a move would break these"
        yield Finding(sentence, host_facts.MissingCopies())
    if not asks_for_copies(db):
        return
    if copying.obstacle:
        sentence = f"{HostIds.ovn_copy_connections} has no effect, because {copying.obstacle}"
        yield Finding(sentence, host_facts.IgnoredSetting(str(HostIds.ovn_copy_connections)))
        return
    for name in sorted(name_of(db, chassis) for chassis in UNPREPARED_HEIRS(db, COPYING)):
        sentence = f"the next gateway {name} takes no copies of connections, so a move would break them"
        yield Finding(sentence, host_facts.StandbyWithoutCopies())


def findings(db: Engine) -> Iterator[Finding]:
    trouble = db.get(Trouble, GATEWAY)
    if trouble is None:
        return
    if trouble.is_drained and is_yielding(db):
        yield Finding("this gateway is drained, and has yielded its ports", host_facts.DrainedGateway())
    elif trouble.is_drained and trouble.obstacle:
        sentence = f"this gateway is drained, but cannot yield its ports: {trouble.obstacle}"
        yield Finding(sentence, host_facts.BlockedDrain())

    if trouble.handed:
        yield from _reasons_to_hand_over(db, trouble.handed)
    for uplink, obstacle in trouble.kept:
        if obstacle:
            ports = "all its ports" if trouble.handed and uplink in trouble.handed.failed else "its ports"
            sentence = f"{failure_of(uplink)}, but this gateway cannot yield {ports}: {obstacle}"
        else:
            sentence = f"{failure_of(uplink)}, and this gateway has no standby that is known to be better off"
        yield _of_uplink(db, sentence, uplink)

    if trouble.awaits_copies or (trouble.handed and trouble.handed.awaits_copies):
        sentence = "this gateway has yielded its ports until it has copies of their connections"
        yield Finding(sentence, host_facts.AwaitedCopies())
    elif trouble.awaits_partners:
        sentence = "this gateway has yielded its ports until it has heard from the other gateways"
        yield Finding(sentence, host_facts.AwaitedCopies())


def _reasons_to_hand_over(db: Engine, handed: Handed) -> Iterator[Finding]:
    for uplink in handed.failed:
        has_bridge = uplink.network not in handed.bridgeless
        failure = failure_of(uplink) if has_bridge else f"the physical network {uplink.network} has no bridge"
        sentence = f"{failure}, so this gateway has yielded its ports on that network; {STAYS_DEAD}"
        yield _of_uplink(db, sentence, uplink)
    if handed.awaits_copies:
        return
    for network in handed.recovering:
        sentence = f"this gateway has yielded its ports on the physical network {network} until that has proved stable"
        yield Finding(sentence, host_facts.RecoveringUplink())


def _of_uplink(db: Engine, sentence: str, uplink: Uplink) -> Finding:
    if uplink.next_hop:
        return Finding(sentence, host_facts.SilentNextHop(), uplink.network)
    card = min((card.name for card in cards_of(db, uplink.network)), default=None)
    behind = db.get(DeadBridge, card or "")
    return Finding(sentence, host_facts.LostCarrier(behind.nic if behind else card), uplink.network)


def gateway_state(db: Engine, copying: CopyingState | None, *, has_database: bool, has_flows: bool) -> GatewayState:
    """The reply to `gateway-status`. It reads all ports of the host."""
    staying = []
    moving = []
    for port in _gateway_ports(db):
        is_served = is_here(db, port.uuid)
        if is_served:
            staying.append(StayingPort(port.logical_port, _reason_to_stay(db, port)))
        if port.chassis is None or (port.chassis == chassis_ref(db)) != is_served:
            moving.append(port.logical_port)
    bound = (db.get(sb.PortBinding, ref) for ref in db.find(sb.PortBinding, "chassis", chassis_ref(db) or ""))
    trouble = db.get(Trouble, GATEWAY)
    return GatewayState(
        is_drained=is_on(db, HostIds.ovn_gateway_drain),
        is_yielding=is_yielding(db),
        is_blocked=trouble is not None and not is_yielding(db) and bool(trouble.obstacle or trouble.kept),
        has_handed_over=trouble is not None and trouble.handed is not None,
        has_database=has_database,
        has_flows=has_flows,
        findings=(*findings(db), *copying_findings(db)),
        copying=copying,
        ports=tuple(staying),
        moving_ports=tuple(moving),
        vm_ports=sum(1 for port in bound if port and port.type == VIF),
    )


def _gateway_ports(db: Engine) -> list[sb.PortBinding]:
    """The ports that this host serves or could serve as a gateway, by name."""
    ports = []
    for kind in (*GATEWAY_TYPES, *PINNED):
        for ref in db.find(sb.PortBinding, "type", kind):
            port = db.get(sb.PortBinding, ref)
            if port is None:
                continue
            members = members_of(db, port.ha_chassis_group or "")
            if is_here(db, ref) or any(member.chassis == chassis_ref(db) for member in members):
                ports.append(port)
    return sorted(ports, key=lambda port: port.logical_port)


def _reason_to_stay(db: Engine, port: sb.PortBinding) -> str:
    """The reason why a port cannot move; empty if it can, or if this gateway has no reason to yield."""
    if port.type in PINNED:
        return "a gateway router or L2 gateway has no standby"
    group = db.get(sb.HAChassisGroup, port.ha_chassis_group or "")
    if group is None or len(group.ha_chassis) < 2:
        return "no other gateway chassis is configured"
    trouble = db.get(Trouble, GATEWAY)
    duty = duty_of(db, port.uuid)
    if trouble is None or duty is None or not trouble.obstacle:
        return ""
    return obstacle_of(db, duty) or "a drained gateway yields all its ports together, and others cannot move"
