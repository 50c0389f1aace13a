"""A file in the run directory that says what this switch has put into the kernel.

The kernel's datapath outlasts the process, and does not say who configured it. With the file, the next process can undo
what was deleted from the database while the switch was stopped: a zone's limit, or the last bridge. Limits that were
set with ovs-appctl are not recorded, so they stay. A reboot empties both the run directory and the kernel.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping
from pathlib import Path

import msgspec

from pyovn.runtime.io.whole_files import write_whole
from pyovn.vswitch.datapath.interface import Connections

log = logging.getLogger("bridge")


class _Content(msgspec.Struct, frozen=True):
    uses_module: bool = False
    limited_zones: frozenset[int | None] = frozenset()
    """The conntrack zones whose limits come from the database. None stands for the default limit."""


class KernelRecord:
    def __init__(self, rundir: str) -> None:
        self._file = Path(rundir, ".ovs-vswitchd.kernel")
        self._content: _Content | None = None
        self._limits: Mapping[int | None, int] | None = None

    @property
    def uses_module(self) -> bool:
        """Whether this process or an earlier one has left a datapath in the kernel module."""
        return self._read().uses_module

    def follow(self, connections: Connections, limits: Mapping[int | None, int], *, uses_module: bool) -> None:
        """Record the database's `limits`, and remove from `connections` the recorded ones that it no longer has."""
        if limits is self._limits:
            return
        self._limits = limits
        for zone in self._read().limited_zones - limits.keys():
            connections.set_limit(zone, None)
        self._write(_Content(uses_module, frozenset(limits)))

    def clear(self) -> None:
        """Record that the kernel's datapath was deleted."""
        self._write(_Content())

    def _read(self) -> _Content:
        if self._content is None:
            try:
                self._content = msgspec.json.decode(self._file.read_bytes(), type=_Content)
            except OSError, msgspec.DecodeError:
                self._content = _Content()
        return self._content

    def _write(self, content: _Content) -> None:
        if content == self._read():
            return
        self._content = content
        try:
            write_whole(self._file, msgspec.json.encode(content).decode(), is_private=False)
        except OSError as error:
            log.warning("cannot write %s (%s)", self._file, error.strerror)
