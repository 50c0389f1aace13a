"""`ovs-docker`: gives a running container an interface that is a port of a bridge.

Its commands and external ids match upstream's.
"""

from __future__ import annotations

from io import StringIO

from pyovn.cli import vsctl
from pyovn.cli.client import CommandError
from pyovn.cli.containers.host import (
    ETHERNET_MTU,
    EVERYWHERE,
    MAX_MTU,
    MIN_MTU,
    Route,
    device_mac,
    digest,
    is_device_name,
)
from pyovn.cli.getopt import OptionError
from pyovn.cli.options import COMMON, Option, Options, parse_options
from pyovn.cli.version import version_text
from pyovn.core.json_values import text_of
from pyovn.packet.address_objects import as_address, as_interface

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from pyovn.cli.client import Writer
    from pyovn.cli.containers.host import Host


NAME = "ovs-docker"
USAGE = """\
ovs-docker: connects running containers of Docker or podman to bridges
usage: ovs-docker COMMAND

Commands:
  add-port BRIDGE INTERFACE CONTAINER       give the container an interface on the bridge, which is made if it is missing
      --ipaddress=ADDRESS[/LENGTH], --gateway=ADDRESS, --macaddress=MAC, --mtu=BYTES
  del-port BRIDGE INTERFACE CONTAINER       remove that interface
  del-ports BRIDGE CONTAINER                remove all of them, from whichever bridge
  set-vlan BRIDGE INTERFACE CONTAINER VLAN  make its port an access port of a VLAN

CONTAINER must be written in the same way each time. For a logical switch of OVN, see ovn-cni(8).
"""  # noqa: E501
OPTIONS = (*COMMON, *(Option(name, "required") for name in ("ipaddress", "gateway", "macaddress", "mtu")))
TIMEOUT_S = 60


class Docker:
    """Carries out one command line. `namespace_of` finds the file of a container's network namespace, or raises
    `CommandError`.
    """

    def __init__(self, host: Host, env: Mapping[str, str], namespace_of: Callable[[str], str]) -> None:
        self._host = host
        self._env = env
        self._namespace_of = namespace_of

    def _vsctl(self, *words: str) -> str:
        out = StringIO()
        err = StringIO()
        if vsctl.run([f"--timeout={TIMEOUT_S}", *words], self._env, out=out, err=err, connect=self._host.connect):
            raise CommandError(err.getvalue().strip())
        return out.getvalue()

    def _ports(self, container: str, interface: str | None = None) -> list[str]:
        return self._vsctl("--bare", "--columns=name", "find", "Interface", *_ids(container, interface)).split()

    def _port(self, container: str, interface: str) -> str:
        if not (ports := self._ports(container, interface)):
            raise CommandError(f"container {container} has no port for an interface {interface}")
        return ports[0]

    def _remove(self, port: str) -> None:
        self._host.namespace().delete(port)
        self._vsctl("--if-exists", "del-port", port)

    def add_port(self, bridge: str, interface: str, container: str, options: Options) -> None:
        """Add an interface to a container. If that fails, the interface and its port are removed again."""
        address = _option(options, "ipaddress", as_interface)
        gateway = _option(options, "gateway", as_address)
        mtu = _option(options, "mtu", _mtu) or ETHERNET_MTU
        mac = _option(options, "macaddress", device_mac) or ""
        if not is_device_name(interface):
            raise CommandError(f"{interface!r} is not a valid interface name")
        if self._ports(container, interface):
            raise CommandError(f"container {container} has a port for {interface} already")
        file = self._namespace_of(container)
        port = f"{digest(container, interface)}_l"
        inside = self._host.namespace(file)
        if inside.link(interface):
            raise CommandError(f"container {container} has an interface {interface} already")
        self._host.namespace().add_veth(port, interface, file, mtu)
        try:
            inside.set_up(interface, mac)
            if address:
                inside.add_address(interface, str(address))
            if gateway:
                inside.add_route(interface, Route(EVERYWHERE[gateway.version], str(gateway)))
            new_bridge = () if bridge in self._vsctl("list-br").split() else ("add-br", bridge, "--")
            self._vsctl(
                *new_bridge, "add-port", bridge, port, "--", "set", "Interface", port, *_ids(container, interface)
            )
        except OSError, CommandError:
            self._remove(port)
            raise

    def carry_out(self, options: Options) -> None:
        """Run the command that the operands name."""
        match options.operands:
            case ("add-port", bridge, interface, container):
                self.add_port(bridge, interface, container, options)
            case (command, *_) if options.values and command != "add-port":
                raise CommandError(f"--{min(options.values)} is an option of add-port")
            case ("del-port", _, interface, container):
                self._remove(self._port(container, interface))
            case ("del-ports", _, container):
                for port in self._ports(container):
                    self._remove(port)
            case ("set-vlan", _, interface, container, vlan):
                self._vsctl("set", "Port", self._port(container, interface), f"tag={vlan}")
            case words:
                raise CommandError(f'"{" ".join(words)}" is not a command with its arguments (use --help for help)')


def _ids(container: str, interface: str | None) -> list[str]:
    ids = {"container_id": container, "container_iface": interface}
    return [f"external_ids:{key}={text_of(value)}" for key, value in ids.items() if value is not None]


def _option[T](options: Options, name: str, parse: Callable[[str], T]) -> T | None:
    text = options.last(name, "")
    try:
        return parse(text) if text else None
    except ValueError:
        raise CommandError(f"--{name}={text} is invalid") from None


def _mtu(text: str) -> int:
    if not MIN_MTU <= int(text) <= MAX_MTU:
        raise ValueError(text)
    return int(text)


def run(arguments: Sequence[str], docker: Docker, *, out: Writer, err: Writer) -> int:
    """Run a command line; returns the exit status."""
    try:
        options = parse_options(arguments, OPTIONS)
        if "version" in options:
            out.write(version_text(NAME))
        elif "help" in options or not arguments:
            out.write(USAGE)
        else:
            docker.carry_out(options)
    except BrokenPipeError:
        raise
    except (OptionError, CommandError, OSError) as error:
        err.write(f"{NAME}: {error.strerror if isinstance(error, OSError) else error}\n")
        return 1
    return 0
