"""Code that the subcommands of ip(8) share: the devices of a namespace, the options, and argument parsing."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from pyovn.lab.devices import Devices
from pyovn.lab.guest.guest import Guest
from pyovn.lab.unix.shell.arguments import ToolError, unsupported

Record = Mapping[str, Any]
"""A device, address, route or neighbor as `ip -j` prints it. The text output is generated from the same record."""
FAMILIES = {4: "inet", 6: "inet6"}
INCOMPLETE = 'Command line is not complete. Try option "help"'
SHOW = ("show", "list", "lst")


class IpError(ToolError):
    """An error message of ip(8), printed without the program's name."""


@dataclass(frozen=True, slots=True)
class View:
    """The context of one `ip` command: the host's devices, the selected namespace and the global flags."""

    devices: Devices
    namespace: str
    flags: frozenset[str]

    @property
    def family(self) -> int:
        """The IP version selected by `-4` or `-6`; 0 for both."""
        if "4" in self.flags:
            return 4
        return 6 if "6" in self.flags else 0

    @property
    def now(self) -> float:
        return self.devices.world.now

    def guests(self, name: str = "") -> list[Guest]:
        """The devices of the namespace, or the one with this name."""
        return [self.device(name)] if name else self.devices.within(self.namespace)

    def device(self, name: str) -> Guest:
        """The device with this name in the namespace. Raises `IpError` if there is none."""
        guest = self.devices.find(name, self.namespace)
        if guest is None:
            raise IpError(f'Cannot find device "{name}"')
        return guest

    def printed(self, records: Iterable[Record], text: Iterable[str]) -> str:
        """The command's output: `records` as JSON with `-j`, or else the lines of `text`."""
        if "json" not in self.flags:
            return "".join(f"{line}\n" for line in text)
        indent, separators = (4, None) if "pretty" in self.flags else (None, (",", ":"))
        return json.dumps(list(records), indent=indent, separators=separators) + "\n"


def settings(
    words: Sequence[str], names: Iterable[str], *, flags: Iterable[str] = (), operands: int = 1
) -> tuple[list[str], dict[str, str]]:
    """Split arguments into operands and keyword values. More than `operands` operands are an error."""
    alone: list[str] = []
    values: dict[str, str] = {}
    rest = list(words)
    known = set(names)
    single = set(flags)
    while rest:
        word = rest.pop(0)
        if word in single:
            values[word] = ""
        elif word not in known:
            alone.append(word)
        elif rest:
            values[word] = rest.pop(0)
        else:
            raise IpError(INCOMPLETE, 255)
    if alone[operands:]:
        raise unsupported(f"'{' '.join(alone[operands:])}' in this command")
    return alone, values
