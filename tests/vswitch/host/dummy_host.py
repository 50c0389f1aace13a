"""A real ovs-vswitchd with dummy devices, which needs no root."""

from __future__ import annotations

from pyovn.packet import pcap
from pyovn.schemas.__main__ import write
from tests.runtime.processes import Place

SWITCH = "ovs-vswitchd"
FRAME = "50540000000a50540000000908004500001c00000000401166d20a0000010a000002000100020008eb0c"


class Host(Place):
    """An ovsdb-server and an ovs-vswitchd with dummy devices."""

    def boot(self) -> None:
        """Start ovsdb-server and ovs-vswitchd."""
        self.folder.mkdir()
        write(self.folder)
        assert self.run("ovsdb-tool", "create", "conf.db", "vswitch.ovsschema").returncode == 0
        assert self.start("ovsdb-server", f"--remote=punix:{self.folder}/db.sock", "conf.db").returncode == 0
        self.vsctl("--no-wait", "init")
        assert self.start(SWITCH, "--enable-dummy=system").returncode == 0

    def vsctl(self, *words: str) -> str:
        """Run ovs-vsctl, which returns after ovs-vswitchd has applied the change."""
        done = self.run("ovs-vsctl", "--timeout=120", *words)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def ask(self, *words: str) -> str:
        """Run an ovs-appctl command on ovs-vswitchd, and return its output."""
        return self.appctl(*words, target=SWITCH)

    def seen(self, capture: str) -> list[str]:
        """The frames in a capture file, as hexadecimal strings."""
        return [each.frame.hex() for each in pcap.parse((self.folder / capture).read_bytes())]
