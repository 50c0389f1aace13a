"""The kernel's program beside the Python path: for the same packet both must send the same bytes, or the kernel none."""

import os
import struct
from random import Random

import pytest

from pyovn.packet import ipv4
from pyovn.runtime.linux import bpf
from pyovn.vswitch.datapath.actions import TunnelOutput
from pyovn.vswitch.fastpath.headers import CONTINUING, FLAGS, read_headers
from pyovn.vswitch.fastpath.program import PORT
from pyovn.vswitch.fastpath.rewriting import apply, compare
from pyovn.vswitch.fastpath.tunnel import arriving, leaving, packed
from pyovn.vswitch.model.port import BridgePort, Kind, TunnelConfig
from pyovn.vswitch.model.underlay import DO_NOT_FRAGMENT
from pyovn.vswitch.tunnel.arrivals import Arrival
from pyovn.vswitch.tunnel.encap import datagrams, header_of
from tests.vswitch.board import icmp, tcp, udp
from tests.vswitch.fastpath.kernel import LOOPBACK, NEXT, REDIRECTED
from tests.vswitch.fastpath.test_shortcuts import MARKING, PORTS, make_pair, parse_rule, random_frame, random_rules
from tests.vswitch.test_faults import VARIED

SEEDS = int(os.environ.get("PYOVN_SEEDS", "20"))


@pytest.mark.parametrize("seed", range(SEEDS))
def test_the_kernel_does_what_the_tables_say(kernel, seed):
    random = Random(seed)
    (board, _), rules = make_pair(), random_rules(random)
    board.ask(*(parse_rule(rule) for rule in rules))
    pool = [(random.choice(PORTS), random_frame(random)) for _ in range(12)]
    for _ in range(200):
        port, frame = random.choice(pool)
        if random.random() < 0.02:
            board.ask(parse_rule(MARKING))
        out = board.send(port, frame)
        shortcuts = [each for each in board.switch.userspace.shortcuts.every if each.lane.source.name == port]
        keys = [kernel.put(each.lane.before, each.lane.after, each.lane.chain.longest, ends=each.key) for each in shortcuts]
        run = bpf.test_run(kernel.program, frame)
        if run.verdict == REDIRECTED and frame[12:14] != b"\x81\x00":
            # A tag that is pushed travels beside the frame.
            assert [untagged(sent) for _, sent in out] == [run.frame]
        kernel.flows.remove_many(keys)


def untagged(frame):
    return frame[:12] + frame[16:] if frame[12:14] == b"\x81\x00" else frame


def ipv6(protocol, body, hops=64):
    addresses = bytes(range(32))
    return bytes(range(12)) + b"\x86\xdd" + struct.pack(">IHBB", 0x6AB12345, len(body), protocol, hops) + addresses + body


def plain_frames():
    ack = bytes((0, 80, 0, 81, *range(8), 0x50, 0x10)) + bytes(range(30))
    return {
        "tcp": tcp("10.0.0.1", "10.0.0.2", 80, 81, 0x18),
        "udp": udp("10.0.0.1", "10.0.0.2", 80, 81, bytes(30)),
        "ping": icmp("10.0.0.1", "10.0.0.2", 8),
        "tcp6": ipv6(6, ack),
        "udp6": ipv6(17, bytes((0, 80, 0, 81, 0, 38, 1, 2)) + bytes(30)),
        "ping6": ipv6(58, bytes((128, 0, 7, 7, 1, 2, 3, 4)) + bytes(30)),
    }


@pytest.mark.parametrize("kind", plain_frames())
def test_no_bit_that_a_verdict_read_is_left_out(kernel, kind):
    """A frame that differs anywhere in what tables can see goes up; all others leave as the Python path sends them."""
    frame = plain_frames()[kind]
    before = read_headers(frame)
    after = before._replace(macs=bytes(12), ttl=before.ttl - 1, tos=0x28, addresses=before.addresses[::-1])
    key, how = kernel.put(before, after), compare(before, after)
    carried = 0
    for bit in range(8 * min(len(frame), 74)):
        other = bytearray(frame)
        other[bit // 8] ^= 0x80 >> bit % 8
        other = bytes(other)
        run = bpf.test_run(kernel.program, other)
        same = read_headers(other) == before and (not before.flags_at or CONTINUING >> (other[before.flags_at] & FLAGS) & 1)
        assert (kernel.carried(key) > carried) == same, f"bit {bit}"
        carried = kernel.carried(key)
        if same:
            assert run.frame == apply(how, other), f"bit {bit}"


@pytest.mark.parametrize("kind", plain_frames())
def test_truncated_frames_go_up(kernel, kind):
    frame = plain_frames()[kind]
    before = read_headers(frame)
    key = kernel.put(before, before._replace(ttl=3))
    for size in range(54 if kind.endswith("6") else 34, len(frame)):
        bpf.test_run(kernel.program, frame[:size])
    assert kernel.carried(key) == 0
    bpf.test_run(kernel.program, frame + bytes(9))
    assert kernel.carried(key) == 1, "padding behind the packet is no fault"


def test_no_malformed_frame_gets_the_entry_of_another(kernel):
    """Lengths that lie (CVE-2016-10377, CVE-2017-9264), long padding (CVE-2020-35498), every protocol number (CVE-2023-1668)."""
    untagged_frames = [frame for frame in VARIED if frame[12:14] != b"\x81\x00" and len(frame) >= (54 if frame[12] == 0x86 else 34)]
    known = dict.fromkeys(filter(None, map(read_headers, untagged_frames)))
    marked = {before: before._replace(macs=number.to_bytes(12)) for number, before in enumerate(known)}
    for before, after in marked.items():
        kernel.put(before, after)
    for frame in untagged_frames:
        before, run = read_headers(frame), bpf.test_run(kernel.program, frame)
        is_plain = before is not None and (not before.flags_at or CONTINUING >> (frame[before.flags_at] & FLAGS) & 1)
        assert (run.verdict == REDIRECTED) == is_plain, frame.hex()
        assert run.frame[:12] == (marked[before].macs if is_plain else frame[:12])


def test_what_is_longer_than_the_way_out_takes_goes_up(kernel):
    frame = udp("10.0.0.1", "10.0.0.2", 80, 81, bytes(30))
    before = read_headers(frame)
    key = kernel.put(before, before, longest=len(frame))
    bpf.test_run(kernel.program, frame)
    bpf.test_run(kernel.program, udp("10.0.0.1", "10.0.0.2", 80, 81, bytes(31)))
    assert kernel.carried(key) == 1


def test_a_flood_of_misses_ends_at_the_ports_budget(kernel):
    port = LOOPBACK.to_bytes(4, "little")
    kernel.ports.put(port, PORT.pack(3, 5, 0, 0, 0))
    verdicts = [bpf.test_run(kernel.program, udp("10.0.0.1", "10.0.0.2", 80, 81)).verdict for _ in range(9)]
    assert verdicts[:5] == [REDIRECTED] * 5
    dropped = struct.unpack_from("=Q", kernel.ports.get(port), PORT.dropped)[0]
    assert dropped == verdicts.count(2)


OVN_OPTION = (0x0102, 0x80, b"\0\x07\0\x09")
ENDS = {4: (0xC0000201, 0xC0000202), 6: (0xFD << 120 | 1, 0xFD << 120 | 2)}
ENVELOPES = {f"{kind.value}{family}": (kind, family) for kind in (Kind.GENEVE, Kind.VXLAN) for family in ENDS}


def into_tunnel(envelope, key=5, csum=False, **config):
    """The operation that sends to the other host."""
    kind, family = ENVELOPES[envelope]
    own, other = ENDS[family]
    port = BridgePort(9, "tun", kind, tunnel=TunnelConfig(remote=other, family=family, out_key=None, in_key=None, csum=csum, **config))
    return TunnelOutput(port, other, own, family, key, (OVN_OPTION,))


def sent_by(op, headers):
    return leaving(op, headers, packed(op.local, op.family))


def received_by(op, tos=0):
    """The tunnel as the other host sees it."""
    return arriving(Arrival(None, op.port, None, header_of(op), op.local, op.remote, op.family, tos))


def wrapped(op, frame):
    """A frame of the underlay around the datagram that Python sends; its Ethernet addresses are for the kernel to know."""
    (datagram,) = datagrams(op, [frame])
    transport = struct.pack(">HHHH", datagram.source, datagram.port, 8 + len(datagram.payload), 0) + datagram.payload
    if op.family == 6:
        header = struct.pack(">IHBB", 6 << 28 | datagram.tos << 20, len(transport), 17, datagram.ttl)
        return bytes(12) + b"\x86\xdd" + header + packed(op.local, 6) + packed(op.remote, 6) + transport
    fragment = 0 if datagram.may_fragment else DO_NOT_FRAGMENT
    return bytes(12) + b"\x08\0" + ipv4.build(ipv4.Ipv4(op.local, op.remote, 17, transport, datagram.ttl, datagram.tos, fragment=fragment))


TUNNELS = {"usual": {}, "inherits": {"tos": None, "ttl": None}, "marked": {"tos": 0x28, "ttl": 9, "may_fragment": True, "port": 4000}}


@pytest.mark.parametrize("envelope", ENVELOPES)
@pytest.mark.parametrize("config", TUNNELS.values(), ids=TUNNELS)
@pytest.mark.parametrize("kind", plain_frames())
def test_tunnels_are_entered_and_left_as_datagrams_are_made(kernel, kind, config, envelope):
    frame, op, onward = plain_frames()[kind], into_tunnel(envelope, **config), into_tunnel(envelope, key=6)
    before = read_headers(frame)
    for addresses in (before.addresses, before.addresses[::-1]):
        after = before._replace(macs=bytes(range(20, 32)), ttl=before.ttl - 1, addresses=addresses)
        kernel.put(before, after, tunnel=sent_by(op, after))
        outer = wrapped(op, apply(compare(before, after), frame))
        run = bpf.test_run(kernel.program, frame)
        assert (run.verdict, run.frame) == (REDIRECTED, outer)

        for tunnel, expected in ((None, frame), (sent_by(onward, before), wrapped(onward, frame))):
            key = kernel.put(after, before, tunnel=tunnel, arrival=received_by(op, sent_by(op, after).tos))
            run = bpf.test_run(kernel.arrivals, outer)
            assert (run.verdict, run.frame, kernel.carried(key)) == (REDIRECTED, expected, 1)


def test_checksums_over_ipv6_are_left_to_the_daemon():
    assert sent_by(into_tunnel("geneve6", csum=None), read_headers(plain_frames()["tcp"])) is None


@pytest.mark.parametrize("envelope", ENVELOPES)
def test_only_the_very_same_tunnel_has_the_entry(kernel, envelope):
    frame, op = plain_frames()["tcp"], into_tunnel(envelope)
    headers, outer = read_headers(frame), wrapped(op, frame)
    key = kernel.put(headers, headers, arrival=received_by(op))
    carried = 0
    for bit in range(12 * 8, (len(outer) - len(frame)) * 8):
        other = bytearray(outer)
        other[bit // 8] ^= 0x80 >> bit % 8
        same = bit in UNREAD[op.family]
        verdict = bpf.test_run(kernel.arrivals, bytes(other)).verdict
        assert verdict == (REDIRECTED if same else NEXT), f"bit {bit} of byte {bit // 8}"
        carried += same
        assert kernel.carried(key) == carried


UNREAD = {
    4: {*range(16 * 8, 20 * 8 + 2), *range(22 * 8, 23 * 8), *range(24 * 8, 26 * 8), *range(34 * 8, 36 * 8), *range(38 * 8, 42 * 8)},
    6: {*range(15 * 8 + 4, 20 * 8), *range(21 * 8, 22 * 8), *range(54 * 8, 56 * 8), *range(58 * 8, 62 * 8)},
}
"""Outside, lengths, identification, DF, flow label, time to live, checksums and the source port decide nothing."""
