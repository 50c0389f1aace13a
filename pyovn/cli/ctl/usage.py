"""The output of --help, --version, --commands and --options, generated from the commands' signatures."""

from __future__ import annotations

from pyovn.cli.ctl.grammar import global_options
from pyovn.cli.getopt import SHORT
from pyovn.cli.version import OVN_VERSION, OVS_VERSION

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from pyovn.cli.ctl.program import Command, Program

INDENT = 28
SCHEMA_VERSIONS = {
    "OVN_Northbound": "7.18.0",
    "OVN_Southbound": "21.8.0",
    "OVN_IC_Northbound": "1.3.0",
    "OVN_IC_Southbound": "2.4.0",
    "Open_vSwitch": "8.8.0",
    "hardware_vtep": "1.7.0",
}
"""Copied from `pyovn.schemas`, whose modules take longer to load than a command takes to run."""

GLOBAL_HELP = {
    "db": "connect to the database at this remote",
    "no-wait": "do not wait until the change is applied",
    "wait": "wait until ovn-northd or ovn-ic (sb), or every chassis (hv), has applied the change",
    "print-wait-time": "print how long the wait took",
    "no-leader-only": "accept any cluster member, not just the leader",
    "no-shuffle-remotes": "try the remotes in the order given",
    "timeout": "give up after this many seconds",
    "preview": "commit nothing, but show the rows, flows and reachability that would change; =all shows all of them",
    "json": "print the preview, or the output of `problems`, as JSON",
    "check": "commit only if the change breaks no expectation in this `pyovn check` file",
    "outside": "for --check and --preview, the corrected output of `pyovn outside`",
    "well-behaved": "for --check, assume that senders use their own addresses and ordinary headers",
    "dry-run": "do not commit the changes",
    "oneline": "print exactly one line for each command",
    "retry": "try to connect until the server is there",
    "format": "table, list, html, csv or json",
    "data": "string, bare or json cells",
    "no-headings": "omit the headings of tables",
    "pretty": "indent JSON output",
    "bare": "print bare values as lists, without headings",
    "help": "display this help message",
    "version": "display version information",
}


def text(program: Program, action: str, env: Mapping[str, str]) -> str:
    """The output of --help, --version, --commands or --options."""
    return {"help": help_text, "version": version_text, "commands": commands_text, "options": options_text}[action](
        program, env
    )


def version_text(program: Program, _env: Mapping[str, str]) -> str:
    """The program's version and the release it is compatible with."""
    version = SCHEMA_VERSIONS[program.database]
    if program.name in ("ovs-vsctl", "vtep-ctl"):
        return f"{program.name} (Open vSwitch) {OVS_VERSION}\nDB Schema {version}\n"
    return f"{program.name} {OVN_VERSION}\nOpen vSwitch Library {OVS_VERSION}\nDB Schema {version}\n"


def option_words(command: Command) -> list[str]:
    """A command's options as --help shows them, such as `[--flag]` and `[--name=ARG]`."""
    forms = {"bool": "", "str | bool": "[=ARG]"}
    return [f"[--{name}{forms.get(annotation, '=ARG')}]" for name, annotation in command.options.items()]


def command_lines(command: Command) -> str:
    """A command's usage and description."""
    options = " ".join(option_words(command))
    lines = [f"  {options}\n"] if options else []
    usage = f"  {command.name} {command.usage}".rstrip()
    if len(usage) < INDENT - 1:
        return "".join([*lines, f"{usage:<{INDENT}}{command.help}\n"])
    return "".join([*lines, f"{usage}\n", " " * INDENT + f"{command.help}\n"])


def global_option_help(program: Program, name: str) -> str:
    if name in program.unsupported:
        return f"not supported by {program.name}"
    return GLOBAL_HELP[name]


def help_text(program: Program, env: Mapping[str, str]) -> str:
    lines = [f"{program.name}: {program.title}\nusage: {program.name} [OPTIONS] COMMAND [ARG...]\n"]
    heading = ""
    for family in program.all_families():
        if family.title != heading:
            heading = family.title
            lines.append(f"\n{heading}:\n")
        lines += [command_lines(command) for command in family.commands.values()]
    lines.append("\nDatabase commands may name a row of each of these tables, beside its uuid:\n")
    lines += [
        f"  {table}: {', '.join(key_text(table, key) for key in keys)}\n"
        for table, keys in sorted(program.keys.items())
    ]
    remote = env.get(program.database_variable) or program.default_remote(env)
    lines.append(f"\nOptions (default database: {remote}):\n")
    known = global_options(program)
    letters = {name: letter for letter, name in SHORT.items()}
    for name in [name for name in GLOBAL_HELP if name in known]:
        front = f"  -{letters[name]}, --{name}" if name in letters else f"  --{name}"
        meaning = global_option_help(program, name)
        lines.append(f"{front + ('=ARG' if known[name] else ''):<{INDENT}}{meaning}\n")
    return "".join(lines)


def key_text(table: str, key: tuple[str, str | None, str | None, str | None]) -> str:
    """Describe for --help one way to name a row of `table`."""
    where, column, map_key, reference = key
    if column is None:
        return '"."'
    name = column if map_key is None else f"{column}:{map_key}"
    return f"{name} of {where} (by its {reference})" if reference is not None and where != table else name


def commands_text(program: Program, _env: Mapping[str, str]) -> str:
    """One line per command for tab completion: options, name, arguments."""
    return "".join(
        f"{' '.join(completion_option(name, form) for name, form in command.options.items())}"
        f"{' ' if command.options else ''},{command.name},{completion_arguments(command)}\n"
        for family in program.all_families()
        for command in family.commands.values()
    )


def completion_option(name: str, annotation: str) -> str:
    """An option in the format of --commands: `[--flag]`, `[--name=]` if it needs a value, `[--name?]` if the value is
    optional.
    """
    return f"[--{name}{ {'bool': '', 'str | bool': '?'}.get(annotation, '=') }]"


def completion_arguments(command: Command) -> str:
    """A command's arguments in the format of --commands: !REQUIRED ?OPTIONAL *ZERO-OR-MORE +ONE-OR-MORE. Within an
    argument, `?` precedes an optional part.
    """
    return " ".join(completion_argument(*argument) for argument in arguments_of(command.usage))


def arguments_of(usage: str) -> list[tuple[str, bool]]:
    """The arguments of a usage line and whether each is optional; alternatives count as one."""
    arguments: list[tuple[str, bool]] = []
    depth = 0
    alternative = False
    for word in usage.replace("{", "").replace("}", "").replace(",...", "").split():
        if word == "|":
            alternative = True
            continue
        text = without_outer_brackets(word)
        missing = depth > 0 or text[0] != word[0]
        depth += word.count("[") - word.count("]")
        if alternative:
            before, missing = arguments.pop()
            text = f"{before}|{text}"
            alternative = False
        arguments.append((text, missing))
    return arguments


def without_outer_brackets(word: str) -> str:
    """An argument without the brackets around it, which may be spread over several words; a final `...` is kept."""
    text = word
    while text.startswith("[") and not closes_within(text):
        text = text[1:]
    dots = "..." if "..." in text else ""
    text = text.replace("...", "")
    while text.count("]") > text.count("["):
        text = text[: text.rindex("]")]
    return text + dots


def closes_within(text: str) -> bool:
    """Whether the text's first bracket closes before its end."""
    depth = 0
    for at, char in enumerate(text):
        depth += {"[": 1, "]": -1}.get(char, 0)
        if not depth:
            return bool(text[at + 1 :].strip("]."))
    return False


def completion_argument(text: str, missing: bool) -> str:
    """One argument with its prefix for tab completion (`!`, `?`, `*` or `+`)."""
    for_one, for_many = ("?", "*") if missing else ("!", "+")
    mark = for_many if text.endswith("...") else for_one
    return mark + text.removesuffix("...").replace("[", "?").replace("]", "")


def options_text(program: Program, _env: Mapping[str, str]) -> str:
    """One line per option, for tab completion."""
    letters = {name: letter for letter, name in SHORT.items()}
    lines = []
    own = program.options if program.daemon_variable else {}
    for name, valued in (global_options(program) | own).items():
        suffix = "" if valued is False else "=ARG"
        lines.append(f"--{name}{suffix}\n")
        if name in letters:
            lines.append(f"-{letters[name]}{' ARG' if suffix else ''}\n")
    return "".join(lines)
