"""Who is compared: the same machines on networks that differ in what carries their packets."""

from __future__ import annotations

import atexit
import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory

from startup import found

from tests.integration.network import Network, network

REFERENCE = Path(os.environ.get("PYOVN_REFERENCE") or Path(__file__).resolve().parents[2] / ".venv/debian/usr")
BENCH = Path(__file__).parent


@dataclass(frozen=True)
class Peer:
    """What carries packets; `settings` are those of `hosts.sh`."""

    title: str
    script: str = "services.sh"
    settings: dict[str, str] = field(default_factory=dict)
    hosts: tuple[int, ...] = (1, 2)
    """On how many hosts it is measured."""


def open_vswitch() -> dict[str, str]:
    """Open vSwitch's own switch and database server, and frames as its userspace takes them."""
    return {
        "VSWITCHD": str(found(REFERENCE, "ovs-vswitchd")),
        "OVSDB_SERVER": str(found(REFERENCE, "ovsdb-server")),
        "DATAPATH": "netdev",
    }


def peers() -> dict[str, Peer]:
    """All that can be had here, by the names that the command line takes."""
    ebpf = {"SWITCH_CONFIG": "datapath-provider=ebpf"}
    had = {
        "ebpf": Peer("ours, eBPF", settings=ebpf),
        "vxlan": Peer("ours, eBPF with VXLAN", settings=ebpf | {"ENCAP": "vxlan"}, hosts=(2,)),
        "python": Peer("ours, Python", settings={"SWITCH_CONFIG": "fast-path=false"}),
        "kernel": Peer("the kernel alone", "kernel.sh"),
    }
    try:
        had["ovs"] = Peer("Open vSwitch", settings=open_vswitch())
    except StopIteration:
        return had
    offloads = {"OFFLOADS": "on", "SWITCH_CONFIG": "userspace-tso-enable=true"}
    had["ovs-tso"] = Peer("Open vSwitch, TSO", settings=open_vswitch() | offloads)
    return had


def put_first(network: Network | None = None) -> None:
    """Let other programs of the machine wait for this one, or for a network's daemons, each of which the kernel weighs by itself."""
    pids = [file.read_text().strip() for file in network.folder.glob("run/*/*.pid")] if network else ["self"]
    for pid in pids:
        with suppress(OSError):
            group = Path(f"/proc/{pid}/autogroup")
            if network is None:  # This one is the shell's too, which goes on afterwards.
                atexit.register(group.write_text, group.read_text().rpartition(" ")[2])
            group.write_text("-20")


@contextmanager
def networks(wanted: dict[str, Peer], hosts: int, devices: str) -> Iterator[dict[str, Network]]:
    """A network for each of them, all at once."""
    with ExitStack() as stack:
        made = {}
        for name, peer in wanted.items():
            folder = Path(stack.enter_context(TemporaryDirectory(prefix="packets")))
            made[name] = stack.enter_context(network(folder, BENCH=str(BENCH), DEVICES=devices, HOSTS=str(hosts), **peer.settings))
            made[name].run(f'. "$BENCH/{peer.script}"')
            put_first(made[name])
        yield made
