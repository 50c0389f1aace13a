"""Tells the link process how to send the frames of each port that runs BFD or LACP."""

from __future__ import annotations

import socket
from ipaddress import IPv4Address, IPv6Address

from pyovn.runtime.linux.udp import SendOptions
from pyovn.runtime.process.child_channel import ChildChannel
from pyovn.vswitch.datapath.actions import TunnelOutput
from pyovn.vswitch.host.link_messages import DeviceRoute, NoRoute, TunnelRoute
from pyovn.vswitch.model.bfd_monitor import HOPS, INTERNETWORK_CONTROL
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.model.port import BridgePort, Kind, TunnelConfig
from pyovn.vswitch.tunnel.encap import header_of, outer_of


class SentRoutes:
    """The routes that one link process has.

    System devices and UDP tunnels get one; the main loop sends for all other ports.
    """

    def __init__(self, channel: ChildChannel) -> None:
        self._channel = channel
        self._sent: dict[str, tuple[BridgePort, TunnelConfig | None, bool]] = {}

    def update(self, ofproto: Ofproto) -> None:
        sessions, before, self._sent = ofproto.liveness.sessions, self._sent, {}
        for name in (sessions.bfd.keys() | sessions.members.keys()) & ofproto.ingress_ports.keys():
            port = ofproto.ingress_ports[name].port
            oam = port.monitor is not None and port.monitor.config.oam
            self._sent[name] = port, port.tunnel, oam
            if before.pop(name, None) != self._sent[name]:
                self._send_route(port, oam)
        for name in before:
            self._channel.send(NoRoute(name))

    def _send_route(self, port: BridgePort, oam: bool) -> None:
        if port.kind is Kind.SYSTEM and (descriptor := _packet_socket(port.name)) is not None:
            self._channel.send(DeviceRoute(port.name), descriptor)
        elif port.tunnel is not None and port.tunnel.port and port.tunnel.remote:
            self._channel.send(_tunnel_route(port, port.tunnel, oam))
        else:
            self._channel.send(NoRoute(port.name))


def _packet_socket(name: str) -> int | None:
    try:
        with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0) as sock:
            sock.bind((name, 0))
            return sock.detach()
    except OSError:
        return None


def _tunnel_route(port: BridgePort, config: TunnelConfig, oam: bool) -> TunnelRoute:
    address = IPv4Address if config.family == 4 else IPv6Address
    remote = config.remote or 0
    local = config.local or 0
    header = header_of(TunnelOutput(port, remote, local, config.family, config.out_key or 0, (), oam))
    tos, ttl = outer_of(config, INTERNETWORK_CONTROL, HOPS)
    options = SendOptions(str(address(local)) if local else "", tos, ttl, config.may_fragment)
    return TunnelRoute(port.name, config.family, (str(address(remote)), config.port), header, options)
