"""Traffic with a rate limit or a logged ACL uses the exact-match cache, and gets the same results as from the
megaflows.
"""

from random import Random

import pytest

from pyovn.openflow.message import Band, MeterCommand, MeterFlag, MeterMod
from pyovn.vswitch.datapath.python import forward
from pyovn.vswitch.effects import OffloadedFrame
from tests.packet.offloaded_frames import unfinished
from tests.vswitch.board import make_board, tcp, udp
from tests.vswitch.datapath.python.twin_switches import ACK, PORTS, counters, make_pair

LOG = "controller(userdata=01,meter_id=2)"
PIPELINES = {
    "rate limit": ("meter:1,ct(commit,zone=1,table=1)", "2"),
    "log": ("ct(commit,zone=1,table=1)", f"{LOG},2"),
    "both": ("meter:1,ct(commit,zone=1,table=1)", f"dec_ttl,{LOG},2"),
    "after a VLAN tag": ("mod_vlan_vid:7,ct(commit,zone=1,table=1)", f"meter:1,strip_vlan,{LOG},2"),
    "one meter twice": ("meter:1,ct(commit,zone=1,table=1)", "meter:1,2"),
    "rate limit in a clone": ("clone(resubmit(,1)),2", "meter:1,ct(commit,zone=1,table=2)", "drop"),
}


def random_meter(random: Random, command: MeterCommand, meter_id: int) -> MeterMod:
    unit = random.choice((MeterFlag.PKTPS, MeterFlag.KBPS))
    return MeterMod(command, meter_id, unit | MeterFlag.BURST, (Band(random.choice((5, 50)), random.choice((2, 30))),))


def meter_counters(board) -> list[tuple[int, ...]]:
    bridge = board.switch.ofproto.bridges["br0"]
    return [
        (meter.packets, meter.bytes, bucket.packets, bucket.bytes)
        for meter in bridge.meters.values()
        for bucket in meter.buckets
    ]


def random_burst(random: Random) -> list[bytes | OffloadedFrame]:
    ends = "10.0.0.1", "10.0.0.2", random.randrange(1000, 1004), 80
    segmented = OffloadedFrame(*unfinished(4, 6, bytes(300), 100))
    frame = random.choice((udp(*ends, bytes(8)), udp(*ends, bytes(200)), tcp(*ends, ACK), segmented))
    return [frame] * random.randrange(1, 8)


@pytest.mark.sampled
@pytest.mark.parametrize("pipeline", PIPELINES)
@pytest.mark.parametrize("seed", range(3))
def test_cache_gives_the_same_frames_packet_ins_and_meter_counters_as_the_megaflows(pipeline, seed):
    random = Random(seed)
    pair = make_pair()
    meters = [random_meter(random, MeterCommand.ADD, meter_id) for meter_id in (1, 2)]
    for board in pair:
        assert board.ask(*meters) == []
        board.add(*(f"table={table},ip actions={actions}" for table, actions in enumerate(PIPELINES[pipeline])))
    for _ in range(100):
        frames = random_burst(random)
        pause = random.choice((0, 0, 0.125, 1))
        results = []
        changes = [random_meter(random, MeterCommand.MODIFY, random.choice((1, 2)))] * (random.random() < 0.05)
        for board in pair:
            board.now += pause
            for frame in frames[board.switch.receive_alike("p1", frames, board.now) :]:
                board.switch.receive("p1", frame, board.now)
            results.append((board.settle(), board.switch.packet_ins, meter_counters(board)))
            board.ask(*changes)
        assert results[0] == results[1]
    assert counters(pair[0]) == counters(pair[1])


def test_only_logged_packets_go_through_the_megaflows(monkeypatch):
    board = make_board(*PORTS)
    slow = []
    by_megaflows = forward._by_megaflows
    board.ask(
        MeterMod(MeterCommand.ADD, 1, MeterFlag.PKTPS, (Band(1000),)),
        MeterMod(MeterCommand.ADD, 2, MeterFlag.PKTPS, (Band(5),)),
    )
    board.add(f"ip actions=meter:1,{LOG},2")
    monkeypatch.setattr(forward, "_by_megaflows", lambda *arguments: (slow.append(arguments), by_megaflows(*arguments)))
    sent = [board.send("p1", udp("10.0.0.1", "10.0.0.2", 1000, 80)) for _ in range(100)]
    assert all(sent) and len(slow) == board.switch.packet_ins == 5
