"""Tests ovn-controller as a state machine: the rows that it writes, their timing, and the OpenFlow messages that it
sends.
"""

from __future__ import annotations

from itertools import count

import pytest

from pyovn.controller.host.ct_zones import restore
from pyovn.logical.actions.userdata import Opcode
from pyovn.logical.version import INTERNAL_VERSION
from pyovn.openflow.match import Match
from pyovn.openflow.message import (
    BarrierRequest,
    BundleAdd,
    BundleControl,
    BundleKind,
    CtFlush,
    CtFlushZone,
    CtTuple,
    FlowCommand,
    FlowMod,
    MeterCommand,
    MeterMod,
    PacketIn,
    Resume,
)
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import EVERY, Delete, Insert, Mutate, Mutation, Named, Update, by_uuid
from pyovn.ovsdb.store import Pending
from pyovn.schemas import sb, vswitch
from tests.controller.host import STARTUP_MS, Host, database
from tests.controller.pinctrl.frames import dhcp
from tests.controller.pinctrl.packet_ins import OFFER, packet
from tests.controller.small_network import network, port


def private(host: Host) -> sb.ChassisPrivate:
    """The host's Chassis_Private row, in which it reports its progress."""
    return next(iter(host.sb.rows(sb.ChassisPrivate).values()))


def interface(host: Host, uuid: str) -> vswitch.Interface:
    return next(row for row in host.ovs.rows(vswitch.Interface).values() if row.uuid == uuid)


def test_controller_creates_the_integration_bridge_and_its_chassis_row() -> None:
    host = Host()
    host.run()
    bridge = next(iter(host.ovs.find(vswitch.Bridge, "name", "br-int")))
    assert (bridge.fail_mode, bridge.datapath_type) == ("secure", "system")
    assert bridge.other_config == {"disable-in-band": "true", "hwaddr": "0e:00:00:00:00:01"}
    chassis = next(iter(host.sb.rows(sb.Chassis).values()))
    assert (chassis.name, chassis.hostname) == ("hv1", "host.example")
    encap = host.sb.rows(sb.Encap)[chassis.encaps[0]]
    assert (encap.type, encap.ip, encap.options, encap.chassis_name) == ("geneve", "192.0.2.1", {"csum": "true"}, "hv1")
    assert private(host).chassis == chassis.uuid


def test_host_without_a_system_id_creates_no_chassis_and_warns_once(caplog: pytest.LogCaptureFixture) -> None:
    host = Host()
    switch = next(iter(host.ovs.rows(vswitch.OpenvSwitch).values()))
    host.configure(
        Mutate(vswitch.OpenvSwitch, by_uuid(switch.uuid), [Mutation("external_ids", "delete", {"system-id": "hv1"})])
    )
    host.run(5)
    assert not host.sb.rows(sb.Chassis)
    assert caplog.messages.count("'system-id' in Open_vSwitch database is missing.") == 1


def test_plugged_in_port_is_claimed_and_marked_ovn_installed_and_up() -> None:
    host = Host()
    host.run()
    network(host)
    plugged = host.plug("tap1", "p1", 5)
    before = host.agent.ovs.count
    host.run()
    chassis = next(iter(host.sb.rows(sb.Chassis)))
    assert (port(host).chassis, port(host).up) == (chassis, True)
    assert interface(host, plugged).external_ids["ovn-installed"] == "true"
    assert host.agent.ovs.count == before + 1, "ovn-installed is written in the same transaction as the conntrack zone"


def test_port_is_up_only_when_vswitchd_has_confirmed_its_flows() -> None:
    host = Host()
    host.run()
    host.switch.answers = False
    network(host)
    plugged = host.plug("tap1", "p1", 5)
    host.run()
    assert port(host).chassis is not None
    assert not port(host).up
    assert "ovn-installed" not in interface(host, plugged).external_ids


def test_stale_ovn_installed_is_cleared_until_flows_are_installed() -> None:
    host = Host()
    host.run()
    network(host)
    plugged = host.plug("tap1", "p1", 5)
    host.run()
    host.agent.leave()
    host.run()
    assert interface(host, plugged).external_ids["ovn-installed"] == "true"
    host.switch.answers = False
    host.channel.epoch += 1
    host.start()
    host.run()
    assert (port(host).chassis is not None, port(host).up) == (True, False)
    assert "ovn-installed" not in interface(host, plugged).external_ids
    host.switch.answers = True
    host.channel.epoch += 1
    host.run()
    assert port(host).up
    assert interface(host, plugged).external_ids["ovn-installed"] == "true"


def test_unplugged_port_is_released_and_its_output_flows_are_removed() -> None:
    host = Host()
    host.run()
    network(host)
    host.plug("tap1", "p1", 5)
    host.run()
    host.unplug("tap1")
    host.run()
    assert (port(host).chassis, port(host).up) == (None, False)
    assert not any(place[0] == 65 and place[1] for place in host.switch.rules)


def test_port_is_claimed_only_by_its_requested_chassis() -> None:
    host = Host()
    host.run()
    (uuid,) = network(host)
    host.network(Update(sb.PortBinding, by_uuid(uuid), {"options": {"requested-chassis": "elsewhere"}}))
    host.plug("tap1", "p1", 5)
    host.run()
    assert port(host).chassis is None
    host.network(Update(sb.PortBinding, by_uuid(uuid), {"options": {"requested-chassis": "host.example"}}))
    host.run()
    assert port(host).chassis is not None


def test_port_plugged_in_on_two_hosts_changes_chassis_at_most_every_two_seconds() -> None:
    southbound = database(sb, 1)
    first = Host("hv1", southbound)
    second = Host("hv2", southbound, "192.0.2.2")
    network(first)
    for host in (first, second):
        host.run()
        host.plug("tap1", "p1", 5)
    moves = 0
    holder = None
    for tenth in range(100):
        for host in (first, second):
            host.now = tenth / 10
            host.run()
            moves += port(first).chassis != holder
            holder = port(first).chassis
    assert 2 <= moves <= 12
    facts = {row.name: row.external_ids.get("ovn-problems") for row in first.sb.rows(sb.ChassisPrivate).values()}
    there = "lport p1 is plugged in here and on chassis {} at once"
    assert facts == {"hv1": there.format("hv2"), "hv2": there.format("hv1")}
    second.unplug("tap1")
    for host in (second, first, second, first):
        host.run(11)
    assert not any(row.external_ids for row in first.sb.rows(sb.ChassisPrivate).values())


def test_nb_cfg_is_acknowledged_only_when_vswitchd_has_confirmed_the_flows() -> None:
    host = Host()
    host.run()
    host.network(Update(sb.SBGlobal, [], {"nb_cfg": 3}))
    host.switch.answers = False
    network(host)
    host.plug("tap1", "p1", 5)
    host.run()
    assert private(host).nb_cfg == 0
    host.switch.answers = True
    host.start()
    host.run()
    assert private(host).nb_cfg == 3


@pytest.mark.parametrize("version", [INTERNAL_VERSION, INTERNAL_VERSION.replace("26.03.2", "26.03.3")])
def test_ovn_match_northd_version_is_enforced(caplog, version):
    host = Host()
    host.network(Update(sb.SBGlobal, [], {"options": {"northd_internal_version": INTERNAL_VERSION}}))
    (row,) = host.ovs.rows(vswitch.OpenvSwitch).values()
    insists = [Mutation("external_ids", "insert", {"ovn-match-northd-version": "true"})]
    host.configure(Mutate(vswitch.OpenvSwitch, by_uuid(row.uuid), insists))
    host.run()
    network(host)
    host.network(Update(sb.SBGlobal, EVERY, {"options": {"northd_internal_version": "foo"}}))
    host.plug("tap1", "p1", 5)
    host.run(10)
    assert port(host).chassis is None
    fact = f"controller version - {INTERNAL_VERSION} mismatch with northd version - foo"
    assert caplog.messages.count(fact) == 1
    assert private(host).external_ids["ovn-problems"] == fact
    host.switch.channel.send(packet(Opcode.PUT_DHCP_OPTS, dhcp(1), OFFER, b"later"))
    host.run()
    assert [said.packet.data[58:62] for said in host.switch.heard if isinstance(said, Resume)] == [
        bytes((10, 0, 0, 11))
    ]
    host.network(Update(sb.SBGlobal, EVERY, {"options": {"northd_internal_version": version}}))
    host.run()
    assert port(host).chassis is not None


def test_nb_cfg_acknowledgements_can_be_disabled() -> None:
    host = Host()
    host.network(Update(sb.SBGlobal, [], {"nb_cfg": 3, "options": {"enable_chassis_nb_cfg_update": "false"}}))
    host.run()
    assert private(host).nb_cfg == 0
    held = next(iter(host.ovs.find(vswitch.Bridge, "name", "br-int"))).external_ids
    assert held["ovn-nb-cfg"] == "3"


def test_nb_cfg_timestamp_is_the_same_in_the_bridge_and_in_chassis_private() -> None:
    host = Host()
    host.network(Update(sb.SBGlobal, [], {"nb_cfg": 3}))
    later = count()
    host.agent.wall_ms = lambda: STARTUP_MS + next(later)
    host.run()
    held = next(iter(host.ovs.find(vswitch.Bridge, "name", "br-int"))).external_ids
    assert held["ovn-nb-cfg-ts"] == str(private(host).nb_cfg_timestamp)


def test_plugging_in_a_port_sends_few_flows_and_an_idle_controller_runs_no_queries() -> None:
    host = Host()
    host.run()
    network(host, ports=50)
    for number in range(1, 50):
        host.plug(f"tap{number}", f"p{number}", number)
    host.run()
    before = host.switch.bundled
    host.plug("tap50", "p50", 50)
    host.run()
    assert 0 < host.switch.bundled - before < 10
    queries: list[object] = []
    host.agent.db.on_run = lambda function, arguments: queries.append(function)
    host.run()
    assert queries == []


def test_restart_replaces_the_flows_in_one_bundle() -> None:
    host = Host()
    host.run()
    network(host, ports=3)
    host.plug("tap1", "p1", 5)
    host.run()
    before = dict(host.switch.rules)
    host.switch.heard.clear()
    host.channel.epoch += 1
    host.start()
    host.run()
    assert host.switch.rules == before
    steps = [message for message in host.switch.heard if isinstance(message, (BundleControl, BundleAdd))]
    assert isinstance(steps[0], BundleControl)
    assert steps[0].kind is BundleKind.OPEN_REQUEST
    cleared = [step for step in steps if isinstance(step, BundleAdd) and isinstance(step.message, FlowMod)]
    assert cleared[0].message.command is FlowCommand.DELETE  # type: ignore[union-attr]
    commits = [step for step in steps if isinstance(step, BundleControl) and step.kind is BundleKind.COMMIT_REQUEST]
    assert len(commits) == 1


def test_conntrack_zone_assignments_survive_a_restart_without_a_flush() -> None:
    host = Host()
    host.run()
    network(host, ports=2)
    host.plug("tap1", "p1", 5)
    host.plug("tap2", "p2", 6)
    host.run()
    before = dict(host.agent.zones.of)
    assert set(before) == {"p1", "p2", "ls_dnat", "ls_snat"}
    host.channel.epoch += 1
    host.switch.heard.clear()
    host.start()
    host.run()
    assert host.agent.zones.of == before
    assert emptied(host) == []


def emptied(host):
    """The conntrack zones for which the fake ovs-vswitchd has received a flush."""
    return sorted(message.zone for message in host.switch.heard if isinstance(message, CtFlushZone))


def remembered(host):
    """The conntrack zones that are stored in the bridge's `external_ids`."""
    return restore(next(iter(host.ovs.find(vswitch.Bridge, "name", "br-int"))).external_ids)


def test_conntrack_zone_is_flushed_before_its_assignment_is_stored_in_the_bridge():
    host = Host()
    host.run()
    network(host, ports=2)
    host.plug("tap1", "p1", 5)
    host.run()
    zones = dict(host.agent.zones.of)
    assert emptied(host) == sorted(zones.values())
    assert remembered(host) == zones
    host.switch.heard.clear()
    host.unplug("tap1")
    host.switch.answers = False
    host.plug("tap2", "p2", 6)
    host.run()
    assert host.agent.zones.of["p2"] == zones["p1"]
    assert emptied(host) == [zones["p1"]]
    assert "p2" not in remembered(host)
    # ovs-vswitchd restarts before it has confirmed the flush, so the flush is sent again.
    host.switch.answers = True
    host.channel.epoch += 1
    host.run()
    assert emptied(host) == [zones["p1"], zones["p1"]]
    assert remembered(host)["p2"] == zones["p1"]


def test_conntrack_zone_flush_is_sent_after_the_flow_bundle_and_before_the_barrier():
    host = Host()
    host.run()
    network(host, ports=1)
    host.plug("tap1", "p1", 5)
    host.run()
    kinds = [type(message) for message in host.switch.heard]
    last = len(kinds) - 1 - kinds[::-1].index(BundleControl)
    assert last < kinds.index(CtFlushZone) < len(kinds) - 1 - kinds[::-1].index(BarrierRequest)


def test_connections_are_flushed_when_their_acl_id_or_backend_is_removed():
    host = Host()
    host.run()
    network(host)
    host.plug("tap1", "p1", 5)
    datapath = next(iter(host.sb.rows(sb.DatapathBinding)))
    done = host.network(
        Insert(sb.ACLID, {"id": 3}),
        Insert(
            sb.LoadBalancer,
            {
                "name": "lb",
                "vips": {"10.0.0.9:80": "10.0.0.1:8080,10.0.0.2:8080"},
                "protocol": "tcp",
                "options": {"ct_flush": "true"},
                "datapaths": (datapath,),
            },
        ),
        Insert(sb.LoadBalancer, {"name": "kept", "vips": {"10.0.0.8": "10.0.0.1"}, "datapaths": (datapath,)}),
    )
    host.run()
    assert not [message for message in host.switch.heard if isinstance(message, CtFlush)]
    acl, balancer, kept = (result.uuid for result in done.results)
    host.network(
        Delete(sb.ACLID, by_uuid(acl)),
        Update(sb.LoadBalancer, by_uuid(balancer), {"vips": {"10.0.0.9:80": "10.0.0.1:8080"}}),
        Delete(sb.LoadBalancer, by_uuid(kept)),
    )
    host.run()
    vip = CtTuple(dst=0x0A000009, dst_port=80)
    gone = CtTuple(src=0x0A000002, src_port=8080)
    forgotten = {message for message in host.switch.heard if isinstance(message, CtFlush)}
    assert forgotten == {CtFlush(labels=(3 << 80, 0xFFFF << 80)), CtFlush(4, 6, original=vip, reply=gone)}


def test_meter_changes_are_sent_to_the_switch():
    host = Host()
    host.run()
    network(host)
    host.plug("tap1", "p1", 5)
    datapath = next(iter(host.sb.rows(sb.DatapathBinding)))
    done = host.network(
        Insert(sb.MeterBand, {"action": "drop", "rate": 100, "burst_size": 0}, uuid_name="b"),
        Insert(sb.Meter, {"name": "limit", "unit": "pktps", "bands": (Named("b"),)}),
        Insert(
            sb.LogicalFlow,
            {
                "logical_datapath": datapath,
                "pipeline": "ingress",
                "table_id": 3,
                "priority": 7,
                "match": "1",
                "actions": 'log(name="x", verdict=allow, meter="limit"); next;',
            },
        ),
    )
    host.run()
    meters = [message for message in host.switch.heard if isinstance(message, MeterMod)]
    assert [(meter.command, [band.rate for band in meter.bands]) for meter in meters[1:]] == [(MeterCommand.ADD, [100])]
    host.switch.heard.clear()
    host.network(Update(sb.MeterBand, by_uuid(done.results[0].uuid), {"rate": 200}))
    host.run()
    assert [(message.command, message.bands[0].rate) for message in host.switch.heard] == [(MeterCommand.MODIFY, 200)]
    # The meter is deleted from the bridge when its row is gone, although flows still name it.
    host.switch.heard.clear()
    host.network(Delete(sb.Meter, by_uuid(done.results[1].uuid)))
    host.run()
    assert [message.command for message in host.switch.heard] == [MeterCommand.DELETE]


def test_id_of_a_deleted_meter_is_reused():
    host = Host()
    host.run()
    network(host)
    host.plug("tap1", "p1", 5)
    datapath = next(iter(host.sb.rows(sb.DatapathBinding)))
    numbers = []
    for priority, name in enumerate(("first", "second", "third")):
        flow = {"logical_datapath": datapath, "pipeline": "ingress", "table_id": 3, "priority": priority, "match": "1"}
        actions = f'log(name="x", verdict=allow, meter="{name}"); next;'
        done = host.network(Insert(sb.LogicalFlow, {**flow, "actions": actions}))
        host.run()
        numbers.append(host.agent.allocators.meters.of[name])
        if name != "second":
            host.network(Delete(sb.LogicalFlow, by_uuid(done.results[0].uuid)))
            host.run()
    assert numbers == [1, 1, 2]
    assert host.agent.allocators.meters.of == {"second": 1}


def test_tunnel_is_created_to_every_other_host() -> None:
    host = Host()
    host.run()
    host.network(
        Insert(
            sb.Encap,
            {"type": "geneve", "ip": "192.0.2.2", "options": {"csum": "true"}, "chassis_name": "hv2"},
            uuid_name="e",
        ),
        Insert(sb.Chassis, {"name": "hv2", "hostname": "h", "encaps": (Named("e"),)}),
    )
    host.run()
    tunnel = next(iter(host.ovs.find(vswitch.Port, "name", "ovn-hv2-0")))
    assert tunnel.external_ids == {"ovn-chassis-id": "hv2@192.0.2.2%192.0.2.1"}
    made = host.ovs.rows(vswitch.Interface)[tunnel.interfaces[0]]
    assert made.options == {"csum": "true", "key": "flow", "local_ip": "192.0.2.1", "remote_ip": "192.0.2.2"}
    other = next(row for row in host.sb.rows(sb.Chassis).values() if row.name == "hv2")
    host.network(Delete(sb.Chassis, by_uuid(other.uuid)))
    host.run()
    assert not list(host.ovs.find(vswitch.Port, "name", "ovn-hv2-0"))


def test_cleanup_on_exit_removes_tunnels_and_keeps_patch_ports() -> None:
    host = Host()
    host.run()
    host.network(
        Insert(
            sb.Encap,
            {"type": "geneve", "ip": "192.0.2.2", "options": {"csum": "true"}, "chassis_name": "hv2"},
            uuid_name="e",
        ),
        Insert(sb.Chassis, {"name": "hv2", "hostname": "h", "encaps": (Named("e"),)}),
    )
    bridge = next(iter(host.ovs.find(vswitch.Bridge, "name", "br-int")))
    host.configure(
        Insert(vswitch.Interface, {"name": "patch", "type": "patch"}, uuid_name="i"),
        Insert(
            vswitch.Port,
            {"name": "patch", "interfaces": (Named("i"),), "external_ids": {"ovn-localnet-port": "ln"}},
            uuid_name="p",
        ),
        Mutate(vswitch.Bridge, by_uuid(bridge.uuid), [Mutation("ports", "insert", (Named("p"),))]),
    )
    host.agent.leave()
    host.run()
    assert host.agent.left
    assert {row.name for row in host.ovs.rows(vswitch.Port).values()} == {"br-int", "patch"}
    assert [row.other_config for row in host.ovs.rows(vswitch.OpenvSwitch).values()] == [{"vlan-limit": "0"}]


def test_cleanup_on_exit_removes_the_chassis_rows_and_releases_the_ports() -> None:
    host = Host()
    host.run()
    network(host)
    host.plug("tap1", "p1", 5)
    host.run()
    host.agent.leave()
    host.run()
    assert host.agent.left
    assert not host.sb.rows(sb.Chassis)
    assert not host.sb.rows(sb.ChassisPrivate)
    assert port(host).chassis is None


def test_reply_to_a_packet_in_is_sent_at_once() -> None:
    host = Host()
    host.run()
    before = host.agent.activity_count
    userdata = Opcode.PUT_DHCP_OPTS.to_bytes(4, "big") + bytes(4) + bytes.fromhex("0001de10000000630a00000b")
    host.switch.channel.send(PacketIn(b"no DHCP message", userdata=userdata, continuation=b"later"))
    host.run()
    assert host.agent.activity_count == before + 1
    assert any(isinstance(message, Resume) for message in host.switch.heard)


def test_learned_mac_binding_is_written_again_after_a_southbound_reconnect(monkeypatch: pytest.MonkeyPatch) -> None:
    host = Host()
    host.run()
    network(host)
    host.plug("tap1", "p1", 5)
    host.run()
    transact = host.agent.sb.store.transact
    lost = Pending(done=True, error=OvsdbError("disconnected"))
    monkeypatch.setattr(host.agent.sb.store, "transact", lambda operations: lost)
    where = Match.of({"metadata": 7, "reg14": 1, "reg0": 0x0A000002})
    userdata = Opcode.PUT_ARP.to_bytes(4, "big") + bytes(4)
    host.switch.channel.send(PacketIn(bytes(6) + b"\x02\0\0\0\0\x02", metadata=where, userdata=userdata))
    host.run()
    assert not host.sb.rows(sb.MACBinding)
    monkeypatch.setattr(host.agent.sb.store, "transact", transact)
    host.run(5)
    assert [(row.ip, row.mac) for row in host.sb.rows(sb.MACBinding).values()] == [("10.0.0.2", "02:00:00:00:00:02")]


def bfd(host: Host, state: str) -> None:
    """Set the BFD state that ovs-vswitchd reports for the tunnel to hv2."""
    port = next(iter(host.ovs.find(vswitch.Port, "name", "ovn-hv2-0")))
    columns = {"ofport": 9, "bfd_status": {"state": state}}
    host.configure(Update(vswitch.Interface, by_uuid(port.interfaces[0]), columns))


def gateway(host: Host) -> sb.PortBinding:
    """The Port_Binding of the gateway port."""
    return port(host, "cr")


def test_backup_gateway_fails_over_and_back() -> None:
    host = Host()
    host.network(Update(sb.SBGlobal, EVERY, {"options": {"northd_internal_version": INTERNAL_VERSION}}))
    host.run()
    ours = next(iter(host.sb.rows(sb.Chassis)))
    host.network(
        Insert(
            sb.Encap,
            {"type": "geneve", "ip": "192.0.2.2", "options": {"csum": "true"}, "chassis_name": "hv2"},
            uuid_name="e",
        ),
        Insert(sb.Chassis, {"name": "hv2", "hostname": "x", "encaps": (Named("e"),)}, uuid_name="c"),
        Insert(
            sb.Encap,
            {"type": "geneve", "ip": "192.0.2.3", "options": {"csum": "true"}, "chassis_name": "hv3"},
            uuid_name="e3",
        ),
        Insert(sb.Chassis, {"name": "hv3", "hostname": "y", "encaps": (Named("e3"),)}, uuid_name="c3"),
        Insert(sb.HAChassis, {"chassis": Named("c"), "priority": 20}, uuid_name="first"),
        Insert(sb.HAChassis, {"chassis": ours, "priority": 10}, uuid_name="second"),
        Insert(
            sb.HAChassisGroup,
            {"name": "cr", "ha_chassis": (Named("first"), Named("second")), "ref_chassis": (Named("c3"),)},
            uuid_name="g",
        ),
        Insert(
            sb.DatapathBinding, {"tunnel_key": 7, "external_ids": {"name": "r", "logical-router": "x"}}, uuid_name="d"
        ),
        Insert(
            sb.PortBinding,
            {
                "logical_port": "cr",
                "type": "chassisredirect",
                "datapath": Named("d"),
                "tunnel_key": 1,
                "ha_chassis_group": Named("g"),
            },
        ),
    )
    host.run()
    other = next(iter(host.ovs.find(vswitch.Port, "name", "ovn-hv3-0")))
    host.configure(Update(vswitch.Interface, by_uuid(other.interfaces[0]), {"ofport": 8}))
    host.run()
    tunnels = [row for row in host.ovs.rows(vswitch.Interface).values() if row.type == "geneve"]
    assert [row.bfd for row in tunnels] == [{"check_tnl_key": "true", "enable": "true"}] * 2
    host.configure(Update(vswitch.Interface, by_uuid(other.interfaces[0]), {"bfd_status": {"state": "up"}}))
    bfd(host, "up")
    host.run(3)
    assert gateway(host).chassis is None
    bfd(host, "down")
    host.run(3)
    assert gateway(host).chassis == ours
    bfd(host, "up")
    host.run(3)
    assert gateway(host).chassis is None
    # A gateway whose ovs-vswitchd has died releases its port, although the last reported BFD states would let it stay
    # active.
    bfd(host, "down")
    host.run(3)
    assert gateway(host).chassis == ours
    host.channel.connected = False
    host.run(1)
    assert gateway(host).chassis == ours
    host.run(3)
    assert gateway(host).chassis is None
    host.channel.connected = True
    host.run(1)
    assert gateway(host).chassis == ours


def test_newest_of_several_interfaces_with_the_same_iface_id_is_used() -> None:
    host = Host()
    network(host)
    host.run()
    taps = []
    for number in (5, 6, 7):
        taps.append(host.plug(f"tap{number}", "p1", number))
        host.run()
        assert [tap for tap in taps if "ovn-installed" in interface(host, tap).external_ids] == taps[-1:]
    host.unplug("tap7")
    host.run()
    assert "ovn-installed" in interface(host, taps[1]).external_ids


def test_set_meter_actions_with_the_same_rate_get_separate_meters():
    host = Host()
    host.run()
    network(host, 2)
    limit = {"pipeline": "ingress", "logical_datapath": port(host).datapath, "actions": "set_meter(1000); next;"}
    for number in (1, 2):
        host.plug(f"tap{number}", f"p{number}", number)
        host.network(Insert(sb.LogicalFlow, {"match": f'inport == "p{number}"', **limit}))
    host.run()
    added = [said for said in host.switch.heard if isinstance(said, MeterMod) and said.command is MeterCommand.ADD]
    assert [(meter.meter_id, meter.bands[0].rate) for meter in added] == [(1, 1000), (2, 1000)]


def test_fdb_entry_is_written_after_a_conflicting_insert_by_another_chassis(monkeypatch):
    host = Host()
    network(host, 2)
    host.run()

    def overtaken(operations):
        monkeypatch.undo()
        host.network(Insert(sb.FDB, {"mac": "c0:ff:ee:00:00:11", "dp_key": 7, "port_key": 2}))
        return host.agent.sb.store.transact(operations)

    monkeypatch.setattr(host.agent.sb.store, "transact", overtaken)
    host.switch.channel.send(packet(Opcode.PUT_FDB, dhcp(1), metadata=Match.of({"metadata": 7, "reg14": 1})))
    host.run()
    assert [row.port_key for row in host.sb.rows(sb.FDB).values()] == [1]
