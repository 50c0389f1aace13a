"""The kinds of northbound changes with which ovn-northd's latency is measured; each can be repeated many times."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from pyovn.ovsdb.operation import Delete, Mutate, Mutation, Operation, Update, by_uuid
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb
from support.cluster import (
    ACL,
    CLUSTER,
    END,
    GATEWAY,
    GROUPED,
    JOIN,
    POD,
    POLICY,
    SERVICE,
    SET,
    SWITCH,
    Shape,
    end,
    insert,
    mac,
    pod,
    pod_ip,
    route,
    service,
    side,
    subnet,
    uuid,
)

NEW = 40
"""The first value of the `kind` argument of `uuid()` that is free for the rows that changes add."""

Change = Callable[[Shape, int], list[Operation]]
"""Returns the operations of the n-th change of a kind."""


def add(table: type[Table], holder: str, column: str, *refs: str) -> Mutate:
    """A mutation that inserts `refs` into a column of the row `holder`."""
    return Mutate(table, by_uuid(holder), [Mutation(column, "insert", refs)])


def update(table: type[Table], ref: str, **columns: Any) -> list[Operation]:
    """The operations that set columns of the row `ref`."""
    return [Update(table, by_uuid(ref), columns)]


def port(shape: Shape, number: int) -> list[Operation]:
    """Add a pod."""
    new = pod(number, shape.pods + 1)
    return [new, add(nb.LogicalSwitch, uuid(SWITCH, number), "ports", str(new.uuid))]


def remove_port(shape: Shape, number: int) -> list[Operation]:
    """Remove a pod."""
    return [
        Mutate(nb.LogicalSwitch, by_uuid(uuid(SWITCH, number)), [Mutation("ports", "delete", (uuid(POD, number, 3),))])
    ]


def address(shape: Shape, number: int) -> list[Operation]:
    """Change a pod's IP address."""
    addresses = (f"{mac(POD, number, 1)} {pod_ip(number, 200)}",)
    return update(nb.LogicalSwitchPort, uuid(POD, number, 1), addresses=addresses, port_security=addresses)


def security(shape: Shape, number: int) -> list[Operation]:
    """Turn off a pod's port security."""
    return update(nb.LogicalSwitchPort, uuid(POD, number, 2), port_security=())


def acl(shape: Shape, number: int) -> list[Operation]:
    """Add an ACL to a port group."""
    columns = {
        "priority": 1002,
        "direction": "to-lport",
        "match": f"outport == @pg{number} && udp.dst == 53",
        "action": "allow-related",
    }
    new = insert(nb.ACL, uuid(NEW, number), **columns)
    return [new, add(nb.PortGroup, uuid(POLICY, number), "acls", str(new.uuid))]


def match(shape: Shape, number: int) -> list[Operation]:
    """Change an ACL's match."""
    return update(nb.ACL, uuid(ACL, number, 2), match=f"outport == @pg{number} && tcp.dst == {3000 + number}")


def address_set(shape: Shape, number: int) -> list[Operation]:
    """Add an address to an address set."""
    return [
        Mutate(nb.AddressSet, by_uuid(uuid(SET, number)), [Mutation("addresses", "insert", (f"192.0.2.{number}",))])
    ]


def port_group(shape: Shape, number: int) -> list[Operation]:
    """Add a pod to a port group."""
    return [add(nb.PortGroup, uuid(POLICY, number), "ports", uuid(POD, number, 5))]


def balancer(shape: Shape, number: int) -> list[Operation]:
    """Add a load balancer to the group that every node uses."""
    new = service(shape, shape.services + number)
    return [new, add(nb.LoadBalancerGroup, GROUPED, "load_balancer", str(new.uuid))]


def switch_balancer(shape: Shape, number: int) -> list[Operation]:
    """Add a load balancer to one node's logical switch."""
    new = service(shape, shape.services + 100 + number)
    return [new, add(nb.LogicalSwitch, uuid(SWITCH, number), "load_balancer", str(new.uuid))]


def backends(shape: Shape, number: int) -> list[Operation]:
    """Replace a load balancer's backends."""
    vips = {f"172.30.{number >> 8}.{number & 255}:80": f"{pod_ip(number, 7)}:8080"}
    return update(nb.LoadBalancer, uuid(SERVICE, number), vips=vips)


def translation(shape: Shape, number: int) -> list[Operation]:
    """Give a pod a floating IP (a `dnat_and_snat` rule)."""
    columns = {"type": "dnat_and_snat", "external_ip": f"172.18.100.{number}", "logical_ip": pod_ip(number, 4)}
    new = insert(nb.NAT, uuid(NEW + 1, number), **columns)
    return [new, add(nb.LogicalRouter, uuid(GATEWAY, number), "nat", str(new.uuid))]


def static_route(shape: Shape, number: int) -> list[Operation]:
    """Add a static route to the cluster's router."""
    new = route(NEW + 2, number, f"192.168.{number}.0/24", pod_ip(number, 6))
    return [new, add(nb.LogicalRouter, uuid(CLUSTER), "static_routes", str(new.uuid))]


def router_policy(shape: Shape, number: int) -> list[Operation]:
    """Add a routing policy to the cluster's router."""
    columns = {
        "priority": 500 + number,
        "match": f"ip4.src == {pod_ip(number, 8)}",
        "action": "reroute",
        "nexthops": [pod_ip(number, 9)],
    }
    new = insert(nb.LogicalRouterPolicy, uuid(NEW + 3, number), **columns)
    return [new, add(nb.LogicalRouter, uuid(CLUSTER), "policies", str(new.uuid))]


def switch(shape: Shape, number: int) -> list[Operation]:
    """Add a switch with one port."""
    new = pod(shape.nodes + number, 0)
    return [new, insert(nb.LogicalSwitch, uuid(NEW + 4, number), name=f"more-{number}", ports=[str(new.uuid)])]


def node_switch(shape: Shape, number: int) -> list[Operation]:
    """Add a switch that uses the nodes' load balancer group."""
    return [insert(nb.LogicalSwitch, uuid(NEW + 5, number), name=f"node-more-{number}", load_balancer_group=[GROUPED])]


def router(shape: Shape, number: int) -> list[Operation]:
    """Add a router that is connected to nothing."""
    new = end(f"alone-{number}", NEW + 6, number, "192.0.2.1/24")
    return [new, insert(nb.LogicalRouter, uuid(NEW + 7, number), name=f"alone-{number}", ports=[str(new.uuid)])]


def joining_router(shape: Shape, number: int) -> list[Operation]:
    """Add a gateway router to the join switch.

    With 250 routers on that switch, this adds about a thousand logical flows, because each pair of routers has flows.
    """
    new = end(f"joins-{number}", NEW + 8, number, f"100.64.100.{number}/16")
    towards = side(f"join-joins-{number}", uuid(NEW + 9, number), f"joins-{number}")
    options = {"chassis": f"more-{number}"}
    holder = insert(
        nb.LogicalRouter, uuid(NEW + 10, number), name=f"joins-{number}", ports=[str(new.uuid)], options=options
    )
    return [new, holder, towards, add(nb.LogicalSwitch, uuid(JOIN), "ports", str(towards.uuid))]


def router_port(shape: Shape, number: int) -> list[Operation]:
    """Add a switch and connect it to the cluster's router."""
    new = end(f"rtos-more-{number}", NEW + 11, number, subnet(shape.nodes + 256 + number, gateway=True))
    towards = side(f"stor-more-{number}", uuid(NEW + 12, number), f"rtos-more-{number}")
    joined = add(nb.LogicalRouter, uuid(CLUSTER), "ports", str(new.uuid))
    return [
        new,
        joined,
        towards,
        insert(nb.LogicalSwitch, uuid(NEW + 13, number), name=f"far-{number}", ports=[str(towards.uuid)]),
    ]


def port_mac(shape: Shape, number: int) -> list[Operation]:
    """Change the MAC address of a port of the cluster's router."""
    return update(nb.LogicalRouterPort, uuid(END, number), mac=mac(NEW + 14, number))


def dhcp(shape: Shape, number: int) -> list[Operation]:
    """Give a pod DHCPv4 options."""
    server = {"server_id": "10.0.0.1", "server_mac": mac(NEW + 15, number), "lease_time": "3600", "router": "10.0.0.1"}
    new = insert(nb.DHCPOptions, uuid(NEW + 15, number), cidr=subnet(number), options=server)
    return [new, *update(nb.LogicalSwitchPort, uuid(POD, number, 10), dhcpv4_options=str(new.uuid))]


def dns(shape: Shape, number: int) -> list[Operation]:
    """Add a DNS record to a switch."""
    new = insert(nb.DNS, uuid(NEW + 16, number), records={f"pod-{number}.cluster": pod_ip(number, 0)})
    return [new, add(nb.LogicalSwitch, uuid(SWITCH, number), "dns_records", str(new.uuid))]


def state(shape: Shape, number: int) -> list[Operation]:
    """Raise `nb_cfg`, as `ovn-nbctl --wait=sb` does."""
    return [Update(nb.NBGlobal, [], {"nb_cfg": number + 1})]


def remove_balancer(shape: Shape, number: int) -> list[Operation]:
    """Remove a load balancer that every node uses."""
    return [Delete(nb.LoadBalancer, by_uuid(uuid(SERVICE, number)))]


def remove_policy(shape: Shape, number: int) -> list[Operation]:
    """Remove a port group, with its four ACLs and its members on every node."""
    return [Delete(nb.PortGroup, by_uuid(uuid(POLICY, number)))]


def remove_switch(shape: Shape, number: int) -> list[Operation]:
    """Remove a node's switch with all its pods."""
    return [Delete(nb.LogicalSwitch, by_uuid(uuid(SWITCH, number)))]


CHANGES: dict[str, Change] = {
    "port": port, "port less": remove_port, "port's address": address, "port's security": security, "ACL": acl,
    "ACL's match": match, "address set": address_set, "port group": port_group, "load balancer": balancer,
    "load balancer's backends": backends, "load balancer of a switch": switch_balancer,
    "NAT": translation, "route": static_route, "policy": router_policy, "switch": switch,
    "switch of a node": node_switch, "router": router, "router among 250": joining_router, "router port": router_port,
    "router port's MAC": port_mac, "DHCP": dhcp, "DNS": dns, "number of the state": state,
    "load balancer less": remove_balancer, "policy less": remove_policy, "switch less": remove_switch,
}  # fmt: skip
"""The changes by name. The first run of each change is not measured, because ovn-northd may build an index for it."""
