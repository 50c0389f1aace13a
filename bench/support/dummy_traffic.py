"""Steady traffic through a tunnel between two hosts whose switches are upstream's, with dummy devices."""

from __future__ import annotations

import socket
import threading
from contextlib import suppress
from ipaddress import IPv4Address
from struct import pack

from host import await_file

from pyovn.packet.checksum import checksum
from support import fleet_network as network
from support.tenants import Host

INTERVAL_S = 0.02
_PAYLOAD = b"steady traffic"


def cable(hosts: list[Host]) -> None:
    """Give hosts 0 and 1 their tunnel addresses, and link them."""
    link = hosts[0].path / "cable"
    for number, host in enumerate(hosts):
        stream = f"options:stream=unix:{link}" if number else f"options:pstream=punix:{link}"
        host.vsctl(
            "add-br", "br-phys", "--", "set", "Bridge", "br-phys", f"other_config:hwaddr={network.mac(15, number)}"
        )
        host.vsctl("add-port", "br-phys", "nic", "--", "set", "Interface", "nic", "type=dummy", stream)
        control = "ovs-appctl", "-t", host.path / "switch.ctl"
        host.run(*control, "netdev-dummy/ip4addr", "br-phys", f"{network.encap_ip(number)}/16")
        host.run(*control, "ovs/route/add", f"{network.encap_ip(1 - number)}/32", "br-phys")
        host.run(*control, "tnl/neigh/aging", "3600")
        host.run(*control, "tnl/neigh/set", "br-phys", network.encap_ip(1 - number), network.mac(15, 1 - number))


def _attach(host: Host, port: str) -> socket.socket:
    """A socket with the frames of a VM. Each frame follows its length."""
    file = host.path / f"{port}.frames"
    host.vsctl("set", "Interface", port, f"options:pstream=punix:{file}")
    await_file(file)
    sock = socket.socket(socket.AF_UNIX)
    sock.connect(str(file))
    return sock


def _frame() -> bytes:
    """A UDP datagram from the first VM of tenant 0, which runs on host 0, to the second, which runs on host 1."""
    macs = bytes.fromhex((network.mac(1, 0, 1) + network.mac(1, 0, 0)).replace(":", ""))
    addresses = b"".join(IPv4Address(f"{network.address('10', 0)}.{10 + number}").packed for number in (0, 1))
    datagram = pack(">4H", 5000, 5000, 8 + len(_PAYLOAD), 0) + _PAYLOAD
    before_checksum = pack(">BBHHHBB", 0x45, 0, 20 + len(datagram), 0, 0, 64, socket.IPPROTO_UDP)
    header = before_checksum + checksum(before_checksum + addresses).to_bytes(2) + addresses
    return macs + b"\x08\0" + header + datagram


class Traffic:
    """Sends datagrams in a thread, and counts those that arrive."""

    def __init__(self, hosts: list[Host]) -> None:
        self.sent = 0
        self._received = bytearray()
        self._sender = _attach(hosts[0], "vm-N0-0")
        self._receiver = _attach(hosts[1], "vm-N0-1")
        self._is_over = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    @property
    def received(self) -> int:
        return self._received.count(_PAYLOAD)

    def _run(self) -> None:
        frame = _frame()
        while not self._is_over.wait(INTERVAL_S):
            self._sender.sendall(len(frame).to_bytes(2) + frame)
            self.sent += 1
            self._read()

    def _read(self) -> None:
        with suppress(BlockingIOError):
            self._received += self._receiver.recv(1 << 20, socket.MSG_DONTWAIT)

    def stop(self) -> int:
        """End the traffic, and return the number of datagrams that were lost."""
        self._is_over.set()
        self._thread.join()
        self._receiver.settimeout(2)
        with suppress(TimeoutError):
            while self.received < self.sent:
                self._received += self._receiver.recv(1 << 20)
        self._sender.close()
        self._receiver.close()
        return self.sent - self.received
