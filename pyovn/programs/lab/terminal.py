"""The terminal output of the lab's commands besides their results: progress, color, errors, and the confirmation before
using a real network.
"""

from __future__ import annotations

import gc
import io
import logging
import os
import sys
from collections.abc import Iterable

from pyovn.core import failure


def _harmless(text: str) -> str:
    # Import here, because `pyovn lab --at` does not load the lab unless it must.
    from pyovn.lab.page.report import harmless

    return harmless(text)


def prepare() -> None:
    """Hide the logs of simulated daemons, except for reports of bugs, and escape output that the locale
    cannot encode.
    """
    # Raise the garbage collection threshold. A simulated network has many long-lived objects, and with the default
    # threshold collections would take an eighth of the run time.
    gc.set_threshold(200_000)
    logging.getLogger().addHandler(logging.NullHandler())
    if logging.lastResort:
        failure.log.addHandler(logging.lastResort)
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")


def has_color() -> bool:
    """Whether the output may have color."""
    return sys.stdout.isatty() and not os.environ.get("NO_COLOR")


def progress(text: str = "") -> None:
    """Replace the progress line on the terminal, or remove it if `text` is empty."""
    if sys.stderr.isatty():
        shown = f"{_harmless(text)[:70]} ..." if text else ""
        sys.stderr.write(f"\r\x1b[K{shown}")
        sys.stderr.flush()


def say(text: str) -> None:
    """Remove the progress line, and print `text`."""
    progress()
    sys.stdout.write(text)
    sys.stdout.flush()


def warn(text: str) -> None:
    """Remove the progress line, and print `text` on standard error."""
    progress()
    sys.stderr.write(f"pyovn lab: {_harmless(text)}\n")


def refuse(text: str, status: int = 2) -> int:
    """Print an error; returns the exit status."""
    warn(text)
    return status


def agrees(commands: Iterable[tuple[str, str]], hosts: Iterable[str], *, uses_own: bool, also: str) -> bool:
    """List the commands and the hosts that they will run on, and ask for confirmation."""
    text = "".join(f"  {host}# {command}\n" for host, command in commands) + (
        "\nThe commands above run as root, in new network, mount and process namespaces for each of: "
        f"{', '.join(hosts)}.\n"
        f"Before them, the daemons {'of pyovn' if uses_own else 'found on PATH'} start there. "
        f"The namespaces are not connected to this machine's network,\nand are removed at the end. {also}\n"
    )
    sys.stderr.write(_harmless(text))
    if not sys.stdin.isatty():
        refuse("cannot ask for confirmation; --yes starts without asking")
        return False
    print("Start? [y/N] ", end="", file=sys.stderr, flush=True)
    return sys.stdin.readline().strip().lower() in ("y", "yes")
