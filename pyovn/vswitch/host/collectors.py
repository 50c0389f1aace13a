"""Sends IPFIX and sFlow datagrams.

The sockets stay open, because a collector associates an exporter's templates with its source port.
"""

from __future__ import annotations

import logging
import os
import socket
from contextlib import suppress
from ipaddress import ip_address

from pyovn.core.coverage import counter
from pyovn.vswitch.effects import AgentAddress, Export
from pyovn.vswitch.sampling.sflow import datagram_start

IPFIX_UNSENT = counter("ipfix_unsent")
SFLOW_UNSENT = counter("sflow_unsent")
_ANY_IPV4_PEER = "192.0.2.1"
_ANY_PORT = 9

log = logging.getLogger("sflow")


class Collectors:
    """A socket for each address family, opened at its first use."""

    def __init__(self) -> None:
        self._sockets: dict[int, socket.socket] = {}
        self._unknown_agent: AgentAddress | None = None

    def send(self, export: Export) -> None:
        """Send a datagram. A failure is only counted."""
        family = _family_of(export.address)
        try:
            start = b"" if export.agent is None else datagram_start(self._address_of(export.agent))
            if family not in self._sockets:
                self._sockets[family] = socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
            self._sockets[family].sendto(start + export.payload, (export.address, export.port))
        except OSError:
            (IPFIX_UNSENT if export.agent is None else SFLOW_UNSENT).count += 1

    def _address_of(self, agent: AgentAddress) -> str:
        """The configured address, an address of the configured device, or else the source address for the first
        collector.
        """
        with suppress(ValueError):
            return str(ip_address(agent.configured))
        if agent.configured:
            try:
                return _source_for(_ANY_IPV4_PEER if ":" in agent.collector else agent.collector, agent.configured)
            except OSError as error:
                if agent != self._unknown_agent:
                    log.warning(
                        "agent %s has no IPv4 address (%s); using the route to the collector",
                        agent.configured,
                        error.strerror,
                    )
                self._unknown_agent = agent
        return _source_for(agent.collector)

    def close(self) -> None:
        for each in self._sockets.values():
            each.close()


def _family_of(address: str) -> int:
    return socket.AF_INET6 if ":" in address else socket.AF_INET


def _source_for(peer: str, device: str = "") -> str:
    """The source address of packets to a peer.

    Connecting a UDP socket sends nothing and, unlike listing addresses, waits for no lock.
    """
    with socket.socket(_family_of(peer), socket.SOCK_DGRAM) as sock:
        if device:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, os.fsencode(device))
        sock.connect((peer, _ANY_PORT))
        return str(sock.getsockname()[0])
