"""A dry run of a network. It records the command lines without running them, to find mistakes and to preview them."""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.lab.cloud import Cloud
from pyovn.lab.files import FileError
from pyovn.lab.link import Link, change
from pyovn.lab.shell import Outcome
from pyovn.lab.underlay import UPLINK
from pyovn.lab.world import World


class DryRun(Cloud):
    """A `Cloud` that records command lines instead of running them. `LabSite` documents the methods."""

    def __init__(self) -> None:
        super().__init__()
        self.lines: list[tuple[str, str]] = []
        """The recorded command lines, as (host, line)."""
        self._machines: list[str] = []

    def node(self, name: str, address: str, *, central: bool = False, uplink: str = UPLINK) -> None:
        self.addresses[name] = address

    def machine(self, name: str) -> None:
        self._machines.append(name)

    def hosts(self) -> Sequence[str]:
        return list(self.addresses)

    def shells(self) -> Sequence[str]:
        return [*self.addresses, *self._machines]

    def sh(self, host: str, line: str) -> Outcome:
        """Record a command line. The output is a dummy uuid, because building a network uses no other output."""
        self.lines.append((host, line))
        return Outcome("UUID")

    def read_file(self, host: str, path: str) -> bytes:
        raise FileError("No such file or directory")

    def cable(self, name: str, *settings: str) -> Link:
        if name not in self.vms:
            self.check_host(name)
        return change(Link(World(), name), settings)

    def _nothing(self, *arguments: object, **keywords: object) -> None:
        """Does nothing, because this step needs no command line."""

    lan = wait = stop = start = share_databases = _nothing
