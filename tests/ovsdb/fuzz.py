"""A fuzzer for the database server's inputs: byte streams, transactions, monitor requests and files. Each input is
generated from a number.

    python -m tests.ovsdb.fuzz [--count N] [--first NUMBER] [TARGET...]

A failing input is reported by its target and number. Add those to `REGRESSIONS` in `test_fuzz.py`.
"""

from __future__ import annotations

import argparse
import json
import logging
import sys
from collections.abc import Callable
from random import Random
from typing import Any

from pyovn.core.machine import Opened
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.protocol.jsonrpc import Framer, Notify, ProtocolError, Request, decode, encode
from pyovn.ovsdb.serving.server import Server
from pyovn.ovsdb.storage.database_file import create_file, load, open_file
from pyovn.ovsdb.storage.log import Total
from pyovn.ovsdb.storage.world import World
from tests.ovsdb.memory_storage import MemoryStorage
from tests.ovsdb.sample import (
    SCHEMA,
    TABLES,
    check_integrity,
    contents,
    counting_uuids,
    run,
    sample_database,
    sample_schema,
)
from tests.ovsdb.wires import new_server

INPUTS_A_SERVER = 200
"""How many inputs one server receives, so that later inputs meet the state that earlier inputs left."""

STRANGE: tuple[Any, ...] = (
    None, True, False, 0, 1, -1, 2**31, 2**63 - 1, 2**63, -(2**63), 10**30, 0.5, 1e308, "", "x", "_uuid", "_version",
    "no", "\x01", "é☃", '"}{', [], {}, [[]], [None], ["set"], ["set", []], ["set", [1, 1]], ["set", ["a", ["map", []]]],
    ["map", []], ["map", [["a", "b"]]], ["map", [["a", "b"], ["a", "c"]]], ["map", [["a"]]], ["map", ["ab"]],
    ["uuid", "x"], ["uuid", "00000000-0000-0000-0000-000000000001"], ["uuid", []], ["named-uuid", "h"],
    ["named-uuid", "no"], ["named-uuid", ""], {"a": {"b": {}}}, [[[[[[[[]]]]]]]],
)  # fmt: skip
VALUES: tuple[Any, ...] = (
    "a", "b", "red", "", 0, 1, 5, 1.5, ["set", []], ["set", [1, 2]], ["set", ["a"]], ["map", [["k", "v"]]], ["map", []],
    ["named-uuid", "h"], ["named-uuid", "r"], ["set", [["named-uuid", "r"]]],
    ["uuid", "00000000-0000-0000-0000-000000000002"],
)  # fmt: skip
BYTES = (b"", b'"', b"\\", b"{", b"}", b"[", b"\xff", b"\xc3", b"0", b"\x00", b" ")
COLUMNS = {name: (*table.__columns__, "_uuid") for name, table in TABLES.items()}
FUNCTIONS = ("==", "!=", "<", "<=", ">", ">=", "includes", "excludes")
MUTATORS = ("+=", "-=", "*=", "/=", "%=", "insert", "delete")


class Failure(Exception):
    """An input violated an invariant."""


# Generating inputs


def _corrupted(random: Random, value: Any, odds: float = 0.04) -> Any:
    """Copy the JSON, with random parts replaced by values from `STRANGE`, duplicated or removed."""
    if random.random() < odds:
        return random.choice(STRANGE)
    if isinstance(value, dict):
        kept = {name: _corrupted(random, part, odds) for name, part in value.items() if random.random() > odds / 2}
        return kept | (
            {random.choice(("x", "table", "op", "where", "uuid")): random.choice(STRANGE)}
            if random.random() < odds
            else {}
        )
    if isinstance(value, list):
        parts = [_corrupted(random, part, odds) for part in value if random.random() > odds / 2]
        return parts + (parts[-1:] if random.random() < odds else [])
    return value


def _row(random: Random, table: str) -> dict[str, Any]:
    return {column: random.choice(VALUES) for column in random.sample(COLUMNS[table], random.randint(0, 3))}


def _where(random: Random, table: str) -> list[Any]:
    conditions = [
        [random.choice(COLUMNS[table]), random.choice(FUNCTIONS), random.choice(VALUES)]
        for _ in range(random.randint(0, 2))
    ]
    return conditions if random.random() < 0.95 else [random.random() < 0.5]


def _operation(random: Random) -> Any:
    table = random.choice(tuple(TABLES))
    on = {"table": table, "where": _where(random, table)}
    operation: dict[str, Any] = random.choice(
        (
            {"op": "insert", "table": table, "row": _row(random, table), "uuid-name": random.choice("hrx")},
            {
                "op": "insert",
                "table": "House",
                "row": {"name": random.choice("abcdefgh"), "rooms": ["named-uuid", "r"]},
                "uuid-name": "h",
            },
            {"op": "insert", "table": "Room", "row": {"number": random.randint(0, 9)}, "uuid-name": "r"},
            {"op": "select", "columns": list(random.sample(COLUMNS[table], 2)), **on},
            {"op": "update", "row": _row(random, table), **on},
            {
                "op": "mutate",
                "mutations": [[random.choice(COLUMNS[table]), random.choice(MUTATORS), random.choice(VALUES)]],
                **on,
            },
            {"op": "delete", **on},
            {
                "op": "wait",
                "until": random.choice(("==", "!=")),
                "rows": [_row(random, table)],
                "timeout": 0,
                "columns": ["name"],
                **on,
            },
            {
                "op": random.choice(("abort", "commit", "comment", "assert")),
                "durable": True,
                "comment": "c",
                "lock": "l",
            },
        )
    )
    return operation


def _monitor(random: Random) -> list[Any]:
    table = random.choice(tuple(TABLES))
    request: dict[str, Any] = {"columns": list(random.sample(COLUMNS[table], random.randint(0, 3)))}
    if random.random() < 0.5:
        request["where"] = _where(random, table)
    if random.random() < 0.3:
        request["select"] = {random.choice(("initial", "insert", "delete", "modify")): random.random() < 0.5}
    ident = random.choice(("m", "n", 1, None, ["x"]))
    requests = {table: request if random.random() < 0.5 else [request]}
    return random.choice(
        (
            ["monitor", SCHEMA, ident, {table: {"columns": request["columns"]}}],
            ["monitor_cond", SCHEMA, ident, requests],
            ["monitor_cond_since", SCHEMA, ident, requests, "00000000-0000-0000-0000-000000000000"],
            ["monitor_cond_change", ident, ident, {table: [{"where": _where(random, table)}]}],
            ["monitor_cancel", ident],
            [random.choice(("lock", "steal", "unlock")), "l"],
            ["set_db_change_aware", True],
            ["get_schema", SCHEMA],
        )
    )


# The fuzz targets. Each returns a function that tries one input.


class FuzzClient:
    """A server with one connected client."""

    def __init__(self) -> None:
        self.database = sample_database()
        self.server: Server = new_server(self.database)
        self.server.receive(1, Opened("unix#1"), 0.0)
        self.server.take()
        self._framer = Framer()

    def ask(self, method: Any, params: Any) -> list[Any]:
        """Send a request, and return the server's messages. Raises `Failure` if the server disconnects."""
        self.server.receive(1, json.dumps({"id": 7, "method": method, "params": params}).encode(), 0.0)
        return self.received()

    def cancel(self) -> list[Any]:
        """Cancel the waiting transaction, and return the server's messages."""
        self.server.receive(1, encode(Notify("cancel", [7])), 0.0)
        return self.received()

    def received(self) -> list[Any]:
        """The messages that the server has sent since the last call."""
        messages: list[Any] = []
        for _, effect in self.server.take():
            if not isinstance(effect, bytes):
                raise Failure(f"hung up: {effect}")
            messages += map(decode, self._framer.feed(effect))
        if self._framer.pending:
            raise Failure("half a message")
        return messages


def transactions() -> Callable[[Random], None]:
    """Corrupted transactions: each gets a reply, a failed one changes nothing, and the database stays consistent."""
    client = FuzzClient()

    def attempt(random: Random) -> None:
        operations = _corrupted(random, [_operation(random) for _ in range(random.randint(1, 4))])
        before = contents(client.database)
        if not isinstance(operations, list):
            return
        replies = client.ask("transact", [SCHEMA, *operations]) or client.cancel()
        result = replies[-1].result
        failed = result is None or any(isinstance(each, dict) and "error" in each for each in result)
        if failed and contents(client.database) != before:
            raise Failure("a failed transaction changed the database")
        if result is not None and len(result) not in (len(operations), len(operations) + 1):
            raise Failure(f"{len(result)} results of {len(operations)} operations")
        check_integrity(client.database)

    return attempt


def monitors() -> Callable[[Random], None]:
    """Corrupted monitor and lock requests, mixed with commits that produce updates."""
    client = FuzzClient()

    def attempt(random: Random) -> None:
        method, *params = _monitor(random)
        params = _corrupted(random, params)
        if isinstance(params, list):
            client.ask(method, params)
        house = {"op": "insert", "table": "House", "row": {"name": random.choice("abcdef")}}
        run(client.database, _operation(random), *[house][: random.randint(0, 1)])
        client.received()

    return attempt


def streams() -> Callable[[Random], None]:
    """Corrupted JSON-RPC streams: the framer's result must not depend on how the bytes are split."""

    def attempt(random: Random) -> None:
        params = _corrupted(random, [_operation(random), random.choice(STRANGE)])
        text = b"".join(encode(Request("transact", [SCHEMA, params], number)) for number in range(random.randint(1, 3)))
        data = bytearray(text)
        for _ in range(random.choice((0, 0, 1, 1, 2, 8))):
            at = random.randrange(len(data))
            data[at : at + random.choice((0, 1, 1, 5))] = random.choice(BYTES)
        data *= random.choice((1, 1, 1, 1, 20))
        cuts = sorted(random.choices(range(len(data) + 1), k=random.choice((0, 1, 3))))
        whole = _frames(bytes(data), [])
        in_pieces = _frames(bytes(data), cuts)
        if whole != in_pieces:
            raise Failure(f"cut at {cuts}: {bytes(data)!r}")

    return attempt


def _frames(data: bytes, cuts: list[int]) -> list[Any] | None:
    """The messages of a stream that is fed in pieces split at `cuts`.

    None if it is invalid or ends within a message.
    """
    framer = Framer()
    decoded = list[Any]()
    try:
        for start, stop in zip([0, *cuts], [*cuts, len(data)]):
            decoded += map(decode, framer.feed(data[start:stop]))
    except ProtocolError:
        return None
    return None if framer.pending else decoded


def files() -> Callable[[Random], None]:
    """Corrupted database files: each must either load as a consistent database or raise `OvsdbError`."""
    storage = MemoryStorage()
    world = World(storage, counting_uuids(), lambda: 0, lambda schema: TABLES)
    create_file(world, "db", sample_schema())
    file = open_file(world, "db")
    random = Random(1)
    for _ in range(30):
        run(file.database, *[_operation(random) for _ in range(2)])
    whole = bytes(storage.files["db"])

    def attempt(random: Random) -> None:
        data = bytearray(whole)
        for _ in range(random.randint(1, 3)):
            at = random.randrange(len(data))
            data[at : at + random.choice((0, 1, 4, 100))] = random.choice(
                (b"", bytes([random.randrange(256)]), data[:at][-50:])
            )
        if random.random() < 0.7:
            data[:] = _with_valid_hashes(bytes(data))
        storage.files["damaged"] = data
        try:
            database, _ = load(world, "damaged")
        except OvsdbError:
            return
        check_integrity(database)

    return attempt


def _with_valid_hashes(data: bytes) -> bytes:
    """Recompute each record's length and hash, so that the corruption reaches the JSON parser."""
    made = []
    for line in data.split(b"\n"):
        if not line.startswith(b"OVSDB"):
            total = Total()
            total.add(line + b"\n")
            made.append(total.header() + line + b"\n")
    return b"".join(made)


TARGETS: dict[str, Callable[[], Callable[[Random], None]]] = {
    "transactions": transactions,
    "monitors": monitors,
    "streams": streams,
    "files": files,
}


def fuzz(target: str, first: int, count: int) -> None:
    """Try `count` inputs.

    `Failure` reports the number of the first failing input, and of the first input that its server received.
    """
    logging.disable(logging.CRITICAL)
    try:
        for number in range(first, first + count):
            if number == first or number % INPUTS_A_SERVER == 0:
                attempt = TARGETS[target]()
                began = number
            try:
                attempt(Random(number))
            except Exception as error:
                raise Failure(f"{target} {number}, from {began} on: {error!r}") from error
    finally:
        logging.disable(logging.NOTSET)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--count", type=int, default=10_000)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("targets", nargs="*", metavar="TARGET", help=", ".join(TARGETS))
    given = parser.parse_args()
    for target in given.targets or TARGETS:
        fuzz(target, given.first, given.count)
        print(f"{target}: {given.count} inputs")
        sys.stdout.flush()


if __name__ == "__main__":
    main()
