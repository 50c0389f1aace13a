"""Linux's connection table, which the kernel module uses with either switch, as a `Table` for copying."""

from __future__ import annotations

import errno
from collections.abc import Collection, Generator, Sequence
from itertools import islice

from pyovn.controller.copying.table import Scanned, Write
from pyovn.controller.kernel import conntrack_messages as messages
from pyovn.packet.connection_record import ZONE, Change
from pyovn.runtime.linux.genetlink import Channel
from pyovn.runtime.linux.netlink import CREATE, EXCLUSIVE

NETLINK_NETFILTER = 12
ENTRIES_A_TURN = 500
_ABSENT_CONNECTION = bytes(36) + bytes((17, 4, 0, 0)) + bytes(60)


class KernelTable:
    """The kernel carries out each request at once, so the next `turn` has its result."""

    cost_s = 30e-6

    def __init__(self) -> None:
        self.obstacle = ""
        self._decoder = messages.Decoder()
        self._dump: Generator[bytes] | None = None
        self._result: tuple[list[bytes], Scanned | None] | None = None
        self._channel: Channel | None = None
        try:
            self._channel = Channel(NETLINK_NETFILTER)
            self._channel.request(messages.GET, 0, messages.identity(_ABSENT_CONNECTION))
        except OSError as error:
            if error.errno != errno.ENOENT:
                self._fail(error)

    def _fail(self, error: OSError) -> None:
        need = "CAP_NET_ADMIN" if error.errno == errno.EPERM else "the module nf_conntrack_netlink"
        self.obstacle = f"the kernel's connections are out of reach ({error.strerror}); ovn-controller needs {need}"

    @property
    def is_busy(self) -> bool:
        return self._result is not None

    @property
    def has_work(self) -> bool:
        return self._result is not None

    def turn(self) -> tuple[list[bytes], Scanned | None]:
        result, self._result = self._result, None
        return result or ([], None)

    def scan(self, zones: Collection[int]) -> None:
        assert self._channel is not None
        if self._dump is None:
            self._dump = self._channel.dump(messages.GET, messages.dump_request())
        try:
            bodies = list(islice(self._dump, ENTRIES_A_TURN))
        except OSError as error:
            self._fail(error)
            return
        is_last = len(bodies) < ENTRIES_A_TURN
        if is_last:
            self._dump = None

        records = []
        for body in bodies:
            record = self._decoder.lasting(body)
            if record is not None and int.from_bytes(record[ZONE]) in zones:
                records.append(record)
        self._result = [], Scanned(records, len(bodies), is_last)

    def write(self, write: Write) -> None:
        assert self._channel is not None
        records = write.records
        if write.change is Change.ADD:
            creations = [
                (messages.NEW, CREATE | EXCLUSIVE, messages.creation(each, write.timeout_s)) for each in records
            ]
            failures = self._channel.send(creations)
            records = [records[number] for number in sorted(failures)]

        existing = self._existing(records)
        if write.change is Change.REMOVE:
            self._channel.send([(messages.DELETE, 0, messages.identity(each)) for each in existing])
        else:
            self._channel.send([(messages.NEW, 0, messages.renewal(each, write.timeout_s)) for each in existing])
        refused = sorted(set(records).difference(existing)) if write.change is Change.ADD else []
        self._result = refused, None

    def _existing(self, records: Sequence[bytes]) -> list[bytes]:
        """The records that the table has unchanged. Any other entry with one of their tuples must not be touched."""
        assert self._channel is not None
        replies = self._channel.send([(messages.GET, 0, messages.identity(record)) for record in records])
        found = []
        for number, body in replies.items():
            if isinstance(body, bytes) and self._decoder.lasting(body) == records[number]:
                found.append(records[number])
        return found

    def close(self) -> None:
        if self._dump is not None:
            self._dump.close()
        if self._channel is not None:
            self._channel.close()
