"""Tests the problems that ovn-controller reports about settings and ports that it cannot implement."""

from zlib import crc32

import pytest

from pyovn.controller.facts import IPSEC_MONITOR, IpsecMonitor
from pyovn.controller.problems import PROBLEMS
from pyovn.lab import Network
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Named, Update, by_uuid
from pyovn.schemas import sb, vswitch
from tests.controller.host import Host
from tests.controller.rows import OURS, chassis, feed, host, uuid

KEY = "ovn-problems"
SENSELESS = 'Open_vSwitch: external_ids:ovn-monitor-all "yes" is neither true nor false, and counts as not set'


@pytest.mark.parametrize(
    ("settings", "texts"),
    [
        ({}, []),
        ({"ovn_encap_ip": ""}, ["Need to specify an encap type and ip"]),
        ({"ovn_encap_type": "geneve,gre"}, ["Unknown tunnel type: gre"]),
        (
            {"ovn_encap_ip_default": "9.9.9.9"},
            ["ovn-encap-ip-default (9.9.9.9) must be one of the IPs in ovn-encap-ip."],
        ),
        (
            {"ovn_encap_ip": "192.0.2.1,192.0.2.2"},
            ["'hv2' already has encap ip '192.0.2.2' and type 'geneve', cannot duplicate on 'hv1'"],
        ),
        ({"ovn_bridge_mappings": "phys"}, ["Invalid ovn-bridge-mappings configuration: 'phys'"]),
        ({"ovn_bridge_mappings": "phys:br-phys"}, ["Bridge 'br-phys' not found for network 'phys'"]),
        ({"ovn_bridge_mappings": "phys:br-int"}, []),
        ({"ovn_monitor_all": "yes"}, [SENSELESS]),
        ({"ovn_monitor_all_hv1": "yes"}, [SENSELESS]),
        (
            {"ovn_monitor_al": "true"},
            ["Open_vSwitch: external_ids:ovn-monitor-al has no effect; did you mean ovn-monitor-all?"],
        ),
        ({"vm_backup": "x"}, []),
    ],
)
def test_invalid_host_settings_are_reported(settings, texts):
    db = host(**settings)
    chassis(db, 0x50, "hv2", "192.0.2.2")
    assert [problem.fault.sentence for problem in db.take(PROBLEMS).gained] == texts


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({}, "localnet port 'ln' has no network name."),
        ({"network_name": "phys"}, "bridge not found for localnet port 'ln' with network name 'phys'"),
    ],
)
def test_missing_bridge_mapping_is_reported(options, text):
    db = host()
    feed(db, sb.DatapathBinding, uuid(0x20), tunnel_key=1, external_ids={"name": "ls"})
    feed(
        db,
        sb.PortBinding,
        uuid(0x21),
        logical_port="ln",
        datapath=uuid(0x20),
        type="localnet",
        tunnel_key=1,
        options=options,
    )
    assert db.take(PROBLEMS).gained == ()
    feed(
        db,
        sb.PortBinding,
        uuid(0x22),
        logical_port="gw",
        datapath=uuid(0x20),
        type="l3gateway",
        tunnel_key=2,
        options={"l3gateway-chassis": "hv1"},
    )
    assert [problem.fault.sentence for problem in db.take(PROBLEMS).gained] == [text]


@pytest.mark.parametrize(("shared", "problems"), [("true", 1), ("false", 0)])
def test_ha_chassis_group_with_flow_based_tunnels_is_reported_because_bfd_cannot_run(shared, problems):
    db = host(ovn_enable_flow_based_tunnels=shared)
    other = chassis(db, 0x50, "hv2", "192.0.2.2")
    for number, ref in ((0x61, OURS), (0x62, other)):
        feed(db, sb.HAChassis, uuid(number), chassis=ref, priority=number)
    feed(db, sb.HAChassisGroup, uuid(0x60), name="g", ha_chassis=(uuid(0x61), uuid(0x62)))
    assert ["BFD" in problem.fault.sentence for problem in db.take(PROBLEMS).gained] == [True] * problems


def rows(host, table):
    return list(host.sb.rows(table).values())


def set_ips(host, ips):
    """Set the host's `ovn-encap-ip`, and let ovn-controller react."""
    (row,) = host.ovs.rows(vswitch.OpenvSwitch).values()
    old = {"ovn-encap-ip": row.external_ids["ovn-encap-ip"]}
    changes = [Mutation("external_ids", "delete", old), Mutation("external_ids", "insert", {"ovn-encap-ip": ips})]
    host.configure(Mutate(vswitch.OpenvSwitch, by_uuid(row.uuid), changes))
    host.run()


def test_duplicate_encap_ip_is_skipped_and_reported(caplog):
    hv = Host()
    hv.run()
    hv.network(
        Insert(sb.Encap, {"type": "geneve", "ip": "192.0.2.2", "chassis_name": "hv2"}, uuid_name="e"),
        Insert(sb.Chassis, {"name": "hv2", "encaps": (Named("e"),)}),
    )
    hv.run()
    set_ips(hv, "192.0.2.1,192.0.2.2,192.0.2.3")
    assert {row.ip for row in rows(hv, sb.Encap) if row.chassis_name == "hv1"} == {"192.0.2.1", "192.0.2.3"}
    message = "'hv2' already has encap ip '192.0.2.2' and type 'geneve', cannot duplicate on 'hv1'"
    assert caplog.messages.count(message) == 1
    entries = '["192.0.2.1","192.0.2.2","192.0.2.3"]'
    fact = f'{{"fact":"WrongEntry","key":"ovn-encap-ip","entries":{entries},"wrong":"192.0.2.2"}}'
    assert [row.external_ids for row in rows(hv, sb.ChassisPrivate)] == [
        {
            KEY: message,
            "ovn-subjects": "host",
            "ovn-facts": f"{crc32(message.encode()):08x} {fact}",
        }
    ]
    # Without a tunnel address of its own, the host removes its Chassis rows.
    set_ips(hv, "192.0.2.2")
    assert [row.name for row in rows(hv, sb.Chassis)] == ["hv2"]
    assert rows(hv, sb.ChassisPrivate) == []
    set_ips(hv, "192.0.2.1")
    assert [row.external_ids for row in rows(hv, sb.ChassisPrivate)] == [{}]


def test_host_problems_appear_in_ovn_nbctl_problems_while_they_last():
    net = Network()
    net.node("n1", "192.168.0.1", central=True)
    net.overlay()
    net.must("n1", "ovn-nbctl ls-add pub -- lsp-add-localnet-port pub ln phys -- lsp-add pub vm")
    net.must("n1", "ovs-vsctl add-port br-int vm -- set interface vm type=internal external_ids:iface-id=vm")
    net.must("n1", "ovn-nbctl --wait=hv sync")
    fact = "Chassis n1: bridge not found for localnet port 'ln' with network name 'phys'\n"
    assert fact in net.must("n1", "ovn-nbctl problems")
    net.must("n1", "ovs-vsctl add-br br-ex -- set open . external_ids:ovn-bridge-mappings=phys:br-ex")
    net.must("n1", "ovn-nbctl --wait=hv sync")
    assert "Chassis" not in net.must("n1", "ovn-nbctl problems")


def test_unencrypted_ipsec_traffic_is_reported():
    hv = Host()
    hv.network(Update(sb.SBGlobal, [], {"ipsec": True}))
    hv.run()
    (private,) = rows(hv, sb.ChassisPrivate)
    failure = "tunnels cannot be encrypted, though NB_Global has ipsec=true"
    assert private.external_ids[KEY] == (
        "tunnels cannot be encrypted, though NB_Global has ipsec=true: Open_vSwitch.other_config has no certificate, "
        "private_key, ca_cert"
    )
    (row,) = hv.ovs.rows(vswitch.OpenvSwitch).values()
    identity = dict.fromkeys(("certificate", "private_key", "ca_cert"), "/etc/keys/x.pem")
    hv.configure(Mutate(vswitch.OpenvSwitch, by_uuid(row.uuid), [Mutation("other_config", "insert", identity)]))
    hv.agent.know(IpsecMonitor, IPSEC_MONITOR, IpsecMonitor(False))
    hv.run()
    (private,) = rows(hv, sb.ChassisPrivate)
    assert private.external_ids[KEY] == f"{failure}: ovs-monitor-ipsec does not run on this host"
    hv.agent.know(IpsecMonitor, IPSEC_MONITOR, IpsecMonitor(True))
    hv.run()
    (private,) = rows(hv, sb.ChassisPrivate)
    assert KEY not in private.external_ids


@pytest.mark.parametrize(
    ("wanted", "lines"), [("hv1", []), ("hv2", ["Not claiming lport p, chassis hv1 requested-chassis hv2"])]
)
def test_not_claiming_lport_is_logged_at_startup_only_for_a_port_requested_elsewhere(wanted, lines, caplog):
    caplog.set_level("INFO", "binding")
    hv = Host()
    hv.run()
    hv.agent.leave()
    hv.run()
    port = {"logical_port": "p", "datapath": Named("d"), "tunnel_key": 1, "options": {"requested-chassis": wanted}}
    hv.network(Insert(sb.DatapathBinding, {"tunnel_key": 1}, "d"), Insert(sb.PortBinding, port))
    hv.plug("tap", "p", 1)
    hv.start()
    hv.run()
    assert [line for line in caplog.messages if line.startswith("Not claiming")] == lines


def test_iface_id_ver_is_checked_only_after_the_interface_has_an_ofport():
    hv = Host()
    hv.run()
    port = {"logical_port": "p", "datapath": Named("d"), "tunnel_key": 1, "options": {"iface-id-ver": "2"}}
    hv.network(Insert(sb.DatapathBinding, {"tunnel_key": 1}, "d"), Insert(sb.PortBinding, port))
    # Plug in another port to make the logical switch local, so that the host has the switch's rows.
    hv.plug("other", "q", 1)
    hv.network(
        Insert(
            sb.PortBinding,
            {"logical_port": "q", "datapath": next(iter(hv.sb.rows(sb.DatapathBinding))), "tunnel_key": 2},
        )
    )
    interface = hv.plug("tap", "p", -1)
    hv.run()
    assert "Mismatch" not in str(list(hv.agent.db.items(PROBLEMS)))
    hv.configure(Update(vswitch.Interface, by_uuid(interface), {"ofport": 2}))
    hv.run()
    assert "Mismatch iface-id-ver for lport p" in str(list(hv.agent.db.items(PROBLEMS)))


def add_other_chassis(hv, ip):
    encap = Insert(sb.Encap, {"type": "geneve", "ip": ip, "chassis_name": "hv2"}, uuid_name="e")
    hv.network(encap, Insert(sb.Chassis, {"name": "hv2", "encaps": (Named("e"),)}))
    hv.run()


def test_tunnel_address_of_another_chassis_is_refused_however_it_is_written(caplog):
    hv = Host()
    hv.run()
    add_other_chassis(hv, "fd00::5")
    set_ips(hv, "192.0.2.1,fd00:0::5")
    assert {row.ip for row in rows(hv, sb.Encap) if row.chassis_name == "hv1"} == {"192.0.2.1"}
    assert "'hv2' already has encap ip 'fd00:0::5' and type 'geneve', cannot duplicate on 'hv1'" in caplog.messages


def test_host_keeps_its_tunnel_address_if_another_chassis_registers_it_in_another_spelling():
    hv = Host()
    hv.run()
    set_ips(hv, "fd00::5")
    add_other_chassis(hv, "fd00:0::5")
    assert {row.ip for row in rows(hv, sb.Encap) if row.chassis_name == "hv1"} == {"fd00::5"}
