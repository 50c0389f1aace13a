"""Seeded histories of traffic, replaced flows, restarts, failovers, migrations and deleted rows.

Captures on the cables give the true counts. If every change follows a scrape, the sums over all hosts must equal them.
If the scrapes come at random times, the sums may be lower, but never higher. No series ever falls.

`PYOVN_SEEDS=100` runs more seeds.
"""

import os
import random
from contextlib import ExitStack, suppress

import pytest

from pyovn.diagnostics.tools.doctor.system import CannotCheck
from tests.diagnostics.traffic.network import TOPOLOGY, Exporter, connect, select, simulated, total

SEEDS = range(int(os.environ.get("PYOVN_SEEDS", "4")))
STEPS = 14
HOSTS = ("node1", "node2", "node3")

pytestmark = pytest.mark.long


class History:
    def __init__(self, seed, stack, *, is_exact):
        self.is_exact = is_exact
        self.random = random.Random(seed)
        self.net = net = simulated(TOPOLOGY.replace("hosts: 2", "hosts: 3"))
        self.nbctl("lrp-set-gateway-chassis r1-outside node2 20 -- lrp-set-gateway-chassis r1-outside node3 10")
        net.wait(15)
        self.exporters = {host: Exporter(net, host, reads_northbound=host != "node3") for host in HOSTS}
        self.latest = {host: [] for host in HOSTS}
        self.ended = []
        self.priority = 20
        self.extra_acls = 0
        self.acl = self.nbctl("--bare --columns=_uuid find ACL name=no-ping")[:8]
        self.scrape()

        def capture(machine, match):
            return stack.enter_context(net.capture(machine, match))

        self.captures = {
            "floating_ip_packets address=172.16.0.20 direction=out": capture("outside", "ip4.src == 172.16.0.20"),
            "floating_ip_packets address=172.16.0.21 direction=out": capture("outside", "ip4.src == 172.16.0.21"),
            "floating_ip_packets address=fd00:e::20 direction=in": capture("outside", "icmp6.type == 129"),
            f"acl_packets acl={self.acl}": capture("vm1", "icmp4 && ip4.dst == 10.0.1.3"),
            "vip_new_packets vip=10.0.9.9:80": capture("vm1", "ip4.dst == 10.0.9.9"),
            "backend_new_packets vip=10.0.9.9:80": capture("vm1", "ip4.dst == 10.0.9.9"),
            "port_packets port=vm1 direction=out": capture("vm1", f"eth.src == {net.vms['vm1'].mac}"),
        }

    def nbctl(self, words):
        return self.net.must("node1", f"ovn-nbctl --wait=hv {words}").strip()

    def send(self):
        pings = f"ping -q -i 0.2 -W 1 -c {self.random.randint(1, 9)}"
        commands = [
            ("vm1", f"{pings} 172.16.0.1"),
            ("vm1", f"{pings} fd00:e::1"),
            ("db1", f"{pings} 172.16.0.1"),
            ("vm1", f"{pings} 10.0.1.3"),
            ("vm1", connect("10.0.9.9:80", self.random.randint(1, 4))),
        ]
        for machine, command in self.random.sample(commands, 4):
            self.net.sh(machine, command)

    def scrape(self):
        # Time passes while an exporter finds that its session has ended, and the guests may send packets meanwhile.
        for exporter in self.exporters.values():
            with suppress(CannotCheck):
                exporter.connect()
        for host, exporter in self.exporters.items():
            with suppress(CannotCheck):
                samples = exporter.scrape()
                assert_none_has_fallen(self.latest[host], samples)
                present = by_identity(samples)
                self.ended += [sample for sample in self.latest[host] if identity(sample) not in present]
                self.latest[host] = samples

    def sums(self):
        """Like `increase` in Prometheus, this includes the series that have ended, as when an ACL got a name."""
        samples = [sample for some in (self.ended, *self.latest.values()) for sample in some]
        return {query: total(samples, query) for query in self.captures}

    def truth(self):
        return {query: len(frames) for query, frames in self.captures.items()}

    # The changes

    def replace_flows_of_acl(self):
        self.nbctl(f"set ACL no-ping log={self.random.choice(('true', 'false'))}")

    def replace_flows_of_vip(self):
        backends = self.random.choice(("10.0.2.2:80,10.0.2.3:80", "10.0.2.3:80,10.0.2.2:80"))
        self.nbctl(f"--may-exist lb-add inner 10.0.9.9:80 {backends}")

    def restart_daemon(self):
        host = self.random.choice(HOSTS)
        daemon = self.random.choice(("ovs-vswitchd", "ovn-controller"))
        self.net.stop(host, daemon)
        if self.random.random() < 0.5:
            self.scrape()
        self.net.start(host, daemon)
        self.net.wait(15)
        if daemon == "ovn-controller" and self.is_exact:
            # It may give a group other backends, whose connections are then counted only from the next scrape on.
            self.scrape()

    def restart_northd(self):
        self.net.stop("node1", "ovn-northd")
        self.net.start("node1", "ovn-northd")

    def fail_over(self):
        self.priority = 25 - self.priority
        self.nbctl(f"lrp-set-gateway-chassis r1-outside node2 {self.priority}")

    def migrate(self):
        vm = self.net.vms[self.random.choice(("vm2", "db1"))]
        self.net.migrate(vm, self.random.choice([host for host in HOSTS if host != vm.host]))

    def add_and_delete_rows(self):
        self.extra_acls += 1
        self.nbctl(f"--name=extra acl-add web to-lport 5 'udp.dst == {self.extra_acls}' drop")
        self.scrape()
        assert select(self.latest["node1"], "acl_packets name=extra")
        self.nbctl(f"acl-del web to-lport 5 'udp.dst == {self.extra_acls}'")
        self.scrape()
        assert not select(self.latest["node1"], "acl_packets name=extra")

    def change(self):
        changes = (
            self.replace_flows_of_acl,
            self.replace_flows_of_vip,
            self.restart_daemon,
            self.restart_daemon,
            self.restart_northd,
            self.fail_over,
            self.migrate,
            self.add_and_delete_rows,
        )
        self.random.choice(changes)()
        self.net.wait(3)


def identity(sample):
    return sample.metric, *sorted(sample.labels.items())


def by_identity(samples):
    return {identity(sample): sample.value for sample in samples}


def assert_none_has_fallen(before, after):
    earlier = by_identity(before)
    assert {key: value for key, value in by_identity(after).items() if value < earlier.get(key, 0)} == {}


@pytest.mark.essential(step=4)
@pytest.mark.parametrize("seed", SEEDS)
def test_sums_are_exact_if_each_change_follows_a_scrape(seed):
    with ExitStack() as stack:
        history = History(seed, stack, is_exact=True)
        for _ in range(STEPS):
            history.send()
            history.scrape()
            assert history.sums() == history.truth()
            history.change()
        assert all(history.truth().values())


@pytest.mark.parametrize("seed", SEEDS)
def test_nothing_is_counted_twice_if_scrapes_come_at_any_time(seed):
    with ExitStack() as stack:
        history = History(seed, stack, is_exact=False)
        for _ in range(3 * STEPS):
            history.random.choice((history.send, history.scrape, history.change))()
            truth = history.truth()
            assert {query: value for query, value in history.sums().items() if (value or 0) > truth[query]} == {}
