"""The cause for a drop by an ACL or a routing policy that drops more than it says, because its match is faulty."""

from __future__ import annotations

from pyovn.catalogue.fault import Fault, Row
from pyovn.catalogue.fix import Blank
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.causes.variables import set_variable_command
from pyovn.diagnostics.engine.explain.known import known_fault
from pyovn.diagnostics.engine.explain.packet_trace import TraceStep
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.logical.templates import template_names
from pyovn.schemas import nb


def by_faulty_match(
    question: Question, rule: nb.ACL | nb.LogicalRouterPolicy, step: TraceStep, fact: str
) -> Fault | None:
    """`step` has the rule's flow, and `fact` says that the rule drops the packet."""
    if cause := _by_missing_variable(question, rule.match, step, fact):
        return cause
    is_as_written = step.match == rule.match or step.match.endswith(f"({rule.match})")
    fault = None if is_as_written else known_fault(question, rule, "match")
    return fault and replace(fault, sentence=f"{fact}; {fault.sentence}")


def _by_missing_variable(question: Question, match: str, step: TraceStep, fact: str) -> Fault | None:
    names = template_names(match)
    chassis = question.network.chassis(step.host) if names else None
    if chassis is None:
        return None
    (values,) = question.network.template_variables(step.host, step.datapath.uuid)
    name = min(names - values.keys(), default=None)
    if name is None:
        return None
    sentence = f"{fact}, because {chassis.name} has no template variable {name} for its match: {match}"
    remedy = set_variable_command(question, chassis.name, name, Blank("VALUE"))
    return Fault(sentence, Row("Chassis_Template_Var", chassis.name, "variables"), (remedy,))
