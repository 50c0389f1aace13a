"""Finds the size of the largest packets that a host's VMs send, and which VMs send them through tunnels."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple, TypeAlias

from pyovn.diagnostics.model.network.addresses import addresses_in
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.routing import Link, have_ipv6, redirected_vms
from pyovn.diagnostics.tools.doctor.system import Device
from pyovn.logical.actions.checks import CheckPktLarger
from pyovn.logical.actions.dhcp import PutDhcpOptions, Setting
from pyovn.logical.constants import Constant, format_constant
from pyovn.logical.uses import action_uses, match_uses
from pyovn.schemas import sb

_EVERYWHERE = "0.0.0.0/0"
_TAGGED_HEADER = 18
"""The most that `ovn-northd` adds to a `gateway_mtu` for the Ethernet header, in bytes."""

Offer: TypeAlias = dict[str, list[Constant]]
"""The numbers and addresses of each DHCP option."""


class Guest(NamedTuple):
    """A VM and its MTU."""

    port: str
    mtu: int
    sure_mtu: int
    """The size of the largest packets that certainly take the path in question."""
    doubt: str = ""
    """Why the other end of the veth pair could not be read. `mtu` is then only an upper bound."""
    reason: str = ""
    """Why it uses tunnels, although its switch has a localnet port."""
    condition: str = ""
    """When packets above `sure_mtu` take the path."""
    router_port: str = ""
    """The port whose `gateway_mtu` would limit its packets on the path."""


def offered_routers(node: Node, ports: Sequence[sb.PortBinding]) -> dict[str, set[str]]:
    """The next hops that DHCPv4 gives to each of these ports."""
    return {port: set(_next_hops(offer).values()) for port, offer in _offers(node, ports).items()}


def guests(node: Node, ports: Sequence[sb.PortBinding], above: int) -> list[Guest]:
    """The VMs of these ports whose MTU exceeds `above`.

    A guest is taken to follow DHCP, unless its own setting can be read.
    """
    plugged = (row for row in ports if row.logical_port in node.plugged)
    large = [
        (row, guest, is_own)
        for row in plugged
        for guest, is_own in [_by_device(node, row.logical_port)]
        if guest.mtu > above
    ]
    asking = [row for row, _, is_own in large if not is_own]
    offered = {port: mtu.value for port, offer in _offers(node, asking).items() for mtu in offer.get("mtu", ())}
    mtus = ((guest, offered.get(guest.port, guest.mtu)) for _, guest, _ in large)
    return [guest._replace(mtu=mtu, sure_mtu=mtu) for guest, mtu in mtus if mtu > above]


def _by_device(node: Node, port: str) -> tuple[Guest, bool]:
    """A VM with the MTU of its device (0 if unknown), and whether that is the guest's own setting, as in a container's
    network namespace. A veth pair carries only the packets that fit both of its ends.
    """
    device = node.plugged[port].name
    mtu = node.plugged[port].mtu or 0
    if isinstance(end := node.other_end(device), Device):
        return Guest(port, min(mtu, end.mtu), 0), "link_netnsid" in node.devices[device]
    return Guest(port, mtu, 0, doubt=str(end or "")), False


def _offers(node: Node, ports: Sequence[sb.PortBinding]) -> dict[str, Offer]:
    """The DHCPv4 options for each of these ports that gets any."""
    names = {row.logical_port for row in ports}
    offers: dict[str, Offer] = {}
    for flow in node.flows("ls_in_dhcp_options", "actions tags", {row.datapath for row in ports}):
        port = dict(flow.tags).get("in_out_port", "")
        if port not in names:
            continue
        for action in action_uses(flow.actions).of(PutDhcpOptions):
            offers[port] = {each.option.name: _constants(each) for each in action.settings}
    return offers


def _constants(setting: Setting) -> list[Constant]:
    return [value for value in setting.values if isinstance(value, Constant)]


def tunneled_guests(node: Node, above: int) -> list[Guest]:
    """Like `guests`, for the VMs that use tunnels: on a switch without a localnet port, or on their way to
    a gateway.
    """
    bridged = {row.logical_port for row in node.bound_ports if row.datapath in node.localnets}
    if bridged and node.always_tunnels:
        reason = "NB_Global has options:always_tunnel"
        return [each._replace(reason=reason * (each.port in bridged)) for each in guests(node, node.bound_ports, above)]
    switches = {row.datapath for row in node.bound_ports} & node.localnets.keys()
    routes = [route for route in redirected_vms(node, switches, bridged=False) if route[0].datapath in switches]
    ports = [*(row for row in node.bound_ports if row.logical_port not in bridged), *(vm for vm, _, _ in routes)]
    found = {guest.port: guest for guest in guests(node, ports, above)}
    routes = [route for route in routes if route[0].logical_port in found]
    return [*(guest for port, guest in found.items() if port not in bridged), *_redirected(node, routes, found)]


def _redirected(
    node: Node, routes: list[tuple[sb.PortBinding, Link, Link]], found: dict[str, Guest]
) -> Iterator[Guest]:
    """The guests on `routes` to gateways, except those that DHCP sends to other routers."""
    offers = _offers(node, [vm for vm, _, _ in routes])
    limits = _gateway_mtus(node, {entry.port.datapath for _, entry, _ in routes})
    for vm, entry, gateway in routes:
        inside = entry.port.logical_port
        outside = gateway.port.logical_port
        reason = (
            f"{inside} sends its packets through a tunnel to the gateway of {outside}, which lacks "
            "redirect-type=bridged"
        )
        guest = found[vm.logical_port]._replace(reason=reason, router_port=inside)
        hops = _next_hops(offers.get(guest.port, {}))
        own = set(map(str, addresses_in(entry.port.mac)))
        if hops.get(_EVERYWHERE) in own:
            limit, port = min((limits.get(name, guest.mtu), name) for name in (inside, outside))
            condition = f"path MTU discovery fails, because {port} has a gateway_mtu" if limit < guest.mtu else ""
            yield guest._replace(sure_mtu=min(limit, guest.mtu), condition=condition)
        elif _EVERYWHERE not in hops or not own.isdisjoint(hops.values()) or have_ipv6(vm, gateway.port):
            yield guest._replace(sure_mtu=0, condition=f"{guest.port} reaches the outside through {inside}")


def _next_hops(offer: Offer) -> dict[str, str]:
    """The next hop for each prefix of a DHCP offer."""
    routers = offer.get("router")
    hops = {_EVERYWHERE: format_constant(routers[0])} if routers else {}
    words = [format_constant(each) for each in offer.get("classless_static_route", ())]
    return hops | dict(zip(words[::2], words[1::2]))


def _gateway_mtus(node: Node, routers: set[str]) -> dict[str, int]:
    """The `gateway_mtu` of the routers' ports, or up to 4 bytes less.

    The southbound database has it only in the flows.
    """
    mtus = {}
    for flow in node.flows("lr_in_chk_pkt_len", "match actions", routers):
        if port := match_uses(flow.match).only_port("outport"):
            for check in action_uses(flow.actions).of(CheckPktLarger):
                mtus[port] = check.length - _TAGGED_HEADER
    return mtus
