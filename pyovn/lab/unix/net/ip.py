"""ip(8): implements `ip netns`, and dispatches other objects to the `ip_…` modules."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

from pyovn.lab.devices import Devices
from pyovn.lab.unix.net.ip_address import address
from pyovn.lab.unix.net.ip_link import link
from pyovn.lab.unix.net.ip_neighbor import neighbor
from pyovn.lab.unix.net.ip_route import route
from pyovn.lab.unix.net.ip_view import INCOMPLETE, SHOW, IpError, View, settings
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.arguments import ToolError, unsupported

Exec = Callable[[list[str], str, str], Outcome]
"""Runs a command in a namespace, with its standard input."""

OBJECTS = ("address", "route", "neighbor", "neighbour", "link", "netns", "tuntap")
"""The objects of ip(8). Objects and their commands may be abbreviated; the first match wins."""
MISSING = ("rule", "tunnel", "xfrm", "vrf", "maddr", "mroute", "monitor", "nexthop")
CHANGES = ("add", "append", "change", "del", "delete", "flush", "replace")
COMMANDS = {
    "address": (*CHANGES, *SHOW),
    "route": (*CHANGES, "get", "list", "show"),
    "neighbor": (*CHANGES, *SHOW),
    "link": ("add", "set", "delete", *SHOW),
    "netns": ("list", "show", "exec", "add", "delete"),
    "tuntap": ("add", "delete"),
}
FLAGS = {
    "-4": "4", "-6": "6", "-j": "json", "-json": "json", "-br": "brief", "-brief": "brief", "-o": "one",
    "-oneline": "one", "-s": "stats", "-stats": "stats", "-p": "pretty", "-pretty": "pretty", "-c": "color",
    "-color": "color",
    "-statistics": "stats", "-all": "all", "-a": "all",
}  # fmt: skip


@dataclass(slots=True)
class Namespaces:
    """A host's network namespaces, and its `ip` command."""

    devices: Devices
    run: Exec
    names: set[str] = field(default_factory=set)
    loopbacks: dict[str, list[str]] = field(default_factory=lambda: {"": []})
    """For each namespace whose `lo` is up, the addresses that were added to `lo`."""

    def program(self, words: list[str], namespace: str, stdin: str) -> Outcome:
        """Run `ip WORDS…` in a namespace."""
        flags: set[str] = set()
        rest = list(words)
        try:
            while rest and rest[0].startswith("-"):
                word = "-" + rest.pop(0).lstrip("-")
                if word in ("-n", "-netns"):
                    namespace = self._known(rest.pop(0))
                elif word in FLAGS:
                    flags.add(FLAGS[word])
                else:
                    raise IpError(f'Option "{word}" is unknown to the lab.', 255)
            return self._dispatch(View(self.devices, namespace, frozenset(flags)), rest, stdin)
        except IpError as error:
            return Outcome(err=f"{error}\n", status=error.status, absent=error.absent)
        except ToolError as error:
            return Outcome(err=f"ip: {error}\n", status=error.status, absent=error.absent)
        except IndexError:
            return Outcome(err=f"{INCOMPLETE}\n", status=255)

    def _dispatch(self, view: View, words: list[str], stdin: str) -> Outcome:
        named = next((name for name in OBJECTS if name.startswith(words[0])), "")
        if words[0] in MISSING:
            raise IpError(
                "RTNETLINK answers: Operation not supported", 2, absent=f"the lab's kernel has no `ip {words[0]}`"
            )
        if not named:
            raise IpError(f'Object "{words[0]}" is unknown, try "ip help".')
        kind = "neighbor" if named == "neighbour" else named
        typed = words[1] if words[1:2] not in ([], ["ls"]) else "list"
        command = next((name for name in COMMANDS[kind] if name.startswith(typed)), "")
        if not command:
            raise IpError(f'Command "{typed}" is unknown, try "ip {kind} help".', 255)
        command = "del" if command == "delete" else command
        rest = words[2:]
        if "stats" in view.flags and kind != "link" and command in SHOW:
            raise unsupported(f"-s for {kind}")
        if kind == "netns" and "all" in view.flags and command not in SHOW:
            return sum((self._netns(command, [name, *rest], stdin) for name in sorted(self.names)), Outcome())
        if kind == "tuntap":
            # A TAP device becomes a dummy device, because no simulated program can open its other side.
            names, values = settings(rest, ("dev", "name", "mode", "user"))
            if values.get("mode", "tap") != "tap":
                raise unsupported(f"mode {values['mode']}")
            kind = "link"
            rest = [values.get("dev") or values.get("name") or names[0], "type", "dummy"]
        if kind == "netns":
            return self._netns(command, rest, stdin)
        if kind == "address":
            return Outcome(address(view, command, rest, self.loopbacks))
        if kind == "link":
            return Outcome(link(view, command, rest, self.loopbacks, self.names))
        return Outcome((route if kind == "route" else neighbor)(view, command, rest))

    def _netns(self, command: str, words: list[str], stdin: str) -> Outcome:
        if command in SHOW:
            return Outcome("".join(f"{name}\n" for name in sorted(self.names)))
        name = words[0]
        if command == "exec":
            return self.run(words[1:], self._known(name), stdin)
        if command == "add":
            if name in self.names:
                raise IpError(f'Cannot create namespace file "/var/run/netns/{name}": File exists')
            self.names.add(name)
            return Outcome()
        if name not in self.names:
            raise IpError(f'Cannot remove namespace file "/var/run/netns/{name}": No such file or directory')
        self.names.discard(name)
        self.loopbacks.pop(name, None)
        for guest in self.devices.within(name):
            if guest.peer:
                self.devices.remove(guest)
            else:
                guest.move("")
        return Outcome()

    def _known(self, name: str) -> str:
        if name not in self.names:
            raise IpError(f'Cannot open network namespace "{name}": No such file or directory')
        return name
