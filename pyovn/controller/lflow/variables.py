"""Template variables: the value of `^NAME` on this chassis (ovn-nb(5), Chassis_Template_Var)."""

from __future__ import annotations

from pyovn.controller.host.settings import chassis_name
from pyovn.logical.templates import expand_templates, template_names
from pyovn.logical.user_rules import DROPS_WITHIN
from pyovn.query import Engine, query
from pyovn.schemas import sb


@query
def template_variable(db: Engine, name: str) -> str | None:
    """A variable's value on this chassis."""
    for ref in db.find(sb.ChassisTemplateVar, "chassis", chassis_name(db) or ""):
        row = db.get(sb.ChassisTemplateVar, ref)
        if row is not None and name in row.variables:
            return row.variables[name]
    return None


def expand_variables(db: Engine, text: str) -> str:
    """`text` with each `^NAME` replaced by its value. Variables without a value are left as they are."""
    if "^" not in text:
        return text
    values = {name: template_variable(db, name) for name in template_names(text)}
    return expand_templates(text, {name: value for name, value in values.items() if value is not None})


def text_with_sets(db: Engine, row: sb.LogicalFlow) -> str:
    """A text that names all address sets and port groups which this host may need for a flow."""
    match = expand_variables(db, row.match)
    return f"{match} {row.tags[DROPS_WITHIN]}" if DROPS_WITHIN in row.tags else match
