"""The upgrade of an active gateway under traffic: it stays on standby until both of its daemons have restarted.

`tests/vswitch/test_standby.py` tests the time limits in simulated time.
"""

import os
import re
import subprocess

import pytest

from pyovn.schemas.__main__ import write
from tests.integration.needs import SYSTEM_PATH, need
from tests.integration.two_hosts import HERE, LIMIT_S, OURS, logs, mixed

pytestmark = [pytest.mark.integration, pytest.mark.long]


def play(directory, scenario, **settings):
    need()
    write(directory / "schemas")
    environment = {
        "PATH": f"{OURS}:{SYSTEM_PATH}",
        "HOME": str(directory),
        "SCHEMAS": str(directory / "schemas"),
        **settings,
    }
    command = ["sh", HERE / "gateway_upgrade.sh", f"pyovn{os.getpid()}", directory / "run", scenario]
    done = subprocess.run(
        command, env=environment, text=True, timeout=LIMIT_S, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
    )
    assert done.returncode == 0, done.stdout + logs(directory)
    printed = done.stdout.partition(f"== {scenario}\n")[2]
    print(printed)
    return printed


def lost_without_a_controller(printed):
    """The lost probes to a VM on another host, and to a VM on the gateway."""
    return [int(count) for count in re.findall(r"lost without a controller: (\d+)", printed)]


@pytest.mark.parametrize("drains", ["true", "false"])
@pytest.mark.parametrize("way", ["commands", "units", "image"])
def test_no_probe_is_lost_between_the_two_failovers(tmp_path, way, drains):
    assert lost_without_a_controller(play(tmp_path, way, DRAINS=drains)) == [0, 0]


@pytest.mark.reference
def test_no_probe_is_lost_with_upstream_on_the_other_hosts(tmp_path):
    assert lost_without_a_controller(play(tmp_path, "commands", OTHERS=str(mixed(tmp_path, ())))) == [0, 0]


@pytest.mark.skipif(
    "PYOVN_EARLIER" not in os.environ, reason="needs PYOVN_EARLIER, the directory of an earlier release's programs"
)
@pytest.mark.parametrize("way", ["commands", "units"])
def test_no_probe_is_lost_in_an_upgrade_from_an_earlier_release(tmp_path, way):
    assert lost_without_a_controller(play(tmp_path, way, EARLIER=os.environ["PYOVN_EARLIER"])) == [0, 0]


@pytest.mark.parametrize("drains", ["true", "false"])
@pytest.mark.parametrize("scenario", ["interrupted", "standby_fails"])
def test_gateway_returns_without_a_new_controller(tmp_path, scenario, drains):
    assert re.findall("leader: (.*)", play(tmp_path, scenario, DRAINS=drains)) == ["hv2", "hv1"]


def test_gateway_without_a_standby_does_not_wait(tmp_path):
    printed = play(tmp_path, "standby_is_down")
    assert re.findall("(?m)^.*standby.*$", printed) == ["not on standby"]


def test_gateway_keeps_its_routers_if_the_standby_has_no_controller(tmp_path):
    printed = play(tmp_path, "standby_has_no_controller")
    assert "keeps its routers: hv2 does not answer" in printed and "not on standby" in printed
