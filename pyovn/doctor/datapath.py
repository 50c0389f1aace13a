"""Checks of the datapath: full conntrack zones, and packets that the slow path loses."""

from __future__ import annotations

import re
from collections.abc import Iterator

from pyovn.doctor.node import Node
from pyovn.doctor.system import CannotCheck, Finding
from pyovn.why.words import set_port

NEARLY_FULL = 0.95
SAMPLE_S = 0.25
_NETFILTER = "/proc/sys/net/netfilter/nf_conntrack_"


def conntrack(node: Node) -> Iterator[Finding]:
    """No zone is at its limit, and neither is the whole table."""
    ask = node.system.ask
    lines = (line.rpartition(" ") for line in ask("ovn-controller", "ct-zone-list").splitlines())
    owners = {zone: owner for owner, _, zone in lines}
    for datapath in ask("ovs-vswitchd", "dpctl/dump-dps").split():
        limits = ask("ovs-vswitchd", "dpctl/ct-get-limits", datapath)
        if owners and not limits.startswith("default limit=0"):
            limits = ask("ovs-vswitchd", "dpctl/ct-get-limits", datapath, f"zone={','.join(owners)}")
        for zone, limit, count in re.findall(r"zone=(\d+),limit=([1-9]\d*),count=(\d+)", limits):
            if int(count) >= NEARLY_FULL * int(limit):
                owner, doubled = owners.get(zone, ""), 2 * int(limit)
                own = set_port(owner, "options:ct-zone-limit", str(doubled)) if owner in node.plugged else ""
                fix = own or f"ovs-appctl dpctl/ct-set-limits zone={zone},limit={doubled}"
                yield Finding(
                    f"the conntrack zone of {owner or zone} is full",
                    f"zone {zone} has {count} of {limit} connections",
                    fix,
                    owner if own else "",
                )
        yield from _whole_table(node, datapath)


def _whole_table(node: Node, datapath: str) -> Iterator[Finding]:
    try:
        count, limit = (int(node.system.ask("ovs-vswitchd", f"dpctl/ct-get-{word}", datapath)) for word in ("nconns", "maxconns"))
        fix = f"ovs-appctl dpctl/ct-set-maxconns {2 * limit}"
    except CannotCheck:
        # The kernel module uses Linux's table.
        count, limit = (int(node.system.read(_NETFILTER + word)) for word in ("count", "max"))
        fix = f"sysctl -w net.netfilter.nf_conntrack_max={2 * limit}"
    if limit and count >= NEARLY_FULL * limit:
        yield Finding("the conntrack table is full", f"it has {count} of {limit} connections", fix)


def slow_path(node: Node) -> Iterator[Finding]:
    """The count of lost packets does not rise."""

    def lost() -> int:
        return sum(map(int, re.findall(r"\blost:(\d+)", node.system.ask("ovs-vswitchd", "dpctl/show"))))

    before = lost()
    if before:
        node.system.sleep(SAMPLE_S)
    if before and (more := lost() - before) > 0:
        evidence = f"dpctl/show counted {more} more lost packets within {SAMPLE_S} s"
        yield Finding(
            "the slow path is overloaded and loses packets", evidence, "ovs-vsctl set Interface DEVICE ingress_policing_kpkts_rate=N"
        )
