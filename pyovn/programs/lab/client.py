"""`pyovn lab --at=DIR`: the prompt of a lab that another process serves.

It does not import the lab, so that it starts quickly.
"""

from __future__ import annotations

import math

from pyovn.cli.getopt import OptionError
from pyovn.cli.options import Options
from pyovn.command_io.remote_prompt import LabGone, RemotePrompt
from pyovn.programs.lab.lines import read_lines
from pyovn.programs.lab.output import write_output
from pyovn.programs.lab.terminal import refuse

TIMEOUT_S = 300.0
MAX_TIMEOUT_S = 86400.0


def visit(options: Options) -> int:
    """Run lines in the lab that `--at` names, and stop it if asked to. Returns the exit status."""
    prompt = RemotePrompt(options.last("at", ""), _timeout_of(options), write_output)
    try:
        status = 0
        if "command" in options or "stop" not in options:
            prompt.connect().close()
            status = read_lines(prompt, options)
        if "stop" in options:
            prompt.stop()
    except LabGone as error:
        return refuse(str(error))
    return status


def _timeout_of(options: Options) -> float:
    try:
        seconds = float(options.last("timeout", str(TIMEOUT_S)))
    except ValueError:
        seconds = math.nan
    if not 0 < seconds <= MAX_TIMEOUT_S:
        raise OptionError("--timeout takes a positive number of seconds, at most a day")
    return seconds
