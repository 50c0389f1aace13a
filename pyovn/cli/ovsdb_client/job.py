"""The context in which an `ovsdb-client` command runs: its session, arguments and console."""

from __future__ import annotations

from pyovn.cli import operations as ops
from pyovn.cli.client import CommandError
from pyovn.cli.table import escaped, json_text, render
from pyovn.core.json_values import value_of
from pyovn.core.value import Value

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from typing import Any, Protocol

    from pyovn.cli.options import Options
    from pyovn.cli.table import Grid, Style

    OnNotification = Callable[[str, Any], None]
    """A callback that receives a notification's method and parameters."""
    Asked = Mapping[str, tuple[Callable[[list[str]], str], int]]
    """Management commands by name, each with its handler and number of arguments."""

    class RpcClient(Protocol):
        """A JSON-RPC session with a server."""

        notifications: list[tuple[str, object]]

        def call(self, method: str, params: Any, /) -> object:
            """The result of a request."""

        def ask(self, method: str, params: Any, /) -> int:
            """Send a request; returns its number for `answer`."""

        def answer(self, ident: int, /) -> object:
            """Wait for the reply to a request."""

        def wait(self, seconds: float, /) -> object:
            """Return when a notification has arrived, or after `seconds`."""


def json_in(argument: str) -> Any:
    """The JSON value in an argument."""
    try:
        return value_of(argument)
    except ValueError:
        # Only the `json` module, which is slow to import, can say what is wrong.
        import json

    try:
        return json.loads(argument)
    except (ValueError, RecursionError) as error:
        raise CommandError(f'"{argument}": {error}') from None


def database_states(client: RpcClient) -> dict[str, dict[str, Any]]:
    """The state of each database in `_Server`: its `model`, and whether it is `connected` and the `leader`. Empty for
    old servers.
    """
    names = client.call("list_dbs", [])
    if not isinstance(names, list) or "_Server" not in names:
        return {}
    select = ops.select("Database", [], ["name", "model", "connected", "leader"])
    results = client.call("transact", ["_Server", select])
    assert isinstance(results, list)
    return {row["name"]: row for row in results[0]["rows"]}


class ClientConsole(Value, frozen=True):
    """The I/O functions that a command uses."""

    write: Callable[[str], object]
    read: Callable[[str], bytes]
    """The content of a file; `-` is the standard input."""
    wall_s: Callable[[], float]
    ready: Callable[[], None]
    """Signals that start-up is complete, so that the parent process of a detached client can exit."""
    follow: Callable[[OnNotification, Asked], None]
    """Delivers notifications to a callback, and serves the given management commands, until the process ends.

    It calls `ready` as soon as it accepts these commands.
    """


class Job(Value, frozen=True):
    """A command in progress: its connection, its database ("" for a command on the server), its arguments, its output
    style.
    """

    client: RpcClient
    remote: str
    database: str
    words: Sequence[str]
    style: Style
    options: Options
    console: ClientConsole

    def request_db_change_notifications(self) -> None:
        """Ask the server to notify this session when a database is removed or converted, instead of disconnecting it.
        Does nothing with --no-db-change-aware.
        """
        if "no-db-change-aware" not in self.options:
            self.client.call("set_db_change_aware", [True])

    def print(self, grid: Grid, caption: str = "", *, first: bool = True) -> None:
        """Print a table, after an empty line unless it is the `first`."""
        table = render(grid, self.style)
        if self.style.format == "json":
            self.console.write(
                json_text({"caption": caption, **value_of(table)}, self.style.pretty) + "\n" if caption else table
            )
            return
        if self.style.format == "html":
            start, rest = table.split("\n", 1)
            self.console.write(f"{start}\n    <caption>{escaped(caption)}</caption>\n{rest}" if caption else table)
            return
        self.console.write(("" if first else "\n") + (f"{caption}\n" if caption else "") + table)

    def schema(self) -> dict[str, Any]:
        answer = self.client.call("get_schema", [self.database])
        assert isinstance(answer, dict)
        return answer

    def state_of(self, database: str) -> dict[str, Any]:
        """The row of `_Server` for a database (`model`, `connected`, `leader`); empty if there is none."""
        return database_states(self.client).get(database, {})

    def select(self, columns: Mapping[str, Sequence[str]]) -> dict[str, list[dict[str, Any]]]:
        """Select these columns of all rows of these tables. One transaction is used, so the result is a consistent
        snapshot.
        """
        selects = [ops.select(table, [], wanted) for table, wanted in columns.items()]
        results = self.client.call("transact", [self.database, *selects])
        assert isinstance(results, list)
        for result in results:
            if "error" in result:
                raise CommandError(f"transaction returned error: {json_text(result)}")
        return {table: result["rows"] for table, result in zip(columns, results)}
