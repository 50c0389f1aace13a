"""`ovsdb-client monitor`, `monitor-cond` and `monitor-cond-since`: print a table's rows, then every change."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.ctl import datum, datum_text
from pyovn.cli.ovsdb_client.job import json_in
from pyovn.cli.table import Cell, Grid, word
from pyovn.ovsdb.data.types import Column, column_of_json

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from pyovn.cli.ovsdb_client.job import Job

NO_TRANSACTION = "00000000-0000-0000-0000-000000000000"
EVENTS = ("initial", "insert", "delete", "modify")


def monitor(job: Job) -> None:
    """`monitor [DATABASE] TABLE [COLUMN,...]...`, or `ALL` for every table."""
    _watch(job, "monitor", list(job.words), None, [])


def monitor_cond(job: Job) -> None:
    """`monitor-cond [DATABASE] CONDITIONS TABLE [COLUMN,...]...`: print the matching rows and then their changes."""
    conditions, *words = job.words
    _watch(job, "monitor_cond", words, _conditions(conditions), [])


def monitor_cond_since(job: Job) -> None:
    """`monitor-cond-since [DATABASE] [LASTID] CONDITIONS TABLE [COLUMN,...]...`: like `monitor-cond`, starting after a
    transaction.
    """
    words = list(job.words)
    last = words.pop(0) if len(words[0]) == len(NO_TRANSACTION) else NO_TRANSACTION
    conditions, *words = words
    _watch(job, "monitor_cond_since", words, _conditions(conditions), [last])


def _conditions(text: str) -> list[Any]:
    conditions = json_in(text)
    if not isinstance(conditions, list):
        raise CommandError(f'"{text}": a JSON array was expected')
    return conditions


def _watch(job: Job, method: str, words: list[str], where: list[Any] | None, more: list[Any]) -> None:
    tables = job.schema()["tables"]
    names = sorted(tables) if words[0] == "ALL" else words[:1]
    if names[0] not in tables:
        raise CommandError(f'{job.remote}: {job.database} does not have a table named "{names[0]}"')
    types: dict[str, dict[str, Column]] = {}
    requests = {}
    for name in names:
        kinds = {**dict(sorted(tables[name]["columns"].items())), "_version": {"type": "uuid"}}
        known = {column: column_of_json(column, column_json) for column, column_json in kinds.items()}
        requests[name], types[name] = _request(job, name, known, words[1:], where)
    job.request_db_change_notifications()
    result = job.client.call(method, [job.database, None, requests, *more])
    if method == "monitor_cond_since":
        assert isinstance(result, list)
        job.console.write(f"found: {'true' if result[0] else 'false'}, last_id: {result[1]}\n")
        result = result[2]
    _show(job, types, result, "initial")
    _stay(job, types, apart=bool(result) or method == "monitor_cond_since")


def _stay(job: Job, types: dict[str, dict[str, Column]], *, apart: bool) -> None:
    """Print updates as they arrive, and queue them while `ovsdb-client/block` is in effect. With `apart`, an empty line
    precedes the first update.
    """
    held: list[tuple[str, Any]] = []
    lines = ["\n" if apart else ""]
    blocked: list[bool] = []

    def on_notification(method: str, params: Any) -> None:
        if blocked:
            held.append((method, params))
            return
        if method == "monitor_canceled":
            raise CommandError(f"{job.remote}: {job.database} database was removed")
        job.console.write(lines.pop() if lines else "\n")
        job.console.write(f"last_id: {params[1]}\n" if method == "update3" else "")
        _show(job, types, params[-1], "insert")

    def block(words: list[str]) -> str:
        blocked.append(True)
        return ""

    def unblock(words: list[str]) -> str:
        blocked.clear()
        for method, params in [held.pop(0) for _ in tuple(held)]:
            on_notification(method, params)
        return ""

    def change(words: list[str]) -> str:
        job.client.call("monitor_cond_change", [None, None, {words[0]: [{"where": _conditions(words[1])}]}])
        return ""

    job.console.follow(
        on_notification,
        {
            "ovsdb-client/block": (block, 0),
            "ovsdb-client/unblock": (unblock, 0),
            "ovsdb-client/cond_change": (change, 2),
        },
    )


def _request(
    job: Job, table: str, known: dict[str, Column], groups: list[str], where: list[Any] | None
) -> tuple[list[Any], dict[str, Column]]:
    """A <monitor-request> for each group of columns (all columns if none is named), and the columns to print."""
    requests: list[Any] = []
    shown: dict[str, Column] = {}
    for group in groups or [",".join(known)]:
        words = group.split(",")
        columns = [word for word in words if not word.startswith("!")] or list(known)
        for column in columns:
            if column not in known:
                raise CommandError(
                    f'{job.remote}: table "{table}" in {job.database} does not have a column named "{column}"'
                )
            shown[column] = known[column]
        request: dict[str, Any] = {"columns": columns, "select": {event: f"!{event}" not in words for event in EVENTS}}
        requests.append(request if where is None else {**request, "where": where})
    return requests, shown


def _show(job: Job, types: dict[str, dict[str, Column]], updates: Any, arrival: str) -> None:
    """Print updates; `arrival` is the action shown for a new row, "initial" or "insert"."""
    if "timestamp" in job.options:
        from datetime import UTC, datetime

        job.console.write(
            datetime.fromtimestamp(job.console.wall_s(), UTC).strftime("%Y-%m-%d %H:%M:%S.%f")[:-3] + "\n"
        )
    for name, rows in updates.items():
        columns = types[name]
        lines = [line for uuid, update in rows.items() for line in _lines(columns, uuid, update, arrival)]
        job.print(Grid(["row", "action", *columns], lines), name if len(types) > 1 else "")


def _lines(columns: dict[str, Column], uuid: str, update: dict[str, Any], arrival: str) -> list[list[Cell]]:
    """The table lines for one row's update. A modification in the original `monitor` format takes two lines, "old" and
    "new".
    """
    if "old" in update and "new" in update:
        return [_line(columns, uuid, "old", update["old"]), _line(columns, "", "new", update["new"])]
    if "old" in update or "new" in update:
        row = update.get("new") or update.get("old")
        action = "delete" if "old" in update else arrival
        return [_line(columns, uuid, action, row)]
    ((action, row),) = update.items()
    return [_line(columns, uuid, action, row or {})]


def _line(columns: dict[str, Column], uuid: str, action: str, row: Any) -> list[Cell]:
    return [
        word(uuid),
        word(action),
        *(cell(column, row[name]) if name in row else word("") for name, column in columns.items()),
    ]


def cell(column: Column, value: Any) -> Cell:
    """The JSON value of a column as a table cell."""
    return datum_text.cell(column, datum.from_wire(column, value), value)
