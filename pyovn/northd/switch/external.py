"""External ports: hosts on a physical network, reached through a localnet port; one chassis serves each.

Their packets keep the localnet port as `inport`, so that they bypass conntrack and are never flooded back to the
physical network.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product

from pyovn.northd.addresses import Addresses
from pyovn.northd.flow import DROP, Flow, quoted
from pyovn.northd.pipeline import Stage
from pyovn.northd.topology import SwitchPort, ports_of_type, sides_towards_routers, switch_port
from pyovn.query import Engine

STAGE = Stage.LS_IN_EXTERNAL_PORT


def other_chassis_drops(db: Engine, port: SwitchPort) -> Iterator[Flow]:
    """Drop an external host's packets and ARP or ND requests for a router, except on the external port's chassis."""
    if port.type != "external":
        return
    peers = (switch_port(db, ref) for ref in sides_towards_routers(db, port.switch))
    routers = [router for peer in peers if peer for router in peer.addresses]
    for localnet, addresses, router in product(ports_of_type(db, port.switch, "localnet"), port.addresses, routers):
        yield from _drop_flows(router, port, f"inport == {quoted(localnet)} && eth.src == {addresses.mac}", localnet)


def _drop_flows(router: Addresses, port: SwitchPort, sender: str, localnet: str) -> Iterator[Flow]:
    elsewhere = f"!is_chassis_resident({port.json})"
    for network in router.ipv4:
        match = f"{sender} && {elsewhere} && arp.tpa == {network.address} && arp.op == 1"
        yield Flow(STAGE, 100, match, DROP, hint=port.uuid, port=localnet, desc="Drop ARP for unknown router ports")
    for network in router.ipv6:
        solicitation = (
            f"nd_ns && ip6.dst == {{{network.address}, {network.solicited_node}}} && nd.target == {network.address}"
        )
        match = f"{sender} && {elsewhere} && {solicitation}"
        yield Flow(STAGE, 100, match, DROP, hint=port.uuid, port=localnet, desc="Drop ND for unbound router ports")
    match = f"{sender} && eth.dst == {router.mac} && {elsewhere}"
    yield Flow(
        STAGE, 100, match, DROP, hint=port.uuid, port=localnet, desc="Packet does not come from a chassis resident"
    )
