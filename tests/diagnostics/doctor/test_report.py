"""Tests the output and exit status of `pyovn doctor`, and the checks that need no real host.

They run against a simulated network.
"""

import json
from types import SimpleNamespace

import pytest

from pyovn.catalogue.fix import line_of
from pyovn.diagnostics.tools.doctor import redundancy
from pyovn.diagnostics.tools.doctor.daemons import SETTLING_S, central_daemons, local_northd
from pyovn.diagnostics.tools.doctor.findings import from_probe
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.probes import path_mtus, tunnel_traffic
from pyovn.diagnostics.tools.doctor.system import CannotCheck, Denied, NoAnswer
from pyovn.diagnostics.tools.doctor.tls_files import certificates
from pyovn.diagnostics.tools.doctor.tunnel_faults import silent
from pyovn.ovsdb.client.cluster_status import parse_cluster_status
from pyovn.schemas import vswitch
from tests.diagnostics.doctor.lab_system import DEVICES, NEW_YEAR, LabSystem, run
from tests.diagnostics.fixes import filled
from tests.diagnostics.probe.cloud import faults
from tests.diagnostics.why.small_network import in_lab


@pytest.fixture(scope="module")
def lab():
    return in_lab()


@pytest.fixture
def system(lab):
    return LabSystem(lab)


def test_healthy_host_passes_every_check(system):
    status, text = run(system)
    assert (status, text.splitlines()[0][:31]) == (0, "passed: switch, ovn-controller,"), text
    assert "No fault found. No packets were sent" in text


def test_doctor_check_without_its_input_is_reported_as_not_checked(system):
    system.replies["ip -j address"] = CannotCheck("ip: No such file or directory")
    status, text = run(system, "--json")
    checks = {check["name"]: check for check in json.loads(text)["checks"]}
    assert (status, checks["tunnels"]["status"], checks["tunnels"]["not_checked"]) == (
        2,
        "not checked",
        "ip: No such file or directory",
    )


@pytest.mark.parametrize(
    ("end", "fault"), [("Dec 31", "has expired"), ("Jan 21", "expires in 20 days"), ("Mar  1", None)]
)
def test_certificate_is_reported_30_days_before_it_expires(system, end, fault):
    system.arguments = ["ovn-controller", "--certificate=/host.pem"]
    system.replies["end of /host.pem"] = f"{end} 00:00:00 {2026 if 'Dec' in end else 2027} GMT"
    status, text = run(system)
    assert (status, f"fault: the certificate /host.pem {fault}" in text) == (int(bool(fault)), bool(fault))


@pytest.mark.parametrize(("suffixes", "status"), [("", 0), ("has-revocations revoked", 0), ("has-revocations", 1)])
def test_missing_revocation_list_is_a_fault_if_it_is_mandatory(system, suffixes, status):
    system.arguments = ["ovn-controller", "--ca-cert=/ca.pem"]
    system.replies["end of /ca.pem"] = "Mar  1 00:00:00 2027 GMT"
    system.files += [f"/ca.pem.{suffix}" for suffix in suffixes.split()]
    found, text = run(system)
    assert (found, "fault: the revocation list /ca.pem.revoked is missing" in text) == (status, bool(status))


@pytest.mark.parametrize(("option", "count", "status"), [("ca-cert", 1, 1), ("ca-cert", 2, 0), ("certificate", 2, 1)])
def test_expired_ca_is_only_a_note_if_its_file_has_other_certificates(system, option, count, status):
    system.arguments = ["ovn-controller", f"--{option}=/some.pem"]
    system.replies["end of /some.pem"] = "Dec 31 00:00:00 2026 GMT"
    system.replies["text of /some.pem"] = "-----BEGIN CERTIFICATE-----\n-----END CERTIFICATE-----\n" * count
    found, text = run(system)
    assert found == status and "/some.pem has expired" in text and ("cp NEW_CERTIFICATE" in text) == bool(status), text


@pytest.mark.parametrize(
    "words",
    [
        "-p /k -c /c -C /a",
        "-p/k -c/c -C/a",
        "--private-key /k --certificate /c --ca-cert=/a",
        "-p /k -vconsole:off -c /c -C /a db",
    ],
)
def test_tls_files_are_found_in_every_form_of_option(system, words):
    system.arguments = ["ovn-controller", *words.split()]
    assert Node(system, {}, {}).tls_options("ovn-controller") == {
        "private-key": "/k",
        "certificate": "/c",
        "ca-cert": "/a",
    }


@pytest.mark.parametrize(("later", "status"), [(7, 0), (90, 1)])
def test_only_a_rising_count_of_lost_packets_is_a_fault(system, later, status):
    system.replies["dpctl/show"] = [f"lookups: hit:5 missed:9 lost:{count}" for count in (7, later)]
    assert run(system)[0] == status


@pytest.mark.parametrize(
    ("version", "datapath", "status"), [("", "netdev", 0), ("", "system", 1), (" (pyovn 26.3.7)", "netdev", 1)]
)
def test_lost_packets_of_upstreams_userspace_datapath_are_no_fault(system, version, datapath, status):
    system.replies["version"] = f"ovs-vswitchd (Open vSwitch) 3.7.0{version}"
    system.replies["dpctl/show"] = [f"{datapath}@ovs:\n  lookups: hit:5 missed:9 lost:{count}\n" for count in (7, 90)]
    assert run(system)[0] == status


@pytest.mark.parametrize(("reply", "has_note"), [("true\n", False), ("false\n", True)])
def test_switch_without_its_compiled_modules_gets_a_note(system, reply, has_note):
    system.replies["upcall/show-compiled"] = reply
    status, text = run(system)[:2]
    assert (status, "without its compiled modules" in text) == (0, has_note)


def test_ports_without_the_guard_are_reported_once_for_each_reason(system):
    refused = "the kernel cannot run the guard: bpf command 5: Operation not permitted"
    lines = [f"tap1: {refused}", f"tap2: {refused}", "tap3: another tc filter has the priority 1"]
    system.replies["dpif/show-unguarded"] = "\n".join(lines)
    status, text = run(system)[:2]
    assert (status, text.count("can pass ACLs"), text.count(refused)) == (1, 2, 1)
    assert "tc filter show dev tap3 ingress" in text


def test_names_are_shell_quoted_in_the_suggested_fix(system, lab):
    lab.must(
        "node2",
        """ovs-vsctl add-port br-int 'x;y' -- set interface 'x;y' type=internal external_ids:iface-id=nothing""",
    )
    try:
        assert "fix:      ovs-vsctl set Interface 'x;y' external_ids:iface-id=PORT" in run(system)[1]
    finally:
        lab.must("node2", "ovs-vsctl del-port 'x;y'")


@pytest.mark.parametrize("word", ["--timeout=0", "--timeout=soon", "--nonsense", "host"])
def test_bad_arguments_get_a_one_line_error(system, word):
    status, text = run(system, word)
    assert status == 2 and text.startswith("pyovn doctor: ") and text.count("\n") == 1


def test_nb_option_enables_the_central_checks_without_the_sb_option(system):
    status, text = run(system, "--nb=tcp:192.168.0.1:6641")
    assert status == 0 and "central daemons" in text


SETTING = "ovs-vsctl set Open_vSwitch . external_ids:"
PLUG = "ovs-vsctl add-port br-int spare -- set Interface spare external_ids:iface-id="
FAULTS = {
    "misspelled tunnel type": (f"{SETTING}ovn-encap-type=geneva", "no tunnel type", f"{SETTING}ovn-encap-type=geneve"),
    "other tunnel type": (f"{SETTING}ovn-encap-type=vxlan", "no tunnel type", f"{SETTING}ovn-encap-type=geneve"),
    "tunnel address": (f"{SETTING}ovn-encap-ip=192.168.0.7", "not an address", f"{SETTING}ovn-encap-ip=192.168.0.2"),
    "transport zone": (
        f"{SETTING}ovn-transport-zones=edge",
        "no transport zone in common",
        "ovs-vsctl remove Open_vSwitch . external_ids ovn-transport-zones",
    ),
    "provider flows": (
        "ovs-ofctl del-flows br-ex",
        "br-ex has no flows",
        "ovs-ofctl add-flow br-ex priority=0,actions=NORMAL  # unless a controller manages it",
    ),
    "bridge name": (
        f"{SETTING}ovn-bridge-mappings=physnet1:br-exx",
        "has no bridge br-exx",
        f"{SETTING}ovn-bridge-mappings=physnet1:BRIDGE  # BRIDGE may be br-ex: its name is similar",
    ),
    "paused": ("ovn-appctl -t ovn-controller debug/pause", "is paused", "ovn-appctl -t ovn-controller debug/resume"),
    "flow-restore-wait": (
        "ovs-vsctl set Open_vSwitch . other_config:flow-restore-wait=true",
        "waits for its flows",
        "ovs-vsctl remove Open_vSwitch . other_config flow-restore-wait",
    ),
    "no iface-id": (
        """ovs-vsctl set Interface vm3 'external_ids={attached-mac="02:00:00:00:01:03"}'""",
        "vm3 has no iface-id",
        "ovs-vsctl set Interface vm3 external_ids:iface-id=vm3",
    ),
    "OpenFlow versions": (
        "ovs-vsctl set Bridge br-int protocols=OpenFlow10,OpenFlow13",
        "ovn-controller cannot connect to br-int",
        "ovs-vsctl add Bridge br-int protocols OpenFlow15",
    ),
    "two devices": (
        f"{PLUG}vm3 type=internal",
        "have the iface-id vm3",
        "ovs-vsctl del-port DEVICE  # the one that the VM does not use",
    ),
    "device of a deleted VM": (
        f"{PLUG}gone || true",
        "cannot be used",
        "ovs-vsctl del-port spare  # if its VM is gone",
    ),
}


@pytest.mark.parametrize("name", FAULTS)
def test_doctor_reports_exactly_the_injected_fault_and_its_suggested_fix_works(system, lab, name):
    cause, problem, fix = FAULTS[name]
    lab.must("node2", cause)
    lab.wait(1)
    found = [fault for check in json.loads(run(system, "--json")[1])["checks"] for fault in check["faults"]]
    lab.must("node2", filled(fix).replace("DEVICE", "spare"))
    lab.wait(10)
    status = run(system)[0]
    lab.must("node2", "ovs-vsctl clear Bridge br-int protocols")
    assert [(problem in fault["problem"], fault["fix"]) for fault in found] == [(True, fix)], found
    assert status == 0


@pytest.mark.parametrize(
    ("text", "is_fault"), [("", True), ("-----BEGIN CERTIFICATE-----\nMII", True), (CannotCheck("denied"), False)]
)
def test_empty_or_truncated_certificate_file_is_a_fault(system, text, is_fault):
    system.arguments = ["ovn-controller", "--certificate=/host.pem"]
    system.replies |= {"end of /host.pem": CannotCheck("no certificate can be read"), "text of /host.pem": text}
    status, printed = run(system)
    assert (status, "fault: /host.pem contains no certificate" in printed) == (1 if is_fault else 2, is_fault)
    assert ("not checked: certificates: no certificate can be read" in printed) != is_fault


@pytest.mark.parametrize(("later", "count"), [("connected\n", 0), ("not connected\n", 1)])
def test_northd_that_stays_disconnected_is_a_fault(system, later, count):
    system.replies |= {"status": "Status: standby\n", "nb-connection-status": "connected\n"}
    system.replies["sb-connection-status"] = ["not connected\n", later]
    system.files = ["/var/run/ovn/ovnnb_db.sock"]
    found = [finding.sentence for finding in central_daemons(Node(system, {}, {"sb": "tcp:192.168.0.1:6642"}))]
    assert found == ["ovn-northd is not connected to the southbound database"] * count


def test_fix_for_a_container_without_a_logical_port_is_to_restart_it(system, lab):
    ids = "external_ids:iface-id=gone external_ids:cni-container=9195c9cb903b external_ids:cni-network=net0"
    lab.must("node2", f"ovs-vsctl add-port br-int cni0 -- set interface cni0 type=internal {ids}")
    try:
        assert "fix:      podman restart 9195c9cb903b  # " in run(system)[1]
    finally:
        lab.must("node2", "ovs-vsctl del-port cni0")


def test_fix_is_restart_for_a_hung_northd_and_start_for_a_dead_one(system):
    for error, fix in (
        (NoAnswer("timed out"), "ovn-ctl restart_northd"),
        (CannotCheck("no pidfile"), "ovn-ctl start_northd"),
    ):
        system.replies["status"] = error
        assert line_of(local_northd(Node(system, {}, {})).fix) == fix


def test_doctor_waits_only_once_when_several_daemons_lag_behind_nb_cfg():
    lab = in_lab()
    waits = []
    system = LabSystem(lab)
    system.sleep, system.now = waits.append, lambda: NEW_YEAR + sum(waits)
    lab.must(
        "node1",
        "ovn-appctl -t ovn-controller debug/pause && ovn-nbctl --wait=sb sync && ovn-nbctl --wait=sb ls-add new",
    )
    lab.must("node1", "ovn-appctl -t ovn-northd pause && ovn-nbctl set NB_Global . nb_cfg=99")
    text = run(system, "--nb=tcp:192.168.0.1:6641")[1]
    assert "ovn-northd has not compiled" in text and "node1 has not applied" in text
    assert sum(waits) == SETTLING_S


def test_second_host_with_the_same_chassis_name_is_reported(system):
    system.replies["chassis-status"] = "failed: not registered: another machine uses the chassis name node2\n"
    status, text = run(system)
    assert status == 1 and "another machine uses the chassis name node2" in text


def test_doctor_passes_if_ovn_controller_lacks_the_chassis_status_command(system):
    system.replies["chassis-status"] = CannotCheck('"chassis-status" is not a valid command')
    assert run(system)[0] == 0


@pytest.mark.parametrize("daemon", ["ovn-controller", "ovn-northd"])
def test_doctor_reports_rows_that_a_database_refused_from_a_daemon(system, daemon):
    ask = system.ask
    own = {
        (daemon, "debug/left-out"): "Interface a: constraint violation\nPort a: constraint violation\n",
        ("ovn-northd", "status"): "active",
    }
    system.ask = lambda *words: own.get(words) or ask(*words)
    system.files = ["/var/run/ovn/ovnnb_db.sock"] * (daemon == "ovn-northd")
    status, text = run(system, "--sb=tcp:192.168.0.1:6642")
    assert (
        status == 1 and f"a database refuses 2 rows of {daemon}" in text and "Interface a: constraint violation" in text
    ), text


def test_doctor_blames_the_disk_for_rows_that_a_database_cannot_write(system):
    ask = system.ask
    line = (
        "southbound database: everything is left out: I/O error: /srv/sb.db: write failed (No space left on device)\n"
    )
    system.ask = lambda *words: line if words == ("ovn-controller", "debug/left-out") else ask(*words)
    status, text = run(system)
    assert (
        status == 1 and "a database cannot write the changes of ovn-controller" in text and "df -h /srv/sb.db" in text
    ), text
    assert "remove the rows" not in text


def test_doctor_advises_restarting_a_cluster_member_that_has_failed():
    status = parse_cluster_status("Address: tcp:192.0.2.1:6643\nStatus: failed\n")
    (finding,) = redundancy.clusters(
        SimpleNamespace(is_invited_member=False, settled_clusters={"OVN_Southbound": status})
    )
    assert line_of(finding.fix).startswith("ovn-ctl restart_sb_ovsdb") and "other members" not in line_of(finding.fix)


def test_host_that_kept_its_nb_cfg_from_before_a_restore_is_reported_as_lagging():
    lab = in_lab()
    lab.must(
        "node1",
        "ovn-nbctl set NB_Global . nb_cfg=1450 && ovn-nbctl --wait=hv sync && ovn-appctl -t ovn-controller debug/pause",
    )
    lab.must("node1", "ovn-nbctl set NB_Global . nb_cfg=12")
    lab.wait(1)
    assert "ovn-controller on node1 has not applied" in run(LabSystem(lab), "--nb=tcp:192.168.0.1:6641")[1]


UNREADABLE = CannotCheck("cannot read the other end")


@pytest.mark.parametrize(
    ("ends", "underlay", "expected", "words"),
    [
        (("1400", "1400"), 1500, 0, "No fault found"),
        (("1400", "1480"), 1500, 1, "vm3 has the MTU 1480"),
        (("1400", UNREADABLE), 1500, 2, "MTUs: cannot read the other end"),
        ((UNREADABLE, "1480"), 1500, 1, "vm3 has the MTU 1480"),
        ((UNREADABLE, UNREADABLE), 1558, 0, "No fault found"),
    ],
)
def test_mtu_of_a_veth_pair_is_that_of_its_smaller_end(system, ends, underlay, expected, words):
    pairs = [
        {"ifname": name, "mtu": 1500, "flags": ["UP"], "addr_info": [], "link_netnsid": 0} for name in ("vm2", "vm3")
    ]
    system.replies |= {"ip -j address": json.dumps([DEVICES[0] | {"mtu": underlay}, *pairs])}
    system.replies |= {"peer of vm2": ends[0], "peer of vm3": ends[1]}
    status, text = run(system)
    assert status == expected and words in text, text


@pytest.mark.parametrize(
    ("link", "status"), [({"link_netnsid": 0}, 1), ({"link": "qvb"}, 0), ({}, 0)], ids=["container", "bridge", "tap"]
)
def test_mtu_from_dhcp_counts_only_if_the_guests_own_device_cannot_be_read(link, status):
    system = LabSystem(in_lab())
    options = (
        """options:server_id=10.0.1.1 options:lease_time=60 options:mtu=1400 'options:server_mac="02:00:00:00:01:01"'"""
    )
    ports = " ".join(f"-- set Logical_Switch_Port {name} dhcpv4_options=@d" for name in ("vm2", "vm3"))
    system.lab.must("node1", f"ovn-nbctl --wait=hv -- --id=@d create DHCP_Options cidr=10.0.0.0/16 {options} {ports}")
    device = {"ifname": "vm3", "mtu": 1500, "flags": ["UP"], "addr_info": []} | link
    system.replies |= {"ip -j address": json.dumps([DEVICES[0] | {"mtu": 1500}, device]), "peer of vm3": "1500"}
    assert ("vm3 has the MTU 1500" in run(system)[1]) == bool(status)


@pytest.mark.parametrize(
    ("daemon", "files", "end", "fix"),
    [
        ("ovn-controller", "/host.pem /ca.pem", "Jan 21 2027", "cp NEW_CERTIFICATE /host.pem"),
        ("ovn-controller", "host-cert.pem /ca.pem", "Jan 21 2027", "cp NEW_CERTIFICATE /etc/ovn/host-cert.pem"),
        ("ovn-controller", "host-cert.pem central-cacert.pem", "Jan 21 2027", "ovn-ctl renew-host"),
        ("ovn-controller", "host-cert.pem central-cacert.pem", "Dec 31 2026", "ovn-ctl invite --replace node2"),
        ("ovnsb_db", "central-cert.pem pki/switchca/cacert.pem", "Jan 21 2027", "ovn-ctl renew-central"),
        ("ovnsb_db", "/central.pem /ca.pem", "Jan 21 2027", "cp NEW_CERTIFICATE /central.pem"),
    ],
)
def test_renewal_commands_are_suggested_only_for_certificates_from_invitations(system, daemon, files, end, fix):
    own, authority = (name if name.startswith("/") else f"/etc/ovn/{name}" for name in files.split())
    system.command_line = lambda name: [f"--certificate={own}", f"--ca-cert={authority}"] * (name == daemon)
    system.files = ["/etc/ovn/host-cacert.pem", "/var/run/ovn/ovnnb_db.sock"]
    for path, date in ((own, end), (authority, "Mar  1 2027")):
        system.replies[f"end of {path}"] = f"{date[:6]} 00:00:00 {date[7:]} GMT"
    (finding,) = certificates(Node(system, {}, {"sb": "tcp:192.168.0.1:6642"}))
    assert line_of(finding.fix).partition("  #")[0] == fix


@pytest.mark.parametrize(
    ("vlan", "settings", "fix"),
    [
        (0, "tag=7", "clear Port eth1 tag vlan_mode"),
        (0, "trunks=5", "add Port eth1 trunks 0"),
        (101, "trunks=0,5", "add Port eth1 trunks 101"),
        (101, "tag=7 trunks=5 vlan_mode=native-tagged", "add Port eth1 trunks 101"),
        (101, "tag=101", ""),
        (101, "trunks=5,101", ""),
        (101, "tag=101 trunks=5 vlan_mode=native-untagged", ""),
    ],
)
def test_uplink_must_carry_the_vlan_of_each_local_vm(system, lab, vlan, settings, fix):
    lab.must(
        "node1",
        "ovn-nbctl --wait=hv lsp-add-localnet-port db ln physnet1 "
        f"-- set Logical_Switch_Port ln tag_request={vlan or '[]'}",
    )
    try:
        lab.must("node2", f"ovs-vsctl set Port eth1 {settings}")
        found = [fault["fix"] for check in json.loads(run(system, "--json")[1])["checks"] for fault in check["faults"]]
        assert found == [f"ovs-vsctl {fix}"] * bool(fix)
        lab.must("node2", "".join(found) or "true")
        assert run(system)[0] == 0
    finally:
        lab.must("node2", "ovs-vsctl clear Port eth1 tag trunks vlan_mode")
        lab.must("node1", "ovn-nbctl --wait=hv lsp-del ln")


def test_certificate_of_northd_is_checked(system):
    system.command_line = lambda name: ["--private-key=/key.pem", "--certificate=/northd.pem"] * (name == "ovn-northd")
    system.replies["end of /northd.pem"] = "Jan 11 00:00:00 2027 GMT"
    (finding,) = certificates(Node(system, {}, {}))
    assert finding.sentence.startswith("the certificate /northd.pem expires in")


def test_flow_based_tunnels_are_reported_as_not_probed(system):
    system.lab.must("node2", f"{SETTING}ovn-enable-flow-based-tunnels=true")
    system.lab.wait(1)
    for probe in (tunnel_traffic, path_mtus):
        with pytest.raises(CannotCheck, match="flow-based tunnels are not probed"):
            list(probe(Node(system, {}, {})))


def test_tunnel_endpoint_of_another_host_is_not_blamed_on_the_system_id(system):
    system.lab.must("node2", f"{SETTING}ovn-encap-ip=192.168.0.1")
    text = run(system)[1]
    assert "is not an address of this host" in text and "chassis-del" not in text


def test_daemon_that_the_user_may_not_ask_is_not_a_fault():
    system = LabSystem(in_lab())
    system.replies["version"] = Denied("ovs-vswitchd: Permission denied")
    status, text = run(system)
    assert status == 2 and "not checked: switch: ovs-vswitchd: Permission denied; run pyovn doctor as root" in text, (
        text
    )


@pytest.mark.long
def test_tunnel_between_different_address_families_is_a_fault():
    lab = in_lab()
    lab.must("node1", f"""{SETTING}'ovn-encap-ip="fd00::1"'""")
    lab.wait(1)
    system = LabSystem(lab)
    system.replies["ip -j route get fd00::1"] = CannotCheck("ip: Network is unreachable")
    assert "their endpoints are of different address families (its peer has fd00::1" in run(system)[1]


def test_tunnel_keys_are_faults_only_if_the_tunnels_cannot_carry_them():
    lab = in_lab()
    keys = (
        "set Logical_Switch db other_config:requested-tnl-key=5000 "
        "-- set Logical_Switch_Port vm3 options:requested-tnl-key=3000"
    )
    lab.must("node1", f"ovn-nbctl --wait=hv set NB_Global . options:vxlan_mode=false -- {keys}")
    assert run(LabSystem(lab))[0] == 0
    for host in lab.hosts():
        lab.must(host, f"{SETTING}ovn-encap-type=vxlan")
    lab.wait(1)
    found = {line for line in run(LabSystem(lab))[1].splitlines() if line.startswith("fault: ")}
    assert found == {
        f"fault: {name} has the tunnel key {key}, which is too large for the VXLAN tunnels"
        for name, key in (("switch db", 5000), ("vm3", 3000))
    }


def test_next_hops_of_both_families_are_probed():
    lab = in_lab()
    route = """add Logical_Router_Port r1-outside networks '"2001:db8::1/64"' -- lr-route-add r1 ::/0 2001:db8::fe"""
    lab.must(
        "node1",
        f"ovn-nbctl {route} -- lrp-del-gateway-chassis r1-outside node1 -- lrp-set-gateway-chassis r1-outside node2",
    )
    lab.wait(1)
    lab.cable("outside", "down")
    found = [fault["problem"] for fault in faults(lab, "node2")]
    assert found == [f"the next hop {hop} of r1-outside does not answer" for hop in ("172.16.0.254", "2001:db8::fe")]


def test_silent_tunnel_with_ipsec_points_to_ipsec_instead_of_the_tunnel_port():
    tunnel = vswitch.Interface(type="geneve", options={"remote_ip": "192.0.2.2", "remote_name": "host2"})
    finding = from_probe(silent(None, tunnel, "no reply"))
    assert "IPsec" in finding.sentence and "tunnels/show" in line_of(finding.fix) and "6081" not in line_of(finding.fix)


def test_central_node_is_checked_although_the_environment_lists_all_cluster_members():
    lab = in_lab()
    members = "tcp:192.168.0.1:6641,tcp:192.168.0.2:6641"
    assert "central daemons" in lab.sh("node1", f"OVN_NB_DB={members} pyovn doctor").out


def test_switch_is_asked_for_its_version_only_once(system):
    system.replies["version"] = ["ovs-vswitchd (Open vSwitch) 3.7.0"] * 9
    # ovn-controller takes one of these replies too.
    assert "passed: switch" in run(system)[1] and len(system.replies["version"]) == 7
