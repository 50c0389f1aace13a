"""The command line of `ovsdb-client`."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.options import COMMON, DAEMON, LOGGING, TLS, Option, Options
from pyovn.cli.ovsdb_client.commands import COMMANDS, HELP, database_names
from pyovn.cli.ovsdb_client.job import Job, database_states
from pyovn.cli.table import Style, json_text

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from pyovn.cli.ovsdb_client.job import ClientConsole, RpcClient

NAME = "ovsdb-client"
OPTIONS = (
    *COMMON,
    *DAEMON,
    *LOGGING,
    *TLS,
    Option("format", "required", short="f", help="table, list, html, csv or json"),
    Option("data", "required", short="d", help="string, bare or json cells"),
    Option("no-headings", help="omit the headings of tables"),
    Option("pretty", help="indent JSON output"),
    Option("bare", help="print bare values as lists, without headings"),
    Option("timestamp", help="monitor: print the time of each change"),
    Option("timeout", "required", metavar="SECS", short="t", help="give up after this many seconds"),
    Option("force", help="restore: accept a backup with another schema version or no data; backup: accept old data"),
    Option("leader-only", help="connect only to the leader of a cluster (default)"),
    Option("no-leader-only", help="accept any cluster member, not just the leader"),
    Option("db-change-aware", help="monitor: keep the session when databases are added or removed"),
    Option("no-db-change-aware", help="monitor: let the server end the session in that case"),
)


def command_of(options: Options, default_remote: str) -> tuple[str, str, list[str]]:
    """Split the operands into the command's name, the server's remote and the remaining arguments."""
    if not options.operands:
        raise CommandError("missing command name; use --help for help")
    name, *words = options.operands
    if name not in COMMANDS:
        raise CommandError(f"unknown command '{name}'; use --help for help")
    if words and words[0].split(":")[0] in ("unix", "tcp", "ssl", "punix", "ptcp", "pssl"):
        return name, words[0], words[1:]
    return name, default_remote, words


def carry_out(options: Options, remote: str, client: RpcClient, console: ClientConsole) -> None:
    """Run the command in a session with its server."""
    name, _, words = command_of(options, remote)
    call, needs_database, min_args, max_args = COMMANDS[name]
    database = _database(client, words) if needs_database else ""
    if not min_args <= len(words) <= max_args:
        raise CommandError(f"invalid syntax for '{name}' (use --help for help)")
    call(Job(client, remote, database, words, _style(options), options, console))


def unsuitable(options: Options, client: RpcClient) -> str:
    """The reason to try another server instead of this one; empty if this server is suitable."""
    states = database_states(client)
    named = [name for name in states if any(word == name or f'"{name}"' in word for word in options.operands)]
    for name in named or states:
        if not states[name]["connected"]:
            return f"{name} is not connected to its cluster or source"
        if states[name]["model"] == "clustered" and not states[name]["leader"] and "no-leader-only" not in options:
            return f"not the leader of {name}"
    return ""


def refusal(name: str, error: Any) -> CommandError:
    """Convert a server's error reply to the `CommandError` of command `name`."""
    return CommandError(
        f"{'transaction' if name in ('transact', 'query') else 'server'} returned error: {json_text(error)}"
    )


def _database(client: RpcClient, words: list[str]) -> str:
    """Remove and return the first argument if it names a database. Otherwise use Open_vSwitch, or the server's only
    database.
    """
    names = database_names(client)
    if words and words[0] in names:
        return words.pop(0)
    own = [name for name in names if not name.startswith("_")]
    if "Open_vSwitch" in own:
        return "Open_vSwitch"
    if len(own) == 1:
        return own[0]
    raise CommandError("no default database for this command, please specify a database name")


def _style(options: Options) -> Style:
    style = Style()
    style.set_format(options.last("format", "table"))
    style.set_data(options.last("data", "string"))
    if "bare" in options:
        style.set_bare()
    style.headings = style.headings and "no-headings" not in options
    style.pretty = "pretty" in options
    return style


def usage(options: Sequence[Option]) -> str:
    lines = [f"{NAME}: query a database server\nusage: {NAME} [OPTIONS] COMMAND [SERVER] [ARG...]\n\nCommands:"]
    lines += (f"  {name} {takes}".ljust(40) + f" {text}" for name, (takes, text) in HELP.items())
    lines.append("\nOptions:")
    for option in options:
        short = f"-{option.short}, " if option.short else ""
        lines.append(f"  {short}--{option.name}".ljust(40) + f" {option.help}")
    return "\n".join(lines) + "\n"
