"""A dry run of a network. It records the command lines, to find mistakes and to preview them.

Only the builders' `ovn-nbctl` commands take effect, on a database in memory, because the next builder reads their rows.
"""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from io import StringIO

from pyovn.cli import nbctl
from pyovn.cli.ctl import session
from pyovn.core.mistake import Failed
from pyovn.lab.compute import Compute
from pyovn.lab.files import FileError
from pyovn.lab.link import Link, change
from pyovn.lab.underlay import UPLINK
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.vm import Vm
from pyovn.lab.vm_command import parse_vm_command
from pyovn.lab.world import World, uuid_source
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.row import schema_of, tables_of
from pyovn.schemas import nb
from pyovn.topology.wanted import LocalClient


class DryRun(Compute):
    """A `Cloud` that records command lines instead of running them. `LabSite` documents the methods."""

    def __init__(self) -> None:
        super().__init__()
        self.lines: list[tuple[str, str]] = []
        """The recorded command lines, as (host, line)."""
        self._machines: list[str] = []
        self._settings: dict[str, dict[str, str]] = {}
        self._northbound = Database(schema_of(nb), tables_of(nb), uuid_source("dry run"))

    def northbound(self) -> Database:
        return self._northbound

    def nbctl(self, *words: str) -> str:
        super().nbctl(*words)
        out = StringIO()
        err = StringIO()
        if session.run(
            nbctl.PROGRAM, list(words), {}, out=out, err=err, connect=lambda target: LocalClient(self._northbound)
        ):
            raise Failed(err.getvalue())
        return out.getvalue().strip()

    def node(self, name: str, address: str, *, central: bool = False, uplink: str = UPLINK) -> None:
        self.addresses[name] = address

    def machine(self, name: str) -> None:
        self._machines.append(name)

    def hosts(self) -> Sequence[str]:
        return list(self.addresses)

    def shells(self) -> Sequence[str]:
        return [*self.addresses, *self._machines]

    def sh(self, host: str, line: str) -> Outcome:
        """Record a command line, without running it."""
        self.lines.append((host, line))
        return Outcome()

    def replay(self, host: str, line: str) -> str:
        return self.sh(host, line).err

    def read_file(self, host: str, path: str) -> bytes:
        raise FileError("No such file or directory")

    def run_vm_command(self, words: Sequence[str]) -> Vm:
        """Only note the VM, because the commands that create its port have not run."""
        request = parse_vm_command(words)
        self._check_machine_name(request.name)
        no_switch = self.switch_with("")
        host = self._choose_host(request.host, no_switch)
        self.lines.append((host, shlex.join(["vm", *words])))
        self.vms[request.name] = Vm(self, request.name, host, no_switch, "")
        return self.vms[request.name]

    def run_vm_action(self, action: str, words: Sequence[str]) -> str:
        """Only note the command, because the VMs have no ports."""
        self.lines.append((self.hosts()[0], shlex.join([action, *words])))
        if action == "remove" and words:
            self.vms.pop(words[0], None)
        return ""

    def obstacle_on(self, host: str) -> str:
        return ""

    def configure_host(self, host: str, external_ids: Mapping[str, str]) -> None:
        super().configure_host(host, external_ids)
        self._settings.setdefault(host, {}).update(external_ids)

    def host_setting(self, host: str, key: str) -> str:
        return self._settings.get(host, {}).get(key, "")

    def cable(self, name: str, *settings: str) -> Link:
        if not self.has(name):
            self.check_host(name)
        return change(Link(World(), name), settings)

    def _nothing(self, *arguments: object, **keywords: object) -> None:
        """Does nothing, because this step needs no command line."""

    lan = wait = _stop_host = _start_host = _check_movable = _hand_over = share_databases = _nothing
