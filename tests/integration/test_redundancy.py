"""`pyovn doctor`, `pyovn metrics` and `ovn-ctl` when a cluster, backup server or relay loses its peers.

Clusters run upstream's ovsdb-server, on loopback.
"""

import os
import signal
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest

from pyovn.command_io.local_system import LocalSystem
from pyovn.core.remote import bracketed
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.redundancy import clusters
from tests.integration.central_nodes import PYOVN, faults
from tests.integration.needs import OVSDB_SERVER
from tests.runtime.processes import Place
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

NORTHBOUND = "OVN_Northbound"
REFERENCE = os.environ.get("PYOVN_REFERENCE")
SERVER = f"{REFERENCE}/sbin/ovsdb-server" if REFERENCE else OVSDB_SERVER


def metric(place, name):
    """The values of a metric, in ascending order."""
    lines = place.program([PYOVN, "metrics"]).stdout.splitlines()
    return sorted(int(line.split()[-1]) for line in lines if line.startswith((f"{name}{{", f"{name} ")))


def on_each(places, function):
    with ThreadPoolExecutor() as pool:
        return list(pool.map(function, places))


class Member(Place):
    """A machine with a server of the northbound cluster."""

    def __init__(self, folder, host, port):
        super().__init__(folder)
        folder.mkdir()
        self.host = host
        self.port = port
        self.address = f"tcp:{bracketed(host)}:{port}"

    def options(self, which):
        return f"--db-nb-cluster-{which}-addr={self.host}", f"--db-nb-cluster-{which}-port={self.port}"

    def start_server(self, other=None, *more):
        options = (*self.options("local"), *(other.options("remote") if other else ()), *more)
        return self.run("ovn-ctl", "start_nb_ovsdb", f"--cluster-server={SERVER}", "--no-monitor", *options)

    def create_cluster(self):
        """Create the file of a new cluster without ovn-ctl, which would wait for the members of an existing one."""
        words = (
            "--election-timer=2000",
            "create-cluster",
            "ovnnb_db.db",
            "/usr/share/pyovn/ovn-nb.ovsschema",
            self.address,
        )
        self.run("ovsdb-tool", *words).check_returncode()

    def lose_disk(self):
        self.run("ovn-ctl", "stop_nb_ovsdb")
        (self.folder / "ovnnb_db.db").unlink()

    def status(self):
        return self.appctl("cluster/status", NORTHBOUND, target=f"{self.folder}/ovnnb_db.ctl")


def has_members(members, count):
    return all(member.status().count(" at tcp:") == count for member in members)


@pytest.fixture
def members(tmp_path, request):
    if not Path(SERVER).exists():
        pytest.skip(f"needs Open vSwitch's {SERVER}")
    host = getattr(request, "param", "127.0.0.1")
    with ExitStack() as stack:
        found = []
        for number in range(3):
            holder = stack.enter_context(socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET))
            holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            holder.bind((host, 0))
            found.append(Member(tmp_path / str(number), host, holder.getsockname()[1]))
            stack.callback(found[-1].run, "ovn-ctl", "stop_nb_ovsdb")
        found[0].create_cluster()
        for member in found:
            member.start_server(None if member is found[0] else found[0]).check_returncode()
        eventually(lambda: has_members(found, 3))
        yield found


def cluster_faults(members):
    return on_each(members, lambda member: faults(member, "cluster"))


@pytest.mark.parametrize("members", ["127.0.0.1", "::1"], indirect=True)
def test_healthy_cluster_has_no_fault_even_while_its_leader_restarts(members, monkeypatch):
    first, *others = members
    assert cluster_faults(members) == [[], [], []]
    first.run("ovn-ctl", "stop_nb_ovsdb")

    class Restarting(LocalSystem):
        """The election and the restart end while the check pauses."""

        def sleep(self, seconds):
            eventually(lambda: any("Role: leader" in member.status() for member in others))
            first.start_server().check_returncode()
            super().sleep(seconds)

    monkeypatch.setenv("OVN_RUNDIR", str(others[0].folder))
    assert not list(clusters(Node(Restarting(PATIENCE_S), os.environ, {})))
    assert "is running" in first.run("ovn-ctl", "status_nb_ovsdb").stdout
    for member in members:
        eventually(lambda member=member: metric(member, "ovn_cluster_member_connected") == [1, 1, 1])
        assert metric(member, "ovn_cluster_id_conflict") == [0]


@pytest.mark.parametrize("members", ["127.0.0.1", "::1"], indirect=True)
def test_first_member_that_lost_its_disk_does_not_create_a_second_cluster(members):
    first = members[0]
    first.lose_disk()
    refused = first.start_server()
    assert refused.returncode == 1 and f"cluster/kick {NORTHBOUND} {first.address}" in refused.stderr, refused.stderr
    assert "--db-nb-cluster-remote-addr" in refused.stderr and not (first.folder / "ovnnb_db.db").exists()


def kick(lost, others):
    others[0].appctl("cluster/kick", NORTHBOUND, lost.address, target=f"{others[0].folder}/ovnnb_db.ctl")
    eventually(lambda: has_members(others, 2))


def lose_first_disk(members):
    first, *others = members
    first.lose_disk()
    eventually(lambda: any("Role: leader" in member.status() for member in others))
    return first, others


def test_refusal_of_a_second_cluster_lasts_until_the_member_joins(members):
    """systemd repeats a failed start, also after `cluster/kick` has made the other members stop connecting."""
    first, others = lose_first_disk(members)
    assert first.start_server().returncode == 1
    kick(first, others)
    refused = first.start_server()
    assert (
        refused.returncode == 1
        and "ovnnb_db.db.existing-cluster" in refused.stderr
        and not (first.folder / "ovnnb_db.db").exists()
    )
    first.start_server(others[0]).check_returncode()
    eventually(lambda: has_members(members, 3))
    assert not list(first.folder.glob("*.existing-cluster"))


def test_removed_first_member_asks_the_servers_of_its_northd_for_an_existing_cluster(members, reserved_port):
    first, others = lose_first_disk(members)
    kick(first, others)
    others[1].appctl(
        "ovsdb-server/add-remote", f"ptcp:{reserved_port}:127.0.0.1", target=f"{others[1].folder}/ovnnb_db.ctl"
    )
    refused = first.start_server(None, f"--ovn-northd-nb-db=tcp:127.0.0.1:{first.port},tcp:127.0.0.1:{reserved_port}")
    assert (
        refused.returncode == 1
        and f"tcp:127.0.0.1:{reserved_port}" in refused.stderr
        and not (first.folder / "ovnnb_db.db").exists()
    )


def test_member_that_lacks_a_certificate_of_its_cluster_is_reported(members):
    member = members[0]
    member.run("ovn-ctl", "stop_nb_ovsdb")
    member.start_server(None, f"--ovn-nb-db-ssl-cert={member.folder}/central-cert.pem").check_returncode()
    (fault,) = faults(member, "certificates")
    assert fault["problem"].startswith(f"{member.folder}/central-cert.pem is missing")


def test_second_cluster_at_the_address_of_a_member_is_reported_on_all_machines(members):
    first, *others = members
    first.lose_disk()
    first.create_cluster()
    first.start_server().check_returncode()
    eventually(lambda: metric(first, "ovn_cluster_id_conflict") == [1])
    (own,), *of_others = cluster_faults(members)
    assert "second cluster" in own["problem"] and "--db-nb-cluster-remote-addr" in own["fix"]
    for member, (fault,) in zip(others, of_others):
        assert first.address in fault["problem"] and "cluster/kick" in fault["fix"]
        assert metric(member, "ovn_cluster_member_connected") == [0, 1, 1]


def test_old_server_of_a_replaced_member_is_reported_until_the_suggested_command_removes_it(members):
    first, second, third = members
    third.lose_disk()
    third.start_server(first).check_returncode()
    eventually(lambda: has_members(members, 4))
    found = cluster_faults(members)
    assert all(len(each) == 1 and "has been replaced" in each[0]["problem"] for each in found), found
    assert metric(second, "ovn_cluster_member_connected") == [0, 1, 1, 1]
    second.run(*found[1][0]["fix"].partition("#")[0].split()).check_returncode()
    eventually(lambda: has_members(members, 3))
    assert cluster_faults(members) == [[], [], []]


def test_member_without_a_majority_reports_itself_and_blames_no_other_member(members):
    first, *others = members
    for member in others:
        member.run("ovn-ctl", "stop_nb_ovsdb")
    eventually(lambda: "Status: disconnected" in first.status())
    assert metric(first, "ovn_cluster_member_connected") == [] and 1 not in metric(first, "ovn_database_connected")
    (fault,) = faults(first, "cluster")
    assert "is not connected to its cluster" in fault["problem"]


def test_member_cannot_be_demoted_to_a_backup_server(members):
    refused = members[0].run(
        "ovn-ctl", "demote_ovnnb", "--db-nb-sync-from-addr=127.0.0.1", f"--db-nb-sync-from-port={members[1].port}"
    )
    assert (refused.returncode, refused.stderr) == (1, "ovn-ctl: a member of a cluster cannot be a backup server\n")


def test_leader_reports_a_member_that_hangs_with_its_connections_open(members):
    leader = eventually(lambda: next((member for member in members if "Role: leader" in member.status()), None))
    hung = next(member for member in members if member is not leader)
    pid = int((hung.folder / "ovnnb_db.pid").read_text())
    os.kill(pid, signal.SIGSTOP)
    try:
        eventually(lambda: metric(leader, "ovn_cluster_member_connected") == [0, 1, 1])
        (fault,) = faults(leader, "cluster")
    finally:
        os.kill(pid, signal.SIGCONT)
    assert hung.address in fault["problem"] and "last message" in fault["evidence"]


@pytest.fixture
def pair(tmp_path):
    """Two machines for standalone servers."""
    places = [Place(tmp_path / name) for name in ("source", "copy")]
    for place in places:
        place.folder.mkdir()
    yield places
    for place in places:
        place.run("ovn-ctl", "stop_ovsdb")
        place.run("ovn-ctl", "stop_sb_relay_ovsdb")


@pytest.mark.parametrize(
    ("what", "options", "problem"),
    [
        (
            "sb_relay_ovsdb",
            "--db-sb-relay-remote=tcp:127.0.0.1:{}",
            "the relay is not connected to its source tcp:127.0.0.1:",
        ),
        (
            "sb_ovsdb",
            "--db-sb-sync-from-addr=127.0.0.1 --db-sb-sync-from-port={}",
            "the backup server of OVN_Southbound does not",
        ),
    ],
)
def test_relay_or_backup_server_without_its_source_is_reported(pair, reserved_port, what, options, problem):
    source, copy = pair
    source.run(
        "ovn-ctl",
        "start_sb_ovsdb",
        "--db-sb-create-insecure-remote",
        "--db-sb-addr=127.0.0.1",
        f"--db-sb-port={reserved_port}",
    )
    copy.run("ovn-ctl", f"start_{what}", *options.format(reserved_port).split()).check_returncode()
    assert faults(copy, "replication") == [] and metric(copy, "ovn_replication_connected") == metric(
        copy, "ovn_daemon_up"
    ) == [1]
    assert metric(source, "ovn_replication_connected") == []
    source.run("ovn-ctl", "stop_sb_ovsdb")
    eventually(lambda: metric(copy, "ovn_replication_connected") == [0])
    (fault,) = faults(copy, "replication")
    assert fault["problem"].startswith(problem)
    if what == "sb_relay_ovsdb":
        backup = "ovsdb-client", "backup", f"unix:{next(copy.folder.rglob('ovnsb_relay_db.sock'))}", "OVN_Southbound"
        assert "its data may be old" in copy.run(*backup).stderr
        assert copy.run(*backup, "--force").stdout.startswith("OVSDB JSON")


@pytest.mark.parametrize("what", ["nb_ovsdb", "northd"])
def test_healthy_backup_server_has_no_fault_with_or_without_northd(pair, reserved_port, what):
    source, copy = pair
    source.run(
        "ovn-ctl",
        "start_nb_ovsdb",
        "--db-nb-create-insecure-remote",
        "--db-nb-addr=127.0.0.1",
        f"--db-nb-port={reserved_port}",
    )
    try:
        copy.run(
            "ovn-ctl", f"start_{what}", "--db-nb-sync-from-addr=127.0.0.1", f"--db-nb-sync-from-port={reserved_port}"
        )
        if what == "northd":
            eventually(lambda: "read only" in copy.run("ovn-appctl", "-t", "ovn-northd", "debug/left-out").stdout)
        doctor = copy.program([PYOVN, "doctor", "--timeout=60"])
        assert doctor.returncode == 0, doctor.stdout
        assert all(
            metric(copy, "ovn_daemon_up")
            + metric(copy, "ovn_collector_success")
            + metric(copy, "ovn_database_connected")
        )
        assert not any(metric(copy, "ovn_daemon_refused_rows"))
        if what == "northd":
            copy.run("ovn-ctl", "stop_sb_ovsdb")
            assert [fault["fix"].split()[1] for fault in faults(copy, "replication")] == ["restart_sb_ovsdb"]
            assert metric(copy, "ovn_daemon_up") == [0, 1, 1]
    finally:
        copy.run("ovn-ctl", "stop_northd")


def test_certificate_and_crash_of_a_relay_are_reported(pair):
    relay = pair[1]
    words = (
        "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=relay -days 10 -keyout "
        "key.pem -out cert.pem"
    )
    relay.program(["openssl", *words.split()]).check_returncode()
    files = {"key": "key.pem", "cert": "cert.pem", "ca-cert": "cert.pem"}
    tls = (f"--ovn-sb-relay-db-ssl-{option}={relay.folder}/{name}" for option, name in files.items())
    relay.run(
        "ovn-ctl", "start_sb_relay_ovsdb", "--db-sb-relay-remote=unix:nowhere", "--no-monitor", *tls
    ).check_returncode()
    assert "cert.pem expires in 9 days" in faults(relay, "certificates")[0]["problem"]
    assert len(metric(relay, "ovn_certificate_expiry_timestamp_seconds")) == 1
    os.kill(int((relay.folder / "ovnsb_relay_db.pid").read_text()), signal.SIGKILL)
    eventually(lambda: metric(relay, "ovn_daemon_up") == [0])
    assert [fault["problem"] for fault in faults(relay, "replication")] == ["the relay does not answer"]
