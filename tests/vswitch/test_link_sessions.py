"""`LinkSessions` as another process runs it: timeouts wait for the main loop, and the sessions can move between
processes.
"""

import os
import pickle
import socket

import pytest

from pyovn.packet import bfd
from pyovn.runtime.process.child_channel import ChildChannel
from pyovn.vswitch.lacp.aggregator import LacpConfig, LinkConfig
from pyovn.vswitch.model.bfd_monitor import Config
from pyovn.vswitch.model.link_sessions import EndBfd, LinkSessions, Received, SetBfd, SetLacp


def end(number):
    sessions = LinkSessions()
    sessions.receive(SetBfd("eth0", 1, Config(), number, "", None, 0), 0.0)
    sessions.receive(
        SetLacp(("br0", "bond"), 2, LacpConfig(number, 1, is_fast=True), {"eth0": LinkConfig(1, 1)}, {"eth0": number}),
        0.0,
    )
    return sessions


def run(one, other, start, stop):
    """Run two ends of a cable, and return the number of frames that the first has sent.

    `other` is None if the cable is cut.
    """
    sent = 0
    for now in (step / 10 for step in range(10 * start, 10 * stop)):
        sent += send(one, other, now)
        if other:
            send(other, one, now)
    return sent


def send(sender, receiver, now):
    sender.tick(now)
    assert sender.due() > now
    frames = sender.take()
    for name, frame in frames if receiver else ():
        receiver.receive(Received(name, receiver.protocol_of(name, frame), frame), now)
    return len(frames)


def working(sessions):
    return sessions.bfd["eth0"].session.state == bfd.UP, sessions.lacp["br0", "bond"].aggregator.may_enable("eth0")


def test_timeouts_wait_until_all_frames_before_their_deadline_were_heard():
    one = end(1)
    run(one, end(2), 0, 5)
    one.note_heard(5.0)
    assert run(one, None, 5, 15) >= 20
    assert working(one) == (True, True) and one.has_overdue_timeouts
    one.note_heard(15.0)
    run(one, None, 15, 16)
    assert working(one) == (False, False) and not one.has_overdue_timeouts


def test_sessions_resume_from_an_old_copy_and_still_time_out():
    one = end(1)
    other = end(2)
    copy = end(1)
    run(one, other, 0, 5)
    for state in pickle.loads(pickle.dumps([*one.bfd.values(), *one.lacp.values()])):
        assert copy.is_current(state)
        copy.adopt(state, is_copy=True)
    run(one, other, 5, 60)
    copy.resume(60.0)
    other.transitions.clear()
    run(copy, other, 60, 70)
    assert working(copy) == working(other) == (True, True) and not other.transitions and not copy.transitions
    run(copy, None, 70, 75)
    assert working(copy) == (False, False)


def test_channel_passes_long_messages_and_descriptors_without_blocking():
    sender, receiver = map(ChildChannel, socket.socketpair())
    reading, writing = os.pipe()
    sender.send(bytes(2_000_000))
    sender.send("pipe", writing)
    received = []
    while len(received) < 2:
        sender.flush()
        received += receiver.receive()
    os.write(receiver.descriptors[0], b"x")
    assert received == [bytes(2_000_000), "pipe"] and os.read(reading, 1) == b"x"
    sender.close()
    with pytest.raises(ConnectionError):
        receiver.receive()
    receiver.close()
    assert os.read(reading, 1) == b""
    os.close(reading)


def test_session_at_rest_builds_and_parses_no_frames_but_follows_new_settings(monkeypatch):
    one = end(1)
    other = end(2)
    run(one, other, 0, 5)
    with monkeypatch.context() as patch:
        patch.setattr(bfd, "build", None)
        patch.setattr(bfd, "parse", None)
        run(one, other, 5, 15)
    assert one.bfd["eth0"].session.state == bfd.UP
    one.receive(SetBfd("eth0", 2, Config(remote_dst_mac=7), 3, "", None, 0), 15.0)
    assert one.protocol_of("eth0", other.bfd["eth0"].last_sent[1]) == ""
    one.tick(16.0)
    assert [frame[6:12] for _, frame in one.take() if frame[12:14] == b"\x08\0"] == [(3).to_bytes(6)]


@pytest.mark.parametrize(
    ("count", "min_rx_us", "expected_s"), [(1, 1_000_000, 0.00005), (2000, 1_000_000, 0.005), (2000, 10_000, 0.0005)]
)
def test_frames_may_wait_only_with_many_sessions_and_for_a_small_share_of_an_interval(count, min_rx_us, expected_s):
    sessions = LinkSessions()
    for number in range(count):
        sessions.receive(SetBfd(f"t{number}", 1, Config(min_rx_us=min_rx_us), 1, "", None, 0), 0.0)
    assert sessions.slack_s() == pytest.approx(expected_s)


def test_ended_sessions_leave_no_timers_while_another_process_runs_the_others():
    sessions = end(1)
    for number in range(100):
        sessions.receive(SetBfd(f"tunnel{number}", 1, Config(), 1, "", None, 0), number)
        sessions.receive(EndBfd(f"tunnel{number}"), number)
    assert len(sessions._queue) <= 2
    sessions.tick(100.0)
    assert "eth0" in dict(sessions.take())
