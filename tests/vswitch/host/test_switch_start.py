"""Startup of `ovs-vswitchd`: its bridges exist when `--detach` returns, and of two processes on one database only one
forwards.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.leftovers import Processes
from tests.vswitch.host.dummy_host import FRAME, SWITCH, Host
from tests.waiting import eventually

pytestmark = pytest.mark.long

OTHER = (
    "--enable-dummy",
    "--detach",
    "--no-chdir",
    "--pidfile=other.pid",
    "--log-file=other.log",
    "--unixctl=other.ctl",
)


@pytest.fixture
def host(tmp_path: Path) -> Iterator[Host]:
    """A host whose br0 has two ports."""
    made = Host(tmp_path / "a")
    try:
        made.boot()
        made.vsctl("add-br", "br0", "--", "add-port", "br0", "p1", "--", "add-port", "br0", "p2")
        yield made
    finally:
        made.end()


def kill(host: Host, pidfile: str) -> None:
    """Kill a daemon without letting it clean up, and wait until it has exited."""
    with Processes([int((host.folder / pidfile).read_text())]) as daemon:
        daemon.kill()


def test_bridges_exist_when_detach_returns(host: Host) -> None:
    kill(host, f"{SWITCH}.pid")
    assert host.run(SWITCH, *OTHER).returncode == 0
    assert "bridge br0: added interface p2 on port 2" in (host.folder / "other.log").read_text()
    host.started[-1] = f"{host.folder}/other.ctl"


def test_second_vswitchd_waits_until_the_first_has_exited(host: Host) -> None:
    started = host.run(SWITCH, *OTHER)
    control = f"{host.folder}/other.ctl"
    host.started.append(control)
    assert started.returncode == 0
    assert "another ovs-vswitchd process is running, disabling this process (pid " in started.stderr
    assert "br0" not in host.appctl("dpif/show", target=control)
    # The second ovs-vswitchd must leave the bridges of the first alone.
    assert (host.folder / "br0.mgmt").exists()
    assert host.ask("netdev-dummy/receive", "p1", FRAME) == ""
    kill(host, f"{SWITCH}.pid")
    host.started.remove(SWITCH)
    eventually(lambda: "p2 2/2" in host.appctl("dpif/show", target=control))
    host.vsctl("add-port", "br0", "p3")


IMPATIENT = (
    "import sys; from pyovn.daemons import ovs_vswitchd as daemon; from pyovn.programs import ovs_vswitchd;"
    "daemon.PATIENCE_S = 0.5; sys.exit(ovs_vswitchd.main())"
)


def test_unavailable_database_delays_the_start_only_briefly(tmp_path: Path) -> None:
    host = Host(tmp_path)
    started = host.program([sys.executable, "-c", IMPATIENT, *OTHER, "unix:nobody.sock"])
    assert started.returncode == 0
    host.started.append(f"{tmp_path}/other.ctl")
    host.end()
    assert "the configuration is not fully applied after 0.5 s; continuing in the background" in started.stderr


def test_start_with_upstream_test_options_logs_only_expected_modules(host: Host) -> None:
    kill(host, f"{SWITCH}.pid")
    host.vsctl("--no-wait", "del-br", "br0")
    started = host.run(SWITCH, *OTHER, "--disable-system", "--disable-system-route")
    host.started[-1] = f"{host.folder}/other.ctl"
    assert {line.split("|")[2] for line in started.stderr.splitlines()} <= {"vlog", "reconnect", "vswitchd"}
