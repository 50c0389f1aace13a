"""Tests the tunnel ports, port keys and broadcast copies for remote EVPN VTEPs."""

from __future__ import annotations

from pyovn.controller.evpn import dumps
from pyovn.controller.evpn.flows import broadcast_rules
from pyovn.controller.evpn.neighbors import FLOOD, TABLES, Family, Neighbor
from pyovn.controller.evpn.switches import local_address
from pyovn.controller.evpn.tunnels import evpn_tunnel_operations
from pyovn.controller.evpn.vteps import PortKeys
from pyovn.controller.facts import Fact
from pyovn.controller.problems import PROBLEMS
from pyovn.openflow.text.action_text import format_actions
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Update
from pyovn.query import Engine
from pyovn.schemas import sb, vswitch
from tests.controller.rows import BRIDGE, feed, host, uuid

SWITCH = uuid(0x50)
MAC = "02:00:00:00:00:02"


def tunnel(db: Engine, number: int, udp_port: int, ofport: int) -> None:
    """Add an EVPN tunnel port like the ones that ovn-controller creates."""
    options = {"dst_port": str(udp_port), "key": "flow", "local_ip": "flow", "remote_ip": "flow"}
    feed(
        db,
        vswitch.Interface,
        uuid(number + 1),
        name=f"ovn-evpn-{udp_port}",
        type="vxlan",
        ofport=ofport,
        options=options,
    )
    mark = {"ovn-evpn-tunnel": "true"}
    feed(db, vswitch.Port, uuid(number), name=f"ovn-evpn-{udp_port}", interfaces=(uuid(number + 1),), external_ids=mark)
    bridge = db.get(vswitch.Bridge, BRIDGE)
    assert bridge is not None
    feed(
        db,
        vswitch.Bridge,
        BRIDGE,
        name="br-int",
        datapath_type="system",
        ports=tuple(sorted({*bridge.ports, uuid(number)})),
    )


def fabric(**settings: str) -> Engine:
    """A host with a switch of VNI 10, and a tunnel port."""
    db = host(ovn_evpn_vxlan_ports="4789", **settings)
    names = {f"dynamic-routing-{use}-ifname": f"{use}-10" for use in ("bridge", "vxlan", "advertise")}
    feed(
        db,
        sb.DatapathBinding,
        SWITCH,
        tunnel_key=7,
        external_ids={"logical-switch": uuid(1), "dynamic-routing-vni": "10", **names},
    )
    feed(db, sb.PortBinding, uuid(0x51), datapath=SWITCH, tunnel_key=1, logical_port="vm")
    feed(db, vswitch.Interface, uuid(0x61), name="vm", ofport=9, external_ids={"iface-id": "vm"})
    feed(db, vswitch.Port, uuid(0x60), name="vm", interfaces=(uuid(0x61),))
    feed(db, vswitch.Bridge, BRIDGE, name="br-int", datapath_type="system", ports=(uuid(0x60),))
    tunnel(db, 0x70, 4789, 3)
    return db


def receive(db: Engine, *vteps: str, mac: str = FLOOD, port: int = 0) -> None:
    """Add FDB entries for `mac` behind each VTEP, as a routing daemon would."""
    heard = [Neighbor(Family.FDB, "vxlan-10", mac, ip, port) for ip in vteps]
    db.feed(Fact(Neighbor, repr(neighbor), None, neighbor) for neighbor in heard)


def test_tunnel_port_is_created_for_each_udp_port() -> None:
    db = host(ovn_evpn_vxlan_ports="4789,wrong")
    interface, port, added = evpn_tunnel_operations(db)
    assert isinstance(interface, Insert) and isinstance(port, Insert) and isinstance(added, Mutate)
    assert interface.row["options"] == {"dst_port": "4789", "key": "flow", "local_ip": "flow", "remote_ip": "flow"}
    assert (port.row["name"], port.row["external_ids"]) == ("ovn-evpn-4789", {"ovn-evpn-tunnel": "true"})
    assert "Invalid VXLAN port number 'wrong'" in [problem.fault.sentence for problem in db.take(PROBLEMS).gained]
    tunnel(db, 0x70, 4789, 3)
    assert evpn_tunnel_operations(db) == ()
    feed(db, vswitch.Interface, uuid(0x71), name="ovn-evpn-4789", type="geneve", ofport=3)
    (change,) = evpn_tunnel_operations(db)
    assert isinstance(change, Update) and change.row["type"] == "vxlan"
    tunnel(db, 0x80, 4790, 4)
    *_, gone = evpn_tunnel_operations(db)
    assert isinstance(gone, Mutate) and gone.mutations == [Mutation("ports", "delete", (uuid(0x80),))]


def test_per_vni_local_ip_overrides_the_default() -> None:
    db = host(ovn_evpn_local_ip="192.0.2.1,10-192.0.2.2,fd00::1,nonsense,16777216-192.0.2.3")
    assert [local_address(db, vni, 4) for vni in (10, 11)] == [0xC0000202, 0xC0000201]
    assert local_address(db, 10, 6) == 0xFD << 120 | 1
    wrong = [
        problem.fault.sentence for problem in db.take(PROBLEMS).gained if "ovn-evpn-local-ip" in problem.fault.sentence
    ]
    assert sorted(wrong) == [
        f"'{text}' in ovn-evpn-local-ip is neither IP nor VNI-IP" for text in ("16777216-192.0.2.3", "nonsense")
    ]


def test_remote_vtep_keeps_its_binding_key_and_freed_keys_are_reused() -> None:
    db = fabric(ovn_evpn_local_ip="192.0.2.1")
    keys = PortKeys(db)

    def shown() -> dict[str, str]:
        keys.follow()
        lines = (line.split(", ") for line in dumps.vtep_bindings(db).splitlines())
        return {line[1].removeprefix("Remote IP: "): line[3].removeprefix("binding_key: ") for line in lines}

    receive(db, "192.0.2.11", "192.0.2.10")
    assert shown() == {"192.0.2.10": "0x80000001", "192.0.2.11": "0x80000002"}
    first = Neighbor(Family.FDB, "vxlan-10", FLOOD, "192.0.2.10")
    db.feed([Fact(Neighbor, repr(first), first, None)])
    assert shown() == {"192.0.2.11": "0x80000002"}
    receive(db, "192.0.2.9")
    assert shown() == {"192.0.2.9": "0x80000001", "192.0.2.11": "0x80000002"}


def test_local_ports_get_one_copy_of_a_broadcast_to_vteps_of_both_ip_versions() -> None:
    """Upstream sends two copies to each local port in this case."""
    db = fabric(ovn_evpn_local_ip="192.0.2.1,fd00::1")
    receive(db, "192.0.2.10", "192.0.2.11", "fd00::10")
    PortKeys(db).follow()
    rules = list(broadcast_rules(db, 10))
    assert [{field.name: value for field, (value, _) in rule.match.items()}["reg15"] for rule in rules] == [
        0x8000,
        0x8001,
        0x8004,
    ]
    (actions,) = {format_actions(rule.actions) for rule in rules}
    assert actions == (
        "set_field:0xa/0xffffff->tun_id,set_field:192.0.2.1->tun_src,set_field:192.0.2.10->tun_dst,output:3,"
        "set_field:192.0.2.11->tun_dst,output:3,set_field:0.0.0.0->tun_src,set_field:0.0.0.0->tun_dst,"
        "set_field:fd00::1->tun_ipv6_src,set_field:fd00::10->tun_ipv6_dst,output:3,resubmit(,46)"
    )


def test_remote_vtep_without_a_matching_local_ip_or_udp_port_is_reported() -> None:
    db = fabric()
    receive(db, "192.0.2.10", port=4790)
    assert sorted(
        problem.fault.sentence for problem in db.take(PROBLEMS).gained if "VTEP" in problem.fault.sentence
    ) == [
        "ovn-evpn-local-ip has no IPv4 address for VNI 10, which VTEP 192.0.2.10 needs",
        "ovn-evpn-vxlan-ports does not have UDP port 4790 of VTEP 192.0.2.10",
    ]


def test_addresses_learned_on_local_vms_and_localnet_ports_are_advertised() -> None:
    db = fabric()
    ids = db.get(sb.DatapathBinding, SWITCH).external_ids | {"dynamic-routing-redistribute": "fdb"}
    feed(db, sb.DatapathBinding, SWITCH, tunnel_key=7, external_ids=ids)
    feed(db, sb.PortBinding, uuid(0x52), datapath=SWITCH, tunnel_key=2, logical_port="elsewhere")
    feed(db, sb.PortBinding, uuid(0x53), datapath=SWITCH, tunnel_key=3, logical_port="wire", type="localnet")
    for key in (1, 2, 3, 4):
        feed(db, sb.FDB, uuid(0x90 + key), mac=f"02:00:00:00:01:0{key}", dp_key=7, port_key=key)
    feed(db, sb.FDB, uuid(0x99), mac="02:00:00:00:01:09", dp_key=8, port_key=1)

    def advertised() -> list[str]:
        return [address.mac for table in db.items(TABLES) for address in table.addresses]

    assert advertised() == ["02:00:00:00:01:01", "02:00:00:00:01:03"]
    feed(db, sb.FDB, uuid(0x91), mac="02:00:00:00:01:01", dp_key=7, port_key=2)
    assert advertised() == ["02:00:00:00:01:03"]


def test_evpn_commands_list_remote_vteps_bindings_macs_and_ips() -> None:
    db = fabric(ovn_evpn_local_ip="192.0.2.1")
    receive(db, "192.0.2.10")
    receive(db, "192.0.2.10", mac=MAC)
    address = Neighbor(Family.IPV4, "bridge-10", MAC, "10.0.0.2")
    db.feed([Fact(Neighbor, "address", None, address)])
    PortKeys(db).follow()
    assert dumps.remote_vteps(db) == "IP: 192.0.2.10, port: 4789, vni: 10\n"
    shown = [
        dump(db).partition(", ")[2] for dump in (dumps.vtep_bindings, dumps.multicast_groups, dumps.macs, dumps.ips)
    ]
    assert shown == [
        "Remote IP: 192.0.2.10, vni: 10, binding_key: 0x80000001, tunnel_ofport: 3, dp_key: 7\n",
        "Remote IPs: 192.0.2.10, vni: 10\n",
        f"MAC: {MAC}, vni: 10, binding_key: 0x80000001, dp_key: 7\n",
        f"VNI: 10, MAC: {MAC}, IP: 10.0.0.2, dp_key: 7\n",
    ]
