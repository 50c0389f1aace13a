"""The entry point of `ovn-debug`."""

from __future__ import annotations

import sys
from collections.abc import Sequence

from pyovn.cli.ovn_debug import run
from pyovn.command_io.ending import entry_point


@entry_point
def main(words: Sequence[str] | None = None) -> int:
    """Run `words`, or by default this process's command line; returns the exit status."""
    return run(sys.argv[1:] if words is None else words, sys.stdout, sys.stderr)


if __name__ == "__main__":
    sys.exit(main())
