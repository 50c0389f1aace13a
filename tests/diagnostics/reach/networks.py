"""Random networks with an external connection, NAT and load balancers."""

from __future__ import annotations

from ipaddress import IPv4Address
from random import Random

from pyovn.cli.served_database import ServedDatabase
from pyovn.diagnostics.model.database.fetch import typed
from pyovn.diagnostics.model.network.outside_model import DEFAULTS
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.lab import Network
from pyovn.packet.address import format_mac
from tests.lab.networks import NODES, Machine, Plan, plan_network

OUTSIDE = 9
"""The number of the external switch."""


def servers(lab: Network) -> list[ServedDatabase]:
    """Connections to both databases of a lab."""
    databases = next(node.central.databases for node in lab.nodes.values() if node.central)
    return [ServedDatabase(databases.connect("test"), name) for name in ("OVN_Northbound", "OVN_Southbound")]


def read(lab: Network, outside=DEFAULTS) -> ReadNetwork:
    """A `ReadNetwork` for the lab's current databases."""
    return ReadNetwork(*(typed(server.fetch) for server in servers(lab)), outside=outside)


def plan_routed(random: Random) -> Plan:
    """Random switches and routers with many options. Every VM is on one host, and its port lists its MAC address."""
    plan = plan_network(random)
    while len(plan.machines) < 3:
        plan = plan_network(random)
    macs = {f"lsp-set-addresses {each.name} 'unknown'": f" {format_mac(each.mac)}" for each in plan.machines}
    plan.commands = [command + macs.get(command, "") for command in plan.commands if not command.endswith("localport")]
    return with_security_groups(plan)


def with_security_groups(plan: Plan) -> Plan:
    """Add two port groups and random ACLs, some of them stateful, to the plan."""
    plan.commands += [f"pg-add {group} {some_machines(plan)}" for group in ("ga", "gb")]
    plan.commands += [random_acl(plan) for _ in range(plan.random.choice((0, 3, 6)))]
    return plan


def some_machines(plan: Plan) -> str:
    return " ".join(each.name for each in plan.random.sample(plan.machines, plan.random.randint(1, len(plan.machines))))


def random_acl(plan: Plan) -> str:
    """The command that adds an ACL to a switch or a port group."""
    random = plan.random
    machine = plan.random.choice(plan.machines)
    group = plan.random.choice(("ga", "gb"))
    direction, port, side = random.choice((("from-lport", "inport", "dst"), ("to-lport", "outport", "src")))
    on_switch = f"s{machine.switch}", random.choice(("ip", f'{port} == "{machine.name}"'))
    holder, ports = random.choice(((group, f"{port} == @{group}"), on_switch))
    peers = random.choice(
        ("ip", "ip", "ip4", f"ip4.{side} == $ga_ip4", f"ip4.{side} != $gb_ip4", f"ip4.{side} == 10.0.1.0/24")
    )
    services = (
        "ip",
        "ip",
        "tcp.dst == {80, 8080}",
        "udp.dst >= 1000",
        "tcp.dst != 80",
        "icmp4",
        "tcp.src < 32768",
        "(udp || tcp.dst[9] == 1)",
    )
    verdict = random.choice(
        ("allow-related", "allow-related", "drop", "drop", "allow", "reject", "pass", "allow-stateless")
    )
    options = random.choice(("", "", "--tier=1", "--apply-after-lb" if port == "inport" else ""))
    match = f"{ports} && {peers} && {random.choice(services)}"
    return f"--may-exist {options} acl-add {holder} {direction} {random.randint(1, 30000)} '{match}' {verdict}"


def plan_gateways(random: Random) -> tuple[Plan, list[int]]:
    """Plan two internal switches and an external one around a router.

    Also returns the router, NAT and VIP addresses to ask about.
    """
    plan = Plan(random, switches=2, routers=1)
    for switch in (1, 2, OUTSIDE):
        plan.commands.append(f"ls-add s{switch}")
        for number in range(random.randint(1, 3)):
            _machine(plan, switch, number + 10)
    plan.commands.append("lr-add r1")
    on_one_host = random.random() < 0.4
    if on_one_host:
        plan.commands.append(f"set logical_router r1 options:chassis={random.choice(NODES)}")
        plan.commands += ["set logical_router r1 options:lb_force_snat_ip=router_ip"] if random.random() < 0.3 else []
    for switch in (1, 2, OUTSIDE):
        plan.commands.append(f"lrp-add r1 r1-s{switch} 02:00:00:02:0{switch}:01 10.0.{switch}.1/24")
        plan.commands.append(f"lsp-add-router-port s{switch} s{switch}-r1 r1-s{switch}")
        plan.gateways[switch] = [(0, int(IPv4Address(f"10.0.{switch}.1")), 0)]
    if not on_one_host:
        plan.commands.append(f"lrp-set-gateway-chassis r1-s{OUTSIDE} {random.choice(NODES)}")
    targets = [int(IPv4Address(f"10.0.{switch}.1")) for switch in (1, 2, OUTSIDE)]
    return with_security_groups(plan), targets + _translations(plan, on_one_host) + _balancers(plan)


def _machine(plan: Plan, switch: int, number: int) -> None:
    name = f"m{switch}-{number}"
    mac = 0x020000010000 | switch << 8 | number
    v4 = int(IPv4Address(f"10.0.{switch}.{number}"))
    plan.machines.append(Machine(name, plan.random.choice(NODES), switch, mac, v4, 0))
    lives = f"{format_mac(mac)} {IPv4Address(v4)}"
    plan.commands += [f"lsp-add s{switch} {name}", f"lsp-set-addresses {name} '{lives}'"]
    if plan.random.random() < 0.5:
        plan.commands.append(f"lsp-set-port-security {name} '{lives}'")


def _translations(plan: Plan, on_one_host: bool) -> list[int]:
    random = plan.random
    found = []
    if random.random() < 0.7:
        plan.commands.append(f"lr-nat-add r1 snat 10.0.{OUTSIDE}.{random.choice((1, 2))} 10.0.1.0/24")
    for number, machine in enumerate(machine for machine in plan.machines if machine.switch != OUTSIDE):
        kind = random.choice(("", "", "dnat", "dnat_and_snat", "distributed", "stateless"))
        outside = f"10.0.{OUTSIDE}.{100 + number}"
        inside = IPv4Address(machine.v4)
        if kind == "distributed" and not on_one_host:
            plan.commands.append(
                f"lr-nat-add r1 dnat_and_snat {outside} {inside} {machine.name} 02:00:00:03:00:0{number}"
            )
        elif kind == "stateless":
            plan.commands.append(f"--stateless lr-nat-add r1 dnat_and_snat {outside} {inside}")
        elif kind:
            plan.commands.append(f"lr-nat-add r1 {'dnat' if kind == 'dnat' else 'dnat_and_snat'} {outside} {inside}")
        found += [int(IPv4Address(outside))] if kind else []
    return found


def _balancers(plan: Plan) -> list[int]:
    random = plan.random
    found = []
    for number in range(random.choice((0, 1, 2))):
        vip = random.choice((f"172.16.0.{number}", f"10.0.{OUTSIDE}.20{number}"))
        chosen = random.sample(
            [machine for machine in plan.machines if machine.switch != OUTSIDE], random.randint(1, 2)
        )
        port, protocol = random.choice((("", ""), (":80", "tcp"), (":53", "udp")))
        backends = ",".join(f"{IPv4Address(machine.v4)}{port and ':8080'}" for machine in chosen)
        plan.commands.append(f"lb-add lb{number} {vip}{port} {backends} {protocol}")
        plan.commands += [f"ls-lb-add s{switch} lb{number}" for switch in (1, 2) if random.random() < 0.7]
        plan.commands += [f"lr-lb-add r1 lb{number}"] if random.random() < 0.7 else []
        found.append(int(IPv4Address(vip)))
    return found
