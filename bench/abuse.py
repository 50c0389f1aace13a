"""The latency of one client's small transactions while other clients flood the database server, compared with upstream.

    python bench/abuse.py [MEGABYTES [CONNECTIONS]]

`PYOVN_REFERENCE` names the directory of upstream's programs. For each flood, this prints the well-behaved client's
latency (median and 99th percentile, in ms) before and during the flood, and the growth of the server's memory.
"""

from __future__ import annotations

import contextlib
import os
import resource
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from ovsdb import DATAPATH, MONITOR, OURS, Running, ask, flows, request, sb, served, small, transaction

from pyovn.ovsdb.operation import Insert

MEGABYTES = 1000
CONNECTIONS = 10_000
SAMPLES = 1500
ROWS = 20_000
READERS = 20
MAX_MEMORY = 4 << 30
"""The memory limit of a flooded server, so that a server that buffers a whole message cannot exhaust the machine's
memory.
"""
MEGABYTE = 1 << 20

NUMBERS = iter(range(10**9))


def measure_latencies(server: Running, count: int, going_on: Callable[[], bool] = lambda: False) -> list[float]:
    """Sorted latencies in ms of at least `count` small transactions, sent for as long as `going_on` is true."""
    latencies = []
    with server.connect() as connection:
        while len(latencies) < count or going_on():
            data = small(next(NUMBERS))
            start = time.perf_counter()
            ask(connection, data)
            latencies.append((time.perf_counter() - start) * 1000)
    return sorted(latencies)


def format_latencies(latencies: list[float]) -> str:
    """Median and 99th percentile."""
    return f"{statistics.median(latencies):.2f} / {latencies[len(latencies) * 99 // 100]:.2f} ms"


@contextlib.contextmanager
def flood_of(action: Callable[[], None]) -> Iterator[Callable[[], bool]]:
    """Run `action` in a child process, so that it does not slow the measuring client.

    Yields a function that returns whether the child is still running.
    """
    pid = os.fork()
    if pid == 0:
        with contextlib.suppress(OSError):
            action()
        os._exit(0)
    ended = threading.Event()

    def wait() -> None:
        os.waitpid(pid, 0)
        ended.set()

    threading.Thread(target=wait).start()
    yield lambda: not ended.is_set()
    ended.wait()


def one_message(server: Running, megabytes: int, piece: bytes) -> None:
    """Send an oversized request as fast as the server accepts it."""
    with server.connect() as connection:
        connection.sendall(b'{"id":1,"method":"echo","params":["')
        for _ in range(megabytes):
            connection.sendall(piece)
        connection.sendall(b'"]}')
        connection.recv(1)


def slow_readers(server: Running) -> None:
    """Connect clients that request the whole database repeatedly and never read the replies."""
    connections = [server.connect() for _ in range(READERS)]
    for connection in connections:
        connection.settimeout(0.1)
        with contextlib.suppress(TimeoutError):
            for number in range(50):
                connection.sendall(MONITOR.replace(b'"bench"', str(number).encode()))
    time.sleep(2)


def measure(programs: Path, folder: Path, megabytes: int, connections: int) -> None:
    """Run each flood against the ovsdb-server in the directory `programs`, and print the latencies and the memory
    growth.
    """
    folder.mkdir()
    with served(programs, folder) as server:
        resource.prlimit(server.pid, resource.RLIMIT_AS, (MAX_MEMORY, MAX_MEMORY))
        with server.connect() as connection:
            ask(connection, transaction(Insert(sb.DatapathBinding, {"tunnel_key": 1}, uuid=DATAPATH)))
            ask(connection, transaction(*flows(ROWS)))
        text = b"x" * MEGABYTE
        nested = b'"' + b',[{"a":1}]' * (MEGABYTE // 10) + b',"'
        floods: dict[str, Callable[[], None]] = {
            f"a message of {megabytes} MB, one string": lambda: one_message(server, megabytes, text),
            f"a message of {megabytes} MB, nested": lambda: one_message(server, megabytes, nested),
            f"{READERS} clients that do not read": lambda: slow_readers(server),
        }
        for name, flood in floods.items():
            before = measure_latencies(server, SAMPLES)
            memory = server.memory()
            with flood_of(flood) as going_on:
                most = peak(server, going_on)
                during = measure_latencies(server, SAMPLES, going_on)
            print(
                f"  {name}: {format_latencies(before)} before, {format_latencies(during)} during; "
                f"{(most() - memory) / MEGABYTE:.0f} MB",
                flush=True,
            )
        before = measure_latencies(server, SAMPLES)
        memory = server.memory()
        idle = [server.connect() for _ in range(connections)]
        for each in idle:
            each.sendall(request("echo"))
        during = measure_latencies(server, SAMPLES)
        grown = (server.memory() - memory) / max(connections, 1)
        latencies = f"{format_latencies(before)} before, {format_latencies(during)} during"
        print(f"  {connections} idle connections: {latencies}; {grown / 1024:.1f} KB each")
        for each in idle:
            each.close()


def peak(server: Running, going_on: Callable[[], bool]) -> Callable[[], int]:
    """Sample the server's memory while `going_on` is true.

    The returned function waits for the end and gives the peak in bytes.
    """
    samples = [server.memory()]

    def look() -> None:
        while going_on():
            samples.append(server.memory())
            time.sleep(0.02)

    watcher = threading.Thread(target=look)
    watcher.start()

    def most() -> int:
        watcher.join()
        return max(samples)

    return most


def main() -> None:
    megabytes, connections = (int(word) for word in (*sys.argv[1:], *(MEGABYTES, CONNECTIONS)[len(sys.argv) - 1 :]))
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    connections = min(connections, most // 2)
    root = os.environ.get("PYOVN_REFERENCE", "")
    with tempfile.TemporaryDirectory() as name:
        print("ours:")
        measure(OURS, Path(name) / "ours", megabytes, connections)
        if root:
            print("upstream:")
            try:
                measure(Path(root), Path(name) / "theirs", megabytes, connections)
            except OSError as error:
                print(f"  ended: {error}")


if __name__ == "__main__":
    main()
