"""Seeded histories of an operator's rehearsal, and the pings by which two labs are compared."""

from ipaddress import ip_address
from itertools import permutations
from random import Random

from pyovn.lab.prompt import Prompt
from pyovn.ovsdb.storage.record import snapshot
from pyovn.topology.addressing import mac_for

HOSTS = ("h1", "h2", "h3", "h4")
TOPOLOGY = """
hosts = ["head", "h1", "h2", "h3", "h4"]
commands = [
    "head ovn-nbctl lrp-set-gateway-chassis r1-outside h1 20 -- lrp-set-gateway-chassis r1-outside h2 10",
    "head ovn-nbctl lrp-set-gateway-chassis r2-outside h2 20 -- lrp-set-gateway-chassis r2-outside h3 10",
    "head ovn-nbctl set Logical_Switch_Port b options:requested-chassis=h3",
]
[switch.red]
subnet = "10.0.1.0/24"
dhcp = true
[switch.blue]
subnet = "10.0.2.0/24"
[vm]
a = {switch = "red", host = "h1"}
b = {switch = "red", host = "h3"}
c = {switch = "red", host = "h4"}
x = {switch = "blue", host = "h2"}
y = {switch = "blue", host = "h4"}
[router.r1]
switches = ["red"]
outside = "172.16.0.10/24"
gateway = "h1"
[router.r2]
switches = ["blue"]
outside = "172.16.0.20/24"
gateway = "h2"
"""
TENANTS = ({"a": "10.0.1.2", "b": "10.0.1.3", "c": "10.0.1.4"}, {"x": "10.0.2.2", "y": "10.0.2.3"})
ADDRESSES = {name: address for tenant in TENANTS for name, address in tenant.items()}
VMS = list(ADDRESSES)
PHYSICAL_ROUTER = "172.16.0.1"
SETTLING = "wait 15"


def readdressing(port, address_for_mac, address):
    return f"ovn-nbctl lsp-set-addresses {port} '{mac_for([ip_address(address_for_mac)])} {address}'"


def history(seed, length=8):
    """Lines for the prompt. Some of them may be refused."""
    random = Random(seed)
    lines = []
    repairs = []
    for _ in range(length):
        host = random.choice(HOSTS)
        vm = random.choice(VMS)
        address = ADDRESSES[vm]
        line, repair = random.choice(
            [
                (f"stop {host}", f"start {host}"),
                (f"stop {host}", f"start {host}"),
                (f"stop {host} ovn-controller", f"start {host} ovn-controller"),
                (f"stop {host} ovs-vswitchd", f"start {host} ovs-vswitchd"),
                (f"{host} systemctl stop ovn-controller", f"{host} systemctl start ovn-controller"),
                (f"{host} ovs-appctl -t ovs-vswitchd exit", f"{host} ovs-ctl start"),
                (f"{host} ovn-appctl debug/pause", f"{host} ovn-appctl debug/resume"),
                (f"{host} ip link set ens3 down", f"{host} ip link set ens3 up"),
                (readdressing(vm, address, f"{address}0"), readdressing(vm, address, address)),
                (readdressing(vm, f"{address}0", f"{address}0"), ""),
                (f"links {host} down", f"links {host} up"),
                (f"stop {vm}", f"start {vm}"),
                (f"ovn-nbctl lsp-set-enabled {vm} disabled", f"ovn-nbctl lsp-set-enabled {vm} enabled"),
                (f"migrate {vm} {host}", ""),
                (f"migrate {vm} {host} prepare", f"migrate {vm} {host}"),
                (f"drain {host} {random.choice(HOSTS)}", ""),
                (f"{vm} true", ""),
            ]
        )
        if repairs and random.random() < 0.35:
            line = repairs.pop(random.randrange(len(repairs)))
        elif repair:
            repairs.append(repair)
        lines.append(line)
    return lines, repairs


def play(network, lines):
    """Run lines, and let the network settle after each. Returns the status of each line."""
    prompt = Prompt(network, None)
    statuses = []
    for line in lines:
        statuses.append((line, prompt.run(line).status))
        prompt.run(SETTLING)
    return statuses


def reachability(network):
    """Whether each VM reaches the others of its tenant, and the physical router."""
    pairs = [(one, tenant[other]) for tenant in TENANTS for one, other in permutations(tenant, 2)]
    pairs += [(name, PHYSICAL_ROUTER) for name in VMS]
    prompt = Prompt(network, None)
    return {(name, to): not prompt.run(f"{name} ping -c 2 -i 0.2 -W 0.3 {to}").status for name, to in pairs}


def export(network, directory):
    """Write a network's central databases to files, from which a copy can start."""
    for name, database in (("nb.db", network.northbound()), ("sb.db", network.southbound())):
        (directory / name).write_bytes(snapshot(database, 0, "a copy"))
    return directory
