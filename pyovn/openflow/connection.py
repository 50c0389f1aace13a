"""The state machine of an OpenFlow session over a byte stream: version negotiation, framing, inactivity probes,
reconnection.
"""

from __future__ import annotations

import logging

from pyovn.core.coverage import counter
from pyovn.core.machine import NEVER, Close, Closed, Open, Opened, Slow
from pyovn.core.value import replace
from pyovn.openflow.channel import Channel, LocalChannel, channel_pair
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.flow_runs import BUNDLE_ADD_TYPE, FlowRun, read_run
from pyovn.openflow.match import normalized
from pyovn.openflow.message_registry import decode, encode, encode_parts
from pyovn.openflow.messages.errors import Error
from pyovn.openflow.messages.flow_mods import FlowCommand, FlowFlag, FlowMod
from pyovn.openflow.messages.flow_parts import ALL_TABLES
from pyovn.openflow.messages.packets import PACKET_IN_FORMS, SetPacketInFormat
from pyovn.openflow.messages.session import EchoReply, EchoRequest, FlowAge, FlowModTableId, Hello, SetFlowFormat
from pyovn.openflow.text.message_text import format_bytes
from pyovn.openflow.versions import OF10, OF11, OF12, OF14, VERSIONS
from pyovn.ovsdb.protocol.reconnect import Action, Reconnect, State

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from pyovn.openflow.message_registry import Message

__all__ = ["Channel", "Connection", "LocalChannel", "channel_pair"]

log = logging.getLogger("rconn")
traffic_log = logging.getLogger("vconn")

SENT = counter("rconn_sent", "rconn_queued", "vconn_sent")
HELLOS = counter("vconn_sent")
RECEIVED = counter("vconn_received")
OPENED = counter("vconn_open")

HELLO_S = 5.0
READ_SIZE = 16 * 1024
"""The most bytes to read at once: few enough that the flows in them are decoded in a few milliseconds."""

_ERROR, _LAST_OF_ANY_VERSION = 1, 3
"""Message types. Hello, error and echo messages are accepted in any version."""
HEADER_SIZE = 8
QUOTED = 1024
"""The number of bytes of a request that an error quotes."""
_REMEMBERED = 256
"""The minimum number of recent requests that are kept for quoting in error replies. Requests that `channel.take` has
not yet returned are always kept.
"""

_MANY = 1024
"""The number of outgoing messages that are concatenated into one buffer."""

_PLAIN_FLOWS = "OFPT_FLOW_REMOVED"


class Connection:
    """The state machine of the OpenFlow session on one byte stream.

    The application sends and receives messages through `channel`. The event loop passes bytes, `Opened` and `Closed` to
    `receive`, and carries out the results of `take`: bytes to write, `Open` and `Close`.
    """

    def __init__(self, life: Reconnect, versions: Sequence[int] = VERSIONS) -> None:
        self.channel = StreamChannel(self)
        self.version = 0
        """The negotiated OpenFlow version, or 0 until the handshake is complete."""
        self.peer = ""
        self._reconnect = life
        self._now = 0.0
        self._is_logged = False
        self._versions = tuple(versions)
        self._effects: list[bytes | Open | Close] = []
        self._loose = 0
        """The number of messages queued since the last `_join`."""
        self._buffer = bytearray()
        self._reads_runs = False
        self._listening = False
        """False after this end has closed the session: later input is ignored."""
        self._hello_by = NEVER
        """The deadline for the peer's Hello in a session that this end opened, or `NEVER` if no Hello is awaited."""
        self.tap: Callable[[bytes], object] | None = None
        """A callback that is passed every message sent or received after the handshake."""
        self._forms = {PACKET_IN_FORMS[0], _PLAIN_FLOWS}
        """The names of the `WireForm`s that the peer has requested for packet-in and flow-removed messages."""
        self._names_tables = False
        """Whether the peer has enabled Nicira's extension that adds a table id to OpenFlow 1.0 flow_mods."""
        self._recent: dict[int, bytes] = {}
        self._earlier: dict[int, bytes] = {}

    @staticmethod
    def accepted(versions: Sequence[int] = VERSIONS) -> Connection:
        """Create the connection for a stream that the peer opened. It does not reconnect."""
        return Connection(Reconnect((), 0.0), versions)

    @staticmethod
    def dialling(target: str, probe_interval_s: float = 5.0, versions: Sequence[int] = VERSIONS) -> Connection:
        """Create a connection that this end opens, and reopens whenever it ends.

        A probe interval of 0 s disables inactivity probes.
        """
        return Connection(Reconnect((target,), probe_interval_s), versions)

    def set_remotes(self, remotes: Sequence[str]) -> None:
        """Replace the list of remotes, and close the current session if there were remotes before.

        Does nothing if the list is unchanged.
        """
        life = self._reconnect
        if tuple(remotes) != tuple(life.remotes):
            self._reconnect = Reconnect(tuple(remotes), life.probe_interval_s, life.min_backoff_s, life.max_backoff_s)
            if life.remotes:
                self._disconnect("other remotes")

    def probe_every(self, setting: str) -> None:
        self._reconnect.probe_every(setting)

    def read_runs(self) -> None:
        """Deliver a bundle's consecutive additions or deletions of flows as one `FlowRun`.

        Only the switch expects that.
        """
        self._reads_runs = True

    def release(self) -> None:
        """End the session for good, after its stream was closed.

        The channel then no longer refers to this connection, so both can be freed without the garbage collector, which
        never examines frozen objects.
        """
        self._close(self._now)
        self.channel.release()

    # The `Machine` interface.

    def receive(self, port: object, data: object, now: float) -> None:
        self._now, self._is_logged = now, traffic_log.isEnabledFor(logging.DEBUG)
        match data:
            case Opened(peer):
                self.peer = peer
                self._open(now)
            case Closed():
                self._close(now)
            case bytes() if self._listening:
                self._reconnect.activity(now)
                self._buffer += data
                self._read()

    def tick(self, now: float) -> None:
        self._now, self._is_logged = now, traffic_log.isEnabledFor(logging.DEBUG)
        if now >= self._hello_by:
            self._disconnect("no Hello")
            return
        match self._reconnect.run(now):
            case Action.CONNECT:
                if not self._reconnect.failures:
                    log.info("%s: connecting...", self._reconnect.remote)
                self._effects.append(Open(self._reconnect.remote))
            case Action.PROBE:
                if self.version:
                    log.debug(
                        "%s: idle %d seconds, sending inactivity probe",
                        self._reconnect.remote,
                        self._reconnect.probe_interval_s,
                    )
                    self.send_message(EchoRequest(), 0)
            case Action.DISCONNECT:
                self._disconnect("no answer")

    def due(self) -> float:
        return min(self._reconnect.due(), self._hello_by) if self._reconnect.remotes else NEVER

    def take(self) -> list[bytes | Open | Close]:
        effects, self._effects, self._loose = self._effects, [], 0
        return effects

    def _join(self) -> None:
        """Concatenate the latest queued messages into one buffer.

        This keeps the queue short when hundreds of thousands of flows are sent at once.
        """
        messages = [effect for effect in self._effects[-self._loose :] if isinstance(effect, bytes)]
        if len(messages) == self._loose:
            self._effects[-self._loose :] = [b"".join(messages)]
        self._loose = 0

    # Sending, receiving and the handshake.

    def send_message(self, message: Message, xid: int) -> None:
        """Send a message, split into parts if necessary. OpenFlowError if the version cannot express it."""
        if isinstance(message, Error) and not message.data:
            message = replace(message, data=self._recent.get(xid) or self._earlier.get(xid, b""))
        parts = encode_parts(message, self.version, xid, self._forms)
        self._effects += parts
        SENT.count += len(parts)
        if self.tap or self._is_logged:
            for part in parts:
                self._show("sent (Success)", part)
        self._loose += 1
        if self._loose >= _MANY:
            self._join()

    def send_messages(self, messages: Sequence[Message], xids: Sequence[int]) -> None:
        """Send messages of one part each, as one buffer. If any cannot be encoded, none is sent."""
        version = self.version
        forms = self._forms
        parts = [encode(message, version, xid, forms) for message, xid in zip(messages, xids)]
        self._effects.append(b"".join(parts))
        self._loose = 0
        SENT.count += len(parts)
        if self.tap or self._is_logged:
            for part in parts:
                self._show("sent (Success)", part)

    def _open(self, now: float) -> None:
        self._reconnect.opened(now)
        OPENED.count += 1
        if self._reconnect.remotes:
            log.info("%s: connected", self._reconnect.remote)
            self._hello_by = now + HELLO_S
        self._listening = True
        self.version = 0
        self._forms = {PACKET_IN_FORMS[0], _PLAIN_FLOWS}
        self._names_tables = False
        self._buffer.clear()
        hello = encode(Hello(self._versions), max(self._versions), 1)
        self._effects.append(hello)
        HELLOS.count += 1
        self._show("sent (Success)", hello)

    def _show(self, what: str, data: bytes) -> None:
        """Pass a message to the `tap` callback and to the debug log."""
        if self.tap and self.version:
            self.tap(data)
        if self._is_logged:
            traffic_log.debug("%s: %s: %s", self.peer, what, format_bytes(data).rstrip("\n"))

    def _close(self, now: float) -> None:
        self._listening = False
        self._hello_by = NEVER
        if self._reconnect.remotes and self._reconnect.state is not State.BACKOFF:
            self._reconnect.closed(now)
        self.version = 0
        self.channel.connected = False
        self._recent = {}
        self._earlier = {}

    def _disconnect(self, reason: str) -> None:
        """Close the stream. No `Closed` event follows a local close, so the reconnection backoff starts here."""
        self._close(self._now)
        self._buffer.clear()
        self._effects.append(Close(reason))

    def _read(self) -> None:
        """Process the complete messages in the receive buffer, and keep any incomplete rest."""
        buffer = self._buffer
        at = 0
        data = b""
        while len(buffer) - at >= HEADER_SIZE:
            size = buffer[at + 2] << 8 | buffer[at + 3]
            if size < HEADER_SIZE:
                self._disconnect(f"message length {size} is shorter than the OpenFlow header")
                return
            if len(buffer) - at < size:
                break
            if buffer[at + 1] == BUNDLE_ADD_TYPE and self._reads_runs and self.version >= OF14:
                data = data or bytes(buffer)
                found = read_run(data, at, self.version)
                if found is not None:
                    run, frames = found
                    self._deliver_run(run, frames)
                    at += sum(map(len, frames))
                    continue
            self._process(bytes(buffer[at : at + size]))
            if not self._listening:
                return
            at += size
        del buffer[:at]

    def _process(self, data: bytes) -> None:
        """Decode and deliver one message.

        An invalid message ends the session during the handshake, and gets an error reply afterwards.
        """
        xid = int.from_bytes(data[4:8], "big")
        RECEIVED.count += 1
        self._show("received", data)
        try:
            if self.version and data[0] != self.version and data[1] > _LAST_OF_ANY_VERSION:
                raise OpenFlowError(
                    Fault.OFPBRC_BAD_VERSION,
                    f"message has version {data[0]}, but the session uses version {self.version}",
                )
            message = decode(data)[2]
        except OpenFlowError as problem:
            if not self.version:
                self._disconnect(str(problem))
            elif data[1] != _ERROR:
                self.channel.skipped += 1
                reply = encode(
                    Error.of(problem.fault, data[:QUOTED]), data[0] if data[0] in VERSIONS else self.version, xid
                )
                self._effects.append(reply)
                self._show("sent (Success)", reply)
            return
        if self.version:
            self._deliver(xid, message, data)
        else:
            self._negotiate(message)

    def _negotiate(self, message: Message) -> None:
        """Negotiate the highest version that both ends support (OpenFlow 1.5.1, 6.3.1)."""
        theirs = message.versions if isinstance(message, Hello) else ()
        common = set(theirs) & set(self._versions)
        if common:
            self.version = max(common)
            self._hello_by = NEVER
            agreed = (self.peer, self.version, _listed(self._versions), _listed(theirs))
            traffic_log.debug("%s: negotiated OpenFlow version %#04x (we support %s, peer supports %s)", *agreed)
            self.channel.begin()
            return
        text = f"version negotiation failed, we support versions {', '.join(map(str, self._versions))}".encode()
        kind, code, _ = Fault.OFPHFC_INCOMPATIBLE.value
        self._effects.append(encode(Error(kind, code, text), max(self._versions), 0))
        self._disconnect("version negotiation failed")

    def _deliver(self, xid: int, message: Message, data: bytes) -> None:
        match message:
            case EchoRequest(payload):
                self.send_message(EchoReply(payload), xid)
            case EchoReply() | Hello() | FlowAge():
                pass
            case SetPacketInFormat(form):
                self._forms = self._forms.difference(PACKET_IN_FORMS) | {PACKET_IN_FORMS[form]}
            case SetFlowFormat(number) if number in (0, 2):
                self._forms = self._forms - {_PLAIN_FLOWS} if number else self._forms | {_PLAIN_FLOWS}
            case SetFlowFormat():
                self.send_message(Error.of(Fault.OFPBRC_EPERM, data), xid)
            case FlowModTableId(enabled):
                self._names_tables = enabled
            case _:
                self._forget_old_requests()
                self._recent[xid] = data[:QUOTED]
                if isinstance(message, FlowMod) and self.version < OF12:
                    message = self._with_implied_defaults(message)
                self.channel.inbox.append((xid, message))

    def _deliver_run(self, run: FlowRun, frames: list[bytes]) -> None:
        RECEIVED.count += len(frames)
        if self._is_logged:
            for frame in frames:
                self._show("received", frame)
        elif self.tap:
            # The tap gets the messages of a run in one piece.
            self.tap(b"".join(frames))
        self._forget_old_requests()
        for (xid, _), frame in zip(run.flows, frames):
            self._recent[xid] = frame[:QUOTED]
        first_xid = run.flows[0][0]
        self.channel.inbox.append((first_xid, run))

    def _forget_old_requests(self) -> None:
        if len(self._recent) >= _REMEMBERED and not self.channel.inbox:
            self._recent, self._earlier = {}, self._recent

    def _with_implied_defaults(self, message: FlowMod) -> FlowMod:
        """Fill in the table and flags that OpenFlow 1.0 or 1.1 implies for a flow_mod, and normalize its match."""
        table = message.table if self._names_tables or self.version == OF11 else ALL_TABLES
        if message.command is not FlowCommand.ADD:
            return replace(message, match=normalized(message.match), table=table)
        table = 0 if table == ALL_TABLES and self.version == OF10 else table
        return replace(
            message, match=normalized(message.match), table=table, flags=message.flags | FlowFlag.RESET_COUNTS
        )


class SnoopConnection(Connection):
    """The session of `ovs-ofctl snoop`: the peer receives copies of other sessions' messages.

    Copies are dropped while it reads too slowly.
    """

    def __init__(self) -> None:
        super().__init__(Reconnect((), 0.0))
        self._is_slow = False

    def copy(self, data: bytes) -> None:
        """Send a copy of a message of any version to the peer."""
        if self._listening and not self._is_slow:
            self._effects.append(data)

    def receive(self, port: object, data: object, now: float) -> None:
        match data:
            case Slow(is_slow):
                self._is_slow = is_slow
        super().receive(port, data, now)
        self.channel.take()

    def due(self) -> float:
        return 0.0 if self._effects else NEVER


class StreamChannel:
    """The `Channel` that a `Connection` offers to its user."""

    def __init__(self, connection: Connection) -> None:
        self.connected = False
        self.skipped = 0
        self.epoch = 0
        self.version = 0
        self.inbox: list[tuple[int, Message]] = []
        self._connection: Connection | None = connection
        self._next_xid = 1

    def send(self, message: Message, xid: int | None = None) -> int:
        if xid is None:
            self._next_xid = xid = self._next_xid % 0xFFFFFFFF + 1
        if self.connected and self._connection is not None:
            self._connection.send_message(message, xid)
        return xid

    def send_all(self, messages: Sequence[Message]) -> range:
        """Like `send` for many messages; see `Connection.send_messages`. Returns their transaction ids."""
        last = self._next_xid if self._next_xid + len(messages) <= 0xFFFFFFFF else 0
        self._next_xid = last + len(messages)
        xids = range(last + 1, self._next_xid + 1)
        if self.connected and self._connection is not None:
            self._connection.send_messages(messages, xids)
        return xids

    def take(self) -> list[tuple[int, Message]]:
        messages, self.inbox = self.inbox, []
        return messages

    def begin(self) -> None:
        """Start a new session: messages of the old one that were not taken are dropped."""
        assert self._connection is not None
        self.connected = True
        self.epoch += 1
        self.version = self._connection.version
        self.inbox = []

    def release(self) -> None:
        self._connection = None


def _listed(versions: Sequence[int]) -> str:
    if len(versions) > 1 and len(versions) == max(versions):
        return f"version {max(versions):#04x} and earlier"
    noun = "versions" if len(versions) > 1 else "version"
    numbers = ", ".join(f"{version:#04x}" for version in versions)
    return f"{noun} {numbers}"
