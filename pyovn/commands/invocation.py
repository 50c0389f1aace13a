"""A parsed command line of `pyovn`, with its streams, its environment and its host."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.options import options_in_order
from pyovn.commands.syntax import all_options, names_path
from pyovn.core.number import whole_number
from pyovn.core.printable import printable

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from pyovn.cli.client import Writer
    from pyovn.commands.host import Host
    from pyovn.commands.syntax import Syntax

MAX_SECONDS = 2**31 - 1
MAX_WAIT_S = 3600


class Invocation:
    """`argv` begins with the command's name. The constructor raises `CommandError`."""

    def __init__(
        self, syntax: Syntax, argv: Sequence[str], env: Mapping[str, str], *, out: Writer, err: Writer, host: Host
    ) -> None:
        self.syntax = syntax
        self.argv = argv
        self.name = f"pyovn {argv[0]}"
        self.env = env
        self.out = out
        self.err = err
        self.host = host

        known = all_options(syntax)
        given, operands = options_in_order(argv[1:], known, stop_at_operand=syntax.stops_at_operand)
        paths = {option.name for option in known if names_path(option)}
        self.given = [(name, self._in_home(value) if name in paths else value) for name, value in given]
        """The options in their order, each with its argument or an empty string."""
        self.options = dict(self.given)
        """The last argument of each option."""
        self.words = operands

    def _in_home(self, path: str) -> str:
        """Expand `~/`, which bash leaves alone after the `=` of an option."""
        home = self.env.get("HOME")
        return home + path[1:] if home and path.partition("/")[0] == "~" else path

    def values(self, option: str) -> list[str]:
        """The arguments of an option that may be repeated."""
        return [value for name, value in self.given if name == option]

    def seconds(self, option: str) -> int:
        """The value of an option that is a number of seconds; 0 if it is not given."""
        seconds = whole_number(self.options.get(option) or "0", -1)
        if not 0 <= seconds <= MAX_SECONDS:
            raise CommandError(f"{self.options[option]}: the time must be a number of seconds")
        return seconds

    def wait_s(self, default_s: int) -> int:
        """The value of `--timeout` for a command whose waits always have a limit."""
        seconds = whole_number(self.options.get("timeout") or str(default_s))
        if not 0 < seconds <= MAX_WAIT_S:
            raise CommandError(f"the timeout must be 1 to {MAX_WAIT_S} seconds")
        return seconds

    def refuse_operands(self, advice: str = "use --help for usage") -> None:
        if self.words:
            raise CommandError(f"unexpected argument {self.words[0]}; {advice}")

    def note(self, text: str) -> None:
        self.host.progress("")
        self.err.write(printable(f"{self.name}: note: {text}") + "\n")
