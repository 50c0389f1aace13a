"""Finds out whether a host's own network stack answers the frames that arrive at a device."""

from __future__ import annotations

import socket
import struct
import time

from pyovn.packet.checksum import checksum, pseudo_header
from pyovn.vswitch.host.devices import open_packet, open_tap
from tests.integration.traffic import inside
from tests.integration.veths import Veths
from tests.vswitch.board import address, ethernet, icmp

GUEST = 0x020000000001
PROTOCOLS = {"ARP", "IPv4", "IPv6"}


def machine(veths: Veths, kind: str) -> object:
    """Create the device `nic` as a veth or, to imitate a physical NIC, as a TAP device.

    Returns its other end, for sending and receiving frames.
    """
    if kind == "veth":
        veths.namespace("g")
        veths.run(
            "ip", "link", "add", "nic", "type", "veth", "peer", "name", "eth0", "netns", f"{veths.name}-g", host="a"
        )
        veths.run("ip", "link", "set", "eth0", "up", host="g")
        with inside(f"{veths.name}-g"):
            end = open_packet("eth0")
    else:
        with inside(f"{veths.name}-a"):
            end = open_tap("nic")
    veths.run("ip", "link", "set", "nic", "up", host="a")
    for version, own, guest in (("-4", "192.0.2.9/32", "10.0.0.1"), ("-6", "2001:db8::9/128", "2001:db8::1")):
        veths.run("ip", "addr", "add", own, "dev", "lo", host="a")
        veths.run("ip", version, "route", "add", guest, "dev", "nic", host="a")
        veths.run("ip", "neigh", "add", guest, "lladdr", GUEST.to_bytes(6, "big").hex(":"), "dev", "nic", host="a")
    return end


def answered(end, mac: int) -> set[str]:
    """The protocols (ARP, IPv4, IPv6) in which the host answers requests sent to this MAC address."""
    echo = bytearray(struct.pack(">BBHHH", 128, 0, 0, 1, 1))
    ends = [socket.inet_pton(socket.AF_INET6, text) for text in ("2001:db8::1", "2001:db8::9")]
    sums = pseudo_header(*(int.from_bytes(each, "big") for each in ends), 58, len(echo))
    echo[2:4] = checksum(bytes(echo), sums).to_bytes(2, "big")
    question = (
        struct.pack(">HHBBH", 1, 0x0800, 6, 4, 1)
        + GUEST.to_bytes(6, "big")
        + address("10.0.0.1")
        + bytes(6)
        + address("192.0.2.9")
    )
    end.read()
    end.write(ethernet(GUEST, mac, 0x0806, question))
    end.write(ethernet(GUEST, mac, 0x0800, icmp("10.0.0.1", "192.0.2.9", 8)[14:]))
    end.write(ethernet(GUEST, mac, 0x86DD, struct.pack(">IHBB", 6 << 28, len(echo), 58, 64) + b"".join(ends) + echo))
    kinds = {0x0806: "ARP", 0x0800: "IPv4", 0x86DD: "IPv6"}
    replied: set[str] = set()
    until = time.monotonic() + 0.5
    while time.monotonic() < until and replied != PROTOCOLS:
        time.sleep(0.02)
        frames = [frame for frame in end.read() if isinstance(frame, bytes)]
        replied |= {
            kinds.get(int.from_bytes(frame[12:14], "big"), "")
            for frame in frames
            if frame[:6] == GUEST.to_bytes(6, "big")
        }
    return replied
