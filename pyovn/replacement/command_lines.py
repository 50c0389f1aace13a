"""Checks that pyovn's daemon would accept and obey the command line of a running upstream daemon."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from pyovn.cli.getopt import OptionError
from pyovn.cli.options import Options
from pyovn.core.remote import RemoteError, inherited_socket, parse_remote
from pyovn.daemons.real import logging as vlog
from pyovn.daemons.real.program import Program, options_of
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.ovsdb.serving.configuration import ConfigurationError, excluded_tables, parse_configuration, relay_operand
from pyovn.programs import ovn_controller, ovn_northd, ovs_vswitchd, ovsdb_server
from pyovn.replacement.installation import Installation
from pyovn.replacement.results import Concern, Obstacle

_PROGRAMS = {
    each.name: each
    for each in (ovn_controller.PROGRAM, ovs_vswitchd.program(), ovsdb_server.PROGRAM, ovn_northd.PROGRAM)
}


def command_line(name: str, installation: Installation) -> Iterator[Concern]:
    if not installation.running(name):
        raise CannotCheck(f"found no running {name}")
    for process in installation.running(name):
        if process.is_cluster_member:
            continue
        refuses = f"pyovn refuses the command line of {process.instance}"
        try:
            options = options_of(_PROGRAMS[name], process.arguments)
        except OptionError as error:
            yield Obstacle(f"{refuses}: {error}", "remove that option")
            continue
        for reason in _unusable_values(_PROGRAMS[name], options):
            yield Obstacle(f"{refuses}: {reason}", "change or remove that value")
        closed = [folder for folder in Path(__file__).resolve().parents if not folder.stat().st_mode & 0o001]
        user = options.last("user", "root").partition(":")[0]
        if user != "root" and closed:
            problem = f"{process.instance} runs as {user}, but pyovn is in {closed[-1]}, which is closed to others"
            yield Obstacle(problem, "unpack the bundle in /opt, as root")


def _unusable_values(program: Program, options: Options) -> Iterator[str]:
    if len(options.operands) > program.max_operands and not program.ignores_operands:
        yield f"unexpected argument {options.operands[program.max_operands]}"
    try:
        vlog.set_all_levels(vlog.Log(program.name), options.all("verbose"))
        excluded_tables(options.last("sync-exclude-tables", ""))
        remotes = list(_remotes(program, options))
    except (vlog.VlogError, ValueError) as error:
        yield str(error)
        return
    except ConfigurationError:
        yield f"{options.last('config-file', '')} is not a valid configuration"
        return
    for remote in remotes:
        try:
            parse_remote(remote)
        except RemoteError:
            yield f"{remote} is not a valid remote"


def _remotes(program: Program, options: Options) -> Iterator[str]:
    """The addresses that a daemon would listen on or connect to."""
    if program is ovsdb_server.PROGRAM:
        served = [remote for remote in options.all("remote") if not inherited_socket(remote)]
        relays = filter(None, map(relay_operand, options.operands))
        lists = [*options.all("sync-from"), *(config.source for _, config in relays)]
        if file := options.last("config-file", ""):
            configuration = parse_configuration(_text_of(file), lambda warning: None)
            served += configuration.remotes
            lists += (database.source for database in configuration.databases.values())
        yield from (remote for remote in served if remote and not remote.startswith("db:"))
    else:
        lists = [*options.all("ovnnb-db"), *options.all("ovnsb-db"), *options.operands[: program.max_operands]]
    for text in lists:
        yield from (remote for remote in text.replace(",", " ").split() if not remote.startswith("cid:"))


def _text_of(file: str) -> str:
    try:
        return Path(file).read_text(errors="replace")
    except OSError as error:
        raise CannotCheck(f"{file}: {error.strerror}") from None
