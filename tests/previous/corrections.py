"""The wrong exit statuses of earlier releases. An entry applies only while its release is the previous one."""

from typing import NamedTuple


class Correction(NamedTuple):
    release: str
    command: str
    """The beginning of the command line."""
    old_status: int
    new_status: int
    reason: str
    changelog: str
    """The words with which the changelog announces it."""


CORRECTIONS = (
    Correction(
        release="26.3.9",
        command="pyovn doctor --nb=nb.db --sb=sb.db",
        old_status=2,
        new_status=0,
        reason="That release asked a file for its sessions, and then skipped three checks.",
        changelog="`pyovn doctor` reads files again",
    ),
)
