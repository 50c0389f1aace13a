"""Measure each daemon's longest event loop iteration on a large host, and ovs-vswitchd's CPU time for one more port and
when idle.

    python bench/turns.py [PORTS [TUNNELS [FLOWS]]]
    python bench/turns.py --megaflows COUNT [--seed 1] [--paths 1000] [--operations 30]
    unshare --net python bench/turns.py --veth [PORTS [TUNNELS [FLOWS]]]

The host has PORTS VMs, 50 on each logical switch, and TUNNELS tunnels. ACLs on a set of 5,000 addresses then add FLOWS
OpenFlow flows. All times are CPU time. The output calls one iteration of an event loop a "turn". The devices are
dummies, or, with `--veth`, veth pairs, which needs root.
With `--megaflows`, the host runs no OVN. Its switch has that many megaflows and steady traffic, and goes through a
seeded mix of operations. The exit status is 1 if an iteration takes longer than 50 ms.
"""

from __future__ import annotations

import argparse
import inspect
import mmap
import os
import runpy
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing
from itertools import pairwise
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

from cloud import await_idle
from host import OURS
from support.busy_switch import BusySwitch
from support.reference import resident_megabytes, transact
from support.tenants import Central, Host, Node, addresses

from pyovn.ovsdb.operation import Insert, Named
from pyovn.ovsdb.protocol.wire import operation_to_json
from pyovn.runtime.io.loop import Loop
from pyovn.schemas import sb

SET = 5000
ON_A_SWITCH = 50
AT_ONCE = 200
IDLE_S = 10
TARGET_MS = 50


def longest_in(file: Path) -> memoryview[float]:
    """A float in a file, memory-mapped so that a daemon and the benchmark share it."""
    with file.open("r+b") as opened:
        return memoryview(mmap.mmap(opened.fileno(), 8)).cast("d")


def run_watched(file: str, program: str, *words: str) -> None:
    """Run a daemon in this process, and record its longest loop iteration in `file`."""
    longest = longest_in(Path(file))
    wait = Loop._dispatch
    began = [0.0]

    def timed(loop: Loop, wait_s: float) -> None:
        now = time.thread_time()
        longest[0] = max(longest[0], now - (began[0] or now))
        began[0] = now
        wait(loop, wait_s)

    Loop._dispatch = timed  # type: ignore[assignment, method-assign]
    sys.argv = [program, *words]
    runpy.run_module(f"pyovn.programs.{program.replace('-', '_')}", run_name="__main__")


class Watched(Node):
    """A machine whose daemons record their longest event loop iteration."""

    def start(self, name: str, *command: str | Path) -> subprocess.Popen[bytes]:
        (file := self.path / f"{name}.turn").write_bytes(bytes(8))
        return super().start(name, sys.executable, __file__, "--watched", file, Path(command[0]).name, *command[1:])

    def take_turns(self) -> Iterator[str]:
        """Yield each daemon's longest event loop iteration since the last call, in ms, and reset it."""
        for name in sorted(self.running):
            yield f"{name} {self.take_turn(name):4.0f}"

    def take_turn(self, name: str) -> float:
        """One daemon's longest event loop iteration since the last call, in ms."""
        longest = longest_in(self.path / f"{name}.turn")
        seconds, longest[0] = longest[0], 0.0
        return 1e3 * seconds


class WatchedCentral(Watched, Central):
    """A central node whose daemons record their longest event loop iteration."""


class DummyHost(Watched, Host):
    """A host with dummy devices."""


class VethHost(DummyHost):
    """A host with veth devices."""

    def daemon(self, name: str, program: str, *words: str | Path) -> None:
        super().daemon(
            name, program, *(word for word in words if word not in ("--enable-dummy=override", "--disable-system"))
        )

    def plug(self, ports: Sequence[str]) -> None:
        subprocess.run(
            ["ip", "-batch", "-"],
            input="".join(f"link add {port} type veth\n" for port in ports),
            text=True,
            check=True,
        )
        self.vsctl(
            *(
                word
                for port in ports
                for word in f"-- add-port br-int {port} -- set Interface {port} external_ids:iface-id={port}".split()
            )
        )


def describe(central: Central, ports: int, tunnels: int) -> list[str]:
    """Create the logical network and the other chassis. Returns the port names."""
    places = [divmod(number, ON_A_SWITCH) for number in range(ports)]
    words = [word for switch in sorted({switch for switch, _ in places}) for word in ("--", "ls-add", f"s{switch}")]
    for switch, number in places:
        name = f"p{switch}-{number}"
        own = addresses(switch, number)
        words += [
            "--",
            "lsp-add",
            f"s{switch}",
            name,
            "--",
            "lsp-set-addresses",
            name,
            own,
            "--",
            "lsp-set-port-security",
            name,
            own,
        ]
    members = ",".join(f"172.{16 + number // 250}.{number % 250}.7" for number in range(SET))
    central.nbctl(*words, "--", "create", "Address_Set", "name=many", f"addresses={members}")
    central.compile()
    for number in range(tunnels):
        encap = Insert(
            sb.Encap,
            {"type": "geneve", "ip": f"198.18.{number >> 8}.{number & 255}", "chassis_name": f"far{number}"},
            "e",
        )
        chassis = Insert(sb.Chassis, {"name": f"far{number}", "encaps": (Named("e"),)})
        transact(central.sb, sb.SCHEMA, [operation_to_json(encap), operation_to_json(chassis)])
    return [f"p{switch}-{number}" for switch, number in places]


def phases(central: Central, host: Host, asked: argparse.Namespace) -> Iterator[str]:
    """Run the phases of the benchmark in order, and yield each one's name when it is done."""
    ports = describe(central, asked.ports, asked.tunnels)
    host.begin(0, central.remote("sb"), ports[:-AT_ONCE] or ports[:1])
    host.daemon("agent", "ovn-controller", host.remote("db"))
    host.await_installed(ports[0])
    yield "first start"
    # Add half as many ACLs, because an `allow-related` ACL produces two OpenFlow flows for each address.
    acls = [
        f"-- acl-add s0 to-lport {n} ip4.src==$many&&tcp.dst=={n} allow-related"
        for n in range(1, asked.flows // SET // 2 + 1)
    ]
    central.nbctl(*" ".join(acls).split(), "--", "sync")
    yield f"{asked.flows} more flows"
    host.plug(more := ports[-AT_ONCE:] if len(ports) > AT_ONCE else ports[1:])
    host.await_installed(ports[-1])
    yield f"{len(more)} more ports"
    host.run("ovs-ofctl", "dump-flows", "br-int")
    yield "dump-flows"
    for name, program, options in (
        ("agent", "ovn-controller", ()),
        ("switch", "ovs-vswitchd", ("--enable-dummy=override", "--disable-system")),
    ):
        host.running[name].kill()
        host.stop(name)
        host.daemon(name, program, *options, host.remote("db"))
        yield f"restart of the {name}"
    central.nbctl("acl-del", "s0")
    yield f"{asked.flows} flows less"


def mixed_operations(asked: argparse.Namespace) -> float:
    """Print ovs-vswitchd's longest event loop iteration in each operation of a seeded mix.

    Returns the longest of all, in ms.
    """
    results = []
    with (
        TemporaryDirectory(prefix="turns") as work,
        closing(DummyHost(Path(work, "host"), OURS)) as host,
        closing(BusySwitch(host, Random(asked.seed), asked.megaflows, asked.paths)) as switch,
    ):
        host.take_turn("switch")
        for operation in switch.mix(asked.operations):
            began = time.monotonic()
            operation()
            name = operation.__name__.replace("_", " ")
            longest_ms = host.take_turn("switch")
            results.append((longest_ms, name))
            megabytes = resident_megabytes(host.running["switch"].pid)
            print(
                f"{name:32} {longest_ms:4.0f} ms  {time.monotonic() - began:5.1f} s in all  {megabytes} MB", flush=True
            )
    print("longest: {:.0f} ms, in: {}".format(*max(results)))
    return max(results)[0]


def one_more_port(host: Host) -> float:
    """The CPU seconds that ovs-vswitchd needs to add an interface that has no logical port."""
    spent = [await_idle(lambda: host.cpu_s("switch"))]
    for number in range(5):
        host.plug([f"more{number}"])
        spent.append(await_idle(lambda: host.cpu_s("switch")))
    return statistics.median(after - before for before, after in pairwise(spent))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--veth", action="store_true")
    parser.add_argument("--megaflows", type=int, default=0, metavar="COUNT")
    for name, default in (("seed", 1), ("paths", 1000), ("operations", 30)):
        parser.add_argument(f"--{name}", type=int, default=default)
    for name, default in (("ports", 1000), ("tunnels", 1000), ("flows", 200_000)):
        parser.add_argument(name, type=int, nargs="?", default=default)
    asked = parser.parse_args()
    if asked.veth and (os.geteuid() or len(socket.if_nameindex()) > 1):
        parser.error("--veth needs root, and a network namespace of its own")
    if not inspect.isfunction(Loop._dispatch):
        parser.error("the iterations of a compiled event loop cannot be timed: run `make pure` first")
    if asked.megaflows:
        sys.exit(mixed_operations(asked) > TARGET_MS)
    with TemporaryDirectory(prefix="turns") as work, ExitStack() as nodes:
        central = nodes.enter_context(closing(WatchedCentral(Path(work, "central"), OURS)))
        host = nodes.enter_context(closing((VethHost if asked.veth else DummyHost)(Path(work, "host"), OURS)))
        central.begin()
        print("longest turns in ms")
        for name in phases(central, host, asked):
            central.nbctl("--wait=hv", "sync")
            await_idle(lambda: host.cpu_s("agent", "switch"))
            print(f"{name:24}", *host.take_turns(), *central.take_turns(), sep="  ", flush=True)
        print(f"one more port costs the switch {1e3 * one_more_port(host):.1f} ms")
        before = host.cpu_s("switch")
        time.sleep(IDLE_S)
        print(f"the idle switch takes {100 * (host.cpu_s('switch') - before) / IDLE_S:.2f} % of a core")


if __name__ == "__main__":
    run_watched(*sys.argv[2:]) if sys.argv[1:2] == ["--watched"] else main()
