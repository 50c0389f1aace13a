"""The control socket: running commands, upstream's error messages, and misbehaving clients."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from pyovn.command_io.blocking import BlockingClient, CallError, connect
from pyovn.core.machine import Close, Opened
from pyovn.core.management import CommandError, Commands, Later
from pyovn.daemons.real.unixctl import ControlServer, serve_commands, socket_file
from pyovn.ovsdb.protocol.jsonrpc import Framer, messages
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.network import Network
from tests.waiting import PATIENCE_S


def commands() -> Commands:
    made = Commands()
    made.register("list-commands", lambda words: made.listing())
    made.register("greet", lambda words: f"hello {' '.join(words)}", usage="NAME [NAME]", min_args=1, max_args=2)
    made.register("fail", _fail)
    return made


def _fail(words: list[str]) -> str:
    raise CommandError("it cannot be")


@pytest.fixture
def call(tmp_path: Path) -> Iterator[Callable[..., object]]:
    """A function that runs a management command over a real socket."""
    loop = Loop()
    service, listener = serve_commands(Network(loop, str(tmp_path)), commands(), str(tmp_path / "ctl"))
    loop.add(service)
    thread = threading.Thread(target=loop.run)
    thread.start()
    clients: list[BlockingClient] = []

    def run(name: str, *words: object) -> object:
        clients.append(connect(f"unix:{tmp_path}/ctl"))
        return clients[-1].call(name, list(words), PATIENCE_S)

    yield run
    for client in clients:
        client.close()
    loop.post(loop.stop)
    thread.join()
    listener.close()
    loop.close()


REFUSALS = [
    (["nope"], '"nope" is not a valid command (use "list-commands" to see a list of valid commands)\n'),
    (["greet"], '"greet" command requires at least 1 arguments\n'),
    (["greet", "a", "b", "c"], '"greet" command takes at most 2 arguments\n'),
    (["greet", 1], '"greet" command has non-string argument\n'),
    (["fail"], "it cannot be\n"),
]


def test_unixctl_runs_registered_commands_and_lists_them(call: Callable[..., object]) -> None:
    assert call("greet", "you") == "hello you"
    listing = (
        "The available commands are:\n  fail                    \n  greet                   NAME [NAME]\n"
        "  list-commands           \n"
    )
    assert call("list-commands") == listing


@pytest.mark.parametrize(("words", "text"), REFUSALS)
def test_invalid_unixctl_command_gets_an_error_reply(call: Callable[..., object], words: list[str], text: str) -> None:
    with pytest.raises(CallError) as caught:
        call(*words)
    assert caught.value.error == text


def test_set_options_switches_replies_to_json_and_invalid_json_closes_the_connection() -> None:
    server = ControlServer(commands())
    server.receive(1, Opened("unix#1"), 0)
    server.receive(
        1, b'{"id":0,"method":"set-options","params":["--format","json"]}{"id":1,"method":"greet","params":["a"]}', 0
    )
    server.receive(2, Opened("unix#2"), 0)
    server.receive(2, b"nonsense", 0)
    replies = server.take()
    assert replies[1] == (1, b'{"id":1,"result":{"reply-format":"plain","reply":"hello a"},"error":null}')
    assert replies[2][0] == 2 and isinstance(replies[2][1], Close)


@pytest.mark.parametrize(("option", "file"), [("none", ""), ("/x/y", "/x/y"), ("y", "/run/y")])
def test_unixctl_option_sets_the_control_socket_path(option: str, file: str) -> None:
    assert socket_file("/run", "prog", option) == file


@pytest.mark.parametrize("in_json", [False, True])
def test_long_reply_is_sent_over_several_iterations_and_before_the_next_reply(in_json: bool) -> None:
    made = commands()
    parts = [f'line "{number}" é\n' for number in range(100)]
    made.register("long", lambda words: Later(done=True, parts=deque(parts)))
    server = ControlServer(made)
    turns = []
    server.receive(1, Opened("peer"), 0.0)
    server.receive(
        1, b'{"id":0,"method":"set-options","params":["--format","%s"]}' % (b"json" if in_json else b"text"), 0.0
    )
    server.take()
    for request in (b'{"id":"","method":"long","params":[]}', b'{"id":2,"method":"greet","params":["you"]}'):
        server.receive(1, request, 0.0)
        turns.append(server.take())
    while not server.due():
        turns.append(server.take())
    replies = [message.result for message in messages(Framer(), b"".join(data for turn in turns for _, data in turn))]
    assert len(turns) > 2
    assert [each["reply"] if in_json else each for each in replies] == ["".join(parts), "hello you"]
