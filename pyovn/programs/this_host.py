"""This machine as the `Host` of the commands of `pyovn`.

`pyovn why` has to start quickly, so most methods import their own modules.
"""

from __future__ import annotations

import gc
import os
import stat
import sys

from pyovn.cli.client import CommandError
from pyovn.command_io import blocking, compiler, ctl
from pyovn.command_io.ctl_client import time_of_day
from pyovn.command_io.lab_shell import is_directed_to_lab, refusal_in_lab
from pyovn.commands.host import DAEMON_TIMEOUT_S, RARELY, Host
from pyovn.core.printable import printable
from pyovn.core.role import reach_packages

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from types import ModuleType

    from pyovn.cli.client import Client, Target
    from pyovn.cli.ofctl.client import OpenFlowClient
    from pyovn.cli.style import Style
    from pyovn.command_io.local_daemons import LocalDaemons
    from pyovn.diagnostics.model.network.provenance import Copy
    from pyovn.diagnostics.model.zones.source import Source
    from pyovn.diagnostics.tools.doctor.system import System
    from pyovn.ovsdb.client.local import Local
    from pyovn.ovsdb.engine.database import Database
    from pyovn.ovsdb.storage.log import Contents

MAX_PROGRESS = 79
"""A longer line might wrap, and could then not be erased."""
USUAL_COLUMNS = 80


class ThisHost(Host):
    patience_s = 0
    _daemons: LocalDaemons | None = None

    def read(self, name: str) -> str:
        if name.startswith("/sys/") and is_directed_to_lab():
            raise CommandError(f"{name} does not describe a simulated host")
        return ctl.read_file(name)

    def write(self, name: str, text: str, *, sources: Sequence[str]) -> None:
        from pyovn.runtime.io.private_files import permissions_of, write_copy

        is_public = all(os.path.isfile(source) and permissions_of(source) & stat.S_IROTH for source in sources)
        try:
            write_copy(name, text.encode(), is_private=not is_public)
        except BrokenPipeError:
            raise
        except OSError as error:
            raise CommandError(f"{name}: {error.strerror}") from None

    def connect(self, target: Target) -> Client:
        return ctl.connect(target)

    def open_file(self, schema: ModuleType, name: str) -> tuple[Local, Copy]:
        from pyovn.command_io.file_records import FileRecords
        from pyovn.command_io.sources import open_file

        return open_file(schema, FileRecords(name))

    def records(self, database: str, name: str) -> tuple[Database, Contents]:
        from pyovn.command_io.database_copy import read_records

        return read_records(database, name)

    def is_bundle(self, name: str) -> bool:
        reach_packages()
        from pyovn.command_io.archives import is_bundle

        return is_bundle(name)

    def sources(self, schema: ModuleType, name: str, note: Callable[[str], None]) -> list[Source]:
        from pyovn.command_io.sources import sources_in

        return sources_in(schema, name, note, self.progress)

    def sample(self, name: str) -> str:
        from pyovn.samples import SAMPLES

        if name not in SAMPLES:
            raise CommandError(f"there is no sample '{name}'; choose from {', '.join(SAMPLES)}")
        return str(SAMPLES[name])

    def find_installation(self) -> None:
        from pyovn.command_io.installations import installed_settings

        os.environ.update(installed_settings(os.environ))

    def use_upstream(self, prefix: str | None) -> bool:
        from pyovn.replacement.directories import directories_in, directories_in_use, use_directories

        directories = directories_in_use() if prefix is None else directories_in([prefix])
        use_directories(directories)
        return bool(directories)

    def can_be_examined(self) -> bool:
        return not is_directed_to_lab()

    def require_examinable(self, argv: Sequence[str]) -> None:
        if is_directed_to_lab():
            raise CommandError(refusal_in_lab(argv))

    def system(self, timeout_s: int = DAEMON_TIMEOUT_S, limit_s: float = float("inf")) -> System:
        """See `Host`. `limit_s` is the time for all calls together."""
        reach_packages()
        if is_directed_to_lab():
            from pyovn.command_io.lab_system import LabSystem

            return LabSystem(timeout_s, limit_s)
        from pyovn.command_io.local_system import LocalSystem

        return LocalSystem(timeout_s, limit_s)

    def open_switch(self, timeout_s: int, remote: str) -> OpenFlowClient:
        from pyovn.command_io.bounded_switch import open_switch

        return open_switch(timeout_s, remote)

    def ask(self, daemon: str, words: Sequence[str]) -> str:
        from pyovn.command_io.local_daemons import LocalDaemons

        self._daemons = self._daemons or LocalDaemons()
        return self._daemons.ask(daemon, words)

    def ask_northd(self, command: str, request: str, *, is_long: bool = False) -> str | None:
        return compiler.ask(command, request, is_long=is_long)

    def ask_controller(self, command: str) -> str | None:
        return ctl.ask_controller(command)

    def is_hung(self, remote: str) -> bool:
        try:
            client = blocking.connect(remote)
            try:
                client.call("echo", [], DAEMON_TIMEOUT_S)
            finally:
                client.close()
        except (TimeoutError, blocking.ConnectError, blocking.CallError) as error:
            return isinstance(error, TimeoutError)
        return False

    def now(self) -> float:
        return time_of_day()

    def monotonic(self) -> float:
        from pyovn.command_io.bounded_switch import monotonic

        return monotonic()

    def time_of_day(self, seconds: float) -> str:
        from pyovn.command_io import polling

        return polling.time_of_day(seconds)

    def unique_name(self) -> str:
        return os.urandom(8).hex()

    def repeat(self, step: Callable[[], None], interval_s: float, finish: Callable[[], None], *, notice: str) -> None:
        from pyovn.command_io.polling import run_until_ended, sleep

        def work() -> None:
            step()
            sys.stderr.write(f"{notice}; press Ctrl-C to stop\n")
            while True:
                sleep(interval_s)
                step()

        run_until_ended(work, finish)

    def postpone_garbage_collection(self, objects: int = RARELY) -> None:
        gc.set_threshold(objects, 50, 100)

    def style(self) -> Style | None:
        if not sys.stdout.isatty():
            return None
        from pyovn.cli.style import Style

        has_color = not os.environ.get("NO_COLOR") and os.environ.get("TERM") != "dumb"
        return Style(os.get_terminal_size(sys.stdout.fileno()).columns or USUAL_COLUMNS, has_color=has_color)

    def has_reader(self) -> bool:
        return sys.stderr.isatty()

    def can_ask(self) -> bool:
        return sys.stdin is not None and sys.stdin.isatty() and sys.stdout.isatty()

    def confirm(self, question: str) -> bool:
        print(f"{question} [y/N] ", end="", flush=True)
        return sys.stdin.readline().strip().lower() in ("y", "yes")

    def progress(self, text: str) -> None:
        if self.has_reader():
            print(f"\r{printable(text)[:MAX_PROGRESS]}\x1b[K", end="", file=sys.stderr, flush=True)


class FlushedOutput:
    """The standard output, flushed after each write so that reports appear at once even in a pipe."""

    def write(self, text: str) -> None:
        print(text, end="", flush=True)
