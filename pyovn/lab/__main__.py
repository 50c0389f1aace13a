"""`python -m pyovn.lab [PAGE…]`: the same as `pyovn lab PAGE…`. Without pages, it runs the bundled tutorials."""

from __future__ import annotations

import sys
from collections.abc import Sequence

from pyovn.command_io.ending import entry_point
from pyovn.programs.lab.pages import PAGES
from pyovn.programs.pyovn import run
from pyovn.programs.subcommands.lab import PAGE_OPTIONS


@entry_point
def main(words: Sequence[str]) -> int:
    """Run the tutorial pages, and return the exit status."""
    names_nothing = all(word in PAGE_OPTIONS for word in words)
    return run(["lab", *words, *(PAGES if names_nothing else ())])


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
