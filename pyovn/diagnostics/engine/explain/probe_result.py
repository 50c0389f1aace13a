"""The result of `pyovn why --probe`. Its field names are the keys under `probe` in the JSON output."""

from __future__ import annotations

from pyovn.core.value import Value


class ProbeResult(Value, frozen=True):
    """The packets that one host has sent or has waited for, and their outcome."""

    host: str
    """The host on which the command ran."""
    steps: tuple[str, ...] = ()
    """A sentence for each packet that was sent or seen."""
    wait_on: tuple[str, ...] = ()
    """The hosts on which `command` can show how far a lost probe gets."""
    command: str = ""
    """The command line that waits for this probe on another host."""
