"""The compared implementations: the same VMs on networks that differ only in their datapath."""

from __future__ import annotations

import atexit
import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from tempfile import TemporaryDirectory

from startup import find_program

from support.forwarding.report import BASELINE, OURS
from tests.integration.network import Network, network

REFERENCE = Path(os.environ.get("PYOVN_REFERENCE") or Path(__file__).resolve().parents[3] / ".venv/debian/usr")
BENCH = Path(__file__).parent


@dataclass(frozen=True)
class Peer:
    """One forwarding implementation. `settings` are variables for `hosts.sh`."""

    title: str
    script: str = "services.sh"
    settings: dict[str, str] = field(default_factory=dict)
    hosts: tuple[int, ...] = (1, 2)
    """The host counts for which this implementation is measured."""


def open_vswitch() -> dict[str, str]:
    """The settings that select upstream's ovs-vswitchd and ovsdb-server, with the userspace datapath."""
    return {
        "VSWITCHD": str(find_program(REFERENCE, "ovs-vswitchd")),
        "OVSDB_SERVER": str(find_program(REFERENCE, "ovsdb-server")),
        "DATAPATH": "netdev",
    }


def peers() -> dict[str, Peer]:
    """The implementations available on this machine, by their command-line names."""
    ebpf = {"SWITCH_CONFIG": "datapath-provider=ebpf"}
    available = {
        "ebpf": Peer("ours, eBPF", settings=ebpf),
        "vxlan": Peer("ours, eBPF with VXLAN", settings=ebpf | {"ENCAP": "vxlan"}, hosts=(2,)),
        "python": Peer("ours, Python", settings={"SWITCH_CONFIG": "fast-path=false"}),
        "kernel": Peer("the kernel alone", "kernel.sh"),
    }
    try:
        available["ovs"] = Peer("Open vSwitch", settings=open_vswitch())
    except StopIteration:
        return available
    offloads = {"OFFLOADS": "on", "SWITCH_CONFIG": "userspace-tso-enable=true"}
    available["ovs-tso"] = Peer("Open vSwitch, TSO", settings=open_vswitch() | offloads)
    return available


def with_baselines(wanted: dict[str, Peer], program: Path) -> dict[str, Peer]:
    """Follow each of pyovn's implementations by a copy that runs `program` as its ovs-vswitchd."""
    extended = {}
    for name, peer in wanted.items():
        extended[name] = peer
        if name in OURS:
            settings = peer.settings | {"VSWITCHD": str(program.resolve())}
            extended[BASELINE + name] = replace(peer, title=f"{peer.title}, baseline", settings=settings)
    return extended


def put_first(network: Network | None = None) -> None:
    """Give this process, or the daemons of `network`, the highest scheduling priority, by setting the nice value of
    their autogroups.
    """
    pids = [file.read_text().strip() for file in network.folder.glob("run/*/*.pid")] if network else ["self"]
    for pid in pids:
        with suppress(OSError):
            group = Path(f"/proc/{pid}/autogroup")
            if network is None:  # The calling shell shares this autogroup, so restore it at exit.
                atexit.register(group.write_text, group.read_text().rpartition(" ")[2])
            group.write_text("-20")


@contextmanager
def networks(wanted: dict[str, Peer], hosts: int, devices: str) -> Iterator[dict[str, Network]]:
    """Start one network for each implementation; all run at the same time."""
    with ExitStack() as stack:
        started = {}
        for name, peer in wanted.items():
            folder = Path(stack.enter_context(TemporaryDirectory(prefix="packets")))
            started[name] = stack.enter_context(
                network(folder, BENCH=str(BENCH), DEVICES=devices, HOSTS=str(hosts), **peer.settings)
            )
            started[name].run(f'. "$BENCH/{peer.script}"')
            put_first(started[name])
        yield started
