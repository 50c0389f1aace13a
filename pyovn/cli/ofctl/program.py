"""The commands of ovs-ofctl, its help, and how a command line is run."""

from __future__ import annotations

from pyovn.cli.client import CommandError, Unreachable
from pyovn.cli.ofctl.call import OfctlCall
from pyovn.cli.ofctl.client import Refusal
from pyovn.cli.ofctl.options import OPTIONS, OfctlOptions
from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.versions import OF10, OF15

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from pyovn.cli.ofctl.call import OfctlWorld

NAME = "ovs-ofctl"

MODULES = {
    "switch": "show dump-desc get-frags set-frags probe ping benchmark",
    "ports": "dump-ports dump-ports-desc mod-port queue-stats queue-get-config",
    "tables": "dump-tables dump-table-features dump-table-desc mod-table",
    "dump": "dump-flows dump-aggregate",
    "flows": "add-flow add-flows mod-flows del-flows parse-flow parse-flows",
    "compare": "replace-flows diff-flows",
    "groups": (
        "add-group add-groups mod-group del-groups insert-buckets remove-buckets dump-groups dump-group-stats "
        "dump-group-features parse-group"
    ),
    "meters": "add-meter mod-meter del-meters del-meter dump-meters dump-meter meter-stats meter-features",
    "packets": "packet-out bundle",
    "extensions": "dump-tlv-map add-tlv-map del-tlv-map ct-flush-zone ct-flush dump-ipfix-bridge dump-ipfix-flow",
    "monitor": "monitor snoop",
    "decoding": "ofp-print ofp-parse encode-hello encode-error-reply print-error",
    "frames": "compose-packet parse-packet parse-pcap ofp-parse-pcap",
    "encodings": (
        "parse-nx-match parse-nxm parse-oxm parse-actions parse-instructions parse-ofp10-match parse-ofp11-match "
        "check-vlan parse-key-value"
    ),
}
"""The modules with their commands; a command line loads only one. A command is a function whose docstring begins with
its usage.
"""
COMMANDS = {name: module for module, names in MODULES.items() for name in names.split()}
_CHANGING = ("add-", "mod-", "del-", "set-", "replace-", "insert-", "remove-", "ct-", "packet-out", "bundle")


def _function(name: str) -> Callable[[OfctlCall], int | None]:
    module = __import__(f"pyovn.cli.ofctl.{COMMANDS[name]}", fromlist=["*"])
    function: Callable[[OfctlCall], int | None] = getattr(module, name.replace("-", "_"))
    return function


def usage_of(name: str) -> tuple[str, str]:
    """The usage line and the description of a command."""
    usage, _, text = " ".join((_function(name).__doc__ or "").split()).partition("`: ")
    return " ".join([name, *usage.split()[1:]]), text


def option_help() -> Iterator[tuple[str, str]]:
    """The options as they are typed, with their descriptions."""
    arguments = {"no": "", "required": "=ARG", "optional": "[=ARG]"}
    for option in OPTIONS:
        letter = f"-{option.short}, " if option.short else ""
        yield f"{letter}--{option.name}{arguments[option.argument]}", option.help


def help_text() -> str:
    lines = [
        f"{NAME}: shows and changes the flows of an OpenFlow switch",
        f"usage: {NAME} [OPTIONS] COMMAND [ARG...]",
        "",
        "Commands:",
    ]
    lines += _entries(map(usage_of, COMMANDS))
    lines += ["", "SWITCH is the name of a bridge, or a remote such as unix:FILE or tcp:HOST[:PORT].", "", "Options:"]
    lines += [
        *_entries(option_help()),
        "",
        "The options for daemons (monitor, snoop), logging and TLS are those of ovs-vswitchd.",
    ]
    return "\n".join(lines) + "\n"


def _entries(entries: Iterable[tuple[str, str]]) -> list[str]:
    return [f"  {usage:<40} {text}" if len(usage) <= 40 else f"  {usage}\n{'':43}{text}" for usage, text in entries]


def run(argv: Sequence[str], world: OfctlWorld) -> int:
    """Run a command line; returns the exit status."""
    try:
        options = OfctlOptions(argv)
        return _run(OfctlCall(options.operands[1:], options, world))
    except Unreachable as error:
        text = f"{error.remote}: {error}"
    except OpenFlowError as error:
        text = error.fact
    except (CommandError, ValueError) as error:
        text = str(error)
    world.err(f"{NAME}: {text}\n")
    return 1


def _run(call: OfctlCall) -> int:
    name = "help" if "help" in call.options else next(iter(call.options.operands), "")
    if "version" in call.options:
        from pyovn.cli.version import version_text

        call.out(f"{version_text(NAME)}OpenFlow versions {OF10:#x}:{OF15:#x}\n")
        return 0
    if name in ("help", "list-commands"):
        call.out(
            help_text()
            if name == "help"
            else "The available commands are:\n" + "".join(f"  {usage_of(each)[0]}\n" for each in COMMANDS)
        )
        return 0
    _check(name, call)
    try:
        return _function(name)(call) or 0
    except Refusal as refusal:
        call.world.err(call.format(refusal.data, 2))
        return 1
    except ValueError as error:
        if isinstance(cause := error.__cause__, OpenFlowError) and cause.module:
            call.log(cause.module, "WARN", cause.fact)
        raise
    finally:
        for client in call.clients:
            client.close()


def _check(name: str, call: OfctlCall) -> None:
    if name not in COMMANDS:
        raise CommandError(f"{f'unknown command {name!r}' if name else 'missing command name'}; use --help for help")
    arguments = usage_of(name)[0].split()[1:]
    min_args = sum(not argument.startswith("[") for argument in arguments)
    if len(call.words) < min_args:
        raise CommandError(f"'{name}' command requires at least {min_args} arguments")
    if len(call.words) > len(arguments) and "..." not in "".join(arguments):
        raise CommandError(f"'{name}' command takes at most {len(arguments)} arguments")
    if "read-only" in call.options and name.startswith(_CHANGING):
        raise CommandError(f"'{name}' command does not work in read only mode")
