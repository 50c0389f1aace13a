"""The entry point of `ovn-detrace`."""

from __future__ import annotations

import os
import sys

from pyovn.cli.detrace import NAME, run
from pyovn.cli.version import version_text
from pyovn.command_io.ctl import connect
from pyovn.command_io.ending import end, entry_point


@entry_point
def main() -> None:
    words = sys.argv[1:]
    if {"-V", "--version"} & set(words):
        sys.stdout.write(version_text(NAME))
        end(0)
    end(run(words, os.environ, sys.stdin, out=sys.stdout, err=sys.stderr, connect=connect))


if __name__ == "__main__":
    main()
