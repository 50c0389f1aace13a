"""The stream between two gateways, over a link that loses, repeats and reorders frames, and with damaged input."""

from collections import deque
from random import Random
from unittest.mock import Mock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.controller.copying import channel, items
from pyovn.controller.copying.channel import WINDOW, Channel, Frame
from pyovn.controller.copying.items import Item, Kind, Outbox
from pyovn.controller.copying.originals import POLL_S, Changes, Originals
from pyovn.controller.copying.receiver import Receiver
from pyovn.controller.copying.sender import Sender
from pyovn.controller.copying.table import Polled, Scanned, Writes
from pyovn.controller.copying.zones import Role, Zone
from pyovn.packet import connection_record
from pyovn.packet.connection_record import Change, Ends, Events, Fields, Found, Progress, TableUsage
from tests.histories.seeds import seeds

ZONE_ID = b"12345678"
STANDBY = Zone(ZONE_ID, "r1_snat", 7, None, Role(("active", "self"), source="active"))
FRAME_OF_26_3_12 = bytes.fromhex(
    "0a00000000010a000000000288b6 01 01 0000000000000005 0000000000000006 0000000000000002 0000000000000003 000a"
    "01 3132333435363738 00"
)


def record(port, zone=7):
    client, server = bytes(12) + b"\x0a\0\0\2", bytes(12) + b"\xc0\0\2\1"
    original = Ends(client, server, port, 80, 6, 4, zone)
    return connection_record.build(Fields(original, Ends(server, client, 80, port, 6, 4, zone), bytes(16), bytes(4)))


class End:
    def __init__(self, session, now):
        self.channel = Channel(session, now)
        self.unsent = deque(b"%d:%d" % (session, number) for number in range(200))
        self.received = []

    def frames(self, now):
        return list(self.channel.frames(lambda: self.unsent.popleft() if self.unsent else b"", now, can_take_more=True))

    def receive(self, frame, now):
        generation = self.channel.generation
        payload = self.channel.receive(channel.parse(channel.build(frame)), now)
        if generation != self.channel.generation:
            self.received = []
        if payload:
            self.received.append(payload)


@pytest.mark.parametrize("seed", seeds(20))
def test_payloads_arrive_once_and_in_order_through_losses_and_a_restart(seed):
    random = Random(seed)
    ends = [End(1, 0), End(2, 0)]
    in_flight = []
    restarts_at = random.randrange(100)
    for step in range(6000):
        now = step / 20
        if step == restarts_at:
            ends[0] = End(3, now)
        for number, end in enumerate(ends):
            for frame in end.frames(now):
                copies = random.choice((0, 1, 1, 1, 1, 1, 1, 2))
                in_flight += [(step + random.choice((1, 1, 1, 1, 1, 3, 40)), 1 - number, frame)] * copies
        for _, number, frame in [each for each in in_flight if each[0] <= step]:
            ends[number].receive(frame, now)
        in_flight = [each for each in in_flight if each[0] > step]

    assert ends[1].received == [b"3:%d" % number for number in range(200)]
    numbers = [int(payload.partition(b":")[2]) for payload in ends[0].received]
    assert numbers == list(range(200 - len(numbers), 200))
    assert not any(frame.payload for end in ends for frame in end.frames(1e6))


def test_sender_stops_at_the_window_while_the_receiver_is_busy():
    sender, receiver = End(1, 0), End(2, 0)
    receiver.unsent.clear()
    for _ in range(5):
        for frame in sender.frames(0):
            receiver.receive(frame, 0)
        for frame in receiver.channel.frames(bytes, 0, can_take_more=False):
            sender.receive(frame, 0)
    assert len(receiver.received) == WINDOW
    assert sender.channel.has_stalled(channel.STALL_S)


def test_stream_that_one_stray_frame_has_cut_off_is_given_up():
    ends = [End(1, 0), End(2, 0)]

    def run(start_s, seconds):
        for now in range(start_s, start_s + seconds):
            for sender, receiver in (ends, ends[::-1]):
                for frame in sender.frames(now):
                    receiver.receive(frame, now)

    run(0, 100)
    assert not any(end.channel.has_stalled(100) for end in ends)
    ends[0].receive(Frame(False, 2**62, 1, 0, 0), 100)
    run(100, 30)
    assert all(end.channel.has_stalled(130) for end in ends)


def test_greeting_shares_no_payload_with_items_that_the_first_release_needs():
    outbox = Outbox()
    sent = [Item(Kind.HELLO, ZONE_ID, []), Item(Kind.SUBSCRIBE, ZONE_ID, []), Item(Kind.MISSING, ZONE_ID, [], 70_000)]
    for item in sent:
        outbox.append(item)
    assert [items.parse(outbox.next_payload()) for _ in range(2)] == [sent[:1], sent[1:]]
    assert outbox.backlog == 0


def test_frame_of_the_first_release_is_still_sent_and_understood():
    outbox = Outbox()
    outbox.append(Item(Kind.SUBSCRIBE, ZONE_ID))
    frame = Frame(True, 5, 6, 2, 3, outbox.next_payload())
    assert channel.build(frame) == FRAME_OF_26_3_12
    assert channel.parse(FRAME_OF_26_3_12 + bytes(9)) == frame
    assert channel.parse(FRAME_OF_26_3_12[:14] + b"\2" + FRAME_OF_26_3_12[15:]) is None


def test_long_item_is_split_into_frames_and_gets_the_receivers_zone():
    outbox = Outbox()
    outbox.append(Item(Kind.ADD, ZONE_ID, [record(port, zone=300) for port in range(1, 100)]))
    arrived = []
    while payload := outbox.next_payload():
        assert len(payload) <= channel.MAX_PAYLOAD
        arrived += [connection_record.with_zone(each, 7) for item in items.parse(payload) for each in item.records]
    assert arrived == [record(port) for port in range(1, 100)]


def valid_frame():
    outbox = Outbox()
    for item in (Item(Kind.BEGIN, ZONE_ID), Item(Kind.ADD, ZONE_ID, [record(1), record(2)]), Item(Kind.END, ZONE_ID)):
        outbox.append(item)
    return channel.build(Frame(False, 5, 6, 0, 0, outbox.next_payload()))


@given(
    st.lists(st.tuples(st.integers(0, len(valid_frame()) - 1), st.integers(0, 255)), max_size=6), st.integers(0, 300)
)
def test_damaged_frame_writes_only_valid_records_into_its_own_zone(damages, cut):
    data = bytearray(valid_frame())
    for at, byte in damages:
        data[at] = byte
    frame = channel.parse(bytes(data[: len(data) - cut * (cut % 3 == 0)]))
    writes = Writes()
    receiver = Receiver(writes, Writes(), lambda peer, item: None)
    receiver.follow(STANDBY, 0)
    sender = Sender(Originals(), lambda peer, item: None)
    for item in (frame and items.parse(frame.payload)) or ():
        receiver.receive("active", item)
        sender.receive("active", item)
    while write := writes.take():
        assert all(connection_record.is_valid(each) and connection_record.zone_of(each) == 7 for each in write.records)


def test_only_the_active_gateway_of_a_zone_can_add_to_it():
    writes = Writes()
    receiver = Receiver(writes, Writes(), lambda peer, item: None)
    receiver.follow(STANDBY, 0)
    portable = [connection_record.without_zone(record(1))]
    receiver.receive("another gateway", Item(Kind.ADD, ZONE_ID, portable))
    receiver.receive("active", Item(Kind.ADD, b"87654321", portable))
    assert writes.take() is None
    receiver.receive("active", Item(Kind.ADD, ZONE_ID, portable))
    assert writes.take().records == [record(1)]


def test_scan_finds_what_no_event_has_told_and_keeps_what_a_look_up_has_found_meanwhile():
    kept, gone, replaced, confirmed, new, young = map(record, range(1, 7))
    replacement = replaced[:-1] + b"\1"
    originals = Originals()
    originals.add(7, [kept, gone, replaced, confirmed])
    table = Mock()
    assert originals.scan(table, 0)
    originals.note_scan(Scanned([kept, replacement], 2, is_last=False), 0, cost_s=0)

    events = Events(list(map(connection_record.key_of, (confirmed, young))), (False, False))
    originals.note_poll(Polled(events, has_more=False, usage=TableUsage()), 0)
    for now, found in ((0, confirmed), (POLL_S, young)):
        originals.note_poll(Polled(Events(), has_more=False, usage=TableUsage()), now)
        assert originals.follow_events(table, now)
        originals.note_lookup([Found(found, Progress.LASTING)], now)

    originals.note_scan(Scanned([new], 1, is_last=True), POLL_S, cost_s=0)
    assert originals.take_changes() == {7: Changes(ended=[replaced, gone], begun=[replacement, young, new])}
    assert set(originals.lasting[7].values()) == {kept, replacement, confirmed, young, new}


def active_sender(sent):
    originals = Originals()
    originals.lasting[7] = {connection_record.key_of(record(1)): record(1)}
    sender = Sender(originals, lambda peer, item: sent.append((peer, item.kind)))
    sender.activate(Zone(ZONE_ID, "r1_snat", 7, None, Role(("self", "member"), is_active=True)))
    return sender


def test_only_a_member_of_the_routers_group_gets_its_connections():
    sent = []
    sender = active_sender(sent)
    for peer in ("member", "stranger"):
        sender.receive(peer, Item(Kind.SUBSCRIBE, ZONE_ID))
        sender.send_snapshot(peer)
    sender.publish(7, Changes(ended=[record(1)]))
    assert sent == [("member", kind) for kind in (Kind.BEGIN, Kind.ADD, Kind.END, Kind.REMOVE)]


def test_repeated_subscriptions_get_one_snapshot():
    sent = []
    sender = active_sender(sent)
    for kind in (Kind.UNSUBSCRIBE, Kind.SUBSCRIBE, Kind.SUBSCRIBE) * 40:
        sender.receive("member", Item(kind, ZONE_ID))
    assert sent == []
    assert [sender.send_snapshot("member") for _ in range(2)] == [True, False]


def test_queued_writes_of_a_zone_do_not_reach_the_next_user_of_its_number():
    writes = Writes()
    writes.append(Change.ADD, [record(1), record(2, zone=8)], 600)
    writes.drop_zone(7)
    writes.append(Change.ADD, [record(3)], 600)
    assert writes.take().records == [record(2, zone=8), record(3)]
