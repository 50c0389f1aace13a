"""One run of a ctl program: parse, connect, run all commands as one transaction, commit, wait for other programs if
asked to, print. Nothing is printed on `out` before the commit; an error is one line on `err`.
"""

from __future__ import annotations

from pyovn.cli.client import CommandError, Exit, ServerError, Target, TimedOut, TryAgain, Unreachable
from pyovn.cli.ctl import grammar
from pyovn.cli.ctl.progress import progress_of
from pyovn.cli.ctl.references import check_symbols, warn_of_lost
from pyovn.cli.ctl.rows import Row, Rows
from pyovn.cli.ctl.schema import Schema
from pyovn.cli.ctl.settings import warn_of_settings
from pyovn.cli.table import Grid, json_text, render

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from typing import Any

    from pyovn.cli.client import Client, Connect, OpenSwitch, Writer
    from pyovn.cli.ctl.grammar import Call, Options
    from pyovn.cli.ctl.program import Foresight, Program
    from pyovn.cli.ctl.progress import Progress

SIGALRM_STATUS = 142
"""The exit status of a process ended by SIGALRM, as shells show it."""

QUOTED = frozenset(' "\\\n')

MAX_CHECKS = 10
"""The maximum number of attempts at --check, which restarts whenever another client commits in the meantime."""

MAX_FORESEEN = 1000
"""The maximum number of later commands whose name look-ups are prefetched in one round trip."""


def no_file(name: str) -> str:
    """The default file reader, which refuses every file."""
    raise CommandError(f"{name}: this invocation of the command has no access to files")


class Session:
    """The program, environment and streams of one run."""

    __slots__ = (
        "argv", "ask_compiler", "ask_controller", "calls", "client", "connect", "env", "err", "open_switch", "options",
        "program", "read_file", "schema", "status", "warned",
    )  # fmt: skip

    def __init__(self, program: Program, argv: list[str], env: Mapping[str, str], err: Writer) -> None:
        self.program = program
        self.argv = argv
        self.env = env
        self.err = err
        self.open_switch: OpenSwitch | None = None
        self.read_file: Callable[[str], str] = no_file
        self.ask_compiler: Callable[[str], str | None] | None = None
        self.ask_controller: Callable[[str], str | None] | None = None
        self.connect: Connect
        self.status = 0
        self.warned = 1
        """The sequence number of the last log line. It starts at 1, the number of the entry that quotes the command
        line.
        """
        self.options: Options
        self.calls: list[Call] = []
        self.client: Client
        self.schema: Schema


def run(
    program: Program,
    argv: list[str],
    env: Mapping[str, str],
    *,
    out: Writer,
    err: Writer,
    connect: Connect,
    open_switch: OpenSwitch | None = None,
    read_file: Callable[[str], str] = no_file,
    ask_compiler: Callable[[str], str | None] | None = None,
    ask_controller: Callable[[str], str | None] | None = None,
) -> int:
    """Run the program; returns the exit status."""
    session = Session(program, argv, env, err)
    session.open_switch = open_switch
    session.read_file = read_file
    session.ask_compiler = ask_compiler
    session.ask_controller = ask_controller
    try:
        return answer(session, out, connect)
    except CommandError as error:
        err.write(f"{program.name}: {error}\n")
        return error.status
    except Exit as ending:
        return ending.status
    except Unreachable as error:
        for module, level, text in error.log:
            warn(session, module, text, level)
            session.warned += 1
        err.write(f"{program.name}: {error.remote}: database connection failed ({error})\n")
    except ServerError as error:
        session.warned += 1
        warn(session, "ovsdb_idl", f"transaction error: {json_text(error.error)}")
        err.write(f"{program.name}: transaction error: {json_text(error.error)}\n")
    except TimedOut:
        warn(session, "fatal_signal", "terminating with signal 14 (Alarm clock)")
        return SIGALRM_STATUS
    return 1


def answer(session: Session, out: Writer, connect: Connect) -> int:
    """Parse and run the command line. `run` turns the exceptions into messages and exit statuses."""
    words = session.env.get(session.program.options_variable, "").split() if session.program.options_variable else []
    session.options, session.calls = grammar.parse(session.program, [*words, *session.argv])
    grammar.limit_by_environment(session.options, session.env)
    if session.options.action:
        from pyovn.cli.ctl import usage

        out.write(usage.text(session.program, session.options.action, session.env))
        return 0
    started_ms = wall_ms() if session.options.print_wait_time else 0
    session.connect = connect
    session.client = connect(target_of(session))
    try:
        session.schema = Schema(session.client.call("get_schema", [session.program.database]))
        db, text, goal = transact(session)
        out.write(text)
        if db.failure:
            raise CommandError(db.failure)
        if is_terminal(session.err):
            session.err.write("".join(hint() for hint in db.hints))
        if goal is not None:
            out.write(follow(session, db, goal, started_ms))
    finally:
        session.client.close()
    return session.status


def is_terminal(stream: Writer) -> bool:
    isatty = getattr(stream, "isatty", None)
    return isatty is not None and isatty()


def wall_ms() -> int:
    """The wall-clock time in milliseconds since the epoch."""
    from datetime import UTC, datetime

    return int(datetime.now(UTC).timestamp() * 1000)


def follow(session: Session, db: Rows, goal: int, started_ms: int) -> str:
    """Wait until the daemons have applied the change; returns the report of --print-wait-time, if requested."""
    progress = progress_of(session.program.database, session.options.wait)
    timing = ""
    if progress is not None:
        progress.follow(session.client, goal)
        timing = progress.spent(session.client, goal, started_ms) if session.options.print_wait_time else ""
    after_commit = session.program.after_commit
    if after_commit is not None and session.options.wait != "none":
        session.status = after_commit(session.client, db, session.err, session.env)
    return timing


def target_of(session: Session) -> Target:
    """The server given by the options or the environment."""
    options = session.options
    program = session.program
    named = options.database
    if named is None:
        named = session.env.get(program.database_variable, "") or program.default_remote(session.env)
    return Target(
        named,
        program.database,
        leader_only=options.leader_only,
        must_be_current=bool(options.preview or options.check)
        or any(call.command.name == "problems" for call in session.calls),
        shuffle=options.shuffle,
        retry=options.retry,
        timeout_s=options.timeout_s,
        tls=options.tls,
    )


def transact(session: Session) -> tuple[Rows, str, int | None]:
    """Run the commands and commit them, retrying on conflicts. Returns the rows, the output, and the sequence number to
    wait for (None if nothing was committed).
    """
    session.options.outside_text = session.read_file(session.options.outside) if session.options.outside else ""
    watching = False
    checks = 0
    expectations = session.read_file(session.options.check) if session.options.check else ""
    while True:
        db = Rows(session.client, session.schema, session.program.keys)
        db.env, db.tls = session.env, session.options.tls
        db.open_switch = session.open_switch
        db.connect = session.connect
        db.ask_compiler = session.ask_compiler
        db.ask_controller = session.ask_controller
        if session.options.preview and session.program.shown_names:
            db.find_shown = session.program.shown_names(db)
        try:
            printed = run_commands(session, db)
            check_symbols(db)
            warn_of_lost(db, session.program.module_name)
            warn_of_settings(db, session.program.module_name)
            if session.program.check_rows:
                session.program.check_rows(db)
        except TryAgain:
            if watching:
                session.client.wait(None)
            else:
                watch(session, {table: {} for table in session.schema.tables})
                watching = True
            continue
        finally:
            log_warnings(session, db)
        if db.failure:
            return db, show(session, printed, {}), None
        foresight = foreseen(session, db, expectations, checks := checks + 1)
        if foresight is not None and (foresight.refusal or session.options.preview):
            output = "" if session.options.json else show(session, printed, {})
            return db, output + foresight.text if session.options.preview else "", None
        operations = [] if session.options.dry_run else db.operations()
        operations = [*foresight.guards, *operations] if foresight and operations else operations
        if not operations and not forced(session):
            return db, show(session, printed, {}), None
        done = commit(session, operations)
        if done is not None:
            uuids, goal = done
            return db, show(session, printed, uuids), goal


def foreseen(session: Session, db: Rows, expectations: str, attempt: int) -> Foresight | None:
    """The result of --preview or --check; None without these options. Writes a refusal to stderr, and also the report
    of --check unless --preview is given.
    """
    options = session.options
    program = session.program
    if program.foresee is None or not (options.preview or options.check):
        return None
    if attempt > MAX_CHECKS:
        raise CommandError(f"the database has changed during each of {MAX_CHECKS} checks; nothing was committed")
    if attempt > 1:
        session.err.write(f"{program.name}: the database has changed meanwhile; checking again\n")
    found = program.foresee(db, options, expectations)
    session.err.write(
        ("" if options.preview else found.text) + (f"{program.name}: {found.refusal}\n" if found.refusal else "")
    )
    session.status = int(bool(found.refusal))
    return found


def run_commands(session: Session, db: Rows) -> list[Any]:
    """Run each command of the command line; returns their results."""
    called = " ".join([session.program.name, *(shell_word(word) for word in session.argv)])
    db.comments.append(f"{session.program.name}: {called}")
    db.singleton(session.program.root)
    for call in session.calls:
        if call.command.usage.startswith("TABLE"):
            from pyovn.cli.ctl.database import look_ahead

            look_ahead(db, call.command.name, call.arguments, call.options)
    printed: list[Any] = []
    db.foresee = lambda value: later_arguments(session.calls, len(printed), value)
    for call in session.calls:
        printed.append(call.command.function(db, *call.arguments, **call.options))
    return printed


def later_arguments(calls: list[Call], running: int, value: Any) -> list[str]:
    """The arguments that later calls of the running command have in the same position as `value`."""
    if running >= len(calls) or value not in calls[running].arguments:
        return []
    command = calls[running].command
    place = calls[running].arguments.index(value)
    later = calls[running + 1 : running + MAX_FORESEEN]
    return [call.arguments[place] for call in later if call.command is command and place < len(call.arguments)]


def shell_word(word: str) -> str:
    """Quote an argument for the transaction comment, if it is empty or has special characters."""
    return word if word and QUOTED.isdisjoint(word) else json_text(word)


def forced(session: Session) -> bool:
    """Whether to wait although nothing changes, as `sync` does."""
    wanted = any(call.command.name == "sync" for call in session.calls)
    return wanted and session.options.wait in ("sb", "hv") and not session.options.dry_run


def commit(session: Session, operations: list[Any]) -> tuple[dict[str, str], int] | None:
    """Send the transaction. Returns the uuids of the new rows by uuid-name and the sequence number to wait for, or None
    if the commands must be run again.
    """
    inserted = [operation.get("uuid-name", "") for operation in operations if operation["op"] == "insert"]
    where = [at for at, operation in enumerate(operations) if operation["op"] == "insert"]
    progress = progress_of(session.program.database, session.options.wait)
    full = [*operations, *(progress.increment() if progress else [])]
    results = session.client.call("transact", [session.program.database, *full])
    for at, result in enumerate(results):
        if result and "error" in result:
            if progress and at == len(operations) and result["error"] == "range error":
                wrap_around(session, progress)
                return None
            if result["error"] == "timed out":
                return None
            raise ServerError(result)
    goal = results[-1]["rows"][0][progress.counter] if progress else 0
    return {name: results[at]["uuid"][1] for name, at in zip(inserted, where)}, goal


def wrap_around(session: Session, progress: Progress) -> None:
    """Reset a counter that has reached its maximum."""
    for result in session.client.call("transact", [session.program.database, progress.wrap_around()]):
        if "error" in result:
            raise ServerError(result)


def watch(session: Session, tables: dict[str, Any]) -> None:
    """Monitor these tables, so that `Client.wait` returns when one of them changes."""
    session.client.call("monitor", [session.program.database, "watch", tables])


def show(session: Session, printed: list[Any], uuids: dict[str, str]) -> str:
    """The commands' results as text."""
    pieces = []
    for piece in printed:
        if isinstance(piece, Grid):
            pieces.append(render(piece, session.options.style))
            continue
        text = piece or ""
        if isinstance(piece, Row):
            text = uuids.get("row" + piece.uuid.replace("-", "_"), piece.uuid) + "\n"
        if session.options.oneline:
            text = text.removesuffix("\n").replace("\\", "\\\\").replace("\n", "\\n") + "\n"
        pieces.append(text)
    return "".join(pieces)


def log_warnings(session: Session, db: Rows) -> None:
    """Write the commands' log entries."""
    for text in db.notes:
        session.err.write(f"{session.program.name}: note: {text}\n")
    for module, text in db.warnings:
        session.warned += 1
        warn(session, module, text)


def warn(session: Session, module: str, text: str, level: str = "WARN") -> None:
    """Write one log line to `err` if -v allows it."""
    from datetime import UTC, datetime

    from pyovn.cli.ctl.vlog import Console

    console = Console(session.options.verbose)
    if console.shows(module, level):
        session.err.write(
            console.line(session.program.name, (module, level, text), max(session.warned, 1), datetime.now(UTC))
        )
