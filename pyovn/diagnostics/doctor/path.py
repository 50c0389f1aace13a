"""The faults of this machine that bear on an answer of `pyovn why`."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from pyovn.core.value import replace
from pyovn.diagnostics.doctor.daemons import local_northd
from pyovn.diagnostics.doctor.node import Node
from pyovn.diagnostics.doctor.report import BOTH, HOST, result_of
from pyovn.diagnostics.doctor.system import CannotCheck, Finding
from pyovn.diagnostics.why.result import Answer

CHECKS = ("switch", "ovn-controller", "tunnels", "uplinks", "VM devices", "conntrack", "MAC bindings")
"""The other checks find faults that `pyovn why` sees in the databases."""


class LocalFault(NamedTuple):
    """A fault of a host, or with an empty `host` of the central node."""

    host: str
    check: str
    finding: Finding


def local_faults(node: Node, *, as_host: bool) -> Iterator[LocalFault]:
    """Whether `ovn-northd` runs beside the northbound database, and with `as_host` the faults of the host."""
    if node.has_northbound_server and (finding := local_northd(node)):
        yield LocalFault("", "", finding)
    with suppress(CannotCheck):
        for check in CHECKS if as_host and node.is_host else ():
            host = node.chassis["hostname"] or node.chassis["name"]
            yield from (LocalFault(host, check, finding) for finding in result_of(check, (HOST | BOTH)[check], node).findings)


def with_faults(answer: Answer, faults: list[LocalFault]) -> Answer:
    """The answer with a note for each fault on its path. A fault of a host turns a *yes* into *unknown*."""
    relevant = [fault for fault in faults if not fault.host or (answer.reached and _is_on_path(answer, fault))]
    notes = (f"{f'on {host}, ' if host else ''}{finding.problem}: {finding.fix}" for host, _, finding in relevant)
    is_doubted = answer.reached and any(fault.host for fault in relevant)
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
