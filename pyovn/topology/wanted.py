"""Computes the rows that a file describes, by running its commands on an empty database in memory."""

from __future__ import annotations

import re
import shlex
from itertools import count
from typing import Any

from pyovn.cli.client import CommandError, ServerError
from pyovn.cli.ctl import grammar
from pyovn.cli.ctl.datum import symbol
from pyovn.cli.ctl.references import check_symbols, warn_of_lost
from pyovn.cli.ctl.rows import Row as NewRow
from pyovn.cli.ctl.rows import Rows
from pyovn.cli.ctl.settings import warn_of_settings
from pyovn.cli.nbctl import FAMILIES, PROGRAM, check_rows
from pyovn.core.mistake import Mistake
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.protocol.wire import transact_json
from pyovn.ovsdb.row import schema_of, tables_of
from pyovn.schemas import nb
from pyovn.topology.file import Topology
from pyovn.topology.formats import at
from pyovn.topology.layout import InUse, Key, Layout
from pyovn.topology.rows import GLOBAL, SERVER_TABLES, Row, Snapshot, own_schema, own_schema_json
from pyovn.topology.script import TUNNEL_MTU, Script

NBCTL = "ovn-nbctl"
SKIPPED_COMMANDS = {"wait-until", "problems", *FAMILIES["ctl.connection"].split(), *FAMILIES["ctl.ssl"].split()}
"""The commands of ovn-nbctl that need the daemons, or that configure the database's server."""
_LITERAL = re.compile(r"""'[^']*'|"(?:[^"\\$`]|\\[^$`])*"|\\.|(?<!\S)#.*""")
"""The parts of a line in which a shell expands nothing."""
_FOR_SHELL = re.compile(r"[$`|&;<>()\n]")


class LocalClient:
    """A `Client` of a northbound database in this process."""

    def __init__(self, database: Database) -> None:
        self._database = database

    def call(self, method: str, params: list[Any], /) -> Any:
        if method == "get_schema":
            return own_schema_json()
        return transact_json(self._database, params[1:])

    def wait(self, seconds: float | None, /) -> list[tuple[str, Any]]:
        return []

    def close(self) -> None: ...


class _Transaction(Rows):
    """Remembers the key of the file for which each row is made."""

    def __init__(self, client: LocalClient) -> None:
        super().__init__(client, own_schema(), PROGRAM.keys)
        self.key: Key = ()
        self._keys: dict[str, Key] = {}

    def new(self, table: str, /, uuid: str = "", **columns: Any) -> NewRow:
        row = super().new(table, uuid, **columns)
        self._keys[symbol(row.uuid)] = self.key
        return row

    def run(self, calls: list[grammar.Call]) -> Any:
        """Returns the result of the last command."""
        result = None
        for call in calls:
            result = call.command.function(self, *call.arguments, **call.options)
        return result

    def commit(self) -> dict[str, Key]:
        """Returns the key of each new row, by its UUID."""
        operations = [operation for operation in self.operations() if operation["op"] != "wait"]
        keys = {}
        results = self.client.call("transact", [nb.SCHEMA, *operations])
        for result in results:
            if result and "error" in result:
                raise CommandError(result.get("details") or result["error"])
        for operation, result in zip(operations, results):
            if operation["op"] == "insert":
                keys[result["uuid"][1]] = self._keys.get(operation.get("uuid-name", ""), self.key)
        return keys


class Wanted:
    """The rows of a file. The constructor raises `TopologyFileError`."""

    def __init__(self, topology: Topology, in_use: InUse | None = None) -> None:
        self.topology = topology
        self.layout = Layout(topology, in_use)
        self.skipped_lines: list[str] = []
        """The lines of `commands` that only the lab can run."""
        self.warnings: list[str] = []
        uuids = map("{:08x}-0000-4000-8000-f11e00000000".format, count(1))
        self._client = LocalClient(Database(schema_of(nb), tables_of(nb), uuids.__next__))
        self._keys = self._run_keys(Script(self.layout, tunnel_mtu=TUNNEL_MTU, real_chassis=True))
        for line in topology.commands:
            with at(topology.lines, "commands", line):
                self._run_line(line)
        self.rows = Snapshot.read(self._client)
        with at(topology.lines, "commands"):
            if any(self.rows.tables[table] for table in SERVER_TABLES):
                raise Mistake("a file cannot configure the database's server; run ovn-nbctl for that")

    def key_of(self, row: Row) -> Key:
        """The key of the file that has made a row."""
        return ("commands",) if row.table == GLOBAL else self._keys[row.uuid]

    def _run_keys(self, script: Script) -> dict[str, Key]:
        transaction = _Transaction(self._client)
        transaction.singleton(GLOBAL)
        uuids: dict[str, str] = {}
        for number, step in enumerate(script):
            transaction.key = step.key
            try:
                _, calls = grammar.parse(PROGRAM, step.resolved(uuids))
                made = transaction.run(calls)
            except CommandError as error:
                with at(self.topology.lines, *step.key):
                    raise Mistake(str(error)) from None
            if step.makes:
                uuids[step.makes] = made.uuid
            if "@row" in transaction.symbols:
                transaction.symbols[f"@row{number}"] = transaction.symbols.pop("@row")
        try:
            return transaction.commit()
        except CommandError as error:
            with at(self.topology.lines):
                raise Mistake(str(error)) from None

    def _run_line(self, line: str) -> None:
        words = self._arguments(line)
        if words is None:
            self.skipped_lines.append(line)
            return
        transaction = _Transaction(self._client)
        transaction.key = ("commands", line)
        try:
            options, calls = grammar.parse(PROGRAM, words)
            if options.database is not None or options.daemon or options.check:
                raise CommandError("leave out --db, --check and the options of the daemon mode")
            usable = [call for call in calls if call.command.name not in SKIPPED_COMMANDS]
            if options.dry_run or options.preview or not usable:
                self.skipped_lines.append(line)
                return
            if len(usable) < len(calls):
                self.skipped_lines += (f"{NBCTL} {call.command.name}" for call in calls if call not in usable)
            transaction.run(usable)
            check_symbols(transaction)
            warn_of_lost(transaction, PROGRAM.module_name)
            warn_of_settings(transaction, PROGRAM.module_name)
            self.warnings += (text for _, text in transaction.warnings)
            check_rows(transaction)
            self._keys |= transaction.commit()
        except (CommandError, ServerError) as error:
            raise Mistake(f"{line}: {error}") from None

    def _arguments(self, line: str) -> list[str] | None:
        """The arguments in a line `[HOST] ovn-nbctl ARG…`; None for a line that does not mention ovn-nbctl.

        Any other line is refused, because skipping it could leave out a rule.
        """
        if NBCTL not in line:
            return None
        if found := _FOR_SHELL.search(_LITERAL.sub("", line)):
            raise Mistake(f"{line}: `{found[0]}` needs a shell; write one plain command, with matches in single quotes")
        try:
            words = shlex.split(_LITERAL.sub(lambda part: "" if part[0][0] == "#" else part[0], line))
        except ValueError:
            raise Mistake(f"{line}: a quotation mark is not closed") from None
        if words[:1] and words[0] in self.topology.hosts:
            del words[0]
        if words[:1] != [NBCTL]:
            raise Mistake(f"{line}: begin the line with {NBCTL}, or with one of the file's hosts and {NBCTL}")
        return words[1:]
