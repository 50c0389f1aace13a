"""Builds the `Fault`s of a host, each with its evidence and one command."""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.catalogue.fault import Fault, Strength
from pyovn.catalogue.fix import Fix, as_seen_on, command
from pyovn.core.value import replace
from pyovn.diagnostics.tools.doctor.system import THIS_HOST, CannotCheck, Denied


def host_fault(sentence: str, evidence: str, fix: Fix, port: str = "", peer: str = "") -> Fault:
    return Fault(sentence, remedy=(fix,), evidence=evidence, port=port, peer=peer)


def require_access(error: CannotCheck | None, evidence: str) -> None:
    """Raise `CannotCheck` if a daemon only seems not to answer, because this user may not open its socket."""
    if isinstance(error, Denied):
        raise CannotCheck(f"{evidence}; run pyovn doctor as root")


def unanswered(sentence: str, error: CannotCheck, fix: Fix) -> Fault:
    """The fault of a daemon whose request has failed."""
    require_access(error, str(error))
    if "must be configured to use SSL" in str(error):
        raise CannotCheck(f"{error}; give pyovn doctor the TLS files with -p, -c and -C")
    return host_fault(sentence, str(error), fix)


def host_note(sentence: str, evidence: str, fix: Fix, port: str = "") -> Fault:
    """A state that is normal on a healthy host, but looks the same as a fault."""
    return Fault(sentence, remedy=(fix,), evidence=evidence, port=port, is_warning=True)


def symptom(sentence: str, evidence: str, fix: Fix) -> Fault:
    """The sign that a daemon has not done its work. Another fault may name the cause."""
    return Fault(sentence, remedy=(fix,), evidence=evidence, max_strength=Strength.PLACE)


def is_symptom(fault: Fault) -> bool:
    return fault.max_strength < Strength.CAUSE


def from_catalogue(fault: Fault, evidence: str, port: str = "") -> Fault:
    """A fault of the catalogue, as this host sees it."""
    return replace(fault, evidence=evidence, port=port).with_fix(as_seen_on(THIS_HOST, fault.remedy[0]))


def from_probe(fault: Fault, *, port: str = "", peer: str = "") -> Fault:
    """A fault that loses probes. If no command repairs it, the fix says how to go on."""
    fix = (
        fault.fix or fault.next_step or command("pyovn", "doctor", "--probe", advice=f"again, after you {fault.advice}")
    )
    return replace(fault, port=port, peer=peer).with_fix(fix)


def are_only_symptoms(faults: Iterable[Fault]) -> bool:
    """Whether there are faults, and none of them names a cause."""
    return {is_symptom(fault) for fault in faults} == {True}
