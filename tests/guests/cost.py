"""Prints the guard's cost for each frame, from a VM's TAP device through a stateful ACL to a veth device, as JSON.

    tests/kernels/run.sh 6.12 bash -c 'modprobe -a openvswitch tun && $PYTHON -m tests.guests.cost'

The unit is nanoseconds. In QEMU, run.sh makes each instruction take one.
"""

import json
import os
import statistics
import tempfile
import time
from contextlib import closing
from pathlib import Path

from pyovn.runtime.linux.namespaces import within
from pyovn.vswitch.datapath.module.finisher import remove_guard
from tests.guests import frames
from tests.guests.frames import Sent
from tests.guests.host import EXITS, GuestHost
from tests.guests.rules import ACLS, TCP

FRAMES = {
    "short, finished": Sent(frames.transport(4, TCP, size=0).frame),
    "short, open checksum": frames.transport(4, TCP, size=0),
    "1,400 bytes, open checksum": frames.transport(4, TCP, size=1400),
    "60 KB, to be segmented": frames.bulk(4, TCP, size=60_000, segment=1400),
}
REPEATS = 31


def cost_of(host, sent):
    descriptor = host.senders["vm"].fileno()
    data = bytes(sent.header) + sent.frame[:5] + bytes([EXITS["offloading"]]) + sent.frame[6:]
    durations = []
    for _ in range(REPEATS):
        began = time.perf_counter_ns()
        os.write(descriptor, data)
        durations.append(time.perf_counter_ns() - began)
    assert len(host.arrivals()) == REPEATS
    return statistics.median(durations)


def main():
    costs = {}
    with tempfile.TemporaryDirectory() as folder, closing(GuestHost(Path(folder), "module")) as host:
        host.start()
        host.enforce(ACLS["stateful"])
        for sent in [*FRAMES.values()] * 2:
            host.deliver("vm", sent, "offloading")
        with host.stopped():
            guarded = {name: cost_of(host, sent) for name, sent in FRAMES.items()}
            with within(host.namespace):
                remove_guard()
            for name, sent in FRAMES.items():
                plain = cost_of(host, sent)
                costs[name] = {"without the guard": plain, "added": guarded[name] - plain}
    print(json.dumps(costs))


if __name__ == "__main__":
    main()
