"""The sources of the causes of a lost packet.

For example, the trace ends with "r1 has no route to 10.0.2.2", and a check of `pyovn problems` finds that r1's port to
that subnet has an invalid address. The answer keeps the verdict of the trace, adds the finding to its sentence, and
takes the finding's row and fix.

The trace and the facts about the hosts and the outside decide the verdict. The other sources only give a loss a better
row and fix, because a trace often ends at a consequence of the real fault. Two further sources need a copy of the
databases, and so come later: the removal of a row (`tools/repair/`) and the database's log (`tools/history/`).
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import is_certain, is_testable, northbound_changes
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.causes.balancing import emptied_balancers
from pyovn.diagnostics.engine.explain.causes.deleted_ports import deleted_receiver
from pyovn.diagnostics.engine.explain.causes.drift import drift_behind
from pyovn.diagnostics.engine.explain.causes.floating_ips import misplaced_floating_ips
from pyovn.diagnostics.engine.explain.causes.lost_replies import wrong_source
from pyovn.diagnostics.engine.explain.causes.mac_bindings import stale_bindings
from pyovn.diagnostics.engine.explain.causes.machines import sender_faults, unbound_external_receiver
from pyovn.diagnostics.engine.explain.causes.outside import decided_elsewhere, unknown_entry
from pyovn.diagnostics.engine.explain.causes.routes import unused_routes_on_path
from pyovn.diagnostics.engine.explain.causes.trace import losses
from pyovn.diagnostics.engine.explain.causes.uplinks import uplink_faults
from pyovn.diagnostics.engine.explain.known import known_faults
from pyovn.diagnostics.engine.explain.near_path import key_of_row, rows_near
from pyovn.diagnostics.engine.explain.question import Question

BESIDE_PATH = (
    uplink_faults,
    wrong_source,
    unused_routes_on_path,
    misplaced_floating_ips,
    emptied_balancers,
    unbound_external_receiver,
)
"""The searches for a fault that only this packet reveals, the most certain first."""
MAX_FAULTS = 3
"""The number of known faults that one answer names."""
HOST_TABLES = ("Chassis", "Interface", "Port_Binding", "MAC_Binding")
"""The tables that hosts write."""


def causes(question: Question) -> Iterator[Fault]:
    """Every cause that stops the packet or its reply. The first one is reported as the answer."""
    first_port = question.entry if question.is_from_other_zone else question.start.port
    yield from sender_faults(question, first_port)
    yield from unknown_entry(question)

    traced_losses = list(losses(question))
    if not traced_losses:
        return
    yield from decided_elsewhere(question)

    first_loss, *later_losses = traced_losses
    if question.needs_cause and (drift := next(drift_behind(question, first_loss), None)):
        traced_losses = [_instead_of(first_loss, drift), *later_losses]
    elif question.needs_cause and not is_forbidden(question, first_loss):
        for cause in deleted_receiver(question):
            yield replace(cause, fate=first_loss.fate)
        first_loss = _with_fault_beside_path(question, first_loss)
        traced_losses = _with_known_faults(question, first_loss) + later_losses
    yield from _after_stale_bindings(question, traced_losses)


def is_forbidden(question: Question, cause: Fault) -> bool:
    """Whether an ACL or port security is the cause.

    Conntrack drops packets in the same stages, as a consequence of other faults.
    """
    is_by_conntrack = (
        cause.row is not None and cause.row.table in ("Logical_Switch", "NAT", "Load_Balancer") and not cause.remedy
    )
    return any(leg.is_refused for leg in question.legs) and not is_by_conntrack


def is_of_host(cause: Fault) -> bool:
    """Whether a cause lies on a host, and not in the northbound database."""
    if cause.remedy:
        return not northbound_changes(cause.remedy)
    return cause.row is not None and cause.row.table in HOST_TABLES


def _instead_of(loss: Fault, cause: Fault) -> Fault:
    """A better explanation of a loss, with the same effect on the packets."""
    return replace(cause, fate=loss.fate, stop=loss.stop, missing=loss.missing)


def _blame(cause: Fault, fault: Fault) -> Fault:
    """A loss with the row and the fix of the fault behind it."""
    return replace(
        cause,
        sentence=f"{cause.sentence}; {fault.sentence}",
        row=fault.row,
        remedy=fault.remedy,
        is_row_wrong=fault.is_row_wrong,
    )


def _with_fault_beside_path(question: Question, cause: Fault) -> Fault:
    """`cause` with a fault beside the path, if it is no fault itself, and has no fix or only one with blanks."""
    if cause.is_row_wrong or is_testable(cause.remedy) or is_of_host(cause):
        return cause
    for fault in chain.from_iterable(search(question) for search in BESIDE_PATH):
        if fault.row != cause.row and (is_testable(fault.remedy) or not cause.remedy):
            return _blame(cause, fault)
    return cause


def _with_known_faults(question: Question, cause: Fault) -> list[Fault]:
    """`cause`, followed by the faults that the checks of `pyovn problems` find near the path.

    The best of them gives `cause` its row and its fix, unless `cause` has a better fix itself. A test may still prefer
    another one.
    """
    rows = chain(key_of_row(question, cause.row), rows_near(question))
    faults = [fault for fault in known_faults(question, rows) if not _is_same_fault(cause, fault)]
    if is_of_host(cause):
        # A port that no host has bound may be of the wrong type. No other fault of a row explains the state of a host.
        faults = [fault for fault in faults if _is_same_row(cause, fault)]
    faults = sorted(faults, key=_fix_quality, reverse=True)[:MAX_FAULTS]
    if not faults:
        return [cause]

    explanations = [_blame(cause, fault) for fault in faults]
    alternatives = tuple(explanation for explanation in (*explanations, cause) if is_testable(explanation.remedy))
    notes = [_as_note(cause, fault) for fault in faults]
    if _outranks(cause, faults[0]):
        return [replace(cause, alternatives=alternatives), *notes]
    return [replace(explanations[0], alternatives=alternatives), *notes[1:]]


def _outranks(cause: Fault, fault: Fault) -> bool:
    """Whether the trace's own cause is a better answer than a fault near the path."""
    is_wrong_row = cause.is_row_wrong and not is_of_host(cause)
    has_better_fix = is_testable(cause.remedy) and not is_testable(fault.remedy)
    return is_wrong_row or has_better_fix or is_certain(cause.remedy)


def _fix_quality(cause: Fault) -> tuple[bool, bool, bool]:
    return is_certain(cause.remedy), is_testable(cause.remedy), bool(cause.remedy)


def _as_note(cause: Fault, fault: Fault) -> Fault:
    return replace(fault, sentence=f"near the path, {fault.sentence}", fate=cause.fate)


def _is_same_row(one: Fault, other: Fault) -> bool:
    if one.row is None or other.row is None or one.row.table != other.row.table:
        return False
    return one.row.uuid == other.row.uuid if one.row.uuid and other.row.uuid else one.row.name == other.row.name


def _is_same_fault(cause: Fault, fault: Fault) -> bool:
    """Whether the trace has already named the column of a fault, or its row with a fix."""
    if cause.row is None or fault.row is None or not _is_same_row(cause, fault):
        return False
    return cause.row.column == fault.row.column or bool(northbound_changes(cause.remedy))


def _after_stale_bindings(question: Question, traced_losses: list[Fault]) -> Iterator[Fault]:
    """Put stale MAC bindings before the other causes.

    If the misdirected request is lost, the others are only its consequences.
    """
    first_loss = traced_losses[0]
    for leg in question.legs:
        bindings = list(stale_bindings(question, leg))
        for binding in bindings:
            yield _instead_of(first_loss, binding)
        if bindings and leg is question.there and not leg.arrived:
            return
    yield from traced_losses
