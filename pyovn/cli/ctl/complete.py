"""Tab completion: options, commands, tables, columns, and the names of rows in the running database.

bash calls `PROGRAM --complete LINE BREAKS`, where BREAKS is its COMP_WORDBREAKS, and gets one candidate per line. Exit
status 3 asks it to complete file names.
"""

from __future__ import annotations

from pyovn.cli.client import CommandError, ServerError, TryAgain, Unreachable
from pyovn.cli.ctl import grammar
from pyovn.cli.ctl.datum import keys
from pyovn.cli.ctl.records import find_column, find_table
from pyovn.cli.ctl.rows import Rows
from pyovn.cli.ctl.schema import Schema
from pyovn.cli.ctl.session import Session, target_of
from pyovn.cli.ctl.settings import keys_of
from pyovn.cli.ctl.shell_words import replies, split
from pyovn.cli.ctl.usage import arguments_of
from pyovn.cli.getopt import SHORT, next_option

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from pyovn.cli.client import Connect, Writer
    from pyovn.cli.ctl.program import Command, Program
    from pyovn.cli.ctl.schema import Table
    from pyovn.ovsdb.data.types import Column

FILE_WANTED = 3
"""The exit status that asks bash to complete file names."""

OPTION_VALUES = {
    "format": "table list html csv json",
    "data": "string bare json",
    "wait": "none sb hv",
    "type": "switch port-group",
    "severity": "alert warning notice info debug",
    "policy": "src-ip dst-ip",
}
"""The values of enumerated options, by option name and separated by spaces."""

FILES = frozenset(
    (
        "db",
        "unixctl",
        "private-key",
        "certificate",
        "ca-cert",
        "bootstrap-ca-cert",
        "peer-ca-cert",
        "log-file",
        "pidfile",
    )
)
"""Options whose value is, or may be, a file."""


class FileWanted(Exception):
    """The current word is a file name."""


class Line:
    """A command line being typed: the words before the current word of its last command."""

    __slots__ = ("arguments", "command", "first", "given", "local", "lost", "program", "waiting")

    def __init__(self, program: Program, given: list[str]) -> None:
        self.program = program
        self.given = given
        self.waiting = ""
        """The option whose value is being typed, if any."""
        self.local: list[str] = []
        """The options given to the command so far."""
        self.command: Command | None = None
        self.arguments: list[str] = []
        self.lost = False
        """Whether the line names an unknown command."""
        self.first = "--" not in given
        """Whether global options are still allowed."""
        self._read()

    def _read(self) -> None:
        known = self.program.options | grammar.global_options(self.program)
        at = 0
        while at < len(self.given) and self.given[at].startswith("-") and self.given[at] != "--":
            word = self.given[at]
            try:
                name, _, at = next_option(known, list(self.given), at, additions=self.program.additions)
            except CommandError:
                self.waiting = SHORT.get(word[1:], word.lstrip("-"))
                return
            if name in self.program.options:
                self.local.append(name)
        rest = self.given[at:]
        if "--" in rest:
            rest = rest[len(rest) - rest[::-1].index("--") :]
            self.local = []
        while rest and rest[0].startswith("-"):
            self.local.append(rest.pop(0).lstrip("-").partition("=")[0])
        if rest:
            self.command = self.program.command(rest[0])
            self.lost = self.command is None
            self.arguments = rest[1:]

    def placeholder(self) -> str:
        """The name of the current argument in the usage line, or empty."""
        assert self.command is not None
        wanted = arguments_of(self.command.usage)
        at = len(self.arguments)
        if at < len(wanted):
            return wanted[at][0].removesuffix("...")
        return wanted[-1][0].removesuffix("...") if wanted and wanted[-1][0].endswith("...") else ""

    def enough(self) -> bool:
        """Whether the command has all required arguments."""
        return self.command is not None and len(self.arguments) >= self.command.minimum


class Database:
    """The database that the command line addresses; it supplies the names of tables and rows."""

    def __init__(self, program: Program, given: list[str], env: Mapping[str, str], connect: Connect) -> None:
        session = Session(program, given, env, Silence())
        try:
            session.options, _ = grammar.parse_globals(program, given)
        except CommandError:
            session.options = grammar.Options()
        client = connect(target_of(session))
        self.rows = Rows(client, Schema(client.call("get_schema", [program.database])), program.keys)

    def table(self, given: str) -> Table:
        """The table that a possibly abbreviated name refers to."""
        return find_table(self.rows.schema, given)

    def names(self, table: str, column: str) -> list[str]:
        """The values of a column in all rows."""
        described = self.rows.schema.tables[table].column(column)
        rows = self.rows.all(table, column)
        return [str(key) for row in rows for key in keys(described, row[column]) if key != ""]

    def records(self, table: str) -> list[str]:
        """The names of a table's rows, or their uuids if the rows have no names."""
        names: list[str] = []
        for where, column, map_key, _ in self.rows.record_keys.get(table, ()):
            if column is None:
                names.append(".")
            elif map_key is not None:
                names += [row[column][map_key] for row in self.rows.all(where, column) if map_key in row[column]]
            else:
                names += self.names(where, column)
        return names or self.names(table, "_uuid")


class Silence:
    """Discards messages during completion."""

    def write(self, _text: str, /) -> object:
        return None


def run(program: Program, words: list[str], env: Mapping[str, str], *, out: Writer, connect: Connect) -> int:
    """Print the completions. `words` holds the line up to the cursor and, optionally, the characters at which bash
    breaks words.
    """
    given = split(words[0])[1:] or [""]
    current = given.pop()
    try:
        found = candidates(Line(program, given), current, lambda: Database(program, given, env, connect))
    except FileWanted:
        return FILE_WANTED
    except CommandError, ServerError, TryAgain, Unreachable:
        return 0
    out.write("".join(f"{word}\n" for word in replies(current, found, words[1] if len(words) > 1 else "")))
    return 0


def candidates(line: Line, current: str, database: Ask) -> list[str]:
    """The candidates for the current word."""
    if line.lost:
        return []
    if line.waiting:
        return values_of_option(line.waiting)
    if line.command is not None:
        found = arguments(line, current, database) if (name := line.placeholder()) else []
        return [*found, *(["--"] if line.enough() and (not name or not current.strip("-")) else [])]
    if current.startswith("-"):
        name, equals, _ = current[2:].partition("=")
        if equals:
            return [f"--{name}={value}" for value in values_of_option(name)]
        return options(line)
    return [command.name for command in commands(line)]


def values_of_option(name: str) -> list[str]:
    """The possible values of an option."""
    if name in FILES:
        raise FileWanted
    return OPTION_VALUES.get(name, "").split()


def options(line: Line) -> list[str]:
    """The options allowed at the cursor: the global options, if still permitted, and the options of every command that
    accepts all options typed so far.
    """
    valued = {"bool": "", "str | bool": "="}
    known = {name: valued.get(form, "=") for command in commands(line) for name, form in command.options.items()}
    if line.first and not line.local:
        known |= {name: "=" if takes else "" for name, takes in grammar.global_options(line.program).items()}
    return [f"--{name}{suffix}" for name, suffix in known.items() if name not in line.local]


def commands(line: Line) -> list[Command]:
    """The commands that accept all options typed so far."""
    families = line.program.all_families()
    return [
        command
        for family in families
        for command in family.commands.values()
        if set(line.local) <= set(command.options)
    ]


def arguments(line: Line, current: str, database: Ask) -> list[str]:
    """The candidates for the current argument."""
    assert line.command is not None
    name = line.placeholder()
    if name == "TABLE":
        return list(database().rows.schema.tables)
    if name == "RECORD":
        asked = database()
        return asked.records(asked.table(line.arguments[0]).name)
    meaning = meaning_of(line.program, line.command.name, name)
    if table := table_of(line, meaning):
        return settings(line, current, database(), table)
    return [word for part in meaning.split("|") for word in named(part, database)]


def table_of(line: Line, meaning: str) -> str:
    """The table whose columns the current argument names, or empty."""
    assert line.command is not None
    if meaning.startswith("@"):
        return meaning[1:]
    return line.arguments[0] if line.command.usage.startswith("TABLE") else ""


def meaning_of(program: Program, command: str, name: str) -> str:
    """The kinds of value that argument `name` takes, from the program's `arguments` module; alternatives are separated
    by |.
    """
    known: dict[str, str] = __import__(f"{program.package}.arguments", fromlist=["ARGUMENTS"]).ARGUMENTS
    family = command.partition("-")[0]
    meanings = []
    for part in name.split("|"):
        key = next((key for key in (f"{command}:{part}", f"{family}:{part}", part) if key in known), "")
        if key:
            meanings.append(known[key])
    return "|".join(meanings)


def named(meaning: str, database: Ask) -> list[str]:
    """The candidates for one kind of value: the values of TABLE.COLUMN, the names of #TABLE's rows, or a literal list
    of keywords.
    """
    if meaning.startswith("#"):
        return database().records(meaning[1:])
    table, dot, column = meaning.partition(".")
    if not dot:
        return meaning.split()
    return database().names(table, column)


def settings(line: Line, current: str, database: Database, given: str) -> list[str]:
    """The candidates for COLUMN, COLUMN:KEY or COLUMN[:KEY]=VALUE, depending on how much of the current
    word is typed.
    """
    table = database.table(given)
    name = line.placeholder()
    if name in ("?KEY=VALUE", "[KEY=]VALUE", "KEY|VALUE|KEY=VALUE"):
        return values_of_column(find_column(table, line.arguments[2]))
    word, equals, _ = current.partition("=")
    column, colon, _ = word.partition(":")
    known = keys_of(database.rows.schema.name, table.name, column) if colon else {}
    if equals:
        values = known.get(word.partition(":")[2], ()) if colon else values_of_column(find_column(table, column))
        return [f"{word}={value}" for value in values]
    if colon:
        rows = database.rows.all(table.name, column)
        suffix = "=" if "=" in name else ""
        held = [key for row in rows for key in keys(table.column(column), row[column])]
        return [f"{column}:{key}{suffix}" for key in (*held, *(known if suffix else ()))]
    columns = [table.column(each) for each in table.column_names]
    return [each.name + ending(each, name) for each in columns]


def ending(column: Column, name: str) -> str:
    """The character that can follow a column: `:` for a key of a map, `=` for a value, or nothing."""
    if column.type.value is not None and "KEY" in name:
        return ":"
    return "=" if "=" in name else ""


def values_of_column(column: Column) -> list[str]:
    """The values of a boolean or enumerated column; empty for other columns."""
    if column.type.key.kind == "boolean":
        return ["false", "true"]
    return [str(choice) for choice in column.type.key.enum or ()] if column.type.value is None else []


if TYPE_CHECKING:
    from collections.abc import Callable

    Ask = Callable[[], Database]
