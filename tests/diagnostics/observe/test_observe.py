"""Tests `pyovn observe` on simulated hosts: each kind of drop is reported with its cause, and observing does not affect
forwarding.
"""

import json
import re

import pytest

from pyovn.lab import load
from pyovn.ovsdb.store import Pending
from pyovn.vswitch.sampling.observers import HOST_RATE, LEASE_S, PORT_RATE
from tests.diagnostics.observe.watching import seen

pytestmark = pytest.mark.long

TOPOLOGY = """
switch:
  web: {subnet: [10.0.1.0/24, "fd00:1::/64"]}
  db: {subnet: [10.0.2.0/24, "fd00:2::/64"]}
  other: {subnet: 10.0.2.0/24}
router:
  r1: {switches: [web, db]}
vm:
  vm1: {switch: web, host: node1}
  vm2: {switch: web, host: node2}
  stranger: {switch: other, host: node1}
  db1: {switch: db, host: node1}
"""
DROP_5432 = "acl-add db to-lport 1000 'tcp.dst == 5432' drop"


@pytest.fixture
def net():
    made = load(TOPOLOGY)
    made.vms["db1"].serve(80)
    assert made.vms["vm1"].request(made.vms["db1"], 80)
    return made


def send(net, packet, to="db1"):
    return lambda: net.vms["vm1"].send(packet if to in net.vms else f"ip4.dst == {to} && {packet}", to=net.vms.get(to))


DROPS = {
    "ACL": ([DROP_5432], "tcp.dst == 5432", "db1", "vm1 → db1  tcp/5432  dropped  ACL to-lport 1000 of switch db"),
    "logged ACL": (
        [f"--log {DROP_5432}"],
        "tcp.dst == 5432",
        "db1",
        "vm1 → db1  tcp/5432  dropped  ACL to-lport 1000 of switch db",
    ),
    "stateful ACL of a group": (
        [
            "pg-add pg db1",
            "acl-add pg to-lport 7 'outport == @pg && udp' drop",
            "acl-add pg to-lport 8 tcp allow-related",
        ],
        "udp.dst == 53",
        "db1",
        "vm1 → db1  udp/53  dropped  ACL to-lport 7 for port group pg on switch db",
    ),
    "reject": (
        ["acl-add web from-lport 5 udp reject"],
        "udp.dst == 9",
        "db1",
        "vm1 → db1  udp/9  dropped  ACL from-lport 5 of switch web",
    ),
    "default": (
        ["set nb_global . options:default_acl_drop=true", "acl-add db to-lport 1 'tcp || arp' allow"],
        "udp.dst == 9",
        "db1",
        "vm1 → db1  udp/9  dropped  no from-lport ACL of switch db allows it, and default_acl_drop is set",
    ),
    "no route": ([], "udp.dst == 9", "8.8.8.8", "vm1 → 8.8.8.8  udp/9  dropped  router r1 has no route to 8.8.8.8"),
    "discard": (
        ["lr-route-add r1 8.0.0.0/8 discard"],
        "udp.dst == 9",
        "8.8.8.8",
        "vm1 → 8.8.8.8  udp/9  dropped  a route of router r1 discards it",
    ),
    "policy": (
        ["lr-policy-add r1 30 udp drop"],
        "udp.dst == 9",
        "db1",
        "vm1 → db1  udp/9  dropped  policy 30 of router r1",
    ),
    "TTL": ([], "udp.dst == 9 && ip.ttl == 1", "db1", "vm1 → db1  udp/9  dropped  its TTL expires at router r1"),
    "no backend": (
        ["--reject lb-add dns 10.96.0.1:53 '' udp", "ls-lb-add web dns"],
        "udp.dst == 53",
        "10.96.0.1",
        "vm1 → 10.96.0.1  udp/53  dropped  load balancer dns has no backend",
    ),
    "disabled sender": (
        ["lsp-set-enabled vm1 disabled"],
        "udp.dst == 9",
        "db1",
        "vm1 → db1  udp/9  dropped  the sender's port on switch web is disabled",
    ),
    "disabled receiver": (
        ["lsp-add web off -- lsp-set-addresses off '02:00:00:00:09:09 10.0.1.99' -- lsp-set-enabled off disabled"],
        "eth.dst == 02:00:00:00:09:09 && udp.dst == 9",
        "10.0.1.99",
        "vm1 → off  udp/9  dropped  the port of switch web that has 02:00:00:00:09:09 is disabled",
    ),
    "unbound": (
        ["lsp-add db away -- lsp-set-addresses away '02:00:00:00:09:09 10.0.2.99'"],
        "udp.dst == 9",
        "10.0.2.99",
        "vm1 → away  udp/9  dropped  port away is not bound to a host",
    ),
}


@pytest.mark.essential(step=3)
@pytest.mark.parametrize("kind", DROPS)
def test_drop_is_reported_with_its_cause(net, kind):
    commands, packet, to, expected = DROPS[kind]
    for command in commands:
        net.must("node1", f"ovn-nbctl {command}")
    assert seen(net, send(net, packet, to), "--dropped vm1") == [expected]


def test_drop_by_an_acl_that_has_just_been_deleted_is_not_blamed_on_the_default(net):
    net.must("node1", f"ovn-nbctl {DROP_5432} -- acl-add db to-lport 1 udp drop")

    def act():
        net.must("node1", "ovn-appctl -t ovn-controller debug/pause")
        net.must("node1", "ovn-nbctl --wait=sb acl-del db to-lport 1000 'tcp.dst == 5432'")
        send(net, "tcp.dst == 5432")()
        net.must("node1", "ovn-appctl -t ovn-controller debug/resume")

    expected = "vm1 → db1  tcp/5432  dropped  a to-lport ACL of switch db that has since been changed or deleted"
    assert seen(net, act, "--dropped vm1") == [expected]


def test_spoofed_packet_is_attributed_to_its_port(net):
    vm1 = net.vms["vm1"]
    vm2 = net.vms["vm2"]
    net.nbctl("lsp-set-port-security", "vm1", f"{vm1.mac} {vm1.address}")
    expected = f"vm1 → db1  udp/9  dropped  port security on switch web: the sender may not use {vm1.mac} {vm2.address}"
    assert seen(net, send(net, f"ip4.src == {vm2.address} && udp.dst == 9"), "--dropped") == [expected]


def test_oversized_packet_is_reported_with_the_mtu(net):
    net.must(
        "node1",
        "ovn-nbctl set logical_router_port $(ovn-nbctl --bare --columns=name list logical_router_port | grep db) "
        "options:gateway_mtu=1000",
    )
    (line,) = seen(net, f"ping -c 1 -s 1200 -M do {net.vms['db1'].address}", "--dropped")
    assert line.startswith("vm1 → db1  icmp  dropped  longer than the MTU of 1000, reported by ")


def test_drop_caused_by_a_conntrack_zone_limit_is_reported(net):
    net.must(
        "node1",
        "ovn-nbctl acl-add db to-lport 1 ip allow-related -- set logical_switch_port db1 options:ct-zone-limit=1",
    )
    lines = seen(net, lambda: [send(net, f"udp.dst == {port}")() for port in (7, 8)], "vm1 db1 udp")
    assert lines[0] == "vm1 → db1  udp/7  new  out by db1"
    assert re.fullmatch(r"vm1 → db1  udp/8  dropped  conntrack zone \d+ is full, with 1 connections", lines[1])
    assert len(lines) == 2


@pytest.mark.essential
def test_each_host_reports_a_connection_once_with_its_backend(net):
    vm1, vm2, db1 = (net.vms[name] for name in ("vm1", "vm2", "db1"))
    net.load_balancer("web", "10.96.0.1", 80, db1)

    def act():
        assert vm1.request("10.96.0.1", 80)
        assert vm1.request(db1, 80)
        assert vm1.ping(vm2, count=3).received == 3

    lines = seen(net, act, "--json")
    events = [
        (each["from"]["port"], each["to"]["port"], each["traffic"], each["verdict"])
        for each in map(json.loads, lines)
        for _ in range(each["count"])
    ]
    assert events == [("vm1", "db1", "tcp/80", "new")] * 2 + [("vm1", "vm2", "icmp", "new")]
    assert seen(net, act, host="node2") == ["vm1 → vm2  icmp  new  out by vm2"]


def test_json_output_identifies_the_acl_that_dropped_the_packet(net):
    net.must("node1", f"ovn-nbctl {DROP_5432}")
    (line,) = seen(net, send(net, "tcp.dst == 5432"), "--json")
    assert "tcp.dst == 5432" in net.nbctl("get", "acl", json.loads(line)["cause"]["row"], "match")


def test_endpoint_and_traffic_filters_select_the_reported_events(net):
    net.must("node1", f"ovn-nbctl {DROP_5432}")
    wanted = ("web db", "10.0.1.0/24 any tcp/5000-6000", "--to db1 tcp", "tcp/5432", "any,-vm2", "switch:web")
    others = ("vm2", "any,-web", "--to stranger", "--new", "all except tcp", "internet", "fd00::/8")
    found = {words: len(seen(net, send(net, "tcp.dst == 5432"), words)) for words in (*wanted, *others)}
    assert found == dict.fromkeys(wanted, 1) | dict.fromkeys(others, 0)


@pytest.mark.parametrize(
    ("words", "problem"), [("vm9", "knows no port"), ("any any tcp/x", "tcp/x|x"), ("--drip", "drip")]
)
def test_invalid_command_line_starts_no_observer(net, words, problem):
    outcome = net.sh("node1", f"pyovn observe {words}")
    assert (outcome.status, outcome.err.count("\n")) == (2, 1)
    assert re.search(problem, outcome.err)
    assert not net.nodes["node1"].switch.ofproto.observers.by_name


def test_rate_limited_events_are_counted_and_do_not_hide_the_events_of_other_ports(net):
    net.must("node1", f"ovn-nbctl {DROP_5432}")

    def flood():
        net.sh("vm1", "ping -c 1000 -i 0.001 8.8.8.8")
        net.vms["db1"].send("ip4.dst == 8.8.8.8 && udp.dst == 9")

    events = [json.loads(line) for line in seen(net, flood, "--json")]
    counts = {
        port: sum(each["count"] for each in events if each.get("from", {}).get("port") == port)
        for port in ("vm1", "db1")
    }
    assert counts["vm1"] + sum(each.get("left_out", 0) for each in events) == 1000
    assert (counts["vm1"] <= 3 * PORT_RATE, counts["db1"]) == (True, 1)


def test_sampling_actions_are_removed_from_megaflows_when_pyovn_observe_ends(net):
    def samples():
        assert net.vms["vm1"].request(net.vms["db1"], 80)
        return net.must("node1", "ovs-dpctl dump-flows").count("observe(")

    assert not samples()
    assert seen(net, samples)
    assert not samples()
    net.must("node1", "ovs-appctl observe/read killed")
    assert samples()
    net.wait(2 * LEASE_S)
    assert not samples()


def test_output_falls_back_to_addresses_and_cookies_without_ovn_controller(net):
    net.must("node1", f"ovn-nbctl --wait=hv {DROP_5432}")
    net.stop("node1", "ovn-controller")
    net.must("node1", "pyovn observe --dropped &")
    net.sh("vm1", f"nc -z -w 1 {net.vms['db1'].address} 5432")
    assert re.search(
        r"10.0.1.2 → 10.0.2.2  tcp/5432  dropped  at or after the flow with cookie 0x\w+ in OpenFlow table",
        net.must("node1", "fg"),
    )


def test_traffic_filter_still_applies_when_the_receiver_is_any(net):
    net.must("node1", "ovn-nbctl acl-add db to-lport 1000 tcp drop")
    assert seen(net, send(net, "tcp.dst == 81"), "--dropped vm1 any tcp/22") == []
    assert len(seen(net, send(net, "tcp.dst == 22"), "--dropped vm1 any tcp/22")) == 1


def test_neutron_port_names_are_shown_in_events_and_accepted_in_filters(net):
    net.must(
        "node1", f"""ovn-nbctl {DROP_5432} -- set Logical_Switch_Port vm1 'external_ids:"neutron:port_name"=web1'"""
    )
    (line,) = seen(net, send(net, "tcp.dst == 5432"), "--dropped web1")
    assert line.startswith("web1 → db1  tcp/5432")


def test_observer_continues_after_a_restart_of_ovs_vswitchd(net):
    net.must("node1", f"ovn-nbctl {DROP_5432}")

    def restart_and_send():
        net.stop("node1", "ovs-vswitchd")
        net.wait(2)
        net.must("node1", "ovs-ctl start")
        net.wait(10)
        send(net, "tcp.dst == 5432")()

    assert [line[:19] for line in seen(net, restart_and_send, "--dropped")] == ["vm1 → db1  tcp/5432"]


def test_a_neutron_network_is_accepted_by_both_of_its_names(net):
    net.must(
        "node1", f"""ovn-nbctl {DROP_5432} -- set Logical_Switch web 'external_ids:"neutron:network_name"=front'"""
    )
    assert [len(seen(net, send(net, "tcp.dst == 5432"), f"--dropped {name}")) for name in ("front", "web")] == [1, 1]


def test_unbound_port_is_shown_by_its_neutron_name(net):
    port = "lsp-add db 7f3a -- lsp-set-addresses 7f3a '02:00:00:00:09:09 10.0.2.9'"
    net.must("node1", f"""ovn-nbctl {port} -- set Logical_Switch_Port 7f3a 'external_ids:"neutron:port_name"=db2'""")
    assert seen(net, send(net, "udp.dst == 9", "10.0.2.9")) == [
        "vm1 → db2  udp/9  dropped  port db2 is not bound to a host"
    ]


@pytest.fixture
def rapidly(monkeypatch):
    """Shortens the simulated time per packet, so that a series of `send` calls ends before the rate limiters have
    refilled.
    """
    monkeypatch.setattr("pyovn.lab.vm.TRAVEL_S", 0.0001)


@pytest.mark.parametrize(
    ("flooder", "encap"),
    [("vm1", "geneve"), ("db2", "geneve"), ("vm1", "vxlan")],
    ids=["from different logical ports", "through one router", "by VXLAN, which carries no input port"],
)
def test_flood_from_a_remote_vm_does_not_hide_the_drops_of_its_neighbor(rapidly, flooder, encap):
    net = load(f"{TOPOLOGY}  db2: {{switch: db, host: node1}}\n")
    for node in ("node1", "node2"):
        net.must(node, f"ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-type={encap}")
    net.must("node1", "ovn-nbctl acl-add web to-lport 1000 udp drop")
    net.wait(2)

    def flood_and_send():
        for port in range(PORT_RATE + 10):
            net.vms[flooder].send(f"udp.dst == 7 && udp.src == {2000 + port}", to=net.vms["vm2"])
        net.vms["db1"].send("udp.dst == 9", to=net.vms["vm2"])

    lines = "\n".join(seen(net, flood_and_send, "--dropped", "node2"))
    assert "db1 → vm2  udp/9" in lines and "not shown" in lines


def test_flood_with_forged_addresses_does_not_hide_the_drops_of_other_ports(net, rapidly):
    net.must("node1", "ovn-nbctl clear Logical_Switch_Port vm1 port_security")

    def flood_and_send():
        for number in range(HOST_RATE + 10):
            net.vms["vm1"].send(f"ip4.src == 10.7.{number % 8}.{number // 8} && ip4.dst == 8.8.8.8 && udp.dst == 7")
        net.vms["db1"].send("ip4.dst == 8.8.8.8 && udp.dst == 9")

    lines = "\n".join(seen(net, flood_and_send, "--dropped"))
    assert "db1 → 8.8.8.8  udp/9" in lines and "not shown" in lines


@pytest.mark.parametrize("failure", ["disconnected", "hung"])
def test_host_names_the_acl_without_its_southbound_server(net, failure):
    net.must("node1", f"ovn-nbctl --wait=hv {DROP_5432}")
    net.must("node1", "pyovn observe &")
    southbound = net.nodes["node1"].ovn_controller.machine.sb.store
    if failure == "disconnected":
        net.must("node1", "ovs-vsctl set Open_vSwitch . external_ids:ovn-remote=tcp:192.168.0.1:6649")
    else:
        southbound.transact = lambda operations: Pending()
    send(net, "tcp.dst == 5432")()
    net.wait(4)
    assert "ACL to-lport 1000 of switch db" in net.must("node1", "fg")
