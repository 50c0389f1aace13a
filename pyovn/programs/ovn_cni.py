"""`ovn-cni`: the CNI plugin."""

from __future__ import annotations

import gc
import os
import sys

from pyovn.cli.containers import plugin
from pyovn.cli.containers.request import MAX_BYTES
from pyovn.cli.version import version_text
from pyovn.command_io.container_host import ThisHost
from pyovn.command_io.ending import end, entry_point


@entry_point
def main() -> None:
    """Answer the container runtime that started this process or, without CNI_COMMAND, run the command line."""
    gc.disable()
    words = sys.argv[1:]
    host = ThisHost(os.environ)
    if "CNI_COMMAND" in os.environ or not (words or os.isatty(0)):
        end(plugin.run(os.environ, sys.stdin.buffer.read(MAX_BYTES + 1), host, sys.stdout))
    if words in (["-V"], ["--version"]):
        sys.stdout.write(version_text("ovn-cni"))
        end(0)
    if not words or {"-h", "--help"}.intersection(words):
        sys.stdout.write(plugin.USAGE)
        end(0)
    from pyovn.command_io import cni_reclaim

    end(cni_reclaim.run(words, os.environ, host))


if __name__ == "__main__":
    main()
