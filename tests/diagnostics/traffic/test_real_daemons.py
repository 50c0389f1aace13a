"""The exporter against traffic of known size on real daemons: pyovn's, upstream's, and those of older releases."""

import json
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from pyovn.lab.real.real_network import RealNetwork
from tests.diagnostics.traffic.network import CASES, PINGS, build, increases, parse, ping, select, total
from tests.integration import needs
from tests.integration.needs import NAMESPACES
from tests.runtime.processes import PYOVN
from tests.waiting import eventually

OLDER = list(filter(None, os.environ.get("PYOVN_OLDER", "").split(":")))
ATTEMPTS = 5
"""The kernels send neighbor discovery of their own accord, which the counters of ports include."""
QUIET_S = 1.2
"""Upstream's switch updates its flows' counters every half second."""
SUCCESS = 'ovn_collector_success{collector="logical_traffic"} 1'

pytestmark = [pytest.mark.integration, pytest.mark.long]


def run_in_namespaces(installation=""):
    needs.need("unshare", "nsenter", "ping", "curl")
    environment = dict(os.environ)
    if installation:
        environment["PATH"] = f"{installation}/bin:{installation}/sbin:{environment['PATH']}"
    command = [*NAMESPACES, sys.executable, "-m", __name__, "path" if installation else "own"]
    root = Path(__file__).parents[3]
    done = subprocess.run(command, cwd=root, env=environment, capture_output=True, text=True, timeout=1200, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_counters_are_exact_on_our_daemons():
    run_in_namespaces()


@pytest.mark.reference
def test_counters_are_exact_on_upstreams_daemons():
    run_in_namespaces(os.environ["PYOVN_REFERENCE"])


@pytest.mark.reference
@pytest.mark.parametrize("installation", OLDER)
def test_counters_are_exact_on_older_releases(installation):
    run_in_namespaces(installation)


class Cloud:
    def __init__(self, *, uses_own):
        self.net = build(RealNetwork(uses_own=uses_own))
        for machine in (*self.net.vms, "outside"):
            self.net.must(machine, "sysctl -qw net.ipv6.conf.all.router_solicitations=0")
        for host in self.net.hosts():
            northbound = "" if host == "node1" else f"OVN_NB_DB=tcp:{self.net.addresses['node1']}:6641"
            self.net.must(host, f"{northbound} setsid {PYOVN} metrics --traffic --port=8643 >/run/metrics.log 2>&1 &")

    def _scrape(self, host):
        text = self.net.sh(host, "curl -s http://127.0.0.1:8643/metrics").out
        return SUCCESS in text and parse(text)

    def scrape(self):
        time.sleep(QUIET_S)
        return [sample for host in self.net.hosts() for sample in eventually(lambda host=host: self._scrape(host))]

    def check(self, name):
        case = CASES[name]
        before = self.scrape()
        for _ in range(ATTEMPTS):
            self.net.sh(case.machine, case.command)
            after = self.scrape()
            found = increases(before, after, case.increases)
            if found == case.increases:
                print(f"exact: {name}", flush=True)
                return
            before = after
        raise AssertionError(f"{name}: found {found} instead of {case.increases}")

    def check_change(self, change):
        """Packets before and after a change are counted once, although no scrape sees the new flows without them."""
        query = "acl_packets name=no-ping"
        before = total(self.scrape(), query)
        change()
        self.net.sync()
        eventually(lambda: self.net.sh("vm2", "ping -c 1 -W 1 10.0.1.2").status == 0)
        self.net.sh("vm1", ping("10.0.1.3"))
        assert total(self.scrape(), query) == before + PINGS, change.__name__
        print(f"exact: {change.__name__}", flush=True)


def main():
    cloud = Cloud(uses_own=sys.argv[1] == "own")
    net = cloud.net
    for name in CASES:
        cloud.check(name)

    def replace_flow():
        net.nbctl("set", "ACL", "no-ping", "log=true")

    def restart_controller():
        net.stop("node2", "ovn-controller")
        net.start("node2", "ovn-controller")

    def restart_switch():
        net.stop("node2", "ovs-vswitchd")
        net.start("node2", "ovs-vswitchd")

    def restart_southbound_server():
        net.must("node1", "ovn-ctl restart_sb_ovsdb")

    for change in (replace_flow, restart_controller, restart_controller, restart_switch, restart_southbound_server):
        cloud.check_change(change)

    once = json.loads(net.must("node2", f"{PYOVN} traffic --json"))
    assert [each["packets"] for each in once["acls"] if each["labels"].get("name") == "no-ping"] == [2 * PINGS]
    net.nbctl("lr-nat-del", "r1", "dnat_and_snat", "172.16.0.20")
    eventually(lambda: not select(cloud.scrape(), "floating_ip_packets address=172.16.0.20"))
    for host in net.hosts():
        assert "Traceback" not in net.must(host, "cat /run/metrics.log")


if __name__ == "__main__":
    main()
