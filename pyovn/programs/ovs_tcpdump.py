"""`ovs-tcpdump`: runs tcpdump on a mirror of an Open vSwitch port (ovs-tcpdump(8)).

The mirror's output port is a TAP device, on which ovs-vswitchd only transmits. Mirrored packets never reach the host's
own network stack. The kernel deletes the device when this process ends, even if it is killed.
"""

from __future__ import annotations

import json
import shlex
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from zlib import crc32

from pyovn.cli.version import version_text
from pyovn.command_io.ending import entry_point
from pyovn.openflow.text.match_text import parse_match
from pyovn.runtime.linux import netdev
from pyovn.schemas.vswitch_settings import PortIds
from pyovn.services import commands
from pyovn.services.commands import ServiceError
from pyovn.vswitch.host.devices import open_tap

NAME = "ovs-tcpdump"

USAGE = """\
ovs-tcpdump: shows the packets of a switch port, also of a tunnel, a patch port or a bond
usage: ovs-tcpdump -i PORT [OPTIONS] [TCPDUMP-OPTIONS] [EXPRESSION]

Options:
  -i, --interface PORT   the port whose packets are shown
  --span                 show the packets of all ports of its bridge
  --filter FLOW          mirror only packets that match, such as tcp,tp_dst=80
  --mirror-to DEVICE     the device that gets the copies; it is made if missing (default: miPORT)
  --dump-cmd COMMAND     run this instead of tcpdump, for example tshark
  --db-sock REMOTE       the host's database
  -h, --help             display this help message
  -V, --version          display version information
"""

WITH_VALUE = ("--interface", "--filter", "--mirror-to", "--dump-cmd", "--db-sock")
FLAGS = ("--span", "--help", "--version")
SHORT = {"-i": "--interface", "-h": "--help", "-V": "--version"}

MAX_NAME = 15
LARGEST_MTU = 65521
PATIENCE_S = 20
MARK = f"external_ids:{PortIds.ovs_tcpdump}"
"""The `external_ids` key that marks the ports added by ovs-tcpdump."""


def parse(words: Sequence[str]) -> tuple[dict[str, str], list[str]]:
    """Split the command line into this program's options and the arguments for tcpdump."""
    options = dict[str, str]()
    others = list[str]()
    rest = iter(words)
    for word in rest:
        name, equals, value = SHORT.get(word, word).partition("=")
        if name in options:
            raise ServiceError(f"option '{name}' may be given only once")
        if name in WITH_VALUE:
            options[name] = value if equals else next(rest, "")
            if not options[name]:
                raise ServiceError(f"option '{name}' requires an argument")
        elif name in FLAGS:
            options[name] = ""
        else:
            others.append(word)
    return options, others


class PortMirror:
    """The temporary mirror that copies a port's packets to a device for tcpdump."""

    def __init__(self, options: dict[str, str]) -> None:
        self._options = options
        self._port = port = options["--interface"]
        usual = f"mi{port}" if len(f"mi{port}".encode()) <= MAX_NAME else f"ovsmi{crc32(port.encode()):08x}"
        self.device = options.get("--mirror-to", usual)
        self._name = f"m_{port}"
        self._bridge = port if port in self._vsctl("list-br").splitlines() else self._vsctl("port-to-br", port)

    def _vsctl(self, *words: str) -> str:
        database = [f"--db={self._options['--db-sock']}"] if "--db-sock" in self._options else []
        return commands.run("ovs-vsctl", f"--timeout={PATIENCE_S}", *database, "--", *words).strip()

    def _get(self, table: str, row: str, column: str = "_uuid") -> str:
        return self._vsctl("--if-exists", "get", table, row, column)

    @contextmanager
    def running(self) -> Iterator[None]:
        """Create the device, port and mirror, and remove them when the block ends."""
        is_missing = netdev.read_link(self.device) is None
        if is_missing and self._get("Port", self.device, MARK):
            # Remove the port and mirror left by an earlier run that was killed.
            self._remove()
        if self._get("Mirror", self._name):
            raise ServiceError(f"{self._port} already has the mirror {self._name}: is another {NAME} running?")
        if self._get("Port", self.device):
            raise ServiceError(f"{self.device} is already a port; choose another device by --mirror-to")
        with ExitStack() as stack:
            if is_missing:
                stack.enter_context(closing(open_tap(self.device)))
                netdev.silence(self.device)
                netdev.set_mtu(self.device, LARGEST_MTU)
                netdev.set_up(self.device)
            stack.callback(self._remove)
            self._add()
            yield

    def _add(self) -> None:
        columns = (
            ["select_all=true"] if "--span" in self._options else ["select_src_port=@port", "select_dst_port=@port"]
        )
        if "--filter" in self._options:
            columns.append(f"filter={json.dumps(self._options['--filter'])}")
        self._vsctl(
            "add-port",
            self._bridge,
            self.device,
            "other_config:transient=true",
            f"{MARK}=true",
            "--",
            "--id=@port",
            "get",
            "Port",
            self._port,
            "--",
            "--id=@to",
            "get",
            "Port",
            self.device,
            "--",
            "--id=@mirror",
            "create",
            "Mirror",
            f"name={json.dumps(self._name)}",
            "output_port=@to",
            *columns,
            "--",
            "add",
            "Bridge",
            self._bridge,
            "mirrors",
            "@mirror",
        )
        if (error := self._get("Interface", self.device, "error")) != "[]":
            raise ServiceError(error.strip('"'))

    def _remove(self) -> None:
        mirror = self._get("Mirror", self._name)
        unlink = ("--", "remove", "Bridge", self._bridge, "mirrors", mirror) if mirror else ()
        self._vsctl("--if-exists", "del-port", self.device, *unlink)


def run(words: Sequence[str]) -> int:
    """Run a command line; returns tcpdump's exit status."""
    options, others = parse(words)
    if "--help" in options or "--version" in options:
        sys.stdout.write(USAGE if "--help" in options else version_text(NAME))
        return 0
    if "--interface" not in options:
        raise ServiceError("name a port by -i PORT (use --help for help)")
    parse_match(options.get("--filter", ""))
    command = shlex.split(options.get("--dump-cmd", "tcpdump"))
    mirror = PortMirror(options)
    with mirror.running():
        return commands.run_in_foreground(*command, "-i", mirror.device, *others)


@entry_point
def main() -> int:
    try:
        return run(sys.argv[1:])
    except (ServiceError, netdev.NetdevError, ValueError) as error:
        sys.stderr.write(f"{NAME}: {str(error).removeprefix('ovs-vsctl: ')}\n")
        return 1
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
