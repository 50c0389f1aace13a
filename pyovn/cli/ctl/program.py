"""Declares ctl programs: name, database and commands.

A command is a function, and its signature is the usage line. `def lsp_add(nb: Rows, switch: str, port: str, parent: str
= "", *, may_exist: bool = False)` is `lsp-add SWITCH PORT [PARENT]` with the option --may-exist. A `bool` parameter is
a flag, `str | None` an option with a value, `str | bool` one with an optional value. `*ports` accepts any number of
arguments; at least one if the preceding parameter is its singular.

A command returns its output: text, a table, or a row, whose uuid is printed after the commit.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from typing import Any

    from pyovn.cli.client import Client, Writer
    from pyovn.cli.ctl.rows import Key, Row, Rows

    Function = Callable[..., Any]

TAKES_ANY = 0x04
"""The `co_flags` bit of a function that takes `*args` (inspect.CO_VARARGS)."""
MANY = 1 << 30

CLUSTER = "leader-only no-leader-only shuffle-remotes no-shuffle-remotes no-wait"
"""Global options of programs whose database may be clustered."""

WAITING = "wait= print-wait-time"
"""Global options of programs that can wait until a change has taken effect."""


class Command:
    """One command, as declared by its function's signature."""

    __slots__ = ("function", "maximum", "minimum", "name", "options", "usage")

    def __init__(
        self, function: Function, name: str = "", usage: str | None = None, minimum: int | None = None
    ) -> None:
        code = function.__code__
        names = code.co_varnames
        positional = names[1 : code.co_argcount]
        required = len(positional) - len(function.__defaults__ or ())
        keywords = names[code.co_argcount : code.co_argcount + code.co_kwonlyargcount]
        rest = names[code.co_argcount + code.co_kwonlyargcount] if code.co_flags & TAKES_ANY else ""
        self.function = function
        self.name = name or function.__name__.rstrip("_").replace("_", "-")
        self.minimum = required if minimum is None else minimum
        self.maximum = MANY if rest else len(positional)
        self.options = {word(keyword): function.__annotations__.get(keyword, "bool") for keyword in keywords}
        """For each option, the type annotation of its parameter, which determines whether it takes a value."""
        self.usage = usage_line(positional, required, rest) if usage is None else usage

    @property
    def help(self) -> str:
        """The first paragraph of the function's docstring, as one line."""
        paragraph = (self.function.__doc__ or "").partition("\n\n")[0]
        return " ".join(paragraph.split())


def word(parameter: str) -> str:
    """The command-line spelling of a parameter's name: `may_exist` becomes `may-exist`."""
    return parameter.rstrip("_").replace("_", "-")


def usage_line(positional: tuple[str, ...], required: int, rest: str) -> str:
    """Build a usage line such as `SWITCH PORT [PARENT [TAG]]` from the names of a function's parameters."""
    words = [word(name).upper() for name in positional]
    line = " ".join(words[:required])
    if rest and positional and rest == positional[-1] + "s" and required == len(positional):
        return line + "..."
    for optional in words[required:]:
        line += f" [{optional}"
    line += "]" * (len(words) - required)
    if rest:
        line += f" [{word(rest).upper()}]..."
    return line.strip()


class Family:
    """The commands of one module, in the order of their definition."""

    def __init__(self, title: str) -> None:
        self.title = title
        self.commands: dict[str, Command] = {}

    def command(self, function: Function) -> Function:
        """Decorator that registers a function as a command of this family."""
        made = Command(function)
        self.commands[made.name] = made
        return function

    def with_usage(
        self, usage: str, minimum: int | None = None, maximum: int | None = None, *, name: str = ""
    ) -> Callable[[Function], Function]:
        """Declare a command whose usage line, and perhaps name, are not derived from its function."""

        def declare(function: Function) -> Function:
            made = Command(function, name, usage, minimum)
            if maximum is not None:
                made.maximum = maximum
            self.commands[made.name] = made
            return function

        return declare


def takes(options: str) -> dict[str, bool | None]:
    """Parse a declaration of options such as `flag required= optional?`. Returns for each option whether it takes a
    value (None: optionally).

    The ctl programs use this instead of `Option`, because their commands declare options in their signatures and they
    must start quickly.
    """
    return {word.rstrip("=?"): {"=": True, "?": None}.get(word[-1], False) for word in options.split()}


class Foresight:
    """The result of `--preview` or `--check` for a transaction, before its commit."""

    def __init__(self, text: str, refusal: str = "", guards: Sequence[Any] = ()) -> None:
        self.text = text
        self.refusal = refusal
        """The reason why the transaction must not be committed; empty if it may be."""
        self.guards = guards
        """OVSDB operations that make the commit fail if the database has changed since this result was computed."""


class Program:
    """The declaration of a ctl program: its database, commands, options and environment variables."""

    def __init__(
        self,
        name: str,
        title: str,
        database: str,
        *,
        families: dict[str, str],
        package: str,
        options: str,
        global_options: str = "",
        additions: tuple[str, ...] = (),
        unsupported: tuple[str, ...] = (),
        waits_for: tuple[str, ...] = ("sb", "hv"),
        keys: Mapping[str, tuple[Key, ...]],
        root: str,
        default_remote: Callable[[Mapping[str, str]], str],
        database_variable: str = "",
        options_variable: str = "",
        daemon_variable: str = "",
        check_rows: Callable[[Rows], None] | None = None,
        after_commit: Callable[[Client, Rows, Writer, Mapping[str, str]], int] | None = None,
        foresee: Callable[[Rows, Any, str], Foresight] | None = None,
        shown_names: Callable[[Rows], Callable[[str, str], Row | None]] | None = None,
    ) -> None:
        self.name = name
        self.title = title
        self.database = database
        self.families = families
        """The command names (space-separated) of each module, so that a command line imports only the modules that it
        needs.
        """
        self.package = package
        self.options = takes(options)
        """The options of all commands and whether each takes a value (None: optional). Needed to parse the command line
        before any command is imported.
        """
        self.global_options = takes(global_options)
        """The program's own global options."""
        self.additions = additions
        """Options that upstream lacks. They are ignored when they would make an abbreviation of an upstream option
        ambiguous.
        """
        self.unsupported = unsupported
        """Options that are recognized but not allowed."""
        self.waits_for = waits_for
        """The possible values of --wait."""
        self.keys = keys
        """How the rows of each table can be named."""
        self.root = root
        """The table whose single row is created if it is missing."""
        self.default_remote = default_remote
        self.database_variable = database_variable
        self.options_variable = options_variable
        self.daemon_variable = daemon_variable
        """The environment variable with the daemon's control socket; empty if the program has no daemon mode."""
        self.check_rows = check_rows
        """Checks the changed rows before they are committed. It adds warnings, or raises `CommandError`."""
        self.after_commit = after_commit
        """A check that runs once the daemons have applied the change. ovs-vsctl uses it to report interfaces that could
        not be opened.
        """
        self.foresee = foresee
        """Computes the result of --preview or --check from the changed rows, the options, and the contents of the
        --check file.
        """
        self.shown_names = shown_names
        """Makes the function `Rows.find_shown` for a preview."""

    @property
    def module_name(self) -> str:
        """The program's name in the log."""
        return self.name.removeprefix("ovn-").removeprefix("ovs-").replace("-", "_")

    def family(self, module: str) -> Family:
        """Load a module of commands."""
        package = "pyovn.cli.ctl" if module.startswith("ctl.") else self.package
        loaded = __import__(f"{package}.{module.removeprefix('ctl.')}", fromlist=["family"])
        family: Family = loaded.family
        return family

    def command(self, name: str) -> Command | None:
        """The command with this name, or None."""
        for module, names in self.families.items():
            if name in names.split():
                return self.family(module).commands[name]
        return None

    def all_families(self) -> list[Family]:
        """Import and return all families of commands."""
        return [self.family(module) for module in self.families]
