"""The declaration of a command line, from which its parser, its help and the completion of its options follow."""

from __future__ import annotations

from pyovn.cli.options import Option, shown
from pyovn.core.value import Value

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

HELP = Option("help", short="h", help="display this help message")
_WIDTH = 110
_MARGIN = " " * 22


class Syntax(Value, frozen=True):
    usage: str
    """The help's text before the options."""
    options: tuple[Option, ...] = ()
    """The command's own options. Those without help are accepted, but not listed."""
    notes: str = ""
    """The help's text after the options."""
    databases: tuple[Option, ...] = ()
    """The options of `databases.py`, if the command reads the databases."""
    error_status: int = 2
    stops_at_operand: bool = False
    """Whether all words after the first operand are operands too."""
    finds_installation: bool = False
    """Whether to look for the databases of Kolla-Ansible, MicroOVN and ovn-kubernetes."""
    keeps_running: bool = False
    """Whether the command goes on after it has read the databases. `--timeout` then limits only a server's silence."""


def names_path(option: Option) -> bool:
    return "FILE" in option.metavar or "DIR" in option.metavar


def all_options(syntax: Syntax) -> tuple[Option, ...]:
    return (*syntax.options, *_shared_options(syntax), HELP)


def _shared_options(syntax: Syntax) -> list[Option]:
    """The options for the databases, without the names and letters that the command uses in its own way."""
    names = {option.name for option in syntax.options}
    letters = {option.short for option in syntax.options if option.short}
    return [
        Option(option.name, option.argument, "", option.help, option.metavar) if option.short in letters else option
        for option in syntax.databases
        if option.name not in names
    ]


def help_text(syntax: Syntax) -> str:
    sections = [syntax.usage, "\n".join(["OPTIONS", *_option_lines([*syntax.options, HELP])])]
    if syntax.databases:
        sections.append("\n".join(["DATABASES", *_option_lines(_shared_options(syntax))]))
    if syntax.notes:
        sections.append(syntax.notes)
    return "\n\n".join(section.rstrip() for section in sections) + "\n"


def _option_lines(options: Sequence[Option]) -> Iterator[str]:
    """Two columns. Options with the same help share an entry."""
    from textwrap import wrap

    entries: dict[str, list[str]] = {}
    for option in options:
        if option.help:
            entries.setdefault(option.help, []).append(shown(option))
    for text, spellings in entries.items():
        names = wrap(", ".join(spellings), _WIDTH, initial_indent="  ", subsequent_indent="  ", break_on_hyphens=False)
        lines = wrap(text, _WIDTH, initial_indent=_MARGIN, subsequent_indent=_MARGIN, break_on_hyphens=False)
        if len(names) == 1 and len(names[0]) <= len(_MARGIN) - 2:
            lines[0] = names.pop().ljust(len(_MARGIN)) + lines[0].lstrip()
        yield from (*names, *lines)
