"""The fix for a template variable that a host lacks, or that has the wrong value."""

from __future__ import annotations

from pyovn.catalogue.fix import Fix, atom, nbctl
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.schemas import nb


def set_variable_command(question: Question, chassis: str, variable: str, value: str) -> Fix:
    """The command that gives a host a template variable."""
    setting = f"variables:{variable}=" + atom(value)
    if question.northbound.where(nb.ChassisTemplateVar, "chassis", chassis, columns=""):
        return nbctl("set", "Chassis_Template_Var", chassis, setting)
    return nbctl("create", "Chassis_Template_Var", "chassis=" + atom(chassis), setting)
