"""Networks of many tenants, random changes to them, and their previews."""

from __future__ import annotations

import os
import shlex
from io import StringIO

from pyovn.cli import nbctl
from pyovn.cli.answers.apply_fixes import PreviewClient
from pyovn.diagnostics.model.database.scratch import scratch
from pyovn.diagnostics.tools.policy.preview import Preview
from pyovn.schemas import nb, sb
from tests.diagnostics.clouds.northbound import Northbound

FIRST, _, END = os.environ.get("PYOVN_SCOPE_SEEDS", "0:1").partition(":")


def changed(northbound, command):
    """A preview of a command; None if it is refused."""
    preview = Preview(northbound.database(nb, ""), scratch(sb))
    output = StringIO()
    return (
        None
        if nbctl.run(shlex.split(command), {}, out=output, err=output, connect=lambda _: PreviewClient(preview))
        else preview
    )


def random_change(northbound, random):
    """A change of the kinds that fixes make, with the ports and addresses of the network."""

    def rows(table):
        return sorted(northbound.store.rows(table).values(), key=lambda row: row.uuid)

    ports = [row for row in rows(nb.LogicalSwitchPort) if row.type == "" and len(" ".join(row.addresses).split()) > 1]
    port = random.choice(ports)
    rules = rows(nb.NAT)
    switch = next(row for row in rows(nb.LogicalSwitch) if port.uuid in row.ports)
    router = random.choice(rows(nb.LogicalRouter))
    own = [word for row in ports for word in row.addresses[0].split()[1:]]
    virtual = [row.external_ip for row in rules] + [
        vip.rpartition(":")[0].strip("[]") for row in rows(nb.LoadBalancer) for vip in row.vips
    ]
    address = random.choice([each for each in (*own, *virtual, "1.1.1.1") if "." in each or each.count(":") > 1])
    family = "ip6" if ":" in address else "ip4"
    hops = [
        text.partition("/")[0]
        for row in rows(nb.LogicalRouterPort)
        for text in row.networks
        if (":" in text) == (":" in address)
    ]
    prefix = address if family == "ip6" or random.random() < 0.6 else f"{address.rpartition('.')[0]}.0/24"
    direction, field = random.choice((("to-lport", "outport"), ("from-lport", "inport")))
    traffic = random.choice(
        ("tcp.dst == 80", "tcp.dst == 8080", "udp.dst >= 5000 && udp.dst <= 6000", "udp", f"icmp{family[2]}", family)
    )
    condition = f"{family}.{random.choice(('src', 'dst'))} == {prefix} && {traffic}"
    action = random.choice(("drop", "allow-related", "allow-related"))
    changes = [
        f"""acl-add {switch.uuid} {direction} 3000 '{field} == "{port.name}" && {condition}' {action}""",
        f"acl-add {switch.uuid} {direction} 3000 '{condition}' {action}",
        f"lr-policy-add {router.uuid} 3000 '{condition}' {random.choice(('drop', 'allow'))}",
        f"lr-route-add {router.uuid} {prefix} {random.choice([*hops, 'discard'])}",
        (
            f"lr-nat-add {router.uuid} dnat_and_snat {random.choice(virtual or own).rpartition('.')[0]}.222 "
            f"{port.addresses[0].split()[1]}"
        ),
        f"lsp-set-port-security {port.name}",
    ]
    for group in rows(nb.PortGroup)[:3]:
        changes.append(f"acl-add {group.name} {direction} 3000 '{field} == @{group.name} && {condition}' {action}")
    for table, column in ((nb.NAT, "nat"), (nb.LogicalRouterStaticRoute, "static_routes")):
        if held := [row.uuid for row in rows(table) if row.uuid in getattr(router, column)]:
            changes.append(f"remove Logical_Router {router.uuid} {column} {random.choice(held)}")
    return random.choice(changes)


def tenants(count):
    """Tenants with a router, two VMs and a floating IP, on one provider network.

    Only a VM's own tenant may reach it.
    """
    northbound = Northbound("ls-add public -- lsp-add-localnet-port public uplink physnet")
    for at in range(1, count + 1):
        northbound.add(
            f"lr-add r{at} -- ls-add s{at} -- lrp-add r{at} in{at} 02:00:00:01:{at:02x}:01 10.0.{at}.1/24",
            f"lsp-add-router-port s{at} s{at}-r in{at} "
            f"-- lrp-add r{at} gw{at} 02:00:00:02:{at:02x}:01 172.16.{at}.1/16",
            f"lsp-add-router-port public public-r{at} gw{at} -- lrp-set-gateway-chassis gw{at} h1",
            f"lr-route-add r{at} 0.0.0.0/0 172.16.0.1",
            f"lr-nat-add r{at} snat 172.16.{at}.1 10.0.{at}.0/24 "
            f"-- lr-nat-add r{at} dnat_and_snat 172.16.{at}.2 10.0.{at}.2",
            f"acl-add s{at} to-lport 1 ip drop -- acl-add s{at} from-lport 1 ip allow-related",
            f"acl-add s{at} to-lport 2 'ip4.src == 10.0.{at}.0/24' allow-related",
        )
        for vm in (2, 3):
            name = f"vm{at}-{vm}"
            address = f"'02:00:00:03:{at:02x}:0{vm} 10.0.{at}.{vm}'"
            northbound.add(
                f"lsp-add s{at} {name} -- lsp-set-addresses {name} {address} -- lsp-set-port-security {name} {address}"
            )
    return northbound
