"""Adds the faults of this machine to an answer of `pyovn why`.

It runs those checks of `report.py` that have `in_why`, and keeps the faults that are on the packet's path. For example,
if the uplink of n1 is down, `why vm1 internet` on n1 begins with that, while `why vm1 vm2` is still a *yes*.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import suppress
from typing import NamedTuple

from pyovn.catalogue.fault import Fate, Fault, Row
from pyovn.catalogue.fix import labelled
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.result import Answer, Hop, notes_besides
from pyovn.diagnostics.engine.explain.verdict import judged
from pyovn.diagnostics.tools.doctor.daemons import local_northd
from pyovn.diagnostics.tools.doctor.findings import is_symptom
from pyovn.diagnostics.tools.doctor.in_why import InWhy, Link
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.services import with_own_service
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.schemas import sb
from pyovn.schemas.vswitch_settings import HostIds


class LocalFault(NamedTuple):
    """A finding on this machine. `host` is empty if it concerns the central node."""

    host: str
    check: InWhy
    finding: Fault
    subports: Collection[str] = ()
    """The logical ports that use the device of the finding's port, and so share its fault."""
    peer: str = ""
    """The host at the other end, if the finding concerns one tunnel."""
    plugged: Collection[str] = ()
    """The names of the host's VM interfaces and of their logical ports. A path does not show the host of an
    unbound port.
    """


def local_faults(node: Node, *, as_host: bool) -> Iterator[LocalFault]:
    """The fault of `ovn-northd` if it should run here, and with `as_host` the faults of the host."""
    with suppress(CannotCheck):
        if node.expects_northd and (finding := local_northd(node)):
            yield LocalFault("", InWhy(), with_own_service(node, finding))
    if as_host and node.is_host:
        yield from _host_faults(node)


def _host_faults(node: Node) -> list[LocalFault]:
    # Import late: a central node does not need these modules, and loading them would delay every answer.
    from pyovn.diagnostics.tools.doctor.report import findings_for_why, has_wrong_endpoint

    faults = list[LocalFault]()
    with suppress(CannotCheck):
        host = _host_name(node, has_wrong_endpoint=has_wrong_endpoint(node))
        plugged = {*node.plugged, *(row.name for row in node.plugged.values())}
        for check, finding in findings_for_why(node):
            faults.append(LocalFault(host, check, finding, peer=_host_with(node, finding.peer), plugged=plugged))

        subports = _subports(node, {fault.finding.port for fault in faults if fault.finding.port})
        for position, fault in enumerate(faults):
            if fault.check.reaches_subports:
                faults[position] = fault._replace(subports=subports.get(fault.finding.port, ()))
    return faults


def _host_with(node: Node, endpoint: str) -> str:
    """The name of the host with a tunnel endpoint; empty if that is not known."""
    if endpoint:
        with suppress(CannotCheck):
            return next((host.title for host in node.all_chassis if endpoint in host.ips), "")
    return ""


def _subports(node: Node, parents: Collection[str]) -> dict[str, list[str]]:
    """The nested ports and virtual ports of each VM."""
    found: dict[str, list[str]] = {}
    for column in ("parent_port", "virtual_parent"):
        for row in node.rows(sb.PortBinding, f"logical_port {column}", column, parents):
            found.setdefault(getattr(row, column), []).append(row.logical_port)
    return found


def _host_name(node: Node, *, has_wrong_endpoint: bool) -> str:
    """The name by which `pyovn why` refers to this host.

    After a change of `system-id`, this is taken from the old Chassis row, which still has the ports.
    """
    from pyovn.diagnostics.tools.doctor.tunnels import rivals

    others = rivals(node)
    if others and not has_wrong_endpoint:
        return others[0].title
    if node.is_unregistered:
        return HostIds.hostname(node.settings) or HostIds.system_id(node.settings)
    return node.chassis.title


def with_faults(answer: Answer, faults: list[LocalFault]) -> Answer:
    """Add each local fault on the packet's path to an answer of `pyovn why`. A cause takes the first line.

    Any host fault turns a *yes* into *unknown*. A fault of a check that `misleads` also turns a *no* into *unknown*.
    """
    # Without ovn-northd, the hosts still forward as the southbound database says.
    of_northd = [f"{fault.finding.sentence}: {labelled(fault.finding.fix)}" for fault in faults if not fault.host]
    answer = replace(answer, notes=(*answer.notes, *of_northd))

    relevant = _relevant(answer, [fault for fault in faults if fault.host])
    evidence = list(_as_evidence(relevant))
    if relevant and (answer.reached or _is_tunnel_down(answer) or _is_unclaimed(answer, relevant[0])):
        return _with_cause(answer, relevant[0], evidence)
    return judged(answer, evidence)


def _relevant(answer: Answer, faults: list[LocalFault]) -> list[LocalFault]:
    """The faults of the host that concern an answer. Causes come before symptoms."""
    relevant = [fault for fault in faults if (answer.reached or fault.check.explains_no) and _is_on_path(answer, fault)]
    others = [fault for fault in faults if fault not in relevant]
    relevant += [fault for fault in others if _breaks_tunnel(answer, fault) or _is_unclaimed(answer, fault)]
    return sorted(relevant, key=lambda fault: is_symptom(fault.finding))


def _with_cause(answer: Answer, cause: LocalFault, evidence: list[Fault]) -> Answer:
    """The answer if the databases show at most that this host is silent, and its own checks show why.

    The first of the `evidence` is that of the `cause`.
    """
    sentence = f"on {cause.host}, {cause.finding.sentence}"
    reason = replace(cause.finding, sentence=sentence, row=Row("Chassis", cause.host, ""))
    answer = judged(answer, [replace(evidence[0], sentence=sentence), *evidence[1:]])
    if not answer.reached:
        notes = answer.notes if reason.repeats(answer.reason) else (f"as a result, {answer.sentence}", *answer.notes)
        answer = replace(answer, sentence=sentence, notes=notes_besides(reason, notes))
    return replace(answer, reason=reason, row=reason.row, remedy=reason.remedy, leads=None, passes="")


def _is_tunnel_down(answer: Answer) -> bool:
    """Whether an answer blames a host's tunnels, without knowing a setting that is wrong."""
    is_known = any(each.program == "ovs-vsctl" for each in answer.remedy)
    return answer.row is not None and (answer.row.table, answer.row.column) == ("Chassis", "encaps") and not is_known


def _is_unclaimed(answer: Answer, fault: LocalFault) -> bool:
    """Whether an answer blames a port that this host has plugged, and has not bound because of a fault of the whole
    host.
    """
    row = answer.row
    is_unbound = row is not None and row.column in ("up", "options", "external_ids") and row.name in fault.plugged
    return is_unbound and fault.check.explains_no and not fault.finding.port


def _breaks_tunnel(answer: Answer, fault: LocalFault) -> bool:
    """Whether a fault of this host's tunnel endpoint explains an answer about a tunnel that is down."""
    is_own = Link.TUNNEL in fault.check.links and not fault.peer
    return is_own and _is_tunnel_down(answer) and any(hop.host == fault.host for hop in (*answer.way, *answer.back))


def _as_evidence(faults: list[LocalFault]) -> Iterator[Fault]:
    """The evidence of a host's faults, of which the causes come first.

    If a symptom misleads, so does the first cause.
    """
    symptom_misleads = any(fault.check.misleads and is_symptom(fault.finding) for fault in faults)
    for fault in faults:
        misleads = fault.check.misleads or (symptom_misleads and fault.check.explains_no)
        sentence = f"on {fault.host}, {fault.finding.sentence}: {labelled(fault.finding.fix)}"
        yield Fault(sentence, fate=Fate.UNKNOWN if misleads else Fate.AT_RISK)


def _is_on_path(answer: Answer, fault: LocalFault) -> bool:
    hops = [hop for hop in (*answer.way, *answer.back) if hop.host == fault.host]
    if fault.check.is_about_bridged_frames:
        return fault.host in answer.uplinks and any(_comes_by_bridge(path, fault) for path in (answer.way, answer.back))
    if fault.finding.port:
        ports = {fault.finding.port, *fault.subports}
        return any(hop.inport in ports or hop.outport in ports for hop in (*answer.way, *answer.back))
    if fault.peer:
        return any({fault.host, fault.peer} == set(pair) for pair in answer.tunnels)
    if not fault.check.links:
        return bool(hops)
    by_uplink = Link.UPLINK in fault.check.links and fault.host in answer.uplinks
    by_tunnel = Link.TUNNEL in fault.check.links and bool(hops and answer.tunnels)
    return by_uplink or by_tunnel


def _comes_by_bridge(path: tuple[Hop, ...], fault: LocalFault) -> bool:
    """Whether a switch delivers a packet to the port of a fault, and its sender on that switch is not on
    the same host.
    """
    for sender, switch, receiver in zip(path, path[1:], path[2:]):
        if switch.kind == "switch" and fault.finding.port in (switch.outport, receiver.inport):
            return sender.kind not in ("port", "router") or sender.host != fault.host
    return False
