"""`pyovn undo`: lists the latest commits of the northbound database, and reverts those that the user names."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import TYPE_CHECKING

from pyovn.cli.client import CommandError
from pyovn.cli.options import Option
from pyovn.commands import databases
from pyovn.commands.call import Call
from pyovn.commands.databases import NORTHBOUND
from pyovn.commands.syntax import Syntax
from pyovn.core.paths import default_nb_db, is_file
from pyovn.core.printable import printable
from pyovn.diagnostics.model.database.row_changes import change_lines
from pyovn.diagnostics.tools.history.undo_plan import (
    NAME,
    UndoRefused,
    configuring,
    plan,
    summary,
)
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.operation import Operation
from pyovn.ovsdb.protocol.wire import operations_to_json
from pyovn.ovsdb.storage.log import Contents
from pyovn.ovsdb.storage.undo import (
    PastCommit,
    past_commits,
)

if TYPE_CHECKING:
    from pyovn.cli.client import Client

LAST = "last"
MIN_NAME = 4
LISTED = 20
OPTIONS = (
    Option("dry-run", short="n", help="show the changes without committing them"),
    Option("all", help=f"list all transactions, not only the latest {LISTED}"),
    Option("json", help="list the transactions as JSON"),
    Option("file", "required", metavar="FILE", help="the northbound database file; in a cluster, that of any member"),
    Option("db", "required", metavar="REMOTES", help="remotes of the northbound database's server"),
)
USAGE = """\
usage: pyovn undo [OPTIONS] [TRANSACTION...]

Lists the latest transactions of the northbound database, or reverts the given ones. Later transactions are kept.
TRANSACTION is an id from the list, ID.. for that transaction and all later ones, or `last`.
"""
SYNTAX = Syntax(
    USAGE,
    OPTIONS,
    databases=databases.declare_options(
        nb="--db or --file, as the other commands spell them; also a directory or an archive", sb="is not needed"
    ),
    error_status=1,
)


def run(call: Call) -> int:
    call.databases.choose_only_zone("this command")
    server = _named_server(call)
    # A named server must answer, even for a list. Otherwise the local file could be taken for that server's.
    client = call.databases.open(NORTHBOUND, server).client if server else None
    copy, contents = _history(call)
    commits = configuring(past_commits(copy, contents))
    if call.words:
        lines = _revert(call, copy, commits, client)
    else:
        lines = _listing(commits if "all" in call.options else commits[-LISTED:], as_json="json" in call.options)
    call.out.write("".join(f"{line}\n" for line in lines))
    return 0


def _named_server(call: Call) -> str:
    """The server that an option names; empty if there is none."""
    source = call.databases.given(NORTHBOUND)
    return call.options.get("db") or ("" if is_file(source) else source)


def _history(call: Call) -> tuple[Database, Contents]:
    """The database in the file that has the history, and that file's records."""
    if file := call.options.get("file"):
        return call.databases.records(file)
    if call.databases.is_file(NORTHBOUND):
        return call.databases.records(call.databases.remote(NORTHBOUND))
    try:
        return call.databases.records(call.host.northbound_file(call.env))
    except CommandError as error:
        raise CommandError(
            f"{error}; run this on a central node, and name the northbound database's file by --file"
        ) from None


def _revert(call: Call, copy: Database, commits: Sequence[PastCommit], client: Client | None) -> list[str]:
    """Revert the transactions that the operands name; returns the lines to print."""
    chosen = named(commits, call.words)
    try:
        operations, changes = plan(copy, commits, chosen)
    except UndoRefused as error:
        raise CommandError(str(error)) from None
    if not changes:
        return ["These transactions cancel each other, so nothing changes."]
    lines = [*map(summary, chosen), "", *change_lines(changes), ""]
    if "dry-run" in call.options:
        return [*lines, "Nothing was changed."]
    if client is None:
        remote = default_nb_db(call.env) if call.databases.is_file(NORTHBOUND) else ""
        client = call.databases.open(NORTHBOUND, remote).client
    send(client, NORTHBOUND, operations)
    return [*lines, "Reverted. This is a new transaction, which you can also undo."]


def _listing(commits: Sequence[PastCommit], *, as_json: bool) -> list[str]:
    if as_json:
        return [json.dumps([commit._asdict() | {"changes": list(change_lines(commit.changes))} for commit in commits])]
    if not commits:
        return ["There are no transactions since the file was last compacted."]
    return [*map(summary, commits), "", f"`{NAME} ID...` reverts transactions; --dry-run only shows the changes."]


def named(commits: Sequence[PastCommit], words: Sequence[str]) -> list[PastCommit]:
    """The commits that the arguments (ID, ID.. or `last`) select, oldest first."""
    chosen = set[int]()
    for word in words:
        name = word.removesuffix("..")
        fitting = [at for at, commit in enumerate(commits) if len(name) >= MIN_NAME and commit.name.startswith(name)]
        fitting = [len(commits) - 1] if name == LAST and commits else fitting
        if len(fitting) != 1:
            fact = (
                "matches several transactions" if fitting else "is not a transaction since the file was last compacted"
            )
            raise CommandError(f"'{printable(name)}' {fact}; `{NAME}` lists them")
        chosen.update(fitting if name == word else range(fitting[0], len(commits)))
    return [commits[at] for at in sorted(chosen)]


def send(client: Client, database: str, operations: Sequence[Operation]) -> None:
    """Commit the transaction; `CommandError` if the server refuses it."""
    for result in client.call("transact", [database, *operations_to_json(operations)]):
        if result and result.get("error") == "timed out":
            raise CommandError(
                "the server's rows differ from the file's: the server uses another file, or the rows have just changed"
            )
        if result and "error" in result:
            raise CommandError(printable(f"the server refuses: {result.get('details') or result['error']}"))
