"""OpenFlow sessions close when their bridge is deleted, and a new bridge with the same name accepts connections."""

from __future__ import annotations

import gc
import select
import socket
from contextlib import closing
from functools import partial
from types import SimpleNamespace

import pytest

from pyovn.daemons.real.program import Process
from pyovn.openflow import message as of
from pyovn.openflow.connection import Connection
from pyovn.openflow.message_registry import encode
from pyovn.openflow.versions import OF15
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.network import Network
from pyovn.runtime.io.worker import Worker
from pyovn.vswitch.effects import Connect
from pyovn.vswitch.host.bridge_sessions import Sessions
from pyovn.vswitch.sessions.session import OpenBundle, Session
from tests.vswitch.board import make_board, parse_rule
from tests.vswitch.host.dummy_host import Host
from tests.waiting import PATIENCE_S, eventually


def session(host):
    """Connect to the management socket of br0, and read the header of its OpenFlow hello message."""
    connection = socket.socket(socket.AF_UNIX)
    connection.settimeout(PATIENCE_S)
    connection.connect(str(host.folder / "br0.mgmt"))
    assert connection.recv(4)[1] == 0
    return connection


def test_sessions_are_closed_when_their_bridge_is_deleted(tmp_path):
    host = Host(tmp_path / "a")
    try:
        host.boot()
        host.vsctl("add-br", "br0")
        with session(host) as old:
            host.vsctl("del-br", "br0")
            while old.recv(100):
                pass
        host.vsctl("add-br", "br0")
        session(host).close()
    finally:
        host.end()


def test_passive_controller_socket_offers_the_openflow_versions_of_the_bridge(tmp_path):
    host = Host(tmp_path / "a")
    try:
        host.boot()
        target = f"punix:{host.folder}/br0.controller"
        host.vsctl(
            "add-br", "br0", "--", "set", "bridge", "br0", "protocols=OpenFlow13", "--", "set-controller", "br0", target
        )
        with socket.socket(socket.AF_UNIX) as made:
            made.settimeout(PATIENCE_S)
            made.connect(str(host.folder / "br0.controller"))
            # A hello message whose version bitmap has only wire version 4 (OpenFlow 1.3).
            assert made.recv(100) == bytes.fromhex("04000010000000010001000800000010")
    finally:
        host.end()


@pytest.mark.parametrize(
    "command",
    [
        "add-br ../other/x",
        "add-br br0 -- set-controller br0 punix:../other/x.mgmt",
        "add-br br0 -- set-controller br0 punix:{other}/x.snoop",
        "add-br br0 -- set-controller br0 punix:br0./../../other/x.snoop",
        "set-manager punix:{other}/x.mgmt",
    ],
)
def test_database_values_change_no_file_outside_the_run_directory(tmp_path, command):
    host = Host(tmp_path / "a")
    other = tmp_path / "other"
    other.mkdir()
    (other / "x.mgmt").write_text("kept")
    try:
        host.boot()
        (host.folder / "br0.").mkdir()
        host.appctl("ovsdb-server/add-remote", "db:Open_vSwitch,Open_vSwitch,manager_options", target="ovsdb-server")
        host.vsctl("--no-wait", *command.format(other=other).split())
        host.vsctl("add-br", "br1")
        assert [(path.name, path.is_file()) for path in other.iterdir()] == [("x.mgmt", True)]
    finally:
        host.end()


def test_controller_socket_can_be_in_a_subdirectory_but_not_outside_the_run_directory(tmp_path):
    host = Host(tmp_path / "a")
    other = tmp_path / "other"
    other.mkdir()
    try:
        host.boot()
        (host.folder / "br0.d").mkdir()
        (host.folder / "directory").symlink_to(other)
        (host.folder / "link").symlink_to(other / "c")
        with socket.socket(socket.AF_UNIX) as inside, socket.socket(socket.AF_UNIX) as outside:
            for listener, path in ((inside, host.folder / "br0.d/c"), (outside, other / "c")):
                listener.bind(str(path))
                listener.listen()
            leaving = [f"unix:{host.folder}/{name}" for name in ("directory/c", "link", "br0.d/../../other/c")]
            staying = [f"unix:{host.folder}/br0.d/c", f"punix:{host.folder}/br0.d/listener"]
            host.vsctl("add-br", "br0", "--", "set-controller", "br0", *leaving, *staying)
            assert (host.folder / "br0.d/listener").is_socket()
            inside.settimeout(PATIENCE_S)
            inside.accept()[0].close()
            assert not select.select([outside], [], [], 0)[0]
    finally:
        host.end()


def test_ovs_vsctl_reports_a_bridge_that_the_switch_ignores(tmp_path):
    host = Host(tmp_path / "a")
    try:
        host.boot()
        done = host.run("ovs-vsctl", "--timeout=120", "add-br", "a/b")
        assert done.returncode == 65 and "Error detected while setting up 'a/b'.  See ovs-vswitchd log" in done.stderr
    finally:
        host.end()


def session_objects():
    return sum(isinstance(each, Connection | Session | OpenBundle) for each in gc.get_objects())


@pytest.fixture
def without_collector():
    """Objects in cycles then stay, as they do after `gc.freeze`."""
    gc.collect()
    gc.disable()
    yield
    gc.enable()


@pytest.mark.usefixtures("without_collector")
@pytest.mark.parametrize(
    "ending", ["client closes", "bad message", "bridge is deleted", "controller is removed", "snooper closes"]
)
def test_ended_session_and_its_open_bundle_are_freed_without_the_garbage_collector(tmp_path, ending):
    board = make_board("p1")
    target = f"unix:{tmp_path}/controller"
    with closing(Loop()) as loop, socket.socket(socket.AF_UNIX) as listener:
        process = SimpleNamespace(
            loop=loop, network=Network(loop, str(tmp_path)), paths=SimpleNamespace(rundir=str(tmp_path)), options={}
        )
        process.link = partial(Process.link, process)
        sessions = Sessions(process, board.switch, Worker(loop, bool, has_thread=False))
        sessions.offer("br0")
        before = session_objects()

        def run_until(condition):
            def has_happened():
                # Leave the loop each time, because its variables refer to the last task that it ran.
                loop.run(lambda: True)
                board.switch.tick(board.now)
                return condition()

            eventually(has_happened)

        if ending == "controller is removed":
            listener.bind(f"{tmp_path}/controller")
            listener.listen()
            sessions.connect(Connect("br0", target, 0))
            run_until(lambda: select.select([listener], [], [], 0)[0])
            client = listener.accept()[0]
        else:
            client = socket.socket(socket.AF_UNIX)
            client.connect(f"{tmp_path}/br0.snoop" if ending == "snooper closes" else f"{tmp_path}/br0.mgmt")
        with client:
            client.sendall(
                encode(of.Hello((OF15,)), OF15, 1) + encode(of.BundleAdd(1, parse_rule("actions=1")), OF15, 2)
            )
            if ending == "snooper closes":
                run_until(lambda: session_objects() > before)
            else:
                run_until(lambda: any(each.bundles for each in board.switch.agent.sessions))
            if ending == "bad message":
                client.sendall(bytes(8))
            elif ending == "bridge is deleted":
                sessions.withdraw("br0")
            elif ending == "controller is removed":
                sessions.disconnect("br0", target)
            else:
                client.close()
            run_until(lambda: session_objects() == before)
        sessions.close()
