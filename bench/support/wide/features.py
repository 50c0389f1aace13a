"""Each kind of northbound row in bulk, on a host with eight VMs and a gateway.

A feature's items are added, then a few more one by one, and then all are removed.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from support.wide.shapes import (
    Operations,
    Shape,
    acl,
    default_group,
    floating_ip,
    insert,
    ip,
    mac,
    mutate,
    reverted,
    router,
    subnet,
)
from support.wide.site import Group, Site

DAEMONS = ("ovn-northd", "ovn-controller", "ovs-vswitchd")
VMS = range(8)
SINGLES = 3
IN_BULK = "add"

SWITCH = "Logical_Switch", "sw0"
ROUTER = "Logical_Router", "r"
ALL = "Port_Group", "all"

Items = Callable[[Shape, range], Operations]
"""Returns the operations that add the items with these numbers."""


def set_up(site: Site, shape: Shape) -> None:
    site.start_central()
    site.start_switch()
    ids = {
        "system-id": "h1",
        "ovn-remote": f"unix:{site.folder}/ovnsb_db.sock",
        "ovn-encap-type": "geneve",
        "ovn-encap-ip": "127.0.0.1",
        "ovn-bridge-mappings": "public:br-ex",
    }
    commands = [f"set Open_vSwitch . external_ids:{key}={text}" for key, text in ids.items()]
    commands += ["add-br br-ex", "add-br br-int", "set Bridge br-int fail_mode=secure"]
    commands += [f"add-port br-int vm{vm} -- set Interface vm{vm} external_ids:iface-id=vm{vm}" for vm in VMS]
    site.run("ovs-vsctl " + " -- ".join(commands))
    site.start("ovn-controller", "ovn-controller")
    site.commit(subnet(0, {vm: shape.vm_ip(vm) for vm in VMS}) + router(range(1)) + default_group(VMS), "sb_cfg")
    site.run("ovn-nbctl --timeout=60 wait-until Logical_Switch_Port vm7 up=true")
    site.run("ovn-sbctl --timeout=60 wait-until Port_Binding cr-r-ext up=true")
    site.commit([])


GROUP = Group("features", set_up)


def feature(title: str, items: Items, fixed: Callable[[Shape], Operations] = lambda shape: []) -> None:
    """Add a case. The title begins with the number of items, and `fixed` has the rows that they all need."""
    divisor = int(title.split()[0].partition("/")[2] or 1)

    @GROUP.case(title)
    def case(site: Site, shape: Shape) -> None:
        count = max(shape.size // divisor, 1)
        removal: Operations = []

        def commit(operations: Operations) -> None:
            removal[:0] = reverted(operations, site.commit(operations))

        commit(fixed(shape))
        fixed_removal, removal = removal, []
        with site.timed(IN_BULK, *DAEMONS):
            commit(items(shape, range(count)))
        with site.timed(f"{SINGLES} more", *DAEMONS):
            for number in range(count, count + SINGLES):
                commit(items(shape, range(number, number + 1)))
        with site.timed("remove", *DAEMONS):
            site.commit(removal)
        site.commit(fixed_removal)


def rows(table: str, parent: tuple[str, str], column: str, row: Callable[[Shape, int], dict[str, Any]]) -> Items:
    """Items that are rows in a set of their parent."""

    def items(shape: Shape, numbers: range) -> Operations:
        new = [insert(table, f"new{n}", **row(shape, n)) for n in numbers]
        return [*new, mutate(*parent, column, [f"&new{n}" for n in numbers])]

    return items


def acls(match: Callable[[Shape, int], str], **more: Any) -> Items:
    def items(shape: Shape, numbers: range) -> Operations:
        new = [acl(f"new{n}", f"outport == @all && {match(shape, n)}", **more) for n in numbers]
        return [*new, mutate(*ALL, "acls", [f"&new{n}" for n in numbers])]

    return items


def address_set(match: str = "", size: Callable[[Shape], int] = lambda shape: 0) -> Callable[[Shape], Operations]:
    """The address set `set`, and an ACL with `match` if there is one."""

    def fixed(shape: Shape) -> Operations:
        addresses = [shape.scattered(n, 50) for n in range(size(shape))]
        rule = acls(lambda shape, n: match)(shape, range(1)) if match else []
        return [insert("Address_Set", name="set", addresses=addresses), *rule]

    return fixed


def set_members(shape: Shape, numbers: range) -> Operations:
    return [mutate("Address_Set", "set", "addresses", [shape.scattered(n, 50) for n in numbers])]


def backends(shape: Shape, number: int) -> str:
    return ",".join(f"{shape.scattered(number * shape.backends + n, 11)}:8080" for n in range(shape.backends))


def balancer(shape: Shape, n: int) -> dict[str, Any]:
    return {"name": f"lb{n}", "protocol": "tcp", "vips": {f"{shape.scattered(n, 20)}:80": backends(shape, n)}}


def subnets(shape: Shape, numbers: range) -> Operations:
    new = [operation for n in numbers for operation in subnet(n + 1, {})]
    return [*new, mutate(*ROUTER, "ports", [f"&rs{n + 1}" for n in numbers])]


def port_groups(shape: Shape, numbers: range) -> Operations:
    new = [insert("Logical_Switch_Port", f"p{n}", name=f"p{n}", addresses=f"{mac(n, 6)} {ip(n, 11)}") for n in numbers]
    for n in numbers:
        new.append(acl(f"a{n}", f"outport == @g{n} && ip4.src == $all_ip4 && tcp.dst == {shape.first_port + n}"))
        new.append(insert("Port_Group", name=f"g{n}", ports=f"&p{n}", acls=f"&a{n}"))
    return [*new, mutate(*SWITCH, "ports", [f"&p{n}" for n in numbers])]


def static_bindings(shape: Shape, numbers: range) -> Operations:
    return [insert("Static_MAC_Binding", logical_port="r-ext", ip=floating_ip(n), mac=mac(n, 6)) for n in numbers]


def route(shape: Shape, n: int, hops: int = 1) -> dict[str, Any]:
    return {"ip_prefix": f"{ip(n // hops * 256, 30)}/24", "nexthop": shape.vm_ip(n % len(VMS))}


def nat(kind: str) -> Items:
    def row(shape: Shape, n: int) -> dict[str, Any]:
        return {"type": kind, "external_ip": floating_ip(n), "logical_ip": shape.scattered(n, 11)}

    return rows("NAT", ROUTER, "nat", row)


def policy(shape: Shape, n: int) -> dict[str, Any]:
    match = f"ip4.src == {shape.scattered(n, 11)}"
    return {"priority": 100, "match": match, "action": "reroute", "nexthops": shape.vm_ip(n % len(VMS))}


def qos_rule(shape: Shape, n: int) -> dict[str, Any]:
    match = f"ip4.dst == {shape.scattered(n, 11)}"
    return {"direction": "from-lport", "priority": 100, "match": match, "action": {"dscp": n % 64}}


def ports(row: Callable[[Shape, int], dict[str, Any]]) -> Items:
    return rows("Logical_Switch_Port", SWITCH, "ports", lambda shape, n: {"name": f"p{n}", **row(shape, n)})


def child(shape: Shape, n: int) -> dict[str, Any]:
    return {"parent_name": f"vm{n % len(VMS)}", "tag_request": n + 1, "addresses": f"{mac(n, 6)} {ip(n, 11)}"}


def virtual(shape: Shape, n: int) -> dict[str, Any]:
    return {"type": "virtual", "options": {"virtual-ip": ip(n + 1, 11), "virtual-parents": "vm0,vm1"}}


ROUTES = "Logical_Router_Static_Route", ROUTER, "static_routes"
feature("size static routes", rows(*ROUTES, route))
feature("size ECMP routes of 8 hops", rows(*ROUTES, lambda shape, n: route(shape, n, len(VMS))))
feature("size policies", rows("Logical_Router_Policy", ROUTER, "policies", policy))
feature("size floating IPs", nat("dnat_and_snat"))
feature("size SNAT rules", nat("snat"))
feature("size static MAC bindings", static_bindings)
feature("size/10 subnets of one router", subnets)
feature("size load balancers", rows("Load_Balancer", SWITCH, "load_balancer", balancer))
feature("size/10 load balancers of a router", rows("Load_Balancer", ROUTER, "load_balancer", balancer))
feature("size DNS rows", rows("DNS", SWITCH, "dns_records", lambda shape, n: {"records": {f"n{n}.test": ip(n, 11)}}))
feature("size/10 QoS rules", rows("QoS", SWITCH, "qos_rules", qos_rule))
feature("size ports of one switch", ports(lambda shape, n: {"addresses": f"{mac(n, 6)} {shape.scattered(n, 11)}"}))
feature("size/10 trunk children", ports(child))
feature("size/10 virtual ports", ports(virtual))
feature("size/10 port groups", port_groups)
feature("size plain ACLs", acls(lambda shape, n: f"ip4.src == {shape.scattered(n, 50)} && tcp.dst == 22"))
feature("size/10 ACLs with logs", acls(lambda shape, n: f"ip4.src == {shape.scattered(n, 50)}", log=True))
feature(
    "size/10 ACLs with port ranges",
    acls(lambda shape, n: f"tcp.dst >= {shape.first_port + n * 37} && tcp.dst <= {shape.first_port + n * 37 + 30}"),
)
feature(
    "size/10 ACLs that share a set",
    acls(lambda shape, n: f"ip4.src == $set && tcp.dst == {{{shape.first_port + n}, {shape.first_port + n + 20_000}}}"),
    address_set(size=lambda shape: shape.set_size),
)
feature("size addresses of a set", set_members, address_set("ip4.src == $set && tcp.dst == {80, 443}"))
feature("size/10 addresses of a negated set", set_members, address_set("ip4.src != $set"))
