"""`pyovn undo`: lists the latest commits of the northbound database, and reverts those that the user names."""

from __future__ import annotations

import json
from collections.abc import Sequence
from contextlib import closing
from typing import TYPE_CHECKING

from pyovn.cli.client import CommandError, Target
from pyovn.cli.options import TLS, Option, Options
from pyovn.cli.why.invocation import is_file
from pyovn.core.printable import printable
from pyovn.diagnostics.model.database.row_changes import change_lines
from pyovn.diagnostics.tools.history.undo_plan import NAME as NAME
from pyovn.diagnostics.tools.history.undo_plan import (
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
    from pyovn.cli.client import Client, Connect

LAST = "last"
MIN_NAME = 4
LISTED = 20
OPTIONS = (
    Option("dry-run", short="n", help="show the changes without committing them"),
    Option("all", help=f"list all transactions, not only the latest {LISTED}"),
    Option("json", help="list the transactions as JSON"),
    Option("file", "required", metavar="FILE", help="the northbound database file; in a cluster, that of any member"),
    Option("db", "required", metavar="REMOTES", help="remotes of the northbound database's server"),
    Option("nb", "required", metavar="REMOTES|FILE", help="--db or --file, as the other commands of pyovn spell them"),
)
DESCRIPTION = """\
Lists the latest transactions of the northbound database, or reverts the given ones. Later transactions are kept.
TRANSACTION is an id from the list, ID.. for that transaction and all later ones, or `last`."""


def carry_out(options: Options, copy: Database, contents: Contents, connect: Connect, default_remote: str) -> list[str]:
    """Run `pyovn undo`; returns the lines to print. `copy` is the database loaded from the file, and `contents` holds
    the file's records.
    """
    commits = configuring(past_commits(copy, contents))
    if not options.operands:
        return _listing(commits if "all" in options else commits[-LISTED:], as_json="json" in options)
    chosen = named(commits, options.operands)
    try:
        operations, changes = plan(copy, commits, chosen)
    except UndoRefused as error:
        raise CommandError(str(error)) from None
    if not changes:
        return ["These transactions cancel each other, so nothing changes."]
    lines = [*map(summary, chosen), "", *change_lines(changes), ""]
    if "dry-run" in options:
        return [*lines, "Nothing was changed."]
    tls = {option.name: options.last(option.name, "") for option in TLS if option.name in options}
    with closing(connect(Target(_remotes(options, default_remote), copy.schema.name, tls=tls))) as client:
        send(client, copy.schema.name, operations)
    return [*lines, "Reverted. This is a new transaction, which you can also undo."]


def database_file(options: Options, default: str) -> str:
    """The file that has the history."""
    named = options.last("nb", "")
    return options.last("file", named if named and is_file(named) else default)


def _remotes(options: Options, default: str) -> str:
    named = options.last("nb", "")
    return options.last("db", named if named and not is_file(named) else default)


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
