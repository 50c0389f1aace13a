"""The packets that `ovn-controller` answers, on the host of `features.py`."""

from __future__ import annotations

import re
import struct
from collections.abc import Callable
from ipaddress import IPv4Address

from pyovn.packet.checksum import checksum
from support.wide import features
from support.wide.shapes import Shape, acl, insert, mac, mutate
from support.wide.site import Group, Site


def set_up(site: Site, shape: Shape) -> None:
    features.set_up(site, shape)
    site.commit(
        [
            insert("DNS", "dns", records={"known.test": "10.0.0.99"}),
            mutate(*features.SWITCH, "dns_records", "&dns"),
            acl("reject", "inport == @all && udp.dst == 7", "reject", 2000),
            acl("log", "inport == @all && udp.dst == 9", "drop", 2000, log=True),
            mutate(*features.ALL, "acls", ["&reject", "&log"]),
        ]
    )


GROUP = Group("replies", set_up)


def udp(source: str, destination: str, ports: tuple[int, int], payload: bytes = b"", ttl: int = 64) -> bytes:
    """A frame from vm0 to its router, or a broadcast."""
    datagram = struct.pack(">HHHH", *ports, 8 + len(payload), 0) + payload
    addresses = IPv4Address(source).packed + IPv4Address(destination).packed
    start = struct.pack(">BxHxxxxBB", 0x45, 20 + len(datagram), ttl, 17)
    header = start + checksum(start + bytes(2) + addresses).to_bytes(2) + addresses
    target = "ff" * 6 if destination == "255.255.255.255" else mac(0, 2)
    return bytes.fromhex(f"{target}{mac(0)}0800".replace(":", "")) + header + datagram


def discover(shape: Shape, n: int) -> bytes:
    own = bytes.fromhex(mac(0).replace(":", ""))
    message = struct.pack(">BBBxI20x16s192x", 1, 1, 6, n, own) + bytes.fromhex("63825363 350101 ff")
    return udp("0.0.0.0", "255.255.255.255", (68, 67), message)


def question(shape: Shape, n: int) -> bytes:
    message = struct.pack(">HHH6x", n, 0x100, 1) + b"\5known\4test\0\0\1\0\1"
    return udp(shape.vm_ip(0), "10.0.0.1", (shape.first_port, 53), message)


def sent_to_vm(site: Site) -> int:
    return int(re.findall(r"tx pkts=(\d+)", site.run("ovs-ofctl dump-ports br-int vm0"))[0])


def replies(title: str, frame: Callable[[Shape, int], bytes]) -> None:
    @GROUP.case(f"size {title}")
    def case(site: Site, shape: Shape) -> None:
        frames = [frame(shape, n).hex() for n in range(shape.size)]
        before = sent_to_vm(site)
        with site.timed("", "ovn-controller", "ovs-vswitchd") as step:
            site.receive("vm0", frames)
        step.outcome = sent_to_vm(site) - before


replies("DHCP requests", discover)
replies("DNS queries", question)
replies("expired TTLs", lambda shape, n: udp(shape.vm_ip(0), "192.0.2.1", (shape.first_port, 33434), ttl=1))
replies("rejected packets", lambda shape, n: udp(shape.vm_ip(0), "192.0.2.1", (shape.first_port, 7)))
replies("logged packets", lambda shape, n: udp(shape.vm_ip(0), "192.0.2.1", (shape.first_port, 9)))
