"""Answers router solicitations (RFC 4861 6.2.6) with the advertisement that the flow provides."""

from __future__ import annotations

from pyovn.controller.binding.links import gateway_of, peer_of, port_ref
from pyovn.controller.binding.ports import is_here
from pyovn.controller.lflow.names import PORTS_BY_KEY
from pyovn.controller.physical.ports import LOCALNETS, plug_of
from pyovn.controller.pinctrl.advertiser import ALL_NODES
from pyovn.controller.pinctrl.frame import ICMPV6, parse_ip, with_checksum
from pyovn.controller.pinctrl.request import INPORT, METADATA, Request
from pyovn.openflow.fields import FIELDS
from pyovn.packet.checksum import pseudo_header
from pyovn.query import Engine
from pyovn.schemas import sb

SOLICITATION = 133
ADVERTISEMENT = 134
SHORTEST = 16
"""The length of an advertisement without options."""


def advertise(frame: bytes, message: bytes) -> bytes | None:
    """The frame with `message`, an ICMPv6 message, in place of the solicitation; the flow exchanges the addresses."""
    ip = parse_ip(frame)
    if ip is None or ip.version != 6 or ip.protocol != ICMPV6 or ip.end - ip.data < 8 or frame[ip.data] != SOLICITATION:
        return None
    if len(message) < SHORTEST or message[0] != ADVERTISEMENT:
        return None
    # Reply to the all-nodes multicast address if the solicitation has the unspecified source address.
    asker = ip.src or ALL_NODES
    frame = frame[: ip.at + 8] + asker.to_bytes(16, "big") + frame[ip.at + 24 :]
    summed = with_checksum(message, 2, pseudo_header(asker, ip.dst, ICMPV6, len(message)))
    return frame[: ip.at + 4] + len(message).to_bytes(2, "big") + frame[ip.at + 6 : ip.data] + summed


def is_for_other_gateway(db: Engine, request: Request) -> bool:
    """Whether a solicitation came from a physical network to a gateway port that is active on another host.

    A reply from this host would teach the physical switches to send the router's packets here.
    """
    datapaths = db.find(sb.DatapathBinding, "tunnel_key", request.read(METADATA))
    name = next((name for datapath in datapaths for name in PORTS_BY_KEY(db, (datapath, request.read(INPORT)))), "")
    port = db.get(sb.PortBinding, port_ref(db, name) or "")
    gateway = gateway_of(db, port) if port else None
    if port is None or gateway is None or is_here(db, gateway):
        return False
    peer = db.get(sb.PortBinding, peer_of(db, port.uuid) or "")
    plugs = [plug_of(db, localnet) for localnet in LOCALNETS(db, peer.datapath)] if peer else []
    return any(plug and plug.ofport == request.read(FIELDS["in_port"]) for plug in plugs)
