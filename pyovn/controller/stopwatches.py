"""The steps of ovn-controller that `stopwatch/show` reports, under upstream's names."""

from __future__ import annotations

from pyovn.core.stopwatch import Stopwatch

INSTALLATION = Stopwatch("flow-installation")
SEQUENCE_NUMBERS = Stopwatch("ofctrl-seqno-run")
SERVICES = Stopwatch("pinctrl-run")
PATCH_PORTS = Stopwatch("patch-run")
BFD = Stopwatch("bfd-run")
ZONES = Stopwatch("ct-zone-commit")
PORT_PROGRESS = Stopwatch("if-status-mgr-update")
PORT_STATUS = Stopwatch("if-status-mgr-run")

ALL = (INSTALLATION, SEQUENCE_NUMBERS, SERVICES, PATCH_PORTS, BFD, ZONES, PORT_PROGRESS, PORT_STATUS)
