"""The ovs-appctl commands of Open vSwitch for features that this implementation lacks.

Each fails with an explanation.
"""

from __future__ import annotations

from functools import partial

from pyovn.vswitch.commands.command import Command, CommandRefused
from pyovn.vswitch.switch import Switch

SENTENCES = {
    "the datapath has no bonds of its own: see bond/show": "dpif-netdev/bond-show",
    "CFM is not supported: see bfd/show": "cfm/show cfm/set-fault",
    "LLDP is not supported": "lldp/neighbor autoattach/status autoattach/show-isid autoattach/statistics",
    "DPDK is not supported, and there are no PMD threads: see dpctl/show": (
        "dpif-netdev/pmd-stats-show dpif-netdev/pmd-stats-clear dpif-netdev/pmd-perf-log-set "
        "dpif-netdev/pmd-rxq-rebalance"
    ),
    (
        "hardware offload is not supported: dpif/show-provider shows the datapath in use"
    ): "dpctl/offload-stats-show dpif/offload/show",
    ("datapaths and their ports follow the database: use ovs-vsctl"): (
        "dpctl/add-dp dpctl/del-dp dpctl/add-if dpctl/del-if dpctl/set-if"
    ),
    ("megaflows are made from the flow tables only: use ovs-ofctl"): (
        "dpctl/add-flow dpctl/mod-flow dpctl/add-flows dpctl/mod-flows"
    ),
    (
        "conntrack expectations cannot be listed: with the kernel module, use conntrack -L expect"
    ): "dpctl/dump-conntrack-exp",
    "megaflows always have UFIDs, and this cannot be changed": "upcall/enable-ufid upcall/disable-ufid",
    "the flow limit is a database setting: set other_config:flow-limit in Open_vSwitch": "upcall/set-flow-limit",
    ("the switch has no routing rules of its own: see ip-rule(8)"): (
        "ovs/route/rule/add ovs/route/rule/del ovs/route/rule/show"
    ),
    "the datapath has no cache of masks": "dpctl/cache-get-size dpctl/cache-set-size",
    "connections are not kept in buckets: see dpctl/ct-stats-show": "dpctl/ct-bkts",
}


def _refuse(sentence: str, switch: Switch, words: list[str], now: float) -> str:
    raise CommandRefused(sentence)


COMMANDS = tuple(
    Command(name, "(not supported)", 0, 99, partial(_refuse, sentence))
    for sentence, names in SENTENCES.items()
    for name in names.split()
)
