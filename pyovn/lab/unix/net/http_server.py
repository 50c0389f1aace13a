"""`python3 -m http.server [PORT]`: serves the files of a directory, in the background."""

from __future__ import annotations

from pyovn.lab.guest.connections import BoundServer, answering
from pyovn.lab.unix.net import http
from pyovn.lab.unix.net.command import Call
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.arguments import ToolError, parse
from pyovn.lab.unix.shell.jobs import Job

PORT = 8000
ONLY = "the lab's Python runs only `-m http.server [PORT]`"


def server_arguments(words: list[str]) -> tuple[int, str, str]:
    """Parse a `python -m http.server` (or `SimpleHTTPServer`) command line into port, directory and bind address."""
    if words[:2] not in (["-m", "http.server"], ["-m", "SimpleHTTPServer"]):
        raise ToolError(ONLY, 2, absent=ONLY)
    options = parse(words[2:], "", "bd", {"bind": "b", "directory": "d"})
    port = " ".join(options.operands) or str(PORT)
    if not port.isdecimal() or int(port) > 65535:
        raise ToolError(f"invalid port: '{port}'", 2)
    return int(port), options.given.get("d", "."), options.given.get("b", "")


def python3(call: Call) -> Outcome:
    """Run the server on every device of the namespace. It replaces a server on the same port."""
    port, directory, bind = server_arguments(call.words)
    files = call.names.files
    devices = call.devices
    folder = files.path(directory)
    # Treat `::` like no bind address, because Python's server then accepts both IPv4 and IPv6.
    server = BoundServer(
        None if bind in ("", "::") else call.own(bind), answering(lambda request: http.answer(files, folder, request))
    )
    for guest in devices:
        guest.stack.tcp.servers[port] = server

    def end() -> Outcome:
        for guest in devices:
            guest.stack.tcp.servers.pop(port, None)
        return Outcome()

    call.names.jobs.add(Job(f"python3 {' '.join(call.words)}", end))
    return Outcome()
