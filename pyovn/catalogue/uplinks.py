"""The faults that cut a router off from the physical network, from a next hop, or from other availability zones."""

from __future__ import annotations

from pyovn.catalogue.fault import Fault, Row, fault_of
from pyovn.catalogue.fix import Blank, nbctl
from pyovn.catalogue.kinds import Kind

ANY_HOST = Blank("HOST")


def missing_localnet(switch: Row, record: str) -> Fault:
    """The fault of a switch that a gateway uses as its uplink.

    The rows show neither the physical network nor its VLAN, and the next hop may also have been a VM. `record` is the
    switch as ovn-nbctl accepts it.
    """
    words = ("lsp-add-localnet-port", record, f"{switch.name}-physical", Blank("NETWORK"))
    fix = nbctl(*words, joins=True, advice="with tag_request for a VLAN; if the next hop is a VM, add its port instead")
    return fault_of(Kind.MISSING_LOCALNET, f"switch {switch.name} has no port to a physical network", switch, fix)


def without_transit_gateway(port: str, host: str = ANY_HOST) -> Fault:
    """The fault of a distributed router's port on a transit switch of ovn-ic, which can announce only a
    gateway's host.
    """
    sentence = f"{port} has no gateway chassis, so other availability zones cannot send to it"
    return _needing_gateway(Kind.TRANSIT_GATEWAY, sentence, port, host)


def bfd_without_host(port: str, peer: str, host: str = ANY_HOST) -> Fault:
    """The fault of a BFD session on a port that is neither a gateway router's nor a distributed gateway port."""
    sentence = f"no host runs the BFD session with {peer}, because {port} has no gateway chassis"
    return _needing_gateway(Kind.BFD_WITHOUT_HOST, sentence, port, host)


def _needing_gateway(kind: Kind, sentence: str, port: str, host: str) -> Fault:
    column = Row("Logical_Router_Port", port, "gateway_chassis")
    return fault_of(kind, sentence, column, nbctl("lrp-set-gateway-chassis", port, host))
