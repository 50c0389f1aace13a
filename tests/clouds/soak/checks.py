"""The soak's checks of the daemons themselves. Each yields a line for each thing that is wrong."""

import json
import os
import re
import time
from collections import Counter, defaultdict
from itertools import pairwise
from pathlib import Path
from statistics import median

from tests.clouds.machines import INSTALLATION

MIN_GROWTH_S = 1800
"""In a shorter run, the daemons' caches are still filling."""
_TOLERATED = {"MB": 1.5, "descriptors": 8}
"""By how much the median of a run's last quarter may exceed that of its third."""


class Growth:
    """The memory and the descriptors of the daemons that never restart. `growth.csv` keeps each sample."""

    def __init__(self, cloud):
        self._daemons = [(cloud.cluster.members[0], "ovn-northd")]
        for host in (cloud.steady_host, cloud.steady_gateway):
            self._daemons += [(host, daemon) for daemon in ("ovsdb-server", "ovs-vswitchd", "ovn-controller")]
        self._samples = defaultdict(list)
        self._began = time.monotonic()
        self._file = cloud.site.directory / "growth.csv"

    def sample(self):
        for node, daemon in self._daemons:
            process = Path("/proc", str(node.pid_of(daemon)))
            kilobytes = int(re.search(r"RssAnon:\s*(\d+)", (process / "status").read_text())[1])
            self._add(f"{daemon} of {node}", kilobytes / 1000, "MB")
            self._add(f"{daemon} of {node}", len(os.listdir(process / "fd")), "descriptors")

    def _add(self, daemon, value, unit):
        self._samples[daemon, unit].append(value)
        time_as_in_logs = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        with self._file.open("a") as file:
            file.write(f"{time_as_in_logs},{daemon},{value},{unit}\n")

    def quarters(self):
        """The median of each quarter of the run, by daemon and unit."""
        found = {}
        for key, values in self._samples.items():
            starts = [len(values) * number // 4 for number in range(5)]
            found[key] = [round(median(values[start : max(end, start + 1)]), 1) for start, end in pairwise(starts)]
        return found

    @property
    def is_conclusive(self):
        return time.monotonic() - self._began >= MIN_GROWTH_S

    def complaints(self):
        for (daemon, unit), medians in self.quarters().items() if self.is_conclusive else ():
            if medians[3] - medians[2] > _TOLERATED[unit]:
                yield f"{daemon} keeps growing: {medians} {unit}"


def false_alarms(node):
    """The faults that `pyovn doctor` reports on a healthy node."""
    done = node.run(f"{INSTALLATION}/bin/pyovn doctor --json 2>/dev/null")
    for check in json.loads(done.stdout)["checks"]:
        yield from (f"doctor on {node}: {fault['problem']} ({fault['evidence']})" for fault in check["faults"])


def crashes(node):
    return (line for line in node.complaints() if "Traceback" in line or "|failure|" in line)


def differences_from_a_fresh_start(cluster, host):
    """Restart a host's ovn-controller, and compare the flows before and after."""
    before = _flows_of(host)
    host.sh("ovn-appctl exit --restart; while [ -e run/ovn-controller.pid ]; do sleep 0.1; done")
    host.start_controller()
    for _ in range(2):
        cluster.sync()
        time.sleep(2)
    after = _flows_of(host)
    yield from (f"{host} had the stale flow {flow}" for flow in list(before - after)[:5])
    yield from (f"{host} lacked the flow {flow}" for flow in list(after - before)[:5])


def _flows_of(host):
    """The flows and groups of br-int, without the numbers and the order of conjunctions, which depend on history."""
    text = host.sh("ovs-ofctl -O OpenFlow15 --no-stats dump-flows br-int; ovs-ofctl -O OpenFlow15 dump-groups br-int")
    flows = Counter()
    for line in re.sub(r"(conjunction\(|conj_id=|group:|group_id=|cookie=)\w+", r"\1", text).splitlines():
        if "reply" not in line:
            flows[",".join(sorted(re.split(",|actions=", line))) if "conjunction" in line else line] += 1
    return flows
