"""The setup of `ovs-vswitchd`, which is configured by an Open_vSwitch database.

The caller supplies the network devices, real or simulated.
"""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial

from pyovn.core.failure import log_skipped
from pyovn.core.loop import Task
from pyovn.core.machine import NEVER
from pyovn.core.management import CommandError, Later
from pyovn.daemons.process import DaemonProcess
from pyovn.schemas import vswitch
from pyovn.vswitch.commands.command import Command, CommandRefused
from pyovn.vswitch.commands.contents import COMMANDS
from pyovn.vswitch.datapath.interface import DatapathError
from pyovn.vswitch.switch import Switch

LOCK = "ovs_vswitchd"
"""The name of the database lock that the host's active ovs-vswitchd holds."""

PATIENCE_S = 30.0
"""The maximum time that `--detach` waits for the bridges to be configured. Upstream waits without a limit if the
database is unreachable.
"""

log = logging.getLogger("bridge")


def setup(process: DaemonProcess, attach: Callable[[Switch], Task]) -> Switch:
    """Connect to the Open_vSwitch database.

    `attach` returns the task that runs the `Switch` state machine and carries out its effects.
    """
    remote = process.options.operands[0] if process.options.operands else f"unix:{process.paths.rundir}/db.sock"
    replica = process.replica(vswitch, remote, lock=LOCK)
    replica.reconnect.probe_every("")
    # A restarted database lacks the ephemeral columns. ovn-controller needs `datapath_id` and `bfd_status`, so do not
    # back off.
    replica.reconnect.max_backoff_s = replica.reconnect.min_backoff_s
    switch = Switch(replica)
    switch.ofproto.read_epoch_s = lambda: process.world.now_ms() / 1000 - process.loop.now()
    process.loop.add(attach(switch))
    process.loop.add(Starting(process, switch))
    process.loop.add(answers := Answers(process, switch))
    for command in COMMANDS:
        run = partial(answers.begin, command)
        process.commands.register(
            command.name, run, usage=command.usage, min_args=command.min_args, max_args=command.max_args
        )
    return switch


class Starting:
    """A task that reports the daemon as ready once the bridges are configured, and logs an error if another
    ovs-vswitchd holds the database lock.
    """

    def __init__(self, process: DaemonProcess, switch: Switch) -> None:
        self._process = process
        self._switch = switch
        self._ends = process.loop.now() + PATIENCE_S
        self._is_locked_out = False

    def turn(self, now: float) -> bool:
        store = self._switch.store
        is_locked_out = store.connected and not (store.has_lock and self._switch.may_lead)
        if is_locked_out and not self._is_locked_out:
            log.error(
                "another ovs-vswitchd process is running, disabling this process (pid %d) until it goes away",
                self._process.pid,
            )
        self._is_locked_out = is_locked_out
        if self._ends is not NEVER and (is_locked_out or self._switch.is_settled or now >= self._ends):
            if now >= self._ends:
                log.warning(
                    "the configuration is not fully applied after %g s; continuing in the background", PATIENCE_S
                )
            self._ends = NEVER
            self._process.ready()
        return False

    def due(self) -> float:
        return self._ends


class Answers:
    """A task that runs the unixctl commands of ovs-vswitchd. Long commands take turns, one in each loop iteration."""

    def __init__(self, process: DaemonProcess, switch: Switch) -> None:
        self._process = process
        self._switch = switch
        self._running: deque[tuple[Command, Iterator[str], Later]] = deque()

    def begin(self, command: Command, words: list[str]) -> str | Later:
        """Run a command. Returns its output, or a `Later` if it needs more than one loop iteration."""
        with self._errors_of(command):
            output = command.answer(self._switch, words, self._process.loop.now())
            if isinstance(output, str):
                return output
            text, has_ended = self._read(output)
        if has_ended:
            return text
        self._running.append((command, output, later := Later(parts=deque([text]))))
        return later

    def turn(self, now: float) -> bool:
        """Continue one long-running command.

        It runs to the end even if its client has disconnected, because it may change state, as a flush does.
        """
        if not self._running:
            return False
        command, output, later = self._running.popleft()
        try:
            with self._errors_of(command):
                text, has_ended = self._read(output)
        except CommandError as error:
            later.finish(str(error))
            return True
        if text and not later.is_abandoned:
            later.parts.append(text)
        if has_ended:
            later.finish()
        else:
            self._running.append((command, output, later))
        return True

    def _read(self, output: Iterator[str]) -> tuple[str, bool]:
        """The output of one share of time, and whether the command has ended."""
        parts: list[str] = []
        has_ended = self._switch.ofproto.budget.run(map(parts.append, output))
        return "".join(parts), has_ended

    def due(self) -> float:
        return 0.0 if self._running else NEVER

    @contextmanager
    def _errors_of(self, command: Command) -> Iterator[None]:
        try:
            yield
        except (CommandRefused, DatapathError) as error:
            # Prefix the errors of `dpctl/` commands with the program's name, as ovs-dpctl does.
            speaker = f"{self._process.name}: " if command.name.startswith("dpctl/") else ""
            raise CommandError(f"{speaker}{error}") from None
        except Exception as error:
            log_skipped(f"the command {command.name}", error)
            raise CommandError(
                f"{command.name} failed because of a bug in ovs-vswitchd; its log has the details"
            ) from None
