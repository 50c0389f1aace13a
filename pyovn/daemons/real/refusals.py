"""Tells why a daemon would not start with a command line, without starting it.

A restart and `pyovn replace` ask first, so that they stop no daemon that cannot start again.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from pathlib import Path

from pyovn.cli.getopt import OptionError
from pyovn.cli.options import Options
from pyovn.core.remote import RemoteError, inherited_socket, parse_remote, server_remote_error
from pyovn.daemons.real import logging as vlog
from pyovn.daemons.real.program import Program, options_of
from pyovn.ovsdb.serving.configuration import ConfigurationError, excluded_tables, parse_configuration, relay_operand


def refusals(program: Program, arguments: Sequence[str], inherited: Collection[int] = ()) -> Iterator[str]:
    """Each reason why the program would refuse these arguments, or could never use one.

    `inherited` has the descriptors of the sockets that it would be started with. Raises `OSError` if a configuration
    file cannot be read.
    """
    try:
        options = options_of(program, arguments)
        vlog.set_all_levels(vlog.Log(program.name), options.all("verbose"))
        for rotation in options.all("rotate"):
            vlog.rotation_of(rotation)
        excluded_tables(options.last("sync-exclude-tables", ""))
        listeners, peers = _remotes(program, options)
    except (OptionError, vlog.VlogError, ValueError) as error:
        yield str(error)
        return
    except ConfigurationError:
        yield f"{options.last('config-file', '')} is not a valid configuration"
        return

    if len(options.operands) > program.max_operands and not program.ignores_operands:
        yield f"unexpected argument {options.operands[program.max_operands]}"
    for text in listeners:
        socket = inherited_socket(text)
        if socket is not None and socket.descriptor not in inherited:
            yield f"{text} names a socket that systemd does not pass to the server"
        elif error_text := server_remote_error(text):
            yield error_text
    for text in peers:
        try:
            parse_remote(text)
        except RemoteError:
            yield f"{text} is not a valid remote"


def _remotes(program: Program, options: Options) -> tuple[list[str], list[str]]:
    """The addresses that a daemon would listen on, and those that it would connect to."""
    listeners: list[str] = []
    if program.name == "ovsdb-server":
        listeners += options.all("remote")
        relays = filter(None, map(relay_operand, options.operands))
        lists = [*options.all("sync-from"), *(config.source for _, config in relays)]
        if file := options.last("config-file", ""):
            configuration = parse_configuration(Path(file).read_text(errors="replace"), lambda warning: None)
            listeners += configuration.remotes
            lists += (database.source for database in configuration.databases.values())
    else:
        lists = [*options.all("ovnnb-db"), *options.all("ovnsb-db"), *options.operands[: program.max_operands]]
    peers = [word for text in lists for word in text.replace(",", " ").split() if not word.startswith("cid:")]
    return listeners, peers
