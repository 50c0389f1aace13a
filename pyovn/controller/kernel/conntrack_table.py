"""Linux's connection table, which the kernel module uses with either switch, as a `Table` for copying."""

from __future__ import annotations

import errno
from collections.abc import Callable, Collection, Generator, Iterable, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path

from pyovn.controller.copying.table import DEFAULT_TIMEOUTS_S, Polled, Result, Scanned, Write
from pyovn.controller.kernel import conntrack_messages as messages
from pyovn.controller.kernel.conntrack_events import NETLINK_NETFILTER, EventSocket
from pyovn.packet.connection_record import ZONE, Change, Events, Found, Progress, protocol_of, reply_key_of
from pyovn.packet.flow import TCP, UDP
from pyovn.runtime.linux.genetlink import Channel
from pyovn.runtime.linux.netlink import CREATE, EXCLUSIVE

ENTRIES_A_TURN = 500
SETTINGS = Path("/proc/sys/net/netfilter")
_TIMEOUT_SETTINGS = {TCP: "nf_conntrack_tcp_timeout_established", UDP: "nf_conntrack_udp_timeout_stream"}
_ABSENT_CONNECTION = bytes(36) + bytes((17, 4, 0, 0))


def _setting(name: str, default: int) -> int:
    try:
        return int((SETTINGS / name).read_bytes())
    except OSError, ValueError:
        return default


class KernelTable:
    """The kernel carries out each request at once, so the next `turn` has its result."""

    cost_s = 30e-6
    needs_second_renewal = True

    def __init__(self) -> None:
        self.obstacle = ""
        self._decoder = messages.Decoder()
        self._dump: Generator[bytes] | None = None
        self._result: Result | None = None
        self._channel: Channel | None = None
        self._events: EventSocket | None = None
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

    def turn(self) -> Result:
        result, self._result = self._result, None
        return result or Result()

    def poll(self) -> None:
        assert self._channel is not None
        try:
            usage = messages.usage_in(self._channel.request(messages.GET_USAGE, 0, messages.USAGE_REQUEST))
            events, has_more = self._read_events()
        except OSError as error:
            self._fail(error)
            return
        self._result = Result(polled=Polled(events, has_more, usage))

    def _read_events(self) -> tuple[Events, bool]:
        if _setting("nf_conntrack_events", default=0):
            if self._events is not None:
                return self._events.read(ENTRIES_A_TURN)
            with suppress(PermissionError):
                self._events = EventSocket()
        return Events(are_lost=True), False

    def look_up(self, keys: Sequence[bytes]) -> None:
        self._result = Result(found=list(self._entries(keys, self._decoder.open_entry).values()))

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
        for found in map(self._decoder.open_entry, bodies):
            if found and found.progress is Progress.LASTING and int.from_bytes(found.record[ZONE]) in zones:
                records.append(found.record)
        self._result = Result(scanned=Scanned(records, len(bodies), is_last))

    def write(self, write: Write) -> None:
        refused = []
        if write.change is Change.REMOVE:
            self._remove(self._lasting(write.records))
        elif write.change is Change.RENEW:
            self._renew(self._lasting(write.records), write.timeout_s)
        else:
            refused = self._add(write)
        self._result = Result(refused)

    def _add(self, write: Write) -> list[bytes]:
        """Returns the refused records."""
        records = self._create(write.records, write.timeout_s)
        in_the_way = self._entries(records, self._decoder.entry)
        present: list[bytes] = []
        contested: list[bytes] = []
        for number, record in enumerate(records):
            found = in_the_way.get(number)
            is_present = found is not None and found.record == record and not found.gives_way(write.change, record)
            (present if is_present else contested).append(record)
        if write.change is Change.ADD:
            self._renew(present, write.timeout_s)

        for keys in (contested, list(map(reply_key_of, contested))):
            rivals = self._entries(keys, self._decoder.entry).items()
            self._remove(rival.record for number, rival in rivals if rival.gives_way(write.change, contested[number]))
        return self._create(contested, write.timeout_s)

    def _create(self, records: Sequence[bytes], timeout_s: int) -> list[bytes]:
        """Returns the records that the kernel has refused."""
        assert self._channel is not None
        creations = [(messages.NEW, CREATE | EXCLUSIVE, messages.creation(each, timeout_s)) for each in records]
        return [records[number] for number in sorted(self._channel.send(creations))]

    def _renew(self, records: Sequence[bytes], timeout_s: int) -> None:
        assert self._channel is not None
        seconds = {}
        for protocol, name in _TIMEOUT_SETTINGS.items():
            seconds[protocol] = timeout_s or _setting(name, DEFAULT_TIMEOUTS_S[protocol])
        self._channel.send([(messages.NEW, 0, messages.renewal(each, seconds[protocol_of(each)])) for each in records])

    def _remove(self, records: Iterable[bytes]) -> None:
        assert self._channel is not None
        self._channel.send([(messages.DELETE, 0, messages.identity(each)) for each in records])

    def _lasting(self, records: Sequence[bytes]) -> list[bytes]:
        """The records that the table has unchanged. Any other entry with one of their tuples must not be touched."""
        entries = self._entries(records, self._decoder.open_entry).items()
        return [found.record for number, found in entries if found == Found(records[number], Progress.LASTING)]

    def _entries(self, keys: Sequence[bytes], decode: Callable[[bytes], Found | None]) -> dict[int, Found]:
        """The entries that have these keys, by the key's index."""
        assert self._channel is not None
        replies = self._channel.send([(messages.GET, 0, messages.identity(key)) for key in keys])
        entries = {}
        for number, body in replies.items():
            if isinstance(body, bytes) and (found := decode(body)):
                entries[number] = found
        return entries

    def close(self) -> None:
        if self._dump is not None:
            self._dump.close()
        if self._events is not None:
            self._events.close()
        if self._channel is not None:
            self._channel.close()
