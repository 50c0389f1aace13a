"""Measure a small idle host with our programs and, if `PYOVN_REFERENCE` names its directory, with upstream's. It needs
root.

    python bench/idle_host.py [--of ours|reference] [--json]

The host has ovsdb-server, ovs-vswitchd and ovn-controller with their monitors, ten VMs, and a tunnel with BFD. Its
memory is the anonymous PSS of all its processes, plus their mapped files counted once. If valgrind is installed, the
benchmark also counts the instructions of five common commands, without those of a bare interpreter.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Iterable
from pathlib import Path
from tempfile import TemporaryDirectory

from busy_host import table
from startup import OURS, find_program

from pyovn.ovsdb.row import schema_of
from pyovn.schemas import nb, sb, vswitch

VMS = 10
SETTLE_S = 10
_PREPARE = 'mount -t sysfs sys /sys && ip link set lo up && exec "$@"'
UNSHARE = "unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc", "sh", "-c", _PREPARE, "sh"
COMMANDS = {
    "ovs-vsctl get": "ovs-vsctl --timeout=15 --if-exists get Interface vm1 ofport",
    "ovs-vsctl add-port": (
        "ovs-vsctl --timeout=15 --no-wait --may-exist add-port br-int vm1 "
        "-- set Interface vm1 external_ids:iface-id=vm1"
    ),
    "ovs-ofctl dump-aggregate": "ovs-ofctl dump-aggregate br-int",
    "ovs-appctl": "ovs-appctl -t ovn-controller connection-status",
    "ovn-nbctl lsp-set-addresses": "ovn-nbctl --timeout=15 lsp-set-addresses vm1 0a:00:00:00:01:01",
}


class Machine:
    """Runs the programs of one installation, with all their files in one directory."""

    def __init__(self, programs: Path, work: str) -> None:
        self.programs = programs
        self.work = work
        os.environ.update(
            {f"{project}_{kind}DIR": work for project in ("OVS", "OVN") for kind in ("RUN", "LOG", "DB", "SYSCONF")}
        )
        os.environ.pop("PYTHONDONTWRITEBYTECODE", None)

    def words(self, line: str) -> list[str]:
        name, *arguments = line.split()
        return [str(find_program(self.programs, name)), *arguments]

    def run(self, line: str) -> None:
        subprocess.run(self.words(line), check=True, cwd=self.work, stdout=subprocess.DEVNULL)

    def start(self, line: str) -> None:
        name, _, rest = line.partition(" ")
        self.run(f"{name} -vconsole:off --detach --no-chdir {rest}")

    def start_central(self) -> None:
        for name, module in (("ovnnb_db", nb), ("ovnsb_db", sb), ("conf", vswitch)):
            Path(self.work, "schema").write_text(json.dumps(schema_of(module).to_json()))
            self.run(f"ovsdb-tool create {name}.db schema")
        for name in ("ovnnb_db", "ovnsb_db"):
            self.start(f"ovsdb-server --remote=punix:{name}.sock --unixctl={name}.ctl {self.work}/{name}.db")
        self.start("ovn-northd")
        router = "lr-add r -- lrp-add r rs 0a:00:00:00:00:01 10.0.0.1/24 -- lsp-add-router-port s sr rs"
        ports = "".join(f" -- lsp-add s vm{vm} -- lsp-set-addresses vm{vm} 0a:00:00:00:01:0{vm}" for vm in range(VMS))
        self.run(f"ovn-nbctl --wait=sb ls-add s -- {router} -- acl-add s to-lport 1 ip allow-related{ports}")

    def start_host(self) -> None:
        kind = "system" if self.programs == OURS else "netdev"
        common = "--pidfile --log-file --monitor"
        self.start(f"ovsdb-server {common} --remote=punix:db.sock {self.work}/conf.db")
        ids = f"system-id=host ovn-encap-type=geneve ovn-encap-ip=192.0.2.1 ovn-bridge-datapath-type={kind}".split()
        ids.append(f'ovn-remote="unix:{self.work}/ovnsb_db.sock"')
        self.run("ovs-vsctl --no-wait init -- set Open_vSwitch ." + "".join(f" external_ids:{each}" for each in ids))
        self.start(f"ovs-vswitchd {common}")
        Path("/proc/sys/net/ipv6/conf/default/disable_ipv6").write_text("1")
        links = "".join(
            f"link add vm{vm} up type veth peer name vm{vm}-in\nlink set vm{vm}-in up\n" for vm in range(VMS)
        )
        subprocess.run(["ip", "-batch", "-"], input=links, text=True, check=True)
        ports = "".join(
            f" -- add-port br-int vm{vm} -- set Interface vm{vm} external_ids:iface-id=vm{vm}" for vm in range(VMS)
        )
        ports += (
            " -- add-port br-int peer -- set Interface peer type=geneve options:remote_ip=192.0.2.2 bfd:enable=true"
        )
        self.run(f"ovs-vsctl add-br br-int -- set Bridge br-int fail_mode=secure datapath_type={kind}{ports}")
        self.start(f"ovn-controller {common}")
        self.run(f"ovs-vsctl --timeout=120 wait-until Interface vm{VMS - 1} external_ids:ovn-installed=true")


def processes() -> set[Path]:
    """The other live processes of this PID namespace."""
    found = Path("/proc").glob("[0-9]*")
    return {each for each in found if each.name != str(os.getpid()) and (each / "cmdline").read_bytes()}


def process_megabytes(some: Iterable[Path]) -> float:
    anonymous = 0
    files = dict[tuple[str, str], int]()
    for process in some:
        anonymous += _kilobytes((process / "smaps_rollup").read_text(), "Pss_Anon")
        for head, body in re.findall(
            r"^([0-9a-f]+-.*)\n((?:[A-Z].*\n)+)", (process / "smaps").read_text(), re.MULTILINE
        ):
            _, _, offset, _, inode, *_ = head.split()
            if inode != "0" and "bpf" not in head:
                files[inode, offset] = max(
                    files.get((inode, offset), 0), _kilobytes(body, "Rss") - _kilobytes(body, "Anonymous")
                )
    return (anonymous + sum(files.values())) / 1024


def _kilobytes(text: str, key: str) -> int:
    return int(re.findall(rf"^{key}: +(\d+)", text, re.MULTILINE)[0])


def map_megabytes(some: Iterable[Path]) -> float:
    """The kernel memory of the eBPF maps that some processes have open."""
    sizes = {}
    for process in some:
        for path in (process / "fdinfo").iterdir():
            fields = dict(re.findall(r"(\w+):\s+(\S+)", path.read_text()))
            if "map_id" in fields:
                sizes[fields["map_id"]] = int(fields["memlock"])
    return sum(sizes.values()) / 2**20


def million_instructions(words: list[str]) -> float:
    """Count the instructions of a command, after a run that fills Python's cache of bytecode."""
    subprocess.run(words, check=True, capture_output=True)
    options = "--tool=cachegrind", "--cache-sim=no", "--trace-children=yes", "--cachegrind-out-file=/dev/null"
    report = subprocess.run(["valgrind", *options, *words], capture_output=True, text=True, check=True).stderr
    return sum(int(count.replace(",", "")) for count in re.findall(r"I +refs: +([\d,]+)", report)) / 1e6


def measure(programs: Path) -> dict[str, float]:
    """Run this as the first process of new namespaces, whose end stops the daemons."""
    with TemporaryDirectory(prefix="idle") as work:
        machine = Machine(programs, work)
        machine.start_central()
        central = processes()
        machine.start_host()
        time.sleep(SETTLE_S)
        host = processes() - central
        figures = {"processes, MB": process_megabytes(host), "eBPF maps, MB": map_megabytes(host)}
        if shutil.which("valgrind"):
            bare = million_instructions([sys.executable, "-I", "-S", "-c", "pass"]) if programs == OURS else 0
            figures |= {
                f"{title}, million": million_instructions(machine.words(line)) - bare
                for title, line in COMMANDS.items()
            }
        return figures


def in_namespaces(programs: Path) -> dict[str, float]:
    return json.loads(subprocess.check_output([*UNSHARE, sys.executable, __file__, "--inside", str(programs)]))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--of", choices=("ours", "reference"))
    parser.add_argument("--json", action="store_true")
    parser.add_argument("--inside", type=Path, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.inside:
        print(json.dumps(measure(options.inside)))
        return
    folders = {"ours": OURS} | (
        {"reference": Path(os.environ["PYOVN_REFERENCE"])} if "PYOVN_REFERENCE" in os.environ else {}
    )
    figures = {name: [in_namespaces(programs)] for name, programs in folders.items() if options.of in (None, name)}
    print(json.dumps(figures) if options.json else "\n".join(table(figures)))


if __name__ == "__main__":
    main()
