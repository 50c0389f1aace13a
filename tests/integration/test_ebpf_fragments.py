"""The eBPF datapath reassembles fragments for `ct` and fragments the packet again, without the daemon."""

from __future__ import annotations

import os
import random
import socket
import struct
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from itertools import count, islice
from threading import Barrier

import pytest

from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, UDP, fragment_header
from pyovn.packet.fragmentation import fragment
from pyovn.packet.packet import Packet
from pyovn.vswitch.datapath.ebpf.program.fragments import DATAGRAMS
from tests.integration import traffic
from tests.integration.conversations import MACS, ip_packet, raw_socket, summed
from tests.integration.ebpf_hosts import counter, hosts, set_flows  # noqa: F401
from tests.integration.two_switches import appctl, connect, silent_port, stop_switch
from tests.integration.veths import veths  # noqa: F401
from tests.vswitch.fragments import MALFORMED, ONE, THREE, TWO, any_fragment, whole
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

NETWORKS = {4: 0x0A000000, 6: 0xFD << 120}
PLAIN = "ip actions=ct(commit,zone=1),output:p2", "ipv6 actions=ct(commit,zone=1),output:p2"


@pytest.fixture
def ends(hosts):  # noqa: F811
    """Packet sockets on the veth peers of the ports p1 to p3."""
    for number in (1, 2, 3):
        silent_port(hosts, f"p{number}")
    with ExitStack() as stack:
        with traffic.inside(f"{hosts.name}-a"):
            sockets = [stack.enter_context(raw_socket(f"p{number}-peer")) for number in (1, 2, 3)]
        for each in sockets:
            each.setsockopt(socket.SOL_SOCKET, traffic.SO_RCVBUFFORCE, 1 << 24)
        yield sockets


def datagram(family, data, number=7, target=(2, 53), extension=b""):
    """A frame with a UDP datagram.

    `number` is the IPv4 identification. For IPv6, `extension` is the content of a hop-by-hop options header.
    """
    addresses = NETWORKS[family] + 1, NETWORKS[family] + target[0]
    packet = summed(family, addresses, UDP, struct.pack(">4H", 1000, target[1], 8 + len(data), 0) + data)
    if family == 4:
        checksum = (int.from_bytes(packet[10:12]) + 7 - number) % 0xFFFF
        packet = packet[:4] + number.to_bytes(2) + packet[6:10] + checksum.to_bytes(2) + packet[12:]
    elif extension:
        packet = ip_packet(6, addresses, 0, bytes((UDP, len(extension) // 8)) + extension + packet[40:])
    return MACS + (ETH_IPV4 if family == 4 else ETH_IPV6).to_bytes(2) + packet


def pieces(frame, mtu=1500, number=7):
    return fragment(Packet(frame), mtu, number)


def send(sock, frames):
    for frame in frames:
        sock.send(frame)


def arriving(sock):
    """Receive the fragments of the next datagram, which arrive in order."""
    frames = [sock.recv(2000)]
    while Packet(frames[0]).flow[slot.NW_FRAG] and not is_last(frames[-1]):
        frames.append(sock.recv(2000))
    return frames


def is_last(frame):
    packet = Packet(frame)
    return not (
        frame[20] & 0x20
        if packet.flow[slot.ETH_TYPE] == ETH_IPV4
        else frame[fragment_header(frame, packet.layers) + 3] & 1
    )


def warm(ends, family=4):
    """Install the megaflows, so that later packets stay in the kernel and keep their order."""
    send(ends[0], pieces(datagram(family, bytes(2000), 1), number=1))
    arriving(ends[1])


@pytest.mark.parametrize("family", [4, 6])
def test_fragments_of_any_size_and_order_are_translated_in_the_kernel(hosts, ends, family):  # noqa: F811
    ip, backend = ("ip", "10.0.0.9") if family == 4 else ("ipv6", "[fd00::9]")
    balance = (
        f"table=1,{ip},nw_proto=17,nw_frag=no,udp_dst=53 actions=ct(commit,zone=1,nat(dst={backend}:54)),"
        "output:p2,output:p3"
    )
    set_flows(hosts, "a", [f"{ip} actions=ct(zone=1,table=1)", balance])
    warm(ends, family)
    arriving(ends[2])
    stop_switch(hosts, "a")
    dice = random.Random(family)
    for number, size in enumerate(
        [65507, 1272, 1273, 16000, *(dice.randrange(1, 1 << dice.randrange(8, 16)) + 100 for _ in range(60))], 10
    ):
        data = dice.randbytes(size)
        extension = bytes(6) * (dice.random() < 0.3)
        mtu = dice.randrange(max(88, size // 100), min(size + 20, 1500))
        sent = pieces(datagram(family, data, number, extension=extension), mtu, number)
        dice.shuffle(sent)
        send(ends[0], [*sent[:-1], *sent[:1], sent[-1]])
        for end in ends[1:]:
            got = arriving(end)
            assert whole(got) == datagram(family, data, number, (9, 54), extension)
            assert sorted(map(len, got)) == sorted(map(len, sent))
            assert family == 6 or got == pieces(whole(got), mtu)


def test_overlapping_and_malformed_fragments_are_counted_and_treated_as_in_linux(hosts, ends):  # noqa: F811
    set_flows(hosts, "a", PLAIN)
    warm(ends)
    first, second, last = pieces(datagram(4, bytes(3000), 10))
    overlapping = pieces(datagram(4, bytes(3000), 10), 1000)[1]
    short = pieces(datagram(4, bytes(1600), 10))[1]
    too_long = pieces(datagram(4, bytes(65507), 11))
    too_long[-1] = too_long[-1][:16] + (len(too_long[-1]) - 13).to_bytes(2) + too_long[-1][18:] + b"x"
    send(ends[0], [first, overlapping, second, last, short, second, last, last, *too_long])
    marker = datagram(4, bytes(2000), 12)
    send(ends[0], pieces(marker))
    assert whole(arriving(ends[1])) == marker
    eventually(lambda: counter(hosts, "ebpf_drop_fragment_invalid") == 6 + len(too_long))
    status = appctl(hosts, "a", "dpctl/ipf-get-status")
    assert "num frag: 2\n" in status and "v4 frags overlapped: 3\n" in status and "v4 frags completed: 4\n" in status

    numbers = count(100)
    for family in (4, 6):
        warm(ends, family)
        for case, (parts, delivered) in MALFORMED.items():
            number = next(numbers)
            marker = datagram(family, bytes(2000), 12)
            send(ends[0], [*(any_fragment(family, *part, ident=number) for part in parts), *pieces(marker)])
            if family in delivered:
                assert whole(arriving(ends[1])) == whole(
                    [any_fragment(family, *part, ident=number) for part in (ONE, TWO, THREE)]
                ), case
            assert whole(arriving(ends[1])) == marker, case


def test_ipf_set_min_frag_and_max_nfrags_take_effect(hosts, ends):  # noqa: F811
    set_flows(hosts, "a", PLAIN)
    warm(ends)
    appctl(hosts, "a", "dpctl/ipf-set-min-frag", "v4", "1000")
    appctl(hosts, "a", "dpctl/ipf-set-max-nfrags", "3")
    appctl(hosts, "a", "dpctl/ipf-get-status")
    marker = datagram(4, bytes(5000), 12)
    send(ends[0], pieces(datagram(4, bytes(1200), 10), 900) + pieces(datagram(4, bytes(7000), 11)) + pieces(marker))
    assert whole(arriving(ends[1])) == marker
    counts = "v4 frags too small: 1\n", "v4 frags overlapped: 0\n", "v4 frags purged: 4\n"
    eventually(lambda: all(line in appctl(hosts, "a", "dpctl/ipf-get-status") for line in counts))


def test_datagrams_are_reassembled_correctly_when_two_cpus_receive_their_fragments(hosts, ends):  # noqa: F811
    """The test requires only most datagrams to arrive, because a CPU drops a fragment if the other CPU is descheduled
    while it holds the lock, as happens in VMs.
    """
    set_flows(hosts, "a", PLAIN)
    warm(ends)
    stop_switch(hosts, "a")
    dice = random.Random(0)
    barrier = Barrier(2)
    wanted = {number: datagram(4, dice.randbytes(1000), number) for number in range(10, 810)}
    cut = [pieces(frame, 150) for frame in wanted.values()]

    def send_half(half):
        os.sched_setaffinity(0, [sorted(os.sched_getaffinity(0))[-half]])
        for at in range(0, len(cut), 8):
            barrier.wait(60)
            send(ends[0], [frame for frames in cut[at : at + 8] for frame in frames[half::2]])

    with ThreadPoolExecutor(2) as pool:
        list(pool.map(send_half, (0, 1)))
    got = defaultdict(list)
    ends[1].setblocking(False)

    def has_most():
        with suppress(BlockingIOError):
            while frame := ends[1].recv(2000):
                got[int.from_bytes(frame[18:20])].append(frame)
        return len(got) > len(wanted) // 2 and all(len(frames) >= len(cut[0]) for frames in got.values())

    eventually(has_most)
    assert all(frames == pieces(wanted[number], 150) for number, frames in got.items())


def test_fragment_flood_on_one_port_does_not_evict_the_fragments_of_another_port(hosts, ends):  # noqa: F811
    set_flows(hosts, "a", PLAIN)
    warm(ends)
    warm([ends[2], ends[1]])
    flood = (pieces(datagram(4, bytes(2000), number))[0] for number in count(10))
    send(ends[2], islice(flood, 8 * DATAGRAMS.length))
    wanted = datagram(4, bytes(2000), 5)
    send(ends[0], pieces(wanted)[:1])
    send(ends[2], islice(flood, 8 * DATAGRAMS.length))
    send(ends[0], pieces(wanted)[1:])
    assert whole(arriving(ends[1])) == wanted
    eventually(lambda: counter(hosts, "ebpf_drop_fragment_no_room") == 15 * DATAGRAMS.length + 1)


@pytest.mark.parametrize("family", [4, 6])
def test_each_copy_of_a_flooded_datagram_is_reassembled_in_its_zone(hosts, ends, family):  # noqa: F811
    """A flooded datagram passes one zone per port when each port has ACLs.

    The first copy is complete while the second still needs the last fragment.
    """
    ip = "ip" if family == 4 else "ipv6"
    copies = (f"clone(ct(commit,zone={number}),output:p{number})" for number in (2, 3))
    set_flows(hosts, "a", [f"{ip} actions={','.join(copies)}"])
    for number in range(10, 10 + 2 * DATAGRAMS.length):
        wanted = datagram(family, number.to_bytes(2) * 2000, number)
        send(ends[0], pieces(wanted, number=number))
        assert [whole(arriving(end)) for end in ends[1:]] == [wanted, wanted]


def test_upcalls_carry_reassembled_packets_and_free_their_reassembly_buffers(hosts, ends):  # noqa: F811
    """The flow pushes an MPLS label because the eBPF datapath cannot, so every packet goes to the daemon."""
    set_flows(
        hosts, "a", ["ip actions=ct(zone=1,table=1)", "table=1,ip actions=push_mpls:0x8847,pop_mpls:0x0800,output:p2"]
    )
    for number in range(10, 10 + 2 * DATAGRAMS.length):
        wanted = datagram(4, number.to_bytes(2) * 2000, number)
        send(ends[0], pieces(wanted))
        assert whole(arriving(ends[1])) == wanted
    eventually(lambda: counter(hosts, "ebpf_upcall_miss") > 2 * DATAGRAMS.length)


def test_transport_header_outside_the_linear_area_is_parsed(hosts, ends):  # noqa: F811
    flows = "table=1,priority=2,udp6,udp_dst=53 actions=output:p2", "table=1,priority=1 actions=output:p3"
    set_flows(hosts, "a", ["ipv6 actions=ct(zone=1,table=1)", *flows])
    options = bytes((UDP, 174)) + bytes(1398)
    for number in range(10, 13):
        plain = datagram(6, bytes(1000))
        wanted = plain[:14] + ip_packet(6, (NETWORKS[6] + 1, NETWORKS[6] + 2), 60, options + plain[54:])
        cut = pieces(
            plain[:14] + ip_packet(6, (NETWORKS[6] + 1, NETWORKS[6] + 2), 59, options + plain[54:]), number=number
        )
        send(ends[0], (each[:54] + bytes((60,)) + each[55:] for each in cut))
        assert whole(arriving(ends[1])) == wanted


@pytest.mark.parametrize("kind", ["vxlan", "geneve"])
def test_long_pings_pass_connection_tracking_on_both_sides_of_a_tunnel(hosts, kind):  # noqa: F811
    connect(hosts, kind=kind)
    for host, guest in (("a", "g1"), ("b", "g2")):
        hosts.run("ip", "link", "set", "eth0", "mtu", "1400", host=guest)
        set_flows(
            hosts,
            host,
            ["arp actions=normal", "ip actions=ct(commit,zone=1,table=1)", "table=1,ip,nw_frag=no actions=normal"],
        )
    for size in (2000, 30000):
        eventually(
            lambda size=size: (
                hosts.run("sh", "-c", f"ping -c 5 -i 0.02 -W 3 -s {size} 10.0.0.2 || true", host="g1").count(
                    "bytes from"
                )
                == 5
            )
        )
