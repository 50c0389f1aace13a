"""Compiles `is_chassis_resident`: to true or false, or on a gateway to the bits of its hot standby."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from functools import partial

from pyovn.controller.binding.hot_standby import condition_named
from pyovn.controller.binding.standby_bits import LOAD_PRIORITY, Condition
from pyovn.controller.lflow.names import is_resident
from pyovn.logical.compile import Compiled, Rule
from pyovn.logical.lexer import STRING_LITERAL, unquote
from pyovn.logical.placeholders import Gap
from pyovn.query import Engine

RESIDENT = re.compile(rf"is_chassis_resident\(({STRING_LITERAL})\)")

Result = tuple[Compiled, Sequence[Gap]]
Compiler = Callable[[Callable[[str], bool]], Result]
"""Compiles a match, with a function that says whether a port is resident."""


def compile_for_residence(db: Engine, match: str, priority: int, compile_with: Compiler) -> Result:
    """Only the first port with a hot standby becomes a condition. The matches of ovn-northd name no second one."""
    if "is_chassis_resident" in match and priority < LOAD_PRIORITY:
        for port in map(unquote, RESIDENT.findall(match)):
            condition = condition_named(db, port)
            if condition is not None and (result := _for_both_cases(db, port, condition, compile_with)):
                return result
    return compile_with(partial(is_resident, db))


def _for_both_cases(db: Engine, port: str, condition: Condition, compile_with: Compiler) -> Result | None:
    """None if the two cases would need the same conjunction ids or placeholders."""
    here, gaps_here = compile_with(lambda name: name == port or is_resident(db, name))
    away, gaps_away = compile_with(lambda name: name != port and is_resident(db, name))
    if not away.rules:
        return Compiled(_restricted(here, [condition]), here.conjunctions), gaps_here
    if away.conjunctions or here.conjunctions or gaps_here or gaps_away:
        return None
    return Compiled(_restricted(here, [condition]) + _restricted(away, condition.opposites()), 0), ()


def _restricted(compiled: Compiled, conditions: Iterable[Condition]) -> tuple[Rule, ...]:
    return tuple(
        Rule(condition.restrict(match), number, parts)
        for condition in conditions
        for match, number, parts in compiled.rules
    )
