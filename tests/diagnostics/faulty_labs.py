"""Labs with a fault of the catalogue, and what the tools say about them."""

import json

from tests.diagnostics.why.small_network import in_lab

SET = "ovs-vsctl set Open_vSwitch . external_ids:"
MIGRATION = (
    "lsp-set-options vm3 requested-chassis=node2\n"
    "node1# ovs-vsctl add-port br-int target -- set Interface target type=internal external_ids:iface-id=vm3"
)


def lab_with(commands):
    lab = in_lab()
    for line in commands.splitlines():
        host, is_on_host, command = line.partition("# ")
        lab.must(*(host, command) if is_on_host else ("node1", f"ovn-nbctl --wait=hv {line}"))
        lab.wait(1)
    return lab


def faults(lab, host):
    return [
        fault for check in json.loads(lab.sh(host, "pyovn doctor --json").out)["checks"] for fault in check["faults"]
    ]


def problems(lab):
    return json.loads(lab.must("node1", "ovn-nbctl --json problems"))["problems"]


def pings(lab, address):
    return lab.sh("node1", f"ip netns exec vm1 ping -c 2 -W 1 {address}").status == 0


EMPTY_GROUP = (
    "pg-add guests vm1 -- pg-add nobody -- acl-add web from-lport 9 '(inport == @guests "
    "|| inport == @nobody) && icmp' drop"
)
TRAPS = (
    "set Logical_Switch_Port outside-r1 options:arp_proxy=192.0.2.0/24 -- lr-nat-add r1 dnat_and_snat 10.0.2.2 10.0.2.2"
)


def why(lab, question):
    return json.loads(lab.sh("node1", f"pyovn why --json --no-preview {question}").out)
