"""The wrong exit statuses and JSON keys of earlier releases.

An entry applies only while its release is the previous one.
"""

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
    lost_key: str = ""
    """The name of a JSON key that is gone."""


CORRECTIONS = (
    Correction(
        "26.3.12",
        """ovn-nbctl acl-add db to-lport 900 'outport == "db1" && tcp.dts""",
        old_status=0,
        new_status=1,
        reason="the rule would drop all TCP to that port",
        changelog="a dropping or rejecting rule whose match does not parse",
    ),
    Correction(
        "26.3.12",
        "pyovn traffic",
        old_status=0,
        new_status=0,
        reason="these counters count packets",
        changelog="`connections` is now `new_packets`",
        lost_key="connections",
    ),
)
