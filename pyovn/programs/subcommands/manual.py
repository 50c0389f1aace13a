"""`pyovn manual`: opens the manual's site, which is a directory of files, in a browser."""

from __future__ import annotations

import sys
from pathlib import Path

from pyovn.cli.client import CommandError
from pyovn.cli.options import Option
from pyovn.commands.call import Call
from pyovn.commands.syntax import Syntax

USAGE = """\
usage: pyovn manual [--path]

Open the manual in a browser. It has the guides, the man pages and a search, and needs no network.
The environment variable BROWSER chooses the browser. In a terminal, `pyovn help` prints the man pages.
"""
SYNTAX = Syntax(USAGE, (Option("path", help="only print the path of the manual's first page"),), error_status=1)
CHECKOUT = Path(__file__).resolve().parents[3]
INSTALLED = "share/doc/pyovn/site/index.html"
PREFIXES = (sys.prefix, "/usr")


def run(call: Call) -> int:
    import webbrowser

    call.refuse_operands()
    page = _first_page()
    if "path" in call.options:
        call.out.write(f"{page}\n")
        return 0
    call.out.write(f"{page.as_uri()}\n")
    if not webbrowser.open(page.as_uri()):
        raise CommandError(f"no browser could be started; copy {page.parent} to a machine that has one")
    return 0


def _first_page() -> Path:
    # A checkout never falls back on an installed manual, which may describe another version.
    if (CHECKOUT / "docs/site/mkdocs.yml").exists():
        built = CHECKOUT / "build/site/index.html"
        if not built.exists():
            raise CommandError(f"the manual has not been built; run `make docs` in {CHECKOUT}")
        return built
    for prefix in PREFIXES:
        if (installed := Path(prefix, INSTALLED)).exists():
            return installed
    raise CommandError(
        "this installation does not include the manual; install the bundle or a Debian package, or run `make docs` in "
        "a checkout and open build/site/index.html. `pyovn help topics` lists the man pages, which are included"
    )
