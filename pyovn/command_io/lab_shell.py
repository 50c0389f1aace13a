"""Notices that the environment directs the commands to a simulated host, for which this machine must not be taken."""

from __future__ import annotations

import os

from pyovn.core.lab_files import HOSTS, PID_FILE


def is_directed_to_lab() -> bool:
    hosts = os.path.dirname(os.environ.get("OVS_RUNDIR", "").rstrip("/"))
    return os.path.basename(hosts) == HOSTS and os.path.exists(os.path.join(os.path.dirname(hosts), PID_FILE))


def refusal_in_lab(words: list[str]) -> str:
    """The message for a command `pyovn WORDS` that has to examine its host."""
    from shlex import join, quote
    from urllib.parse import unquote

    hosts, host = os.path.split(os.environ["OVS_RUNDIR"].rstrip("/"))
    line = join([unquote(host), "pyovn", *words])
    command = f"pyovn lab --at={quote(os.path.dirname(hosts))} -c {quote(line)}"
    return f"pyovn {words[0]}: this shell is directed to a simulated host, so ask there: {command}\n"
