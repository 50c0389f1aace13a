"""`pyovn replace` and `pyovn restore` on an imitated installation. tests/clients has real ones."""

import fcntl
import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from contextlib import nullcontext
from functools import partial
from itertools import count
from pathlib import Path
from types import SimpleNamespace

import pytest

from pyovn.catalogue.fix import line_of
from pyovn.catalogue.releases import TESTED
from pyovn.command_io.local_system import LocalSystem
from pyovn.diagnostics.tools.doctor import replaced
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.ovsdb.storage.log import encode
from pyovn.replacement import host_checks, ownership, steps
from pyovn.replacement.command_lines import command_line
from pyovn.replacement.databases import StoredDatabase
from pyovn.replacement.files import InstalledFile, State
from pyovn.replacement.installation import Installation
from pyovn.replacement.processes import Running
from pyovn.replacement.restarts import restart_commands
from pyovn.replacement.results import Obstacle
from pyovn.schemas import schema_of_file
from tests.docs.pages import ROOT
from tests.programs.installation import (
    BIN,
    ORIGINAL,
    ROW,
    files_in,
    old_schema,
    output_of,
    prefix,
    pyovn,
)
from tests.waiting import eventually

__all__ = ["prefix", "pyovn"]


def test_both_commands_can_be_repeated_and_leave_nothing_behind(prefix, pyovn):
    before = files_in(prefix)
    assert "not checked: releases" in pyovn("replace ovn-controller")
    pyovn("replace ovn-controller")
    assert "pyovn" in output_of(prefix / "bin/ovn-controller", "--version")
    assert [step["state"] for step in json.loads(pyovn("replace --json"))["steps"]] == ["replaced", *4 * ["original"]]
    for _ in range(2):
        pyovn("restore --force ovn-controller")
        assert files_in(prefix) == before


def test_check_changes_nothing_and_does_not_pass_what_it_cannot_see(prefix, pyovn):
    before = files_in(prefix)
    plan = json.loads(pyovn("replace --check --json", 2))["steps"]
    assert [step["program"] for step in plan if step["verdict"] != "not checked"] == ["schemas"]
    assert (plan[0]["program"], plan[-1]["program"]) == ("ovn-controller", "ovn-northd")
    assert files_in(prefix) == before


def test_daemon_has_the_directories_of_the_installation_unless_variables_name_others(prefix, pyovn):
    pyovn("replace ovsdb-server")
    usage = (prefix / "sbin/ovsdb-server", "--help")
    assert f"{prefix}/run (sockets), {prefix}/db (databases), {prefix}/log (logs)" in output_of(*usage)
    assert "/r (sockets), /e/openvswitch (databases)" in output_of(*usage, OVS_RUNDIR="/r", OVS_SYSCONFDIR="/e")


@pytest.mark.parametrize("words", ["nothing", "--timeout=0", "--prefix=/nonexistent ovn-northd", "--unknown"])
def test_bad_input_gets_one_line(prefix, pyovn, words):
    before = files_in(prefix)
    assert pyovn(f"replace ovn-controller {words}", 2).count("\n") == 1
    assert files_in(prefix) == before


@pytest.fixture
def running_server(prefix):
    """A process that holds the pid file of the installation's ovsdb-server."""
    (prefix / "run").mkdir()
    hold = "import sys; from pyovn.runtime.process.pidfile import *; make_pidfile(sys.argv[1]); print(); input()"
    command = [sys.executable, "-uc", hold, prefix / "run/ovsdb-server.pid"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        yield
        process.kill()


@pytest.mark.parametrize("variable", ["OVS_RUNDIR", "OVN_RUNDIR"])
def test_variable_that_hides_the_running_daemons_stops_the_command(prefix, pyovn, running_server, variable):
    before = files_in(prefix)
    os.environ[variable] = "/nonexistent"
    assert f"but {variable} names /nonexistent" in pyovn("replace ovs-vswitchd", 2)
    assert files_in(prefix) == before


@pytest.mark.parametrize("daemon", ["ovsdb-server", "ovs-vswitchd"])
def test_restart_with_ovs_ctl_keeps_the_chassis_name(prefix, monkeypatch, daemon):
    monkeypatch.setattr(Node, "settings", {"system-id": "host 1"})
    process = Running(daemon, daemon, [], "", unit="")
    (command,) = restart_commands(Installation([str(prefix)], 1), [process])
    assert "--system-id=host 1" in shlex.split(command, comments=True)


def test_switch_that_is_cleaning_up_is_not_asked_for_its_flows(prefix, monkeypatch):
    """Upstream's `ovs-ctl restart` would save no flows, and then empty the new bridges."""
    monkeypatch.setattr(Node, "settings", {"system-id": "host1"})
    monkeypatch.setattr(Installation, "uses_kernel_module", False)
    process = Running("ovs-vswitchd", "ovs-vswitchd", [], sys.executable, unit="")
    (command,) = restart_commands(Installation([str(prefix)], 1), [process])
    assert command.partition("  #")[0].split(" && ") == [
        "ovs-appctl -t ovs-vswitchd exit --cleanup",
        "ovs-ctl stop --no-ovsdb-server >/dev/null 2>&1",
        "ovs-ctl start --no-ovsdb-server --system-id=host1",
    ]


@pytest.mark.parametrize("is_running", [False, True])
def test_restore_removes_the_guard_or_lets_the_running_switch_do_so(prefix, pyovn, monkeypatch, is_running):
    pyovn("replace ovs-vswitchd")
    done = []
    monkeypatch.setattr(steps, "clean_kernel", lambda rundir: done.append("removed"))
    if is_running:
        monkeypatch.setattr(LocalSystem, "ask", lambda system, daemon, command: done.append(command))
    steps.restore(Installation([str(prefix)], 1), ["ovs-vswitchd"], keeps_changes=False)
    assert done == ["dpif/remove-guard-at-exit" if is_running else "removed"]


def test_second_command_is_refused_by_a_lock_that_no_other_user_can_open(prefix, pyovn):
    before = files_in(prefix)
    with steps.exclusive(Installation([str(prefix)], 1), ["ovn-controller"]):
        assert "is running" in pyovn("replace ovn-controller", 2)
        assert "is running" in pyovn("restore ovn-controller", 2)
        (lock,) = files_in(prefix).keys() - before.keys()
        assert not lock.stat().st_mode & 0o077
    assert files_in(prefix) == before


def test_locks_on_readable_files_do_not_block_restore(prefix, pyovn, request):
    before = files_in(prefix)
    pyovn("replace ovn-controller")
    for path in (prefix, *prefix.rglob("*")):
        lock = os.open(path, os.O_RDONLY)
        request.addfinalizer(partial(os.close, lock))
        fcntl.flock(lock, fcntl.LOCK_EX)
    pyovn("restore --force ovn-controller")
    assert files_in(prefix) == before


def test_read_lock_on_a_stale_pid_file_does_not_count_as_a_daemon(prefix):
    (prefix / "run").mkdir()
    (prefix / "run/ovn-controller.pid").write_text("1\n")
    hold = "import fcntl, sys; file = open(sys.argv[1]); fcntl.lockf(file, fcntl.LOCK_SH); print(); sys.stdin.read()"
    command = [sys.executable, "-uc", hold, prefix / "run/ovn-controller.pid"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        assert Installation([str(prefix)], 1).is_stopped


@pytest.fixture
def bundle(prefix, tmp_path, monkeypatch):
    """The directory of an imitated bundle, from which the commands seem to run."""
    top = tmp_path / "opt/pyovn"
    for name in ("COMPONENTS", "bin/ovn-central", "bin/ovn-controller", "lib/module.py", "../../elsewhere/library"):
        file = Path(os.path.normpath(top / "1.0" / name))
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text("#!/bin/sh\n")
        file.chmod(0o755)
    (top / "current").symlink_to("1.0")
    (top / "1.0/lib/library").symlink_to("../../../elsewhere/library")
    monkeypatch.setattr(sys, "prefix", str(top / "1.0"))
    monkeypatch.setattr(sys, "executable", str(top / "1.0/bin/python3"))
    return top


EXPOSED = ["..", ".", "1.0", "1.0/bin/ovn-controller", "1.0/lib", "1.0/lib/module.py", "../elsewhere"]


@pytest.mark.parametrize("name", EXPOSED)
@pytest.mark.parametrize("change", ["owner", "group write", "other write"])
def test_bundle_that_another_user_can_change_is_an_obstacle(prefix, pyovn, bundle, name, change):
    exposed = (bundle / name).resolve()
    if change != "owner":
        exposed.chmod(0o775 if change == "group write" else 0o757)
    elif os.geteuid():
        pytest.skip("needs root")
    else:
        os.chown(exposed, 65534, -1)
    before = files_in(prefix)
    assert f"can change {exposed}, " in pyovn("replace ovn-controller", 1)
    assert files_in(prefix) == before


@pytest.mark.parametrize(("name", "status"), [("..", 0), ("1.0/lib", 1)])
def test_sticky_directory_is_safe_only_above_the_bundle(pyovn, bundle, name, status):
    (bundle / name).chmod(0o1777)
    pyovn("replace ovn-controller", status)


def test_link_to_a_name_that_another_user_can_create_is_an_obstacle(pyovn, bundle):
    (bundle / "../elsewhere/library").unlink()
    (bundle / "../elsewhere").chmod(0o1777)
    assert "elsewhere, " in pyovn("replace ovn-controller", 1)


def test_unsafe_bundle_is_reported_after_the_replacement_too(pyovn, bundle):
    pyovn("replace ovn-controller")
    (bundle / "1.0/lib").chmod(0o777)
    assert "blocked" in pyovn("replace --check ovn-controller", 1)
    assert "nothing was changed" in pyovn("replace ovn-controller", 1)
    pyovn("restore --force ovn-controller")


def test_installation_from_a_wheel_is_examined_with_its_python_and_its_dependencies():
    directories = ownership.own_code()
    for file in (ownership.__file__, json.__file__, pytest.__file__, BIN / "ovn-controller"):
        assert any(map(Path(file).is_relative_to, directories)), file


def test_original_is_not_kept_where_another_user_can_change_it(prefix, pyovn):
    (prefix / "lib").mkdir()
    (prefix / "lib").chmod(0o777)
    assert f"can change {prefix}/lib, " in pyovn("replace schemas", 1)


@pytest.mark.parametrize("verbs", [["restore"], ["replace", "restore"]])
def test_upgraded_program_is_not_overwritten_by_the_older_original(prefix, pyovn, verbs):
    pyovn("replace ovn-controller")
    (prefix / "bin/ovn-controller").write_text(upgraded := ORIGINAL.replace("25.03.0", "25.03.1"))
    assert "ovn-controller: undone" in pyovn("replace")
    for verb in verbs:
        pyovn(f"{verb} --force ovn-controller")
    assert (prefix / "bin/ovn-controller").read_text() == upgraded


def test_doctor_reports_overwritten_files_and_a_missing_program(prefix, pyovn, monkeypatch):
    monkeypatch.setattr(replaced, "PREFIXES", [str(prefix)])
    node = Node(LocalSystem(1), {}, {})
    pyovn("replace ovn-northd")
    assert list(replaced.replacements(node)) == []

    northd = prefix / "bin/ovn-northd"
    northd.write_text(northd.read_text().replace(str(BIN), "/removed"))
    (prefix / "share/ovn/ovn-sb.ovsschema").write_text(json.dumps(old_schema("ovn-sb.ovsschema")))
    missing, overwritten = replaced.replacements(node)
    assert "has been removed" in missing.sentence and output_of(northd).startswith("original")
    assert line_of(overwritten.fix).startswith("pyovn replace schemas")

    pyovn("replace ovn-northd")
    assert list(replaced.replacements(node)) == []


def is_killed_in(work, calls):
    """Run `work` in a process that dies before a change of the file system, after it has made this many."""
    if child := os.fork():
        status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        assert status in (0, 9)
        return status == 9
    made = count()
    events = ("open", "os.rename", "os.remove", "os.mkdir", "os.rmdir", "os.chmod")
    sys.addaudithook(lambda event, _: event in events and next(made) == calls and os._exit(9))
    try:
        work()
        os._exit(0)
    finally:
        os._exit(1)


@pytest.mark.parametrize("replaces_again", [False, True])
def test_interruption_at_any_point_leaves_a_program_and_loses_no_original(prefix, replaces_again):
    file = InstalledFile(str(prefix), "ovn-controller")
    before = files_in(prefix)
    script = b"# pyovn replace"
    for calls in count():
        if not is_killed_in(lambda: (file.replace(script), file.restore()), calls):
            break
        assert file.path.read_bytes() in (ORIGINAL.encode(), script) and os.access(file.path, os.X_OK)
        if replaces_again:
            file.replace(script)
            assert file.state is State.REPLACED
        file.restore()
        assert files_in(prefix) == before
    assert calls > 20


def test_northd_brings_schemas_and_a_backup_and_stays_once_the_database_is_converted(prefix, pyovn):
    database = prefix / "db/ovnnb_db.db"
    before = files_in(prefix)
    (backup,) = json.loads(pyovn("replace --json ovn-northd"))["backups"]
    output_of(BIN / "ovsdb-tool", "convert", database, prefix / "share/ovn/ovn-nb.ovsschema")
    converted = files_in(prefix)
    for program in ("ovn-northd", "schemas"):
        assert "has been converted" in pyovn(f"restore {program}", 1)
    database.write_text("damaged")
    assert "may have been converted" in pyovn("restore schemas", 1)
    database.write_bytes(converted[database][0])
    assert files_in(prefix) == converted

    os.replace(backup, database)
    pyovn("restore ovn-northd")
    assert files_in(prefix).items() >= before.items()


def test_second_attempt_puts_its_backup_at_the_usual_name_and_keeps_the_first(prefix, pyovn):
    database = prefix / "db/ovnnb_db.db"
    first = database.read_bytes()
    pyovn("replace schemas")
    pyovn("restore schemas")
    database.write_bytes(second := first + encode({"Logical_Switch": {ROW: {"name": "new"}}}))
    pyovn("replace schemas")
    assert [Path(f"{database}.before-pyovn{end}").read_bytes() for end in ("", ".1")] == [second, first]


@pytest.mark.parametrize(("version", "status"), [("25.03.0", 1), ("26.03.0", 0)])
def test_older_controller_is_not_restored_while_the_release_of_the_cloud_is_unknown(prefix, pyovn, version, status):
    (prefix / "bin/ovn-controller").write_text(ORIGINAL.replace("25.03.0", version))
    pyovn("replace ovn-controller")
    assert ("stops forwarding" in pyovn("restore ovn-controller", status)) == bool(status)


def test_older_schemas_are_not_restored_if_no_database_is_found(prefix, pyovn):
    (prefix / "db/ovnnb_db.db").unlink()
    pyovn("replace ovn-northd")
    assert "may have been converted" in pyovn("restore ovn-northd", 1)


def test_database_of_a_stopped_server_is_found_by_the_options_of_its_service(prefix, pyovn, tmp_path):
    database = tmp_path / "elsewhere.db"
    database.write_bytes((prefix / "db/ovnnb_db.db").read_bytes())
    (prefix / "etc/default").mkdir(parents=True)
    (prefix / "etc/default/ovn-central").write_text(f'OVN_CTL_OPTS="--db-nb-file={database}"\n')
    assert "no longer suit" in pyovn("replace schemas")
    output_of(BIN / "ovsdb-tool", "convert", database, prefix / "share/ovn/ovn-nb.ovsschema")
    assert f"{database}.before-pyovn of 20" in pyovn("restore schemas", 1)
    assert f"{database}.before-pyovn of 20" in pyovn("replace ovn-northd")


def test_schemas_are_not_restored_without_northd(pyovn):
    pyovn("replace ovn-northd")
    assert "would pause" in pyovn("restore schemas", 1)


def test_schemas_are_refused_if_the_conversion_would_fail(prefix, pyovn):
    with (prefix / "db/ovnnb_db.db").open("ab") as database:
        database.write(encode({"Meter": {ROW: {"unit": "of a patched OVN"}}}))
    before = files_in(prefix)
    assert "would start with an empty database" in pyovn("replace ovn-controller ovn-northd", 1)
    assert files_in(prefix) == before


def test_current_schemas_are_left_alone(prefix, pyovn):
    for file in prefix.glob("share/ovn/*.ovsschema"):
        file.write_text(json.dumps(schema_of_file(file.name).to_json()))
    before = files_in(prefix)
    pyovn("replace schemas")
    assert files_in(prefix) == before


def test_server_hands_only_clustered_files_to_the_original(prefix, pyovn):
    pyovn("replace ovsdb-server")
    server = prefix / "sbin/ovsdb-server"
    member = prefix / "db/member.db"
    output_of(BIN / "ovsdb-tool", "create-cluster", member, prefix / "share/ovn/ovn-sb.ovsschema", "unix:raft")
    (config := prefix / "config.json").write_text(json.dumps({"databases": {str(member): None}}))
    for words in ([member], ["--config-file", config], [f"--config-file={config}"], ["--of-upstream", member]):
        arguments = [f"--log-file={prefix}/server.log", *map(str, words)]
        assert output_of(server, *arguments) == f"original {' '.join(arguments)} 25.03.0\n"
    assert (prefix / "server.log").read_text().count("pyovn executes upstream's") == 3
    assert output_of(server, "--unixctl=none", "--run=echo served", prefix / "db/ovnnb_db.db") == "served\n"


def step_of(pyovn, program, status=2):
    return json.loads(pyovn(f"replace --check --json {program}", status))["steps"][-1]


def problems(step, kind):
    return " ".join(concern["problem"] for concern in step[kind])


@pytest.mark.parametrize(
    ("file", "version", "is_tested"),
    [
        ("bin/ovn-controller", "22.03.8", False),
        ("bin/ovn-controller", "23.03.1", True),
        ("bin/ovn-northd", "26.03.9", True),
        ("bin/ovn-northd", "26.09.0", False),
        ("bin/ovn-northd", "patched", False),
        ("sbin/ovsdb-server", "2.17.9", False),
        ("sbin/ovsdb-server", "3.7.1", True),
        ("sbin/ovs-vswitchd", "3.10.0", False),
        ("sbin/ovs-vswitchd", "4.0.0", False),
    ],
)
def test_untested_release_gets_a_warning(prefix, pyovn, file, version, is_tested):
    (prefix / file).write_text(ORIGINAL.replace("25.03.0", version))
    assert ("is tested with" not in problems(step_of(pyovn, Path(file).name), "warnings")) == is_tested


@pytest.mark.parametrize(("version", "is_tested"), [("22.09.1", False), ("23.03.1", True), ("patched", False)])
def test_conversion_of_stopped_databases_warns_of_an_untested_release(prefix, pyovn, version, is_tested):
    (prefix / "bin/ovn-northd").write_text(ORIGINAL.replace("25.03.0", version))
    warnings = problems(step_of(pyovn, "schemas", status=0), "warnings")
    assert ("the conversion is tested with" not in warnings) == is_tested


def test_manual_has_the_table_of_tested_releases():
    rows = (f"| {each.part} | {each.peer} | {each.releases} | {each.with_older or 'not tested'} |" for each in TESTED)
    assert "\n".join(rows) in (ROOT / "docs/guides/install.md").read_text()


@pytest.mark.parametrize(
    ("program", "arguments", "refused"),
    [
        ("ovsdb-server", "--remote=pfd:3 --remote=db:a,b,c --remote=ptcp:6641:[::1] -vfile:info", ""),
        ("ovsdb-server", "relay:OVN_Southbound:tcp:192.0.2.1:6642,cid:1234 --sync-from=ssl:a.test:6641", ""),
        ("ovsdb-server", "--remote=pvsock:3", "pvsock:3"),
        ("ovsdb-server", "--remote=pfd:4", "pfd:4"),
        ("ovsdb-server", "--remote=ptcp:6641:central.test", "central.test"),
        ("ovsdb-server", "--sync-from=vsock:1", "vsock:1"),
        ("ovsdb-server", "relay:OVN_Southbound:tcp:192.0.2.1:6642,vsock:1", "vsock:1"),
        ("ovsdb-server", "--config-file=CONFIG", "pvsock:4"),
        ("ovn-northd", "--ovnnb-db=unix:nb.sock --ovnsb-db=tcp:192.0.2.1:6642,tcp:192.0.2.2:6642", ""),
        ("ovn-northd", "--ovnsb-db=vsock:1", "vsock:1"),
        ("ovn-controller", "vsock:1", "vsock:1"),
        ("ovn-controller", "unix:db.sock -vmodule_of_a_later_release:dbg", "module_of_a_later_release"),
        ("ovs-vswitchd", "unix:db.sock another", "another"),
    ],
)
def test_values_on_the_command_line_are_checked(tmp_path, program, arguments, refused):
    (config := tmp_path / "config.json").write_text('{"remotes": {"pvsock:4": {}}, "databases": {}}')
    process = Running(program, program, arguments.replace("CONFIG", str(config)).split(), "", "", range(3, 4))
    found = list(command_line(program, SimpleNamespace(running=lambda name: [process])))
    assert [isinstance(each, Obstacle) and refused in each.problem for each in found] == [True] * bool(refused)


def add_row(prefix, **tables):
    with (prefix / "db/ovnnb_db.db").open("ab") as database:
        database.write(encode(tables))


def test_conversion_needs_room_for_three_copies_and_a_repeated_step_checks_again(prefix, pyovn, monkeypatch):
    add_row(prefix, Logical_Switch={ROW: {"name": "x" * (2 << 20)}})
    size = (prefix / "db/ovnnb_db.db").stat().st_size
    disk = SimpleNamespace(free=3 * size - 1)
    monkeypatch.setattr(shutil, "disk_usage", lambda folder: disk)
    before = files_in(prefix)
    assert "KiB are free" in pyovn("replace schemas", 1)
    assert files_in(prefix) == before

    disk.free = 4 * size
    pyovn("replace schemas")
    disk.free = 3 * size
    pyovn("replace schemas")
    disk.free = size
    assert "KiB are free" in pyovn("replace schemas", 1)


def test_conversion_needs_inodes(pyovn, monkeypatch):
    monkeypatch.setattr(shutil, "disk_usage", lambda folder: SimpleNamespace(free=1 << 30))
    monkeypatch.setattr(os, "statvfs", lambda folder: SimpleNamespace(f_files=40, f_favail=3))
    assert "inodes in" in pyovn("replace schemas", 1)


def test_conversion_needs_room_beside_the_link_to_a_database(prefix, pyovn, monkeypatch):
    link = prefix / "db/ovnnb_db.db"
    with tempfile.TemporaryDirectory(dir="/dev/shm") as elsewhere:
        for file in prefix.glob("db/*.db"):
            file.symlink_to(shutil.move(file, elsewhere))
        free = {link.parent: 0, Path(elsewhere): 1 << 30}
        monkeypatch.setattr(shutil, "disk_usage", lambda folder: SimpleNamespace(free=free[folder]))
        assert f"in {link.parent}, but 0 KiB are free" in pyovn("replace schemas", 1)


def test_repeated_step_renews_only_a_stale_backup_and_keeps_the_older_one(prefix, pyovn):
    database = prefix / "db/ovnnb_db.db"
    first = database.read_bytes()
    assert "backup: " in pyovn("replace schemas")
    assert "backup: " not in pyovn("replace schemas")
    add_row(prefix, Logical_Switch={ROW: {"name": "new"}})
    assert "backup: " in pyovn("replace schemas")
    backups = sorted(prefix.glob("db/*.before-pyovn*"))
    assert [file.read_bytes() for file in backups] == [database.read_bytes(), first]


def test_way_back_does_not_keep_ignoring_old_hosts(prefix, pyovn):
    add_row(prefix, NB_Global={ROW: {"options": ["map", [["ignore_old_chassis", "true"], ["other", "1"]]]}})
    (backup,) = json.loads(pyovn("replace --json schemas"))["backups"]
    (root,) = StoredDatabase(Path(backup)).load().tables["NB_Global"].rows.values()
    assert root.options == {"other": "1"}
    assert "backup: " not in pyovn("replace schemas")
    assert "remove NB_Global . options ignore_old_chassis" in pyovn("restore schemas")


@pytest.mark.parametrize("is_pinned", [True, False])
def test_host_without_flows_can_be_checked_only_if_a_pin_explains_that(is_pinned):
    settings = {"ovn-match-northd-version": str(is_pinned).lower()}
    node = SimpleNamespace(settings=settings, integration_bridge="br-int", output=lambda *words: "")
    with nullcontext() if is_pinned else pytest.raises(CannotCheck, match="has no flows"):
        (warning,) = host_checks.logical_flows(SimpleNamespace(host=node))
        assert not isinstance(warning, Obstacle)


def test_doctor_finds_the_files_of_a_prefix_and_a_conversion_that_waits(prefix, pyovn, tmp_path):
    database = (prefix / "db/ovnnb_db.db").rename(tmp_path / "elsewhere.db")
    pyovn("replace schemas")
    env = {"PATH": "/usr/bin:/bin"}
    run = prefix / "run"
    run.mkdir()
    files = f"--pidfile={run}/ovnnb_db.pid", f"--unixctl={run}/ovnnb_db.ctl", f"--remote=punix:{run}/ovnnb_db.sock"
    directories = {f"OVS_{kind}DIR": str(run) for kind in ("RUN", "LOG", "DB")}
    with subprocess.Popen([BIN / "ovsdb-server", database, *files], env=env | directories) as server:
        try:
            eventually((run / "ovnnb_db.sock").exists)
            assert Node(LocalSystem(10), os.environ, {}).database_files == [str(database)]
            doctor = [BIN / "pyovn", "doctor", "--json", "--timeout=30", f"--prefix={prefix}"]
            checks = json.loads(subprocess.run(doctor, env=env, capture_output=True).stdout)["checks"]
        finally:
            server.terminate()
    (fault,) = next(check["faults"] for check in checks if check["name"] == "replacements")
    assert "OVN_Northbound is converted" in fault["problem"]
    assert shlex.split(fault["fix"], comments=True) == ["pyovn", "replace", f"--prefix={prefix}", "schemas"]


def test_doctor_refuses_a_prefix_without_an_installation(tmp_path):
    done = subprocess.run([BIN / "pyovn", "doctor", f"--prefix={tmp_path}"], capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (2, f"pyovn doctor: found no installation of upstream in '{tmp_path}'\n")
