"""The networks of the wide benchmark, as OVSDB operations. A seed chooses their proportions and addresses."""

from __future__ import annotations

from ipaddress import IPv4Address
from random import Random
from typing import Any

Operations = list[dict[str, Any]]


class Shape:
    """A size, and the proportions that a seed has chosen. They are the same for all sizes."""

    def __init__(self, size: int, seed: int) -> None:
        random = Random(seed)
        self.size = size
        self.tenth = max(size // 10, 1)
        self.seed = seed
        self.ports_a_switch = random.randint(120, 240)
        self.ports_a_group = random.randint(25, 50)
        self.set_size = random.randint(60, 140)
        self.backends = random.randint(3, 8)
        self.first_port = random.randint(1024, 20_000)
        self._stride = random.randrange(1, 100, 2)

    def random(self) -> Random:
        return Random(self.seed)

    def scattered(self, number: int, network: int) -> str:
        """An address in NETWORK.0.0.0/8. Those of consecutive numbers need not be neighbors."""
        return ip(1 + number * self._stride % 0xFFFFFF, network)

    def vm_ip(self, number: int) -> str:
        switch, place = divmod(number, self.ports_a_switch)
        return ip(switch * 256 + place + 10)


def ip(number: int, network: int = 10) -> str:
    return str(IPv4Address((network << 24) + number))


def mac(number: int, first: int = 0xFA) -> str:
    return ((first << 40) + number).to_bytes(6).hex(":")


def value(given: Any) -> Any:
    """A value as JSON. The string "&x" refers to the new row that is called x, and a tuple is JSON already."""
    if isinstance(given, dict):
        return ["map", [[key, value(item)] for key, item in given.items()]]
    if isinstance(given, list):
        return ["set", [value(item) for item in given]]
    if isinstance(given, str) and given.startswith("&"):
        return ["named-uuid", given[1:]]
    return list(given) if isinstance(given, tuple) else given


def insert(table: str, called: str = "", /, **row: Any) -> dict[str, Any]:
    operation = {"op": "insert", "table": table, "row": {column: value(given) for column, given in row.items()}}
    return {**operation, "uuid-name": called} if called else operation


def named(name: str) -> list[Any]:
    return [["name", "==", name]]


def update(table: str, name: str, /, **row: Any) -> dict[str, Any]:
    return {**insert(table, **row), "op": "update", "where": named(name)}


def mutate(table: str, name: str, column: str, given: Any, mutator: str = "insert") -> dict[str, Any]:
    return {"op": "mutate", "table": table, "where": named(name), "mutations": [[column, mutator, value(given)]]}


def select(table: str, where: list[Any], *columns: str) -> dict[str, Any]:
    return {"op": "select", "table": table, "where": where, "columns": columns}


def reverted(operations: Operations, results: list[Any]) -> Operations:
    """The operations that take back a transaction's insertions of rows and members."""
    uuids = {operation.get("uuid-name"): result.get("uuid") for operation, result in zip(operations, results)}

    def resolved(given: Any) -> Any:
        if not isinstance(given, list):
            return given
        return uuids[given[1]] if given[:1] == ["named-uuid"] else [resolved(item) for item in given]

    back = []
    for operation, result in zip(operations, results):
        if operation["op"] == "insert":
            back.append({"op": "delete", "table": operation["table"], "where": [["_uuid", "==", result["uuid"]]]})
        elif operation["op"] == "mutate":
            mutations = [[column, "delete", resolved(given)] for column, _, given in operation["mutations"]]
            back.append({**operation, "mutations": mutations})
    return back[::-1]


def neutron_ids(number: int) -> dict[str, str]:
    return {
        "neutron:project_id": f"{number % 7:032x}",
        "neutron:revision_number": "4",
        "neutron:device_owner": "compute:nova",
        "neutron:port_name": f"port-{number}",
    }


def acl(called: str, match: str, action: str = "allow-related", priority: int = 1002, **more: Any) -> dict[str, Any]:
    direction = "from-lport" if match.startswith("inport") else "to-lport"
    return insert("ACL", called, direction=direction, priority=priority, action=action, match=match, **more)


def subnet(number: int, vms: dict[int, str]) -> Operations:
    """The switch swNUMBER with DHCP and the VMs of these numbers and addresses, and its router port `rsNUMBER`."""
    network = number * 256
    options = {
        "server_id": ip(network + 1),
        "router": ip(network + 1),
        "server_mac": mac(number, 2),
        "lease_time": "3600",
    }
    rows = [insert("DHCP_Options", f"dhcp{number}", cidr=f"{ip(network)}/24", options=options)]
    for vm, address in vms.items():
        columns = dict.fromkeys(("addresses", "port_security"), f"{mac(vm)} {address}")
        more = {"name": f"vm{vm}", "dhcpv4_options": f"&dhcp{number}", "external_ids": neutron_ids(vm)}
        rows.append(insert("Logical_Switch_Port", f"vm{vm}", **columns, **more))
    name = f"r-sw{number}"
    return [
        *rows,
        _toward_router(f"sr{number}", name),
        insert("Logical_Router_Port", f"rs{number}", name=name, mac=mac(number, 2), networks=f"{ip(network + 1)}/24"),
        insert("Logical_Switch", name=f"sw{number}", ports=[f"&sr{number}", *(f"&vm{vm}" for vm in vms)]),
    ]


def _toward_router(called: str, peer: str) -> dict[str, Any]:
    options = {"router-port": peer}
    return insert("Logical_Switch_Port", called, name=f"to-{peer}", type="router", addresses="router", options=options)


def router(switches: range) -> Operations:
    """The router r for these switches, with a gateway port on the chassis h1."""
    options = {"network_name": "public"}
    return [
        _toward_router("er", "r-ext"),
        insert("Logical_Switch_Port", "ln", name="ln", type="localnet", addresses="unknown", options=options),
        insert("Logical_Switch", name="ext", ports=["&er", "&ln"]),
        insert("Gateway_Chassis", "gw", name="gw", chassis_name="h1", priority=1),
        insert(
            "Logical_Router_Port", "re", name="r-ext", mac=mac(1, 6), networks="172.16.0.1/12", gateway_chassis="&gw"
        ),
        insert("NAT", "snat", type="snat", external_ip="172.16.0.1", logical_ip="10.0.0.0/8"),
        insert("Logical_Router_Static_Route", "default", ip_prefix="0.0.0.0/0", nexthop="172.16.255.254"),
        insert(
            "Logical_Router",
            name="r",
            ports=["&re", *(f"&rs{number}" for number in switches)],
            nat="&snat",
            static_routes="&default",
        ),
    ]


def default_group(vms: range) -> Operations:
    """The port group `all`, whose VMs may send anything and ping each other."""
    return [
        acl("deny", "outport == @all && ip", "drop", 1001),
        acl("out", "inport == @all && ip4"),
        acl("ping", "outport == @all && ip4.src == $all_ip4 && icmp4"),
        insert("Port_Group", name="all", ports=[f"&vm{vm}" for vm in vms], acls=["&deny", "&out", "&ping"]),
    ]


def floating_ip(number: int) -> str:
    return ip((16 << 16) + 10 + number, 172)


def campus(shape: Shape) -> Operations:
    """One organization's cloud of `shape.size` ports on one router, in teams with their own rules.

    There is a floating IP, a route and an ACL for every ten ports.
    """
    vms = range(shape.size)
    switches = range(-(-shape.size // shape.ports_a_switch))
    rows = []
    for number in switches:
        own = vms[number * shape.ports_a_switch :][: shape.ports_a_switch]
        rows += subnet(number, {vm: shape.vm_ip(vm) for vm in own})
    rows += router(switches) + default_group(vms)

    teams = max(shape.size // shape.ports_a_group, 1)
    tenth = range(shape.tenth)
    for n in tenth:
        addresses = {"external_ip": floating_ip(n), "logical_ip": shape.vm_ip(n * 10)}
        rows.append(insert("NAT", f"nat{n}", type="dnat_and_snat", **addresses, external_ids=neutron_ids(n)))
        route = {"ip_prefix": f"{ip(n * 256, 30)}/24", "nexthop": shape.vm_ip(n * 10 + 1)}
        rows.append(insert("Logical_Router_Static_Route", f"route{n}", **route))
        source = f"ip4.src == $team{(n + 1) % teams}_ip4"
        rows.append(acl(f"acl{n}", f"outport == @team{n % teams} && {source} && tcp.dst == {shape.first_port + n}"))
    rows.append(mutate("Logical_Router", "r", "nat", [f"&nat{n}" for n in tenth]))
    rows.append(mutate("Logical_Router", "r", "static_routes", [f"&route{n}" for n in tenth]))
    for team in range(teams):
        members = [f"&vm{vm}" for vm in vms[team * shape.ports_a_group :][: shape.ports_a_group]]
        acls = [f"&acl{n}" for n in tenth[team::teams]]
        rows.append(insert("Port_Group", name=f"team{team}", ports=members, acls=acls))
    return rows
