"""Real sockets for the daemons of a simulated network, under upstream's names, so that any program can connect."""

from __future__ import annotations

import logging
import os
import re
import shlex
import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, closing, contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any, Protocol

from pyovn.core.lab_files import ENVIRONMENT
from pyovn.core.mistake import Mistake
from pyovn.core.remote import RemoteError, parse_remote
from pyovn.lab.daemons.process import LabDaemon
from pyovn.lab.daemons.streams import LabListener
from pyovn.lab.databases import Databases
from pyovn.lab.node import Node
from pyovn.lab.real.lab_directory import LabDirectory
from pyovn.lab.real.lab_listeners import bridge_listener, control_listener, database_listener, snoop_listener
from pyovn.lab.real.lab_relay import Client, DaemonClient, Relay
from pyovn.lab.underlay import Underlay
from pyovn.lab.world import World
from pyovn.runtime.io.unixsocket import bind_unix

log = logging.getLogger(__name__)

LOOPBACK = "127.0.0.1"
HOST_SOCKET = "db.sock"
NORTHBOUND = "ovnnb_db.sock"
SOUTHBOUND = "ovnsb_db.sock"
IC_NORTHBOUND = "ovn_ic_nb_db.sock"
IC_SOUTHBOUND = "ovn_ic_sb_db.sock"
MISLEADING = (
    "OVN_NB_DAEMON",
    "OVN_SB_DAEMON",
    "OVN_IC_NB_DB",
    "OVN_IC_SB_DB",
    # These are for upstream's ovn-brctl, which spells them so.
    "OVN_BR_DB",
    "OVN_PR_DAEMON",
)
"""Variables with which the user's shell may direct the commands to a real cloud."""
OPTION_VARIABLES = ("OVN_NBCTL_OPTIONS", "OVN_SBCTL_OPTIONS", "OVN_brctl_OPTIONS")
MISLEADING_OPTION = r" (--db|--un[a-z]*|-u)[= ]?[^ ]*"
"""An option in one of these variables that names a database or a daemon, with its value and the space before it.

Both Python and `sed -E` understand this expression.
"""
STOPPING_S = 60.0
MAX_BRIDGE_NAME = 80
"""A socket with a longer name cannot be bound, not even through a short alias of its directory."""

FindListener = Callable[[], LabListener | None]


class SimulatedNetwork(Protocol):
    """The parts of a `Network` that its sockets need."""

    world: World
    underlay: Underlay
    lock: AbstractContextManager[object]


@dataclass(frozen=True, slots=True)
class Zone:
    """The remotes of an availability zone's databases."""

    northbound: str
    southbound: str


@dataclass(frozen=True, slots=True)
class Sockets:
    """The remotes of a simulated network's databases, in the syntax of options such as `--db`.

    `northbound` and `southbound` are those of the first zone. The dictionaries grow with the network.
    """

    northbound: str
    southbound: str
    hosts: dict[str, str]
    """The remote of each host's Open_vSwitch database, by host name."""
    zones: dict[str, Zone] = field(default_factory=dict)
    """Each availability zone, by the name of its central node."""
    directory: Path = field(default_factory=Path)
    _variables: dict[str, dict[str, str]] = field(default_factory=dict, repr=False, kw_only=True)

    def environment(self, host: str = "") -> dict[str, str]:
        """This process's environment, with the variables that direct the usual commands to a host and its zone.

        The default is the first central node.
        """
        host = host or next(iter(self.zones))
        if host not in self._variables:
            raise Mistake(f"there is no host {host}; the hosts are {', '.join(self._variables)}")
        inherited = {name: value for name, value in os.environ.items() if name not in MISLEADING}
        for name in inherited.keys() & OPTION_VARIABLES:
            options = "".join(f" {word}" for word in inherited[name].split())
            inherited[name] = re.sub(MISLEADING_OPTION, "", options).strip()
        return inherited | self._variables[host]


@contextmanager
def open_sockets(
    network: SimulatedNetwork, directory: str | Path | None = None, *, tcp: bool = False
) -> Iterator[Sockets]:
    """Serve the network's sockets during the block, in a separate thread. See `Network.sockets`."""
    with (
        closing(LabDirectory(directory, shares_process=True)) as claimed,
        closing(LabSockets(network, claimed, tcp=tcp)) as served,
    ):
        thread = threading.Thread(target=served.relay.run, name="lab sockets", daemon=True)
        thread.start()
        try:
            yield served.sockets
        finally:
            served.relay.stop()
            thread.join(STOPPING_S)


def serving(network: SimulatedNetwork, folder: Path) -> AbstractContextManager[Sockets]:
    """Like `open_sockets`, in a subdirectory of `folder`, which may have other files."""
    return open_sockets(network, folder / "lab")


class LabSockets:
    """Keeps a directory's sockets and files in step with the network's hosts, daemons and bridges.

    `relay.run` serves them.
    """

    def __init__(self, network: SimulatedNetwork, directory: LabDirectory, *, tcp: bool = False) -> None:
        self._network = network
        self._directory = directory
        self._uses_tcp = tcp
        self._listeners: dict[Path, socket.socket] = {}
        self._tcp_remotes: dict[Path, str] = {}
        self._pid_files: set[Path] = set()
        self._scripts: dict[Path, str] = {}
        self._hosts: dict[str, str] = {}
        self._zones: dict[str, Zone] = {}
        self._variables: dict[str, dict[str, str]] = {}
        with network.lock:
            if not self._servers_of(NORTHBOUND):
                raise Mistake("the network has no central node yet; add one with node(NAME, ADDRESS, central=True)")
            self.relay = Relay(network.world, network.lock)
            try:
                self._update()
            except OSError as error:
                self.relay.close()
                raise Mistake(f"{directory.path}: cannot create the sockets: {error.strerror or error}") from None
            network.world.lock = network.lock
            network.world.socket_watchers.append(self._follow)
        first = next(iter(self._zones.values()))
        self.sockets = Sockets(
            first.northbound, first.southbound, self._hosts, self._zones, directory.path, _variables=self._variables
        )

    @property
    def longest_path(self) -> int:
        """The length in bytes of the longest path of a socket."""
        return max(len(os.fsencode(file)) for file in self._listeners)

    def close(self) -> None:
        with self._network.lock:
            self._network.world.socket_watchers.remove(self._follow)
            self.relay.close()

    def listen(self, file: Path, new_client: Callable[[], Client]) -> socket.socket:
        """Serve one more socket in the directory."""
        self._directory.prepare(file)
        listener = socket.socket(socket.AF_UNIX)
        try:
            bind_unix(listener, str(file))
        except OSError:
            listener.close()
            raise
        self.relay.listen(listener, new_client)
        return listener

    def _nodes(self) -> list[Node]:
        # Unlike `Network.nodes`, the underlay has a node already while its daemons start.
        return [node for _, node in self._network.underlay.hosts if isinstance(node, Node)]

    def _servers_of(self, name: str) -> list[Node]:
        """The nodes that have a database socket with this name."""
        return [node for node in self._nodes() if any(name in daemon.sockets for daemon in _database_servers(node))]

    def _follow(self) -> None:
        """Update the directory. This runs inside a simulated daemon, which must not fail because of it."""
        try:
            self._update()
        except OSError as error:
            log.warning("%s: cannot update the lab's sockets: %s", self._directory.path, error.strerror or error)

    def _update(self) -> None:
        wanted: dict[Path, FindListener] = {}
        for node in self._nodes():
            home = self._directory.of_host(node.name)
            wanted |= {home / name: find for name, find in _sockets_of(node, self._directory.pids)}
            self._add_pid_files(node, home)
        for name in (NORTHBOUND, SOUTHBOUND, IC_NORTHBOUND, IC_SOUTHBOUND):
            for node in self._servers_of(name)[:1]:
                wanted[self._directory.path / name] = wanted[self._directory.of_host(node.name) / name]

        for file in self._listeners.keys() - wanted.keys():
            self.relay.withdraw(self._listeners.pop(file))
            file.unlink(missing_ok=True)
        for file, find in wanted.items():
            if file not in self._listeners:
                self._open(file, find)
        self._describe()

    def _add_pid_files(self, node: Node, home: Path) -> None:
        for name, _ in _controlled(node):
            file = home / f"{name}.pid"
            if file not in self._pid_files:
                self._directory.add_pid_file(file)
                self._pid_files.add(file)

    def _open(self, file: Path, find: FindListener) -> None:
        new_client = partial(DaemonClient, self._network.world, find)
        self._listeners[file] = self.listen(file, new_client)
        is_database_of_host = file.suffix == ".sock" and file.parent != self._directory.path
        if self._uses_tcp and is_database_of_host:
            listener = socket.create_server((LOOPBACK, 0))
            self.relay.listen(listener, new_client)
            self._tcp_remotes[file] = f"tcp:{LOOPBACK}:{listener.getsockname()[1]}"

    def _remote(self, node: Node, name: str) -> str:
        """The remote of a node's database socket. The first one of each central database has a shorter path."""
        file = self._directory.of_host(node.name) / name
        if file in self._tcp_remotes:
            return self._tcp_remotes[file]
        if name != HOST_SOCKET and node is self._servers_of(name)[0]:
            file = self._directory.path / name
        return f"unix:{file}"

    def _describe(self) -> None:
        """Update the remotes and the files of environment variables."""
        centrals = self._servers_of(NORTHBOUND)
        for central in centrals:
            self._zones[central.name] = Zone(self._remote(central, NORTHBOUND), self._remote(central, SOUTHBOUND))
        shared = {}
        for node in self._servers_of(IC_SOUTHBOUND)[:1]:
            shared = {
                "OVN_IC_NB_DB": self._remote(node, IC_NORTHBOUND),
                "OVN_IC_SB_DB": self._remote(node, IC_SOUTHBOUND),
            }
        for node in self._nodes():
            home = self._directory.of_host(node.name)
            zone = self._zones[_central_of(node, centrals).name]
            self._hosts[node.name] = self._remote(node, HOST_SOCKET)
            self._variables[node.name] = {
                "OVN_NB_DB": zone.northbound,
                "OVN_SB_DB": zone.southbound,
                **shared,
                "OVS_DB": self._hosts[node.name],
                "OVS_RUNDIR": str(home),
                "OVN_RUNDIR": str(home),
                # If these were unset, `ovsdb-tool` and `pyovn undo` would open this machine's real database files.
                "OVS_DBDIR": str(home),
                "OVN_DBDIR": str(home),
            }
            self._write_script(home / ENVIRONMENT, self._variables[node.name])
        self._write_script(self._directory.path / ENVIRONMENT, self._variables[centrals[0].name])

    def _write_script(self, file: Path, variables: dict[str, str]) -> None:
        lines = [f"unset {' '.join(MISLEADING)}\n"]
        removal = f"tr -s ' \\t\\n' ' ' | sed -E 's/{MISLEADING_OPTION}//g; s/^ +| +$//g'"
        for name in OPTION_VARIABLES:
            lines.append(f"""[ -z "${{{name}-}}" ] || {name}=$(printf ' %s' "${name}" | {removal})\n""")
        lines += (f"export {name}={shlex.quote(value)}\n" for name, value in variables.items())
        script = "".join(lines)
        if self._scripts.get(file) != script:
            self._directory.write(file, script)
            self._scripts[file] = script


def _database_servers(node: Node) -> list[Databases]:
    return [daemon for daemon in node.started if isinstance(daemon, Databases)]


def _controlled(node: Node) -> Iterator[tuple[str, LabDaemon[Any]]]:
    """The node's daemons, by the names of their pid files."""
    for daemon in node.started:
        if isinstance(daemon, Databases) and daemon is not node.databases:
            yield from ((name.removesuffix(".sock"), daemon) for name in daemon.sockets)
        else:
            yield daemon.name, daemon


def _sockets_of(node: Node, pids: list[int]) -> Iterator[tuple[str, FindListener]]:
    """The names of a node's sockets.

    Those of databases stay while their server is stopped, so that TCP ports do not change.
    """
    for server in _database_servers(node):
        for name in server.sockets:
            yield name, partial(database_listener, server, name)
    for name, daemon in _controlled(node):
        if not daemon.running:
            continue
        find = partial(control_listener, daemon)
        for pid in pids:
            yield f"{name}.{pid}.ctl", find
        if name != daemon.name:
            yield f"{name}.ctl", find
    for bridge in node.vswitchd.bridges():
        if "/" not in bridge and len(bridge.encode()) < MAX_BRIDGE_NAME:
            yield f"{bridge}.mgmt", partial(bridge_listener, node.vswitchd, bridge)
            yield f"{bridge}.snoop", partial(snoop_listener, node.vswitchd, bridge)


def _central_of(node: Node, centrals: list[Node]) -> Node:
    """The central node of a host's zone: the host itself, the one that its `ovn-remote` names, or else the first."""
    if node in centrals:
        return node
    with suppress(RemoteError):
        host = parse_remote(node.ovn_controller.remote.partition(",")[0]).host
        for central in centrals:
            if host in (central.name, str(IPv4Address(central.address))):
                return central
    return centrals[0]
