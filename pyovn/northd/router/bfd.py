"""BFD packets (RFC 5881) for a router's own addresses go to the chassis that runs the session."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.northd.addresses import any_of
from pyovn.northd.bfd import PORT, is_run
from pyovn.northd.copp import controller_meter
from pyovn.northd.flow import Flow
from pyovn.northd.router.own_addresses import INPUT
from pyovn.northd.topology import RouterPort
from pyovn.query import Engine


def messages(db: Engine, port: RouterPort) -> Iterator[Flow]:
    """Outgoing BFD packets of a port with sessions pass; incoming ones go to `ovn-controller`."""
    if not is_run(db, port.name):
        return
    meter = controller_meter(db, port.router, "bfd")
    for ip, networks in (("ip4", port.ipv4), ("ip6", port.ipv6)):
        if networks:
            addresses = any_of(networks)
            outgoing = f"{ip}.src == {addresses} && udp.dst == {PORT}"
            incoming = f"{ip}.dst == {addresses} && udp.dst == {PORT}"
            yield Flow(INPUT, 110, outgoing, "next; ", hint=port.uuid)
            yield Flow(INPUT, 110, incoming, "handle_bfd_msg(); ", hint=port.uuid, meter=meter)
