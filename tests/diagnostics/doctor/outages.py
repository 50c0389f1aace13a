"""Causes typical outages on two real hosts, and checks that `pyovn doctor` reports them. `test_outages.py` runs it in
its own namespaces.

With PYOVN_DAEMONS=path, it uses the daemons on PATH instead of pyovn's. The arguments select outages by name.
"""

from __future__ import annotations

import json
import os
import re
import sys
import time
from functools import partial
from pathlib import Path
from typing import NamedTuple

from pyovn.lab import topology_file
from pyovn.lab.real.real_network import RealNetwork
from tests.diagnostics.fixes import filled
from tests.diagnostics.why.small_network import build

DOCTOR = f"{Path(sys.executable).parent}/pyovn doctor --json --timeout=20"
PATIENCE_S = 60
SETTING = "ovs-vsctl set open . external_ids:"
BINDING = "$(ovn-sbctl --bare --columns=_uuid find MAC_Binding ip={})"
WIRES = "the network between the hosts"
FIREWALL = (
    "nft 'add table bridge t; add chain bridge t c { type filter hook forward priority 0; }; "
    "add rule bridge t c udp dport 6081 drop'"
)


class Outage(NamedTuple):
    """An outage to cause and undo.

    `cause` and `undo` are commands to run on `host`; `FIX` in `undo` stands for the command that `pyovn doctor`
    suggests. `pyovn doctor` runs on the host `asked`, by default `host`, and its report must contain the text `fault`.
    """

    host: str
    cause: str
    fault: str
    undo: str = "FIX"
    asked: str = ""
    option: str = ""


OUTAGES = {
    "bridge mapping": Outage(
        "node1",
        "ovs-vsctl remove open . external_ids ovn-bridge-mappings",
        "has no bridge mapping for the physical network physnet1",
    ),
    "MTU": Outage("node2", "SET_MTU1500", "do not fit through the tunnels"),
    "ovn-controller killed": Outage(
        "node2",
        "kill -9 $(cat $OVN_RUNDIR/ovn-controller.pid)",
        "ovn-controller does not answer",
        "ovn-ctl start_controller",
    ),
    "system-id": Outage(
        "node1",
        f"{SETTING}system-id=renamed",
        "system-id changed",
        f"ovn-sbctl --if-exists chassis-del renamed; {SETTING}system-id=node1",
    ),
    "iface-id": Outage(
        "node2", "ovs-vsctl set Interface vm3 external_ids:iface-id=vm3x", "iface-id vm3x of vm3 names no logical port"
    ),
    "iface-id-ver": Outage("node1", "ovn-nbctl lsp-set-options vm1 iface-id-ver=2", "iface-id-ver of vm1"),
    "ovn-northd killed": Outage("node1", "kill -9 $(cat $OVN_RUNDIR/ovn-northd.pid)", "ovn-northd does not answer"),
    "stale next hop": Outage(
        "node1",
        f"""ovn-sbctl set MAC_Binding {BINDING.format("172.16.0.254")} 'mac="02:00:00:00:de:ad"'""",
        "for 172.16.0.254 is stale",
        option="--probe",
    ),
    "stale floating IP": Outage(
        "node1",
        # The address is another router's, because r1 never looks up its own. An announcement would correct the row.
        "ovn-nbctl --wait=hv lr-add r2 -- set Logical_Router r2 options:chassis=node1 options:disable_garp_rarp=true "
        "-- lrp-add r2 r2-outside 02:00:00:00:02:01 172.16.0.8/24 -- lr-nat-add r2 dnat_and_snat 172.16.0.9 10.0.9.2 "
        "-- lsp-add-router-port outside outside-r2 r2-outside "
        "-- set Logical_Switch_Port outside-r2 options:nat-addresses=router; "
        """ovn-sbctl create MAC_Binding logical_port=r1-outside ip=172.16.0.9 'mac="02:00:00:00:de:ad"' """
        "datapath=$(ovn-sbctl get Port_Binding r1-outside datapath)",
        "for 172.16.0.9 is stale",
        "FIX && ovn-nbctl lsp-del outside-r2 -- lr-del r2",
    ),
    "firewall": Outage(
        WIRES, FIREWALL, "a firewall drops UDP port 6081", "nft delete table bridge t", "node1", "--probe"
    ),
    "tunnel address": Outage(
        "node2",
        f"{SETTING}ovn-encap-ip=192.168.0.77",
        "is not an address of this host",
        f"{SETTING}ovn-encap-ip=192.168.0.2",
    ),
    "full zone": Outage(
        "node1",
        "ovn-nbctl --wait=hv acl-add web from-lport 1 ip allow-related -- set Logical_Switch_Port vm1 "
        "options:ct-zone-limit=2; sleep 1; for _ in 1 2 3; do ip netns exec vm1 ping -c 1 -W 1 10.0.1.3; done; true",
        "conntrack zone of vm1 is full",
        "ovn-nbctl acl-del web -- remove Logical_Switch_Port vm1 options ct-zone-limit",
    ),
    "uplink": Outage("node1", "ovs-vsctl del-port br-ex eth1", "br-ex has no uplink", "ovs-vsctl add-port br-ex eth1"),
    "VM device": Outage("node2", "ip link set tap4 down", "the device tap4 of vm4 is down"),
    "MAC address": Outage(
        "node2",
        "ip netns add vm4 && ip link set guest4 netns vm4 && ip -n vm4 link set guest4 address 02:00:00:00:01:77 up && "
        "ip -n vm4 address add 10.0.1.4/24 dev guest4",
        "but its VM has 02:00:00:00:01:77",
        "ip -n vm4 link add br0 address 02:00:00:00:01:04 up type bridge && ip -n vm4 link set guest4 master br0",
    ),
    "closed listener": Outage(
        "node1",
        "ovn-sbctl set-connection ptcp:6642:192.168.0.77",
        "does not listen at ptcp:6642:192.168.0.77",
        "ovn-sbctl set-connection ptcp:6642",
    ),
    "switch killed": Outage("node2", "kill -9 $(cat $OVS_RUNDIR/ovs-vswitchd.pid)", "ovs-vswitchd does not answer", ""),
}


def faults(net, host, option, wanted):
    """Run the doctor until `wanted(faults, exit_status)` holds, and return these faults. Fails after `PATIENCE_S`."""
    end = time.monotonic() + PATIENCE_S
    while True:
        outcome = net.sh(host, f"{DOCTOR} {option}")
        assert not outcome.err, outcome
        checks = json.loads(outcome.out)["checks"]
        found = [fault for check in checks for fault in check["faults"]]
        if wanted(found, outcome.status):
            return found
        assert time.monotonic() < end, [check for check in checks if check["status"] != "passed"]


def assert_healthy(net, host, option=""):
    faults(net, host, option, lambda found, status: not found and not status)


def assert_nothing_is_blamed_from_containers(net):
    """A container sees no daemons' processes.

    With a network namespace of its own, it cannot check the host's devices.
    """
    for namespaces, status in (("--pid --fork --mount-proc", 0), ("--net", 2)):
        outcome = net.sh("node1", f"unshare {namespaces} {DOCTOR}")
        assert outcome.status == status and ("another network namespace" in outcome.out) == bool(status), outcome


def with_mtu(net, text):
    """Replace `SET_MTUn` with the commands that set the MTU of the underlay.

    Its bridge, if any, gets an `mtu_request`.
    """
    bridge = r" && ovs-vsctl set interface br-phy mtu_request=\1" if net.bridge_settings else ""
    return re.sub(r"SET_MTU(\d+)", rf"ip link set ens3 mtu \1{bridge}", text)


def cause(net, outage):
    """Cause an outage, and assert that the doctor reports it and that the host is healthy again after the undo."""
    run = net._wiring if outage.host == WIRES else partial(net.must, outage.host)
    run(with_mtu(net, outage.cause))
    host = outage.asked or outage.host
    found = faults(
        net,
        host,
        outage.option,
        lambda found, status: status == 1 and any(outage.fault in each["problem"] for each in found),
    )
    fix = next(each["fix"] for each in found if outage.fault in each["problem"])
    if outage.undo:
        run(outage.undo.replace("FIX", filled(fix)))
        assert_healthy(net, host, outage.option)


def main(names):
    net = RealNetwork(uses_own=os.environ.get("PYOVN_DAEMONS") != "path")
    failures = 0
    topology_file.build(topology_file.read("hosts = 2"), net)
    build(net)
    net.must("node1", "ovn-nbctl lsp-add web vm4 -- lsp-set-addresses vm4 '02:00:00:00:01:04 10.0.1.4'")
    net.must("node2", "ip link add tap4 up type veth peer name guest4 && ip link set guest4 up")
    net.must("node2", "ovs-vsctl add-port br-int tap4 -- set interface tap4 external_ids:iface-id=vm4")
    for host in net.hosts():
        net.must(host, with_mtu(net, "SET_MTU9000"))
    for host in net.hosts():
        assert_healthy(net, host, "--probe")
    assert_nothing_is_blamed_from_containers(net)
    if os.environ.get("PYOVN_DAEMONS") != "path":
        cause(
            net,
            Outage(
                "node2", "ovs-ofctl mod-flows br-int table=0,in_port=vm3,actions=drop", "br-int has 1 modified flow"
            ),
        )
    for name in names or OUTAGES:
        try:
            cause(net, OUTAGES[name])
            print(f"ok: {name}", flush=True)
        except AssertionError as error:
            failures += 1
            print(f"failed: {name}: {error}", flush=True)
    return failures


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
