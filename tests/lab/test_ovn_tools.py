"""pyovn's OVN and Open vSwitch programs, run on a simulated host."""

from __future__ import annotations

import re
import tomllib
from pathlib import Path

import pytest

from pyovn.lab import load

ROOT = Path(__file__).resolve().parents[2]
TOPOLOGY = "switch: {web: {subnet: 10.0.0.0/24, vms: [vm1, vm2]}}"
NB = "unix:/var/run/ovn/ovnnb_db.sock"
TRACE = "ovs-appctl ofproto/trace br-int in_port=vm1,dl_src=02:00:0a:00:00:02,dl_dst=02:00:0a:00:00:03"


@pytest.fixture(scope="module")
def net():
    return load(TOPOLOGY)


def test_every_installed_program_is_available_in_the_labs_shell(net):
    scripts = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["scripts"]
    launchers = re.findall(r'"([\w-]+)": "pyovn\.programs', (ROOT / "setup.py").read_text())
    assert {*scripts, *launchers} - net.nodes["node2"].shell.programs.keys() == set()


@pytest.mark.parametrize(
    ("line", "status", "part"),
    [
        ("ovs-ofctl show br-int", 0, "(vm1): addr:"),
        ("ovs-ofctl show nosuch", 1, "ovs-ofctl: nosuch is not a bridge or a socket"),
        (
            "ovs-vsctl add-br br0; echo arp,actions=drop > f; ovs-ofctl add-flows br0 f; ovs-ofctl dump-flows br0",
            0,
            "arp actions=drop",
        ),
        (
            "ovs-vsctl add-br br1; ovs-ofctl monitor br1 watch: & ovs-ofctl add-flow br1 tcp,actions=1; fg",
            0,
            "tcp actions=output:1",
        ),
        (
            "ovs-ofctl snoop br-int & ovn-nbctl --wait=hv acl-add web to-lport 1 tcp.dst==4321 drop; fg",
            0,
            "tp_dst=4321",
        ),
        ("ovn-sbctl --ovs lflow-list web", 0, "actions=resubmit"),
        (TRACE, 0, "Datapath actions: set(tunnel("),
        (f"{TRACE} | ovn-detrace", 0, 'Logical datapath: "web"'),
        ("ip netns exec vm1 ping -c1 10.0.0.3; ovs-dpctl dump-flows", 0, "eth_type(0x0800)"),
        ("ovs-appctl fdb/show nosuch", 2, "ovs-appctl: ovs-vswitchd: server returned an error"),
        ("ovs-appctl -t nobody version", 1, 'cannot read pidfile "/var/run/openvswitch/nobody.pid"'),
        ("ovn-appctl ct-zone-list", 0, "vm1 "),
        ("ovn-appctl -t ovn-northd status", 0, "Status: active"),
        ("ovs-appctl -t /var/run/ovn/ovnnb_db.ctl ovsdb-server/list-dbs", 0, "OVN_Northbound"),
        ("ovn-debug lflow-stage-to-ltable ls_in_check_port_sec", 0, "0\n"),
        ("ovs-vswitchd --version", 0, "(Open vSwitch) 3.7"),
        ("ovsdb-client dump Bridge name", 0, "br-int"),
        ("ovsdb-client dump tcp:node1:6642 Chassis name", 0, "node2"),
        (
            "ovsdb-client list-dbs tcp:nobody:1",
            1,
            'ovsdb-client: failed to connect to "tcp:nobody:1" (Connection refused)',
        ),
        (f"ovsdb-client monitor {NB} Logical_Switch name & ovn-nbctl ls-add later; fg", 0, "insert later"),
        (
            f"ovsdb-client backup {NB} > nb.db; ovsdb-tool compact nb.db && ovsdb-tool db-name nb.db",
            0,
            "OVN_Northbound",
        ),
        ("ovsdb-tool db-name /var/lib/ovn/ovnsb_db.db", 0, "OVN_Southbound"),
        (f"ovsdb-tool db-name {__file__}", 1, "No such file or directory"),
        (
            "vtep-ctl add-ps rack -- set Physical_Switch rack tunnel_ips=192.168.0.9; ovn-ctl start_controller_vtep; "
            "sleep 1; ovn-sbctl show; ovn-ctl stop_controller_vtep; ovn-sbctl chassis-del rack",
            0,
            "Chassis rack",
        ),
        ("ovn-nbctl ls-add oops; pyovn undo last && ! ovn-nbctl ls-list | grep oops", 0, "Reverted."),
        ("pyovn why vm1 vm2", 0, "yes: "),
        (
            "ovn-nbctl ls-add x -- set Logical_Switch x other_config:subnt=1; pyovn problems; ovn-nbctl ls-del x",
            0,
            "subnt has no effect",
        ),
        ("pyovn problems extra", 1, "pyovn problems: unexpected argument extra"),
        ("pyovn problems --nb=tcp:nobody:1", 1, "pyovn problems: tcp:nobody:1: database connection failed"),
        ("pyovn problems --help", 0, "usage: pyovn problems"),
        ("pyovn preview --all --if-exists lsp-del vm2 -- ls-add y && pyovn why vm1 vm2", 0, "lost for 2 pairs"),
        (
            f"pyovn preview --nb={NB} --sb=tcp:nobody:1 --json lsp-del vm2",
            1,
            "tcp:nobody:1: database connection failed",
        ),
        (
            "echo must vm1 vm2 > gate; pyovn preview --check gate lsp-del vm2",
            1,
            "pyovn preview: 1 line of gate would newly fail",
        ),
        ("pyovn preview -- --all destroy ACL", 0, "Nothing"),
        ("pyovn preview --detach", 1, "pyovn preview: unrecognized option '--detach'"),
        ("pyovn preview", 1, "pyovn preview: missing command name"),
        ("pyovn graph hosts", 0, "host node2"),
        ("pyovn graph -o net.svg; cat net.svg", 0, "<svg"),
        ("ss -tlnp | grep 6642", 0, "ovsdb-server"),
        (
            "tcpdump -i genev_sys_6081 -w in.pcap & ip netns exec vm1 ping -c1 10.0.0.3; tcpdump -nr in.pcap; fg",
            0,
            "ICMP echo reply",
        ),
        ("tcpdump -ni ens3 > seen & ip netns exec vm1 ping -c1 10.0.0.3; kill $!; cat seen", 0, "Geneve"),
    ],
)
def test_ovn_and_ovs_commands_in_the_lab_give_the_expected_output_and_status(net, line, status, part):
    outcome = net.sh("node1", line)
    assert outcome.status == status and part in outcome.out + outcome.err, outcome


def test_systemctl_and_init_scripts_start_and_stop_the_daemons():
    net = load(TOPOLOGY)
    net.stop("node2", "ovn-controller")
    assert net.sh("node2", "systemctl is-active ovn-host").out == "inactive\n"
    net.must("node2", "/etc/init.d/ovn-host start && sleep 1 && ovn-appctl exit")
    assert "node2" not in net.must("node1", "ovn-sbctl show")
    net.must("node2", "ovn-ctl join tcp:node1:6642 && systemctl restart openvswitch")
    assert net.vms["vm1"].ping(net.vms["vm2"])


def test_join_and_restart_keep_the_operators_settings():
    net = load("hosts = 2")
    net.must("node2", "ovs-vsctl set open . external_ids:ovn-encap-type=vxlan external_ids:ovn-encap-ip=192.168.0.77")
    net.must("node1", "ovn-sbctl --inactivity-probe=30000 set-connection ptcp:6642 ptcp:16642")
    reads = (
        ("node2", "ovs-vsctl list open"),
        ("node1", "ovn-sbctl --columns=_uuid,target,inactivity_probe list Connection"),
    )
    before = [re.sub(r"\w+_cfg .*", "", net.must(*each)) for each in reads]
    net.must("node2", "ovn-ctl join; ovs-ctl restart")
    net.must("node1", "ovn-ctl restart_northd --db-sb-create-insecure-remote=yes")
    assert [re.sub(r"\w+_cfg .*", "", net.must(*each)) for each in reads] == before
