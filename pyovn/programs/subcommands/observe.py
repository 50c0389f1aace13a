"""`pyovn observe`."""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence
from contextlib import closing

from pyovn.cli.client import CommandError
from pyovn.cli.observe import INTERVAL_S, USAGE, WRONG, Observation, ObserveHost
from pyovn.programs.client.appctl import AppctlError, socket_of
from pyovn.programs.client.blocking import CallError, ConnectError, connect
from pyovn.programs.client.polling import now, poll_until_ended, time_of_day

PATIENCE_S = 5.0


def main(words: list[str]) -> int:
    """Run until a signal comes, or the output is closed; returns the exit status."""
    around = ObserveHost(_ask, os.urandom(8).hex(), now, time_of_day, sys.stdout, sys.stderr)
    try:
        observation = Observation(words, around)
        if "help" in observation.options:
            sys.stdout.write(USAGE)
            return 0
        with closing(observation):
            observation.poll()
            sys.stderr.write("watching this host's switch; press Ctrl-C to stop\n")
            poll_until_ended(observation.poll, INTERVAL_S)
    except CommandError as error:
        sys.stderr.write(f"pyovn observe: {error}\n")
        return WRONG
    return 0


def _ask(daemon: str, words: Sequence[str]) -> str:
    try:
        with closing(connect(f"unix:{socket_of(f'{daemon[:3]}-appctl', daemon, os.environ)}")) as client:
            return str(client.call(words[0], list(words[1:]), PATIENCE_S))
    except CallError as error:
        is_foreign = "not a valid command" in str(error.error)
        raise CommandError(f"{daemon} is not pyovn's, or is older" if is_foreign else f"{daemon}: {str(error.error).strip()}") from None
    except (AppctlError, ConnectError, TimeoutError) as error:
        raise CommandError(f"{daemon} does not answer: {error}") from None
