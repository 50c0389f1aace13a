"""Reads the host's CPU count, load and memory use for the column `Open_vSwitch.statistics`
(ovs-vswitchd.conf.db(5)).
"""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path


def host_statistics(meminfo: Path = Path("/proc/meminfo")) -> dict[str, str]:
    """The host's statistics, without the keys that cannot be read."""
    statistics = {"cpu": str(os.sysconf("SC_NPROCESSORS_ONLN"))}
    with suppress(OSError):
        statistics["load_average"] = ",".join(f"{load:.2f}" for load in os.getloadavg())
    with suppress(OSError, KeyError):
        kb = {name.rstrip(":"): int(value) for name, value, *_ in map(str.split, meminfo.read_text().splitlines())}
        total, swap = kb["MemTotal"], kb["SwapTotal"]
        statistics["memory"] = (
            f"{total},{total - kb['MemFree']},{kb['Buffers'] + kb['Cached']},{swap},{swap - kb['SwapFree']}"
        )
    return statistics
