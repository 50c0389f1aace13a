"""`pyovn outside`: prints the model of the world outside the databases."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from pyovn.cli.client import CommandError
from pyovn.cli.why.host_access import HostAccess
from pyovn.cli.why.invocation import OPTIONS_HELP, YES, QuestionRun
from pyovn.cli.why.text import as_json
from pyovn.diagnostics.model.outside.defaults import whole_outside
from pyovn.diagnostics.model.outside.file import format_outside

if TYPE_CHECKING:
    from pyovn.cli.client import Connect, Writer

USAGE = f"""\
usage: pyovn outside [OPTIONS]
Print the physical routers, machines, guests, other zones and gateway bridges that
`pyovn why`, `check` and `preview` assume. Correct the file, and pass it to them:

  pyovn outside >outside.toml
  pyovn why --outside=outside.toml vm1 vm2

OPTIONS
{OPTIONS_HELP}
"""


def run(
    argv: Sequence[str],
    env: Mapping[str, str],
    *,
    out: Writer,
    err: Writer,
    connect: Connect,
    host: HostAccess | None = None,
) -> int:
    """The whole command; returns the exit status."""
    return QuestionRun(env, out, err, connect, host).run("pyovn outside", "", argv, _print)


def _print(call: QuestionRun) -> int:
    if "help" in call.options:
        call.out.write(USAGE)
        return YES
    if call.words:
        raise CommandError(
            f"{call.words[0]}: this command takes only options; a corrected file goes into --outside=FILE"
        )
    outside = whole_outside(call.network())
    call.out.write(as_json(outside) if "json" in call.options else format_outside(outside))
    return YES
