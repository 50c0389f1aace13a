"""`pyovn doctor` and `pyovn why` on trunks, full conntrack zones, small MTUs and refused certificates, with fixes that
work.
"""

import json
import socket
import ssl
import subprocess
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import Mock

import pytest

from pyovn.catalogue.fix import line_of
from pyovn.command_io.local_system import LocalSystem
from pyovn.diagnostics.tools.doctor import daemons, mtus, ports
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.lab import load
from tests.diagnostics.doctor.plain_nodes import node_with
from tests.diagnostics.why.verdicts import TENANTS, change


@pytest.fixture
def lab():
    made = load(TENANTS)
    change(made, "lsp-add red sub a 11 -- lsp-set-addresses sub '02:00:00:00:00:11 10.0.1.11'")
    return made


def findings(lab, check):
    checks = json.loads(lab.sh("node1", "pyovn doctor --json").out)["checks"]
    return [fault for each in checks if each["name"] == check for fault in each["faults"]]


def test_fault_of_a_parent_port_makes_the_answer_for_its_subport_unknown(lab):
    lab.must("node1", "pyovn why sub c")
    lab.must("node1", "ovs-ofctl mod-port br-int a no-forward")
    for question in ("sub c", "c sub"):
        done = lab.sh("node1", f"pyovn why {question}")
        assert done.status == 2 and "on node1," in done.out


@pytest.mark.parametrize(
    ("parent", "requested", "is_fault"), [("vm", "host2", True), ("vm", "host1", False), ("far", "host2", False)]
)
def test_unbound_subport_that_requests_another_host_than_its_parent_is_reported(parent, requested, is_fault):
    row = {
        "logical_port": "sub",
        "type": "",
        "chassis": ["set", []],
        "parent_port": parent,
        "options": {"requested-chassis": requested},
    }
    node = node_with(
        {"Port_Binding": [row]},
        settings={},
        bridges={},
        chassis={"name": "host1", "hostname": "host1.example"},
        bound_ports=[{"logical_port": "vm", "additional_chassis": []}],
    )
    fix = "ovn-nbctl set Logical_Switch_Port sub options:requested-chassis=host1"
    assert [line_of(finding.fix) for finding in ports.bindings(node)] == [fix] * is_fault


def test_full_zone_of_a_router_is_fixed_in_the_northbound_database(lab):
    change(lab, "set Logical_Router r1 options:ct-zone-limit=2")
    for _ in range(4):
        lab.sh("a", "ping -c 1 -W 1 172.16.0.1")
    assert {fault["fix"] for fault in findings(lab, "conntrack")} == {
        "ovn-nbctl set Logical_Router r1 options:ct-zone-limit=4"
    }


def interface(name, mtu, kind="", *, tag=(), bond="", **columns):
    row = {
        "name": name,
        "type": kind,
        "mtu": mtu,
        "mtu_request": [],
        "options": {},
        "external_ids": {"iface-id": name},
        "link_state": "up",
    }
    return row | columns | {"port": {"name": bond or name, "tag": tag or [], "trunks": [], "vlan_mode": []}}


def advice(node):
    """The commands for the MTU faults of a node. Those of notes begin with `note: `."""
    return ["note: " * each.is_warning + line_of(each.fix).partition("  #")[0] for each in mtus.mtus(node)]


def on_vlans(uplinks, offers):
    """A host with VMs of the MTU 9000, each on its own VLAN. `offers` has the MTU that DHCP gives each."""
    names = [f"vm{number}" for number in range(len(offers))]
    flows = [
        {
            "logical_datapath": name,
            "external_ids": ["map", [["stage-name", "ls_in_dhcp_options"]]],
            "tags": {"in_out_port": name},
        }
        | {"actions": f"reg0[3] = put_dhcp_opts(offerip = 10.0.0.2, mtu = {mtu}, router = 10.0.0.1); next;"}
        for name, mtu in zip(names, offers)
    ]
    return node_with(
        {"Logical_Flow": flows},
        settings={"ovn-bridge-mappings": "physnet:br-ex"},
        bridges={
            "br-int": [interface(name, 9000) for name in names],
            "br-ex": [interface("br-ex", 1400, "internal"), *uplinks],
        },
        bound_ports=[{"logical_port": name, "datapath": name} for name in names],
        localnets={
            name: [{"logical_port": "wire", "tag": 101, "options": {"network_name": "physnet"}}] for name in names
        },
        devices={},
    )


UNUSED = [interface("other", 1400, tag=30), interface("spare", 1400, link_state="down")]
UPLINKS = {
    "narrow": ([*UNUSED, interface("eth1", 1500)], ["ip link set eth1 mtu 9000"]),
    "wide": ([*UNUSED, interface("eth1", 9000)], []),
    "unknown": ([*UNUSED, interface("eth1", [])], []),
    "mtu_request": ([interface("eth1", 1500, mtu_request=1500)], ["ovs-vsctl set Interface eth1 mtu_request=9000"]),
    "DPDK": ([interface("nic", 1500, "dpdk")], ["ovs-vsctl set Interface nic mtu_request=9000"]),
    "member of a bond": (
        [interface("eth1", 9000, bond="b"), interface("eth2", 1500, bond="b")],
        ["ip link set eth2 mtu 9000"],
    ),
    "whole bond": (
        [interface(name, 1500, bond="b") for name in "xy"],
        ["ip link set x mtu 9000 && ip link set y mtu 9000"],
    ),
    "beside a wide port": ([interface("eth1", 9000), interface("veth", 1400)], ["note: ip link set veth mtu 9000"]),
    "beside a patch port": (
        [interface("patch", [], "patch"), interface("veth", 1400)],
        ["note: ip link set veth mtu 9000"],
    ),
}


@pytest.mark.parametrize("name", UPLINKS)
def test_uplink_with_a_smaller_mtu_than_a_vm_on_its_network_is_reported(name):
    uplinks, fixes = UPLINKS[name]
    assert advice(on_vlans(uplinks, [9000])) == fixes


@pytest.mark.parametrize("count", [1, 20])
@pytest.mark.parametrize(("mtu", "fixes"), [(1500, []), (8000, ["ip link set eth1 mtu 8000"])])
def test_mtu_from_dhcp_is_checked_for_every_network_of_an_uplink(count, mtu, fixes):
    assert advice(on_vlans([interface("eth1", 1500)], [*[1500] * count, mtu, 1400])) == fixes


def endpoint(mtu, *, is_pinned=False, **more):
    return interface("end", mtu, "internal", mtu_request=mtu if is_pinned else [], **more)


WIDER = "ip link set eth0 mtu 1500"
PINNED = "ovs-vsctl set Interface end mtu_request=1500"
UNDERLAYS = {
    "follows its member": ([endpoint(1450), interface("eth0", 1450)], "", [WIDER]),
    "follows a spare": ([endpoint(1400), interface("eth0", 1500), UNUSED[1]], "", ["ip link set spare mtu 1500"]),
    "set by ip": ([endpoint(1450), interface("eth0", 1500)], "", ["ip link set end mtu 1500"]),
    "pinned": ([endpoint(1450, is_pinned=True), interface("eth0", 1500)], "", [PINNED]),
    "pinned in userspace": ([endpoint(1450, is_pinned=True), interface("eth0", 1500)], "netdev", [f"note: {PINNED}"]),
    "both narrow": ([endpoint(1450, is_pinned=True), interface("eth0", 1450)], "", [f"{PINNED} && {WIDER}"]),
    "narrow member": ([endpoint(1500, is_pinned=True), interface("eth0", 1450)], "netdev", [WIDER]),
    "unused members": ([endpoint(1500, is_pinned=True), interface("eth0", 1500), *UNUSED], "", []),
    "on a VLAN": (
        [endpoint(1500, is_pinned=True, tag=7), interface("eth0", 1450, tag=7), interface("eth1", 9000, tag=8)],
        "",
        [WIDER],
    ),
}


@pytest.mark.parametrize("name", UNDERLAYS)
def test_fix_for_a_tunnel_endpoint_on_a_bridge_names_the_narrow_devices(monkeypatch, name):
    members, datapath, fixes = UNDERLAYS[name]
    tunnel = interface("ovn-1", [], "geneve", options={"remote_ip": "192.0.2.2"}, external_ids={})
    node = node_with(
        {"Bridge": [{"name": "br-int", "datapath_type": datapath}]},
        settings={},
        bridges={"br-int": [interface("vm", 1442), tunnel], "br-phy": members},
        bound_ports=[{"logical_port": "vm", "datapath": "web"}],
        localnets={},
        devices={},
    )
    monkeypatch.setattr(mtus, "underlay_device", lambda *_: {"ifname": "end", "mtu": members[0]["mtu"]})
    assert advice(node) == fixes


def disconnected(database, *arguments, remote="ssl:192.0.2.9:6642", **cached):
    """The finding for an `ovn-controller` with these arguments that is not connected.

    `database` is the method of `System`.
    """
    state = {"connection-status": "not connected", "debug/status": "running"}
    node = node_with(state, settings={"system-id": "host1", "ovn-remote": remote}, _options={"sb": remote}, **cached)
    node.system.command_line = lambda daemon: ["ovn-controller", *arguments]
    node.system.sleep, node.system.database = lambda seconds: None, database
    return next(daemons.controller(node))


@pytest.mark.parametrize(
    ("error", "start"),
    [
        ("tlsv1 alert unknown ca", "cp NEW_CERTIFICATE /host.pem &&"),
        ("sslv3 alert certificate expired", "cp NEW_CERTIFICATE /host.pem &&"),
        ("certificate verify failed: certificate has expired", "date  #"),
        ("certificate verify failed: certificate is not yet valid", "date  #"),
        ("Connection refused", "ovs-vsctl set Open_vSwitch"),
        ("Private key must be configured to use SSL", "ovs-vsctl set-ssl KEY CERTIFICATE CA_CERTIFICATE"),
    ],
)
def test_fix_for_a_refused_connection_depends_on_the_error(error, start):
    assert line_of(disconnected(Mock(side_effect=CannotCheck(error)), "--certificate=/host.pem").fix).startswith(start)


def test_remote_of_ovn_controller_is_tried_although_the_local_server_answers():
    finding = disconnected(
        Mock(side_effect=CannotCheck("tlsv1 alert unknown ca")), "--certificate=/host.pem", all_chassis=[]
    )
    assert finding.sentence.endswith(", because the server refuses the certificate /host.pem")


@pytest.fixture(scope="module")
def pki_folder(tmp_path_factory):
    """A directory with self-signed certificates and their keys."""
    folder = tmp_path_factory.mktemp("pki")
    for name, kind in (("host", "ed25519"), ("server", "ed25519"), ("other", "ed448")):
        words = f"openssl req -x509 -newkey {kind} -nodes -subj /CN={name} -keyout {name}.key -out {name}.pem"
        subprocess.run(words.split(), cwd=folder, check=True, capture_output=True)
    (folder / "empty.pem").touch()
    return folder


@pytest.fixture
def in_pki(pki_folder, monkeypatch):
    monkeypatch.chdir(pki_folder)


@pytest.mark.parametrize(
    ("key", "authority", "cause", "fix"),
    [
        (
            "server.key",
            "server.pem",
            "the key server.key does not match the certificate host.pem",
            "cp NEW_CERTIFICATE host.pem &&",
        ),
        (
            "other.key",
            "server.pem",
            "the key other.key does not match the certificate host.pem",
            "cp NEW_CERTIFICATE host.pem &&",
        ),
        ("host.key", "empty.pem", "its TLS files cannot be loaded", "ls -l host.key host.pem empty.pem  #"),
        ("gone.key", "server.pem", "its TLS files cannot be loaded", "ls -l gone.key host.pem server.pem  #"),
    ],
)
@pytest.mark.usefixtures("in_pki")
def test_unusable_tls_files_are_named_once(caplog, key, authority, cause, fix):
    finding = disconnected(
        LocalSystem(30).database, f"-p{key}", "-chost.pem", f"-C{authority}", remote="ssl:127.0.0.1:0,ssl:127.0.0.2:0"
    )
    assert finding.sentence.endswith(f", because {cause}") and line_of(finding.fix).startswith(fix), finding
    assert "_ssl.c" not in finding.evidence and not caplog.records


@pytest.mark.usefixtures("in_pki")
def test_ca_file_that_does_not_cover_the_server_is_named():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("server.pem", "server.key")
    with (
        context.wrap_socket(socket.create_server(("127.0.0.1", 0)), server_side=True) as server,
        ThreadPoolExecutor() as threads,
    ):
        server.settimeout(30)
        threads.submit(server.accept)
        remote = f"ssl:127.0.0.1:{server.getsockname()[1]}"
        finding = disconnected(LocalSystem(30).database, "-phost.key", "-chost.pem", "-Cother.pem", remote=remote)
    assert finding.sentence.endswith(", because the CA file other.pem does not cover the server's certificate"), finding
    assert (
        line_of(finding.fix).startswith("cat SERVER_CA_CERTIFICATE >> other.pem &&")
        and "certificate verify failed" in finding.evidence
    )
