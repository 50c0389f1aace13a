"""Tests how a command chooses among the listed members of a database cluster, and how it keeps its connection."""

import json
import socket
import threading
from contextlib import ExitStack, closing, nullcontext, suppress

import pytest

from pyovn.cli.client import Target, Unreachable
from pyovn.command_io import ctl_client

LEADER = (True, True)
FOLLOWER = (False, True)
CUT_OFF = (False, False)
HUNG = None


def serve(listener, state, delay_s):
    with suppress(OSError):
        while True:
            answer(listener.accept()[0], state, delay_s)


def answer(peer, state, delay_s):
    """Answer each request with the server's row in `_Server`.

    Close the connection after a request with the parameter `last`.
    """
    with peer, suppress(OSError):
        while text := peer.recv(4096):
            threading.Event().wait(delay_s)
            request, row = json.loads(text), state and {"leader": state[0], "connected": state[1], "model": "clustered"}
            peer.sendall(
                json.dumps({"id": request["id"], "result": [{"rows": [row]}], "error": None}).encode() if row else b""
            )
            if "last" in request["params"]:
                return


@pytest.fixture
def members(monkeypatch):
    """A function that starts a server on loopback for each state, and returns their remotes."""
    for name, seconds in (("RETRY_S", 0.01), ("CONTACT_S", 0.1), ("LEADER_WAIT_S", 1)):
        monkeypatch.setattr(ctl_client, name, seconds)

    def start(*states, delay_s=0):
        listeners = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in states]
        for listener, state in zip(listeners, states):
            stack.callback(listener.shutdown, socket.SHUT_RDWR)
            if state is not HUNG:
                threading.Thread(target=serve, args=(listener, state, delay_s), daemon=True).start()
        return [f"tcp:127.0.0.1:{listener.getsockname()[1]}" for listener in listeners]

    with ExitStack() as stack:
        yield start


def is_leader(remotes, **options):
    with closing(ctl_client.reach(Target(remotes, "OVN_Northbound", shuffle=False, **options))) as client:
        return client.call("transact", [])[0]["rows"][0]["leader"]


def test_hung_member_is_skipped(members):
    assert is_leader(",".join(members(HUNG, FOLLOWER, LEADER)))


def test_slow_leader_is_reached_in_a_later_round(members):
    assert is_leader(",".join(members(FOLLOWER, LEADER, delay_s=0.15)))


def test_command_fails_if_no_member_ever_answers(members, monkeypatch):
    monkeypatch.setattr(ctl_client, "MAX_CONTACT_S", 0.2)
    with pytest.raises(Unreachable, match="timed out"):
        is_leader(",".join(members(HUNG, HUNG)))


def test_spaces_after_commas_are_ignored(members):
    assert is_leader(", ".join(members(FOLLOWER, LEADER)))


@pytest.mark.parametrize(
    ("states", "reason"),
    [
        ((CUT_OFF, HUNG), "cut off from its cluster"),
        ((FOLLOWER, FOLLOWER), "--no-leader-only"),
        ((HUNG, HUNG), "timed out"),
    ],
)
def test_analysis_gives_up_without_a_leader_and_says_why(members, states, reason):
    with pytest.raises(Unreachable, match=reason):
        is_leader(",".join(members(*states)), must_be_current=True)


@pytest.mark.parametrize(("method", "is_reopened"), [("transact", True), ("monitor", False), ("lock", False)])
def test_connection_that_was_closed_while_idle_is_reopened_unless_it_had_state(
    members, monkeypatch, method, is_reopened
):
    monkeypatch.setattr(ctl_client, "IDLE_S", 0)
    with closing(ctl_client.reach(Target(*members(LEADER), "OVN_Northbound"))) as client:
        client.call(method, ["last"])
        with nullcontext() if is_reopened else pytest.raises(Unreachable):
            assert client.call("transact", [])


@pytest.mark.parametrize(("later", "reason"), [(CUT_OFF, "cut off from its cluster"), ((), "timed out")])
def test_waiting_analysis_notices_a_server_that_is_cut_off_or_hangs(members, monkeypatch, later, reason):
    state = list(LEADER)
    monkeypatch.setattr(ctl_client, "IDLE_S", 0)
    with closing(ctl_client.reach(Target(*members(state), "OVN_Northbound", must_be_current=True))) as client:
        assert client.wait(0) == []
        state[:] = later
        monkeypatch.setattr(ctl_client, "MAX_CONTACT_S", 64 if later else 0.1)
        with pytest.raises(Unreachable, match=reason):
            client.wait(0)
