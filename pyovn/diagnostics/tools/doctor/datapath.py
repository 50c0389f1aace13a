"""Checks of the datapath: full conntrack zones, packets that the slow path loses, and ports without the guard."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import Blank, Fix, command, nbctl
from pyovn.core.listing import some_of
from pyovn.diagnostics.model.network.view import datapath_of
from pyovn.diagnostics.model.network.words import set_port
from pyovn.diagnostics.tools.doctor.findings import (
    host_fault,
    host_note,
)
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import DatapathIds

NEARLY_FULL = 0.95
SAMPLE_S = 0.25
_NETFILTER = "/proc/sys/net/netfilter/nf_conntrack_"


class Zone(NamedTuple):
    """A conntrack zone that has a limit."""

    number: str
    owner: str
    """The logical port or router to which ovn-controller has assigned the zone, if any."""
    connections: int
    limit: int


class Table(NamedTuple):
    """A datapath's connection table."""

    connections: int
    limit: int
    enlargement: Fix
    """The command that doubles the limit."""


def limited_zones(node: Node, datapath: str) -> list[Zone]:
    """The conntrack zones that have their own limit.

    If there is a default limit, all zones that ovn-controller has assigned.
    """
    ask = node.system.ask
    lines = (line.rpartition(" ") for line in ask("ovn-controller", "ct-zone-list").splitlines())
    owners = {zone: owner for owner, _, zone in lines}
    limits = ask("ovs-vswitchd", "dpctl/ct-get-limits", datapath)
    if owners and not limits.startswith("default limit=0"):
        limits = ask("ovs-vswitchd", "dpctl/ct-get-limits", datapath, f"zone={','.join(owners)}")
    found = re.findall(r"zone=(\d+),limit=([1-9]\d*),count=(\d+)", limits)
    return [Zone(zone, owners.get(zone, ""), int(count), int(limit)) for zone, limit, count in found]


def connection_table(node: Node, datapath: str) -> Table:
    """The datapath's conntrack table. For the kernel module, that is Linux's table."""
    try:
        count, limit = (
            int(node.system.ask("ovs-vswitchd", f"dpctl/ct-get-{word}", datapath)) for word in ("nconns", "maxconns")
        )
        return Table(count, limit, command("ovs-appctl", "dpctl/ct-set-maxconns", 2 * limit))
    except CannotCheck:
        # Raise `CannotCheck` if ovs-vswitchd does not answer at all. If it only refuses these commands, read the
        # kernel's counters.
        _ = node.switch_version
        count, limit = (int(node.system.read(_NETFILTER + word)) for word in ("count", "max"))
        return Table(count, limit, command("sysctl", "-w", f"net.netfilter.nf_conntrack_max={2 * limit}"))


def conntrack(node: Node) -> Iterator[Fault]:
    """Check that no conntrack zone is near its limit, and that the conntrack table is not nearly full."""
    for datapath in node.system.ask("ovs-vswitchd", "dpctl/dump-dps").split():
        for zone in limited_zones(node, datapath):
            if zone.connections >= NEARLY_FULL * zone.limit:
                yield _full_zone(node, datapath, zone)
        count, limit, enlargement = connection_table(node, datapath)
        if limit and count >= NEARLY_FULL * limit:
            yield host_fault("the conntrack table is full", f"it has {count} of {limit} connections", enlargement)


def _full_zone(node: Node, datapath: str, zone: Zone) -> Fault:
    """The finding for a zone.

    Its limit is raised in the northbound database for a VM, and for a router that has its limit there.
    """
    number, owner, count, limit = zone
    problem = f"the conntrack zone of {owner or number} is full"
    evidence = f"zone {number} has {count} of {limit} connections"
    with suppress(CannotCheck):
        if owner in node.plugged or any(row.logical_port == owner and not row.type for row in node.bound_ports):
            return host_fault(problem, evidence, set_port(owner, "options:ct-zone-limit", str(2 * limit)), owner)
        for row in node.rows(sb.DatapathBinding, "tunnel_key external_ids"):
            router = datapath_of(row)
            is_limited = DatapathIds.ct_zone_limit in row.external_ids
            if router.is_router and is_limited and owner in (f"{router.name}_snat", f"{router.name}_dnat"):
                return host_fault(
                    problem, evidence, nbctl("set", "Logical_Router", router.name, f"options:ct-zone-limit={2 * limit}")
                )
    stored = f"ovs-vsctl set-zone-limit {datapath.partition('@')[0]} {number} {2 * limit}"
    advice = f"or, if the database has limits: {stored}"
    fix = command("ovs-appctl", "dpctl/ct-set-limits", f"zone={number},limit={2 * limit}", advice=advice)
    return host_fault(problem, evidence, fix)


def unguarded_ports(node: Node) -> dict[str, str]:
    """The reason for each port of the kernel module that lacks the guard, by name. Upstream's switch lists none."""
    lines = (line.partition(": ") for line in node.reply("ovs-vswitchd", "dpif/show-unguarded").splitlines())
    return {name: reason for name, _, reason in lines}


def offload_guard(node: Node) -> Iterator[Fault]:
    """Check that each port of the kernel module has the guard, without which a guest's offloads can pass ACLs."""
    # Raise `CannotCheck` if ovs-vswitchd does not answer.
    _ = node.switch_version
    by_reason: dict[str, list[str]] = {}
    for name, reason in unguarded_ports(node).items():
        by_reason.setdefault(reason, []).append(name)
    for reason, names in by_reason.items():
        problem = f"a guest on {some_of(names)} can pass ACLs and port security with crafted offloads"
        if "tc filter" in reason:
            fix = command(
                "tc", "filter", "show", "dev", names[0], "ingress", advice="give that filter another priority"
            )
        else:
            advice = "the log has the details; the guard needs Linux 6.1 or later, and CAP_SYS_ADMIN"
            fix = command("ovs-appctl", "dpif/show-unguarded", advice=advice)
        yield host_fault(problem, reason, fix)


def slow_path(node: Node) -> Iterator[Fault]:
    """Check that the count of packets lost in the slow path does not rise.

    Upstream's userspace datapath is left out. It has no queue that could overflow, and counts packets for
    ovn-controller as lost.
    """
    is_upstream = "pyovn" not in node.switch_version
    if not is_upstream and node.reply("ovs-vswitchd", "upcall/show-compiled") == "false":
        problem = "ovs-vswitchd runs without its compiled modules, so each datapath miss costs several times as much"
        yield host_note(
            problem,
            "ovs-appctl upcall/show-compiled prints false",
            command("PYOVN_COMPILED=1", "pipx", "install", "--force", Blank("SOURCE")),
        )

    def lost() -> int:
        output = node.system.ask("ovs-vswitchd", "dpctl/show")
        total = 0
        # Each datapath's section begins with a line such as `system@ovs-system:`.
        for section in re.split(r"^(?=\w+@)", output, flags=re.MULTILINE):
            if not (is_upstream and section.startswith("netdev@")):
                total += sum(map(int, re.findall(r"\blost:(\d+)", section)))
        return total

    before = lost()
    if before:
        node.system.sleep(SAMPLE_S)
    if before and (more := lost() - before) > 0:
        evidence = f"dpctl/show counted {more} more lost packets within {SAMPLE_S} s"
        yield host_fault(
            "the slow path is overloaded and loses packets",
            evidence,
            command("ovs-vsctl", "set", "Interface", Blank("DEVICE"), "ingress_policing_kpkts_rate=" + Blank("N")),
        )
