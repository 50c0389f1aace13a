"""The machines of one cloud, and the record of its probes.

The record is `probes.jsonl` in the site's directory. Each line has a probe, its outcome, and the subdirectory of
`databases/` that holds compressed copies of each machine's database files at that time. The diagnostics can be compared
with it.
"""

import contextlib
import gzip
import json
import os
import shutil
import socket
import tempfile
import time
from pathlib import Path

from tests.clouds.machines import GUEST, Fabric, Machine
from tests.clouds.probes import probe
from tests.waiting import PATIENCE_S, eventually

RECORDS = Path(__file__).resolve().parents[2] / "build/clouds"
WORLD, WORLD6 = "198.51.100.1", "2001:db8:ffff::1"
"""The addresses that stand for the internet."""
UPLINK, UPLINK6 = "172.24.4.1", "2001:db8:4::1"
"""The addresses of the physical router on the segment `public`."""


class Site:
    """A physical network with the machine `outside`, which is its router and the internet."""

    def __init__(self, directory):
        self.directory = directory
        self.fabric = Fabric(directory)
        self.machines = [self.fabric]
        self.central = None
        """The machine with the databases: it has `databases`, the paths of their files, and `sync()`."""
        self.collect = self._read_databases
        """The function that returns the name and the content of each database file, for the record."""
        self._copies = 0
        self._copied = None
        self.outside = self.add(Machine(directory, "outside"))
        self.fabric.connect(self.outside, "public", f"{UPLINK}/24", f"{UPLINK6}/64")
        self.outside.sh(f"ip address add {WORLD} dev lo; ip address add {WORLD6} dev lo")
        self.outside.serve()

    def add(self, machine):
        """Let a machine end with the site."""
        self.machines.append(machine)
        return machine

    def add_vlan_machine(self, name, parent, device, tag, mac):
        """A machine whose eth0 is on a VLAN of another machine's device."""
        machine = self.add(Machine(self.directory, name))
        if parent is self.outside:
            self.fabric.complete_checksums(f"{parent.name}-{device}")
        parent.start(f"vlan{tag}", f"exec {GUEST} vlan {device} {tag}")
        eventually(lambda: parent.succeeds(f"ip link set vlan{tag} netns {machine.namespace}"))
        machine.sh(f"ip link set vlan{tag} name eth0 address {mac}; ip link set eth0 up")
        machine.serve()
        return machine

    def reaches(self, machine, address, traffic, server=None, *, seen_as=None, **options):
        """Assert that a probe gets its answer, at least after a while, and return it.

        `server` is the machine that must answer, and `seen_as` the source address that it must see. `options` are those
        of `probe`.
        """
        end = time.monotonic() + PATIENCE_S / 2
        while True:
            answer = probe(machine, address, traffic, **options)
            is_right = (
                answer is not None
                and (server is None or answer.server == server.name)
                and seen_as in (None, answer.client)
            )
            if is_right or time.monotonic() > end:
                break
            time.sleep(0.2)
        self._record(machine, address, traffic, options, answer)
        assert is_right, (
            f"{traffic} from {machine} to {address} gets {answer}; expected: server {server}, client {seen_as}"
        )
        return answer

    def blocks(self, machine, address, traffic, **options):
        """Assert that a probe gets no answer, once all hosts have applied the configuration."""
        self.central.sync()
        answer = probe(machine, address, traffic, **options) or probe(machine, address, traffic, **options)
        self._record(machine, address, traffic, options, answer)
        assert answer is None, f"{traffic} from {machine} to {address} passes"

    def _record(self, machine, address, traffic, options, answer):
        line = {"machine": machine.name, "port": machine.port, "destination": address, "traffic": traffic, **options}
        line |= {
            "passes": answer is not None,
            "answer": answer and answer._asdict(),
            "databases": self._copy_databases(),
        }
        with (self.directory / "probes.jsonl").open("a") as record:
            print(json.dumps(line), file=record)

    def _copy_databases(self):
        """Copy the database files if they have changed. Returns the name of the latest copy."""
        state = [(file.stat().st_size, file.stat().st_mtime_ns) for file in self.central.databases]
        if state != self._copied:
            self._copies = self._copies + 1
            self._copied = state
            place = self.directory / "databases" / str(self._copies)
            place.mkdir(parents=True)
            for name, content in self.collect().items():
                (place / f"{name}.gz").write_bytes(gzip.compress(content, compresslevel=1))
        return str(self._copies)

    def _read_databases(self):
        return {
            f"{file.relative_to(self.directory).parts[0]}-{file.name}": file.read_bytes()
            for file in self.central.databases
        }

    def close(self):
        while self.machines:
            self.machines.pop().remove()


def is_isolated():
    """Whether this process runs under `enter.sh`, which leaves no route out."""
    return bool(os.environ.get("PYOVN_ISOLATED")) and [name for _, name in socket.if_nameindex()] == ["lo"]


@contextlib.contextmanager
def isolated_site(name):
    """A new site, whose logs, databases and record are copied to build/clouds at its end."""
    assert is_isolated(), "run this under tests/clouds/enter.sh"
    kept = RECORDS / name
    shutil.rmtree(kept, ignore_errors=True)
    # The site works in memory, where the paths of its Unix sockets are short.
    with tempfile.TemporaryDirectory(dir="/run", ignore_cleanup_errors=True) as directory:
        try:
            with contextlib.closing(Site(Path(directory))) as site:
                yield site
        finally:
            shutil.copytree(
                directory, kept, ignore=shutil.ignore_patterns("run", "sql", "agent", "filler"), symlinks=True
            )
