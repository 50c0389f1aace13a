"""Management commands of a daemon: JSON-RPC on a socket in the run directory, one command at a time (ovs-appctl(8))."""

from __future__ import annotations

import json
import logging
import os
from collections.abc import Iterator, Sequence
from itertools import chain, islice

from pyovn.core.coverage import counter
from pyovn.core.machine import NEVER, Close, Closed, Opened
from pyovn.core.management import CommandError, Commands, Later, Structured
from pyovn.core.transport import StreamListener
from pyovn.daemons.link import Service, listen_on
from pyovn.ovsdb.protocol.jsonrpc import Framer, Message, ProtocolError, Reply, Request, encode, messages
from pyovn.runtime.io.network import Network

log = logging.getLogger("unixctl")


RECEIVED = counter("unixctl_received")
REPLIED = counter("unixctl_replied")

PARTS_A_TURN = 32
"""The number of chunks of a long reply that are encoded in one loop iteration."""


class ControlServer:
    """A state machine that serves unixctl commands on any number of connections."""

    def __init__(self, commands: Commands) -> None:
        self._commands = commands
        self._framers: dict[int, Framer] = {}
        self._in_json: set[int] = set()
        self._awaited: list[tuple[int, object, Later]] = []
        self._long_replies: dict[int, Iterator[bytes]] = {}
        """For each connection: the unsent rest of a long reply, followed by the replies queued behind it."""
        self._effects: list[tuple[int, bytes | Close]] = []

    def receive(self, port: int, data: object, now: float) -> None:
        """See `Machine`; a port is a connection."""
        if isinstance(data, Opened):
            self._framers[port] = Framer()
        elif isinstance(data, bytes):
            self._arrived(port, data)
        elif isinstance(data, Closed):
            self._framers.pop(port, None)
            self._in_json.discard(port)
            self._long_replies.pop(port, None)
            for asker, _, later in self._awaited:
                later.is_abandoned |= asker == port

    def tick(self, now: float) -> None: ...

    def due(self) -> float:
        return 0.0 if self._long_replies else NEVER

    def take(self) -> list[tuple[int, bytes | Close]]:
        for port, ident, later in [each for each in self._awaited if each[2].done]:
            self._awaited.remove((port, ident, later))
            if port in self._framers and later.parts and not later.problem:
                self._long_replies[port] = chain(self._long_replies.get(port, ()), self._in_parts(port, ident, later))
            elif port in self._framers:
                self._reply(port, ident, later.text, later.problem)
        for port, rest in list(self._long_replies.items()):
            parts = list(islice(rest, PARTS_A_TURN))
            self._effects.append((port, b"".join(parts)))
            if len(parts) < PARTS_A_TURN:
                del self._long_replies[port]
        effects, self._effects = self._effects, []
        return effects

    def _arrived(self, port: int, data: bytes) -> None:
        try:
            for message in messages(self._framers[port], data):
                self._answer(port, message)
        except ProtocolError as error:
            log.warning("connection %d: %s", port, error)
            self._effects.append((port, Close(str(error))))

    def _answer(self, port: int, message: Message) -> None:
        if not isinstance(message, Request):
            return
        RECEIVED.count += 1
        log.debug("received request %s%s", message.method, message.params)
        try:
            if not all(isinstance(argument, str) for argument in message.params):
                raise CommandError(f'"{message.method}" command has non-string argument')
            output = self._run(port, message.method, message.params)
        except CommandError as error:
            self._reply(port, message.id, "", str(error) or "error")
            return
        except Exception as error:
            log.exception("%s: internal error", message.method)
            self._reply(port, message.id, "", f"internal error: {error!r}")
            return
        if isinstance(output, Later):
            self._awaited.append((port, message.id, output))
        else:
            self._reply(port, message.id, output, "")

    def _reply(self, port: int, ident: object, text: str, problem: str) -> None:
        data = self._encode(port, ident, text, problem)
        if port in self._long_replies:
            self._long_replies[port] = chain(self._long_replies[port], (data,))
        else:
            self._effects.append((port, data))

    def _encode(self, port: int, ident: object, text: str, problem: str) -> bytes:
        REPLIED.count += 1
        in_json = text.value if isinstance(text, Structured) else {"reply-format": "plain", "reply": text}
        result = in_json if port in self._in_json else str(text)
        return encode(Reply(ident, None, _line(problem)) if problem else Reply(ident, result, None))

    def _in_parts(self, port: int, ident: object, later: Later) -> Iterator[bytes]:
        """Encode a long reply chunk by chunk.

        An empty reply is encoded first, and the chunks are inserted into its last `""`, which is the reply's text.
        """
        head, _, tail = self._encode(port, ident, "", "").rpartition(b'""')
        yield head + b'"'
        while later.parts:
            yield json.dumps(later.parts.popleft())[1:-1].encode()
        yield b'"' + tail

    def _run(self, port: int, method: str, arguments: list[str]) -> str | Later:
        if method != "set-options":
            return self._commands.call(method, arguments)
        self._set_options(port, arguments)
        return ""

    def _set_options(self, port: int, arguments: Sequence[str]) -> None:
        if len(arguments) > 2:
            raise CommandError('"set-options" command takes at most 2 arguments')
        if len(arguments) != 2 or arguments[0] != "--format" or arguments[1] not in ("json", "text"):
            what = (
                f"option format has invalid value {arguments[1]}"
                if arguments[:1] == ["--format"]
                else "unrecognized option"
            )
            raise CommandError(what)
        (self._in_json.add if arguments[1] == "json" else self._in_json.discard)(port)


def serve_commands(network: Network, commands: Commands, file: str) -> tuple[Service, StreamListener]:
    """Serve commands on the socket `file`; `RemoteError` if that fails. The caller adds the task to its loop."""
    service = Service(network, ControlServer(commands))
    return service, listen_on(network, f"punix:{file}", service.accept)


def _line(text: str) -> str:
    return text if text.endswith("\n") else text + "\n"


def socket_file(rundir: str, program: str, unixctl: str) -> str:
    """The control socket's path: `RUNDIR/PROGRAM.PID.ctl` unless set by `--unixctl`; "" for `--unixctl=none`."""
    if unixctl == "none":
        return ""
    if unixctl:
        return unixctl if unixctl.startswith("/") else f"{rundir}/{unixctl}"
    return f"{rundir}/{program}.{os.getpid()}.ctl"


def to_json(value: object) -> str:
    return json.dumps(value)
