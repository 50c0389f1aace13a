"""The interface through which the commands reach the files, daemons and terminal of their machine."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.core.paths import ovn_paths

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from types import ModuleType

    from pyovn.cli.client import Client, Target
    from pyovn.cli.ofctl.client import OpenFlowClient
    from pyovn.cli.style import Style
    from pyovn.diagnostics.model.network.provenance import Copy
    from pyovn.diagnostics.model.zones.source import Source
    from pyovn.diagnostics.tools.doctor.system import System
    from pyovn.ovsdb.client.local import Local
    from pyovn.ovsdb.engine.database import Database
    from pyovn.ovsdb.storage.log import Contents

DAEMON_TIMEOUT_S = 5
RARELY = 3_000_000
"""A number of new objects between two garbage collections."""


def _no_access(thing: str) -> CommandError:
    return CommandError(f"this invocation of the command has no access to {thing}")


class Host:
    """This base class gives no access. `programs/this_host.py` and `lab/ovn_tools/node_host.py` have the subclasses.

    Unless its docstring names another error, a method that fails raises `CommandError`.
    """

    patience_s = 60
    """The seconds without a change after which `--watch` exits, unless it is given a time; 0 for never."""

    # Files

    def read(self, name: str) -> str:
        """The text of a file, or for `-` of the standard input."""
        raise _no_access(name)

    def write(self, name: str, text: str, *, sources: Sequence[str]) -> None:
        """Write a file that only those may read who can read the files in `sources`."""
        raise _no_access(name)

    # Databases

    def connect(self, target: Target) -> Client:
        """Connect to a database server, or read a database's file. Also raises `Unreachable`."""
        raise _no_access(target.remotes)

    def database(self, schema: ModuleType, name: str) -> Local:
        """The database in a file."""
        raise CommandError(f"{name}: a remote begins with unix:, tcp: or ssl:")

    def open_file(self, schema: ModuleType, name: str) -> tuple[Local, Copy]:
        """Like `database`, with the origin of the rows."""
        from pyovn.diagnostics.model.network.provenance import Copy

        return self.database(schema, name), Copy(name)

    def records(self, database: str, name: str) -> tuple[Database, Contents]:
        """The database of this name in a file, in the file's own schema, and the file's records."""
        raise _no_access(name)

    def is_bundle(self, name: str) -> bool:
        """Whether this is a directory or an archive."""
        return False

    def sources(self, schema: ModuleType, name: str, note: Callable[[str], None]) -> list[Source]:
        """The databases in a file, directory or archive."""
        from pyovn.diagnostics.model.zones.source import LoadedSource

        return [LoadedSource(name, schema.SCHEMA, self.database(schema, name))]

    def sample(self, name: str) -> str:
        """The directory of a sample cloud."""
        raise _no_access("the sample clouds")

    def northbound_file(self, env: Mapping[str, str]) -> str:
        """The usual file of the local northbound server."""
        return f"{ovn_paths(env).dbdir}/ovnnb_db.db"

    def find_installation(self) -> None:
        """Add the databases of a cloud's own installation to the environment, unless that names any."""

    def use_upstream(self, prefix: str | None) -> bool:
        """Add the directories of upstream's installation in a prefix, or in the usual ones, to the environment. Returns
        whether there is one.
        """
        return False

    # Daemons

    def can_be_examined(self) -> bool:
        """Whether `system` has the devices, files and processes that belong to the daemons."""
        return False

    def require_examinable(self, argv: Sequence[str]) -> None:
        """Refuse the command line `pyovn ARGV…` if it would examine another machine than that of the daemons."""

    def system(self, timeout_s: int = DAEMON_TIMEOUT_S) -> System:
        """Access to the machine for the checks of `pyovn doctor`. Each of its calls waits at most `timeout_s`."""
        raise _no_access("the machine")

    def open_switch(self, timeout_s: int, remote: str) -> OpenFlowClient:
        raise _no_access(remote)

    def ask(self, daemon: str, words: Sequence[str]) -> str:
        """A local daemon's reply to a management command."""
        raise _no_access(daemon)

    def ask_northd(self, command: str, request: str, *, is_long: bool = False) -> str | None:
        """The reply of the local ovn-northd to a command of pyovn's own; None if it does not answer."""
        return None

    def ask_controller(self, command: str) -> str | None:
        """The same for ovn-controller."""
        return None

    def is_hung(self, remote: str) -> bool:
        """Whether a local database server accepts a connection, but does not answer."""
        return False

    # Time

    def now(self) -> float:
        """The Unix time; 0 if it is not known."""
        return 0

    def switch_time(self) -> float:
        """The time by the clock with which the switch stamps its samples."""
        return self.now()

    def monotonic(self) -> float:
        return self.switch_time()

    def time_of_day(self, seconds: float) -> str:
        """A time stamp of the switch, such as `12:01:07`."""
        raise _no_access("the clock")

    # The process

    def unique_name(self) -> str:
        """A name that no other running command gets."""
        raise _no_access("the machine")

    def repeat(self, step: Callable[[], None], interval_s: float, finish: Callable[[], None], *, notice: str) -> None:
        """Call `step` now and at each interval until the user stops the command, and then `finish`. `notice` tells the
        user what is going on.
        """
        raise _no_access("the clock")

    def postpone_garbage_collection(self, objects: int = RARELY) -> None:
        """Rows and results are long-lived and have no cycles, so frequent collections would only cause pauses."""

    # The terminal

    def style(self) -> Style | None:
        """The style of the standard output; None unless that is a terminal."""
        return None

    def has_reader(self) -> bool:
        """Whether the standard error is a terminal."""
        return False

    def can_ask(self) -> bool:
        """Whether a user at a terminal could answer `confirm`."""
        return False

    def confirm(self, question: str) -> bool:
        raise _no_access("a terminal")

    def progress(self, text: str) -> None:
        """Show the state of a long task on a terminal. The empty text erases it."""
