"""The interface through which `pyovn why` and `pyovn check` reach the local machine's files and daemons."""

from __future__ import annotations

from pyovn.cli.client import CommandError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from types import ModuleType

    from pyovn.diagnostics.model.network.provenance import Copy
    from pyovn.diagnostics.model.zones.source import Source
    from pyovn.diagnostics.tools.doctor.system import System
    from pyovn.ovsdb.client.local import Local
    from pyovn.ovsdb.engine.database import Database
    from pyovn.ovsdb.storage.log import Contents


class HostAccess:
    """This base class gives no access. The real programs and the lab each have a subclass."""

    patience_s = 60
    """The seconds without a change after which `--watch` exits, unless it is given a time; 0 for never."""

    def read(self, name: str) -> str:
        """The text of a file, or for `-` of the standard input. Raises `CommandError`."""
        raise CommandError(f"{name}: this invocation of the command has no access to files")

    def database(self, schema: ModuleType, name: str) -> Local:
        """The database in a file. Raises `CommandError`."""
        raise CommandError(f"{name}: a remote begins with unix:, tcp: or ssl:")

    def open_file(self, schema: ModuleType, name: str) -> tuple[Local, Copy]:
        """Like `database`, with the origin of the rows."""
        from pyovn.diagnostics.model.network.provenance import Copy

        return self.database(schema, name), Copy(name)

    def records(self, database: str, name: str) -> tuple[Database, Contents]:
        """The database of this name in a file, in the file's own schema, and the file's records. Raises
        `CommandError`.
        """
        raise CommandError(f"{name}: this invocation of the command has no access to files")

    def is_bundle(self, name: str) -> bool:
        """Whether this is a directory or an archive."""
        return False

    def sources(self, schema: ModuleType, name: str, note: Callable[[str], None]) -> list[Source]:
        """The databases in a file, directory or archive. Raises `CommandError`."""
        from pyovn.diagnostics.model.zones.source import LoadedSource

        return [LoadedSource(name, schema.SCHEMA, self.database(schema, name))]

    def progress(self, text: str) -> None:
        """Show the state of a long task on a terminal. The empty text erases it."""

    def system(self) -> System | None:
        """Access to the local machine for the checks of `pyovn doctor`; None if they cannot run here."""
        return None

    def now(self) -> float:
        """The Unix time; 0 if it is not known."""
        return 0

    def is_hung(self, remote: str) -> bool:
        """Whether a local database server accepts a connection, but does not answer."""
        return False

    def ask_compiler(self, request: str) -> str | None:
        """The reply of the local ovn-northd to the command `pyovn/why`; None if it does not answer."""
        return None

    def have_fix_tested(self, request: str) -> str | None:
        """The same for the command `pyovn/test-fix`."""
        return None
