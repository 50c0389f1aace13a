"""`pyovn outside`: prints the model of the world outside the databases."""

from __future__ import annotations

from pyovn.cli.answers.text import as_json
from pyovn.commands import databases, questions
from pyovn.commands.call import Call
from pyovn.commands.questions import YES
from pyovn.commands.syntax import Syntax
from pyovn.diagnostics.model.outside.defaults import whole_outside
from pyovn.diagnostics.model.outside.file import format_outside

USAGE = """\
usage: pyovn outside [OPTIONS]

Print the physical routers, machines, guests, other zones and gateway bridges that
`pyovn why`, `check` and `preview` assume. Correct the file, and pass it to them:

  pyovn outside >outside.toml
  pyovn why --outside=outside.toml vm1 vm2
"""
SYNTAX = Syntax(USAGE, questions.OPTIONS, databases=databases.OPTIONS, finds_installation=True)


def run(call: Call) -> int:
    call.refuse_operands("a corrected file goes into --outside=FILE")
    outside = whole_outside(call.databases.network())
    call.out.write(as_json(outside) if "json" in call.options else format_outside(outside))
    return YES
