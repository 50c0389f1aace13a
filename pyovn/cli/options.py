"""The options of daemons and tools, declared with their help."""

from __future__ import annotations

from pyovn.cli.getopt import getopt
from pyovn.core.value import Value

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Literal


class Option(Value, frozen=True):
    """The declaration of an option: long and short name, whether it takes an argument, and its help text and argument
    name for `--help`.
    """

    name: str
    argument: Literal["no", "required", "optional"] = "no"
    short: str = ""
    help: str = ""
    metavar: str = "ARG"


class Options(Value, frozen=True):
    """A parsed command line: each option's arguments in order ("" where an option had none), and the operands."""

    values: dict[str, tuple[str, ...]]
    operands: tuple[str, ...] = ()

    def __contains__(self, name: str) -> bool:
        return name in self.values

    def all(self, name: str) -> tuple[str, ...]:
        """All arguments of `--name`."""
        return self.values.get(name, ())

    def of(self, group: Sequence[Option]) -> dict[str, str]:
        """The last argument of each given option of `group`, by name."""
        return {option.name: self.values[option.name][-1] for option in group if option.name in self.values}

    def last(self, name: str, default: str) -> str:
        """The last non-empty argument of `--name`, or `default`."""
        return next((value for value in reversed(self.all(name)) if value), default)


COMMON = (
    Option("help", short="h", help="display this help message"),
    Option("version", short="V", help="display version information"),
)
REPLAY = (
    Option("record", "optional", metavar="DIR", help="record all input from connections in a directory, for --replay"),
    Option(
        "replay", "optional", metavar="DIR", help="replay the input that --record has saved, without opening sockets"
    ),
)
DAEMON = (
    Option("detach", help="run in the background; the command returns when the daemon is ready"),
    Option("no-chdir", help="do not change the working directory to /"),
    Option(
        "pidfile",
        "optional",
        metavar="FILE",
        help="write the process id to a file, which also prevents a second instance",
    ),
    Option("overwrite-pidfile", help="start even if the pid file is in use"),
    Option("monitor", help="restart the daemon if it crashes"),
    Option("user", "required", metavar="USER", help="run as USER[:GROUP]"),
    Option(
        "no-self-confinement",
        help="has no effect, except that ovs-vswitchd allows controllers' sockets in any directory",
    ),
    Option(
        "unixctl",
        "required",
        short="u",
        metavar="SOCKET",
        help="name of the control socket, for ovs-appctl and ovn-appctl",
    ),
)
LOGGING = (
    Option(
        "verbose",
        "optional",
        metavar="SPEC",
        short="v",
        help="set log levels: [MODULE][:DESTINATION][:LEVEL], or PATTERN:DESTINATION:FORMAT",
    ),
    Option("log-file", "optional", metavar="FILE", help="log to a file, too"),
    Option(
        "rotate",
        "optional",
        help="SIZE[,FILES]: begin a new log file at this size, and keep this many old ones (default: 10M,5)",
    ),
    Option(
        "syslog-method", "required", metavar="METHOD", help="how to reach syslog: libc, unix:FILE, udp:IP:PORT or null"
    ),
    Option("syslog-target", "required", metavar="IP:PORT", help="send log messages to IP:PORT by UDP, too"),
)
TLS = (
    Option("private-key", "required", metavar="FILE", short="p", help="file with the private key"),
    Option("certificate", "required", metavar="FILE", short="c", help="file with the certificate"),
    Option(
        "ca-cert",
        "required",
        metavar="FILE",
        short="C",
        help="file with the certificate of the CA that signs the peers' certificates",
    ),
    Option(
        "bootstrap-ca-cert",
        "required",
        metavar="FILE",
        help="like --ca-cert, but if the file is missing, trust the first peer's CA and save it there",
    ),
    Option("peer-ca-cert", "required", metavar="FILE", help="file with a CA certificate to send to clients"),
    Option("ssl-protocols", "required", metavar="LIST", help="versions of TLS to allow, such as TLSv1.2,TLSv1.3"),
    Option("ssl-ciphers", "required", metavar="LIST", help="ciphers to allow for TLS 1.2"),
    Option("ssl-ciphersuites", "required", metavar="LIST", help="cipher suites to allow for TLS 1.3"),
    Option("ssl-server-name", "required", metavar="NAME", help="the name to ask a server for (SNI)"),
)
CLIENT_LOGGING = tuple(option for option in LOGGING if option.name != "rotate")
CLIENT_TLS = tuple(option for option in TLS if option.name != "peer-ca-cert")
"""The logging and TLS options of tools that only connect to servers."""


def shown(option: Option) -> str:
    """An option as it is typed on the command line."""
    argument = {"no": "", "required": f"={option.metavar}", "optional": f"[={option.metavar}]"}[option.argument]
    short = f"-{option.short}, " if option.short else ""
    return f"{short}--{option.name}{argument}"


def listing(known: Sequence[Option]) -> str:
    """The output of `--option`, for tab completion: one line for each form of each option."""
    suffixes = {"no": ("", " "), "required": ("=ARG", " ARG"), "optional": ("=[ARG]", " [ARG]")}
    lines = []
    for option in known:
        long, short = suffixes[option.argument]
        lines.append(f"--{option.name}{long}\n")
        if option.short:
            lines.append(f"-{option.short}{short}\n")
    return "".join(lines)


def options_in_order(
    arguments: Sequence[str], known: Sequence[Option], *, stop_at_operand: bool = False
) -> tuple[list[tuple[str, str]], list[str]]:
    """The options of a command line as (name, argument) in the order given, and the operands."""
    takes = {option.name: {"no": False, "required": True, "optional": None}[option.argument] for option in known}
    return getopt(takes, {option.short: option.name for option in known}, arguments, stop_at_operand=stop_at_operand)


def parse_options(arguments: Sequence[str], known: Sequence[Option], *, stop_at_operand: bool = False) -> Options:
    """Parse a command line without the program's name. Options may follow operands, unless `stop_at_operand`."""
    return options_of(*options_in_order(arguments, known, stop_at_operand=stop_at_operand))


def options_of(given: Sequence[tuple[str, str]], operands: Sequence[str]) -> Options:
    """Collect the result of `options_in_order`."""
    return Options(
        {name: tuple(value for other, value in given if other == name) for name, _ in given}, tuple(operands)
    )
