"""A restart by ovs-ctl or ovn-ctl either runs to completion, or is refused before it stops anything. ovs-vswitchd uses
dummy devices.
"""

import os
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from pyovn.programs import ovs_ctl
from pyovn.services import service
from tests.integration.central_nodes import member
from tests.integration.ctl_machine import Machine
from tests.integration.dummy_host import DUMMY, Host
from tests.runtime.processes import command
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.long, pytest.mark.essential, pytest.mark.integration]

RESTART = ["restart", "--no-monitor", "--ovs-vswitchd-priority=0", f"--ovs-vswitchd-options={' '.join(DUMMY)}"]


@pytest.fixture
def host(tmp_path):
    made = Host(tmp_path)
    assert made.ctl("start").returncode == 0
    made.vsctl("add-br br0")
    made.ofctl("add-flow br0 icmp,actions=drop")
    yield made
    made.ctl("stop")


@pytest.fixture
def central(tmp_path):
    made = Machine(tmp_path)
    made.ovn("start_nb_ovsdb")
    made.must("ovn-nbctl", "ls-add", "web")
    yield made
    made.ovn("stop_nb_ovsdb")


def begin(place, name, *words):
    return subprocess.Popen(
        [*command(name), *words], env=place.env, stdout=subprocess.PIPE, text=True, start_new_session=True
    )


def read_until(process, text):
    assert any(text in line for line in process.stdout)


def assert_refused(done, reason):
    assert (done.returncode, done.stderr.count("\n"), "Stopping" in done.stdout) == (1, 1, False)
    assert reason in done.stderr


def test_restart_survives_the_loss_of_its_terminal(host):
    with begin(host, "ovs-ctl", *RESTART) as restart:
        read_until(restart, "Stopping ovsdb-server")
        restart.stdout.close()
        for number in (signal.SIGINT, signal.SIGHUP):
            os.killpg(restart.pid, number)
    assert restart.returncode == 0
    assert "icmp" in host.ofctl("dump-flows br0")
    host.assert_complete()


def test_restarted_cluster_member_exits_on_sigint_and_sighup(central):
    for number in (signal.SIGINT, signal.SIGHUP):
        central.ovn("restart_nb_ovsdb", *member("nb"))
        os.kill(int((central.folder / "ovnnb_db.pid").read_text()), number)
        eventually(lambda: central.ovn("status_ovnnb") == "not-running\n")


def test_cluster_member_is_not_restarted_without_its_cluster_options(central):
    central.ovn("restart_nb_ovsdb", *member("nb"))
    assert_refused(central.run("ovn-ctl", "restart_nb_ovsdb"), "cluster-local-addr")
    central.ovn("stop_nb_ovsdb")
    assert_refused(central.run("ovn-ctl", "start_nb_ovsdb"), "cluster-local-addr")


@pytest.mark.parametrize(
    "options",
    [
        "--db-nb-create-insecure-remote=yes --db-nb-addr=localhost",
        "--db-nb-create-insecure-remote=yes --db-nb-port=99999",
        "-- --remote=pvsock:3",
        "-- --remote ptcp:6641:localhost",
        "-- --sync-from vsock:1",
    ],
)
def test_database_is_not_restarted_with_an_invalid_remote(central, options):
    assert_refused(central.run("ovn-ctl", "restart_nb_ovsdb", *options.split()), "is not a valid remote")
    assert "web" in central.must("ovn-nbctl", "ls-list")


def test_switch_is_not_restarted_with_an_invalid_remote_of_its_database(host):
    restarted = host.ctl("restart", "--ovsdb-server-options=--remote=ptcp:6640:localhost")
    assert_refused(restarted, "ptcp:6640:localhost is not a valid remote")
    assert "icmp" in host.ofctl("dump-flows br0")


def test_second_restart_of_the_switch_waits_for_the_first(host):
    with begin(host, "ovs-ctl", *RESTART) as first:
        read_until(first, "Stopping ovs-vswitchd")
        second = host.ctl("restart")
    assert (first.returncode, second.returncode, "Saving flows." in second.stdout) == (0, 0, True)
    assert "icmp" in host.ofctl("dump-flows br0")


def test_concurrent_restarts_of_a_database_succeed(central):
    restarts = [begin(central, "ovn-ctl", "--no-monitor", "restart_nb_ovsdb") for _ in range(2)]
    outputs = [restart.communicate(timeout=2 * PATIENCE_S)[0] for restart in restarts]
    assert [restart.returncode for restart in restarts] == [0, 0]
    assert all("Stopping" in output and "Starting" in output for output in outputs)


def test_restart_is_refused_if_the_flows_cannot_be_saved(host):
    (host.folder / "saved-flows").write_text("")
    assert_refused(host.ctl("restart"), "nothing was stopped")
    assert len(switch_processes(host)) == 1


WITHOUT_LIBRT = "import sys, pyovn.core.compiled as module; module.IS_COMPILED = True; sys.modules['librt'] = None"


def damage_installation(place, monkeypatch, code):
    """Make each new Python process of a place run `code` first."""
    site = place.folder / "site"
    site.mkdir()
    (site / "sitecustomize.py").write_text(code)
    env = place.env
    env["PYTHONPATH"] += f":{site}"
    monkeypatch.setattr(type(place), "env", env)


@pytest.mark.parametrize("options", [(), ("--delete-bridges",)])
def test_restart_is_refused_if_the_compiled_switch_lacks_its_library(host, monkeypatch, options):
    before = switch_processes(host)
    damage_installation(host, monkeypatch, WITHOUT_LIBRT)
    done = host.ctl("restart", *options)
    assert_refused(done, "the next ovs-vswitchd cannot start")
    assert "librt" in done.stderr
    assert switch_processes(host) == before
    assert "icmp" in host.ofctl("dump-flows br0")


def test_ovn_ctl_refuses_to_restart_a_daemon_whose_code_does_not_load(central, monkeypatch):
    damage_installation(central, monkeypatch, "import sys; sys.modules['pyovn.daemons.ovsdb_server'] = None")
    assert_refused(central.run("ovn-ctl", "restart_nb_ovsdb"), "the next ovsdb-server cannot start")
    assert "web" in central.must("ovn-nbctl", "ls-list")


def switch_processes(host):
    """The processes that have the pid file of the host's switch in their command line."""
    found = []
    for file in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError):
            if f"--pidfile={host.folder}/ovs-vswitchd.pid".encode() in file.read_bytes():
                found.append(int(file.parent.name))
    return found


def test_next_switch_is_loaded_before_the_stop_and_ends_if_the_restart_is_killed(host):
    (old,) = switch_processes(host)
    with begin(host, "ovs-ctl", *RESTART) as restart:
        read_until(restart, "Saving flows")
        restart.send_signal(signal.SIGSTOP)
        assert len(switch_processes(host)) == 2
        restart.kill()
    eventually(lambda: switch_processes(host) == [old])


def test_switch_keeps_running_and_no_saved_flows_grow_old_if_the_server_does_not_come_back(host):
    before = switch_processes(host)
    done = host.ctl("restart", "--extra-dbs=missing.db")
    assert done.returncode == 1 and "missing.db" in done.stderr
    assert switch_processes(host) == before and not (host.folder / "saved-flows").exists()


def test_restart_is_refused_if_a_daemon_would_refuse_its_options(host):
    for option in (
        "--db-schema=missing",
        "--db-file=/proc/none/db",
        "--db-sock=/proc/none/s",
        "--rotate=x",
        "--ovsdb-server-options=--x",
    ):
        assert_refused(host.ctl("restart", option), option.partition("=")[2])


@pytest.mark.parametrize("becomes_cluster", [False, True])
def test_restart_is_refused_while_the_database_file_is_damaged_and_works_after_compaction(central, becomes_cluster):
    restart = ["restart_nb_ovsdb", *(member("nb") if becomes_cluster else ())]
    file = central.folder / "ovnnb_db.db"
    with file.open("r+b") as stream:
        stream.seek(file.read_bytes().index(b"OVSDB JSON", 1))
        stream.write(b"damage")
    assert_refused(central.run("ovn-ctl", *restart), "ovsdb-server/compact")
    central.appctl("ovsdb-server/compact", target=str(central.folder / "ovnnb_db.ctl"))
    central.ovn(*restart)
    assert "web" in central.must("ovn-nbctl", "ls-list")


def test_file_is_not_converted_to_the_schema_of_another_database(central):
    option = "--db-nb-schema=/usr/share/pyovn/ovn-sb.ovsschema"
    assert_refused(central.run("ovn-ctl", "restart_nb_ovsdb", option), "OVN_Southbound")
    central.ovn("stop_nb_ovsdb")
    assert_refused(central.run("ovn-ctl", "start_nb_ovsdb", option), "OVN_Southbound")
    assert central.must("ovsdb-tool", "db-name", "ovnnb_db.db") == "OVN_Northbound\n"


def test_restart_queries_a_hung_ovs_vswitchd_only_once_and_saves_no_flows(host, monkeypatch, capsys):
    ask = service.ask
    asked = []
    pid = int((host.folder / "ovs-vswitchd.pid").read_text())

    def ask_briefly(daemon, *words, patience_s=PATIENCE_S):
        if service.pid_of(daemon) == pid:
            asked.append(words)
            patience_s = 0.1
        return ask(daemon, *words, patience_s=patience_s)

    monkeypatch.setattr(service, "ask", ask_briefly)
    monkeypatch.setattr(service, "TERM_S", 0.1)
    for name, value in host.env.items():
        monkeypatch.setenv(name, value)
    os.kill(pid, signal.SIGSTOP)
    assert ovs_ctl.run(RESTART, host.env) == 0
    assert len(asked) == 1 and "Saving" not in capsys.readouterr().out
    assert "icmp" not in host.ofctl("dump-flows br0")


def test_restore_script_accepts_any_bridge_name(host):
    names = ("-x", "a:b")
    for name in names:
        host.vsctl(f"add-br {name}")
        host.ofctl(f"add-flow unix:{host.folder}/{name}.mgmt icmp,actions=drop")
    assert host.ctl("save-flows", "kept").returncode == 0
    for name in names:
        host.ofctl(f"del-flows unix:{host.folder}/{name}.mgmt")
    done = host.program(["env", f"PATH={Path(sys.executable).parent}:/usr/bin:/bin", "sh", "kept/restore"])
    assert (done.returncode, done.stderr) == (0, "")
    assert all("icmp" in host.ofctl(f"dump-flows unix:{host.folder}/{name}.mgmt") for name in names)
