"""`python -m pyovn.lab [PAGE…]`: the same as `pyovn lab PAGE…`. Without pages, it runs the bundled tutorials."""

from __future__ import annotations

import sys
from collections.abc import Sequence

from pyovn.command_io.ending import entry_point
from pyovn.programs.lab.pages import PAGES
from pyovn.programs.subcommands import lab


@entry_point
def main(words: Sequence[str]) -> int:
    """Run the tutorial pages, and return the exit status."""
    return lab.main(words, PAGES)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
