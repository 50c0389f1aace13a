"""`pyovn graph`: draws the network from the northbound and southbound databases."""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.cli.client import CommandError
from pyovn.cli.options import Option
from pyovn.commands import databases
from pyovn.commands.call import Call
from pyovn.commands.databases import NORTHBOUND, SOUTHBOUND, Databases
from pyovn.commands.syntax import Syntax
from pyovn.core.paths import is_file
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.tools.picture.layout import draw
from pyovn.diagnostics.tools.picture.network import part, picture
from pyovn.diagnostics.tools.picture.picture import Picture
from pyovn.diagnostics.tools.picture.style import PICTURE
from pyovn.diagnostics.tools.picture.svg import svg
from pyovn.diagnostics.tools.picture.text import text
from pyovn.northd.problems.finder import SB_TABLES, Finder

PARTS = ("network", "hosts", "all")
USAGE = f"""\
usage: pyovn graph [OPTIONS] [{"|".join(PARTS)}]

Draw the logical network, the hosts, or both. For a northbound file without --sb, no hosts are drawn.
"""
OPTIONS = (
    Option("output", "required", metavar="FILE", short="o", help="write an SVG image to a file; - is standard output"),
)
SYNTAX = Syntax(USAGE, OPTIONS, "", databases.OPTIONS, error_status=1, finds_installation=True)


def completions(call: Call) -> Iterable[str]:
    return () if call.words else PARTS


def run(call: Call) -> int:
    wanted = " ".join(call.words) or "all"
    if wanted not in PARTS:
        raise CommandError(f"'{wanted}' cannot be drawn; there are {', '.join(PARTS)}")
    diagram = _picture(call.databases)
    if wanted != "all":
        diagram = part(diagram, hosts=wanted == "hosts")

    if "output" not in call.options:
        style = call.host.style()
        call.out.write(text(diagram, color=style is not None and style.has_color))
        return 0
    image = svg(draw(diagram), PICTURE)
    file = call.options["output"]
    if file in ("", "-"):
        call.out.write(image)
    else:
        call.host.write(file, image, sources=list(filter(is_file, call.databases.sources)))
    return 0


def _picture(sources: Databases) -> Picture:
    if sources.bundle:
        diagram, _ = sources.network_of_bundle().drawn()
        return diagram
    northbound = sources.store(NORTHBOUND)
    southbound = sources.store(SOUTHBOUND, SB_TABLES) if sources.has_southbound else None
    stores = [northbound] if southbound is None else [northbound, southbound]
    newer_release = sources.examine([fetch_in(store) for store in stores])
    return picture(northbound, southbound, Finder(*stores).find(newer_release))
