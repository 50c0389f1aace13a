"""Batch forwarding of UDP datagrams must give the same output and counters as forwarding them one by one."""

from random import Random
from struct import pack, unpack_from

import pytest

from pyovn.packet.offload import Offload, completed
from pyovn.vswitch.datapath.python.headers import exact_key
from pyovn.vswitch.effects import Datagram, OffloadedFrame, Udp
from pyovn.vswitch.host.tunnel_sockets import joined
from pyovn.vswitch.tunnel.encap import encode_geneve
from tests.packet.offloaded_frames import unfinished as left_to_hardware
from tests.vswitch.board import make_board, parse_rule, udp
from tests.vswitch.conntrack import frames as samples
from tests.vswitch.datapath.python.twin_switches import counters

REMOTE = 0xC0000202


def one_by_one(effects):
    """Split segmented `Udp` effects into single datagrams, as they appear on the wire."""
    for effect in effects:
        if isinstance(effect, Udp) and effect.size:
            payload = effect.payload
            size = effect.size
            yield from (effect._replace(payload=payload[at : at + size], size=0) for at in range(0, len(payload), size))
        else:
            yield effect


def random_burst(random, lengths):
    def mostly(values):
        return random.choices(values, (20, 1))[0]

    return [
        udp("10.0.0.1", "10.0.0.2", 1000, mostly((53, 54)), random.randbytes(mostly(lengths)))
        for _ in range(random.randrange(1, 30))
    ]


@pytest.mark.parametrize(
    "actions", ["dec_ttl,output:{p2}", "mod_vlan_vid:7,mod_nw_dst:10.0.0.9,output:{p2}", "mod_tp_src:7,output:{p3}"]
)
def test_batch_forwarding_gives_the_same_frames_and_counters_as_single_packets(actions):
    random = Random(1)
    together = 0
    warm, cold = pair = [make_board("p1", "p2", ("p3", "geneve", {"remote_ip": "192.0.2.2"})) for _ in range(2)]
    cold.switch.userspace.cache.is_enabled = False
    for board in pair:
        board.ask(parse_rule(f"udp,tp_dst=53 actions={actions.format(**board.numbers())}"))
    for _ in range(30):
        unfinished = random.choice((0.05, 0.95))
        frames = [
            OffloadedFrame(frame, Offload(34, 6)) if random.random() < unfinished else frame
            for frame in random_burst(random, (8, 9))
        ]
        payloads = [encode_geneve(0, (), frame) for frame in random_burst(random, (8, 8))]
        for board in pair:
            done = board.switch.receive_alike("p1", frames, 0)
            together += done
            for frame in frames[done:]:
                board.switch.receive("p1", frame, 0)
            board.switch.receive(None, Datagram(REMOTE, 1, 4, 6081, b"".join(payloads), size=len(payloads[0])), 0)
        expected = cold.switch.take()
        assert list(one_by_one(warm.switch.take())) == expected
        datagrams = [effect for effect in expected if isinstance(effect, Udp)]
        assert list(one_by_one(joined(datagrams))) == datagrams
    assert together > 60 and counters(warm) == counters(cold)
    for name in ("p1", "p2", "p3"):
        ports = [board.switch.ofproto.ingress_ports[name].port for board in pair]
        assert len({(port.rx_packets, port.rx_bytes, port.tx_packets, port.tx_bytes) for port in ports}) == 1


@pytest.mark.parametrize("tag", [b"", b"\x81\x00\x00\x07"])
@pytest.mark.parametrize("family", [4, 6])
def test_frame_with_different_headers_is_not_forwarded_in_the_batch(family, tag):
    board = make_board("p1", "p2")
    frame = samples.udp(family, 1, 2, 1000, 53)
    frame = frame[:12] + tag + frame[12:]
    board.ask(parse_rule("actions=output:2"))
    board.send("p1", frame)
    assert board.switch.receive_alike("p1", [frame, frame], 0) == 2
    for bit in range(8 * len(frame)):
        other = (int.from_bytes(frame) ^ 1 << bit).to_bytes(len(frame))
        assert board.switch.receive_alike("p1", [frame, other], 0) == 1 or exact_key(other) == exact_key(frame)


@pytest.mark.parametrize("family", [4, 6])
@pytest.mark.parametrize("size", [6, 7])
def test_datagram_with_a_bad_checksum_or_length_is_not_forwarded_in_a_tracked_batch(family, size):
    board = make_board("p1", "p2")
    board.add(*(f"{kind} actions=ct(commit,zone=1),output:2" for kind in ("ip", "ipv6")))
    frame, other = (completed(*left_to_hardware(family, 17, bytes([byte]) * size, 0)) for byte in (1, 2))
    for _ in range(2):
        board.send("p1", frame)
    assert board.switch.receive_alike("p1", [frame, other], 0) == 2
    at = len(frame) - size - 4
    for bit in range(8 * (size + 4)):
        damaged = (int.from_bytes(other) ^ 1 << bit).to_bytes(len(other))
        assert board.switch.receive_alike("p1", [frame, damaged], 0) == 1
    # Make the UDP length too large while keeping the checksum sum unchanged.
    length, checksum, word = unpack_from(">HHH", other, at)
    too_long = other[:at] + pack(">HHH", length + 1, checksum, word - 1) + other[at + 6 :]
    assert board.switch.receive_alike("p1", [frame, too_long], 0) == 1


def test_inner_udp_segments_are_not_parsed_as_tunnel_headers():
    board = make_board("p1", ("p2", "geneve", {"remote_ip": "192.0.2.2", "key": "flow"}))
    size = 100
    board.ask(parse_rule("actions=output:{p1}".format(**board.numbers())))
    forged = encode_geneve(9, (), udp("10.0.0.1", "10.0.0.2", 1000, 53))
    for payload, passes in ((bytes(300), True), (bytes(size - 8 - 42) + forged, False)):
        frame, offload = left_to_hardware(4, 17, payload, size)
        board.switch.receive(None, Datagram(REMOTE, 1, 4, 6081, encode_geneve(1, (), frame), size=size), 0)
        assert [sent[1:3] for sent in board.switch.take()] == [(frame, offload)] * passes
