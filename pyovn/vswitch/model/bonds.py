"""Bonds: several interfaces that form one port. If a member fails, the others take over its traffic.

The modes are described in ovs-vswitchd.conf.db(5), `Port.bond_mode`. Without LACP, the physical switch at the other end
does not know about the bond. So after a failover, the bond sends RARP packets with the VMs' source addresses, from
which that switch learns the new path.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from enum import Enum
from typing import NamedTuple
from zlib import crc32

from pyovn.core.machine import NEVER
from pyovn.packet import arp, ethernet
from pyovn.packet.ethernet import Ethernet
from pyovn.vswitch.model.mac_learning import MacTable
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.model.rendezvous import score

log = logging.getLogger("bond")

HASHES = 256
"""The number of hash values, each assigned to a member (ovs-vswitchd(8), BOND COMMANDS)."""

TYPE_RARP = 0x8035
REVERSE_REQUEST = 3


class Mode(Enum):
    """How a bond distributes traffic."""

    ACTIVE_BACKUP = "active-backup"
    BALANCE_SLB = "balance-slb"
    BALANCE_TCP = "balance-tcp"


class BondConfig(NamedTuple):
    """The configuration of a bond."""

    name: str
    uuid: str
    mode: Mode = Mode.ACTIVE_BACKUP
    basis: int = 0
    updelay_s: float = 0.0
    downdelay_s: float = 0.0
    primary: str = ""
    """The name of the member that is preferred as the active one."""
    all_active: bool = False
    """Whether balance-slb accepts broadcasts from every member."""
    last_active: int = 0
    """The MAC address in `Port.bond_active_slave`. A new process prefers this member, so that a restart causes no
    failover.
    """
    has_lacp: bool = False
    lacp_fallback_ab: bool = False


@dataclass(slots=True, eq=False)
class Member:
    """An interface of a bond."""

    port: BridgePort
    enabled: bool = False
    link: bool = False
    """The link's state at the last check."""
    override: bool | None = None
    """The state that an operator has forced with `bond/enable-member` or `bond/disable-member`. It lasts until the link
    changes.
    """
    turns_at: float = NEVER
    """The time when the updelay or downdelay ends, and the member follows its link state."""


@dataclass(slots=True, eq=False)
class Bond:
    """A bond with its members by name."""

    config: BondConfig
    bridge: str
    macs: MacTable
    """The addresses that the bridge has learned."""
    members: dict[str, Member] = field(default_factory=dict)
    active: BridgePort | None = None
    """The member that sends broadcasts and, in active-backup mode, all traffic."""
    moved: dict[int, str] = field(default_factory=dict)
    """The member names that `bond/migrate` has assigned to hash values."""
    assignment: tuple[object, ...] = (None,)
    """The assignment of traffic to members at the last check."""
    has_partner: bool = False
    """Whether LACP, if the bond has it, has found a partner."""

    @property
    def is_negotiated(self) -> bool:
        """Whether LACP has negotiated the aggregation with the partner."""
        return self.config.has_lacp and self.has_partner

    @property
    def first(self) -> BridgePort:
        """The port under which addresses behind the bond are learned."""
        return next(iter(self.members.values())).port

    @property
    def spreads(self) -> Mode:
        """The mode in effect. A mode that needs LACP falls back to active-backup without it."""
        needs_lacp = self.config.has_lacp or self.config.mode is Mode.BALANCE_TCP
        return Mode.ACTIVE_BACKUP if needs_lacp and not self.is_negotiated else self.config.mode


@dataclass(slots=True, eq=False)
class Bonds:
    """All bonds of all bridges, keyed by the name of their `Port` row."""

    every: dict[str, Bond] = field(default_factory=dict)
    at: float = NEVER
    """The next deadline of any bond."""


type Changed = Callable[[Bond], None]


def configure(
    bonds: Bonds, bridge: str, macs: MacTable, wanted: Mapping[BondConfig, Iterable[BridgePort]]
) -> dict[BridgePort, Bond]:
    """Update a bridge's bonds to the configuration and the existing ports; returns them by member."""
    names = {config.name for config in wanted}
    for name in [name for name, bond in bonds.every.items() if bond.bridge == bridge and name not in names]:
        del bonds.every[name]
    for config, ports in wanted.items():
        bond = bonds.every.get(config.name)
        if bond is None or bond.bridge != bridge:
            bond = bonds.every[config.name] = Bond(config, bridge, macs)
        if config.primary != bond.config.primary:
            bond.active = None
        bond.config = config
        _gather(bond, sorted(ports, key=lambda port: port.name))
    bonds.at = 0.0
    return {port: bonds.every[config.name] for config, ports in wanted.items() for port in ports}


def _gather(bond: Bond, ports: list[BridgePort]) -> None:
    """Set the members of a bond; existing members keep their state."""
    before, bond.members = bond.members, {}
    for port in ports:
        old = before.get(port.name)
        is_up = port.up and not bond.config.has_lacp
        bond.members[port.name] = old if old is not None and old.port is port else Member(port, is_up, is_up)
        if old is None and port.up and port.name == bond.config.primary:
            bond.active = port


def tick(bonds: Bonds, changed: Changed, send: Callable[[BridgePort, bytes, bool], None], now: float) -> None:
    """Apply link changes.

    If traffic moves to another member, call `changed`, and `send` RARP packets so that the physical switch learns the
    new path.
    """
    if now < bonds.at:
        return
    bonds.at = NEVER
    for bond in bonds.every.values():
        turned = [member.port for member in bond.members.values() if _follow(bond, member, now)]
        turned += _skip_updelay(bond, now)
        bond.active = _best(bond, turned)
        assignment = (
            bond.active,
            bond.spreads,
            bond.config.basis,
            bond.is_negotiated,
            *enabled_ports(bond),
            *bond.moved.items(),
        )
        if assignment != bond.assignment:
            before = bond.assignment[0]
            bond.assignment = assignment
            if bond.active is not before:
                log.info(
                    "bond %s: active member is now %s", bond.config.name, bond.active.name if bond.active else "none"
                )
            changed(bond)
            if (
                before is not None
                and not bond.is_negotiated
                and (bond.active is not before or bond.spreads is Mode.BALANCE_SLB)
            ):
                _introduce(bond, send)
        bonds.at = min([bonds.at, *(member.turns_at for member in bond.members.values())])


def _follow(bond: Bond, member: Member, now: float) -> bool:
    """Enable or disable a member whose link state has lasted long enough; returns whether it changed."""
    if member.port.is_live is not member.link:
        member.link = member.port.is_live
        member.override = None
    wanted = member.link if member.override is None else member.override
    if wanted is member.enabled:
        member.turns_at = NEVER
        return False
    if member.turns_at == NEVER:
        delay = bond.config.updelay_s if wanted else bond.config.downdelay_s
        member.turns_at = now if member.override is not None else now + delay
    if now < member.turns_at:
        return False
    member.enabled = wanted
    member.turns_at = NEVER
    log.info("bond %s: member %s: %s", bond.config.name, member.port.name, "enabled" if wanted else "disabled")
    return True


def _skip_updelay(bond: Bond, now: float) -> list[BridgePort]:
    """If no member is enabled, skip the updelay of the member whose link has been up for longest.

    Returns a list with its port, or an empty list.
    """
    waiting = [member for member in bond.members.values() if member.turns_at != NEVER]
    if not waiting or enabled_ports(bond):
        return []
    first = min(waiting, key=lambda member: member.turns_at)
    first.turns_at = now
    _follow(bond, first, now)
    return [first.port]


def enabled_ports(bond: Bond) -> list[BridgePort]:
    """The members that can carry traffic."""
    return [member.port for member in bond.members.values() if member.enabled]


def _best(bond: Bond, turned: list[BridgePort]) -> BridgePort | None:
    """Choose the active member.

    The order of preference is: a primary that has just come up, the current active member, the primary, the member in
    `last_active`, and the first enabled member.
    """
    usable = enabled_ports(bond)
    primary = [port for port in usable if port.name == bond.config.primary]
    best = [port for port in primary if port in turned] + [port for port in usable if port is bond.active] + primary
    best += [port for port in usable if port.mac == bond.config.last_active] + usable
    return next(iter(best), None)


def member_for(bond: Bond, number: int) -> BridgePort | None:
    """The member for a hash value.

    Rendezvous hashing ensures that only a member's own traffic moves when it fails or returns.
    """
    bucket = number % HASHES
    usable = enabled_ports(bond)
    given = [port for port in usable if port.name == bond.moved.get(bucket)]
    return max(given or usable, key=lambda port: score(bucket, port.name), default=None)


def address_hash(address: int, vlan: int, basis: int) -> int:
    """The hash value of an Ethernet address on a VLAN, from 0 to 255."""
    return crc32(f"{basis} {vlan} {address}".encode()) % HASHES


def _introduce(bond: Bond, send: Callable[[BridgePort, bytes, bool], None]) -> None:
    """Send a RARP packet for every local address through its new member, so that the partner learns the new path."""
    for port, frame in list(_introductions(bond)):
        send(port, frame, False)


def _introductions(bond: Bond) -> Iterator[tuple[BridgePort, bytes]]:
    behind = bond.first.number
    for (vlan, address), learned in bond.macs.learned.items():
        if learned.port == behind or not bond.first.vlan.carries(vlan):
            continue
        by_address = address_hash(address, vlan, bond.config.basis)
        port = member_for(bond, by_address) if bond.spreads is Mode.BALANCE_SLB else bond.active
        if port is not None:
            question = arp.build(arp.Arp(REVERSE_REQUEST, address, 0, address, 0))
            tag = vlan if vlan and not port.vlan.strips(vlan) else None
            yield port, ethernet.build(Ethernet(ethernet.BROADCAST, address, TYPE_RARP, question, tag))
