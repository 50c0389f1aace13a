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
        "26.3.12",
        """ovn-nbctl acl-add db to-lport 900 'outport == "db1" && tcp.dts""",
        old_status=0,
        new_status=1,
        reason="the rule would drop all TCP to that port",
        changelog="a dropping or rejecting rule whose match does not parse",
    ),
)
