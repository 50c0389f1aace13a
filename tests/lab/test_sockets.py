"""`Network.sockets`: real sockets for the databases, bridges and daemons of a simulated network."""

from __future__ import annotations

import fcntl
import json
import os
import socket
import stat
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from pyovn.lab import Mistake, Network, load
from pyovn.runtime.io.unixsocket import connect_unix
from tests.waiting import PATIENCE_S, eventually


def connect(remote):
    scheme, _, place = remote.partition(":")
    if scheme == "tcp":
        host, _, port = place.partition(":")
        return socket.create_connection((host, int(port)), PATIENCE_S)
    sock = socket.socket(socket.AF_UNIX)
    sock.settimeout(PATIENCE_S)
    connect_unix(sock, place)
    return sock


def request(method, *params):
    return json.dumps({"method": method, "params": params, "id": 1}).encode()


def call(remote, method, *params):
    """The reply to a request, or None if the server hangs up.

    Like `socat`, this client closes its half after the request.
    """
    with connect(remote) as sock, sock.makefile("rb") as replies:
        try:
            sock.sendall(request(method, *params))
            sock.shutdown(socket.SHUT_WR)
            return json.loads(replies.read() or "null")
        except OSError as error:
            if isinstance(error, TimeoutError):
                raise
            return None


def names_in(remote, database, table):
    reply = call(remote, "transact", database, {"op": "select", "table": table, "where": [], "columns": ["name"]})
    return {row["name"] for row in reply["result"][0]["rows"]}


def run(sockets, host, program, *words):
    command = [Path(sys.executable).with_name(program), *words]
    return subprocess.run(
        command, env=sockets.environment(host), check=True, stdout=subprocess.PIPE, text=True, timeout=PATIENCE_S
    ).stdout


@pytest.mark.parametrize("tcp", [False, True])
def test_each_remote_serves_only_its_own_database(ovn, tcp):
    with ovn.sockets(tcp=tcp) as sockets:
        own = {
            sockets.northbound: "OVN_Northbound",
            sockets.southbound: "OVN_Southbound",
            sockets.hosts["node2"]: "Open_vSwitch",
        }
        for remote, database in own.items():
            assert remote.startswith("tcp:127.0.0.1:" if tcp else "unix:")
            assert call(remote, "list_dbs")["result"] == [database, "_Server"]
            assert names_in(remote, "_Server", "Database") == {database, "_Server"}
        assert call(sockets.northbound, "transact", "OVN_Southbound")["error"]["error"] == "unknown database"


def test_southbound_remote_knows_the_sessions_of_the_hosts(ovn, ovn_sockets):
    ovn.sync()
    reply = call(ovn_sockets.southbound, "list_watched", "OVN_Southbound", "Chassis_Private", "name", "Logical_Flow")
    assert reply["result"] == {"values": ["node1", "node2"], "complete": True}


def test_usual_commands_reach_the_chosen_host(ovn, ovn_sockets):
    run(ovn_sockets, "", "ovn-nbctl", "--wait=hv", "ls-add", "red")
    assert list(ovn.switches) == ["red"]
    assert run(ovn_sockets, "node2", "ovs-vsctl", "get", "open_vswitch", ".", "external_ids:hostname") == "node2\n"
    assert "actions=" in run(ovn_sockets, "node2", "ovs-ofctl", "dump-flows", "br-int")
    assert run(ovn_sockets, "node2", "ovn-appctl", "connection-status") == "connected\n"
    assert run(ovn_sockets, "node1", "ovn-appctl", "-t", "ovn-northd", "status") == "Status: active\n"
    with pytest.raises(Mistake, match="there is no host node9"):
        ovn_sockets.environment("node9")


def test_doctor_beside_the_sockets_names_the_call_that_examines_the_simulated_host(ovn, ovn_sockets):
    command = [Path(sys.executable).with_name("pyovn"), "doctor"]
    environment = ovn_sockets.environment("node2")
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=PATIENCE_S)
    assert done.returncode == 2
    assert "call sh('node2', 'pyovn doctor')" in done.stderr
    assert ovn.sh("node2", "pyovn doctor").status == 0


def test_environment_drops_variables_that_lead_to_another_cloud(ovn_sockets, monkeypatch):
    monkeypatch.setenv("OVN_NB_DAEMON", "/run/elsewhere.ctl")
    assert "OVN_NB_DAEMON" not in ovn_sockets.environment()
    script = f'. {ovn_sockets.directory}/hosts/node2/env; echo "${{OVN_NB_DAEMON-none}} $OVS_RUNDIR"'
    assert subprocess.check_output(["sh", "-c", script], text=True) == f"none {ovn_sockets.directory}/hosts/node2\n"


@pytest.mark.parametrize(("tool", "table"), [("nbctl", "NB_Global"), ("sbctl", "SB_Global")])
def test_database_in_the_options_variable_is_not_used(ovn, ovn_sockets, monkeypatch, tool, table):
    monkeypatch.setenv(f"OVN_{tool.upper()}_OPTIONS", f"--db=unix:{ovn_sockets.directory}/absent.sock")
    setting = f"{Path(sys.executable).parent}/ovn-{tool} set {table} . external_ids"
    subprocess.run(["sh", "-c", f"{setting}:a=1"], env=ovn_sockets.environment(), check=True)
    subprocess.run(["sh", "-c", f". {ovn_sockets.directory}/env; {setting}:b=2"], check=True)
    assert ovn.must("node1", f"ovn-{tool} get {table} . external_ids:a external_ids:b") == '"1"\n"2"\n'


@pytest.mark.parametrize(
    ("options", "kept"),
    [
        ("--format=json --dry-run", "--format=json --dry-run"),
        ("--db=tcp:192.0.2.1:6641", ""),
        ("--bare\t--db  unix:a -u /run/b.ctl --no-leader-only", "--bare --no-leader-only"),
        ("--unixctl=/run/b.ctl -t 5 -u/run/c.ctl --db=unix:d --data=bare", "-t 5 --data=bare"),
    ],
)
def test_environment_keeps_the_options_that_name_no_database(ovn_sockets, monkeypatch, options, kept):
    monkeypatch.setenv("OVN_NBCTL_OPTIONS", options)
    assert ovn_sockets.environment()["OVN_NBCTL_OPTIONS"] == kept
    script = f"set -eu; . {ovn_sockets.directory}/env; printenv OVN_NBCTL_OPTIONS"
    assert subprocess.check_output(["sh", "-c", script], text=True) == f"{kept}\n"


def test_environment_hides_the_database_files_of_another_cloud(ovn_sockets, monkeypatch, tmp_path):
    for name in ("OVS_DBDIR", "OVN_DBDIR"):
        monkeypatch.setenv(name, str(tmp_path))
        assert Path(ovn_sockets.environment()[name]).is_relative_to(ovn_sockets.directory)


def test_later_hosts_and_bridges_get_sockets_at_once(ovn, ovn_sockets):
    ovn.node("node3", "192.168.0.33")
    assert names_in(ovn_sockets.hosts["node3"], "Open_vSwitch", "Bridge") == set()
    ovn.must("node3", "ovs-vsctl add-br br-new")
    file = ovn_sockets.directory / "hosts/node3/br-new.mgmt"
    with connect(f"unix:{file}") as session:
        assert session.recv(4096)[1] == 0  # OFPT_HELLO
        ovn.must("node3", "ovs-vsctl del-br br-new")
        assert not file.exists()
        assert session.recv(4096) == b""


def test_each_zone_has_its_own_remotes(ovn, ovn_sockets):
    ovn.node("east", "192.168.0.77", central=True, shared=True)
    ovn.node("east2", "192.168.0.78")
    ovn.must("east2", "ovs-vsctl set open_vswitch . external_ids:ovn-remote=tcp:192.168.0.77:6642")
    ovn.must("east", "ovn-nbctl ls-add blue")
    ovn.switch("red")
    assert list(ovn_sockets.zones) == ["node1", "east"]
    assert names_in(ovn_sockets.northbound, "OVN_Northbound", "Logical_Switch") == {"red"}
    assert names_in(ovn_sockets.zones["east"].northbound, "OVN_Northbound", "Logical_Switch") == {"blue"}
    assert ovn_sockets.environment("east2")["OVN_SB_DB"] == ovn_sockets.zones["east"].southbound
    assert ovn_sockets.environment("node2")["OVN_SB_DB"] == ovn_sockets.southbound
    assert call(ovn_sockets.environment()["OVN_IC_NB_DB"], "list_dbs")["result"] == ["OVN_IC_Northbound", "_Server"]


def test_sockets_hang_up_while_their_host_is_off(ovn, ovn_sockets):
    ovn.switch("red")
    with connect(ovn_sockets.northbound) as client:
        client.sendall(request("echo"))
        assert client.recv(4096)
        ovn.stop("node1")
        assert client.recv(4096) == b""
    assert call(ovn_sockets.northbound, "list_dbs") is None
    control = ovn_sockets.directory / f"hosts/node1/ovn-northd.{os.getpid()}.ctl"
    assert not control.exists()
    ovn.start("node1")
    assert call(f"unix:{control}", "is-paused")["result"] == "false\n"
    assert names_in(ovn_sockets.northbound, "OVN_Northbound", "Logical_Switch") == {"red"}


def test_clients_that_vanish_or_send_nonsense_do_no_harm(ovn, ovn_sockets):
    ovn.sync()
    sessions = len(ovn.nodes["node2"].switch.agent.sessions)
    files = [file for file in ovn_sockets.directory.rglob("*") if file.is_socket()]
    for file in files:
        for data in (b"", b'{"method": "tra', b"\xff" * 100):
            with connect(f"unix:{file}") as client:
                client.sendall(data)
    assert call(ovn_sockets.northbound, "echo")["result"] == []
    eventually(
        lambda: len(ovn.nodes["node2"].switch.agent.sessions) == sessions and not ovn.nodes["node2"].vswitchd.snoopers
    )
    assert ovn.sync()


def test_look_ups_see_no_half_of_a_concurrent_change(ovn, ovn_sockets, monkeypatch):
    ovn.switch("red")
    ovn.switch("green")
    insert = {"op": "insert", "table": "Logical_Switch", "row": {"name": "blue"}}
    client = threading.Thread(target=call, args=(ovn_sockets.northbound, "transact", "OVN_Northbound", insert))
    switch_of = ovn.registry.switch_of

    def interrupted(row):
        if client.ident is None:
            client.start()
            client.join(0.5)
        return switch_of(row)

    monkeypatch.setattr(ovn.registry, "switch_of", interrupted)
    assert set(ovn.switches) == {"red", "green"}
    client.join(PATIENCE_S)
    assert set(ovn.switches) == {"red", "green", "blue"}


def test_directory_is_private_and_is_cleared(ovn, tmp_path):
    directory = tmp_path / "lab"
    directory.mkdir(0o755)
    descriptors = len(os.listdir("/proc/self/fd"))
    with ovn.sockets(directory):
        assert stat.S_IMODE(directory.stat().st_mode) == 0o700
        with pytest.raises(Mistake, match="a lab is running in"), ovn.sockets(directory):
            pass
        assert call(f"unix:{directory}/ovnnb_db.sock", "echo")
        (directory / "notes").write_text("mine")
    assert os.listdir(directory) == ["notes"]
    assert len(os.listdir("/proc/self/fd")) <= descriptors


def test_directory_with_other_files_is_left_alone(ovn, tmp_path):
    (tmp_path / "env").write_text("mine")
    tmp_path.chmod(0o755)
    with pytest.raises(Mistake, match="is not empty"), ovn.sockets(tmp_path):
        pass
    with pytest.raises(Mistake, match="Not a directory"), ovn.sockets(tmp_path / "env"):
        pass
    assert (os.listdir(tmp_path), stat.S_IMODE(tmp_path.stat().st_mode)) == (["env"], 0o755)


def test_directory_of_another_user_is_refused(ovn, tmp_path, monkeypatch):
    monkeypatch.setattr(os, "geteuid", lambda: tmp_path.stat().st_uid + 1)
    with pytest.raises(Mistake, match="belongs to another user"), ovn.sockets(tmp_path):
        pass


def test_long_directory_works_and_the_default_one_is_short(ovn, tmp_path, monkeypatch):
    long = tmp_path / ("x" * 120)
    with ovn.sockets(long) as sockets:
        assert call(sockets.northbound, "echo")
    monkeypatch.setattr("tempfile.tempdir", str(long))
    with ovn.sockets() as sockets:
        assert max(len(str(file)) for file in sockets.directory.rglob("*")) <= 107
    assert not sockets.directory.exists()


def test_name_of_a_host_stays_inside_the_directory(tmp_path):
    network = load("hosts = 1")
    network.node("../../out", "192.168.0.50")
    with network.sockets(tmp_path / "lab") as sockets:
        assert call(sockets.hosts["../../out"], "echo")
        assert os.listdir(tmp_path) == ["lab"]


def test_network_without_a_central_node_is_refused():
    with pytest.raises(Mistake, match="no central node"), Network().sockets():
        pass


def test_pid_file_stays_locked_after_this_process_has_read_it(ovn_sockets):
    file = ovn_sockets.directory / "hosts/node1/ovs-vswitchd.pid"
    pid = int(file.read_text())
    with file.open() as opened, pytest.raises(BlockingIOError):
        fcntl.lockf(opened, fcntl.LOCK_SH | fcntl.LOCK_NB)
    assert call(f"unix:{file.with_suffix(f'.{pid}.ctl')}", "version")["result"]
