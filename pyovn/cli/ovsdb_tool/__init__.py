"""`ovsdb-tool`: create, inspect, change, compact and convert database files (ovsdb-tool(1)).

It works on files without a server; files in use by a server can be read but not written.
"""

from __future__ import annotations

from pyovn.cli.options import LOGGING, Option
from pyovn.cli.ovsdb_tool.facts import about_db, compare_versions, has_magic
from pyovn.cli.ovsdb_tool.invocation import PROGRAM, Deferred, Invocation, NotKnownYet, UsageError, print_line
from pyovn.core.value import Value
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.storage.file_head import CLUSTER_MAGIC, MAGIC

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from typing import TextIO

__all__ = ["COMMANDS", "OPTIONS", "PROGRAM", "Invocation", "run", "uses_engine"]


class Command(Value, frozen=True):
    """A command: its function, which returns the exit status, and its operands for the help text."""

    run: Callable[[Invocation, Sequence[str]], int]
    usage: str
    min_args: int
    max_args: int
    help: str = ""


def uses_engine(argv: Sequence[str]) -> bool:
    """Whether a command line without options needs the database engine, and so can write files and log messages."""
    function = COMMANDS[argv[0]].run if argv and argv[0] in COMMANDS else None
    return isinstance(function, Deferred) and function.module != "files"


def run(argv: Sequence[str], invocation: Invocation, err: TextIO) -> int:
    """Run a command line without options; returns the exit status."""
    try:
        if not argv:
            raise UsageError("missing command name; use --help for help")
        name, operands = argv[0], argv[1:]
        command = COMMANDS.get(name)
        if command is None:
            raise UsageError(f"unknown command '{name}'; use --help for help")
        if len(operands) < command.min_args:
            raise UsageError(f"'{name}' command requires at least {command.min_args} arguments")
        if len(operands) > command.max_args:
            raise UsageError(f"'{name}' command takes at most {command.max_args} arguments")
        return command.run(invocation, operands)
    except NotKnownYet as error:
        err.write(f"{error}\n")
        return 2
    except (UsageError, OvsdbError) as error:
        err.write(f"{PROGRAM}: {error}\n")
        return 1


def list_commands(invocation: Invocation, operands: Sequence[str]) -> int:
    """Print the commands and their operands."""
    print_line(invocation, "The available commands are:")
    for name, command in COMMANDS.items():
        print_line(invocation, f"  {name:<23} {command.usage}")
    return 0


def usage(invocation: Invocation, operands: Sequence[str]) -> int:
    """Print the help text."""
    invocation.out.write(
        f"{PROGRAM}: Open vSwitch database management utility\nusage: {PROGRAM} [OPTIONS] COMMAND [ARG...]\n"
    )
    for name, command in COMMANDS.items():
        print_line(invocation, f"  {name} {command.usage.upper()}".ljust(46) + f" {command.help}")
    print_line(
        invocation, f"The default DB is {invocation.default_db}.\nThe default SCHEMA is {invocation.default_schema}."
    )
    print_line(invocation, "\nOptions:\n  -m, --more     with show-log, print rows; given twice, also print columns")
    print_line(invocation, "  -h, --help     display this help message")
    return print_line(invocation, "  -V, --version  display version information")


def about_schema(member: str) -> Deferred:
    return Deferred("files", "about_schema", (member,))


def about_cluster(member: str) -> Deferred:
    return Deferred("files", "about_cluster", (member,))


COMMANDS: Mapping[str, Command] = {
    "create": Command(Deferred("rows", "create"), "[db [schema]]", 0, 2, "create an empty database"),
    "create-cluster": Command(
        Deferred("clusters", "create_first"),
        "db contents local",
        3,
        3,
        "create the database file of a cluster's first server",
    ),
    "join-cluster": Command(
        Deferred("clusters", "join"),
        "db name local remote...",
        4,
        1000,
        "create the database file of a server that joins a cluster",
    ),
    "compact": Command(Deferred("rows", "compact"), "[db [dst]]", 0, 2, "rewrite a database without its history"),
    "convert": Command(
        Deferred("rows", "convert"), "[db [schema [dst]]]", 0, 3, "convert a database to another schema"
    ),
    "needs-conversion": Command(
        Deferred("files", "needs_conversion"), "", 0, 2, "print yes if a database's schema differs from a schema file"
    ),
    "db-name": Command(about_db("name"), "[db]", 0, 1, "print a database's name"),
    "db-version": Command(about_db("version"), "[db]", 0, 1, "print a database's schema version"),
    "db-cksum": Command(about_db("cksum"), "[db]", 0, 1, "print a database's schema checksum"),
    "db-cid": Command(about_cluster("cluster_id"), "db", 1, 1, "print a clustered database's cluster id"),
    "db-sid": Command(about_cluster("server_id"), "db", 1, 1, "print a clustered database's server id"),
    "db-local-address": Command(
        about_cluster("local_address"), "db", 1, 1, "print this server's address in the cluster"
    ),
    "db-is-clustered": Command(
        has_magic(CLUSTER_MAGIC), "db", 1, 1, "exit with 0 if the database is clustered, else with 2"
    ),
    "db-is-standalone": Command(has_magic(MAGIC), "db", 1, 1, "exit with 0 if the database is standalone, else with 2"),
    "schema-name": Command(about_schema("name"), "[schema]", 0, 1, "print a schema's name"),
    "schema-version": Command(about_schema("version"), "[schema]", 0, 1, "print a schema's version"),
    "schema-cksum": Command(about_schema("cksum"), "[schema]", 0, 1, "print a schema's checksum"),
    "query": Command(
        Deferred("rows", "query"),
        "[db] trns",
        1,
        2,
        "run a transaction given as JSON on a file, without saving its changes",
    ),
    "transact": Command(
        Deferred("rows", "transact"),
        "[db] trns",
        1,
        2,
        "run a transaction given as JSON on a file, and save its changes",
    ),
    "show-log": Command(Deferred("rows", "show_log"), "[db]", 0, 1, "print the transactions in the file"),
    "check-cluster": Command(
        Deferred("clusters", "check_cluster"),
        "db...",
        1,
        1000,
        "check that the files of a cluster's servers are consistent",
    ),
    "compare-versions": Command(
        compare_versions, "a op b", 3, 3, "exit with 0 if version A is OP (such as <=) B, else with 2"
    ),
    "help": Command(usage, "", 0, 1000, "display this help message"),
    "list-commands": Command(list_commands, "", 0, 1000, "list the commands and their arguments"),
    "cluster-to-standalone": Command(
        Deferred("clusters", "to_standalone"),
        "db clusterdb",
        2,
        2,
        "convert a clustered database file to a standalone one",
    ),
}

OPTIONS = (
    Option("more", short="m"),
    *(Option(name, "required") for name in ("rbac-role", "cid", "election-timer")),
    *LOGGING[:1],
    Option("help", short="h"),
    Option("option", short="o"),
    Option("version", short="V"),
)
