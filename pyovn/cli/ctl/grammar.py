"""Parses command lines: global options, then commands separated by `--`, each with options before its name and
arguments after it.
"""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.ctl.program import takes
from pyovn.cli.getopt import WrongOption, next_option

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from pyovn.cli.ctl.program import Command, Program

COMMON = takes(
    "db= no-syslog help version commands options dry-run oneline timeout= verbose? log-file? syslog-method= "
    "syslog-target= format= data= no-headings pretty bare max-column-width= private-key= certificate= ca-cert= "
    "ssl-protocols= ssl-ciphers= ssl-ciphersuites= ssl-server-name= bootstrap-ca-cert="
)
"""The global options of every program, each mapped to whether it takes a value. None means an optional
value after `=`.
"""

DAEMON = takes("unixctl= detach no-self-confinement no-chdir pidfile? overwrite-pidfile monitor user=")
"""Global options of programs with a daemon mode."""

TLS = frozenset(
    (
        "private-key", "certificate", "ca-cert", "bootstrap-ca-cert", "peer-ca-cert", "ssl-protocols", "ssl-ciphers",
        "ssl-ciphersuites", "ssl-server-name",
    )
)  # fmt: skip


MAX_TIMEOUT_S = 2**31 - 1


class Call:
    """A command with its options and arguments."""

    __slots__ = ("arguments", "command", "options")

    def __init__(self, command: Command, options: dict[str, str | bool], arguments: list[str]) -> None:
        self.command = command
        self.options = options
        self.arguments = arguments


class Options:
    """The global options and their defaults."""

    __slots__ = (
        "action",
        "bare_words",
        "check",
        "daemon",
        "database",
        "dry_run",
        "json",
        "leader_only",
        "oneline",
        "outside",
        "outside_text",
        "preview",
        "print_wait_time",
        "retry",
        "shuffle",
        "style",
        "timeout_s",
        "tls",
        "verbose",
        "wait",
        "waits_for",
        "well_behaved",
    )  # fmt: skip

    def __init__(self, waits_for: tuple[str, ...] = ()) -> None:
        from pyovn.cli.table import Style

        self.waits_for = waits_for
        """The possible values of --wait."""
        self.action = ""
        """help, version, commands or options: the text to print instead of running commands."""
        self.database: str | None = None
        self.dry_run = False
        self.leader_only = True
        self.oneline = False
        self.preview = ""
        """`some` or `all`: how much of the commands' effects --preview prints. A preview commits nothing."""
        self.json = False
        """Print the preview as JSON."""
        self.check = ""
        """The argument of --check: a `pyovn check` file with expectations that the commands must not break."""
        self.outside = self.outside_text = ""
        """The name and the contents of the file of --outside."""
        self.well_behaved = False
        self.print_wait_time = False
        self.retry = False
        self.shuffle = True
        self.style = Style()
        self.timeout_s = 0
        self.tls: dict[str, str] = {}
        self.verbose: list[str] = []
        """The arguments of -v."""
        self.wait = ""
        """The value of --wait: sb or hv. For ovs-vsctl, --no-wait sets it to "none"."""
        self.daemon: dict[str, str] = {}
        """--detach and related options."""


def global_options(program: Program) -> dict[str, bool | None]:
    return COMMON | program.global_options | (DAEMON if program.daemon_variable else {})


def parse(program: Program, argv: list[str]) -> tuple[Options, list[Call]]:
    """Parse a command line; `argv` is without the program's name."""
    options, local, words = parse_front(program, argv)
    if options.action:
        return options, []
    is_for_command = options.json and not options.preview
    if (is_for_command and "problems" not in words) or (options.well_behaved and not options.check):
        raise CommandError("--json goes with --preview or the command problems, and --well-behaved with --check")
    if options.outside and not (options.check or options.preview):
        raise CommandError("--outside goes with --check or --preview")
    if is_for_command:
        local["--json"] = True
    calls = []
    for number, segment in enumerate(split(words) or [[]]):
        calls.append(parse_command(program, segment, local if number == 0 else {}))
    return options, calls


def parse_globals(program: Program, argv: list[str]) -> tuple[Options, list[str]]:
    """Parse only the global options; returns them and the remaining arguments."""
    options, _, words = parse_front(program, argv)
    return options, words


def parse_front(program: Program, argv: list[str]) -> tuple[Options, dict[str, str | bool], list[str]]:
    """Parse the options before the first command; returns the global options, that command's options, and the remaining
    arguments.
    """
    options = Options(program.waits_for)
    globals_ = global_options(program)
    known = program.options | globals_
    local: dict[str, str | bool] = {}
    given: list[tuple[str, str | bool]] = []
    at = 0
    while at < len(argv) and argv[at].startswith("-") and argv[at] not in ("-", "--"):
        try:
            name, value, at = next_option(known, argv, at, additions=program.additions)
        except WrongOption as wrong:
            raise CommandError(wrong.wording(getopt=not program.daemon_variable)) from None
        given.append((name, value))
    for name, value in given:
        if name in program.unsupported:
            raise CommandError(f"--{name} not supported")
        if name in globals_:
            take_global(options, name, value)
        else:
            local[f"--{name}"] = add_once(local, f"--{name}", value, f"--{name}")
    return options, local, argv[at:]


def split(words: list[str]) -> list[list[str]]:
    """Split the arguments at each `--` into commands, and drop empty ones."""
    segments: list[list[str]] = [[]]
    for word in words:
        if word == "--":
            segments.append([])
        else:
            segments[-1].append(word)
    return [segment for segment in segments if segment]


def add_once(options: dict[str, str | bool], name: str, value: str | bool, given: str) -> str | bool:
    """Return `value`, or raise `CommandError` if the option is already in `options`."""
    if name in options:
        raise CommandError(f"'{given}' option specified multiple times")
    return value


def parse_command(program: Program, words: list[str], local: dict[str, str | bool]) -> Call:
    """Parse one of the commands that `--` separates. `local` holds those of its options that stood among the global
    options.
    """
    options = dict(local)
    at = 0
    while at < len(words) and words[at].startswith("-"):
        name, equals, value = words[at].partition("=")
        options[name] = add_once(options, name, value if equals else True, words[at])
        at += 1
    if at == len(words):
        raise CommandError("missing command name (use --help for help)")
    command = program.command(words[at])
    if command is None:
        raise CommandError(f"unknown command '{words[at]}'; use --help for help{_suggestion(program, words[at])}")
    keywords = {name.removeprefix("--"): check_option(command, name, value) for name, value in options.items()}
    check_arguments(command, words[at + 1 :])
    return Call(command, {keyword(command, name): value for name, value in keywords.items()}, words[at + 1 :])


def _suggestion(program: Program, name: str) -> str:
    """The command that a name is probably a typing error for, in parentheses; empty if there is none."""
    from difflib import get_close_matches

    near = get_close_matches(name, " ".join(program.families.values()).split(), 1, 0.85)
    return f" (did you mean {near[0]}?)" if near else ""


def check_option(command: Command, name: str, value: str | bool) -> str | bool:
    """Raise if the command does not accept the option, or not in this form."""
    annotation = command.options.get(name.removeprefix("--"))
    if annotation is None:
        raise CommandError(f"'{command.name}' command has no '{name}' option")
    if annotation == "bool" and value is not True:
        raise CommandError(f"'{name}' option on '{command.name}' does not accept an argument")
    if annotation == "str | None" and value is True:
        raise CommandError(f"missing argument to '{name}' option on '{command.name}' command")
    return value


def check_arguments(command: Command, arguments: list[str]) -> None:
    """Raise for too few or too many arguments."""
    if len(arguments) < command.minimum:
        raise CommandError(f"'{command.name}' command requires at least {command.minimum} arguments")
    if len(arguments) > command.maximum:
        hint = ""
        if any(argument.startswith("-") for argument in arguments):
            hint = ' (note that options must precede command names and follow a "--" argument)'
        raise CommandError(f"'{command.name}' command takes at most {command.maximum} arguments{hint}")


def keyword(command: Command, option: str) -> str:
    """The name of the command function's parameter that receives an option's value."""
    name = option.replace("-", "_")
    code = command.function.__code__
    return name if name in code.co_varnames[: code.co_argcount + code.co_kwonlyargcount] else name + "_"


def take_global(options: Options, name: str, value: str | bool) -> None:
    """Store a global option."""
    text = "" if value is True else str(value)
    if name in FLAGS:
        attribute, meaning = FLAGS[name]
        setattr(options, attribute, meaning)
    elif name in TLS:
        options.tls[name] = text
    elif name in DAEMON:
        options.daemon[name] = text
    elif name in VALUES:
        VALUES[name](options, text)


FLAGS: dict[str, tuple[str, object]] = {
    "help": ("action", "help"), "version": ("action", "version"), "commands": ("action", "commands"),
    "options": ("action", "options"), "leader-only": ("leader_only", True), "no-leader-only": ("leader_only", False),
    "shuffle-remotes": ("shuffle", True), "no-shuffle-remotes": ("shuffle", False), "dry-run": ("dry_run", True),
    "oneline": ("oneline", True), "retry": ("retry", True), "print-wait-time": ("print_wait_time", True),
    "json": ("json", True), "well-behaved": ("well_behaved", True),
}  # fmt: skip


def set_timeout(options: Options, text: str) -> None:
    if not (text.isascii() and text.isdigit() and 0 < int(text) <= MAX_TIMEOUT_S):
        raise CommandError(f"value {text} on -t or --timeout is invalid")
    options.timeout_s = int(text)


def no_wait(options: Options, _text: str) -> None:
    options.wait = "none"


def set_wait(options: Options, text: str) -> None:
    if text not in ("none", *options.waits_for):
        last = ', or "hv"' if "hv" in options.waits_for else " "
        raise CommandError(f'argument to --wait must be "none", "sb"{last}')
    options.wait = text


def limit_by_environment(options: Options, env: Mapping[str, str]) -> None:
    """Without --timeout, OVS_CTL_TIMEOUT is the time limit."""
    text = env.get("OVS_CTL_TIMEOUT", "")
    if not options.timeout_s and text.isdigit() and int(text) <= MAX_TIMEOUT_S:
        options.timeout_s = int(text)


def set_database(options: Options, text: str) -> None:
    options.database = text


def set_column_width(options: Options, text: str) -> None:
    options.style.max_column_width = int(text) if text.isdigit() else 0


def no_headings(options: Options, _text: str) -> None:
    options.style.headings = False


def set_pretty(options: Options, _text: str) -> None:
    options.style.pretty = True


def set_preview(options: Options, text: str) -> None:
    if text not in ("", "all"):
        raise CommandError('argument to --preview must be "all", or left out')
    options.preview = text or "some"


def set_check(options: Options, text: str) -> None:
    if not text:
        raise CommandError("--check needs a file of expectations")
    options.check = text


VALUES: dict[str, Callable[[Options, str], None]] = {
    "timeout": set_timeout,
    "wait": set_wait,
    "no-wait": no_wait,
    "db": set_database,
    "max-column-width": set_column_width,
    "no-headings": no_headings,
    "pretty": set_pretty,
    "format": lambda options, text: options.style.set_format(text),
    "data": lambda options, text: options.style.set_data(text),
    "bare": lambda options, _text: options.style.set_bare(),
    "verbose": lambda options, text: options.verbose.append(text or "any:any:dbg"),
    "preview": set_preview,
    "check": set_check,
    "outside": lambda options, text: setattr(options, "outside", text),
}
