"""Queues and policing with real traffic: the traffic uses the right queue and never exceeds its rate.

Whether a rate is reached depends on the machine's load. So these tests check the kernel's qdisc configuration and upper
bounds, and `tests/vswitch/test_qos.py` checks ovs-vswitchd's own policing in simulated time.
"""

from __future__ import annotations

import re
import select
import time

import pytest

from tests.integration.needs import need
from tests.integration.network import network
from tests.integration.queues import QOS, add_rules
from tests.integration.traffic import catch, datagrams, shoot, working
from tests.integration.veths import interface, send_bulk, veths
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

__all__ = ["veths"]

MBIT = 1_000_000
TIME_S = 1.5
BULK = 20_000_000
"""The number of bytes that `send_bulk` sends."""


def classes(shown):
    """Parse the output of `tc -s class show`.

    For each class, returns its rate and ceiling, and the bytes that it has sent.
    """
    found = re.findall(r"class htb (\S+) .* rate (\S+) (?:overhead \d+ )?ceil (\S+) .*\n Sent (\d+) bytes", shown)
    return {name: ((rate, ceiling), int(sent)) for name, rate, ceiling, sent in found}


def test_port_and_queue_rates_are_enforced(veths):
    """A port's rate limits all its queues together, a queue's rate limits the traffic assigned to it, and other ports
    are unaffected.
    """
    for number in (1, 2, 3, 4):
        veths.guest("a", f"g{number}", f"10.0.0.{number}")
    veths.vsctl("a", "set", "port", "g4", "qos=@qos", "--", *QOS.split())
    eventually(lambda: "htb 1:3 " in veths.run("tc", "class", "show", "dev", "g4", host="a"))
    began = time.monotonic()
    send_bulk(veths, "g1", "g4", "10.0.0.4")
    assert BULK * 8 / (time.monotonic() - began) < 100 * MBIT
    assert "htb" not in veths.run("tc", "qdisc", "show", "dev", "g2", host="a")
    numbers = {name: interface(veths, name, "ofport") for name in ("g1", "g2", "g4")}
    to_g4 = "priority=9,ip,nw_dst=10.0.0.4,in_port"
    add_rules(
        veths,
        f"{to_g4}={numbers['g1']},actions=set_queue:1,normal",
        f"{to_g4}={numbers['g2']},actions=enqueue:{numbers['g4']}:2",
    )
    send_bulk(veths, "g2", "g4", "10.0.0.4")
    with datagrams(f"{veths.name}-g1", f"{veths.name}-g4", "10.0.0.4") as (near, far):
        assert 0 < shower(near, far, 1042) < 10.5
    queues = classes(veths.run("tc", "-s", "class", "show", "dev", "g4", host="a"))
    rates, sent = ({name: queues[name][part] for name in ("1:fffe", "1:2", "1:3")} for part in (0, 1))
    assert rates == {"1:fffe": ("100Mbit", "100Mbit"), "1:2": ("10Mbit", "10Mbit"), "1:3": ("60Mbit", "100Mbit")}
    assert queues["1:1"][1] > BULK and sent["1:3"] > BULK and sent["1:2"] > 1042
    shown = veths.program("ovs_appctl", "-t", f"{veths.folder}/a/ovs-vswitchd.ctl", "qos/show", "g4", host="a")
    assert "QoS: g4 linux-htb\nmax-rate: 100000000\n\nDefault:\n" in shown and "Queue 1:\n" in shown
    veths.vsctl("a", "clear", "port", "g4", "qos")
    eventually(lambda: "htb" not in veths.run("tc", "qdisc", "show", "dev", "g4", host="a"))


@pytest.mark.parametrize("replacement", ["root pfifo", "root handle 1: htb default 1"])
def test_queues_come_back_when_another_program_replaces_the_qdisc(veths, replacement):
    def has_queues():
        return "htb 1:3 " in veths.run("tc", "class", "show", "dev", "g1", host="a")

    veths.guest("a", "g1", "10.0.0.1")
    veths.vsctl("a", "set", "port", "g1", "qos=@qos", "--", *QOS.split())
    eventually(has_queues)
    veths.run("sh", "-c", f"tc qdisc del dev g1 root && tc qdisc replace dev g1 {replacement}", host="a")
    eventually(has_queues)


def test_tunnel_traffic_uses_the_queues_of_the_egress_device(veths):
    veths.namespace("b")
    veths.run("ip", "link", "add", "wire", "type", "veth", "peer", "name", "wire", "netns", f"{veths.name}-b", host="a")
    veths.start("b")
    for number, host in enumerate("ab", 1):
        veths.run("ip", "addr", "add", f"192.0.2.{number}/24", "dev", "wire", host=host)
        veths.run("ip", "link", "set", "wire", "mtu", "1600", "up", host=host)
        tunnel = ["set", "interface", "tunnel", "type=geneve", f"options:remote_ip=192.0.2.{3 - number}"]
        veths.vsctl(host, "--may-exist", "add-br", "br0", "--", "add-port", "br0", "tunnel", "--", *tunnel)
        veths.guest(host, f"g{number}", f"10.0.0.{number}")
    # Shape the underlay device with tc, as an administrator would. Class 1:6 is the class that ovs-vswitchd selects for
    # queue 5.
    veths.run("tc", "qdisc", "add", "dev", "wire", "root", "handle", "1:", "htb", host="a")
    veths.run("tc", "class", "add", "dev", "wire", "parent", "1:", "classid", "1:6", "htb", "rate", "10mbit", host="a")
    number = interface(veths, "g1", "ofport")
    add_rules(veths, f"priority=9,ip,in_port={number},actions=set_queue:5,normal")
    with datagrams(f"{veths.name}-g1", f"{veths.name}-g2", "10.0.0.2") as (near, far):
        assert 0 < shower(near, far, 1092) < 10.5
    assert classes(veths.run("tc", "-s", "class", "show", "dev", "wire", host="a"))["1:6"][1] > 1092


def test_policing_drops_traffic_beyond_the_rate(veths):
    """Policing also applies to established connections, which already have megaflows."""
    for number in (1, 2):
        veths.guest("a", f"g{number}", f"10.0.0.{number}")
    with datagrams(f"{veths.name}-g1", f"{veths.name}-g2", "10.0.0.2") as (near, far):
        assert shower(near, far, 1042) > 0
        veths.vsctl("a", "set", "interface", "g1", "ingress_policing_rate=20000", "ingress_policing_burst=1000")
        assert 0 < shower(near, far, 1042) < 21 + 1 / TIME_S


def shower(near, far, size):
    """Send datagrams of 1,000 bytes as fast as possible.

    Returns the Mbit/s that arrive, counting each datagram as `size` bytes on the wire.
    """
    eventually(lambda: is_drained(near, far))
    began = time.monotonic()
    with working(lambda going: shoot(near, 1000, going)):
        eventually(lambda: select.select([far], [], [], 0)[0] and len(far.recv(2000)) == 1000)
        with working(lambda going: catch(far, going)) as (catcher,):
            time.sleep(TIME_S)
    return (1 + catcher.stop()) * size * 8 / (time.monotonic() - began) / MBIT


def is_drained(near, far):
    """Send a marker and read all pending datagrams.

    Returns whether the last was a marker, so that no earlier burst is still queued.
    """
    near.send(b"mark")
    last = b""
    while select.select([far], [], [], 0)[0]:
        last = far.recv(2000)
    return last == b"mark"


PROVIDER = """
underlay
central 192.168.0.1
host hv1 192.168.0.2
on hv1 ovs-vsctl add-br br-ex -- set open . external-ids:ovn-bridge-mappings=phys:br-ex
ip netns add "$ID-out"
ip -n "$ID-out" link add eth0 type veth peer name uplink netns "$ID-hv1"
ip -n "$ID-out" addr add 10.0.0.9/24 dev eth0
ip -n "$ID-out" link set eth0 up
ip -n "$ID-hv1" link set uplink up
on hv1 ovs-vsctl add-port br-ex uplink
on central ovn-nbctl ls-add net0 -- lsp-add-localnet-port net0 wire phys
on central ovn-nbctl lsp-add net0 p1 -- lsp-set-addresses p1 "02:00:00:00:00:01 10.0.0.1"
on central ovn-nbctl lsp-set-options p1 qos_max_rate=10000000 qos_burst=100000
on central ovn-nbctl lsp-add net0 p2 -- lsp-set-addresses p2 "02:00:00:00:00:02 10.0.0.2"
vm hv1 vm1 p1 02:00:00:00:00:01 10.0.0.1 10.0.0.9
vm hv1 vm2 p2 02:00:00:00:00:02 10.0.0.2 10.0.0.9
settle p1 p2
"""


def test_qos_max_rate_of_a_logical_port_is_enforced_on_the_localnet_uplink(tmp_path):
    """End to end, from the northbound database to the kernel's qdisc, with real daemons."""
    need()
    with network(tmp_path) as net:
        net.run(*PROVIDER.strip().splitlines())
        eventually(lambda: "ceil 10Mbit" in net.run('ip netns exec "$ID-hv1" tc class show dev uplink'))
        assert outside(net, "vm2") > 0 and limited(net) < 1042
        assert 0 < outside(net, "vm1") < 10.5
        assert limited(net) > 1042
        net.run("on central ovn-nbctl --wait=hv --timeout=120 lsp-set-options p1")
        eventually(lambda: "htb" not in net.run('ip netns exec "$ID-hv1" tc qdisc show dev uplink'))


def outside(made, name):
    """The rate in Mbit/s at which a VM's datagrams arrive at the external machine."""
    with datagrams(made.namespace(name), made.namespace("out"), "10.0.0.9") as (near, far):
        return shower(near, far, 1042)


def limited(made):
    """The number of bytes sent through the uplink's queues that have a ceiling of 10 Mbit/s."""
    queues = classes(made.run('ip netns exec "$ID-hv1" tc -s class show dev uplink'))
    return sum(sent for (_, ceiling), sent in queues.values() if ceiling == "10Mbit")
