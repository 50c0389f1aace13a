"""Code that the network tools share: one-line errors, name resolution, and the choice of the output device."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from pyovn.lab.devices import Devices
from pyovn.lab.files import Files
from pyovn.lab.guest.guest import Guest
from pyovn.lab.guest.packets import Address, address
from pyovn.lab.guest.resolver import ADDRESSES, hosts
from pyovn.lab.unix.shell import Outcome, Program, Shell
from pyovn.lab.unix.shell.arguments import ToolArguments, ToolError
from pyovn.lab.unix.shell.jobs import Jobs
from pyovn.lab.world import World
from pyovn.packet import dns


class Target(NamedTuple):
    """A destination address and the output device for it."""

    guest: Guest
    address: Address


class Names(NamedTuple):
    """The state that the network tools of a host share: its devices and its shell.

    It also resolves host names for each namespace.
    """

    devices: Devices
    shell: Shell
    listening: Callable[[], list[int]]
    """Returns the TCP ports on which the host's database servers listen."""

    @property
    def files(self) -> Files:
        return self.shell.files

    @property
    def jobs(self) -> Jobs:
        """The host's background jobs."""
        return self.shell.jobs

    def target(self, name: str, namespace: str, version: int = 0) -> Target:
        """Resolve a host name or address, and choose the output device."""
        destination = self.address(name, namespace, version)
        guest = self.devices.towards(destination, namespace)
        if guest is None:
            raise ToolError("connect: Network is unreachable", 2)
        return Target(guest, destination)

    def address(self, name: str, namespace: str, version: int = 0) -> Address:
        """Resolve a host name or address; `version` 0 allows both IPv4 and IPv6."""
        try:
            found = address(name)
        except ValueError:
            return self._look_up(name, namespace, version)
        if version and found.version != version:
            raise ToolError(f"{name}: Address family for hostname not supported", 2)
        return found

    def servers(self, namespace: str) -> list[Address]:
        """The DNS servers in resolv.conf, of the namespace or of the host."""
        texts = self.files.texts
        text = texts.get(f"/etc/netns/{namespace}/resolv.conf", texts.get("/etc/resolv.conf", ""))
        words = (line.split() for line in text.splitlines())
        return [address(word[1]) for word in words if word[:1] == ["nameserver"] and len(word) > 1]

    def _look_up(self, name: str, namespace: str, version: int) -> Address:
        texts = self.files.texts
        known = hosts(texts.get(f"/etc/netns/{namespace}/hosts", texts.get("/etc/hosts", "")), name)
        if name == "localhost":
            known.append(address("::1" if version == 6 else "127.0.0.1"))
        servers = self.servers(namespace)
        guests = self.devices.within(namespace)
        asked = False
        for kind in (ADDRESSES[version],) if version else (dns.A, dns.AAAA):
            if known:
                break
            for guest in guests:
                lookup = guest.look_up(name, kind, servers)
                asked = asked or lookup.reply is not None
                known += lookup.addresses()
        fitting = [found for found in known if version in (0, found.version)]
        if not fitting:
            raise ToolError(
                f"{name}: {'Name or service not known' if asked else 'Temporary failure in name resolution'}", 2
            )
        return fitting[0]


class Call(NamedTuple):
    """One invocation of a network tool: its arguments, its network namespace ("" for the root namespace), and its
    standard input.
    """

    names: Names
    words: list[str]
    namespace: str = ""
    stdin: str = ""

    @property
    def devices(self) -> list[Guest]:
        """The devices of the namespace."""
        return self.names.devices.within(self.namespace)

    @property
    def world(self) -> World:
        """The simulation's event queue and clock."""
        return self.names.devices.world

    def run(self, words: list[str]) -> Outcome:
        """Run another program in the same namespace."""
        return self.names.shell.call(words, self.namespace, self.stdin)

    def target(self, name: str, options: ToolArguments) -> Target:
        """Resolve a host name or address in the family of `-4` or `-6`, and choose the output device."""
        version = 0
        if "4" in options:
            version = 4
        elif "6" in options:
            version = 6
        return self.names.target(name, self.namespace, version)

    def own(self, name: str, version: int = 0) -> Address:
        """Resolve a name to a local address that a socket can bind to."""
        found = self.names.address(name, self.namespace, version)
        if not (
            found.is_unspecified
            or found.is_loopback
            or any(guest.stack.routing.is_own(found) for guest in self.devices)
        ):
            raise ToolError(f"bind {name}: Cannot assign requested address", 2)
        return found


Tool = Callable[[Call], Outcome]


def program(name: str, tool: Tool, names: Names) -> Program:
    """Wrap a tool as a shell program. A `ToolError` becomes one line on stderr that begins with the program's name."""

    def run(words: list[str], namespace: str, stdin: str) -> Outcome:
        try:
            return tool(Call(names, words, namespace, stdin))
        except ToolError as error:
            return Outcome(err=f"{name}: {error}\n", status=error.status, absent=error.absent)

    return run
