"""The DHCP server for ports with `dhcpv4_options` or `dhcpv6_options`: two flows on the client's chassis."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from pyovn.northd.addresses import Network, link_local, parse_addresses, parse_network
from pyovn.northd.copp import controller_meter
from pyovn.northd.dhcp_relay import relaying_port
from pyovn.northd.flow import NEXT, Flow, quoted
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import ACL_ALLOW, DHCP_RESULT
from pyovn.northd.settings import flag
from pyovn.northd.topology import SwitchPort, ports_of_type
from pyovn.query import Engine
from pyovn.schemas.nb import DHCPOptions
from pyovn.schemas.nb_settings import SwitchPortOptions

OPTIONS = Stage.LS_IN_DHCP_OPTIONS
RESPONSE = Stage.LS_IN_DHCP_RESPONSE
SEND_BACK = "outport = inport; flags.loopback = 1; output;"
V6_SERVERS = "ip6.mcast && ip6.dst == ff02::1:2 && udp.src == 546 && udp.dst == 547"


class Lease(NamedTuple):
    """The address offered to a client.

    `options` is the UUID of the DHCP_Options row, and `meter` rate-limits the requests.
    """

    options: str
    mac: str
    address: str
    mask: str
    meter: str | None


def dhcpv4(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """Offers the port's addresses within the subnet of its DHCP options."""
    row = db.get(DHCPOptions, port.dhcpv4) if port.dhcpv4 else None
    if row is None:
        return
    subnet = parse_network(row.cidr)
    if subnet is None or subnet.is_ipv6 or not _is_served(db, port):
        return
    options = row.options
    if not {"server_id", "server_mac", "lease_time"} <= options.keys():
        return

    meter = controller_meter(db, port.switch, "dhcpv4-opts")
    for addresses in port.addresses:
        offered = next((network for network in addresses.ipv4 if is_within(network, subnet)), None)
        if offered is not None:
            lease = Lease(row.uuid, addresses.mac, offered.address, subnet.mask, meter)
            for inport in _inports(db, port):
                yield from _dhcpv4_flows(port, inport, lease, options)


def _dhcpv4_flows(port: SwitchPort, inport: str, lease: Lease, options: dict[str, str]) -> Iterator[Flow]:
    server = options["server_id"]
    mac = options["server_mac"]
    reply_options = {name: value for name, value in sorted(options.items()) if name != "server_mac"}
    reply_options.setdefault("netmask", lease.mask)
    if SwitchPortOptions.hostname in port.options:
        reply_options["hostname"] = port.options[SwitchPortOptions.hostname]
    arguments = ", ".join(f"{name} = {value}" for name, value in sorted(reply_options.items()))

    client = f"inport == {quoted(inport)} && eth.src == {lease.mac}"
    # A client without an address sends from 0.0.0.0; one that renews may send to the server directly.
    is_request = (
        f"(ip4.src == {{{lease.address}, 0.0.0.0}} && ip4.dst == {{{server}, 255.255.255.255}}) && udp.src == 68 "
        "&& udp.dst == 67"
    )
    offer = f"{DHCP_RESULT} = put_dhcp_opts(offerip = {lease.address}, {arguments}); {NEXT}"
    match = f"{client} && {is_request}{_residency(port)}"
    yield Flow(OPTIONS, 100, match, offer, hint=lease.options, meter=lease.meter, port=inport)

    has_reply = f"{client} && ip4 && udp.src == 68 && udp.dst == 67 && {DHCP_RESULT}{_residency(port)}"
    reply = f"eth.dst = eth.src; eth.src = {mac}; ip4.src = {server}; udp.src = 67; udp.dst = 68; {SEND_BACK}"
    yield Flow(RESPONSE, 100, has_reply, reply, hint=lease.options, port=inport)
    if port.type == "external":
        return

    # The reply bypasses `to-lport` ACLs.
    is_reply = (
        f"outport == {port.json} && eth.src == {mac} && ip4.src == {server} && udp && udp.src == 67 && udp.dst == 68"
    )
    yield Flow(Stage.LS_OUT_ACL_EVAL, 34000, is_reply, f"{ACL_ALLOW} = 1; {NEXT}", hint=lease.options, port=port.name)


def dhcpv6(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """Offers the port's IPv6 addresses within the prefix of its DHCPv6 options."""
    row = db.get(DHCPOptions, port.dhcpv6) if port.dhcpv6 else None
    if row is None:
        return
    subnet = parse_network(row.cidr)
    server = parse_addresses(row.options.get("server_id", ""))
    if subnet is None or not subnet.is_ipv6 or server is None or not _is_served(db, port):
        return

    meter = controller_meter(db, port.switch, "dhcpv6-opts")
    for addresses in port.addresses:
        offered = next((network for network in addresses.ipv6 if is_within(network, subnet)), None)
        if offered is not None:
            lease = Lease(row.uuid, addresses.mac, offered.address, "", meter)
            for inport in _inports(db, port):
                yield from _dhcpv6_flows(port, inport, lease, row.options, server.mac)


def _dhcpv6_flows(port: SwitchPort, inport: str, lease: Lease, options: dict[str, str], mac: str) -> Iterator[Flow]:
    stateless = flag(options, "dhcpv6_stateless")
    reply_options = [f"{name} = {value}" for name, value in sorted(options.items()) if name != "dhcpv6_stateless"]
    # Offer no address in stateless mode, where the client uses SLAAC and asks only for the other options.
    arguments = ", ".join(reply_options if stateless else [f"ia_addr = {lease.address}", *reply_options])
    client = f"inport == {quoted(inport)} && eth.src == {lease.mac} && {V6_SERVERS}"
    offer = f"{DHCP_RESULT} = put_dhcpv6_opts({arguments}); {NEXT}"
    yield Flow(OPTIONS, 100, client + _residency(port), offer, hint=lease.options, meter=lease.meter, port=inport)

    server = link_local(mac)
    reply = (
        f"eth.dst = eth.src; eth.src = {mac}; ip6.dst = ip6.src; ip6.src = {server}; udp.src = 547; "
        f"udp.dst = 546; {SEND_BACK}"
    )
    yield Flow(RESPONSE, 100, f"{client} && {DHCP_RESULT}{_residency(port)}", reply, hint=lease.options, port=inport)
    if port.type == "external":
        return

    is_reply = (
        f"outport == {port.json} && eth.src == {mac} && ip6.src == {server} && udp && udp.src == 547 && udp.dst == 546"
    )
    yield Flow(Stage.LS_OUT_ACL_EVAL, 34000, is_reply, f"{ACL_ALLOW} = 1; {NEXT}", hint=lease.options, port=port.name)


def _is_served(db: Engine, port: SwitchPort) -> bool:
    """Whether OVN answers DHCP for a port. It never does on a switch with DHCP relay.

    An external port needs an HA chassis group and a localnet port. Other ports must be enabled and not of type
    `router`.
    """
    if port.type == "external":
        is_placed = bool(port.ha_chassis_group and ports_of_type(db, port.switch, "localnet"))
        return is_placed and relaying_port(db, port.switch) is None
    return port.enabled and not port.is_router and relaying_port(db, port.switch) is None


def _inports(db: Engine, port: SwitchPort) -> Sequence[str]:
    """The ports by which a client's requests enter the switch: its own, or for an external port the localnet ports."""
    return ports_of_type(db, port.switch, "localnet") if port.type == "external" else (port.name,)


def _residency(port: SwitchPort) -> str:
    """The condition that lets only one chassis answer an external port."""
    return f" && is_chassis_resident({port.json})" if port.type == "external" else ""


def is_within(network: Network, subnet: Network) -> bool:
    """Whether an address is in a subnet."""
    masked = parse_network(f"{network.address}/{subnet.prefix}")
    return masked is not None and masked.network == subnet.network
