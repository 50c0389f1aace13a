"""Scenarios that start in a healthy cloud and check deadlines and open connections during constant changes or control
plane faults.
"""

from __future__ import annotations

import re
from ipaddress import ip_address

from pyovn.schemas import sb
from tests.histories.cloud_flows import flows_of
from tests.histories.cloud_model import expected
from tests.histories.cloud_plan import CENTRAL, HOSTS, PORT, VMS, exists

SERVER_DELAY_S, CHANGE_INTERVAL_S, DEADLINE_S = 0.3, 0.25, 6.0
"""`DEADLINE_S` includes ovn-northd's own round trips to the database server, which is delayed by `SERVER_DELAY_S`."""
MARKER_PRIORITY = 777


def check_deadlines(history, vm, host):
    """Check that a moved VM's port comes up and a new ACL gets its flows in time, while the database server is slow and
    other tenants keep adding routers and ACLs.
    """
    net = history.net
    plan = history.plan
    switch = f"s{vm[0]}{plan[f'subnet {vm}']}"
    for key in (f"switch{plan[f'subnet {vm}']} {vm[0]}", f"router {vm[0]}", f"port {vm}"):
        history.step(key, plan[key] or "1")
    history.step(f"host {vm}", "")
    history.step(f"pinned {vm}", "")
    history.recover("")
    assert exists(plan, vm)
    history.site.delay_server(SERVER_DELAY_S)
    removals = [_add_tenant(net, number) for number in range(4)]
    net.must(CENTRAL, f"ovn-nbctl acl-add {switch} to-lport {MARKER_PRIORITY} 'udp.dst == 7' drop")
    history.step(f"host {vm}", host)
    deadline = net.now + DEADLINE_S
    while (missing := _missing(history, vm, host)) and net.now < deadline:
        removals.append(_add_tenant(net, len(removals)))
    history.require(
        "changes take effect while other tenants keep the server busy", not missing, f"{vm} on {host} lacks {missing}"
    )
    net.must(
        CENTRAL, " -- ".join(["ovn-nbctl", f"acl-del {switch} to-lport {MARKER_PRIORITY} 'udp.dst == 7'", *removals])
    )
    history.site.changed_by_hand()


def _add_tenant(net, number):
    """Add a router to the provider network, and an ACL with a new address set.

    Returns the commands that remove them.
    """
    name = f"other{number}"
    commands = (
        f"lr-add {name}",
        f"lrp-add {name} {name}x 02:00:00:00:cc:{number:02x} 172.16.0.{150 + number}/24",
        f"lsp-add-router-port public x{name} {name}x",
        f"lrp-set-gateway-chassis {name}x {HOSTS[number % len(HOSTS)]}",
        f"create Address_Set name={name} addresses=198.51.100.{number}",
        f"acl-add public to-lport {number} 'ip4.src == ${name}' drop",
    )
    net.must(CENTRAL, " -- ".join(["ovn-nbctl", *commands]))
    net.wait(CHANGE_INTERVAL_S)
    return (
        f"acl-del public to-lport {number} 'ip4.src == ${name}' -- destroy Address_Set {name} -- lsp-del x{name} "
        f"-- lr-del {name}"
    )


def _missing(history, vm, host):
    node = history.net.nodes[host]
    binding = next(row for row in history.net.rows(sb.PortBinding) if row.logical_port == vm)
    has = {
        "its ACL": any(flow.priority == 1000 + MARKER_PRIORITY for flow in flows_of(node)),
        "the status up": binding.up,
    }
    return [name for name, is_there in has.items() if not is_there]


def check_connections(history, accident, host):
    """Check that a fault of a host's control plane keeps the VMs' conntrack entries and does not interrupt their TCP
    connections.
    """
    site = history.site
    net = history.net
    history.recover("")
    history.flush_neighbors()
    allowed = [
        probe
        for probe, answers in expected(history.plan).items()
        if probe.kind == "tcp" and probe.to.startswith("10.0.") and all(answers)
    ]
    streams = {probe: site.guest(probe.source).open_tcp(ip_address(probe.to), PORT) for probe in allowed}
    net.wait(1.5)
    before = _connections_of_vms(net, host)
    if f"{accident} {host}" in history.plan:
        history.step(f"{accident} {host}", "on")
        net.wait(history.random.choice((0.3, 12)))
    else:
        history.step(accident, host)
    history.recover("")
    lost = before - _connections_of_vms(net, host)
    history.require("an accident of the control plane keeps conntrack entries", not lost, sorted(lost)[:3])
    for probe, stream in streams.items():
        stream.send(b"still there?", net.now)
        site.guest(probe.source).wake()
    net.wait(1.5)
    silent = [probe for probe, stream in streams.items() if not stream.received]
    history.require("open connections survive an accident of the control plane", not silent, silent)
    for probe, stream in streams.items():
        site.guest(probe.source).close_tcp(stream)


def _connections_of_vms(net, host):
    """The established TCP connections in the zones of a host's VMs, without their counters."""
    zones = dict(line.split() for line in net.must(host, "ovn-appctl -t ovn-controller ct-zone-list").splitlines())
    entries = re.findall(
        r"^(tcp,orig=\(.*?\)).*zone=(\d+).*ESTABLISHED", net.must(host, "ovs-appctl dpctl/dump-conntrack"), re.MULTILINE
    )
    return {(original, zone) for original, zone in entries if zone in map(zones.get, VMS)}
