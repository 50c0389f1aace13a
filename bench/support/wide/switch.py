"""The switch's OpenFlow requests and its command lines, with flows like those of Neutron's firewall."""

from __future__ import annotations

import re
import socket
from collections.abc import Iterator
from contextlib import contextmanager

from pyovn.openflow.action import Actions, Output
from pyovn.openflow.message import BarrierRequest, Hello, PacketOut, SetConfig
from pyovn.openflow.message_codec import encode
from pyovn.openflow.ports import CONTROLLER
from pyovn.openflow.versions import OF13
from support.wide.replies import udp
from support.wide.shapes import Shape, mac
from support.wide.site import AT_ONCE, COMMAND, PATIENCE_S, Group, Site

SWITCH = "ovs-vswitchd"
OFCTL = "ovs-ofctl -O OpenFlow14"
PACKET_IN = 10
BARRIER_REPLY = 21
FIREWALL = (
    "table=20,priority=2,dl_vlan={vlan},dl_dst={mac},actions=pop_vlan,output:2",
    "table=21,priority=1,arp,dl_vlan={vlan},arp_tpa={ip},actions=move:eth_src->eth_dst,set_field:{mac}->eth_src,in_port",
    "table=71,priority=65,ip,reg5={port},dl_src={mac},nw_src={ip},actions=ct(table=72,zone=reg6[0..15])",
    "table=82,priority=77,ct_state=+new-est,tcp,reg5={port},nw_src={ip},tp_dst={l4},actions=ct(commit),resubmit(,92)",
    "table=60,priority=90,dl_vlan={vlan},dl_dst={mac},actions=load:{port}->reg5,load:{vlan}->reg6,resubmit(,81)",
)


def set_up(site: Site, shape: Shape) -> None:
    site.start_switch()
    ports = " ".join(f"-- add-port br0 p{n} -- set Interface p{n} ofport_request={n}" for n in (1, 2))
    site.run(f"ovs-vsctl add-br br0 -- set Bridge br0 fail_mode=secure {ports}")
    site.run("ovs-vsctl set Open_vSwitch . other_config:max-idle=600000")


GROUP = Group("switch", set_up)


def firewall(shape: Shape, count: int) -> Iterator[str]:
    for n in range(count):
        vm, kind = divmod(n, len(FIREWALL))
        words = {"vlan": 1 + vm % 7, "port": 1 + vm % shape.ports_a_switch, "l4": shape.first_port + vm % 50}
        yield f"cookie={vm}," + FIREWALL[kind].format(mac=mac(vm), ip=shape.scattered(vm, 11), **words)


def ofctl(site: Site, title: str, words: str) -> None:
    """Time a command. The switch must then have the same number of flows in both implementations."""
    with site.timed(title, COMMAND, SWITCH) as step:
        site.run(f"{OFCTL} {words}")
    step.outcome = re.findall(r"flow_count=(\d+)", site.run(f"{OFCTL} dump-aggregate br0"))


@GROUP.case("10 * size flows")
def flows(site: Site, shape: Shape) -> None:
    site.write("flows", firewall(shape, 10 * shape.size))
    ofctl(site, "bundle", "--bundle add-flows br0 flows")
    ofctl(site, "dump-flows", "dump-flows br0")
    ofctl(site, "dump-aggregate", "dump-aggregate br0")
    ofctl(site, "diff-flows", "diff-flows br0 flows")
    ofctl(site, "replace-flows", "replace-flows br0 flows")
    vms = shape.random().sample(range(2 * shape.size), 100)
    site.write("changes", [f"modify table=20,dl_dst={mac(vm)},actions=drop" for vm in vms])
    ofctl(site, "100 loose modifications", "--bundle add-flows br0 changes")
    site.write("changes", [f"delete table=20,dl_vlan={1 + vm % 7},dl_dst={mac(vm)}" for vm in vms])
    ofctl(site, "100 loose deletions", "--bundle add-flows br0 changes")
    ofctl(site, "del-flows", "del-flows br0")


@GROUP.case("size flows, one by one")
def single_flows(site: Site, shape: Shape) -> None:
    site.write("flows", firewall(shape, shape.size))
    ofctl(site, "", "add-flows br0 flows")
    site.run(f"{OFCTL} del-flows br0")


@GROUP.case("size groups")
def groups(site: Site, shape: Shape) -> None:
    def group(number: int) -> str:
        backends = [shape.scattered(number * shape.backends + n, 11) for n in range(shape.backends)]
        buckets = [f"bucket=weight:100,actions=ct(commit,table=9,nat(dst={backend}:80))" for backend in backends]
        return ",".join([f"group_id={number + 1}", "type=select", *buckets])

    site.write("groups", map(group, range(shape.size)))
    for words in ("add-groups br0 groups", "dump-groups br0", "dump-group-stats br0", "del-groups br0"):
        ofctl(site, words.split()[0], words)


@GROUP.case("size/10 ports")
def ports(site: Site, shape: Shape) -> None:
    names = [f"q{n}" for n in range(shape.tenth)]
    lines = {
        "add-port": "ovs-vsctl" + "".join(f" -- add-port br0 {name}" for name in names),
        "list Interface": "ovs-vsctl list Interface",
        "ovs-ofctl show": f"{OFCTL} show br0",
        "dump-ports": f"{OFCTL} dump-ports br0",
        "del-port": "ovs-vsctl" + "".join(f" -- del-port {name}" for name in names),
    }
    for title, line in lines.items():
        with site.timed(title, COMMAND, SWITCH, "conf"):
            site.run(line)


@contextmanager
def controller(site: Site) -> Iterator[socket.socket]:
    """An OpenFlow session that receives packet-ins."""
    with socket.socket(socket.AF_UNIX) as session:
        session.settimeout(PATIENCE_S)
        session.connect(f"{site.folder}/br0.mgmt")
        session.sendall(encode(Hello((OF13,)), OF13, 0) + encode(SetConfig(miss_send_len=0xFFFF), OF13, 0))
        yield session


def packet_outs(title: str, actions: Actions) -> None:
    @GROUP.case(f"size {title}")
    def case(site: Site, shape: Shape) -> None:
        frames = [udp("10.0.0.1", shape.scattered(n, 11), (1, 2)) for n in range(shape.size)]
        messages = [encode(PacketOut(frame, actions), OF13, 1) for frame in frames]
        kinds: list[int] = []
        with controller(site) as session, session.makefile("rb") as answers, site.timed("", SWITCH) as step:
            for first in range(0, len(messages), AT_ONCE):
                session.sendall(b"".join(messages[first : first + AT_ONCE]) + encode(BarrierRequest(), OF13, 2))
                while True:
                    head = answers.read(8)
                    answers.read(int.from_bytes(head[2:4]) - 8)
                    kinds.append(head[1])
                    if head[1] == BARRIER_REPLY:
                        break
            # A packet-in may follow the reply to its barrier.
            step.outcome = kinds.count(PACKET_IN) > len(messages) // 2


packet_outs("packet-outs", (Output(2),))
packet_outs("packet-outs that return as packet-ins", (Output(CONTROLLER, 0xFFFF),))


@GROUP.case("10 * size megaflows")
def megaflows(site: Site, shape: Shape) -> None:
    site.run(f"{OFCTL} add-flow br0 ip,actions=move:ip_dst->reg0,output:2")
    frames = [udp("10.0.0.1", shape.scattered(n, 11), (1, 2)).hex() for n in range(10 * shape.size)]
    site.appctl("revalidator/purge")
    with site.timed("install", SWITCH) as install:
        site.receive("p1", frames)
    with site.timed("dump", SWITCH) as dump:
        count = site.appctl("dpctl/dump-flows").count("actions:2")
    with site.timed("delete their flow", SWITCH) as deletion:
        site.run(f"{OFCTL} del-flows br0")
        site.appctl("revalidator/wait")
    install.outcome = dump.outcome = deletion.outcome = count
    site.appctl("revalidator/purge")
