"""`python -m pyovn.lab [PAGE…]`: as `pyovn lab PAGE…`. Without pages, the package's tutorials are played."""

from __future__ import annotations

import sys
from collections.abc import Sequence

from pyovn.programs.subcommands import lab
from pyovn.programs.subcommands.lab_pages import PAGES


def main(words: Sequence[str]) -> int:
    """Play the pages; returns the exit status."""
    return lab.main(words, PAGES)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
