"""Tests whether a neighbor on a physical network answers ARP or neighbor discovery.

The request is sent twice: from the addresses of the router or VM that needs the neighbor, and from the network card's
own MAC address. A hypervisor or a switch port that filters MAC addresses passes only the second. The first is left out
if another machine answers for the sender's IP address, because it would take that machine's traffic.
"""

from __future__ import annotations

from typing import NamedTuple

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import command
from pyovn.diagnostics.model.network.addresses import PortAddress
from pyovn.diagnostics.tools.probe.host import LearnedMac, Uplink, Watched
from pyovn.diagnostics.tools.probe.packets import NeighborQuery, anonymous
from pyovn.diagnostics.tools.probe.session import SHORT_WAITS_S, Session, Trial
from pyovn.packet.address import format_mac


class Link(NamedTuple):
    """A neighbor that a logical port needs."""

    uplink: Uplink
    neighbor: PortAddress
    title: str
    """The neighbor's name in messages, such as `the next hop 172.16.0.1 of r1-outside`."""
    port: str
    """The router port or VM's port. Its addresses are used only while this host holds it."""
    sender: PortAddress | None
    learned: LearnedMac | None = None
    """The router's MAC binding for the neighbor."""
    static_mac: int | None = None
    """The MAC address in the router's static binding. Such a neighbor does not have to answer."""


class LinkResult(NamedTuple):
    """A link that neither works nor has a fault could not be tested."""

    works: bool = False
    fault: Fault | None = None
    is_of_port: bool = False
    """Whether the fault concerns only this port, so that others may still reach the neighbor."""
    unsent: Trial | None = None
    """The request, if the switch has not passed it to a card."""


def probe_link(session: Session, link: Link) -> LinkResult:
    if not link.uplink.is_watched:
        return LinkResult()
    by_card = _from_card(session, link.uplink, link.neighbor, SHORT_WAITS_S)
    if link.static_mac is not None:
        return _with_static_mac(link, link.static_mac, by_card)
    # A reply to the router's own request would correct its binding, and so hide the fault.
    if by_card and (fault := _stale(link, by_card)):
        return LinkResult(fault=fault, is_of_port=True)
    if link.sender is None or not session.host.holds(link.port):
        return LinkResult(works=bool(by_card and by_card.reply))
    if fault := _second_owner(session, link, link.sender):
        return LinkResult(fault=fault, is_of_port=True)
    own = Trial(NeighborQuery(link.sender, link.neighbor), link.uplink.entrance, link.uplink.devices)
    session.run([own], _devices(link.uplink), SHORT_WAITS_S)
    if own.reply:
        fault = _stale(link, own)
        return LinkResult(works=fault is None, fault=fault, is_of_port=fault is not None)
    return LinkResult(fault=_unanswered(link, own, by_card), unsent=None if own.requests else own)


def _with_static_mac(link: Link, mac: int, by_card: Trial | None) -> LinkResult:
    if by_card is None or by_card.reply is None:
        return LinkResult()
    if by_card.reply.mac == mac:
        return LinkResult(works=True)
    real = format_mac(by_card.reply.mac)
    problem = f"the static MAC binding for {link.title} has {format_mac(mac)}, but that machine has {real}"
    evidence = f"{real} answers {by_card.probe.title} for that address"
    fault = Fault(problem, evidence=evidence, advice="correct or delete that row of Static_MAC_Binding")
    return LinkResult(fault=fault, is_of_port=True)


def _second_owner(session: Session, link: Link, sender: PortAddress) -> Fault | None:
    """The fault if another machine on the physical network answers for the sender's IP address."""
    trial = _from_card(session, link.uplink, sender, SHORT_WAITS_S[:1])
    if trial is None or trial.reply is None or trial.reply.mac == sender.mac:
        return None
    other = format_mac(trial.reply.mac)
    problem = f"another machine on the physical network {link.uplink.network} has the address {sender} of {link.port}"
    evidence = f"{other} answers {trial.probe.title} for it on {link.uplink.title}"
    return Fault(problem, evidence=evidence, advice=f"give the machine with the MAC address {other} another IP address")


def _devices(uplink: Uplink) -> list[Watched]:
    return [Watched(name) for name in uplink.devices]


def _from_card(session: Session, uplink: Uplink, wanted: PortAddress, waits_s: tuple[float, ...]) -> Trial | None:
    """Ask from a card's own MAC address.

    A member of a bond is not used, because it may share that address with the active member.
    """
    card = next((card for card in uplink.cards if not card.is_bonded), None)
    if card is None:
        return None
    trial = Trial(NeighborQuery(anonymous(card.mac, ipv6=wanted.ipv6), wanted), card.entrance, [card.name])
    session.run([trial], [Watched(card.name)], waits_s)
    return trial


def _stale(link: Link, trial: Trial) -> Fault | None:
    if trial.reply is None or link.learned is None or link.learned.mac == trial.reply.mac:
        return None
    problem = (
        f"the MAC binding of {link.learned.router_port} for {link.neighbor} is stale: it has "
        f"{format_mac(link.learned.mac)}"
    )
    evidence = f"{format_mac(trial.reply.mac)} answers {trial.probe.title} for that address"
    return Fault(
        problem, evidence=evidence, remedy=(command("ovn-sbctl", "destroy", "MAC_Binding", link.learned.uuid),)
    )


def _unanswered(link: Link, own: Trial, by_card: Trial | None) -> Fault:
    uplink = link.uplink
    bridge = uplink.entrance.bridge
    request = f"{own.probe.title} for {link.neighbor}"
    if not own.requests:
        problem = f"the bridge {bridge} does not pass frames on to the physical network {uplink.network}"
        evidence = f"{request} from {link.port} leaves by none of its devices"
        return Fault(
            problem,
            evidence=evidence,
            advice=f"check the ports, VLAN settings and flows of {bridge}",
        )
    if by_card and by_card.reply:
        mac = format_mac(own.probe.source.mac)
        problem = f"the physical network {uplink.network} does not accept the MAC address {mac} of {link.port}"
        evidence = f"{request} on {uplink.title} is answered from the card's own MAC address, but not from that one"
        return Fault(
            problem,
            evidence=evidence,
            advice="allow further MAC addresses on the hypervisor's or the physical switch's port",
        )
    vlan = next((card.entrance.vlan for card in uplink.cards), 0)
    carried = f"VLAN {vlan}" if vlan else "untagged frames"
    advice = f"check that {link.neighbor} is up, and that the physical network carries {carried} to it"
    place = f" in VLAN {vlan}" if vlan else ""
    return Fault(
        f"{link.title} does not answer{place}", evidence=f"{request} on {uplink.title} got no reply", advice=advice
    )
