"""pyovn's switch on the kernel module: what the kernel forwards, and what an operator sees of it."""

import re
from contextlib import closing

import pytest

from pyovn.packet.flow import ETH_QINQ, UDP
from tests.kernels.counters import frames
from tests.kernels.counters.frames import ARP, LLC, MACS, PVST, labels, tag, udp
from tests.kernels.counters.host import THEIRS, WIRE, Host, Switch

pytestmark = [pytest.mark.long, pytest.mark.integration]

PUSH_LABEL = "push_mpls:0x8847,set_field:77->mpls_label"
TWO_TAGS = tag(100, ETH_QINQ) + tag(0x6007)


@pytest.fixture(scope="module")
def shared_host(tmp_path_factory):
    with closing(Host(tmp_path_factory.mktemp("host"), "module")) as made:
        made.start()
        yield made


@pytest.fixture
def host(shared_host):
    shared_host.vsctl("remove open_vswitch . other_config vlan-limit flow-limit")
    shared_host.appctl("revalidator/purge")
    return shared_host


@pytest.fixture
def new_host(tmp_path):
    with closing(Host(tmp_path, "module")) as made:
        yield made


REWRITES = {
    "second tag": (
        1,
        "actions=push_vlan:0x8100,set_field:0x1064->vlan_vid,",
        tag(7) + udp(),
        tag(100) + tag(7) + udp(),
    ),
    "802.1ad": (1, "actions=push_vlan:0x88a8,set_field:0x1064->vlan_vid,", udp(), tag(100, ETH_QINQ) + udp()),
    "outer id": (
        2,
        "dl_vlan=100,actions=set_field:0x1009->vlan_vid,",
        TWO_TAGS + ARP,
        tag(9, ETH_QINQ) + tag(0x6007) + ARP,
    ),
    "pop": (1, "dl_vlan=100,actions=pop_vlan,", TWO_TAGS + udp(), tag(0x6007) + udp()),
    "other type": (1, "dl_vlan=7,actions=pop_vlan,push_vlan:0x8100,", tag(7, ETH_QINQ) + ARP, tag(0) + ARP),
    "IS-IS": (1, "actions=", tag(7) + LLC, tag(7) + LLC),
    "PVST+": (2, "actions=", TWO_TAGS + PVST, TWO_TAGS + PVST),
    "push label": (2, f"ip,actions={PUSH_LABEL},", TWO_TAGS + udp(), TWO_TAGS + labels([77], udp())),
    "pop label": (1, "mpls,actions=pop_mpls:0x0800,", tag(7) + labels([77], udp()), tag(7) + udp()),
    "decap": (1, "mpls,actions=decap(),decap(packet_type(ns=0,type=0)),", labels([77], bytes(2) + MACS + ARP), ARP),
    "encap": (
        1,
        "actions=encap(mpls),encap(ethernet),set_field:02:00:00:00:00:02->eth_dst,set_field:02:00:00:00:00:01->eth_src,",
        ARP,
        labels([0], bytes(2) + MACS + ARP),
    ),
}


@pytest.mark.parametrize("name", REWRITES)
def test_kernel_forwards_tags_and_labels(host, name):
    vlan_limit, flow, sent, expected = REWRITES[name]
    host.vsctl(f"set open_vswitch . other_config:vlan-limit={vlan_limit}")
    host.set_flows(f"{flow}output:2")
    assert host.by_kernel("p1", [MACS + sent]) == [[("p2", MACS + expected)]]
    assert not host.coverage("datapath_flow_refused")


def test_one_kernel_flow_drops_all_tags(host):
    host.set_flows("vlan_tci=0x1000/0x1000,actions=drop")
    host.exchange("p1", [MACS + tag(vid) + udp() for vid in range(1, 150)])
    assert host.counters().flows == 1


def test_kernel_flows_of_one_megaflow_leave_room_for_other_ports(host):
    host.vsctl("set open_vswitch . other_config:flow-limit=100")
    host.set_flows("in_port=1,actions=drop", "in_port=2,actions=3")
    # The kernel matches the type behind a second tag, which the switch does not read.
    host.exchange("p1", [MACS + TWO_TAGS + (0x9000 + number).to_bytes(2) + bytes(50) for number in range(150)])
    assert host.counters().flows == 80
    assert "slow_path:limit" in host.appctl("dpctl/dump-flows")
    assert re.search(r"flows: 1\n  masks: .* total:1 .*\n  kernel: flows=80 ", host.appctl("dpctl/show"))
    assert host.by_kernel("p2", [MACS + udp()]) == [[("p3", MACS + udp())]]


def test_traffic_in_the_slow_path_is_marked_and_counted(host):
    host.set_flows("arp,actions=set_field:2->arp_op,2", "ip,actions=2")
    before = host.coverage("upcall_slow_path")
    assert all(host.exchange("p1", [MACS + ARP, MACS + udp()] * 5))
    assert host.coverage("upcall_slow_path") - before == 5
    assert re.findall(r"eth_type\((\w+)\).*slow_path:(\w+)", host.appctl("dpctl/dump-flows")) == [("0x0806", "action")]


def test_truncated_label_stack_does_not_slow_whole_frames_down(host):
    host.set_flows("actions=2")
    whole = MACS + labels([77, 78], udp())
    assert host.exchange("p1", [whole[:18]]) == [[("p2", whole[:18])]]
    assert host.by_kernel("p1", [whole]) == [[("p2", whole)]]


def test_longest_reassembled_packet_passes_the_slow_path(host):
    host.set_flows("ip,actions=ct(table=1)", "table=1,actions=2")
    parts = frames.fragments(4, UDP, frames.transport(4, UDP, size=65480), 8000)
    sent = [MACS + part for part in parts]
    assert host.exchange("p1", sent)[-1] == sorted(("p2", frame) for frame in sent)


def test_dump_of_the_kernels_flows_agrees_with_open_vswitchs_tool(host):
    host.ofctl("add-meter", "meter=1,pktps,band=type=drop,rate=1000")
    host.set_flows(
        "udp,in_port=1,actions=meter:1,ct(commit,zone=4,table=1,nat(src=10.0.0.7-10.0.0.8:5-9,random),exec(set_field:3->ct_mark))",
        "table=1,udp,ct_state=+new,nw_dst=10.0.0.0/8,udp_dst=80,actions=dec_ttl,check_pkt_larger(99)->reg0[0],resubmit(,2)",
        "table=2,actions=set_field:6->tun_id,set_field:9->tun_metadata0,11",
        f"arp,dl_vlan=7,actions=clone({PUSH_LABEL},2),push_vlan:0x88a8,output(port=3,max_len=64)",
        "mpls,mpls_label=77,actions=pop_mpls:0x0800,2",
    )
    host.exchange("p1", [MACS + each for each in (udp(), tag(7) + ARP, labels([77], udp()), LLC)])
    host.exchange(WIRE, [frames.tunnelled("geneve", MACS + ARP, option=2)])
    ours = host.appctl("dpctl/dump-flows", "--kernel").splitlines()
    assert len(ours) == 7
    theirs = host.run("ovs-dpctl --names dump-flows").replace("in_port(0/0xffff0000),", "")
    assert sorted(ours) == sorted(theirs.splitlines())


def test_drops_of_a_device_are_in_its_ports_counters(host):
    host.vsctl("set interface p3 mtu_request=1500")
    with pytest.raises(OSError, match="No buffer space"):
        host.exchange("p3", [MACS + udp(size=2000)])
    assert re.search(r"rx pkts=0, bytes=0, drop=1,", host.ofctl("dump-ports", "3"))


def test_offloaded_flows_stay_until_the_tables_are_restored_and_other_filters_stay_longer(new_host):
    host = new_host
    host.vsctl("set open_vswitch . other_config:hw-offload=true")
    host.start(THEIRS)
    host.set_flows("actions=2")
    frame = MACS + udp()
    for port in ("p1", "p3"):
        host.exchange(port, [frame])
    host.stop()
    host.run("tc filter add dev p1 ingress pref 900 protocol arp flower action drop")
    host.vsctl("del-port p3", "set open_vswitch . other_config:hw-offload=false other_config:flow-restore-wait=true")

    host.start()
    host.set_flows("actions=drop")
    assert host.exchange("p1", [frame]) == [[("p2", frame)]]
    host.vsctl("remove open_vswitch . other_config flow-restore-wait")
    host.set_flows("actions=drop")
    assert host.exchange("p1", [frame]) == [[]]
    assert re.findall(r"pref (\d+) flower.* handle", host.run("tc filter show dev p1 ingress")) == ["900"]
    assert "cookie" in host.run("tc filter show dev p3 ingress")
    assert re.findall(r"(\w+) is no longer a port, but the flows", host.log()) == ["p3"]


def test_restart_loses_no_tagged_frame(host):
    flow = "actions=push_vlan:0x88a8,2"
    host.set_flows(flow)
    sent = [MACS + part for part in (udp(), tag(7) + udp(), tag(7) + LLC, labels([77], udp()))]
    expected = [[("p2", MACS + tag(0, ETH_QINQ) + frame[12:])] for frame in sent]
    assert host.by_kernel("p1", sent) == expected
    misses = host.counters().misses

    host.stop()
    assert host.exchange("p1", sent) == expected
    host.start()
    assert host.exchange("p1", sent) == expected
    host.set_flows(flow)
    assert host.exchange("p1", sent[:-1]) == expected[:-1]
    assert host.counters().misses == misses
    # This one misses once, because the kernel refuses the key that it reports for unmatched labels.
    assert host.exchange("p1", sent[-1:]) == expected[-1:]


@pytest.mark.parametrize("kind", [THEIRS, "module"])
def test_running_switch_survives_the_start_of_another(new_host, tmp_path, kind):
    new_host.start(kind)
    new_host.set_flows("actions=2")
    frame = MACS + udp()
    new_host.exchange("p1", [frame])
    with closing(Switch(new_host.namespace, tmp_path / "other", "module")) as other:
        other.new_database()
        other.vsctl("add-br br9")
        other.start()
        assert "the bridges of another switch" in other.appctl("dpif/show-provider")
        with new_host.paused():
            assert new_host.exchange("p1", [frame]) == [[("p2", frame)]]
        assert new_host.exchange("p3", [frame]) == [[("p2", frame)]]
