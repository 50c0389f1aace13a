"""Finds the size of the largest packets that a host's VMs send, and which VMs send them through tunnels.

A VM whose tap device has the MTU 1500, and to which DHCP offers 1442, is taken to send 1442 bytes. A container's own
MTU can be read at the other end of its veth pair, so DHCP does not count there.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from pyovn.diagnostics.model.network.addresses import addresses_in
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.routing import RedirectedVm, have_ipv6, redirected_vms
from pyovn.diagnostics.tools.doctor.system import Device
from pyovn.logical.actions.checks import CheckPktLarger
from pyovn.logical.actions.dhcp import PutDhcpOptions, Setting
from pyovn.logical.constants import Constant, format_constant
from pyovn.logical.uses import action_uses, match_uses
from pyovn.schemas import sb

_EVERYWHERE = "0.0.0.0/0"
_TAGGED_HEADER = 18
"""The most that `ovn-northd` adds to a `gateway_mtu` for the Ethernet header, in bytes."""

type Offer = dict[str, list[Constant]]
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
    is_own_setting: bool = False
    """Whether `mtu` has been read in the guest itself, as in a container's network namespace."""


def offered_routers(node: Node, ports: Sequence[sb.PortBinding]) -> dict[str, set[str]]:
    """The next hops that DHCPv4 gives to each of these ports."""
    return {port: set(_next_hops(offer).values()) for port, offer in _offers(node, ports).items()}


def guests(node: Node, ports: Sequence[sb.PortBinding], above: int) -> list[Guest]:
    """The VMs of these ports whose MTU exceeds `above`.

    A guest is taken to follow DHCP, unless its own setting can be read.
    """
    with_large_device = []
    following_dhcp = []
    for row in ports:
        if row.logical_port not in node.plugged:
            continue
        guest = _with_mtu_of_device(node, row.logical_port)
        if guest.mtu > above:
            with_large_device.append(guest)
            if not guest.is_own_setting:
                following_dhcp.append(row)

    offered_mtus = {}
    for port, offer in _offers(node, following_dhcp).items():
        for constant in offer.get("mtu", ()):
            offered_mtus[port] = constant.value

    found = []
    for guest in with_large_device:
        mtu = offered_mtus.get(guest.port, guest.mtu)
        if mtu > above:
            found.append(guest._replace(mtu=mtu, sure_mtu=mtu))
    return found


def _with_mtu_of_device(node: Node, port: str) -> Guest:
    """A VM with the MTU of its device, or 0 if that is unknown."""
    device = node.plugged[port].name
    mtu = node.plugged[port].mtu or 0
    other_end = node.other_end(device)
    if not isinstance(other_end, Device):
        return Guest(port, mtu, sure_mtu=0, doubt=str(other_end or ""))
    # A veth pair carries only the packets that fit both of its ends.
    is_in_other_namespace = "link_netnsid" in node.devices[device]
    return Guest(port, min(mtu, other_end.mtu), sure_mtu=0, is_own_setting=is_in_other_namespace)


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
        found = []
        for guest in guests(node, node.bound_ports, above):
            reason = "NB_Global has options:always_tunnel" if guest.port in bridged else ""
            found.append(guest._replace(reason=reason))
        return found

    switches = {row.datapath for row in node.bound_ports} & node.localnets.keys()
    routes = [route for route in redirected_vms(node, switches, bridged=False) if route.vm.datapath in switches]
    ports = [row for row in node.bound_ports if row.logical_port not in bridged]
    ports += [route.vm for route in routes]
    large = {guest.port: guest for guest in guests(node, ports, above)}

    on_overlay = [guest for guest in large.values() if guest.port not in bridged]
    large_routes = [route for route in routes if route.vm.logical_port in large]
    return [*on_overlay, *_guests_tunneled_to_gateways(node, large_routes, large)]


def _guests_tunneled_to_gateways(node: Node, routes: list[RedirectedVm], by_port: dict[str, Guest]) -> Iterator[Guest]:
    """The guests of `routes`, except those that DHCP sends to other routers."""
    offers = _offers(node, [route.vm for route in routes])
    limits = _gateway_mtus(node, {route.entry.router for route in routes})
    for vm, entry, gateway in routes:
        inside = entry.port.logical_port
        outside = gateway.port.logical_port
        reason = (
            f"{inside} sends its packets through a tunnel to the gateway of {outside}, which lacks "
            "redirect-type=bridged"
        )
        guest = by_port[vm.logical_port]._replace(reason=reason, router_port=inside)
        hops = _next_hops(offers.get(guest.port, {}))
        router_addresses = set(map(str, addresses_in(entry.port.mac)))
        is_default_router = hops.get(_EVERYWHERE) in router_addresses
        has_some_route = not router_addresses.isdisjoint(hops.values())
        if is_default_router:
            limit, port = min((limits.get(name, guest.mtu), name) for name in (inside, outside))
            condition = f"path MTU discovery fails, because {port} has a gateway_mtu" if limit < guest.mtu else ""
            yield guest._replace(sure_mtu=min(limit, guest.mtu), condition=condition)
        elif _EVERYWHERE not in hops or has_some_route or have_ipv6(vm, gateway.port):
            yield guest._replace(sure_mtu=0, condition=f"{guest.port} reaches the outside through {inside}")


def _next_hops(offer: Offer) -> dict[str, str]:
    """The next hop for each prefix of a DHCP offer."""
    routers = offer.get("router")
    hops = {_EVERYWHERE: format_constant(routers[0])} if routers else {}
    words = [format_constant(each) for each in offer.get("classless_static_route", ())]
    # That option is a flat list: prefix, next hop, prefix, next hop.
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
