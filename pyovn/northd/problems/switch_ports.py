"""Mistakes in logical switch ports and forwarding groups: bad addresses, missing peers, duplicate addresses, loops of
switches.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Any

from pyovn.catalogue.addresses import Holder, duplicate_fault
from pyovn.catalogue.entries import with_entry
from pyovn.catalogue.fault import Fault, row_fault
from pyovn.catalogue.fix import Blank, Guess, nbctl
from pyovn.catalogue.neutron import forbidden_fixed_ip
from pyovn.catalogue.ports import Port, forbidden_virtual_ip
from pyovn.logical.port_security import (
    CLOSED,
    allows_source,
    enforced,
    entries_in_effect,
    parse_entry,
    valid_part,
)
from pyovn.northd import topology
from pyovn.northd.addresses import number_of
from pyovn.northd.problems.hosts import by_chassis_name
from pyovn.northd.problems.links import in_several_switches, without_router_port
from pyovn.northd.southbound.ports import TYPES
from pyovn.northd.switch.arp_proxy import parse_proxy
from pyovn.northd.switch.virtual import parents, virtual_ip
from pyovn.packet.address_list import parse_address_list
from pyovn.query import Engine, index, some
from pyovn.schemas.nb import (
    ForwardingGroup,
    LogicalSwitch,
    LogicalSwitchPort,
)
from pyovn.schemas.nb_settings import SwitchPortOptions

WORDS = ("unknown", "router", "dynamic")
"""The keywords that `addresses` accepts."""
PORT = "Logical_Switch_Port"


def switch_port(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports invalid addresses, a port in two switches, and a missing peer.

    One query does all these checks, to save overhead on the many ports.
    """
    row = db.get(LogicalSwitchPort, ref)
    if row is None:
        return
    for text in row.addresses:
        if text not in WORDS and "dynamic" not in text.split() and not _is_whole(text):
            yield row_fault(
                PORT,
                row.name,
                f'addresses "{text}" is not "MAC [IP...]"; text after the last valid address is ignored',
                nbctl("lsp-set-addresses", row.name, *with_entry(row.addresses, Blank("MAC IP"), instead_of=text)),
            )
    yield from _invalid_port_security(row)
    holders = db.referrers(LogicalSwitch, "ports", ref)
    if len(holders) > 1:
        yield in_several_switches(db, row, holders)
    if row.parent_name and not db.find(LogicalSwitchPort, "name", row.parent_name):
        fact = f'parent_name "{row.parent_name}" names no port; no host can bind it'
        yield row_fault(PORT, row.name, fact, nbctl("set", PORT, row.name, "parent_name=" + Blank("PORT")))
    if row.type or row.options:
        yield from _ends(db, row)
    yield from _forbidden_address(db, row)
    yield from _shared_address(db, ref)


def _is_whole(text: str) -> bool:
    parsed = parse_address_list(text.removeprefix("!"))
    return parsed is not None and not parsed.rest


def _ends(db: Engine, row: LogicalSwitchPort) -> Iterator[Fault]:
    name = SwitchPortOptions.router_port(row.options)
    if row.type == "router" and name and topology.router_port_named(db, name) is None:
        yield without_router_port(db, row)
    yield from _kind(db, row)
    if row.type == "localnet" and SwitchPortOptions.network_name not in row.options:
        remedy = nbctl("set", PORT, row.name, "options:network_name=" + Blank("NETWORK"), joins=True)
        yield row_fault(PORT, row.name, "a localnet port needs options:network_name", remedy)


def _kind(db: Engine, row: LogicalSwitchPort) -> Iterator[Fault]:
    """Reports an unknown port type, or missing or invalid options that the type requires."""
    if row.type != "router" and row.type not in TYPES:
        fact = f'type "{row.type}" is not known; the port is treated as a VM port'
        yield row_fault(PORT, row.name, fact, nbctl("lsp-set-type", row.name, ""), unknown=f"type={row.type}")
    port = topology.switch_port(db, row.uuid)
    if port is not None and port.type == "virtual" and (virtual_ip(port) is None or not any(parents(db, port))):
        fact = "a virtual port needs options:virtual-ip, and virtual-parents that are ports of its switch"
        yield row_fault(
            PORT,
            row.name,
            fact,
            nbctl(
                "set", PORT, row.name, "options:virtual-ip=" + Blank("IP"), "options:virtual-parents=" + Blank("PORT")
            ),
        )
    if port is not None and port.type == "switch" and topology.joined(db, row.uuid) is None:
        fact = (
            f'peer "{row.peer or ""}" is not a port of type switch that names this port as its peer; '
            "set the peer on both"
        )
        yield row_fault(
            PORT,
            row.name,
            fact,
            nbctl("set", PORT, row.name, "peer=" + Blank("PORT"), "--", "set", PORT, Blank("PORT"), f"peer={row.name}"),
        )
    proxied = SwitchPortOptions.arp_proxy(row.options)
    if SwitchPortOptions.arp_proxy in row.options and parse_proxy(proxied) is None:
        fact = f'options:arp_proxy "{proxied}" is not "[MAC] IP[/LEN]..."; it is ignored'
        yield row_fault(PORT, row.name, fact, nbctl("set", PORT, row.name, "options:arp_proxy=" + Blank("IP")))


def _invalid_port_security(row: LogicalSwitchPort) -> Iterator[Fault]:
    for text in row.port_security:
        if parse_entry(text) or not text.strip():
            continue
        if part := valid_part(text):
            effect = f'the entry allows only "{part}"'
        elif enforced(row.port_security) == (CLOSED,):
            effect = "the port has no valid entry, so all of its packets are dropped"
        else:
            effect = "the entry allows nothing"
        entries = with_entry(row.port_security, Blank("MAC IP"), instead_of=text)
        fact = f'port_security "{text}" is not "MAC [IP...]"; {effect}'
        yield row_fault(
            PORT, row.name, fact, nbctl("lsp-set-port-security", row.name, *entries), column="port_security"
        )


def _forbidden_address(db: Engine, row: LogicalSwitchPort) -> Iterator[Fault]:
    """Reports a port whose own address is not allowed by the valid entries of its port security."""
    is_closed = enforced(row.port_security) == (CLOSED,)
    entries = [] if is_closed else entries_in_effect(row.port_security)
    port = topology.switch_port(db, row.uuid)
    # Skip ports with a VRRP entry, because they send from the virtual routers' MAC addresses and not from their own.
    if port is None or not port.is_vif or not entries or any(entry.is_virtual for entry in entries):
        return
    for addresses in port.addresses:
        mac = int(addresses.mac.replace(":", ""), 16)
        for network in (*addresses.ipv4, *addresses.ipv6):
            if not any(
                allows_source(entry, mac, 6 if network.is_ipv6 else 4, number_of(network.address)) for entry in entries
            ):
                if fault := forbidden_fixed_ip(row, addresses.mac, network.address):
                    yield by_chassis_name(db, fault)
                    continue
                own = f"{addresses.mac} {network.address}"
                fact = (
                    f"port_security does not allow {own}, which is the port's own address; "
                    "packets from that address are dropped"
                )
                yield row_fault(
                    PORT, port.name, fact, nbctl("lsp-set-port-security", port.name, *row.port_security, own)
                )


def virtual_port(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a virtual port whose address the port security of all its parents forbids."""
    if port := topology.switch_port(db, ref):
        rows = filter(None, (db.get(LogicalSwitchPort, parent.uuid) for parent in parents(db, port)))
        if fault := forbidden_virtual_ip(Port(port.name, port.options), {row.name: row.port_security for row in rows}):
            yield fault.with_row(name=port.name)


def forwarding_group(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports child ports of a forwarding group that do not exist."""
    row = db.get(ForwardingGroup, ref)
    if row is None:
        return
    for name in row.child_port:
        if not db.find(LogicalSwitchPort, "name", name):
            fact = f'child_port "{name}" does not exist; packets that are sent to it are lost'
            yield row_fault("Forwarding_Group", row.name, fact, nbctl("lsp-add", Blank("SWITCH"), name))


def _addresses(db: Engine, ref: str) -> Iterator[tuple[tuple[str, str], str]]:
    port = topology.switch_port(db, ref)
    if port is None:
        return
    for addresses in port.addresses:
        for network in (*addresses.ipv4, *addresses.ipv6):
            yield (port.switch, network.address), port.name


BY_ADDRESS = index((LogicalSwitchPort, _addresses))
"""Port names by (switch UUID, IP address)."""


def _shared_address(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports an IP address that two ports of a switch share, so that either may answer ARP requests for it."""
    for key, name in dict.fromkeys(_addresses(db, ref)):
        yield from _duplicate(db, key[1], name, BY_ADDRESS(db, key))


def _macs(db: Engine, ref: str) -> Iterator[tuple[tuple[str, str], str]]:
    if port := topology.switch_port(db, ref):
        yield from (((port.switch, addresses.mac), port.name) for addresses in port.addresses)


_BY_MAC = index((LogicalSwitchPort, _macs))


def shared_mac(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a MAC address that two ports of a switch share."""
    for key, name in dict.fromkeys(_macs(db, ref)):
        yield from _duplicate(db, key[1], name, _BY_MAC(db, key))


def _duplicate(db: Engine, address: str, name: str, holders: Iterable[str]) -> Iterator[Fault]:
    """The problem of a port if another one has its address and should keep it: a router's, or else one with an earlier
    name.
    """
    for other in holders:
        kept, own = (_holder(db, other), _holder(db, name)) if other != name else (None, None)
        if not kept or not own or (kept.kind != "router", other) > (own.kind != "router", name):
            continue
        # The router may be the one that is wrong, so the user must choose a new address for a VM that still uses this
        # one.
        new_ip = Blank("IP") if kept.kind == "router" else ""
        if fault := duplicate_fault(address, kept, own, new_ip):
            problem = by_chassis_name(db, fault)
            if own.kind == "router":
                problem = problem.with_fix(None)
            elif kept.kind != "router" and problem.fix:
                guess = f"{name} is a guess: if its VM uses the address, change {other} instead"
                problem = problem.with_fix(problem.fix.but(guess=guess))
            yield problem
            return


def _holder(db: Engine, name: str) -> Holder | None:
    ref = topology.switch_port_named(db, name) or ""
    port = topology.switch_port(db, ref)
    row = db.get(LogicalSwitchPort, ref)
    if port is None or row is None or not port.addresses:
        return None
    return Holder(name, port.type, port.options, port.enabled, row.addresses)


def _joints(db: Engine, ref: str) -> Iterator[tuple[str, tuple[str, str]]]:
    """For a port of type `switch`, yields (its switch, (the peer's switch, the port's name))."""
    port = topology.switch_port(db, ref)
    other = topology.joined(db, ref)
    if port is None or not other:
        return
    for peer_ref in db.find(LogicalSwitchPort, "name", other):
        if peer := topology.switch_port(db, peer_ref):
            yield port.switch, (peer.switch, port.name)


_JOINING = some(LogicalSwitchPort, lambda row: row.type == "switch")
_JOINTS = index((_JOINING, _joints))


def loop(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports switches that are connected in a loop, in which broadcasts would circulate forever."""
    for here, (there, name) in _joints(db, ref):
        joint = {name, topology.joined(db, ref)}
        seen = {here}
        waiting = [here]
        while waiting:
            fresh = {far for far, port in _JOINTS(db, waiting.pop()) if port not in joint} - seen
            seen |= fresh
            waiting += fresh
        if there in seen:
            fact = "peer: there is a second path to the other switch, so packets loop; remove one of the paths"
            yield row_fault(
                PORT,
                name,
                fact,
                nbctl("lsp-del", Guess(name, "PORT", "any link of the loop may be the wrong one")),
                column="peer",
            )


PARTS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Fault]]], ...] = (
    (LogicalSwitchPort, switch_port),
    (_JOINING, loop),
    (ForwardingGroup, forwarding_group),
)
"""The checks of this module, each with the table or collection whose items it checks."""
SHOWN_PARTS = (
    (LogicalSwitchPort, shared_mac),
    (some(LogicalSwitchPort, lambda row: row.type == "virtual"), virtual_port),
)
"""ovn-northd does not log these. That saves it an index of all MAC addresses, and a CMS may change the
parents later.
"""
