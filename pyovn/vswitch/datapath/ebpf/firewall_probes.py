"""Finds out whether the host's firewall still admits the tunnels whose packets the eBPF program handles itself.

Those packets never pass the host's IP stack, so *probes* stand in for them. A probe is a datagram with a tunnel's
addresses and port, and a payload that is too short for a tunnel header.

- For each peer, the device that receives its packets gets a probe every `PROBE_S`. The probe must reach the tunnel's
  socket. It never leaves the host.
- A probe to a peer does leave the host, unless the firewall refuses it. So it is sent only when nftables has changed.
"""

from __future__ import annotations

import socket
import struct
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import ip_address

from pyovn.packet.checksum import checksum, pseudo_header
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, UDP
from pyovn.runtime.io.worker import Chore, Worker, in_worker
from pyovn.runtime.linux import bpf, netdev
from pyovn.runtime.linux.netdev import NetdevError
from pyovn.vswitch.datapath.ebpf.program.key import Tuple

PAYLOAD = b"probe"
PROBE_S = 2.0
ANSWER_S = 0.5
"""The time that a probe has to arrive. The next one then follows at once."""
MAX_UNANSWERED = 2
_SOURCE_PORT = 49152
_TTL = 64


@dataclass(slots=True)
class _Sender:
    """A peer's entry in `PEERS`, with one of the devices that receive its packets."""

    ends: Tuple
    device: int
    probe_at: float
    unanswered: int = 0


class PeerProbes:
    """Probes the firewall for the packets from peers."""

    def __init__(self, worker: Worker, program: int, on_refused: Callable[[Tuple], None]) -> None:
        """`program` is `injection.inject`. The worker calls `on_refused` with a peer whose probes no longer arrive."""
        self._now = worker.loop.now
        self._program = program
        self._on_refused = on_refused
        self._senders: dict[tuple[bytes, int], _Sender] = {}
        self._probing = Chore(worker, self._probe)

    def add(self, ends: Tuple, device: int) -> None:
        self._senders.setdefault((bytes(ends), device), _Sender(ends, device, self._now() + PROBE_S))
        self._probing.request(self._now() + ANSWER_S)

    def clear(self) -> None:
        self._senders.clear()

    def arrived(self, ends: Tuple, device: int) -> None:
        """Note that the tunnel's socket has received a probe."""
        if (sender := self._senders.get((bytes(ends), device))) is not None:
            sender.unanswered = 0
            sender.probe_at = self._now() + PROBE_S

    async def _probe(self) -> None:
        now = self._now()
        probed = []
        for key, sender in list(self._senders.items()):
            if sender.probe_at > now:
                continue
            if sender.unanswered < MAX_UNANSWERED:
                sender.unanswered += 1
                probed.append(sender)
            else:
                del self._senders[key]
                await in_worker(self._on_refused, sender.ends)
        if probed:
            await in_worker(self._inject, probed)
        if self._senders:
            self._probing.request(self._now() + ANSWER_S)

    def _inject(self, senders: list[_Sender]) -> None:
        for device in {sender.device for sender in senders}:
            # The probes of a deleted device count as refused.
            with suppress(OSError, NetdevError):
                mac = netdev.must_read_link(socket.if_indextoname(device)).mac
                addresses = bytes.fromhex(mac.replace(":", "")) + b"\2\0" + device.to_bytes(4)
                for sender in senders:
                    if sender.device == device:
                        bpf.test_run(self._program, addresses + _probe_packet(sender.ends))

    def close(self) -> None:
        self._probing.cancel()


def may_send(source: bytes, remote: bytes, port: int) -> bool:
    """Send a probe to a peer. Returns False if the firewall has dropped or rejected it."""
    with socket.socket(socket.AF_INET if len(remote) == 4 else socket.AF_INET6, socket.SOCK_DGRAM) as sock:
        try:
            sock.bind((str(ip_address(source)), 0))
            sock.sendto(PAYLOAD, socket.MSG_DONTWAIT, (str(ip_address(remote)), port))
        except OSError as error:
            return not isinstance(error, PermissionError)
    return True


def addresses_of(ends: Tuple) -> tuple[bytes, bytes]:
    """The packed source and destination."""
    size = 4 if ends.family == 4 else 16
    return bytes(ends.src)[-size:], bytes(ends.dst)[-size:]


def _probe_packet(ends: Tuple) -> bytes:
    """A probe's frame from its Ethernet type on."""
    source, destination = addresses_of(ends)
    length = 8 + len(PAYLOAD)
    udp = struct.pack(">3H", _SOURCE_PORT, ends.dport, length)
    partial = pseudo_header(int.from_bytes(source), int.from_bytes(destination), UDP, length)
    udp += (checksum(udp + PAYLOAD, partial) or 0xFFFF).to_bytes(2) + PAYLOAD
    if ends.family == 6:
        return struct.pack(">HIHBB", ETH_IPV6, 6 << 28, length, UDP, _TTL) + source + destination + udp

    ip = struct.pack(">BxH4xBB", 0x45, 20 + length, _TTL, UDP)
    ip += checksum(ip + source + destination).to_bytes(2) + source + destination
    return ETH_IPV4.to_bytes(2) + ip + udp
