"""The steps of ovn-northd that `stopwatch/show` reports, under upstream's names."""

from __future__ import annotations

from pyovn.core.stopwatch import Stopwatch

COMPILATION = Stopwatch("ovnnb_db_run")
ROWS = Stopwatch("build_flows_ctx")
FLOWS = Stopwatch("build_lflows")
FLOW_OPERATIONS = Stopwatch("lflows_to_sb")
WRITE_BACKS = Stopwatch("ovnsb_db_run")

ALL = (COMPILATION, ROWS, FLOWS, FLOW_OPERATIONS, WRITE_BACKS)
