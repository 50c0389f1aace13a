"""`ovs-vswitchd`: the switch daemon, driven by an Open_vSwitch database."""

from __future__ import annotations

import logging
import os
from collections.abc import Sequence
from typing import TYPE_CHECKING

from pyovn.machine import NEVER

if TYPE_CHECKING:
    from pyovn.runtime.daemon.program import Process, Program
    from pyovn.runtime.switch.dummy import Dummies
    from pyovn.vswitch.commands.command import Command
    from pyovn.vswitch.switch import Switch

LOCK = "ovs_vswitchd"
"""The database lock of the host's active switch."""

PATIENCE_S = 30.0
"""How long `--detach` waits for the bridges. The reference waits without a limit if the database is not reachable."""

log = logging.getLogger("bridge")


def main(argv: Sequence[str] | None = None) -> int:
    """Run the daemon; its exit status."""
    from pyovn.runtime.daemon.program import run_program

    return run_program(program(), argv)


def program() -> Program:
    """The program's options and setup."""
    from pyovn.cli.options import Option
    from pyovn.runtime.daemon.privileges import CAP_NET_ADMIN, CAP_NET_BIND_SERVICE, CAP_NET_RAW, CAP_SYS_ADMIN
    from pyovn.runtime.daemon.program import Program

    options = (Option("enable-dummy", "optional", help="devices are made up, so that no right is needed: for tests"),)
    # Finding the eBPF programs of an earlier process, by their ids, takes CAP_SYS_ADMIN.
    kept = (CAP_NET_BIND_SERVICE, CAP_NET_ADMIN, CAP_NET_RAW, CAP_SYS_ADMIN)
    return Program("ovs-vswitchd", "the switch", _set_up, options, "[DATABASE]", 1, ready_after_setup=False, capabilities=kept)


def _set_up(process: Process) -> None:
    """Connect to the database, and attach the switch to devices and sockets."""
    from pyovn.ovsdb.replica import Replica
    from pyovn.runtime.switch.task import SwitchTask
    from pyovn.schemas import vswitch
    from pyovn.vswitch.switch import Switch

    remote = process.options.operands[0] if process.options.operands else f"unix:{process.paths.rundir}/db.sock"
    replica = Replica(vswitch, [remote], lock=LOCK)
    replica.reconnect.probe_every("")
    process.link(replica)
    switch = Switch(replica)
    task = SwitchTask(process, switch, _dummies(process, switch) if "enable-dummy" in process.options else None)
    process.loop.add(task)
    process.loop.add(Starting(process, switch))

    def leave(words: list[str]) -> str:
        task.is_final = "--cleanup" in words
        return process.leave(words)

    process.commands.register("exit", leave, usage="[--cleanup]", most=1)
    _offer_commands(process, switch)


class Starting:
    """A task that completes the start of a detached daemon once the bridges exist, and logs if another switch has the lock."""

    def __init__(self, process: Process, switch: Switch) -> None:
        self._process, self._switch = process, switch
        self._ends = process.loop.now() + PATIENCE_S
        self._is_locked_out = False

    def turn(self, now: float) -> bool:
        """See `Task`."""
        store = self._switch.store
        is_locked_out = store.connected and not (store.has_lock and self._switch.may_lead)
        if is_locked_out and not self._is_locked_out:
            log.error("another ovs-vswitchd process is running, disabling this process (pid %d) until it goes away", os.getpid())
        self._is_locked_out = is_locked_out
        if self._ends is not NEVER and (is_locked_out or self._switch.is_settled or now >= self._ends):
            if now >= self._ends:
                log.warning("not everything that the database asks for is there after %g s; going on in the background", PATIENCE_S)
            self._ends = NEVER
            self._process.ready()
        return False

    def due(self) -> float:
        """See `Task`."""
        return self._ends


def _dummies(process: Process, switch: Switch) -> Dummies:
    """Replace all devices by dummy ones, and register the commands for tests."""
    from pyovn.runtime.daemon.timewarp import offer_time
    from pyovn.runtime.switch.dummy import Dummies
    from pyovn.runtime.switch.dummy_commands import offer_dummies

    dummies = Dummies(process, switch)
    # Tests rely on TCP sequence checks. With real devices they are off by default, as they keep connections from the fast path.
    switch.ofproto.conntrack.checks_sequence = True
    offer_dummies(process.commands, dummies)
    offer_time(process.commands, process.loop)
    return dummies


def _offer_commands(process: Process, switch: Switch) -> None:
    """Register the management commands, besides those of every daemon."""
    from pyovn.failure import tell_left_out
    from pyovn.management import CommandError
    from pyovn.runtime.switch.qos_commands import offer_qos
    from pyovn.vswitch.commands.command import CommandRefused
    from pyovn.vswitch.commands.contents import COMMANDS

    def offer(command: Command) -> None:
        # The same commands as in ovs-dpctl, with a prefix.
        speaker = f"{process.name}: " if command.name.startswith("dpctl/") else ""

        def run(words: list[str]) -> str:
            try:
                return command.answer(switch, words, process.loop.now())
            except CommandRefused as error:
                raise CommandError(f"{speaker}{error}") from None
            except Exception as error:
                tell_left_out(f"the command {command.name}", error)
                raise CommandError(f"{command.name} failed by a bug of the switch; its log has the details") from None

        process.commands.register(command.name, run, usage=command.usage, least=command.least, most=command.most)

    offer_qos(process.commands, switch)
    for command in COMMANDS:
        offer(command)


if __name__ == "__main__":
    raise SystemExit(main())
