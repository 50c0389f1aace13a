"""Logs how many flows each session has changed."""

from __future__ import annotations

import logging
from collections import Counter
from dataclasses import dataclass, field

from pyovn.core.machine import NEVER
from pyovn.openflow.message import FlowCommand

log = logging.getLogger("connmgr")

DELAY_S, INTERVAL_S = 10.0, 60.0
"""A log line is written `DELAY_S` after the first change, but no sooner than `INTERVAL_S` after the previous line."""

_WORDS = {
    "adds": (FlowCommand.ADD,),
    "deletes": (FlowCommand.DELETE, FlowCommand.DELETE_STRICT),
    "modifications": (FlowCommand.MODIFY, FlowCommand.MODIFY_STRICT),
}


@dataclass(slots=True)
class FlowModLog:
    """The flow_mod commands of a session since its last log line."""

    commands: Counter[FlowCommand] = field(default_factory=Counter)
    since: float = 0.0
    quiet_until: float = 0.0
    due: float = NEVER

    def count(self, command: FlowCommand, now: float, times: int = 1) -> None:
        """Count an executed command, and schedule a log line."""
        if not self.commands:
            self.since, self.due = now, max(now + DELAY_S, self.quiet_until)
        self.commands[command] += times

    def write(self, name: str, now: float) -> None:
        """Log the commands, if there were any."""
        if self.commands:
            counts = {word: sum(self.commands[command] for command in commands) for word, commands in _WORDS.items()}
            parts = ", ".join(f"{count} {word}" for word, count in counts.items() if count)
            log.info("%s: %d flow_mods in the last %d s (%s)", name, self.commands.total(), now - self.since, parts)
            self.commands = Counter()
            self.due = NEVER
            self.quiet_until = now + INTERVAL_S
