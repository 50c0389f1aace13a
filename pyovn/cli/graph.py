"""The command line of `pyovn graph`, which draws the network from the northbound and southbound databases."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from pyovn.cli.client import CommandError
from pyovn.cli.ctl.grammar import TLS
from pyovn.cli.getopt import OptionError
from pyovn.cli.options import Option, Options
from pyovn.cli.why.invocation import QuestionRun, names_zones
from pyovn.core.printable import printable
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.model.database.versions import newer_release_in, note_on
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.releases import require_one_network
from pyovn.diagnostics.tools.picture.layout import draw
from pyovn.diagnostics.tools.picture.network import part, picture
from pyovn.diagnostics.tools.picture.style import PICTURE
from pyovn.diagnostics.tools.picture.svg import svg
from pyovn.diagnostics.tools.picture.text import text
from pyovn.northd.problems.finder import Finder
from pyovn.ovsdb.store import Store

if TYPE_CHECKING:
    from pyovn.cli.client import Writer
    from pyovn.diagnostics.tools.across_zones.network import ZoneNetwork
    from pyovn.diagnostics.tools.picture.picture import Picture

NAME = "pyovn graph"
PARTS = ("network", "hosts", "all")
OPTIONS = (
    Option(
        "nb",
        "required",
        metavar="REMOTE|FILE",
        help="remotes of the northbound database, its file, a directory or an archive",
    ),
    Option(
        "sb",
        "required",
        metavar="REMOTE|FILE",
        help="remotes of the southbound database, or its file; with --nb=FILE alone, no hosts are drawn",
    ),
    Option("output", "required", metavar="FILE", short="o", help="write an SVG image to a file; - is standard output"),
)


def wanted_part(options: Options) -> str:
    """The part of the picture that the operands ask for, one of `PARTS`."""
    wanted = " ".join(options.operands) or "all"
    if wanted not in PARTS:
        raise OptionError(f"'{wanted}' cannot be drawn; there are {', '.join(PARTS)}")
    return wanted


def examined(program: str, stores: Sequence[Store], err: Writer) -> str:
    """Note and return the release of the databases if it is newer. Raises `OptionError` if they do not
    belong together.
    """
    fetches = list(map(fetch_in, stores))
    try:
        if len(fetches) > 1:
            require_one_network(*fetches)
    except Unclear as error:
        raise OptionError(str(error)) from None
    if release := newer_release_in(fetches):
        err.write(printable(f"{program}: note: {note_on(release)}") + "\n")
    return release


def drawn(stores: Sequence[Store], options: Options, err: Writer, *, color: bool = False) -> str:
    """Draw the northbound database and, if there is a second store, the southbound one. Returns SVG with `--output`,
    else text.
    """
    problems = Finder(*stores).find(examined(NAME, stores, err))
    return rendered(picture(stores[0], stores[1] if stores[1:] else None, problems), options, color=color)


def all_zones(call: QuestionRun, options: Options) -> ZoneNetwork | None:
    """The network of all zones, if the options name several, a directory or an archive. Raises `OptionError`."""
    given = [(name, value) for name in ("nb", "sb", *TLS) for value in options.all(name)]
    if not names_zones(given, call.host):
        return None
    from pyovn.diagnostics.tools.across_zones.network import ZoneNetwork

    try:
        with call.errors():
            call.take_options(given)
            network = call.network()
    except CommandError as error:
        raise OptionError(str(error)) from None
    assert isinstance(network, ZoneNetwork)
    return network


def rendered(diagram: Picture, options: Options, *, color: bool) -> str:
    wanted = wanted_part(options)
    diagram = diagram if wanted == "all" else part(diagram, hosts=wanted == "hosts")
    return svg(draw(diagram), PICTURE) if "output" in options else text(diagram, color=color)
