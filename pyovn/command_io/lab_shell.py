"""Notices that the environment directs the commands to a simulated host, for which this machine must not be taken."""

from __future__ import annotations

import os

from pyovn.core.lab_files import HOSTS, PID_FILE, PROMPT_SOCKET

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence


def is_directed_to_lab() -> bool:
    return bool(lab_directory())


def lab_directory() -> str:
    """The directory of the lab to which the environment directs the commands; empty if there is none."""
    directory, hosts = os.path.split(os.path.dirname(os.environ.get("OVS_RUNDIR", "").rstrip("/")))
    return (directory or ".") if hosts == HOSTS and os.path.exists(os.path.join(directory, PID_FILE)) else ""


def refusal_in_lab(words: Sequence[str]) -> str:
    """The message for a command `pyovn WORDS` that has to examine its host."""
    from shlex import join, quote
    from urllib.parse import unquote

    hosts, host = os.path.split(os.environ["OVS_RUNDIR"].rstrip("/"))
    directory = os.path.dirname(hosts)
    name = unquote(host)
    line = join(["pyovn", *words])
    if os.path.exists(os.path.join(directory, PROMPT_SOCKET)):
        line_for_host = f"{quote(name)} {line}"
        command = f"pyovn lab --at={quote(directory)} -c {quote(line_for_host)}"
    else:
        command = f"call sh({name!r}, {line!r}) of the network that your Python program serves"
    return f"this shell is directed to a simulated host, so ask there: {command}"
