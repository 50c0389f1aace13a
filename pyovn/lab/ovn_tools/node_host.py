"""A simulated node as the `Host` of the commands of `pyovn`."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime
from types import ModuleType
from typing import TYPE_CHECKING

from pyovn.cli.client import CommandError, Target
from pyovn.cli.ofctl.client import OpenFlowClient
from pyovn.commands.host import DAEMON_TIMEOUT_S, Host
from pyovn.core.file_text import text_of
from pyovn.core.management import CommandError as Refused
from pyovn.core.management import Later
from pyovn.lab.files import FileError
from pyovn.lab.ovn_tools.database_files import read_database, read_records
from pyovn.lab.ovn_tools.node_system import NodeSystem
from pyovn.lab.ovn_tools.openflow import open_switch
from pyovn.lab.ovn_tools.run import NodeRun
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.jobs import Job
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.storage.log import Contents

if TYPE_CHECKING:
    from pyovn.cli.client import Client


class NodeHost(Host):
    def __init__(self, run: NodeRun) -> None:
        self._run = run
        self._node = run.node

    def read(self, name: str) -> str:
        return text_of(self._run.read(name))

    def write(self, name: str, text: str, *, sources: Sequence[str]) -> None:
        try:
            self._node.shell.files.write(name, text)
        except FileError as error:
            raise CommandError(f"{name}: {error}") from None

    def connect(self, target: Target) -> Client:
        return self._run.connect(target)

    def database(self, schema: ModuleType, name: str) -> Local:
        return read_database(self._node, schema, name)

    def records(self, database: str, name: str) -> tuple[Database, Contents]:
        return read_records(self._node, database, name)

    def northbound_file(self, env: Mapping[str, str]) -> str:
        return "/var/lib/ovn/ovnnb_db.db"

    def can_be_examined(self) -> bool:
        return True

    def system(self, timeout_s: int = DAEMON_TIMEOUT_S) -> NodeSystem:
        return NodeSystem(self._node)

    def open_switch(self, timeout_s: int, remote: str) -> OpenFlowClient:
        return open_switch(self._node, remote, {})

    def ask(self, daemon: str, words: Sequence[str]) -> str:
        process = self._node.daemons[daemon]
        if not process.running:
            raise CommandError(f"{daemon} does not answer: it is not running")
        try:
            reply = process.process.commands.call(words[0], list(words[1:]))
        except Refused as error:
            raise CommandError(f"{daemon}: {error}") from None
        process.ring()
        if not isinstance(reply, Later):
            return reply
        world = self._node.world
        if not world.run_until(lambda: reply.done, world.now + DAEMON_TIMEOUT_S) or reply.problem:
            raise CommandError(f"{daemon}: {reply.problem or 'no answer'}")
        return reply.text

    def now(self) -> float:
        return self.system().now()

    def switch_time(self) -> float:
        return self._node.world.now

    def time_of_day(self, seconds: float) -> str:
        return f"{datetime.fromtimestamp(seconds, UTC):%H:%M:%S}"

    def unique_name(self) -> str:
        return f"{self._node.world.now}:{len(self._node.shell.jobs.running)}"

    def repeat(self, step: Callable[[], None], interval_s: float, finish: Callable[[], None], *, notice: str) -> None:
        """See `Host`. The command goes on as a background job, because the lab has only one prompt."""
        run = self._run
        name = f"{run.name} {run.words[0]}"
        world = self._node.world
        jobs = self._node.shell.jobs
        errors: list[CommandError] = []

        def try_step() -> None:
            try:
                step()
            except CommandError as error:
                errors.append(error)

        def again() -> None:
            if job in jobs.running and not errors:
                try_step()
                world.after(interval_s, again)

        def end() -> Outcome:
            try_step()
            finish()
            run.err.writelines(f"{name}: {error}\n" for error in errors[:1])
            return run.take(2 if errors else 0)

        step()
        jobs.add(job := Job(" ".join([run.name, *run.words]), end))
        world.after(interval_s, again)
        run.err.write(jobs.hint(f"{name}: runs in the background; `fg` stops it and shows its output\n").err)
