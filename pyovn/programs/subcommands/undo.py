"""`pyovn undo`: reads the history from the database's file, and sends the change to its server."""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence

from pyovn.cli.client import CommandError, ServerError, Unreachable
from pyovn.cli.getopt import OptionError
from pyovn.cli.options import COMMON, TLS, Options, parse_options
from pyovn.cli.undo import DESCRIPTION, OPTIONS, carry_out, database_file
from pyovn.command_io.ctl import connect
from pyovn.command_io.database_copy import CopyError, read_records
from pyovn.core.paths import default_nb_db, ovn_paths
from pyovn.daemons.real.program import shown
from pyovn.diagnostics.tools.history.undo_plan import NAME
from pyovn.schemas import nb


def usage() -> str:
    lines = [f"  {shown(option):28}{option.help}" for option in (*OPTIONS, *TLS[:3], *COMMON[:1])]
    return "\n".join([f"usage: {NAME} [OPTIONS] [TRANSACTION...]", "", DESCRIPTION, "", *lines, ""])


def main(words: Sequence[str]) -> int:
    """Run a command line; returns the exit status."""
    try:
        options = parse_options(words, (*COMMON[:1], *OPTIONS, *TLS))
        sys.stdout.write(usage() if "help" in options else "".join(f"{line}\n" for line in _carry_out(options)))
        return 0
    except (OptionError, CopyError, CommandError, ServerError) as error:
        sys.stderr.write(f"{NAME}: {error}\n")
    except Unreachable as error:
        sys.stderr.write(f"{NAME}: {error.remote}: database connection failed ({error})\n")
    return 1


def _carry_out(options: Options) -> list[str]:
    file = database_file(options, f"{ovn_paths(os.environ).dbdir}/ovnnb_db.db")
    if not os.path.exists(file):
        raise CommandError(
            f"{file} is missing: run this on a central node, and name the northbound database's file by --file"
        )
    copy, contents = read_records(nb.SCHEMA, file)
    return carry_out(options, copy, contents, connect, default_nb_db(os.environ))
