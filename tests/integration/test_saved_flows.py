"""`ovs-ctl restart` and `save-flows` preserve the flows, groups, meters and TLV maps of all bridges, also when
switching to and from Open vSwitch. ovs-vswitchd uses dummy devices.
"""

import os
import socket
import sys

import pytest

from pyovn.services import saved_flows
from tests.integration.dummy_host import DUMMY, Host
from tests.integration.needs import DEBIAN, OPEN_VSWITCH, closed_folders
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.long, pytest.mark.integration]

FLOWS = """
cookie=0x3e7,priority=900,icmp,in_port=1,actions=drop
table=3,idle_timeout=900,importance=5,send_flow_rem,tun_metadata1=0x7,actions=meter:4,group:1
table=4,ip,nw_proto=2,actions=write_actions(output:1),write_metadata:0x5/0xf,goto_table:9
tcp,ct_state=+trk+new,actions=ct(commit,zone=2,nat(src=10.0.0.1),exec(set_field:1->ct_mark)),learn(table=8,eth_dst=eth_src,output:in_port)
table=200,reg1=1,actions=conjunction(7,1/2)
"""
GROUPS = """
group_id=2,type=select,selection_method=hash,fields(ip_src,tcp_dst),bucket=bucket_id:9,weight:3,actions=output:1
group_id=1,type=indirect,bucket=actions=group:2
group_id=3,type=ff,bucket=watch_port:1,actions=group:1
"""


@pytest.fixture
def host(tmp_path):
    made = Host(tmp_path)
    assert made.ctl("start").returncode == 0
    made.vsctl("add-br br0 -- add-port br0 p1 -- add-br emptied -- add-br old -- set bridge old protocols=OpenFlow10")
    made.ofctl(
        "add-tlv-map br0 {class=0x102,type=0x80,len=4}->tun_metadata1,{class=0xffff,type=0,len=8}->tun_metadata5"
    )
    made.ofctl("add-meter br0 meter=4,pktps,burst,stats,band=type=drop,rate=10,burst_size=5")
    made.ofctl("add-groups br0 -", GROUPS)
    made.ofctl("add-flows br0 -", FLOWS)
    made.ofctl("add-group old group_id=1,type=all,bucket=actions=LOCAL")
    made.ofctl("add-flow old table=2,reg0=1,actions=group:1")
    made.ofctl("del-flows emptied")
    yield made
    made.ctl("stop")


def test_ovs_ctl_restart_keeps_flows_groups_meters_and_tlv_maps(host):
    before = host.tables()
    done = host.ctl("restart")
    assert (done.returncode, done.stderr) == (0, "")
    assert host.tables() == before
    host.assert_complete()
    assert not (host.folder / "saved-flows").exists()


def test_restart_keeps_a_group_that_exceeds_one_message(host):
    def buckets(first):
        return ",".join(
            f"bucket=bucket_id:{n},actions=ct(commit,nat(dst=10.0.0.1:{n}))" for n in range(first, first + 500)
        )

    host.ofctl("add-groups br0 -", f"group_id=9,type=select,{buckets(1)}")
    for first in (501, 1001, 1501):
        host.ofctl("add-groups br0 -", f"insert_bucket group_id=9,command_bucket_id=last,{buckets(first)}")
    before = host.tables()
    assert host.ofctl("dump-groups br0 9").count("bucket=") == 2000
    assert host.ctl("restart").stderr == ""
    assert host.tables() == before


def test_restart_keeps_the_meaning_of_openflow_1_0_actions(host):
    flows = "table=5,send_flow_rem,actions=mod_vlan_vid:5,LOCAL\ntable=6,actions=strip_vlan,mod_nw_tos:4,enqueue:1:2\n"
    assert host.run("ovs-ofctl", "add-flows", "br0", "-", text=flows).returncode == 0
    host.ofctl("add-flow br0 table=7,actions=push_vlan:0x8100,set_field:4101->vlan_vid")
    host.ofctl("add-flow br0 table=8,reset_counts,actions=push_vlan:0x88a8,goto_table:9")

    def results():
        return host.tables(), host.appctl("ofproto/trace", "br0", "in_port=1,dl_vlan=3,arp", target="ovs-vswitchd")

    host.ofctl("add-flow br0 priority=901,arp,actions=goto_table:5")
    before = results()
    assert host.ctl("save-flows", "kept").returncode == 0
    assert host.ctl("restart").stderr == ""
    assert results() == before
    assert host.ctl("stop").returncode == host.ctl("start").returncode == 0
    assert (
        host.program(["env", f"PATH={os.path.dirname(sys.executable)}:/usr/bin:/bin", "sh", "kept/restore"]).stderr
        == ""
    )
    assert results() == before


def test_restart_keeps_push_vlan_of_openflow_1_1(host):
    for match in ("ip", "table=5,arp"):
        host.must(
            "ovs-ofctl", "-OOpenFlow11", "add-flow", "br0", f"{match},actions=push_vlan:0x8100,mod_vlan_vid:5,LOCAL"
        )
    host.must("ovs-ofctl", "add-flow", "br0", "table=5,ip,actions=mod_vlan_vid:5,LOCAL")
    assert host.ctl("restart").stderr == ""
    assert host.appctl("bridge/dump-flows", "br0", target="ovs-vswitchd").count("push_vlan") == 2


def test_overlapping_flows_are_restored(host):
    for table, first, second in ((10, "ip", "in_port=1"), (11, "in_port=1", "ip")):
        host.ofctl(
            "add-flows br0 -",
            f"table={table},check_overlap,{first},actions=drop\ntable={table},{second},actions=drop\n",
        )
    assert host.ctl("save-flows").returncode == host.ctl("stop").returncode == 0
    file = host.folder / "saved-flows/br0.flows"
    file.write_text("".join(reversed(file.read_text().splitlines(keepends=True))))
    assert host.ctl("start").stderr == ""


def test_controller_that_connected_before_the_restore_is_disconnected(host):
    """Otherwise the controller would assume that the switch still has the flows that it installed before
    the restore.
    """
    assert host.ctl("save-flows").returncode == host.ctl("--no-ovsdb-server", "stop").returncode == 0
    host.vsctl(
        "--no-wait set Open_vSwitch . other_config:flow-restore-wait=true external_ids:ovs-ctl-restores-flows=true"
    )
    assert host.start("ovs-vswitchd", *DUMMY).returncode == 0
    assert "`ovs-ctl start` completes" in host.ctl("status").stdout
    with socket.socket(socket.AF_UNIX) as controller:
        controller.settimeout(PATIENCE_S)
        controller.connect(str(host.folder / "br0.mgmt"))
        assert controller.recv(100)
        controller.sendall(bytes.fromhex("0600000800000001"))
        assert host.ctl("start").stderr == ""
        assert controller.recv(100) == b""
    assert "flow-restore-wait" not in host.ctl("status").stdout


def test_restart_with_a_bad_option_stops_nothing(host):
    options = ["--ovs-user=no-such-user", "--ovs-vswitchd-umask=9", "--external-id=key"]
    if closed_folders():
        options.append("--ovs-user=nobody")
    for option in options:
        done = host.ctl("restart", option)
        assert (done.returncode, done.stdout, done.stderr.count("\n")) == (1, "", 1)


def test_saved_flows_can_be_restored_to_open_vswitch_and_back(host):
    if not os.access(OPEN_VSWITCH, os.X_OK):
        pytest.skip("needs Debian's Open vSwitch")
    before = host.tables()
    identity = host.vsctl("get bridge br0 datapath_id -- get interface br0 mac_in_use")
    script = ["env", f"PATH={DEBIAN}/bin:/usr/bin:/bin", "sh", "kept/restore"]
    assert host.ctl("save-flows", "kept").returncode == host.ctl("--no-ovsdb-server", "stop").returncode == 0
    host.vsctl("--no-wait clear bridge br0 datapath_id -- clear interface br0 mac_in_use")
    for words in (
        [*script, "wait"],
        [OPEN_VSWITCH, *DUMMY, "--detach", "--no-chdir", "--pidfile", "-vconsole:off"],
        script,
    ):
        done = host.program(words)
        assert (done.returncode, done.stderr) == (0, "")
    host.assert_complete()
    eventually(lambda: host.vsctl("get bridge br0 datapath_id -- get interface br0 mac_in_use") == identity)
    assert host.ctl("restart").stderr == ""
    assert "pyovn" in host.appctl("version", target="ovs-vswitchd")
    assert host.tables() == before


def test_invalid_saved_flows_are_reported_and_the_others_are_restored(host):
    before = host.tables()
    assert host.ctl("save-flows").returncode == host.ctl("stop").returncode == 0
    file = host.folder / "saved-flows/br0.flows"
    file.write_text(f"nonsense\nactions=group:77\n{file.read_text()}")
    done = host.ctl("start")
    assert done.returncode == 0
    assert ["nonsense" in done.stderr, "group:77" in done.stderr, "saved-flows.failed" in done.stderr] == [True] * 3
    assert host.tables() == before
    host.assert_complete()


def test_interrupted_flow_restore_is_completed_by_the_next_start(host):
    before = host.tables()
    assert host.ctl("save-flows").returncode == host.ctl("--no-ovsdb-server", "stop").returncode == 0
    waiting = (
        "--no-wait set Open_vSwitch . other_config:flow-restore-wait=true external_ids:ovs-ctl-restores-flows=true"
    )
    host.vsctl(waiting)
    assert host.start("ovs-vswitchd", *DUMMY).returncode == host.ctl("restart").returncode == 0
    assert host.tables() == before
    # Simulate a power loss: there are no saved flows, but the database still has the restore flags.
    host.vsctl(waiting)
    assert host.ctl("stop").returncode == host.ctl("start").returncode == 0
    host.assert_complete()


def test_save_flows_refuses_a_directory_that_contains_other_files(host):
    done = host.ctl("save-flows", str(host.folder))
    assert (done.returncode, done.stderr) == (1, f"ovs-ctl: {host.folder} has other files\n")


def test_flows_are_restored_from_messages_without_parsing_their_text(host, monkeypatch):
    before = host.tables()
    assert host.ctl("save-flows").returncode == 0
    host.ofctl("del-flows br0")
    parsed = []
    parse = saved_flows.parse_flow
    monkeypatch.setattr(saved_flows, "parse_flow", lambda line: parsed.append(line) or parse(line))
    assert saved_flows.restore(str(host.folder), host.folder / "saved-flows") == []
    assert host.tables() == before
    assert sorted(parsed) == sorted((host.folder / "saved-flows/old.flows").read_text().splitlines())


@pytest.mark.parametrize("change", ["earlier release", "damaged", "other version"])
def test_flows_are_restored_from_text_if_their_messages_do_not_fit(host, change):
    host.ofctl("del-groups br0")
    before = host.tables()
    file = host.folder / "saved-flows/br0.messages"
    assert host.ctl("save-flows").returncode == 0
    if change == "earlier release":
        file.unlink()
    elif change == "damaged":
        file.write_bytes(file.read_bytes()[:-9])
    else:
        host.vsctl("set bridge br0 protocols=OpenFlow14")
    assert host.ctl("stop").returncode == 0 and host.ctl("start").stderr == ""
    host.vsctl("clear bridge br0 protocols")
    assert host.tables()[0] == before[0]


def test_refused_message_is_reported_with_the_text_of_its_flow(host):
    assert host.ctl("save-flows").returncode == host.ctl("stop").returncode == 0
    (host.folder / "saved-flows/br0.meters").write_text("")
    done = host.ctl("start")
    assert "actions=meter:4,group:1 (OFPMMFC_INVALID_METER)" in done.stderr and "1 not restored" in done.stderr
    assert "conjunction(7,1/2)" in host.ofctl("dump-flows br0")
