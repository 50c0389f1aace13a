"""`ovn-appctl`: `ovs-appctl` with OVN's directories, and `ovn-controller` as the default target."""

from __future__ import annotations

import sys

from pyovn.command_io.ending import end, entry_point
from pyovn.command_io.environment import environment
from pyovn.programs.ovs_appctl import run


@entry_point
def main() -> None:
    end(run("ovn-appctl", sys.argv[1:], environment()))


if __name__ == "__main__":
    main()
