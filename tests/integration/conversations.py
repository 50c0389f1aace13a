"""Sends random TCP, UDP and ICMP conversations between the ports p1 and p2 of br0, through random OpenFlow flows, from
fixed seeds. All datapaths must produce the same frames and conntrack entries.

As a program, it compares the datapath providers in its arguments (`module` must come last), using the `ovs-vsctl`,
`ovs-ofctl` and `ovs-appctl` on PATH.
"""

from __future__ import annotations

import os
import random
import re
import socket
import struct
import subprocess
import sys
from contextlib import ExitStack
from difflib import unified_diff
from itertools import islice
from typing import NamedTuple

from pyovn.packet.checksum import checksum, pseudo_header
from pyovn.packet.flow import ICMP, ICMPV6, TCP, UDP
from pyovn.vswitch.datapath.ebpf.program.nat import DNAT, SNAT

FIN = 1
SYN = 2
RST = 4
ACK = 16
MACS = bytes.fromhex("020000000002020000000001")
SOL_PACKET = 263
PACKET_AUXDATA = 8
PACKET_IGNORE_OUTGOING = 23
ETH_P_ALL = 3
PATIENCE_S = float(os.environ.get("PATIENCE", "60"))
TALKS = (
    (SYN, SYN | ACK, ACK, ACK, FIN | ACK, FIN | ACK, ACK),
    (SYN, SYN | ACK, ACK, "error", FIN | ACK, ACK),
    (SYN, SYN | ACK, ACK, ACK, ACK, RST | ACK),
    (SYN, "error", SYN, SYN | ACK, ACK, ACK),
    (SYN, RST | ACK),
)
"""The possible conversations. The items alternate between client and server. Each is a set of TCP flags, or "error" for
an ICMP error about the previous packet.
"""
STAGES = [
    "tcp_syn_sent",
    "tcp_fin_wait",
    "tcp_close_wait",
    "tcp_time_wait",
    "tcp_close",
    "udp_first",
    "icmp_first",
    "icmp_reply",
]
DATAPATH_ROW = [
    "--",
    "--id=@d",
    "create",
    "datapath",
    "datapath_version=0",
    "--",
    "set",
    "open_vswitch",
    ".",
    "datapaths:system=@d",
]
POLICIES = [
    word
    for zone in (1, 2)
    for word in ("--", "add-zone-tp", "system", f"zone={zone}", *(f"{each}=3600" for each in STAGES))
]
"""`ovs-vsctl` arguments for conntrack timeouts so long that no connection expires during a test."""


class Passage(NamedTuple):
    """A packet as it was sent, and the frame and VLAN tag that came out of the bridge, in hexadecimal."""

    is_reply: bool
    sent: str
    frame: str
    tag: str


def as_in_the_module(entry):
    """Adjust an expected `Passage` for the kernel module, which sets `+snat` after DNAT even if the source is
    unchanged.

    ovs-fields(7) says that the bit means that the source was translated, and the other datapaths follow that.
    """
    if not isinstance(entry, Passage) or entry.is_reply:
        return entry
    state = int(entry.frame[22:24], 16)
    return entry._replace(frame=f"{entry.frame[:22]}{state | SNAT * bool(state & DNAT):02x}{entry.frame[24:]}")


def record(seeds, set_flows, appctl, count=100):
    """Run `count` conversations per seed. Yields each `Passage`, and then that seed's conntrack entries."""
    with ExitStack() as stack:
        ends = [stack.enter_context(raw_socket(f"p{number}-peer")) for number in (1, 2)]
        for dice in map(random.Random, range(seeds)):
            set_flows(random_flows(dice))
            appctl("dpctl/flush-conntrack")
            for port in dice.sample(range(1024, 65536), count):
                yield from converse(dice, port, ends)
            found = re.findall(r"orig=.*zone=[12]\b.*", appctl("dpctl/dump-conntrack"))
            assert len(found) >= count
            yield from sorted(found)


def raw_socket(device):
    sock = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    for option in (PACKET_AUXDATA, PACKET_IGNORE_OUTGOING):
        sock.setsockopt(SOL_PACKET, option, 1)
    sock.bind((device, ETH_P_ALL))
    sock.settimeout(PATIENCE_S)
    return sock


def random_flows(dice):
    """Random flows with NAT in two zones.

    They copy ct_state, ct_mark and ct_label into the source MAC address, to make them visible.
    """
    show = (
        "move:ct_state[0..7]->eth_src[0..7],move:ct_mark[0..7]->eth_src[8..15],move:ct_label[100..107]->eth_src[16..23]"
    )
    marks = f"exec(set_field:{dice.randrange(256)}->ct_mark,load:{dice.randrange(256)}->ct_label[100..107])"
    changes = [
        "dec_ttl",
        "mod_nw_tos:32",
        "mod_vlan_vid:9",
        "mod_dl_dst:02:00:00:00:00:09",
        "clone(mod_vlan_vid:5,mod_nw_ttl:9)",
    ]
    flows = []
    for ip, backend, outside in (("ip", "10.0.0.9", "10.9.9.9"), ("ipv6", "[fd00::9]", "[fd09::9]")):
        port = dice.choice(["", ":8080"])
        flows += [
            f"{ip},in_port=p1 actions=ct(zone=1,nat,table=1)",
            f"table=1,priority=2,{ip},ct_state=+trk+new actions=ct(commit,zone=1,nat(dst={backend}),{marks},table=2)",
            f"table=1,priority=1,{ip} actions=resubmit(,2)",
            f"table=2,{ip} actions={show},ct(commit,zone=2,nat(src={outside}),table=3)",
            f"table=3,priority=0,{ip} actions=output:p2",
            f"{ip},in_port=p2 actions=ct(zone=2,nat,table=4)",
            f"table=4,{ip} actions=ct(zone=1,nat,table=5)",
            f"table=5,{ip} actions={show},output:p1",
        ]
        for protocol in (TCP, UDP):
            balance = f"ct(commit,zone=1,nat(dst={backend}{port}),{marks},table=2)"
            flows.append(f"table=1,priority=3,{ip},nw_proto={protocol},ct_state=+trk+new actions={balance}")
        for priority in range(1, 9):
            match = dice.choice(
                [
                    f"nw_proto={dice.choice([TCP, UDP])},tp_src={dice.randrange(16)}/{dice.randrange(16)}",
                    "ct_state=+est",
                ]
            )
            flows.append(
                f"table=3,priority={priority},{ip},{match} actions={','.join(dice.sample(changes, 2))},output:p2"
            )
    return flows


def converse(dice, port, sockets):
    family = dice.choice([4, 6])
    protocol = dice.choice([TCP, TCP, UDP, ICMP if family == 4 else ICMPV6])
    ends = [(0x0A000000 if family == 4 else 0xFD << 120) + each for each in (dice.randrange(20, 250), 5)]
    numbers = [1000, 5000]
    arrived = b""
    for turn, what in enumerate(dice.choice(TALKS)):
        side = turn % 2
        if what == SYN:
            numbers[side] = 1000
        segment = numbers[side], numbers[1 - side], what
        packet = (
            answer(family, arrived, segment)
            if side
            else summed(family, ends, protocol, transport(protocol, (port, 80), segment))
        )
        numbers[side] += what != "error" and bool(what & (SYN | FIN))
        sockets[side].send(MACS + (b"\x08\x00" if family == 4 else b"\x86\xdd") + packet)
        frame, beside, _, _ = sockets[1 - side].recvmsg(2000, 64)
        arrived = frame[14:]
        yield Passage(bool(side), packet.hex(), frame.hex(), beside[0][2][16:18].hex())


def ip_packet(family, ends, protocol, payload):
    src, dst = ends
    if family == 6:
        return (
            struct.pack(">IHBB", 6 << 28 | 0x1234, len(payload), protocol, 64)
            + src.to_bytes(16)
            + dst.to_bytes(16)
            + payload
        )
    header = struct.pack(">BBHHHBBHII", 0x45, 0, 20 + len(payload), 7, 0, 64, protocol, 0, src, dst)
    return header[:10] + checksum(header).to_bytes(2) + header[12:] + payload


def summed(family, ends, protocol, payload):
    at = {TCP: 16, UDP: 6}.get(protocol, 2)
    total = checksum(payload, 0 if protocol == ICMP else pseudo_header(*ends, protocol, len(payload)))
    return ip_packet(family, ends, protocol, payload[:at] + (total or 0xFFFF).to_bytes(2) + payload[at + 2 :])


def answer(family, packet, segment):
    """Build the reply to `packet`, using the addresses and ports with which it arrived after NAT."""
    size, at, protocol = (4, 12, packet[9]) if family == 4 else (16, 8, packet[6])
    ends = (int.from_bytes(packet[at + size : at + 2 * size]), int.from_bytes(packet[at : at + size]))
    payload = packet[at + 2 * size :]
    if segment[2] == "error":
        return summed(
            family, ends, ICMP if family == 4 else ICMPV6, bytes((3 if family == 4 else 1, 3)) + bytes(6) + packet
        )
    if protocol in (TCP, UDP):
        return summed(family, ends, protocol, transport(protocol, struct.unpack(">HH", payload[:4])[::-1], segment))
    return summed(family, ends, protocol, bytes((0 if family == 4 else 129, 0, 0, 0)) + payload[4:])


def transport(protocol, ports, segment):
    sequence, acknowledgment, flags = segment
    if protocol == TCP:
        return struct.pack(">HHIIBBHI", *ports, sequence, acknowledgment * bool(flags & ACK), 0x50, flags, 1000, 0)
    if protocol == UDP:
        return struct.pack(">HHHH", *ports, 12, 0) + b"data"
    return struct.pack(">BBHHH", 8 if protocol == ICMP else 128, 0, 0, ports[0], 1) + b"data"


def run(*words, given=""):
    return subprocess.run(words, input=given, text=True, stdout=subprocess.PIPE, check=True).stdout


def main(providers):
    def set_flows(lines):
        run("ovs-ofctl", "-O", "OpenFlow15", "--bundle", "replace-flows", "br0", "-", given="\n".join(lines))

    run("ovs-vsctl", *DATAPATH_ROW)
    run("ovs-vsctl", *POLICIES)
    seeds = int(os.environ.get("PYOVN_SEEDS", "2"))
    first = []
    for provider in providers:
        run("ovs-vsctl", "set", "open_vswitch", ".", f"other_config:datapath-provider={provider}")
        assert provider in run("ovs-appctl", "dpif/show-provider").partition("(")[0].lower()
        got = list(record(seeds, set_flows, lambda word: run("ovs-appctl", word), 40))
        first = first or got
        expected = list(map(as_in_the_module, first)) if provider == "module" else first
        assert got == expected, "\n".join(
            islice(unified_diff([*map(str, expected)], [*map(str, got)], providers[0], provider, n=0), 40)
        )
    frames = sum(isinstance(each, Passage) for each in first)
    assert frames >= 80 * seeds
    print(f"{', '.join(providers)} agree in {frames} frames and {len(first) - frames} connections")


if __name__ == "__main__":
    main(sys.argv[1:])
