"""Parses switches, routers, their ports and their connections into the values that the flow generators take.

Each value, also called the *facts* about a row, holds only the columns that flows depend on. Other columns (a switch's
list of ports, `up`, counters) are left out, so that changing them recomputes nothing.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from pyovn.northd.addresses import Addresses, Network, link_local, parse_addresses, parse_network, parse_networks
from pyovn.northd.allotted import DynamicAddresses, LeftOut
from pyovn.northd.flow import quoted
from pyovn.query import Engine, index, projection, query, some
from pyovn.schemas.nb import LogicalRouter, LogicalRouterPort, LogicalSwitch, LogicalSwitchPort
from pyovn.schemas.nb_settings import RouterOptions, RouterPortOptions, SwitchConfig, SwitchPortOptions


class Switch(NamedTuple):
    uuid: str
    name: str
    other_config: dict[str, str]
    copp: str | None

    @property
    def carries_vlans(self) -> bool:
        """Whether `vlan-passthru` is set, so that VLAN-tagged frames are forwarded."""
        return SwitchConfig.vlan_passthru(self.other_config)


class SwitchPort(NamedTuple):
    """A port of a logical switch."""

    uuid: str
    name: str
    switch: str
    """The switch's uuid."""
    type: str
    options: dict[str, str]
    enabled: bool
    addresses: tuple[Addresses, ...]
    """The port's parsed addresses, with `dynamic` replaced by the assigned addresses and `router` by the peer's."""
    unknown: bool
    """The port has the address `unknown`, so it also receives packets to unknown MAC addresses."""
    is_secured: bool
    """Whether an entry of `port_security` begins with a MAC address, even if the rest of the entry is invalid."""
    peer: str | None
    """The uuid of the peer router port."""
    parent: str | None
    tag: int | None
    dhcpv4: str | None
    dhcpv6: str | None
    ha_chassis_group: str | None
    mirrors: tuple[str, ...]
    health_checks: tuple[str, ...]

    @property
    def json(self) -> str:
        """The port's name, quoted for matches and actions."""
        return quoted(self.name)

    @property
    def is_router(self) -> bool:
        """Whether the port connects to a router."""
        return self.type == "router"

    @property
    def is_localnet(self) -> bool:
        """Whether the port connects to a physical network."""
        return self.type == "localnet"

    @property
    def is_vif(self) -> bool:
        """Whether the port is for a VM or a nested container."""
        return self.type == ""


class Router(NamedTuple):
    uuid: str
    name: str
    options: dict[str, str]
    enabled: bool
    copp: str | None


class RouterPort(NamedTuple):
    """A port of a logical router."""

    uuid: str
    name: str
    router: str
    """The router's uuid."""
    mac: str
    ipv4: tuple[Network, ...]
    ipv6: tuple[Network, ...]
    """The IPv6 networks, ending with the link-local address that every port has."""
    options: dict[str, str]
    enabled: bool
    peer: str | None
    """The uuid of the peer switch port."""
    peer_router_port: str | None
    """The uuid of the router port that is connected directly by the `peer` column."""
    redirect: str | None = None
    """The name of a distributed gateway port's chassis-redirect port, which is bound to one chassis."""

    @property
    def given_ipv6(self) -> tuple[Network, ...]:
        """The configured IPv6 networks, without the generated link-local address."""
        return self.ipv6[:-1]

    @property
    def is_bridged(self) -> bool:
        """Packets reach the gateway chassis through the physical network (`redirect-type=bridged`)."""
        return self.redirect is not None and is_bridged_redirect(self.options)

    @property
    def json(self) -> str:
        """The port's name, quoted for matches and actions."""
        return quoted(self.name)


def is_bridged_redirect(options: Mapping[str, str]) -> bool:
    return options.get(RouterPortOptions.redirect_type, "").lower() == "bridged"


@projection
def switch(db: Engine, ref: str) -> Switch | None:
    """Parse a Logical_Switch row; None if it does not exist or no tunnel key was left for it."""
    row = db.get(LogicalSwitch, ref) if not db.get(LeftOut, ref) else None
    return Switch(row.uuid, row.name, row.other_config, row.copp) if row else None


def switch_of(db: Engine, port: str) -> str | None:
    """The UUID of the switch that contains a port; the first one if several do."""
    holders = db.referrers(LogicalSwitch, "ports", port)
    return holders[0] if holders and not db.get(LeftOut, holders[0]) else None


def switches_with(db: Engine, column: str, ref: str) -> tuple[str, ...]:
    """The UUIDs of the switches whose `column` refers to the row `ref`."""
    return tuple(switch for switch in db.referrers(LogicalSwitch, column, ref) if not db.get(LeftOut, switch))


def router_of(db: Engine, port: str) -> str | None:
    """The UUID of the router that contains a port; the first one if several do."""
    holders = db.referrers(LogicalRouter, "ports", port)
    return holders[0] if holders else None


@query
def switch_port(db: Engine, ref: str) -> SwitchPort | None:
    """Parse a Logical_Switch_Port row; None if it is on no switch, or a router port has the same name."""
    row = db.get(LogicalSwitchPort, ref)
    holder = switch_of(db, ref)
    if row is None or holder is None or is_router_port(db, row.name):
        return None
    peer = _router_end(db, SwitchPortOptions.router_port(row.options)) if row.type == "router" else None
    addresses = tuple(
        found for text in row.addresses if (found := _resolved_addresses(db, row, peer, text)) is not None
    )
    is_secured = any(text.strip() for text in row.port_security)
    return SwitchPort(
        uuid=row.uuid,
        name=row.name,
        switch=holder,
        type=row.type,
        options=row.options,
        enabled=row.enabled is not False,
        addresses=addresses,
        unknown="unknown" in row.addresses or row.type == "switch",
        is_secured=is_secured,
        peer=peer,
        parent=row.parent_name or None,
        tag=row.tag,
        dhcpv4=row.dhcpv4_options,
        dhcpv6=row.dhcpv6_options,
        ha_chassis_group=row.ha_chassis_group,
        mirrors=row.mirror_rules,
        health_checks=row.health_checks,
    )


def own_addresses_of(db: Engine, port: SwitchPort) -> tuple[Addresses, ...]:
    """The addresses of a port itself, without those of its router peer."""
    if not port.is_router:
        return port.addresses
    row = db.get(LogicalSwitchPort, port.uuid)
    if row is None:
        return ()
    parsed = [parse_addresses(text) for text in row.addresses if text != "router"]
    return tuple(addresses for addresses in parsed if addresses is not None)


def _resolved_addresses(db: Engine, row: LogicalSwitchPort, peer: str | None, text: str) -> Addresses | None:
    """Parse one element of `addresses`, replacing `dynamic` by the assigned addresses and `router` by the peer's."""
    if text == "unknown":
        return None
    if text == "router":
        port = router_port(db, peer) if peer else None
        return Addresses(port.mac, port.ipv4, port.ipv6) if port else None
    if text.split()[-1:] == ["dynamic"] or text.startswith("dynamic"):
        allotted = db.get(DynamicAddresses, row.uuid)
        return parse_addresses(allotted.text) if allotted else None
    return parse_addresses(text)


@projection
def router(db: Engine, ref: str) -> Router | None:
    """Parse a Logical_Router row; None if it does not exist or no tunnel key was left for it."""
    row = db.get(LogicalRouter, ref) if not db.get(LeftOut, ref) else None
    return Router(row.uuid, row.name, row.options, row.enabled is not False, row.copp) if row else None


@query
def gateway_chassis(db: Engine, ref: str) -> str | None:
    """The name of a gateway router's chassis; None for a distributed router."""
    facts = router(db, ref)
    return facts.options.get(RouterOptions.chassis) or None if facts else None


@query
def router_port(db: Engine, ref: str) -> RouterPort | None:
    """Parse a Logical_Router_Port row; None if it is on no enabled router, or its MAC address is invalid."""
    row = db.get(LogicalRouterPort, ref)
    holder = router_of(db, ref)
    own = parse_addresses(row.mac) if row else None
    if row is None or holder is None or own is None:
        return None
    owner = router(db, holder)
    if owner is None or not owner.enabled:
        return None
    ipv4, ipv6 = parse_networks(row.networks)
    lla = parse_network(link_local(own.mac) + "/64")
    if lla is not None:
        ipv6 = (*ipv6, lla)
    attached = PORTS_TOWARDS(db, row.name) if not row.peer else ()
    return RouterPort(
        uuid=row.uuid,
        name=row.name,
        router=holder,
        mac=own.mac,
        ipv4=ipv4,
        ipv6=ipv6,
        options=row.options,
        enabled=row.enabled is not False,
        peer=attached[0] if attached else None,
        peer_router_port=_other_end(db, row),
        redirect=f"cr-{row.name}" if moves(row) and not gateway_chassis(db, holder) else None,
    )


def moves(row: LogicalRouterPort) -> bool:
    """Whether the port is a distributed gateway port: it has `gateway_chassis` or an `ha_chassis_group`."""
    return bool(row.gateway_chassis or row.ha_chassis_group)


def _router_end(db: Engine, name: str) -> str | None:
    """The UUID of the router port `name`, if a switch port can connect to it: it is valid and has no `peer`
    of its own.
    """
    found = router_port_named(db, name)
    row = db.get(LogicalRouterPort, found) if found else None
    return found if found and row is not None and not row.peer and router_port(db, found) is not None else None


def _other_end(db: Engine, row: LogicalRouterPort) -> str | None:
    """The UUID of a router port's peer router port, provided that each names the other."""
    found = router_port_named(db, row.peer) if row.peer else None
    other = db.get(LogicalRouterPort, found) if found else None
    return found if other is not None and other.peer == row.name else None


def router_port_named(db: Engine, name: str) -> str | None:
    """The UUID of the router port with this name."""
    found = db.find(LogicalRouterPort, "name", name)
    return found[0] if found else None


@query
def switch_port_named(db: Engine, name: str) -> str | None:
    """The UUID of the valid switch port with this name."""
    return next((ref for ref in db.find(LogicalSwitchPort, "name", name) if switch_port(db, ref) is not None), None)


@query
def joined(db: Engine, ref: str) -> str | None:
    """The name of the peer of a port of type `switch`, provided that each names the other."""
    port = switch_port(db, ref)
    row = db.get(LogicalSwitchPort, ref)
    if port is None or row is None or port.type != "switch" or not row.peer:
        return None
    for other in db.find(LogicalSwitchPort, "name", row.peer):
        there = switch_port(db, other)
        its_row = db.get(LogicalSwitchPort, other)
        if there is not None and its_row is not None and there.type == "switch" and its_row.peer == row.name:
            return there.name
    return None


def is_router_port(db: Engine, name: str) -> bool:
    """Whether a router port has this name. It takes precedence over a switch port with the same name."""
    found = router_port_named(db, name)
    return found is not None and router_port(db, found) is not None


def _by_router_port(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    row = db.get(LogicalSwitchPort, ref)
    if row is not None and SwitchPortOptions.router_port in row.options:
        yield row.options[SwitchPortOptions.router_port], ref


SIDES = some(LogicalSwitchPort, lambda row: row.type == "router")
"""The switch ports of type `router`."""

PORTS_TOWARDS = index((SIDES, _by_router_port))
"""The UUIDs of the switch ports that connect to a router port, by the router port's name."""


def _by_router(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    port = router_port(db, ref)
    if port is not None and port.redirect:
        yield port.router, ref


GATEWAY_PORTS = index((LogicalRouterPort, _by_router))
"""The UUIDs of a router's distributed gateway ports, by router UUID."""


@query
def has_gateway_port(db: Engine, router: str) -> bool:
    return bool(GATEWAY_PORTS(db, router))


def _by_kind(db: Engine, ref: str) -> Iterator[tuple[tuple[str, str], str]]:
    port = switch_port(db, ref)
    if port is None:
        return
    yield (port.switch, port.type), port.name
    if port.is_localnet:
        yield (port.switch, "wires"), port.uuid
    if port.unknown:
        yield (port.switch, "unknown"), port.name
    if port.peer:
        yield (port.switch, "sides"), port.uuid
    else:
        yield (port.switch, "not routers"), port.name


_BY_KIND = index((LogicalSwitchPort, _by_kind))


def ports_of_type(db: Engine, switch: str, type_: str) -> tuple[str, ...]:
    """The names of a switch's ports of a type (`""` for VMs)."""
    return _BY_KIND(db, (switch, type_))


def wires(db: Engine, switch: str) -> tuple[str, ...]:
    """The UUIDs of a switch's localnet ports."""
    return _BY_KIND(db, (switch, "wires"))


def unknown_ports(db: Engine, switch: str) -> tuple[str, ...]:
    """The names of a switch's ports with the address `unknown`."""
    return _BY_KIND(db, (switch, "unknown"))


def sides_towards_routers(db: Engine, switch: str) -> tuple[str, ...]:
    """The UUIDs of a switch's ports that connect to a router."""
    return _BY_KIND(db, (switch, "sides"))


@query
def only_gateway_port(db: Engine, router: str) -> str | None:
    """The UUID of a router's only distributed gateway port; None if it has none or several."""
    found = GATEWAY_PORTS(db, router)
    return found[0] if len(found) == 1 else None


@query
def redirect_port_of(db: Engine, side: str) -> str | None:
    """The name of a switch port's chassis-redirect port, or None if it has none.

    A switch port has a chassis-redirect port if it connects to its router's only gateway port, and the switch has no
    localnet port. The chassis-redirect port is bound to the gateway chassis, so that packets for the gateway port get
    there through a tunnel.
    """
    port = switch_port(db, side)
    peer = router_port(db, port.peer) if port and port.peer else None
    if port is None or peer is None or only_gateway_port(db, peer.router) != peer.uuid or wires(db, port.switch):
        return None
    return f"cr-{port.name}"


def is_shaped(options: dict[str, str]) -> bool:
    """Whether a switch port has a bandwidth limit."""
    return any(
        name in options
        for name in (SwitchPortOptions.qos_max_rate, SwitchPortOptions.qos_min_rate, SwitchPortOptions.qos_burst)
    )


def has_router_port_acls(db: Engine, port: SwitchPort) -> bool:
    """Whether a port to a distributed gateway port has `enable_router_port_acl`, so that its packets pass conntrack for
    ACLs.
    """
    peer = router_port(db, port.peer) if port.peer and SwitchPortOptions.enable_router_port_acl(port.options) else None
    return peer is not None and peer.redirect is not None


@query
def has_other_than_routers(db: Engine, switch: str) -> bool:
    """Whether a switch has any port that does not connect to a router."""
    return bool(_BY_KIND(db, (switch, "not routers")))
