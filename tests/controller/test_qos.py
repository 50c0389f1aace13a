"""Tests that the queues of logical ports are created, changed and removed on their physical network's
egress interface.
"""

from __future__ import annotations

from pyovn.ovsdb.operation import Condition, Delete, Insert, Mutate, Mutation, Named, Update, by_uuid
from pyovn.schemas import sb, vswitch
from tests.controller.host import Host
from tests.controller.small_network import SHAPED

FAST = {"max-rate": "34359738360"}


def host(*interfaces: dict[str, object]) -> tuple[Host, list[str]]:
    """A host whose bridge to `phys` has these interfaces, with a rate-limited port `p` and a plain port `q`.

    Also returns the ports' UUIDs.
    """
    hv = Host()
    hv.run()
    operations: list[object] = []
    for number, columns in enumerate(interfaces):
        name = f"eth{number}"
        operations.append(Insert(vswitch.Interface, {"name": name, **columns}, uuid_name=f"i{number}"))
        operations.append(
            Insert(vswitch.Port, {"name": name, "interfaces": (Named(f"i{number}"),)}, uuid_name=f"p{number}")
        )
    ports = tuple(Named(f"p{number}") for number in range(len(interfaces)))
    operations.append(Insert(vswitch.Bridge, {"name": "br-ex", "ports": ports}, uuid_name="b"))
    top = next(iter(hv.ovs.rows(vswitch.OpenvSwitch).values()))
    mapped = Mutation("external_ids", "insert", {"ovn-bridge-mappings": "phys:br-ex"})
    hv.configure(
        *operations,
        Mutate(vswitch.OpenvSwitch, by_uuid(top.uuid), [Mutation("bridges", "insert", (Named("b"),)), mapped]),
    )  # type: ignore[arg-type]
    done = hv.network(
        Insert(sb.DatapathBinding, {"tunnel_key": 1}, uuid_name="d"),
        *(
            Insert(
                sb.PortBinding, {"logical_port": name, "datapath": Named("d"), "tunnel_key": key, "options": options}
            )
            for key, (name, options) in enumerate({"p": SHAPED, "q": {}}.items(), 1)
        ),
    )
    hv.plug("tap1", "p", 1)
    hv.plug("tap2", "q", 2)
    hv.run()
    return hv, [str(result.uuid) for result in done.results[1:]]


def shown(made: Host) -> dict[str, tuple[dict[str, str], dict[int, dict[str, str]]]]:
    """For each Port with QoS: the `other_config` of its QoS row, and that of each queue by number."""
    policies = made.ovs.rows(vswitch.QoS)
    queues = made.ovs.rows(vswitch.Queue)
    ports = {row.name: policies[row.qos] for row in made.ovs.rows(vswitch.Port).values() if row.qos}
    assert len(ports) == len(policies) and sum(len(row.queues) for row in policies.values()) == len(queues)
    limits = {
        row.uuid: {number: queues[ref].other_config for number, ref in row.queues.items()} for row in policies.values()
    }
    return {name: (row.other_config, limits[row.uuid]) for name, row in ports.items()}


def test_port_gets_a_queue_on_the_egress_interface() -> None:
    card = {"link_speed": 10**9, "status": {"driver_name": "e1000"}}
    for interfaces, device, speed in (
        ([{}], "eth0", FAST),
        ([{"type": "internal"}, {}], "eth1", FAST),
        ([card], "eth0", {"max-rate": "1000000000"}),
        ([{"type": "internal", "external_ids": {"ovn-egress-iface": "true"}}], "eth0", FAST),
        ([{"external_ids": {"iface-id": "machine"}}], "", FAST),
    ):
        hv, _ = host(*interfaces)  # type: ignore[arg-type]
        wanted = {device: (speed, {2: {"burst": "0", "max-rate": "300000", "min-rate": "200000"}})} if device else {}
        assert shown(hv) == wanted


def test_queues_are_added_changed_and_removed_with_the_qos_options_of_their_ports() -> None:
    hv, (p, q) = host({})
    both = SHAPED | {"qdisc_queue_id": "5", "qos_min_rate": "7"}
    hv.network(Update(sb.PortBinding, by_uuid(q), {"options": both}))
    hv.run()
    assert {number: queue["min-rate"] for number, queue in shown(hv)["eth0"][1].items()} == {2: "200000", 5: "7"}
    hv.network(
        Update(sb.PortBinding, by_uuid(p), {"options": SHAPED | {"qos_min_rate": "9"}}),
        Delete(sb.PortBinding, by_uuid(q)),
    )
    hv.run()
    assert {number: queue["min-rate"] for number, queue in shown(hv)["eth0"][1].items()} == {2: "9"}
    hv.network(Update(sb.PortBinding, by_uuid(p), {"options": {}}))
    hv.run()
    assert shown(hv) == {} and not hv.ovs.rows(vswitch.Queue)


def test_qos_that_ovn_did_not_create_is_kept() -> None:
    hv, _ = host()
    hv.configure(
        Insert(vswitch.QoS, {"type": "linux-noop"}, uuid_name="o"),
        Insert(vswitch.Interface, {"name": "eth0"}, uuid_name="i"),
        Insert(vswitch.Port, {"name": "eth0", "interfaces": (Named("i"),), "qos": Named("o")}, uuid_name="e"),
        Mutate(vswitch.Bridge, [Condition("name", "==", "br-ex")], [Mutation("ports", "insert", (Named("e"),))]),
    )
    hv.run()
    assert shown(hv) == {"eth0": ({}, {})}
