"""The text of `pyovn why --history`."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fix import guesses_of, line_of
from pyovn.core.listing import counted
from pyovn.diagnostics.tools.history.result import (
    History,
    Transaction,
    time_of,
)

MAX_LINES = 12
MAX_SUSPECT_LINES = 3
MAX_COMMENT = 160


def _title(transaction: Transaction, *, everything: bool) -> str:
    comment = transaction.comment.replace("\n", "; ") or "(no comment)"
    comment = comment if everything or len(comment) <= MAX_COMMENT else f"{comment[:MAX_COMMENT]}…"
    return f"{transaction.name}  {time_of(transaction.date_ms)}  {comment}" if transaction.name else comment


def history_lines(history: History, *, everything: bool) -> Iterator[str]:
    def some(lines: tuple[str, ...], limit: int = MAX_LINES) -> tuple[str, ...]:
        rest = 0 if everything else len(lines) - limit
        return (*lines[:limit], f"… and {counted(rest, 'more line')}; --all shows them") if rest > 0 else lines

    parts: list[tuple[str, tuple[str, ...]]] = []
    for number, cause in enumerate(history.causes):
        parts += ("also" if number else "cause", (_title(cause, everything=everything),)), ("rows", some(cause.changes))
    since = f" since {time_of(history.begins_ms)}" if history.begins_ms else ""
    if history.transactions:
        log = (
            f"{history.file} has {counted(history.transactions, 'transaction')}{since}; "
            f"tested {counted(history.tested, 'state')}"
        )
    else:
        log = f"{history.file} has no history: a backup or a compacted file holds only one state"
    parts += [
        ("before", (history.before,)),
        ("after", (history.after,)),
        ("owner", history.owner),
        ("fix", tuple(map(line_of, history.remedy))),
        ("guess", guesses_of(history.remedy)),
        ("change", history.advice),
        ("effect", (history.effect,)),
        ("opens", some(history.opens)),
        ("closes", some(history.closes)),
        ("log", (log,) if history.file else ()),
        ("note", history.notes),
    ]
    for suspect in history.suspects:
        parts += (
            ("recent", (_title(suspect, everything=everything),)),
            ("rows", some(suspect.changes, MAX_SUSPECT_LINES)),
        )
    for title, lines in parts:
        yield from (f"  {'' if number else f'{title}:':8} {line}" for number, line in enumerate(lines) if line)
