"""Files and kernel state from earlier releases stay readable.

The data files are never regenerated; tests/ovsdb covers databases.
"""

import gzip
import json

import pytest

from pyovn.command_io.database_copy import read_database
from pyovn.diagnostics.model.network import outside_model as model
from pyovn.diagnostics.model.outside.file import parse_outside
from pyovn.lab import load
from pyovn.lab.ovn_tools.openflow import BridgeSocket
from pyovn.ovsdb.operation import Insert
from pyovn.packet import slot
from pyovn.packet.packet import Packet
from pyovn.runtime.certificates import is_revoked
from pyovn.schemas import nb, sb
from pyovn.services import saved_flows
from pyovn.services.authorities import Authorities
from pyovn.vswitch.conntrack import entry, record
from pyovn.vswitch.conntrack.entry import Conntrack
from pyovn.vswitch.conntrack.table import ESTABLISHED, track
from pyovn.vswitch.datapath.actions import Ct, Nat
from pyovn.vswitch.datapath.ebpf import old_slots
from pyovn.vswitch.datapath.ebpf.connections import pack, unpack
from tests.api.stored_samples import DATA, RESTART, slots_of_layout_6
from tests.northd.differential import put
from tests.northd.stores import Pair
from tests.vswitch.conntrack.frames import NETWORK, tcp


@pytest.mark.parametrize("name", ["network.toml", "network.yaml"])
def test_stored_topology_and_check_files_load(name):
    net = load(DATA / name)
    vm1 = net.vms["vm1"]
    vm2 = net.vms["vm2"]
    assert (net.hosts(), vm2.host, vm2.guest.mac, str(vm2.guest.address)) == (
        ["left", "right"],
        "right",
        "02:00:00:00:00:50",
        "10.0.1.50",
    )
    assert vm1.guest.stack.leases.v4.lease and "time=20." in vm1.ping(vm2).text
    assert "right" in net.nbctl("list", "Gateway_Chassis") + net.nbctl("list", "Logical_Router")
    net.nodes["left"].shell.files.write("/expected", (DATA / "network.reach").read_text())
    results = json.loads(net.must("left", "pyovn check --json --well-behaved /expected"))["results"]
    assert [(each["line"], each["result"]) for each in results] == [(line, "ok") for line in (2, 3, 4, 6, 7, 8)]
    # Without `--well-behaved`, two lines fail: vm2 has no port security and can spoof its address, and external
    # neighbors can add a route.
    results = json.loads(net.sh("left", "pyovn check --json /expected").out)["results"]
    assert [each["line"] for each in results if each["result"] != "ok"] == [6, 7]


def test_topology_file_that_has_recorded_a_faulty_drop_rule_loads_with_that_rule():
    net = load(DATA / "faulty_rule.toml")
    assert [(acl.match, acl.action) for acl in net.rows(nb.ACL)] == [("udp.dst == 53 &&", "drop")]
    assert "udp.dst == 53 &&" in net.sh("node1", "pyovn problems").out
    assert net.sh("node1", "ovn-nbctl acl-add web to-lport 200 'udp.dst == 67 &&' drop").status == 1


def stored_lab(name, directory):
    path = directory / name
    path.write_bytes(gzip.decompress((DATA / f"{name}.gz").read_bytes()))
    return load(path)


def test_stored_lab_resumes_with_its_uuids_cables_and_acls(tmp_path):
    net = stored_lab("network.lab", tmp_path)
    vm1 = net.vms["vm1"]
    vm2 = net.vms["vm2"]
    assert net.nbctl("get", "Logical_Switch", "web", "_uuid") == "554d4072-c9d8-4185-a048-2f0c2f4960a9"
    assert (vm2.host, vm2.mac, vm2.address) == ("right", "02:00:00:00:00:50", "10.0.1.50")
    assert "time=20." in vm1.ping(vm2, 2).text and vm1.ping("172.16.0.1", 2)
    assert "ACL" in vm1.request(vm2, 22).why


@pytest.mark.parametrize("release", ["26.3.10", "26.3.11"])
def test_switch_of_a_saved_lab_keeps_its_subnet_and_dhcp(tmp_path, release):
    net = stored_lab(f"switch-{release}.lab", tmp_path)
    net.nbctl("clear", "Logical_Switch", "red", "external_ids")
    assert str(net.vm("a", "red").guest.stack.leases.v4.address) == "10.0.0.2/25"


@pytest.mark.parametrize(("vm", "host", "daemon"), [("vm2", "node2", ""), ("vm3", "node3", "ovs-vswitchd")])
def test_lab_saved_without_leases_gives_an_address_to_a_vm_whose_host_has_a_fault(tmp_path, vm, host, daemon):
    net = stored_lab("faults-26.3.10.lab", tmp_path)
    assert net.vms[vm].guest.stack.leases.v4.address.ip == net.vms[vm].addresses[0]
    assert not net.vms["vm1"].ping(net.vms[vm])
    net.start(host, daemon)
    net.sync()
    assert net.vms["vm1"].ping(net.vms[vm])


def test_saved_lab_keeps_a_lease_a_stopped_vm_and_a_prepared_migration(tmp_path):
    net = stored_lab("vms-26.3.11.lab", tmp_path)
    a, b = net.vms.values()
    assert net.find_port("b").dhcpv4_options is None
    assert (a.is_running, b.target, str(b.guest.stack.leases.v4.address)) == (False, "node3", "10.0.1.3/24")
    net.start("a")
    net.migrate(b, "node3")
    assert a.ping(b)


@pytest.mark.parametrize("stored", RESTART["connections"], ids=["translated tcp", "udp over ipv6"])
def test_conntrack_record_of_an_earlier_release_keeps_its_tuples_mark_and_label(stored):
    (found,) = unpack(pack([record.read_record(bytes.fromhex(stored["record"]), 0.0)]), 0.0)
    assert (list(found.original), list(found.reply)) == (stored["original"], stored["reply"])
    assert (found.mark, found.label) == (stored["mark"], stored["label"])


def test_established_connection_from_an_old_ebpf_map_accepts_any_tcp_sequence_number():
    tracker = Conntrack(checks_sequence=True)
    for each in unpack(old_slots.converted(b"".join(slots_of_layout_6(0.0))), 0.0):
        entry.add(tracker, each, 0.0)
    for start in range(1000, 9_000_000, 1_000_000):
        data = tcp(4, 1, 2, (40000, 80), 16, seq=start, ack=7, size=9)
        acknowledgment = tcp(4, 2, 9, (80, 40000), 16, seq=7, ack=start + 9)
        for packet in map(Packet, (data, acknowledgment)):
            track(tracker, packet, Ct(7, nat=Nat("")), 1.0)
            assert packet.flow[slot.CT_STATE] & ESTABLISHED and packet.flow[slot.CT_MARK] == 2
    assert [each.expires for each in entry.connections(tracker) if each.original.sport == 40000] == [432001]


def test_conntrack_map_keeps_its_name_and_record_size():
    assert RESTART["maps"][record.MAP_NAME][1] == record.RECORD.size


@pytest.mark.parametrize(("layout", "convert", "has_windows"), [(5, old_slots.converted, False), (7, bytes, True)])
def test_connections_in_the_ebpf_table_of_an_earlier_release_continue(layout, convert, has_windows):
    """Commit bed2a76 encoded layout 5, and 79a55b08 layout 7, after a TCP handshake with SNAT and one UDP datagram."""
    sample = json.loads((DATA / f"layout-{layout}.json").read_text())
    now = sample["now"]
    v4 = NETWORK[4]
    v6 = NETWORK[6]
    stream, datagram = unpack(convert(bytes.fromhex("".join(sample["slots"]))), now)
    assert (stream.original, stream.reply) == (
        (7, 4, 6, v4 + 1, v4 + 2, 40000, 80),
        (7, 4, 6, v4 + 2, v4 + 9, 80, 40000),
    )
    assert (stream.mark, stream.label, stream.assured, round(stream.expires - now)) == (2, 5 << 100 | 3, True, 432000)
    assert (datagram.original, datagram.replied, round(datagram.expires - now)) == (
        (3, 6, 17, v6 + 1, v6 + 2, 5000, 53),
        False,
        30,
    )

    tracker = Conntrack(checks_sequence=True)
    entry.add(tracker, stream, now)

    def is_established(sequence):
        packet = Packet(tcp(4, 1, 2, (40000, 80), 16, seq=sequence, ack=7, size=9))
        track(tracker, packet, Ct(7, nat=Nat("")), now)
        return bool(packet.flow[slot.CT_STATE] & ESTABLISHED)

    assert is_established(1000)
    assert is_established(9_000_000) != has_windows


def test_revocation_list_of_an_earlier_release_revokes_the_same_certificates(tmp_path):
    """Commit 79a55b08 certified three hosts, revoked one, and replaced the certificate of another.

    The sample has no keys.
    """
    for name, text in json.loads((DATA / "revocations.json").read_text()).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    authorities = Authorities(tmp_path)
    verdicts = sorted((each.name, is_revoked(each, authorities.revocations())) for each in authorities.issued())
    assert verdicts == [("removed", True), ("replaced", False), ("replaced", True), ("valid", False)]


@pytest.mark.parametrize("name", ["outside.toml", "outside.json"])
def test_outside_file_of_an_earlier_release_states_the_same_facts(name):
    """`pyovn outside` of commit 08fa2767 printed the samples."""
    interfaces = model.Interface("172.16.0.1/24", "physnet1"), model.Interface("fd00::1/64", "physnet2", vlan=20)
    guest = model.Guest(
        "vm1", ("172.16.0.99",), (model.Route("10.1.0.0/16", "172.16.0.1"),), listens=(80, 443), complete=True
    )
    assert parse_outside(name, (DATA / name).read_text()) == model.Outside(
        segment=(model.JoinedNetworks(("physnet1", "physnet2")),),
        router=(
            model.Router("uplink", interfaces, (model.Route("10.0.0.0/16", "172.16.0.10"),), nat=True, complete=True),
        ),
        machine=(model.Machine("172.16.0.50", "physnet1", gateway="172.16.0.1"),),
        guest=(model.Guest("a"), model.Guest("k8s-node1"), guest),
        zone=(model.Zone("far", ("10.2.0.0/16",), symmetric=True),),
    )


def test_flows_that_an_earlier_release_saved_are_restored_from_their_messages(monkeypatch):
    """`ovs-ctl save-flows` of commit 08fa2767 wrote the sample.

    Only the flow of OpenFlow 1.0 has no message, and must be parsed.
    """
    net = load("hosts = ['host']")
    parsed = []
    parse_flow = saved_flows.parse_flow

    def dial(remote, default_port):
        stream = BridgeSocket(net.nodes["host"], remote)
        stream.settimeout = lambda seconds: None
        return stream

    def parse_and_record(line):
        parsed.append(line)
        return parse_flow(line)

    def dump(command):
        return " ".join(net.must("host", f"ovs-ofctl -OOpenFlow15 {command} br0").split())

    monkeypatch.setattr(saved_flows, "dial", dial)
    monkeypatch.setattr(saved_flows, "parse_flow", parse_and_record)
    net.must("host", "ovs-vsctl add-br br0")
    assert saved_flows.restore("", DATA / "saved-flows") == []
    assert parsed == ["table=5, actions=mod_vlan_vid:9,output:1"]
    assert dump("--no-stats dump-flows") == (
        "cookie=0x3e7, priority=900,icmp,in_port=1 actions=drop "
        "table=3, idle_timeout=900, tun_metadata5=0x7 actions=meter:4,group:1 "
        "table=4, ct_state=+new+trk,tcp actions=ct(commit,zone=2,nat(src=10.0.0.1)) "
        "table=5, reset_counts actions=push_vlan:0x8100,set_field:4105->vlan_vid,output:1"
    )
    assert dump("dump-groups").endswith("group_id=1,type=select,bucket=bucket_id:0,weight:3,actions=output:1")
    assert dump("dump-meters").endswith("meter=4 pktps bands= type=drop rate=10")
    assert dump("dump-tlv-map").endswith("0xffff 0 8 tun_metadata5")


def test_tunnel_keys_continue_after_the_positions_that_an_earlier_release_stored():
    """The sample is a northbound backup of commit 08fa2767, with the positions 3 for datapaths, 2 for the router's
    ports, and 2 after one lap for the switch's ports. The southbound database is new, so each row needs a new key.
    """
    stored = read_database(nb, str(DATA / "key-positions.db"))
    pair = Pair()
    tables = nb.NBGlobal, nb.LogicalSwitch, nb.LogicalSwitchPort, nb.LogicalRouter, nb.LogicalRouterPort
    pair.load(row for table in tables for row in stored.rows(table).values())
    assert sorted(row.tunnel_key for row in pair.southbound(sb.DatapathBinding)) == [4, 5]
    assert {row.logical_port: row.tunnel_key for row in pair.southbound(sb.PortBinding)} == {"a": 3, "b": 3}
    assert [row.external_ids["ovn-last-tunnel-key"] for row in pair.northbound(nb.LogicalSwitch)] == ["3/1"]


def test_switch_keeps_its_high_tunnel_key_and_new_keys_fit_vxlan_after_a_stored_position_above_4095():
    """Release 26.3.11 wrote the sample, after 4,200 switches had come and gone."""
    pair = Pair()
    for module, database in ((nb, pair.nb_database), (sb, pair.sb_database)):
        stored = read_database(module, str(DATA / f"high-keys-{module.__name__[-2:]}-26.3.11.db.gz"))
        put(database, {name: list(data.rows.values()) for name, data in stored.database.tables.items()})
    assert pair.northbound(nb.NBGlobal)[0].external_ids["ovn-last-tunnel-key"] == "4201"
    pair.commit_nb(Insert(nb.LogicalSwitch, {"name": "new"}))
    keys = {row.external_ids["name"]: row.tunnel_key for row in pair.southbound(sb.DatapathBinding)}
    assert keys == {"web": 4201, "new": 1}
    assert pair.northbound(nb.NBGlobal)[0].external_ids["ovn-last-tunnel-key"] == "1/1"
