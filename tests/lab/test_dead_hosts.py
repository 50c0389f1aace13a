"""`avoid_dead_hosts` with connections, under power cuts and partitions.

`PYOVN_SEEDS=100` runs more histories.
"""

import os
from itertools import product
from random import Random

import pytest

from pyovn.lab import load
from pyovn.schemas import sb

SEEDS = range(int(os.environ.get("PYOVN_SEEDS", "2")))
GATEWAYS = ("gw1", "gw2")
HOSTS = (*GATEWAYS, "c1", "c2", "c3")
VIPS = {"10.9.0.1": ("c1", "c2"), "10.9.0.2": ("gw1", "c3"), "10.9.0.3": ("c1",)}
"""The hosts of each VIP's backends."""
CONNECTIONS = 8
SETTLING_S = 25


class Cloud:
    """Each of `HOSTS` has a server and a client. The databases have a host of their own, so they outlast partitions."""

    def __init__(self, *, is_on=True, gateways=GATEWAYS):
        self.net = net = load(f"hosts: [central, {', '.join(HOSTS)}]")
        self.addresses = {host: f"10.0.1.{number}" for number, host in enumerate(HOSTS, 10)}
        net.switch("web", "10.0.1.0/24")
        for host, address in self.addresses.items():
            net.vm(f"server-{host}", "web", host=host, address=address).serve(80, reply=host.encode())
            net.vm(f"client-{host}", "web", host=host)
        net.router("r1", "web", outside="172.16.0.10/24", gateway=gateways[0])
        for priority, gateway in enumerate(reversed(gateways)):
            net.nbctl("lrp-set-gateway-chassis", "r1-outside", gateway, str(priority))
        for vip, hosts in VIPS.items():
            self._add_balancer(vip, hosts)
        net.nbctl("set", "NB_Global", ".", f"options:avoid_dead_hosts={str(is_on).lower()}")
        net.wait(10)

    def _add_balancer(self, vip, hosts):
        backends = ",".join(f"{self.addresses[host]}:80" for host in hosts)
        mappings = " ".join(f"ip_port_mappings:{self.addresses[host]}=server-{host}:10.0.1.254" for host in hosts)
        self.net.must(
            "central",
            f"ovn-nbctl lb-add lb{vip} {vip}:80 {backends} -- ls-lb-add web lb{vip}"
            f" -- --id=@check create Load_Balancer_Health_Check 'vip=\"{vip}:80\"'"
            f" -- set Load_Balancer lb{vip} health_check=@check {mappings}",
        )

    def cut(self, side, *, with_database):
        """Separate some hosts from the other ones. This replaces the previous partition."""
        others = [host for host in HOSTS if host not in side] + ["central"] * with_database
        address = {name: node.address for name, node in self.net.nodes.items()}
        self.net.underlay.cut.clear()
        self.net.underlay.cut.update(frozenset((address[one], address[other])) for one, other in product(side, others))

    def replies(self, client, vip):
        """For each of several connections, the host that has answered, or None."""
        # `Vm.request` would explain each failure, which takes much longer.
        guest = self.net.vms[f"client-{client}"].guest
        sockets = [guest.tcp_connect(vip, 80, b"\n", timeout=0.05) for _ in range(CONNECTIONS)]
        return [bytes(socket.received).decode() or None for socket in sockets]

    def out_of_use(self):
        """The hosts whose backend is online, but missing from a VIP's logical flows."""
        online = {row.logical_port for row in self.net.rows(sb.ServiceMonitor) if row.status == "online"}
        flows = [row for row in self.net.rows(sb.LogicalFlow) if "backends=" in row.actions]
        missing = set()
        for vip, hosts in VIPS.items():
            actions = "".join(row.actions for row in flows if vip in row.match)
            missing |= {host for host in hosts if f"{self.addresses[host]}:80" not in actions}
        return {host for host in missing if f"server-{host}" in online}

    def out_of_use_during(self, seconds):
        hosts = set()
        for _ in range(seconds * 5):
            self.net.wait(0.2)
            hosts |= self.out_of_use()
        return hosts


@pytest.mark.ci_only
def test_connections_avoid_a_dead_host_until_it_returns():
    cloud = Cloud()
    assert set(cloud.replies("c3", "10.9.0.1")) == {"c1", "c2"}
    cloud.net.stop("c1")
    cloud.net.wait(10)
    assert set(cloud.replies("c3", "10.9.0.1")) == {"c2"}
    cloud.net.start("c1")
    cloud.net.wait(SETTLING_S)
    assert set(cloud.replies("c3", "10.9.0.1")) == {"c1", "c2"}
    assert "dead" not in cloud.net.sh("central", "pyovn problems").out


@pytest.mark.ci_only
def test_backend_of_a_returning_host_waits_for_a_new_check():
    cloud = Cloud()
    cloud.net.stop("c1")
    cloud.net.cable("server-c1", "loss=100%")
    cloud.net.wait(10)
    cloud.net.start("c1")
    for _ in range(25):
        cloud.net.wait(0.2)
        assert set(cloud.replies("c3", "10.9.0.1")) == {"c2"}
    cloud.net.cable("server-c1", "loss=0%")
    cloud.net.wait(10)
    assert set(cloud.replies("c3", "10.9.0.1")) == {"c1", "c2"}


@pytest.mark.ci_only
@pytest.mark.parametrize("computes_report", [True, False])
def test_two_gateways_that_are_cut_off_remove_no_backend_of_the_other_hosts(computes_report):
    cloud = Cloud()
    if not computes_report:
        for host in ("c1", "c2", "c3"):
            cloud.net.stop(host, "ovn-controller")
    cloud.cut(GATEWAYS, with_database=False)
    assert cloud.out_of_use_during(15) == set()
    assert sum("ovn-tunnels-down" in row.external_ids for row in cloud.net.rows(sb.ChassisPrivate)) >= 2
    assert set(cloud.replies("c3", "10.9.0.1")) == {"c1", "c2"}


@pytest.mark.ci_only
def test_host_that_returns_after_its_witnesses_have_died_is_used_again():
    cloud = Cloud()
    cloud.net.stop("c1")
    cloud.net.wait(10)
    assert cloud.out_of_use() == {"c1"}
    for gateway in GATEWAYS:
        cloud.net.stop(gateway)
    cloud.net.start("c1")
    cloud.net.wait(SETTLING_S)
    assert set(cloud.replies("c3", "10.9.0.1")) == {"c1", "c2"}


def history(seed, *, is_on):
    """For each step, live client and VIP, the number of connections that work."""
    random = Random(seed)
    cloud = Cloud(is_on=is_on, gateways=random.choice([GATEWAYS, (*GATEWAYS, "c3")]))
    off = set()
    without_database = set()
    working = {}
    for step in range(6):
        event = random.choice(["power", "power", "return", "partition", "heal"]) if step else "power"
        if event == "return" and off:
            host = random.choice(sorted(off))
            off.remove(host)
            cloud.net.start(host)
        elif event == "power" and len(off) < 3:
            host = random.choice(sorted(set(HOSTS) - off))
            off.add(host)
            cloud.net.stop(host)
        else:
            side = () if event == "heal" else random.choice([GATEWAYS, random.sample(HOSTS, random.randint(1, 3))])
            without_database = set(random.choice([(), side]))
            cloud.cut(side, with_database=bool(without_database))
        cloud.net.wait(SETTLING_S)
        assert cloud.out_of_use() <= off | without_database, f"a live host is out of use after step {step}"
        for client, vip in product(sorted(set(HOSTS) - off), VIPS):
            working[step, client, vip] = sum(map(bool, cloud.replies(client, vip)))
    return working


@pytest.mark.long
@pytest.mark.parametrize("seed", SEEDS)
def test_no_vip_that_works_without_the_option_fails_with_it(seed):
    without, with_option = (history(seed, is_on=is_on) for is_on in (False, True))
    working = [case for case, count in without.items() if count == CONNECTIONS]
    assert working
    assert [case for case in working if with_option[case] < CONNECTIONS] == []
