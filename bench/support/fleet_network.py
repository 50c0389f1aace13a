"""The rows of a cloud as Neutron builds it, with as many tenants as hosts. `fleet.py` measures it.

Each tenant has a router with three gateway chassis on one provider network, a switch, ten VMs, a security group and a
floating IP. All VMs are in `neutron_pg_drop`, and half of them in one shared security group. VM v of tenant t runs on
host t + v. So the cloud looks the same from every host, apart from the numbers that follow an N in the names.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

VMS = 10
GATEWAYS = ("gw-a", "gw-b", "gw-c")
FEATURES = (
    "ct-commit-nat-v2", "ct-commit-to-zone", "ct-label-flush", "ct-next-zone", "ct-no-masked-label", "ct-state-save",
    "fdb-timestamp", "ls-dpg-column", "mac-binding-timestamp", "ovn-ct-lb-related", "ovn-sample-with-registers",
    "port-up-notif",
)  # fmt: skip

Operation = dict[str, Any]


def pairs(given: dict[str, str]) -> list[Any]:
    return ["map", [[key, value] for key, value in given.items()]]


def named(labels: Iterable[str]) -> list[Any]:
    return ["set", [["named-uuid", label] for label in labels]]


def insert(table: str, label: str, **row: Any) -> Operation:
    return {"op": "insert", "table": table, "uuid-name": label, "row": row}


def update(table: str, column: str, value: Any, **row: Any) -> Operation:
    """Update the rows that have `value` in `column`."""
    return {"op": "update", "table": table, "where": [[column, "==", value]], "row": row}


def add_ports(table: str, name: str, ports: list[Any]) -> Operation:
    return {"op": "mutate", "table": table, "where": [["name", "==", name]], "mutations": [["ports", "insert", ports]]}


def address(prefix: str, number: int) -> str:
    """`prefix` with two more octets."""
    return f"{prefix}.{number >> 8}.{number & 255}"


def mac(kind: int, tenant: int, number: int = 0) -> str:
    return f"fa:16:{kind:02x}:{tenant >> 8:02x}:{tenant & 255:02x}:{number:02x}"


def host_name(number: int) -> str:
    return f"compute-N{number}"


def encap_ip(number: int) -> str:
    return address("198.18", number + 1)


def vms_of(host: int, hosts: int) -> list[str]:
    return [f"vm-N{(host - number) % hosts}-{number}" for number in range(VMS)]


def vm(tenant: int, number: int) -> Operation:
    addresses = f"{mac(1, tenant, number)} {address('10', tenant)}.{number + 10}"
    name = f"vm-N{tenant}-{number}"
    return insert(
        "Logical_Switch_Port", f"vm{tenant}_{number}", name=name, addresses=addresses, port_security=addresses
    )


def later_vm(tenant: int, number: int) -> list[Operation]:
    port = named([f"vm{tenant}_{number}"])
    groups = (add_ports("Port_Group", name, port) for name in (f"pg_N{tenant}", "neutron_pg_drop"))
    return [vm(tenant, number), add_ports("Logical_Switch", f"net-N{tenant}", port), *groups]


def port_group(name: str, ports: list[str], matches: tuple[str, str], action: str) -> list[Operation]:
    """A port group with one ACL for each direction."""
    priority = 1001 if action == "drop" else 1002
    acls = [
        insert(
            "ACL",
            f"{name}_{side}",
            direction=direction,
            priority=priority,
            action=action,
            match=f"{side} == @{name} && {match}",
        )
        for (direction, side), match in zip((("from-lport", "inport"), ("to-lport", "outport")), matches)
    ]
    return [
        *acls,
        insert("Port_Group", name, name=name, ports=named(ports), acls=named(acl["uuid-name"] for acl in acls)),
    ]


def security_group(name: str, ports: list[str]) -> list[Operation]:
    return port_group(name, ports, ("ip4", f"ip4 && ip4.src == ${name}_ip4"), "allow-related")


def router(number: int, *, is_distributed: bool) -> list[Operation]:
    outside = address("172.16", 2 * number + 2)
    subnet = address("10", number)
    floating = {
        "external_ip": address("172.16", 2 * number + 3),
        "logical_ip": f"{subnet}.10",
        "logical_port": f"vm-N{number}-0",
    }
    members = [
        insert("HA_Chassis", f"ha{number}_{rank}", chassis_name=name, priority=(number + rank) % len(GATEWAYS) + 1)
        for rank, name in enumerate(GATEWAYS)
    ]
    gateway = {
        "name": f"lrp-gw-N{number}",
        "mac": mac(2, number),
        "networks": f"{outside}/16",
        "ha_chassis_group": named([f"ha{number}"]),
    }
    return [
        *members,
        insert(
            "HA_Chassis_Group",
            f"ha{number}",
            name=f"ha-N{number}",
            ha_chassis=named(member["uuid-name"] for member in members),
        ),
        insert("Logical_Router_Port", f"gw{number}", **gateway),
        insert(
            "Logical_Router_Port",
            f"in{number}",
            name=f"lrp-in-N{number}",
            mac=mac(3, number),
            networks=f"{subnet}.1/24",
        ),
        insert("NAT", f"snat{number}", type="snat", external_ip=outside, logical_ip=f"{subnet}.0/24"),
        insert(
            "NAT",
            f"fip{number}",
            type="dnat_and_snat",
            **floating,
            **({"external_mac": mac(4, number)} if is_distributed else {}),
        ),
        insert("Logical_Router_Static_Route", f"route{number}", ip_prefix="0.0.0.0/0", nexthop="172.16.0.1"),
        insert(
            "Logical_Router",
            f"r{number}",
            name=f"router-N{number}",
            ports=named([f"gw{number}", f"in{number}"]),
            nat=named([f"snat{number}", f"fip{number}"]),
            static_routes=named([f"route{number}"]),
            options=pairs({"always_learn_from_arp_request": "false", "dynamic_neigh_routers": "true"}),
        ),
    ]


def tenant(number: int, *, is_distributed: bool) -> list[Operation]:
    """A tenant, with its port on the provider network."""
    vms = [vm(number, each) for each in range(VMS)]
    labels = [each["uuid-name"] for each in vms]
    outer = {"router-port": f"lrp-gw-N{number}", "nat-addresses": "router"}
    inner = {"router-port": f"lrp-in-N{number}"}
    return [
        *vms,
        *security_group(f"pg_N{number}", labels),
        *router(number, is_distributed=is_distributed),
        insert(
            "Logical_Switch_Port",
            f"ext{number}",
            name=f"ext-N{number}",
            type="router",
            addresses="router",
            options=pairs(outer),
        ),
        insert(
            "Logical_Switch_Port",
            f"int{number}",
            name=f"int-N{number}",
            type="router",
            addresses="router",
            options=pairs(inner),
        ),
        insert("Logical_Switch", f"s{number}", name=f"net-N{number}", ports=named([*labels, f"int{number}"])),
        add_ports("Logical_Switch", "public", named([f"ext{number}"])),
    ]


def northbound(tenants: int, *, is_distributed: bool) -> list[Operation]:
    every = [f"vm{number}_{each}" for number in range(tenants) for each in range(VMS)]
    uplink = {
        "name": "provnet",
        "type": "localnet",
        "addresses": "unknown",
        "options": pairs({"network_name": "public"}),
    }
    return [
        insert("NB_Global", "top"),
        insert("Logical_Switch_Port", "provnet", **uplink),
        insert("Logical_Switch", "public", name="public", ports=named(["provnet"])),
        *(operation for number in range(tenants) for operation in tenant(number, is_distributed=is_distributed)),
        *port_group("neutron_pg_drop", every, ("ip", "ip"), "drop"),
        *security_group("pg_shared", every[::2]),
    ]


def chassis(name: str, number: int) -> list[Operation]:
    """The southbound rows with which a host registers."""
    config = dict.fromkeys(FEATURES, "true") | {"ovn-bridge-mappings": "public:br-ex"}
    return [
        insert(
            "Encap",
            f"e{number}",
            type="geneve",
            ip=encap_ip(number),
            chassis_name=name,
            options=pairs({"csum": "true"}),
        ),
        insert(
            "Chassis", f"c{number}", name=name, hostname=name, encaps=named([f"e{number}"]), other_config=pairs(config)
        ),
        insert("Chassis_Private", f"p{number}", name=name, chassis=named([f"c{number}"])),
    ]


def placement(hosts: int) -> dict[str, str]:
    """The chassis of each port."""
    places = {port: host_name(host) for host in range(hosts) for port in vms_of(host, hosts)}
    return places | {f"cr-lrp-gw-N{number}": GATEWAYS[(2 - number) % len(GATEWAYS)] for number in range(hosts)}
