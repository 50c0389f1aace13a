"""How long `ovs-ctl restart` leaves a host without a slow path: pyovn's and, if `PYOVN_REFERENCE` is set, upstream's.
Run it as root.

    python bench/restart.py [FLOWS [ROUNDS]]

A bridge in a network namespace has flows like OVN's, and forwards between two veth pairs. Every 5 ms, a frame with a
new source address is sent, which no megaflow matches. The result is the longest time in which none arrived. The
implementations take turns.
"""

from __future__ import annotations

import os
import select
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from itertools import count, pairwise
from pathlib import Path

from ofctl import flows
from startup import OURS

from pyovn.core.compiled import IS_COMPILED

FLOWS = 5000
ROUNDS = 7
INTERVAL_S = 0.005
SETTLE_S = 2.0
PATIENCE_S = 60.0
ETHERTYPE = 0x88B5
FORWARD = "table=0,in_port=1 actions=move:eth_src[0..31]->reg0,output:2\n"
"""The flow for the probes. It reads the source address, so that each address needs its own megaflow."""
INSIDE = "PYOVN_BENCH_NAMESPACE"


class Host:
    """One implementation's daemons, with a bridge between two veth pairs."""

    def __init__(self, name: str, folder: Path, ctl: Path, path: str) -> None:
        self.name = name
        self.folder = folder
        self.ctl = ctl
        directories = dict.fromkeys(("OVS_RUNDIR", "OVS_LOGDIR", "OVS_DBDIR", "OVS_SYSCONFDIR"), str(folder))
        self.env = {"PATH": f"{path}:{os.environ['PATH']}", **directories}
        self.sent = count(1)

    def run(self, *command: str | Path, text: str = "") -> str:
        return subprocess.run(command, env=self.env, input=text, text=True, stdout=subprocess.PIPE, check=True).stdout

    def control(self, command: str) -> None:
        self.run(self.ctl, "--system-id=bench", command)

    def build(self, flow_count: int, datapath_type: str) -> None:
        bridge = f"br-{self.name}"
        self.run(
            "ovs-vsctl",
            "add-br",
            bridge,
            "--",
            "set",
            "Bridge",
            bridge,
            "fail_mode=secure",
            f'datapath_type="{datapath_type}"',
        )
        for number in (1, 2):
            port = f"{self.name}{number}"
            self.run("ip", "link", "add", port, "up", "type", "veth", "peer", "name", f"{port}-vm")
            self.run("ip", "link", "set", f"{port}-vm", "up")
            self.run("ovs-vsctl", "add-port", bridge, port, "--", "set", "Interface", port, f"ofport_request={number}")
        self.run("ovs-ofctl", "-O", "OpenFlow15", "add-flows", bridge, "-", text="".join([*flows(flow_count), FORWARD]))

    def pause_s(self) -> float:
        """Restart the daemons; returns the longest time between two probes that arrived."""
        arrivals: list[float] = []
        done = threading.Event()
        prober = threading.Thread(target=self._probe, args=(arrivals, done))
        prober.start()
        try:
            before = self._settle(arrivals)
            self.control("restart")
            self._settle(arrivals)
        finally:
            done.set()
            prober.join()
        return max(later - earlier for earlier, later in pairwise(arrivals[before - 1 :]))

    def _settle(self, arrivals: list[float]) -> int:
        """Wait until a probe arrives, and a little longer; returns the number of arrivals."""
        known = len(arrivals)
        ends = time.monotonic() + PATIENCE_S
        while len(arrivals) == known:
            assert time.monotonic() < ends, f"{self.name} does not forward"
            time.sleep(INTERVAL_S)
        time.sleep(SETTLE_S)
        return len(arrivals)

    def _probe(self, arrivals: list[float], done: threading.Event) -> None:
        with self._socket(1) as sender, self._socket(2) as receiver:
            while not done.wait(INTERVAL_S):
                source = (2 << 40 | next(self.sent)).to_bytes(6)
                sender.send(bytes.fromhex("020000000000") + source + ETHERTYPE.to_bytes(2) + bytes(46))
                while select.select([receiver], [], [], 0)[0]:
                    receiver.recv(100)
                    arrivals.append(time.monotonic())

    def _socket(self, number: int) -> socket.socket:
        sock = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
        sock.bind((f"{self.name}{number}-vm", ETHERTYPE))
        return sock


@contextmanager
def started(name: str, ctl: Path, path: str) -> Iterator[Host]:
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "openvswitch").mkdir()
        host = Host(name, Path(folder), ctl, path)
        try:
            host.control("start")
            yield host
        finally:
            host.control("stop")


def measure(flow_count: int, rounds: int) -> None:
    with ExitStack() as stack:
        ours = stack.enter_context(started("ours", OURS / "ovs-ctl", str(OURS)))
        ours.build(flow_count, "")
        print(
            f"pyovn: {ours.run('ovs-appctl', 'dpif/show-provider').strip()}; "
            f"{'compiled' if IS_COMPILED else 'not compiled'}"
        )
        pauses: dict[Host, list[float]] = {ours: []}
        if reference := os.environ.get("PYOVN_REFERENCE"):
            ctl = Path(reference, "share/openvswitch/scripts/ovs-ctl")
            theirs = stack.enter_context(started("theirs", ctl, f"{reference}/bin:{reference}/sbin"))
            theirs.build(flow_count, "netdev")
            pauses[theirs] = []
        for _ in range(rounds):
            for host, own in pauses.items():
                own.append(host.pause_s())
        for host, own in pauses.items():
            figure = f"{statistics.median(own):.2f} s ({min(own):.2f}–{max(own):.2f})"
            print(f"{host.name:8} without a slow path, {flow_count} flows, {rounds} rounds: {figure}")
        print(f"load average: {os.getloadavg()[0]:.1f}")


def main() -> None:
    if os.geteuid():
        print("bench/restart.py needs root")
    elif INSIDE in os.environ:
        measure(int(sys.argv[1]) if len(sys.argv) > 1 else FLOWS, int(sys.argv[2]) if len(sys.argv) > 2 else ROUNDS)
    else:
        namespace = f"pyovn-restart-{os.getpid()}"
        subprocess.run(["ip", "netns", "add", namespace], check=True)
        try:
            subprocess.run(
                ["ip", "netns", "exec", namespace, sys.executable, *sys.argv],
                env=os.environ | {INSIDE: "1"},
                check=True,
            )
        finally:
            subprocess.run(["ip", "netns", "del", namespace], check=True)


if __name__ == "__main__":
    main()
