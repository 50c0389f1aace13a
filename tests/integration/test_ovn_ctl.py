"""ovn-ctl with a real server: started twice, with an old schema, with a damaged file, a port that is taken or a silent
peer.
"""

import errno
import json
import os
import signal
import socket
from pathlib import Path

import pytest

from pyovn.cli.services.units import options_in, with_options
from pyovn.ovsdb.row import schema_of
from pyovn.programs import ovn_ctl, ovs_ctl
from pyovn.schemas import nb, sb, vswitch
from pyovn.services import database_files, service, systemd
from pyovn.services.commands import ServiceError
from tests.integration.central_nodes import faults, member
from tests.runtime.processes import Place
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.long, pytest.mark.integration]


@pytest.fixture
def place(tmp_path):
    """A run directory. The northbound server in it is stopped after the test."""
    here = Place(tmp_path)
    yield here
    here.run("ovn-ctl", "stop_nb_ovsdb")


def test_second_start_of_a_database_server_reports_that_it_is_already_running(place):
    assert place.run("ovn-ctl", "status_ovnnb").stdout == "not-running\n"
    first, second = (place.run("ovn-ctl", "start_nb_ovsdb") for _ in range(2))
    assert (first.returncode, second.returncode) == (0, 0), first.stderr
    assert second.stdout == "ovsdb-server-nb is already running.\n"
    assert place.run("ovn-ctl", "status_ovnnb").stdout == "running/active\n"
    assert place.run("ovn-nbctl", "ls-add", "net0").returncode == 0
    assert place.run("ovn-ctl", "restart_nb_ovsdb").returncode == 0
    assert "net0" in place.run("ovn-nbctl", "show").stdout


def create_with_old_schema(place):
    old = schema_of(nb).to_json()
    del old["tables"]["NB_Global"]["columns"]["options"]
    old["version"] = "7.0.0"
    (place.folder / "old.ovsschema").write_text(json.dumps(old))
    assert place.run("ovsdb-tool", "create", "ovnnb_db.db", "old.ovsschema").returncode == 0


def test_database_with_an_old_schema_is_converted_and_backed_up(place):
    create_with_old_schema(place)
    started = place.run("ovn-ctl", "start_nb_ovsdb")
    assert "Converting" in started.stdout, started.stderr
    assert place.run("ovn-nbctl", "set", "nb_global", ".", "options:a=b").returncode == 0
    assert place.run("ovsdb-tool", "db-version", "ovnnb_db.db.backup7.0.0").stdout == "7.0.0\n"


@pytest.mark.parametrize("step", ["copy", "convert"])
def test_conversion_on_a_full_disk_leaves_no_copy(place, monkeypatch, step):
    """systemd repeats a failed start every two seconds, so such copies would pile up."""
    create_with_old_schema(place)
    before = (place.folder / "ovnnb_db.db").read_bytes()
    run = database_files.run

    def fail(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    def run_all_but_convert(*words):
        if "convert" in words:
            raise ServiceError("write failed (No space left on device)")
        return run(*words)

    monkeypatch.setattr(*((os, "fsync", fail) if step == "copy" else (database_files, "run", run_all_but_convert)))
    assert ovn_ctl.run(["start_nb_ovsdb"], place.env) == 1
    assert [file.name for file in place.folder.glob("ovnnb_db.db*")] == ["ovnnb_db.db"]
    assert (place.folder / "ovnnb_db.db").read_bytes() == before


@pytest.fixture
def unit_options(place, monkeypatch):
    """The options file of an active `ovn-central`. systemd is replaced by the command with which it starts the
    northbound server.
    """
    file = place.folder / "ovn-central"

    def systemctl(verb, *_):
        if verb == "start":
            place.run(
                "ovn-ctl", "--supervised=ovsdb-server-nb", "start_ovsdb", *options_in(file.read_text(), "ovn-central")
            )

    monkeypatch.setattr(systemd, "_unit_for", lambda daemon, settings: "ovn-ovsdb-server-nb")
    monkeypatch.setattr(systemd, "_show", lambda unit, name: "active")
    monkeypatch.setattr(systemd, "_systemctl", systemctl)
    monkeypatch.setattr(systemd, "options_file", lambda group: str(file))
    return file


@pytest.mark.parametrize("state", ["running", "crashed", "group stopped"])
def test_restore_replaces_the_file_that_the_unit_uses(place, unit_options, monkeypatch, state):
    unit_options.write_text(f"OVN_CTL_OPTS=--db-nb-file={place.folder}/other.db\n")
    assert ovn_ctl.run(["start_nb_ovsdb"], place.env) == 0
    place.run("ovn-nbctl", "ls-add", "kept")
    (backup := place.folder / "backup").write_text(place.run("ovsdb-client", "backup", "unix:ovnnb_db.sock").stdout)
    place.run("ovn-nbctl", "ls-del", "kept")
    if state != "running":
        place.run("ovn-ctl", "stop_nb_ovsdb")
    if state == "group stopped":
        monkeypatch.setattr(systemd, "_show", lambda unit, name: "inactive")
    assert ovn_ctl.run(["restore_nb_ovsdb", str(backup)], place.env) == 0
    assert "(kept)" in place.run("ovn-nbctl", "ls-list").stdout
    assert (place.folder / "other.db.replaced").exists() and not (place.folder / "ovnnb_db.db").exists()


def test_restart_checks_the_file_that_the_unit_uses(place, unit_options):
    """The file at the default path belongs to a cluster, so a start without the unit's options would be refused."""
    unit_options.write_text(f"OVN_CTL_OPTS=--db-nb-file={place.folder}/other.db\n")
    (place.folder / "ovnnb_db.db").write_bytes(database_files.CLUSTER_HEADER)
    assert ovn_ctl.run(["restart_nb_ovsdb"], place.env) == 0
    pid = (place.folder / "ovnnb_db.pid").read_text()
    (place.folder / "other.db").write_text("not a database")
    assert ovn_ctl.run(["restart_nb_ovsdb"], place.env) == 1
    assert (place.folder / "ovnnb_db.pid").read_text() == pid


@pytest.mark.parametrize("verb", ["start", "restart"])
@pytest.mark.parametrize(("state", "file"), [("enabled", "other.db"), ("disabled", "ovnnb_db.db")])
def test_server_of_a_stopped_group_starts_with_its_options_unless_the_group_is_disabled(
    place, unit_options, monkeypatch, *, verb, state, file
):
    unit_options.write_text(f"OVN_CTL_OPTS=--db-nb-file={place.folder}/other.db\n")
    monkeypatch.setattr(systemd, "_show", lambda unit, name: state if name == "UnitFileState" else "inactive")
    assert ovn_ctl.run([f"{verb}_nb_ovsdb"], place.env) == 0
    assert [each.name for each in place.folder.glob("*.db")] == [file]


def test_commands_find_a_server_at_the_paths_of_its_unit(place, unit_options, capfd):
    paths = (
        f"--db-nb-{name}={place.folder}/other.{end}"
        for name, end in (("pidfile", "pid"), ("ctrl-sock", "ctl"), ("sock", "sock"))
    )
    unit_options.write_text(f'OVN_CTL_OPTS="{" ".join(paths)}"\n')
    for command in (
        "start_nb_ovsdb",
        "restart_nb_ovsdb",
        "status_nb_ovsdb",
        "promote_ovnnb",
        "status_ovnnb",
        "stop_nb_ovsdb",
    ):
        assert ovn_ctl.run([command], place.env) == 0, command
    assert "running/active" in capfd.readouterr().out
    assert not (place.folder / "other.pid").exists()


def test_ovs_ctl_uses_the_database_and_chassis_name_of_its_unit(place, unit_options, monkeypatch):
    def systemctl(verb, *_):
        if verb == "start":
            place.run(
                "ovs-ctl",
                "--supervised=ovsdb-server",
                "start",
                *options_in(unit_options.read_text(), "openvswitch-switch"),
            )

    unit_options.write_text(f'OVS_CTL_OPTS="--db-file={place.folder}/other.db --system-id=host1 --delete-bridges"\n')
    monkeypatch.setattr(systemd, "_unit_for", lambda daemon, settings: "ovsdb-server")
    monkeypatch.setattr(systemd, "_systemctl", systemctl)
    assert ovs_ctl.run(["restart", "--no-ovs-vswitchd"], place.env) == 0
    place.run("ovs-vsctl", "--no-wait", "add-br", "br0")
    # `ovn-ctl join` runs this while the switch is in use.
    assert ovs_ctl.run(["start", "--no-ovs-vswitchd"], place.env) == 0
    assert (
        place.run("ovs-vsctl", "get", "Open_vSwitch", ".", "external_ids:system-id", "--", "list-br").stdout
        == "host1\nbr0\n"
    )


@pytest.mark.parametrize(
    ("group", "before", "options", "after"),
    [
        (
            "ovn-central",
            "--db-nb-file=/a --db-nb-create-insecure-remote=yes",
            "--rotate=1M",
            "--db-nb-file=/a --rotate=1M",
        ),
        (
            "ovn-central",
            "--db-nb-file=/a --db-sb-sock=/s",
            "--db-nb-file=/b -- -vdbg",
            "--db-sb-sock=/s --db-nb-file=/b -- -vdbg",
        ),
        (
            "openvswitch-switch",
            "--ovs-user=ovn --no-monitor --db-file=/a",
            "--monitor=yes",
            "--ovs-user=ovn --db-file=/a --monitor=yes",
        ),
    ],
)
@pytest.mark.usefixtures("enabling")
def test_enable_keeps_the_paths_of_databases_and_the_options_of_the_switch(
    unit_options, *, group, before, options, after
):
    unit_options.write_text(with_options("", group, before.split()))
    systemd.enable(group, options.split(), [])
    assert options_in(unit_options.read_text(), group) == after.split()


@pytest.fixture
def enabling(unit_options, monkeypatch):
    """Let `ovn-ctl --enable` write the unit's options, but start nothing."""
    monkeypatch.setattr(systemd, "is_running", lambda: True)
    monkeypatch.setattr(systemd, "install_units", lambda folder, only_group: [])
    monkeypatch.setattr(systemd, "_systemctl", lambda *_: "")
    monkeypatch.setattr(service, "await_connections", lambda _: None)


@pytest.mark.usefixtures("enabling")
def test_enable_stores_absolute_paths_because_the_unit_has_another_working_directory(place, unit_options, monkeypatch):
    monkeypatch.chdir(place.folder)
    files = "--db-nb-file=nb.db --ovn-northd-ssl-key=key.pem --ovn-nb-logfile=nb.log"
    others = "--ovn-nb-db-ssl-ca-cert=none --ovn-sb-db-ssl-key=db:OVN_Southbound,SSL,private_key --db-sb-config-file="
    ovn_ctl.run(["--enable", "start_northd", *files.split(), *others.split()], place.env)
    assert (
        options_in(unit_options.read_text(), "ovn-central")
        == f"{files.replace('=', f'={place.folder}/')} {others}".split()
    )


@pytest.mark.usefixtures("enabling")
@pytest.mark.parametrize(
    ("what", "option", "reason"),
    [("northd", "--rotate", "belongs to a cluster"), ("controller", "--rotate=big", "big")],
)
def test_enable_refuses_options_with_which_a_daemon_cannot_start(place, unit_options, capfd, *, what, option, reason):
    unit_options.write_text(before := "OVN_CTL_OPTS=--db-nb-cluster-local-addr=127.0.0.1\n")
    (place.folder / "ovnnb_db.db").write_bytes(database_files.CLUSTER_HEADER)
    assert ovn_ctl.run(["--enable", f"start_{what}", option], place.env) == 1
    assert unit_options.read_text() == before
    assert reason in capfd.readouterr().err


def test_comment_after_quoted_options_fails_the_unit_and_refuses_a_restart(place, unit_options, monkeypatch, capfd):
    """systemd would append the comment to the path, and the server would start with an empty database."""
    unit_options.write_text("")
    assert ovn_ctl.run(["start_nb_ovsdb"], place.env) == 0
    pid = (place.folder / "ovnnb_db.pid").read_text().strip()
    monkeypatch.setattr(systemd, "_show", lambda unit, name: pid if name == "MainPID" else "active")
    unit_options.write_text(f'OVN_CTL_OPTS="--db-nb-file={place.folder}/nb.db"  # our disk\n')
    of_systemd = ["--supervised=ovsdb-server-nb", f"--db-nb-file={place.folder}/nb.db#"]
    assert ovn_ctl.run([*of_systemd, "includes_northd", "our", "disk"], place.env) == 255
    assert ovn_ctl.run([*of_systemd, "restart_northd", "our", "disk"], place.env) == 1
    assert ovn_ctl.run(["restart_nb_ovsdb"], place.env) == 1
    assert capfd.readouterr().err.count(f"{unit_options}: move the comment") == 3
    assert (place.folder / "ovnnb_db.pid").read_text().strip() == pid
    assert ovn_ctl.run([*of_systemd, "stop_northd", "our", "disk"], place.env) == 0


def test_stray_word_in_the_options_does_not_make_systemd_skip_the_switch(place, unit_options, capfd):
    assert ovs_ctl.run(["--supervised=ovs-vswitchd", "includes", "--rotate", "5M"], place.env) == 0
    assert f'{unit_options}: "5M" is not an option' in capfd.readouterr().err


def test_demote_stores_the_source_while_the_group_is_enabled_but_stopped(place, unit_options, monkeypatch):
    monkeypatch.setattr(systemd, "_show", lambda unit, name: "enabled" if name == "UnitFileState" else "inactive")
    source = ["--db-nb-sync-from-addr=127.0.0.1", "--db-nb-sync-from-port=1"]
    assert ovn_ctl.run(["start_nb_ovsdb"], place.env) == ovn_ctl.run(["demote_ovnnb", *source], place.env) == 0
    assert options_in(unit_options.read_text(), "ovn-central") == source


def test_restart_of_a_relay_without_its_source_is_refused_and_the_relay_keeps_running(place):
    assert place.run("ovn-ctl", "start_sb_relay_ovsdb", "--db-sb-relay-remote=unix:source.sock").returncode == 0
    restarted = place.run("ovn-ctl", "restart_sb_relay_ovsdb")
    assert restarted.returncode == 1 and "--db-sb-relay-remote" in restarted.stderr
    assert place.run("ovn-ctl", "status_sb_relay_ovsdb").returncode == 0
    place.run("ovn-ctl", "stop_sb_relay_ovsdb")


@pytest.mark.usefixtures("enabling")
def test_enable_on_a_full_disk_keeps_the_options_of_the_unit(place, unit_options, monkeypatch):
    def fail(_):
        raise OSError(errno.ENOSPC, "No space left on device")

    unit_options.write_text(before := "OVN_CTL_OPTS=--db-nb-port=1\n")
    monkeypatch.setattr(os, "fsync", fail)
    with pytest.raises(OSError, match="No space"):
        systemd.enable("ovn-central", ["--db-nb-port=2"], [])
    assert unit_options.read_text() == before


def test_damaged_database_file_is_reported_and_not_modified(place):
    (place.folder / "ovnnb_db.db").write_text("not a database")
    started = place.run("ovn-ctl", "start_nb_ovsdb")
    assert started.returncode == 1
    assert "ovnnb_db.db" in started.stderr
    assert (place.folder / "ovnnb_db.db").read_text() == "not a database"
    status = place.run("ovn-ctl", "status_ovsdb")
    first = status.stdout.splitlines()[0]
    assert (status.returncode, first.partition(";")[0]) == (1, "ovsdb-server-nb is not running")
    assert first.endswith("ovnnb_db.db: unexpected file format")


def test_tcp_port_in_use_is_reported_and_bind_is_retried(place, reserved_port):
    port = reserved_port
    with socket.create_server(("127.0.0.1", port)):
        place.run(
            "ovn-ctl",
            "start_nb_ovsdb",
            "--db-nb-create-insecure-remote",
            "--db-nb-addr=127.0.0.1",
            f"--db-nb-port={port}",
        )
        assert (
            f"ptcp:{port}:127.0.0.1: Address already in use; it keeps trying"
            in place.run("ovn-ctl", "status_nb_ovsdb").stdout
        )
    eventually(lambda: "in use" not in place.run("ovn-ctl", "status_nb_ovsdb").stdout)
    assert place.run("ovn-nbctl", f"--db=tcp:127.0.0.1:{port}", "show").returncode == 0


def test_status_northd_reports_a_missing_database_connection(place):
    place.run("ovn-ctl", "start_northd", "--ovn-manage-ovsdb=no")
    status = place.run("ovn-ctl", "status_northd", "--ovn-manage-ovsdb=no")
    place.run("ovn-ctl", "stop_northd")
    assert status.returncode == 0
    assert "it has no connection to the southbound database" in status.stdout


def test_enable_option_waits_until_the_daemons_have_connected(place, monkeypatch, capsys):
    """A fake `systemd.enable` starts ovn-northd at once, but its databases only after it has reported "not
    connected".
    """
    ask = service.ask
    started = []

    def ask_and_start(daemon, *words):
        answer = ask(daemon, *words)
        if answer.strip() == "not connected" and not started:
            started.append(place.run("ovn-ctl", "start_ovsdb"))
        return answer

    def enable(unit, options, daemons):
        place.run("ovn-ctl", "--supervised=ovn-northd", "start_northd", *options)

    monkeypatch.setattr(systemd, "enable", enable)
    monkeypatch.setattr(service, "ask", ask_and_start)
    monkeypatch.setattr(service, "CONNECT_S", PATIENCE_S)
    status = ovn_ctl.run(["--enable", "--ovn-manage-ovsdb=no", "start_northd"], place.env)
    place.run("ovn-ctl", "stop_northd")
    assert (status, len(started)) == (0, 1) and "no connection" not in capsys.readouterr().out


def test_a_log_is_rotated_without_losing_a_line(place):
    assert "expected a size" in place.run("ovn-ctl", "start_nb_ovsdb", "--rotate=often").stderr
    place.run("ovn-ctl", "start_nb_ovsdb", "--rotate=100,2", "--no-monitor")
    for number in range(4):
        place.appctl("ovsdb-server/add-remote", f"punix:missing/{number}", target=f"{place.folder}/ovnnb_db.ctl")
    place.run("ovn-ctl", "stop_nb_ovsdb")
    logs = sorted(place.folder.glob("ovsdb-server-nb.log*"), reverse=True)
    assert [log.suffix for log in logs] == [".2", ".1", ".log"]
    numbers = [int(line.split("|")[1]) for log in logs for line in log.read_text().splitlines()]
    assert numbers == list(range(numbers[0], numbers[-1] + 1))


def test_status_shows_the_role_of_a_backup(place):
    place.run("ovn-ctl", "start_nb_ovsdb", "--db-nb-sync-from-proto=unix", "--db-nb-sync-from-addr=nobody")
    assert place.run("ovn-ctl", "status_ovnnb").stdout == "running/backup\n"
    place.run("ovn-ctl", "promote_ovnnb")
    assert place.run("ovn-ctl", "status_ovnnb").stdout == "running/active\n"


def test_promotion_and_demotion_survive_a_reload_of_the_unit(place, monkeypatch, reserved_port):
    """The servers are real. systemd is replaced by the command with which it reloads a unit."""
    file = place.folder / "ovn-central"
    old = Place(place.folder / "old")
    old.folder.mkdir()
    source = ["--db-nb-sync-from-addr=127.0.0.1", f"--db-nb-sync-from-port={reserved_port}"]
    file.write_text(f"# Ours\nOVN_CTL_OPTS='{' '.join(source)} --db-sb-sync-from-addr=127.0.0.2'\n")
    monkeypatch.setattr(systemd, "_unit_for", lambda daemon, settings: "ovn-ovsdb-server-nb")
    monkeypatch.setattr(systemd, "_show", lambda unit, name: "active")
    monkeypatch.setattr(systemd, "options_file", lambda group: str(file))

    def role_after_reload():
        place.run(
            "ovn-ctl", "--supervised=ovsdb-server-nb", "restart_ovsdb", *options_in(file.read_text(), "ovn-central")
        )
        return place.run("ovn-ctl", "status_ovnnb").stdout

    try:
        old.run(
            "ovn-ctl",
            "start_nb_ovsdb",
            "--db-nb-create-insecure-remote",
            "--db-nb-addr=127.0.0.1",
            f"--db-nb-port={reserved_port}",
        )
        assert role_after_reload() == "running/backup\n"
        assert ovn_ctl.run(["promote_ovnnb"], place.env) == 0
        assert place.run("ovn-nbctl", "ls-add", "after").returncode == 0
        assert role_after_reload() == "running/active\n" and "(after)" in place.run("ovn-nbctl", "ls-list").stdout
        assert file.read_text() == '# Ours\nOVN_CTL_OPTS="--db-sb-sync-from-addr=127.0.0.2"\n'
        assert ovn_ctl.run(["demote_ovnnb", *source], place.env) == 0
        assert role_after_reload() == "running/backup\n"
        eventually(lambda: "(after)" not in place.run("ovn-nbctl", "ls-list").stdout)
    finally:
        old.run("ovn-ctl", "stop_nb_ovsdb")


def test_promotion_outside_systemd_says_how_to_keep_it_and_survives_a_crash(place):
    place.run("ovn-ctl", "start_nb_ovsdb", "--db-nb-sync-from-proto=unix", "--db-nb-sync-from-addr=nobody")
    assert "without --db-nb-sync-from-addr" in place.run("ovn-ctl", "promote_ovnnb").stdout
    pidfile = place.folder / "ovnnb_db.pid"
    os.kill(int(pid := pidfile.read_text()), signal.SIGABRT)
    eventually(
        lambda: pid.strip() not in (text := place.run("ovn-ctl", "status_nb_ovsdb").stdout) and "is running" in text
    )
    assert eventually(lambda: place.run("ovn-ctl", "status_ovnnb").stdout) == "running/active\n"


def test_demotion_accepts_an_ipv6_address_without_brackets(place, reserved_port):
    place.run("ovn-ctl", "start_nb_ovsdb")
    place.run("ovn-ctl", "demote_ovnnb", "--db-nb-sync-from-addr=::1", f"--db-nb-sync-from-port={reserved_port}")
    assert f"tcp:[::1]:{reserved_port}" in place.appctl(
        "ovsdb-server/sync-status", target=f"{place.folder}/ovnnb_db.ctl"
    )


def test_a_daemon_gets_its_umask_and_oom_score(place):
    words = ("--no-ovs-vswitchd", "--system-id=h1", "--ovsdb-server-umask=0077", "--oom-score=123")
    assert "is not a umask" in place.run("ovs-ctl", "start", "--ovsdb-server-umask=9").stderr
    assert place.run("ovs-ctl", "start", *words).returncode == 0
    process = Path("/proc", (place.folder / "ovsdb-server.pid").read_text().strip())
    assert (process / "oom_score_adj").read_text() == "123\n" and "Umask:\t0077\n" in (process / "status").read_text()
    assert place.run("ovs-ctl", "stop").returncode == 0


def test_standalone_database_becomes_a_cluster_with_its_rows_and_the_current_schema(place):
    old = schema_of(nb).to_json()
    del old["tables"]["NB_Global"]["columns"]["options"]
    (place.folder / "old.ovsschema").write_text(json.dumps({**old, "version": "7.0.0"}))
    place.run("ovsdb-tool", "create", "ovnnb_db.db", "old.ovsschema")
    place.run(
        "ovsdb-tool",
        "transact",
        "ovnnb_db.db",
        '["OVN_Northbound", {"op": "insert", "table": "Logical_Switch", "row": {"name": "a"}}]',
    )
    before = (place.folder / "ovnnb_db.db").read_bytes()
    started = place.run("ovn-ctl", "start_nb_ovsdb", *member("nb"))
    assert started.returncode == 0, started.stderr
    assert place.run("ovsdb-tool", "db-is-clustered", "ovnnb_db.db").returncode == 0
    assert "(a)" in place.run("ovn-nbctl", "ls-list").stdout
    assert place.run("ovsdb-client", "get-schema-version", "unix:ovnnb_db.sock").stdout == f"{nb.VERSION}\n"
    assert (place.folder / "ovnnb_db.db.standalone").read_bytes() == before


def test_sb_cluster_state_reset_lets_the_daemons_connect_to_a_recreated_cluster(place):
    place.run("ovn-ctl", "start_northd", *member("sb"))
    place.run(
        "ovs-ctl",
        "start",
        "--no-ovs-vswitchd",
        "--system-id=h1",
        f"--external-id=ovn-remote=unix:{place.folder}/ovnsb_db.sock",
    )
    place.run("ovn-ctl", "start_controller")
    asks = {"ovn-northd": "sb-connection-status", "ovn-controller": "connection-status"}

    def all_are(state):
        return all(place.appctl(command, target=daemon) == f"{state}\n" for daemon, command in asks.items())

    for number in range(10):
        assert place.run("ovn-nbctl", "--wait=sb", "ls-add", f"s{number}").returncode == 0
    eventually(lambda: all_are("connected"))
    place.run("ovn-ctl", "stop_sb_ovsdb")
    (place.folder / "ovnsb_db.db").unlink()
    place.run("ovn-ctl", "start_sb_ovsdb", *member("sb"))
    eventually(lambda: all("has stale data" in (place.folder / f"{daemon}.log").read_text() for daemon in asks))
    assert all_are("not connected")
    fixes = {
        fault["fix"].partition("  #")[0]
        for check in ("ovn-controller", "central daemons")
        for fault in faults(place, check)
    }
    assert fixes >= {f"ovn-appctl -t {daemon} sb-cluster-state-reset" for daemon in asks}
    for daemon in asks:
        assert place.appctl("sb-cluster-state-reset", target=daemon) == ""
    eventually(lambda: all_are("connected"))
    eventually(lambda: "s9" in place.run("ovn-sbctl", "list", "Datapath_Binding").stdout)


def test_row_refused_by_the_southbound_is_reported_and_blocks_no_other(place):
    strict = schema_of(sb).to_json()
    strict["tables"]["Address_Set"]["columns"]["name"]["type"] = {"key": {"type": "string", "maxLength": 30}}
    (place.folder / "strict.ovsschema").write_text(json.dumps(strict))
    place.run("ovn-ctl", "start_northd", "--db-sb-schema=strict.ovsschema")
    name = "long" * 10
    assert place.run("ovn-nbctl", "create", "Address_Set", f"name={name}", "--", "ls-add", "net0").returncode == 0
    eventually(lambda: name in place.run("ovn-ctl", "status_northd").stdout)
    eventually(lambda: name in place.run("ovn-nbctl", "problems").stdout)
    eventually(lambda: "net0" in place.run("ovn-sbctl", "list", "Datapath_Binding").stdout)
    assert name in (place.folder / "ovn-northd.log").read_text()


def test_status_northd_exit_status_depends_only_on_ovn_northd(place):
    place.run("ovn-ctl", "start_northd")
    eventually(lambda: place.run("ovn-ctl", "status_northd").stdout.count("\n") == 1)
    healthy = place.run("ovn-ctl", "status_northd", "--db-nb-pidfile=elsewhere", "--db-nb-file=elsewhere")
    pid = (place.folder / "ovn-northd.pid").read_text()
    assert (healthy.returncode, healthy.stdout, healthy.stderr) == (0, f"ovn-northd is running with pid {pid}", "")
    place.run("ovn-ctl", "stop_sb_ovsdb")
    lonely = place.run("ovn-ctl", "status_northd")
    assert (lonely.returncode, lonely.stderr) == (0, "ovsdb-server-sb is not running\n")
    place.run("ovn-ctl", "stop_northd")
    assert place.run("ovn-ctl", "status_northd").returncode == 1


def test_pidof_finds_ovsdb_server_by_name_and_db_version_has_the_schema_version(place):
    place.run("ovs-ctl", "start", "--no-ovs-vswitchd", "--system-id=h1")
    assert place.run("ovs-vsctl", "get", "Open_vSwitch", ".", "db_version").stdout == f'"{vswitch.VERSION}"\n'
    pid = (place.folder / "ovsdb-server.pid").read_text().strip()
    monitor = Path(f"/proc/{pid}/stat").read_text().split()[3]
    for finder in (["pidof"], ["pgrep", "-x"]):
        eventually(
            lambda finder=finder: {pid, monitor} & set(place.program([*finder, "ovsdb-server"]).stdout.split()) == {pid}
        )
    assert Path(f"/proc/{pid}/cmdline").read_text().startswith(f"ovsdb-server\0{place.folder}/conf.db\0")
    place.run("ovs-ctl", "stop")


def test_northd_counts_its_transactions_for_exporters(place):
    place.run("ovn-ctl", "start_northd")
    assert place.run("ovn-nbctl", "--wait=sb", "ls-add", "net0").returncode == 0
    done, failed = (
        int(place.appctl("coverage/read-counter", name, target="ovn-northd")) for name in ("txn_success", "txn_error")
    )
    place.run("ovn-ctl", "stop_northd")
    assert done > 0 and failed == 0


def test_controller_reports_its_openflow_and_schema_versions(place):
    assert place.run("ovn-controller", "--version").stdout.splitlines()[2:] == [
        "OpenFlow versions 0x6:0x6",
        f"SB DB Schema {sb.VERSION}",
    ]


IPTABLES = """#!/bin/sh
[ "$1" = -S ] && exec /bin/echo -e '-P INPUT DROP\\n-A INPUT -p udp -m udp --dport 4789 -j REJECT'
echo "$*" >>"${0%/*}/changes"
"""


@pytest.mark.parametrize(
    ("options", "status", "changes"),
    [
        ("--protocol=udp --dport=6081", 0, "-I INPUT -p 17 --dport 6081 -j ACCEPT\n"),
        ("", 0, "-I INPUT -p 47 -j ACCEPT\n"),
        ("--protocol=udp --dport=4789", 0, ""),
        ("--protocol=none-such", 1, ""),
        ("--protocol=udp --sport=65536", 1, ""),
    ],
)
def test_enable_protocol_adds_a_missing_iptables_rule(tmp_path, monkeypatch, options, status, changes):
    monkeypatch.setenv("PATH", str(tmp_path))
    words = [*options.split(), "enable-protocol"]
    assert ovs_ctl.run(words, {}) == status
    (tmp_path / "changes").touch()
    (tmp_path / "iptables").write_text(IPTABLES)
    (tmp_path / "iptables").chmod(0o755)
    assert (ovs_ctl.run(words, {}), (tmp_path / "changes").read_text()) == (status, changes)


def test_restore_keeps_uuids_and_refuses_bad_backups(place):
    place.run("ovn-ctl", "start_ovsdb")
    place.run("ovn-nbctl", "ls-add", "kept")
    listed = place.run("ovn-nbctl", "ls-list").stdout
    backups = {name: place.run("ovsdb-client", "backup", f"unix:ovn{name}_db.sock").stdout for name in ("nb", "sb")}
    backups["schema"] = "".join(backups["nb"].splitlines(keepends=True)[:2])
    for name, text in {
        **backups,
        "cut": backups["nb"][:-9],
        "damaged": backups["nb"].replace("kept", "kelp"),
        "empty": "",
    }.items():
        (place.folder / name).write_text(text)
    place.run("ovn-nbctl", "ls-del", "kept")
    pid = (place.folder / "ovnnb_db.pid").read_text()
    for name in ("sb", "schema", "cut", "damaged", "empty", "missing"):
        refused = place.run("ovn-ctl", "restore_nb_ovsdb", name)
        assert (refused.returncode, refused.stdout, refused.stderr.count("\n")) == (1, "", 1), refused
    assert (place.folder / "ovnnb_db.pid").read_text() == pid
    assert place.run("ovn-ctl", "restore_nb_ovsdb", "nb").returncode == 0
    assert "(kept)" in listed and place.run("ovn-nbctl", "ls-list").stdout == listed
    assert (place.folder / "ovnnb_db.db.replaced").exists()
