"""The fields of a packet during translation, with a record of the bits that were read and written.

There are two implementations with equal results: `list_fields.py` for Python, and `words/fields.py` for compiled code.
A *slot* (`at`) is the index of a field in `PacketFields`.
"""

from __future__ import annotations

from abc import abstractmethod
from typing import Any

from pyovn.packet.flow import PacketFields
from pyovn.vswitch.datapath.megaflow import UNKNOWN
from pyovn.vswitch.model.bits import Terms, is_pipeline
from pyovn.vswitch.model.classifier import Partition
from pyovn.vswitch.model.frozen_state import is_header, is_tunnel
from pyovn.vswitch.model.rule import Rule
from pyovn.vswitch.xlate.loads import Loads


class Fields:
    """A packet's fields.

    The *known* bits are the same for all packets of the megaflow, so reading them does not narrow it.
    """

    def __init__(self) -> None:
        self.pending: dict[int, int] = {}
        """The written header bits, keyed by slot, for which there is no `SetFields` action yet."""
        self.tunnel: dict[int, int] = {}
        """The written bits of tunnel fields, keyed by slot."""
        self.writes: list[int] = []
        """The value of `Megaflow.writes`."""

    @abstractmethod
    def __getitem__(self, at: int) -> int:
        """The value of a field. The caller must `consult` the bits on which the result depends."""

    @abstractmethod
    def __setitem__(self, at: int, value: int) -> None:
        """Change a field without any record."""

    @abstractmethod
    def consult(self, at: int, mask: int) -> None:
        """Record that translation has read these bits, so that the megaflow matches them."""

    @abstractmethod
    def set_known(self, at: int, value: int, mask: int) -> None:
        """Set the bits of a field under `mask`, and make them known."""

    @abstractmethod
    def load(self, loads: Loads) -> None:
        """Load constants into registers."""

    @abstractmethod
    def search(self, partition: Partition) -> Rule | None:
        """The matching flow with the highest priority. The bits that decide this are consulted."""

    @abstractmethod
    def clear(self, first: int, end: int) -> None:
        """Set the fields from slot `first` to before slot `end` to a known 0."""

    @abstractmethod
    def span(self, first: int, end: int) -> PacketFields:
        """The values of the fields from slot `first` to before slot `end`."""

    @abstractmethod
    def save(self) -> Any:
        """A copy of the values and the known bits, for `restore`."""

    @abstractmethod
    def restore(self, saved: Any) -> None:
        """Return to the values and the known bits that `save` has copied."""

    @abstractmethod
    def mask(self) -> Terms:
        """The bits that were read."""

    def store(self, at: int, value: int, mask: int) -> None:
        """Set the bits of a field under `mask` to a constant.

        Written header bits also count as read, so that the megaflow knows their old values.
        """
        if is_header(at):
            self.consult(at, mask)
        self.set_known(at, value, mask)
        self.writes.append(at)
        self.writes.append(self[at])
        if is_tunnel(at):
            self.tunnel[at] = self.tunnel.get(at, 0) | mask
        elif not is_pipeline(at):
            self.pending[at] = self.pending.get(at, 0) | mask

    def assume(self, at: int, value: int) -> None:
        """Give a field a value that needs no `SetFields` action, such as the result of pushing a header."""
        self.set_known(at, value, -1)
        self.writes.append(at)
        self.writes.append(UNKNOWN)
