"""The prompt's `pingall`: a table of the VMs that reach each other.

It never succeeds without having tested a pair, and it names each VM that it leaves out.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import permutations

from pyovn.core.listing import some_of
from pyovn.core.mistake import Mistake
from pyovn.lab.cloud import Cloud
from pyovn.lab.network import Network
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.vm import Pinged, Vm

MAX_REASONS = 5
MAX_STARTED = 50
"""The most VMs of a cloud's copy that start without being named. They make 2,450 pairs."""

Pings = dict[tuple[Vm, Vm], Pinged]
"""The result for each source and target."""
LeftOut = dict[str, list[str]]
"""The names of the VMs that are not tested, by the reason."""


def ping_table(cloud: Cloud, names: Sequence[str]) -> Outcome:
    """Ping each of the named VMs from each other one. Without names, all VMs take part."""
    cloud.catch_up()
    left_out: LeftOut = {}
    chosen = [cloud.find(name) for name in names] or _all_vms(cloud, left_out)
    vms = []
    for vm in {vm.name: vm for vm in chosen}.values():
        if vm.address:
            vms.append(vm)
        else:
            left_out.setdefault("without an address", []).append(vm.name)
    omissions = [f"left out, {reason}: {some_of(omitted)}" for reason, omitted in left_out.items()]
    if len(vms) < 2:
        raise Mistake("; ".join(["pingall needs two VMs with addresses", *omissions]))

    cloud.catch_up()
    pings = {(source, target): _ping(cloud, source, target) for source, target in permutations(vms, 2)}
    answered = sum(map(bool, pings.values()))
    total = f"{answered} of {len(pings)} pairs reach each other"
    lines = [*_table(vms, pings), *_reasons(pings), *omissions, total]
    return Outcome("".join(f"{line}\n" for line in lines), status=int(answered < len(pings)))


def _all_vms(cloud: Cloud, left_out: LeftOut) -> list[Vm]:
    """The VMs that the user has not stopped. Those of a copy start now. Adds the others to `left_out`."""
    vms = []
    for vm in cloud.vms.values():
        if vm.is_running:
            vms.append(vm)
        else:
            left_out.setdefault("stopped", []).append(vm.name)

    if unbound := cloud.unbound_vms():
        left_out["without a bound port"] = unbound
    dormant = [name for name, _, _ in cloud.dormant_vms()]
    if len(dormant) > MAX_STARTED:
        left_out[f"because more than {MAX_STARTED} VMs start only if you name them"] = dormant
        return vms
    for name in dormant:
        vms.append(cloud.find(name))
    return vms


def _ping(cloud: Cloud, source: Vm, target: Vm) -> Pinged:
    """Ping a VM. Tenants may use the same addresses, so a reply counts only if the request has reached this very VM."""
    for vm in (source, target):
        is_waiting_for_host = vm.name not in cloud.vms and vm.host in cloud.stopped
        if is_waiting_for_host:
            return Pinged(0, 0, f"host {vm.host} is off", "")
    if not isinstance(cloud, Network) or not target.is_running:
        return source.ping(target, sync=False)
    with target.capture("icmp4.type == 8 || icmp6.type == 128") as requests:
        pinged = source.ping(target, sync=False)
    if pinged and not requests:
        return Pinged(pinged.sent, 0, f"another machine answers at {target.address}", pinged.text)
    return pinged


def _table(vms: Sequence[Vm], pings: Pings) -> Iterator[str]:
    """A line for each source, with a column for each target."""
    cells = {pair: "yes" if ping else "no" for pair, ping in pings.items()}
    rows = [["", *(vm.name for vm in vms)]]
    for source in vms:
        rows.append([source.name, *(cells.get((source, target), ".") for target in vms)])
    width = max(len(cell) for row in rows for cell in row)
    for row in rows:
        yield "  ".join(cell.ljust(width) for cell in row).rstrip()


def _reasons(pings: Pings) -> list[str]:
    """The first different reasons for failures, each with its first pair."""
    reasons: dict[str, str] = {}
    for (source, target), ping in pings.items():
        if not ping:
            reasons.setdefault(ping.why, f"{source.name} to {target.name}: {ping.why}")
    return list(reasons.values())[:MAX_REASONS]
