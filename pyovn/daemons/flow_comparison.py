"""The management commands by which ovn-controller compares the integration bridge's flows with its own."""

from __future__ import annotations

import json
from collections.abc import Callable
from functools import cached_property
from typing import TYPE_CHECKING

from pyovn.controller.ofctrl.installed import OpenFlowSession
from pyovn.core.management import COMPARE_FLOWS, COMPARISON_S, FLOW_DIFFERENCES, CommandError
from pyovn.daemons.process import DaemonProcess, SwitchSession

if TYPE_CHECKING:
    from pyovn.controller.ofctrl.comparison import Comparison


class FlowComparer:
    """Runs one comparison at a time.

    It is a task of the loop, and has a connection to the bridge at `remote()`, only meanwhile.
    """

    def __init__(self, process: DaemonProcess, switch: OpenFlowSession, remote: Callable[[], str]) -> None:
        self._process = process
        self._switch = switch
        self._remote = remote
        self._comparison: Comparison | None = None
        self._deadline = 0.0

    def register(self) -> None:
        self._process.commands.register(COMPARE_FLOWS, self._begin)
        self._process.commands.register(FLOW_DIFFERENCES, self._report)

    @cached_property
    def _session(self) -> SwitchSession:
        return self._process.switch_session()

    def _begin(self, words: list[str]) -> str:
        # Import late, so that the daemon's start does not load the text form of flows.
        from pyovn.controller.ofctrl.comparison import Comparison

        if self._comparison is None or self._comparison.result is not None:
            self._session.set_remotes([self._remote()] if self._remote() else [])
            self._comparison, self._deadline = (
                Comparison(self._switch, self._session.channel),
                self._process.loop.now() + COMPARISON_S,
            )
            self._process.loop.add(self)
        return ""

    def _report(self, words: list[str]) -> str:
        if self._comparison is None:
            raise CommandError(f"run {COMPARE_FLOWS} first")
        return "" if self._comparison.result is None else f"{json.dumps(self._comparison.result)}\n"

    def turn(self, now: float) -> bool:
        assert self._comparison is not None
        if now >= self._deadline:
            self._comparison.end({"error": f"the switch has not sent all flows within {COMPARISON_S} s"})
        elif self._comparison.advance():
            return True
        if self._comparison.result is None:
            return False
        self._session.set_remotes(())
        self._process.loop.remove(self)
        return True

    def due(self) -> float:
        return self._deadline
