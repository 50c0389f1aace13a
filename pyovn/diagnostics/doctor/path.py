"""Finds the local faults that can change an answer of `pyovn why`."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from pyovn.core.value import replace
from pyovn.diagnostics.doctor.daemons import local_northd
from pyovn.diagnostics.doctor.node import Node
from pyovn.diagnostics.doctor.system import CannotCheck, Finding
from pyovn.diagnostics.why.result import Answer

CHECKS = ("switch", "ovn-controller", "identity", "tunnels", "uplinks", "flows", "VM devices", "conntrack", "MAC bindings")
"""The checks that `pyovn why` runs. It does not need the others, because it finds their faults in the databases."""
HIDDEN_CAUSES = ("switch", "ovn-controller", "identity", "MAC bindings")
"""The checks whose faults can be the real cause when `pyovn why` answers *no*."""
MISLEADING = ("switch", "identity")
"""The checks whose faults make the databases unreliable: the BFD sessions and port bindings there may not be the ones that forward packets.
"""


class LocalFault(NamedTuple):
    """A finding on this machine. `host` is empty if it concerns the central node."""

    host: str
    check: str
    finding: Finding


def local_faults(node: Node, *, as_host: bool) -> Iterator[LocalFault]:
    """The fault of an `ovn-northd` that should run on this machine and, with `as_host`, the faults of the host."""
    if node.expects_northd and (finding := local_northd(node)):
        yield LocalFault("", "", finding)
    if not as_host or not node.is_host:
        return
    # Import late: a central node does not need these modules, and loading them would delay every answer.
    from pyovn.diagnostics.doctor.report import BOTH, HOST, result_of

    with suppress(CannotCheck):
        for check in CHECKS:
            host = _host_name(node)
            yield from (LocalFault(host, check, finding) for finding in result_of(check, (HOST | BOTH)[check], node).findings)


def _host_name(node: Node) -> str:
    """The host's name in an answer. After a change of `system-id`, the ports are still on the old chassis."""
    from pyovn.diagnostics.doctor.tunnels import rivals

    row = next(iter(rivals(node)), None) or node.chassis
    return str(row["hostname"] or row["name"])


def with_faults(answer: Answer, faults: list[LocalFault]) -> Answer:
    """Add a note for each fault on the path. Any host fault turns a *yes* into *unknown*; a `MISLEADING` fault also turns a *no* into
    *unknown*.
    """
    possible = (fault for fault in faults if not fault.host or answer.reached or fault.check in HIDDEN_CAUSES)
    relevant = [fault for fault in possible if not fault.host or _is_on_path(answer, fault)]
    notes = (f"{f'on {host}, ' if host else ''}{finding.problem}: {finding.fix}" for host, _, finding in relevant)
    is_doubted = any(fault.host and (answer.reached or fault.check in MISLEADING) for fault in relevant)
    return replace(answer, notes=(*answer.notes, *notes), certain=answer.certain and not is_doubted)


def _is_on_path(answer: Answer, fault: LocalFault) -> bool:
    hops = [hop for hop in (*answer.way, *answer.back) if hop.host == fault.host]
    if fault.finding.port:
        return any(fault.finding.port in (hop.inport, hop.outport) for hop in (*answer.way, *answer.back))
    if fault.check == "uplinks":
        return any(hop.kind == "outside" for hop in hops)
    if fault.check == "tunnels":
        return bool(hops) and any(line.startswith("the tunnel ") for line in answer.depends)
    return bool(hops)
