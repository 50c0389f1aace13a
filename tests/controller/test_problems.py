"""What a host was told and cannot do."""

import pytest

from pyovn.controller.facts import IPSEC_MONITOR, IpsecMonitor
from pyovn.controller.problems import KEY, PROBLEMS
from pyovn.lab import Network
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Named, Update, by_uuid
from pyovn.schemas import sb, vswitch
from tests.controller.host import Host
from tests.controller.rows import OURS, chassis, feed, host, uuid

SENSELESS = 'Open_vSwitch: external_ids:ovn-monitor-all "yes" is neither true nor false, and counts as not set'


@pytest.mark.parametrize(
    ("settings", "texts"),
    [
        ({}, []),
        ({"ovn_encap_ip": ""}, ["Need to specify an encap type and ip"]),
        ({"ovn_encap_type": "geneve,gre"}, ["Unknown tunnel type: gre"]),
        ({"ovn_encap_ip_default": "9.9.9.9"}, ["ovn-encap-ip-default (9.9.9.9) must be one of the IPs in ovn-encap-ip."]),
        ({"ovn_encap_ip": "192.0.2.1,192.0.2.2"}, ["'hv2' already has encap ip '192.0.2.2' and type 'geneve', cannot duplicate on 'hv1'"]),
        ({"ovn_bridge_mappings": "phys"}, ["Invalid ovn-bridge-mappings configuration: 'phys'"]),
        ({"ovn_bridge_mappings": "phys:br-phys"}, ["Bridge 'br-phys' not found for network 'phys'"]),
        ({"ovn_bridge_mappings": "phys:br-int"}, []),
        ({"ovn_monitor_all": "yes"}, [SENSELESS]),
        ({"ovn_monitor_all_hv1": "yes"}, [SENSELESS]),
        ({"ovn_monitor_al": "true"}, ["Open_vSwitch: external_ids:ovn-monitor-al has no effect; did you mean ovn-monitor-all?"]),
        ({"vm_backup": "x"}, []),
    ],
)
def test_invalid_settings_are_reported(settings, texts):
    db = host(**settings)
    chassis(db, 0x50, "hv2", "192.0.2.2")
    assert [problem.text for problem in db.take(PROBLEMS).gained] == texts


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
    feed(db, sb.PortBinding, uuid(0x21), logical_port="ln", datapath=uuid(0x20), type="localnet", tunnel_key=1, options=options)
    assert db.take(PROBLEMS).gained == ()
    feed(db, sb.PortBinding, uuid(0x22), logical_port="gw", datapath=uuid(0x20), type="l3gateway", tunnel_key=2,
         options={"l3gateway-chassis": "hv1"})  # fmt: skip
    assert [problem.text for problem in db.take(PROBLEMS).gained] == [text]


@pytest.mark.parametrize(("shared", "problems"), [("true", 1), ("false", 0)])
def test_gateways_without_bfd_contact_are_reported(shared, problems):
    db = host(ovn_enable_flow_based_tunnels=shared)
    other = chassis(db, 0x50, "hv2", "192.0.2.2")
    for number, ref in ((0x61, OURS), (0x62, other)):
        feed(db, sb.HAChassis, uuid(number), chassis=ref, priority=number)
    feed(db, sb.HAChassisGroup, uuid(0x60), name="g", ha_chassis=(uuid(0x61), uuid(0x62)))
    assert ["BFD" in problem.text for problem in db.take(PROBLEMS).gained] == [True] * problems


def rows(host, table):
    return list(host.sb.rows(table).values())


def set_ips(host, ips):
    """Say where the host is to be reached."""
    (row,) = host.ovs.rows(vswitch.OpenvSwitch).values()
    old = {"ovn-encap-ip": row.external_ids["ovn-encap-ip"]}
    changes = [Mutation("external_ids", "delete", old), Mutation("external_ids", "insert", {"ovn-encap-ip": ips})]
    host.configure(Mutate(vswitch.OpenvSwitch, by_uuid(row.uuid), changes))
    host.run()


def test_duplicate_encap_ip_is_skipped_and_reported(caplog):
    one = Host()
    one.run()
    one.network(
        Insert(sb.Encap, {"type": "geneve", "ip": "192.0.2.2", "chassis_name": "hv2"}, uuid_name="e"),
        Insert(sb.Chassis, {"name": "hv2", "encaps": (Named("e"),)}),
    )
    one.run()
    set_ips(one, "192.0.2.1,192.0.2.2,192.0.2.3")
    assert {row.ip for row in rows(one, sb.Encap) if row.chassis_name == "hv1"} == {"192.0.2.1", "192.0.2.3"}
    told = "'hv2' already has encap ip '192.0.2.2' and type 'geneve', cannot duplicate on 'hv1'"
    assert caplog.messages.count(told) == 1
    remedy = "ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-ip=ADDRESS"
    assert [row.external_ids for row in rows(one, sb.ChassisPrivate)] == [{KEY: told, "ovn-remedies": remedy}]
    # With no address of its own the host is not there.
    set_ips(one, "192.0.2.2")
    assert [row.name for row in rows(one, sb.Chassis)] == ["hv2"]
    assert rows(one, sb.ChassisPrivate) == []
    set_ips(one, "192.0.2.1")
    assert [row.external_ids for row in rows(one, sb.ChassisPrivate)] == [{}]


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
    made = Host()
    made.network(Insert(sb.SBGlobal, {"ipsec": True}))
    made.run()
    (private,) = rows(made, sb.ChassisPrivate)
    clear = "traffic to other hosts goes in clear, though NB_Global has ipsec=true"
    assert private.external_ids[KEY] == (
        "tunnels cannot be encrypted, though NB_Global has ipsec=true: Open_vSwitch.other_config has no certificate, private_key, ca_cert"
    )
    (row,) = made.ovs.rows(vswitch.OpenvSwitch).values()
    identity = dict.fromkeys(("certificate", "private_key", "ca_cert"), "/etc/keys/x.pem")
    made.configure(Mutate(vswitch.OpenvSwitch, by_uuid(row.uuid), [Mutation("other_config", "insert", identity)]))
    made.agent.know(IpsecMonitor, IPSEC_MONITOR, IpsecMonitor(False))
    made.run()
    (private,) = rows(made, sb.ChassisPrivate)
    assert private.external_ids[KEY] == f"{clear}: ovs-monitor-ipsec does not run on this host"
    made.agent.know(IpsecMonitor, IPSEC_MONITOR, IpsecMonitor(True))
    made.run()
    (private,) = rows(made, sb.ChassisPrivate)
    assert KEY not in private.external_ids


@pytest.mark.parametrize(("wanted", "lines"), [("hv1", []), ("hv2", ["Not claiming lport p, chassis hv1 requested-chassis hv2"])])
def test_a_host_that_has_no_chassis_row_yet_does_not_refuse_its_own_ports(wanted, lines, caplog):
    caplog.set_level("INFO", "binding")
    one = Host()
    one.run()
    one.agent.leave()
    one.run()
    port = {"logical_port": "p", "datapath": Named("d"), "tunnel_key": 1, "options": {"requested-chassis": wanted}}
    one.network(Insert(sb.DatapathBinding, {"tunnel_key": 1}, "d"), Insert(sb.PortBinding, port))
    one.plug("tap", "p", 1)
    one.start()
    one.run()
    assert [line for line in caplog.messages if line.startswith("Not claiming")] == lines


def test_iface_id_ver_is_checked_only_after_the_switch_has_opened_the_interface():
    one = Host()
    one.run()
    port = {"logical_port": "p", "datapath": Named("d"), "tunnel_key": 1, "options": {"iface-id-ver": "2"}}
    one.network(Insert(sb.DatapathBinding, {"tunnel_key": 1}, "d"), Insert(sb.PortBinding, port))
    # The host has the rows of the switch because of another port.
    one.plug("other", "q", 1)
    one.network(Insert(sb.PortBinding, {"logical_port": "q", "datapath": next(iter(one.sb.rows(sb.DatapathBinding))), "tunnel_key": 2}))
    interface = one.plug("tap", "p", -1)
    one.run()
    assert "Mismatch" not in str(list(one.agent.db.items(PROBLEMS)))
    one.configure(Update(vswitch.Interface, by_uuid(interface), {"ofport": 2}))
    one.run()
    assert "Mismatch iface-id-ver for lport p" in str(list(one.agent.db.items(PROBLEMS)))
