"""Finds the local faults that can change an answer of `pyovn why`."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import suppress
from enum import Flag, auto
from functools import partial
from typing import NamedTuple

from pyovn.catalogue.fault import Fate, Fault, Row
from pyovn.catalogue.fix import labelled
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.result import Answer, Hop, notes_besides
from pyovn.diagnostics.engine.explain.verdict import judged
from pyovn.diagnostics.tools.doctor.daemons import local_northd
from pyovn.diagnostics.tools.doctor.findings import is_symptom
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.services import with_own_service
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.schemas import sb
from pyovn.schemas.vswitch_settings import HostIds


class Link(Flag):
    """The links of a host that a packet can use."""

    NONE = 0
    TUNNEL = auto()
    UPLINK = auto()


class LocalCheck(NamedTuple):
    """A check that `pyovn why` runs, with the meaning of its findings for an answer."""

    name: str
    """Its name in the doctor's `CHECKS`, unless it is only a part of one of them."""
    explains_no: bool = False
    """Whether its fault can be the real cause when the databases give a *no*."""
    misleads: bool = False
    """Whether its fault makes the databases unreliable: the recorded BFD states and port bindings may then differ from
    how packets are really forwarded.
    """
    links: Link = Link.NONE
    """If the fault concerns only some links of the host, those links."""
    has_relevant_notes: bool = False
    """Whether the path of an answer can show that a note is a fault after all."""
    reaches_subports: bool = True
    """Whether the fault of a port also concerns the ports that use its device."""
    is_about_bridged_frames: bool = False
    """Whether the fault of a port concerns only the frames that reach it over a provider bridge."""


NORTHD = LocalCheck("ovn-northd")
ENDPOINT = LocalCheck("endpoint", explains_no=True)
TUNNELS = LocalCheck("tunnels", links=Link.TUNNEL)
UPLINKS = LocalCheck("uplinks", links=Link.UPLINK, has_relevant_notes=True)
UNDERLAY = LocalCheck("underlay", links=Link.TUNNEL | Link.UPLINK)
FLOWS = LocalCheck("flows")
CHECKS = (
    LocalCheck("switch", explains_no=True, misleads=True),
    LocalCheck("identity", explains_no=True, misleads=True),
    ENDPOINT,
    LocalCheck("ovn-controller", explains_no=True),
    TUNNELS,
    UPLINKS,
    UNDERLAY,
    FLOWS,
    LocalCheck("OpenFlow ports"),
    LocalCheck("VM devices"),
    LocalCheck("conntrack", reaches_subports=False),
    LocalCheck("MAC bindings", explains_no=True),
    LocalCheck("MAC tables", has_relevant_notes=True, is_about_bridged_frames=True),
)
"""The doctor checks that `pyovn why` runs. It skips the other checks, because it sees their faults in the databases
anyway. `UNDERLAY` and `ENDPOINT` are the parts of the doctor's `uplinks` and `tunnels` that concern the tunnel
endpoints. A cause comes before its consequences.
"""


class LocalFault(NamedTuple):
    """A finding on this machine. `host` is empty if it concerns the central node."""

    host: str
    check: LocalCheck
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
    """The faults on this machine: that of `ovn-northd` if it should run here, and with `as_host` the findings of the
    `CHECKS`.
    """
    with suppress(CannotCheck):
        if node.expects_northd and (finding := local_northd(node)):
            yield LocalFault("", NORTHD, with_own_service(node, finding))
    if not as_host or not node.is_host:
        return
    # Import late: a central node does not need these modules, and loading them would delay every answer.
    from pyovn.diagnostics.tools.doctor import report
    from pyovn.diagnostics.tools.doctor.physical import down_underlay, flows, uplinks
    from pyovn.diagnostics.tools.doctor.tunnels import tunnel_faults, wrong_endpoints

    endpoints = report.result_of(ENDPOINT.name, wrong_endpoints, node)
    parts: dict[LocalCheck, report.Test] = {
        ENDPOINT: lambda _: iter(endpoints.findings),
        TUNNELS: partial(tunnel_faults, has_wrong_endpoint=bool(endpoints.findings)),
        UPLINKS: partial(uplinks, with_underlay=False),
        UNDERLAY: down_underlay,
        FLOWS: partial(flows, with_comparison=False),
    }
    faults = list[LocalFault]()
    subports = dict[str, list[str]]()
    with suppress(CannotCheck):
        host = _host_name(node, has_wrong_endpoint=bool(endpoints.findings))
        plugged = {*node.plugged, *(row.name for row in node.plugged.values())}
        for check in CHECKS:
            result = report.result_of(check.name, parts.get(check) or report.CHECKS[check.name].test, node)
            findings = [*result.findings, *result.notes] if check.has_relevant_notes else result.findings
            faults += (
                LocalFault(host, check, each, peer=_host_with(node, each.peer), plugged=plugged) for each in findings
            )
        subports = _subports(node, {fault.finding.port for fault in faults if fault.finding.port})
    for fault in faults:
        yield fault._replace(subports=subports.get(fault.finding.port, ())) if fault.check.reaches_subports else fault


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
    possible = (fault for fault in faults if not fault.host or answer.reached or fault.check.explains_no)
    relevant = [fault for fault in possible if not fault.host or _is_on_path(answer, fault)]
    relevant += [
        fault
        for fault in faults
        if fault not in relevant and (_breaks_tunnel(answer, fault) or _is_unclaimed(answer, fault))
    ]
    # Without ovn-northd, the hosts still forward as the southbound database says.
    of_northd = (f"{fault.finding.sentence}: {labelled(fault.finding.fix)}" for fault in relevant if not fault.host)
    on_host = sorted((fault for fault in relevant if fault.host), key=lambda fault: is_symptom(fault.finding))
    evidence = list(_as_evidence(on_host))
    answer = replace(answer, notes=(*answer.notes, *of_northd))
    if not on_host or not (answer.reached or _is_tunnel_down(answer) or _is_unclaimed(answer, on_host[0])):
        return judged(answer, evidence)

    # The databases show at most that this host is silent, and its own checks show why.
    cause = on_host[0]
    sentence = f"on {cause.host}, {cause.finding.sentence}"
    own_evidence = replace(evidence[0], sentence=sentence)
    found = judged(answer, [own_evidence, *evidence[1:]])
    found = replace(found, row=Row("Chassis", cause.host, ""), remedy=cause.finding.remedy, leads=None, passes="")
    reason = replace(cause.finding, sentence=sentence, row=found.row)
    if found.reached:
        return replace(found, reason=reason)
    notes = found.notes if found.reason is own_evidence else (f"as a result, {found.sentence}", *found.notes)
    return replace(found, sentence=sentence, reason=reason, notes=notes_besides(reason, notes))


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
