"""Tests in simulated time that the slow path's scheduler shares the time of ovs-vswitchd fairly between busy ports."""

from __future__ import annotations

import os
import select
import socket
import time
from contextlib import ExitStack, closing

import pytest

from pyovn.runtime.io.loop import Loop
from pyovn.runtime.linux.netdev import packet_age
from pyovn.vswitch.host import rx
from pyovn.vswitch.host.devices import BATCH
from pyovn.vswitch.host.rx import HOLD_S, MAX_LATE, TIDY_S, URGENT, Intake
from tests.vswitch.board import make_board, parse_rule, tcp
from tests.waiting import eventually

FRAME_S = {"scanner": 0.002, "stream": 0.00001, "other": 0.0001}
"""The simulated processing time of one frame from each port."""


class Sender:
    """A device that is always readable."""

    def __init__(self):
        self._descriptor = os.eventfd(1)
        self._frames = [tcp("10.0.0.1", "10.0.0.2", 1000, 80, 0x10)] * BATCH

    def fileno(self):
        return self._descriptor

    def read(self):
        return self._frames

    def dropped(self):
        return 0

    def close(self):
        os.close(self._descriptor)


def test_busy_ports_get_equal_time_and_a_single_busy_port_gets_all_of_it():
    board = make_board(*FRAME_S, "target")
    board.ask(parse_rule("actions=output:4"))
    ports = {name: board.switch.ofproto.ingress_ports[name].port for name in FRAME_S}
    with ExitStack() as stack:
        loop = stack.enter_context(closing(Loop()))
        loop.clock = lambda: board.now + sum(port.rx_packets * FRAME_S[name] for name, port in ports.items())
        intake = stack.enter_context(closing(Intake(loop, board.switch, board.switch.take)))
        senders = {name: stack.enter_context(closing(Sender())) for name in FRAME_S}

        def shares():
            """Run the scheduler for 0.5 s, and return each port's share of that time.

            Each loop iteration also costs a little time.
            """
            before = {name: port.rx_packets for name, port in ports.items()}
            began = loop.now()
            while loop.now() < began + 0.5:
                board.now += 0.00001
                loop.run(lambda: True)
                intake.turn(loop.now())
                board.switch.tick(loop.now())
            return [
                (port.rx_packets - before[name]) * FRAME_S[name] / (loop.now() - began) for name, port in ports.items()
            ]

        # A port that starts sending later gets no credit for its idle time.
        for name, expected in (("scanner", [1, 0, 0]), ("stream", [1 / 2, 1 / 2, 0]), ("other", [1 / 3] * 3)):
            intake.add(senders[name], name)
            assert shares() == pytest.approx(expected, abs=0.03)
        intake.remove(senders["stream"])
        intake.remove(senders["other"])
        assert shares() == pytest.approx([1, 0, 0], abs=0.03)


class Backlog(Sender):
    """A socket with `count` frames that all arrived at the same time."""

    def __init__(self, count):
        super().__init__()
        self.left = count

    def read(self):
        count = min(self.left, BATCH)
        self.left -= count
        if count and not self.left:
            os.eventfd_read(self._descriptor)
        return self._frames[:count]


@pytest.mark.parametrize(
    ("count", "age_s", "frame_s", "forwarded"),
    [(20_000, 0.0, 0.001, 500 + MAX_LATE), (2000, 0.0, 0.00001, 2000), (MAX_LATE, 3.0, 0.001, MAX_LATE)],
    ids=["flood of expensive frames", "burst of cheap frames", "pause of the daemon"],
)
def test_received_frames_are_dropped_only_if_the_backlog_is_both_long_and_old(
    monkeypatch, count, age_s, frame_s, forwarded
):
    board = make_board("p1", "p2")
    board.ask(parse_rule("actions=output:2"))
    port = board.switch.ofproto.ingress_ports["p1"].port
    with (
        closing(Loop()) as loop,
        closing(Intake(loop, board.switch, board.switch.take)) as intake,
        closing(Backlog(count)) as source,
    ):
        loop.clock = lambda: board.now + port.rx_packets * frame_s
        arrived = loop.now() - age_s
        monkeypatch.setattr(rx, "packet_age", lambda descriptor: loop.now() - arrived)
        intake.add(source, "p1")
        while port.rx_packets + port.rx_dropped < count and loop.now() < arrived + 5:
            board.now += 0.0001
            loop.run(lambda: True)
            intake.turn(loop.now())
            board.switch.tick(loop.now())
    assert port.rx_packets == pytest.approx(forwarded, abs=BATCH)
    assert port.rx_dropped == board.switch.ofproto.lost == count - port.rx_packets


@pytest.mark.parametrize("drop_s", [0.0, 0.00001], ids=["dropping is free", "dropping takes many slices"])
def test_backlog_of_slow_to_process_frames_is_drained_within_seconds(monkeypatch, drop_s):
    """A frame can take over 10 ms, such as an ARP packet that changes a MAC binding and so causes revalidation."""
    board = make_board("p1", "p2")
    board.ask(parse_rule("actions=output:2"))
    port = board.switch.ofproto.ingress_ports["p1"].port
    count = 20_000
    with (
        closing(Loop()) as loop,
        closing(Intake(loop, board.switch, board.switch.take)) as intake,
        closing(Backlog(count)) as source,
    ):
        loop.clock = lambda: board.now + port.rx_packets * 0.015 + port.rx_dropped * drop_s
        arrived = loop.now()
        monkeypatch.setattr(rx, "packet_age", lambda descriptor: loop.now() - arrived)
        intake.add(source, "p1")
        while port.rx_packets + port.rx_dropped < count and loop.now() < arrived + 4:
            board.now += 0.0001
            loop.run(lambda: True)
            intake.turn(loop.now())
            board.switch.tick(loop.now())
    assert port.rx_packets + port.rx_dropped == count


def test_a_socket_reports_the_age_of_its_last_packet():
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.bind(("127.0.0.1", 0))
        assert packet_age(sock.fileno()) == 0

        def is_stamped_on_arrival():
            """Whether a new packet has an arrival timestamp.

            Timestamping starts only shortly after the first `packet_age` call.
            """
            began = time.time()
            sock.sendto(b"", sock.getsockname())
            select.select([sock], [], [], 30)
            time.sleep(0.01)
            sock.recv(1)
            return 0.01 <= packet_age(sock.fileno()) <= time.time() - began + 0.001

        assert eventually(is_stamped_on_arrival)


class Host:
    """An `Intake` (the slow path's scheduler) whose upcalls are plain labels, each of which takes one millisecond to
    serve.
    """

    def __init__(self, stack):
        self.board = make_board("p1")
        self.served = []
        self.loop = stack.enter_context(closing(Loop()))
        self.loop.clock = lambda: self.board.now
        self.intake = stack.enter_context(closing(Intake(self.loop, self.board.switch, self.board.switch.take)))

    def put(self, port, destination, count):
        for _ in range(count):
            self.intake.put(port, destination, destination, self._serve)

    def _serve(self, name, now):
        self.served.append(name)
        self.board.now += 0.001

    def serve(self, count):
        self.served.clear()
        while len(self.served) < count:
            self.board.now += 0.0001
            self.intake.turn(self.board.now)
        return self.served[:count]


@pytest.fixture
def host():
    with ExitStack() as stack:
        yield Host(stack)


def test_destinations_behind_one_port_are_served_round_robin(host):
    host.put(1, "flooded", 200)
    host.serve(20)
    host.put(1, "quiet", 3)
    assert host.serve(6).count("quiet") == 3


def test_many_destinations_do_not_increase_the_share_of_a_port(host):
    for destination in range(200):
        host.put(1, destination, 1)
    host.put(2, "other", 200)
    assert host.serve(100).count("other") == pytest.approx(50, abs=2)


def test_link_protocols_have_priority_but_do_not_starve_ports(host):
    for port in range(50):
        host.put(port, "flood", 100)
    host.serve(20)
    host.put(URGENT, "bfd", 1000)
    served = host.serve(200)
    assert served[0] == "bfd"
    assert 30 < served.count("bfd") < 170


@pytest.mark.parametrize("turn_s", [0.0002, 0.002, 0.008])
def test_openflow_sessions_get_half_of_the_time_during_a_flood(host, turn_s):
    host.put(1, "flood", 1000)
    host.board.switch.due = lambda: 0.0
    while host.board.now < 1:
        host.intake.turn(host.board.now)
        host.board.now += turn_s
    assert len(host.served) == pytest.approx(500, abs=25)


def test_bfd_upcall_is_served_even_while_openflow_sessions_have_their_time_share(host):
    host.put(1, "flood", 1000)
    host.board.switch.due = lambda: 0.0
    host.serve(20)
    host.served.clear()
    host.put(URGENT, "bfd", 1)
    host.intake.turn(host.board.now)
    assert host.served == ["bfd"]


def test_receive_hold_calls_its_release_callback_after_the_hold_time(host):
    released = []
    host.intake.hold(lambda: released.append(True))
    host.intake.turn(HOLD_S / 2)
    assert (released, host.intake.due()) == ([], HOLD_S)
    host.intake.turn(HOLD_S)
    assert released == [True]


def test_queues_of_ports_without_upcalls_are_freed(host):
    for port in range(100):
        host.put(port, "once", 1)
    host.serve(100)
    host.put(7, "flood", 1000)
    host.board.now += TIDY_S
    host.serve(1)
    assert list(host.intake._upcalls) == [7]


def catch_up(host, each_turn=bool):
    """Run the scheduler until it has caught up."""
    for turn, _ in enumerate(host.intake.catch_up()):
        assert turn < 10_000
        each_turn()
        host.board.now += 0.0001
        host.loop.run(lambda: True)
        host.board.switch.tick(host.board.now)
        host.intake.turn(host.board.now)


def test_catching_up_waits_for_earlier_upcalls_but_not_for_the_end_of_a_flood(host):
    for number in range(100):
        host.intake.put(1, number % 3, f"early {number}", host._serve)
    catch_up(host, lambda: host.put(1, "flood", 50))
    assert sum(name.startswith("early") for name in host.served) == 100
    assert host.intake.backlog(1, "flood")[1] > 0


def test_catching_up_waits_for_packets_in_the_kernel_and_for_their_upcalls(host):
    """As on the kernel module, a source's packets pass a second queue."""
    with closing(Backlog(5 * BATCH)) as source:
        host.intake.add(source, serve=lambda frame, now: host.put(1, "waiting", 1))
        catch_up(host)
    assert len(host.served) == 5 * BATCH


def test_catching_up_ends_although_a_socket_is_never_empty(host):
    with closing(Sender()) as source:
        host.intake.add(source, serve=host._serve)
        catch_up(host)
    assert len(host.served) >= rx.MAX_CATCH_UP_READS * BATCH
