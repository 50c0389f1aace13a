"""`pyovn graph`: draws the network of a northbound and a southbound database."""

from __future__ import annotations

import os
import stat
import sys
from collections.abc import Sequence

from pyovn.cli.getopt import OptionError
from pyovn.cli.graph import NAME, OPTIONS, PARTS, all_zones, drawn, rendered, wanted_part
from pyovn.cli.options import COMMON, TLS, Options, parse_options
from pyovn.cli.tls_variable import tls_words
from pyovn.command_io.database_copy import CopyError, fetch, is_remote, only
from pyovn.core.paths import default_nb_db, default_sb_db
from pyovn.core.tls_settings import settings_from
from pyovn.daemons.real.program import shown
from pyovn.northd.problems.finder import SB_TABLES
from pyovn.programs.subcommands.why import question_run
from pyovn.runtime.io.private_files import permissions_of, write_copy
from pyovn.runtime.io.tls import Tls
from pyovn.schemas import nb, sb


def usage() -> str:
    lines = [f"  {shown(option):28}{option.help}" for option in (*OPTIONS, *TLS, *COMMON[:1])]
    return "\n".join(
        [
            f"usage: {NAME} [OPTIONS] [{'|'.join(PARTS)}]",
            "",
            "Draws the logical network, the hosts, or both.",
            "",
            *lines,
            "",
        ]
    )


def main(words: Sequence[str]) -> int:
    """Run a command line; returns the exit status."""
    try:
        options = parse_options([*tls_words(os.environ), *words], (*COMMON, *OPTIONS, *TLS), zones=True)
        if "help" in options:
            sys.stdout.write(usage())
            return 0
        wanted_part(options)
        _draw(options)
    except (OptionError, CopyError) as error:
        sys.stderr.write(f"{NAME}: {error}\n")
        return 1
    return 0


def _image(options: Options, *, color: bool) -> str:
    if network := all_zones(question_run(), options):
        return rendered(network.drawn()[0], options, color=color)
    tls = Tls(settings_from(options))
    northbound = options.last("nb", default_nb_db(os.environ))
    # With a northbound file, do not default to this machine's southbound database, which may be unrelated to it.
    southbound = options.last("sb", default_sb_db(os.environ) if is_remote(northbound) else "")
    stores = [fetch(nb, northbound, None, tls), *([fetch(sb, southbound, only(*SB_TABLES), tls)] if southbound else [])]
    return drawn(stores, options, sys.stderr, color=color)


def _is_private(source: str) -> bool:
    """Whether a source is on the disk, and is not a single file that everybody can read."""
    if is_remote(source):
        return False
    return not (os.path.isfile(source) and permissions_of(source) & stat.S_IROTH)


def _draw(options: Options) -> None:
    image = _image(options, color=sys.stdout.isatty() and not os.environ.get("NO_COLOR"))
    file = options.last("output", "-")
    if file == "-":
        sys.stdout.write(image)
        return
    sources = [*options.all("nb"), *options.all("sb")]
    try:
        write_copy(file, image.encode(), is_private=any(map(_is_private, sources)))
    except OSError as error:
        raise OptionError(f"{file}: {error.strerror}") from None
