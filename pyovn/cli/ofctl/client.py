"""An OpenFlow client for command lines: one request at a time, over anything that behaves like a blocking socket."""

from __future__ import annotations

from pyovn.cli.client import Unreachable
from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.message_registry import HEAD, decode, encode, encode_parts, find_form, multipart_request_type
from pyovn.openflow.messages.session import BarrierRequest, Hello
from pyovn.openflow.versions import OF15, VERSION_NAMES
from pyovn.openflow.wire.layout import ONES32, ONES64

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from typing import Protocol

    from pyovn.openflow.message_registry import Message
    from pyovn.openflow.messages.flow_stats import FlowStats

    class ByteStream(Protocol):
        """The methods of a socket that the client uses; they may raise OSError."""

        def sendall(self, data: bytes, /) -> object:
            """Send all of the bytes."""

        def recv(self, size: int, /) -> bytes:
            """Wait for bytes. The result is empty at the end of the stream."""

        def close(self) -> None:
            """Close the connection."""


ERROR_TYPE = 1
ECHO_REQUEST_TYPE = 2
_CHUNK = 1 << 18
_BATCH = 1 << 15
"""After sending this many bytes, the client waits for a barrier reply, so that neither end blocks on unread error
messages.
"""


class Refusal(Exception):
    """The switch has answered with this error message."""

    def __init__(self, data: bytes) -> None:
        super().__init__(getattr(decode(data)[2], "name", ""))
        self.data = data


class NoCommonVersion(Unreachable):
    """Version negotiation failed; `offered` has the switch's OpenFlow versions."""

    def __init__(self, remote: str, ours: Sequence[int], offered: Sequence[int]) -> None:
        we, peer = (", ".join(VERSION_NAMES.get(version, hex(version)) for version in each) for each in (ours, offered))
        super().__init__(remote, f"version negotiation failed (we support {we}, peer supports {peer})")
        self.offered = offered


class OpenFlowClient:
    """An OpenFlow session with a switch. Methods raise `Unreachable` if it cannot be opened or has ended. `tap` is
    called with the direction and bytes of each message.
    """

    def __init__(
        self,
        stream: ByteStream,
        remote: str,
        versions: Sequence[int] = (OF15,),
        *,
        xids: Iterator[int] | None = None,
        tap: Callable[[str, bytes], object] | None = None,
    ) -> None:
        self.stream = stream
        self.remote = remote
        self.version = max(versions)
        self.prefer: tuple[str, ...] = ()
        """The names of the preferred message encodings."""
        self._xids = xids or iter(range(1, ONES32))
        self._tap = tap
        self._bytes = bytearray()
        self.unasked: list[bytes] = []
        """Unsolicited messages that arrived while the client waited for a reply."""
        self.send(self.encode(Hello(tuple(versions))))
        offered = self.decode(self._next(), Hello).versions
        self.version = max(set(versions) & set(offered), default=0)
        if not self.version:
            self.close()
            raise NoCommonVersion(remote, versions, offered)

    def encode(self, message: Message) -> bytes:
        """The bytes of a message with a new transaction id."""
        return encode(message, self.version, next(self._xids), self.prefer)

    def decode[Reply](self, data: bytes, kind: type[Reply]) -> Reply:
        """Decode a reply that must be of this type. Raises `Refusal` for an error message."""
        try:
            if data[1] == ERROR_TYPE:
                raise Refusal(data)
            message = decode(data)[2]
        except OpenFlowError as problem:
            raise Unreachable(self.remote, f"received bad reply ({problem})") from None
        if not isinstance(message, kind):
            raise Unreachable(self.remote, f"received bad reply ({find_form(data)[0].name})")
        return message

    def replies(self, request: Message) -> Iterator[bytes]:
        """Send a request; yields the parts of its reply as they come, or an error."""
        parts = encode_parts(request, self.version, next(self._xids), self.prefer)
        self.send(*parts)
        more = True
        while more:
            data = self._until(parts[0])
            more = data[1] == multipart_request_type(self.version) + 1 and data[11:12] == b"\1"
            yield data

    def ask[Reply](self, request: Message, reply: type[Reply]) -> list[Reply]:
        """Send a request; returns all parts of the reply. Raises `Refusal` for an error."""
        return [self.decode(data, reply) for data in self.replies(request)]

    def errors_for(self, messages: Sequence[bytes]) -> list[bytes]:
        """Send messages in batches and wait until they are processed; returns the errors of the first batch that has
        any.
        """
        start = size = 0
        for end, data in enumerate(messages, 1):
            size += len(data)
            if size >= _BATCH or end == len(messages):
                barrier = self.encode(BarrierRequest())
                self.send(*messages[start:end], barrier)
                self._until(barrier)
                if errors := self.take_errors():
                    return errors
                start = end
                size = 0
        return []

    def take_errors(self) -> list[bytes]:
        """Remove and return the errors among the unsolicited messages."""
        errors = [data for data in self.unasked if data[1] == ERROR_TYPE]
        self.unasked = [data for data in self.unasked if data[1] != ERROR_TYPE]
        return errors

    def send_checked(self, *messages: Message) -> None:
        """Send messages and wait until they are processed; nothing is sent if one cannot be encoded. Raises `Refusal`
        for the first error.
        """
        if errors := self.errors_for([self.encode(message) for message in messages]):
            raise Refusal(errors[0])

    def flows(self, cookie: int) -> list[FlowStats]:
        """The flows with this cookie."""
        from pyovn.openflow.messages.flow_stats import FlowStatsReply, FlowStatsRequest

        try:
            replies = self.ask(FlowStatsRequest(cookie=cookie, cookie_mask=ONES64), FlowStatsReply)
        except Refusal as error:
            raise Unreachable(self.remote, str(error)) from None
        return [flow for reply in replies for flow in reply.flows]

    def close(self) -> None:
        self.stream.close()

    def send(self, *messages: bytes) -> None:
        """Send encoded messages."""
        try:
            self.stream.sendall(b"".join(messages))
        except OSError as error:
            raise Unreachable(self.remote, error.strerror or str(error)) from None
        if self._tap:
            for data in messages:
                self._tap("sent (Success)", data)

    def answer_echo(self, data: bytes) -> None:
        self.send(bytes([data[0], ECHO_REQUEST_TYPE + 1]) + data[2:])

    def receive(self) -> None:
        """Wait for more bytes."""
        try:
            data = self.stream.recv(_CHUNK)
        except OSError as error:
            raise Unreachable(self.remote, error.strerror or str(error)) from None
        if not data:
            raise Unreachable(self.remote, "End of file")
        self._bytes += data

    def take(self) -> bytes:
        """Remove and return the next message from the buffer; empty if it is not yet complete."""
        size = int.from_bytes(self._bytes[2:4])
        if len(self._bytes) < max(size, HEAD.size):
            return b""
        if size < HEAD.size:
            raise Unreachable(self.remote, f"bad message length: {size} bytes is shorter than an OpenFlow header")
        data = bytes(self._bytes[:size])
        del self._bytes[:size]
        if self._tap:
            self._tap("received", data)
        return data

    def _next(self) -> bytes:
        while not (data := self.take()):
            self.receive()
        return data

    def _until(self, request: bytes) -> bytes:
        """The next message with the transaction id of a request."""
        while True:
            data = self._next()
            if data[1] == ECHO_REQUEST_TYPE:
                self.answer_echo(data)
            elif data[4:8] == request[4:8]:
                return data
            else:
                self.unasked.append(data)
