"""Checks for rows that have no effect yet, because a VM, a connection or a referring row is missing.

That is normal while a network is being built, so ovn-northd does not log these problems; only `ovn-nbctl problems` and
the network map show them. Rows with `external_ids` are skipped: they belong to a cloud management system (CMS), which
tracks its own unfinished work.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from pyovn.catalogue.entries import address_fix
from pyovn.catalogue.fault import Fault, row_fault
from pyovn.catalogue.fix import Blank, nbctl
from pyovn.northd import topology
from pyovn.northd.problems.hosts import (
    has_hosts,
    is_bound,
    unclaimed_port,
)
from pyovn.northd.switch.dhcp import is_within
from pyovn.query import Engine, some
from pyovn.schemas.nb import (
    DHCPOptions,
    LoadBalancer,
    LoadBalancerGroup,
    LogicalRouter,
    LogicalRouterPort,
    LogicalSwitch,
    LogicalSwitchPort,
    PortGroup,
)
from pyovn.schemas.nb_settings import RouterPortOptions

PORT = "Logical_Switch_Port"
ROUTER_PORT = "Logical_Router_Port"


def _is_not_from_cms(row: Any) -> bool:
    return not row.external_ids


def _is_vm_port(row: LogicalSwitchPort) -> bool:
    return not row.type and not row.parent_name and not row.external_ids


def machine(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a VM port that is not bound to a chassis, or that is bound but disabled."""
    row = db.get(LogicalSwitchPort, ref)
    if row is None or not has_hosts(db):
        return
    if row.enabled is False and is_bound(db, row.name):
        yield row_fault(
            PORT,
            row.name,
            "is disabled, although its VM is attached to a host",
            nbctl("lsp-set-enabled", row.name, "enabled"),
        )
    yield from unclaimed_port(db, row)


def unassigned(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a port that asks for a dynamic address but was not assigned one."""
    row = db.get(LogicalSwitchPort, ref)
    port = topology.switch_port(db, ref)
    if row and port and not row.dynamic_addresses and any("dynamic" in text for text in row.addresses):
        fact = "addresses: no dynamic address was assigned; its switch needs a subnet with a free address"
        yield row_fault(
            PORT, row.name, fact, nbctl("set", "Logical_Switch", port.switch, "other_config:subnet=" + Blank("SUBNET"))
        )


def outlet(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a localnet port without addresses, to which its switch sends only broadcasts."""
    row = db.get(LogicalSwitchPort, ref)
    if row and not row.addresses:
        fact = "addresses: without unknown, only broadcasts reach the physical network"
        yield row_fault(PORT, row.name, fact, nbctl("lsp-set-addresses", row.name, "unknown"))


def dhcp(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports DHCP options that no port uses."""
    row = db.get(DHCPOptions, ref)
    if (
        row
        and not db.referrers(LogicalSwitchPort, "dhcpv4_options", ref)
        and not db.referrers(LogicalSwitchPort, "dhcpv6_options", ref)
    ):
        command = "lsp-set-dhcpv6-options" if ":" in row.cidr else "lsp-set-dhcpv4-options"
        yield row_fault("DHCP_Options", row.cidr, "no port uses these options", nbctl(command, Blank("PORT"), ref))


def balancer(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a load balancer that is not attached to any switch or router."""
    row = db.get(LoadBalancer, ref)
    if row and not any(
        db.referrers(table, "load_balancer", ref) for table in (LogicalSwitch, LogicalRouter, LoadBalancerGroup)
    ):
        yield row_fault(
            "Load_Balancer", row.name, "is not attached to a switch or router", nbctl("ls-lb-add", Blank("SWITCH"), ref)
        )


def members(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a port group that has ACLs but no ports."""
    row = db.get(PortGroup, ref)
    # Skip Neutron's default drop group, which is empty at startup. It has no `external_ids`, so the filter for CMS rows
    # misses it.
    if row and row.acls and not row.ports and row.name != "neutron_pg_drop":
        yield row_fault(
            "Port_Group",
            row.name,
            "has ACLs but no ports, so the ACLs have no effect",
            nbctl("pg-set-ports", row.name, Blank("PORT")),
        )


def attached(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a router port that is connected to neither a switch nor a peer.

    The port of a transit router may be connected in another availability zone, where its `requested-chassis` is.
    """
    row = db.get(LogicalRouterPort, ref)
    if (
        row
        and not row.peer
        and not RouterPortOptions.requested_chassis(row.options)
        and not topology.PORTS_TOWARDS(db, row.name)
    ):
        yield row_fault(
            ROUTER_PORT,
            row.name,
            "nothing is connected to it",
            nbctl("lsp-add-router-port", Blank("SWITCH"), Blank("PORT"), row.name, joins=True),
        )


def routed(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a VM whose IPv4 address is outside the networks of all routers on its switch.

    If the switch leads to a physical network, a router there may serve further subnets.
    """
    port = topology.switch_port(db, ref)
    if port is None or any(topology.ports_of_type(db, port.switch, kind) for kind in ("localnet", "l2gateway", "vtep")):
        return
    sides = [topology.switch_port(db, side) for side in topology.sides_towards_routers(db, port.switch)]
    routers = [found for side in sides if side and side.peer and (found := topology.router_port(db, side.peer))]
    networks = [network for router in routers for network in router.ipv4]
    # A router port without a subnet reaches its VMs by host routes.
    networks = [] if any(network.cidr.endswith("/32") for network in networks) else networks
    for address in (each for addresses in port.addresses for each in addresses.ipv4):
        if networks and not any(is_within(address, network) for network in networks):
            there = ", ".join(network.cidr for network in networks)
            fact = (
                f"addresses: {address.address} is outside the networks of the switch's routers ({there}); "
                "only ports on the same switch reach it"
            )
            row = db.get(LogicalSwitchPort, ref)
            fix = address_fix(port.name, row.addresses if row else (), Blank("IP"), instead_of=address.address)
            yield row_fault(PORT, port.name, fact, fix)


PARTS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Fault]]], ...] = (
    (some(LogicalSwitchPort, _is_vm_port), machine),
    (some(LogicalSwitchPort, _is_vm_port), routed),
    (some(DHCPOptions, _is_not_from_cms), dhcp),
    (some(LoadBalancer, _is_not_from_cms), balancer),
    (some(PortGroup, _is_not_from_cms), members),
    (some(LogicalRouterPort, _is_not_from_cms), attached),
    (some(LogicalSwitchPort, _is_vm_port), unassigned),
    (some(LogicalSwitchPort, lambda row: row.type == "localnet" and _is_not_from_cms(row)), outlet),
)
"""The checks of this module, each with the table or collection whose items it checks."""
