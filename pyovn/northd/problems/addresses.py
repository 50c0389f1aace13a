"""Finds the IP and MAC addresses that have two owners on a physical network. `catalogue/addresses.py` has the rule."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pyovn.catalogue.addresses import SHARED, Owner, rivals, two_owners
from pyovn.catalogue.entries import address_fix, network_replacement
from pyovn.catalogue.fault import Fault, row_fault
from pyovn.catalogue.fix import Blank, address_atom, nbctl
from pyovn.core.value import replace
from pyovn.northd import topology
from pyovn.northd.problems.hosts import PORT, ROUTER_PORT, is_bound
from pyovn.northd.router.nat import nat
from pyovn.query import Engine, index, query
from pyovn.schemas.nb import NAT, LogicalSwitchPort
from pyovn.schemas.nb_settings import SwitchPortOptions

type _Key = tuple[tuple[str, int], str]
"""A physical network with its VLAN, and an address."""
type _Claim = tuple[_Key, tuple[Owner, Fault]]
"""An address, its owner, and the row and remedy to report if that owner has a rival."""


@query
def _segments(db: Engine, switch: str) -> Iterator[tuple[str, int]]:
    for ref in topology.wires(db, switch):
        if row := db.get(LogicalSwitchPort, ref):
            yield SwitchPortOptions.network_name(row.options), row.tag_request or row.tag or 0


def _claims(db: Engine, switch: str, addresses: Iterable[str], owner: Owner, problem: Fault) -> Iterator[_Claim]:
    for address in addresses:
        for segment in _segments(db, switch):
            yield (segment, address), (owner, problem)


def _router(db: Engine, port: topology.RouterPort) -> Owner:
    router = topology.router(db, port.router)
    return Owner(f"router {router.name if router else ''}", port.router if port.redirect else SHARED)


def _of_port(db: Engine, ref: str) -> Iterator[_Claim]:
    """The addresses of a running VM, or of a gateway."""
    port = topology.switch_port(db, ref)
    if port is None or not port.enabled or not topology.wires(db, port.switch):
        return
    peer = topology.router_port(db, port.peer) if port.peer else None
    if peer and peer.enabled and (place := peer.redirect or topology.gateway_chassis(db, peer.router)):
        owner = _router(db, peer)._replace(switch=port.switch)
        problem = row_fault(
            PORT, port.name, "", nbctl("set", ROUTER_PORT, peer.name, "mac=" + address_atom(Blank("MAC"))), ref
        )
        yield from _claims(db, port.switch, [peer.mac], owner._replace(place=place), problem)
        for network in (*peer.ipv4, *peer.given_ipv6):
            change = network_replacement(peer.name, f"{network.address}/{network.prefix}", Blank("IP/LENGTH"))
            yield from _claims(db, port.switch, [network.address], owner, problem.with_fix(change))
    elif port.is_vif and is_bound(db, port.name) and (row := db.get(LogicalSwitchPort, ref)):
        owner = Owner(port.name, port.parent or port.name, port.switch)
        for entry in port.addresses:
            for address in (entry.mac, *(network.address for network in (*entry.ipv4, *entry.ipv6))):
                blank = Blank("MAC" if address == entry.mac else "IP")
                fix = address_fix(port.name, row.addresses, blank, instead_of=address)
                yield from _claims(db, port.switch, [address], owner, row_fault(PORT, port.name, "", fix, ref))


def _of_nat(db: Engine, ref: str) -> Iterator[_Claim]:
    """The external addresses of a NAT rule on a distributed gateway port."""
    rule = nat(db, ref)
    side = topology.switch_port(db, rule.port.peer) if rule and rule.port and rule.port.peer else None
    if rule is None or rule.port is None or side is None or not rule.port.enabled:
        return
    address = rule.external.address
    owner = _router(db, rule.port)
    problem = row_fault(
        "NAT",
        f"{rule.kind} {address} {rule.internal.address}",
        "",
        nbctl("set", "NAT", ref, "external_ip=" + address_atom(Blank("IP"))),
        ref,
    )
    if rule.mac and rule.logical_port:
        vm = db.get(LogicalSwitchPort, topology.switch_port_named(db, rule.logical_port) or "")
        owner = Owner(
            f"the floating IP {address} of {rule.logical_port}",
            vm.parent_name if vm and vm.parent_name else rule.logical_port,
        )
        yield from _claims(
            db,
            side.switch,
            [rule.mac],
            owner,
            problem.with_fix(nbctl("set", "NAT", ref, "external_mac=" + address_atom(Blank("MAC")))),
        )
    yield from _claims(db, side.switch, [address], owner, problem)


_OWNERS = index((LogicalSwitchPort, _of_port), (NAT, _of_nat))


def contested(db: Engine, key: _Key) -> Iterator[Fault]:
    """Reports an address with two owners, at the row of a port if one of them is a port."""
    problems = dict(_OWNERS(db, key))
    if pair := rivals(problems):
        blamed = pair[0] if pair[0].switch else pair[1]
        yield replace(problems[blamed], sentence=two_owners(key[1], *pair))


PARTS = ((_OWNERS, contested),)
"""The checks of this module, each with the table or collection whose items it checks."""
