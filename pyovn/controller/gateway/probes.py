"""Probes next hops with ARP requests and neighbor solicitations.

A probe leaves by the patch port of a localnet port, like the routers' packets, but has a MAC address of its own. So a
standby can probe too, without drawing the routers' traffic.

A starting next hop gives up its address if it sees another machine's check for duplicates: a solicitation from `::`, or
an ARP request from 0.0.0.0 (RFC 5227 2.1.1). So the probes have link-local sources. Some next hops, such as Linux with
`rp_filter`, ignore an ARP request from outside their subnet. These get one from 0.0.0.0 with the hardware type of
IEEE 802 (RFC 1042). Their kernels answer that, while the programs that check for duplicates read only Ethernet's type.
"""

from __future__ import annotations

from collections.abc import Iterator
from hashlib import blake2b
from typing import NamedTuple

from pyovn.controller.binding.duties import LOCALNETS, SHARED_PORTS, attachments, duty_of, network_of
from pyovn.controller.binding.links import peer_of
from pyovn.controller.gateway.next_hops import NextHop, next_hops
from pyovn.controller.gateway.status import Health
from pyovn.controller.host.settings import chassis_name
from pyovn.controller.physical.ports import Plug, plug_of, untagged
from pyovn.controller.pinctrl.frame import ARP, IPV6, ethernet_type, parse_ip
from pyovn.controller.pinctrl.neighbors import ADVERT, ask, ask_directly
from pyovn.controller.rule import Rule
from pyovn.controller.tables import OFTable
from pyovn.logical.actions.userdata import Opcode
from pyovn.openflow.action import Controller, Output
from pyovn.openflow.match import Match
from pyovn.openflow.message import PacketOut
from pyovn.openflow.ports import CONTROLLER
from pyovn.packet.address import link_local
from pyovn.packet.address_list import IpAddress, parse_address_lists
from pyovn.query import Engine, index, query, some
from pyovn.schemas import sb

INTERVAL_S = 1.0
RETRY_S = 0.5
"""A probe that has no answer after this time is missed, and is repeated unless the next hop is down already."""
MAX_MISSES = 5
"""A next hop is down after this many missed probes in a row, which is at most 3.5 s after it has failed."""
SETTLING_S = 2.0
"""How long a next hop that has returned stays doubtful. By then all gateways have noticed its return."""
MAX_PLUGS = 4
"""The number of VLANs in which a next hop is probed, if it is in no router port's subnet."""
FORGETS_AFTER = 600
"""After this many missed probes, which take ten minutes, the next hop may have been replaced by another kind."""
PRIORITY = 200
LINK_LOCAL = 0xA9FEFF00
"""169.254.255.0/24, from which no machine may choose its address (RFC 3927 2.1)."""
ETHERNET, IEEE_802 = b"\0\x01", b"\0\x06"
ARP_REPLY = b"\x08\0\x06\x04\0\x02"
"""The fixed fields after the hardware type."""
ICMPV6 = 58
ANSWERS = {4: {"eth_type": ARP}, 6: {"eth_type": IPV6, "nw_proto": ICMPV6}}
TO_CONTROLLER = Controller(userdata=Opcode.UPLINK_PROBE.to_bytes(4, "big") + bytes(4))


class _Way(NamedTuple):
    """A localnet port on the network of a next hop."""

    is_guess: bool
    """True unless a router port on its switch has the next hop in its subnet."""
    localnet: str


def _ways(db: Engine, ref: str) -> Iterator[tuple[NextHop, _Way]]:
    port = db.get(sb.PortBinding, ref)
    if not next_hops(db) or port is None or duty_of(db, ref) is None:
        return
    for attachment in attachments(db, port):
        router_port = db.get(sb.PortBinding, attachment.router_port or "")
        subnets = [ip for entry in parse_address_lists(router_port.mac if router_port else ()) for ip in entry.ips]
        for localnet in LOCALNETS(db, attachment.switch):
            for next_hop in next_hops(db):
                if next_hop.network == network_of(db, localnet):
                    is_in_subnet = any(subnet.holds(next_hop.address) for subnet in subnets)
                    yield next_hop, _Way(not is_in_subnet, localnet)


_WAYS = index((SHARED_PORTS, _ways))


@query
def plugs_of(db: Engine, next_hop: NextHop) -> tuple[Plug, ...]:
    """The patch ports and VLANs by which a next hop is probed. There are none if no gateway port needs its network."""
    ways = sorted(_WAYS(db, next_hop))
    certain = [way for way in ways if not way.is_guess]
    plugs = []
    for way in (certain or ways)[:MAX_PLUGS]:
        if plug := plug_of(db, way.localnet):
            plugs.append(plug)
    return tuple(plugs)


@query
def source_mac(db: Engine, network: str) -> int:
    """A local unicast address, which differs for each gateway and physical network."""
    digest = blake2b(f"{chassis_name(db)}:{network}".encode(errors="replace"), digest_size=5).digest()
    return int.from_bytes(b"\x02" + digest)


def answer_rules(db: Engine, _: str) -> Iterator[Rule]:
    """The flows that pass the answers to ovn-controller."""
    for next_hop in next_hops(db):
        for plug in plugs_of(db, next_hop):
            wire, untag = untagged(plug)
            kind = ANSWERS[next_hop.address.version]
            match = Match.of({**wire, **kind, "eth_dst": source_mac(db, next_hop.network)})
            yield Rule(OFTable.PHYSICAL_TO_LOGICAL, PRIORITY, match, (*untag, TO_CONTROLLER))


def _provider_macs(db: Engine, ref: str) -> Iterator[tuple[int, str]]:
    """The MAC addresses that a VM or a router has on a switch with a physical network."""
    port = db.get(sb.PortBinding, ref) if next_hops(db) else None
    if port is None or not LOCALNETS(db, port.datapath):
        return
    owner = db.get(sb.PortBinding, peer_of(db, ref) or "") or port
    for entry in parse_address_lists(owner.mac):
        yield entry.mac, ref


_PROVIDER_MACS = index((some(sb.PortBinding, lambda row: row.type in ("", "patch", "l3gateway")), _provider_macs))


def is_from_logical_port(db: Engine, frame: bytes) -> bool:
    """Whether a frame comes from a router or a VM of this cloud.

    Probes do not reach those on their own host. As a next hop, such a port would drive the routers from its host, and a
    router's own address would move from one gateway to the other for ever.
    """
    return bool(_PROVIDER_MACS(db, int.from_bytes(frame[6:12])))


def answering_address(frame: bytes) -> IpAddress | None:
    """The address for which an ARP reply or a neighbor advertisement answers; None for any other frame."""
    if ethernet_type(frame) == ARP:
        is_reply = len(frame) >= 42 and frame[14:16] in (ETHERNET, IEEE_802) and frame[16:22] == ARP_REPLY
        return IpAddress(4, int.from_bytes(frame[28:32]), 32) if is_reply else None
    ip = parse_ip(frame)
    if ip is None or ip.version != 6 or ip.protocol != ICMPV6 or ip.end - ip.data < 24 or frame[ip.data] != ADVERT:
        return None
    return IpAddress(6, int.from_bytes(frame[ip.data + 8 : ip.data + 24]), 128)


class Probe:
    """The probing of one next hop.

    It counts missed probes, not seconds, and waits for the switch to send them. So a pause of this host's daemons, or
    a queue of other packets, does not make the next hop look dead.
    """

    def __init__(self, next_hop: NextHop, plugs: tuple[Plug, ...], mac: int) -> None:
        self.next_hop = next_hop
        self.plugs = plugs
        self.mac = mac
        self.has_flows = False
        """Whether the switch has the flows for the answers. Nothing is sent until then."""
        self.sends_at = 0.0
        self._asked_at = 0.0
        self._cards = 0
        self._misses = 0
        self._is_waiting = False
        self._neighbor: int | None = None
        """The MAC address that has answered the latest probe."""
        self._takes_link_local: bool | None = None
        """Whether the next hop answers an ARP request from a link-local address; None until it has answered any."""
        self._settles_at: float | None = None
        """The time from which the next hop is up; None while it does not answer."""

    def note_cards(self, count: int) -> None:
        """The answers so far prove nothing once a card has left the bridge."""
        if count < self._cards:
            self._settles_at = None
        self._cards = count

    def health(self, now: float) -> Health:
        if self._misses >= MAX_MISSES:
            return Health.DOWN
        if self._settles_at is None or now < self._settles_at:
            return Health.DOUBTFUL
        return Health.UP

    def receive(self, frame: bytes, now: float) -> bool:
        """Handle a frame from the physical network; returns whether it answers this probe."""
        if int.from_bytes(frame[:6]) != self.mac or answering_address(frame) != self.next_hop.address:
            return False
        if ethernet_type(frame) == ARP and not self._takes_link_local:
            self._takes_link_local = int.from_bytes(frame[38:42]) == self._link_local
        if self._is_waiting and self._misses < MAX_MISSES:
            self.sends_at += INTERVAL_S - RETRY_S
        if self._settles_at is None:
            # One lost probe says little, so only a longer silence needs time to settle.
            self._settles_at = now + (SETTLING_S if self._misses > 1 else 0)
        self._is_waiting = False
        self._misses = 0
        self._neighbor = int.from_bytes(frame[6:12])
        return True

    def may_be_queued(self, sent_until: float) -> bool:
        """Whether the switch has yet to confirm a repeated probe. A first one is not worth asking it."""
        return self._is_waiting and self._misses > 0 and sent_until < self._asked_at

    def tick(self, now: float, sent_until: float) -> Iterator[PacketOut]:
        """The probes that are due. The switch has sent all that it had got by the time `sent_until`."""
        if now < self.sends_at:
            return
        self.sends_at = now + RETRY_S
        if not self.has_flows:
            self._is_waiting = False
            return
        if self.may_be_queued(sent_until):
            return
        if self._is_waiting:
            self._misses += 1
            self._neighbor = None
            self._settles_at = None
        if self._misses >= MAX_MISSES:
            self.sends_at = now + INTERVAL_S
        if self._misses == FORGETS_AFTER:
            self._takes_link_local = None
        self._is_waiting = True
        self._asked_at = now
        for frame in self._frames():
            for plug in self.plugs:
                yield PacketOut(frame, (*plug.tagging, Output(plug.ofport)), CONTROLLER)

    @property
    def _link_local(self) -> int:
        return LINK_LOCAL + 1 + self.mac % 254

    def _frames(self) -> Iterator[bytes]:
        """The kind of probe that the next hop has answered. Until then, both kinds after the first miss."""
        if self.next_hop.address.version == 6:
            yield self._question((6, link_local(self.mac)))
            return
        is_unknown = self._takes_link_local is None
        if is_unknown or self._takes_link_local:
            yield self._question((4, self._link_local))
        if self._takes_link_local is False or (is_unknown and self._misses):
            frame = self._question((4, 0))
            yield frame[:14] + IEEE_802 + frame[16:]

    def _question(self, source: tuple[int, int]) -> bytes:
        """A unicast while the next hop answers, so that the other machines on the network are not bothered."""
        address = self.next_hop.address
        target = (address.version, address.number)
        if self._neighbor is None:
            return ask(self.mac, source, target)
        return ask_directly(self.mac, source, target, self._neighbor)
