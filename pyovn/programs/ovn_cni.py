"""`ovn-cni`: the CNI plugin."""

from __future__ import annotations

import gc
import os
import sys

from pyovn.cli.version import version_text
from pyovn.containers import plugin
from pyovn.programs.client.container_host import ThisHost
from pyovn.programs.client.ctl import end


def main() -> None:
    """Answer the runtime that has started this process, or tell a person what the program is."""
    gc.disable()
    if "CNI_COMMAND" not in os.environ and (sys.argv[1:] or os.isatty(0)):
        sys.stdout.write(version_text("ovn-cni") if sys.argv[1:] in (["-V"], ["--version"]) else plugin.USAGE)
        end(0)
    end(plugin.run(os.environ, sys.stdin.buffer.read().decode(errors="replace"), ThisHost(os.environ), sys.stdout))


if __name__ == "__main__":
    main()
