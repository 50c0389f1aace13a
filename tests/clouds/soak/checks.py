"""The soak's checks of the daemons themselves. Each yields a line for each thing that is wrong."""

import json
import re
import time
from collections import Counter

from tests.clouds.machines import INSTALLATION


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
