"""`pyovn traffic`: prints the traffic counters of this host."""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence

from pyovn.cli.traffic import TrafficHost, run
from pyovn.command_io.bounded_switch import monotonic, open_switch
from pyovn.command_io.lab_shell import is_directed_to_lab
from pyovn.command_io.lab_system import LabSystem
from pyovn.command_io.local_system import LocalSystem


def main(words: Sequence[str]) -> int:
    """Run the command; returns the exit status."""
    system = LabSystem if is_directed_to_lab() else LocalSystem
    return run(words, os.environ, TrafficHost(system, open_switch, monotonic), sys.stdout, sys.stderr)
