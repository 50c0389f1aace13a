"""curl(1): fetches a page from a server in the network."""

from __future__ import annotations

import re
from posixpath import basename

from pyovn.lab.guest.tcp import State, TcpSocket
from pyovn.lab.unix.net import http
from pyovn.lab.unix.net.command import Call
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.arguments import ToolArguments, ToolError, parse, unsupported

PATIENCE_S = 10.0
_STATUS = re.compile(rb"HTTP/\S+ \d+\b")
NO_WEB = "the lab is not connected to the internet"
LONG = {
    "max-time": "m",
    "connect-timeout": "connect-timeout=",
    "silent": "s",
    "show-error": "S",
    "fail": "f",
    "head": "I",
    "include": "i",
    "output": "o",
    "write-out": "w",
    "ipv4": "4",
    "ipv6": "6",
    "location": "L",
    "verbose": "v",
    "noproxy": "noproxy=",
    "header": "H",
    "request": "X",
    "data": "d",
}


def curl(call: Call) -> Outcome:
    options = parse(call.words, "sSfIiLvkgO46", "mowHAXd", LONG)
    if unknown_variable := re.search(r"%\{(?!http_code\}).*?\}", options.given.get("w", "")):
        raise unsupported(f"{unknown_variable[0]} in -w")
    if not options.at_most(1):
        raise ToolError("try 'curl --help' for more information", 2)
    try:
        url = http.parse_url(options.operands[0])
    except http.UrlError as error:
        raise ToolError(f"(3) {error}", 3, absent=NO_WEB if "://" in options.operands[0] else "") from None
    started = call.world.now
    try:
        guest, destination = call.target(url.host, options)
    except ToolError as error:
        unknown = "unreachable" not in str(error)
        text = f"(6) Could not resolve host: {url.host}" if unknown else _failed(url, 0.0, "Couldn't connect to server")
        absent = NO_WEB if unknown and "." in url.host else ""
        return _curl_outcome(options.given, Outcome("", f"curl: {text}\n", 6 if unknown else 7, absent))
    limit = options.number("m", 0) or options.number("connect-timeout", 0) or call.names.jobs.limit_s or PATIENCE_S
    connection = guest.open_tcp(destination, url.port)
    request = _request(url, options)
    connection.send(request, started)
    guest.wake()
    call.world.run_until(lambda: connection.over or connection.peer_done, started + limit)
    guest.close_tcp(connection)
    given = ({"o": basename(url.path) or "index.html"} if "O" in options else {}) | options.given
    given = {letter: value for letter, value in given.items() if (letter, value) != ("o", "-")}
    head, _, body = bytes(connection.received).partition(http.END)
    result = _curl_outcome(given, outcome(connection, url, call.world.now - started, given))
    if "o" in given and not result.status:
        call.names.files.write_bytes(given["o"], body)
    code = head.split()[1].decode() if _STATUS.match(head) else "000"
    if "L" in options and code.startswith("3"):
        raise unsupported("following a redirection")
    headers = (("> ", request.partition(http.END)[0]), ("< ", head)) if "v" in options and connection.connected else ()
    verbose = "".join(f"{mark}{line}\n" for mark, text in headers for line in text.decode("latin-1").splitlines())
    written = given.get("w", "").replace("%{http_code}", code).replace("\\n", "\n")
    return Outcome(result.out + written, verbose + result.err, result.status)


def _request(url: http.Url, options: ToolArguments) -> bytes:
    data = "&".join(options.every.get("d", ()))
    if data.startswith("@"):
        raise unsupported("data from a file")
    headers = {"User-Agent": options.given.get("A", "curl")}
    if "d" in options:
        headers["Content-Length"] = str(len(data.encode()))
    headers |= {
        name.title(): value.strip()
        for name, _, value in (header.partition(":") for header in options.every.get("H", ()))
    }
    if options.given.get("X"):
        method = options.given["X"]
    elif "I" in options:
        method = "HEAD"
    else:
        method = "POST" if "d" in options else "GET"
    return http.request(url, method, headers) + data.encode()


def wget(call: Call) -> Outcome:
    """wget(1), implemented with curl."""
    options = parse(call.words, "q46", "OTt", {"quiet": "q", "timeout": "T", "tries": "t", "no-check-certificate": "k"})
    if options.given.get("t", "1") != "1":
        raise unsupported("more than one try")
    if not options.at_most(1):
        raise ToolError("missing URL")
    file = (
        options.given.get("O")
        or options.operands[0].rpartition("//")[2].partition("/")[2].rpartition("/")[2]
        or "index.html"
    )
    flags = [flag for letter, flag in (("q", "-s"), ("4", "-4"), ("6", "-6")) if letter in options]
    return curl(call._replace(words=["-f", *flags, "-m", options.given.get("T", "0"), "-o", file, options.operands[0]]))


def outcome(connection: TcpSocket, url: http.Url, seconds: float, given: dict[str, str]) -> Outcome:
    """The output, error output and exit status of curl."""
    head, separator, body = bytes(connection.received).partition(http.END)
    if head and not _STATUS.match(head):
        return Outcome(err="curl: (1) Received HTTP/0.9 when not allowed\n", status=1)
    if separator:
        status = int(head.split()[1])
        if "f" in given and status >= 400:
            return Outcome(err=f"curl: (22) The requested URL returned error: {status}\n", status=22)
        text = (head + separator).decode("latin-1").replace("\r", "") if "I" in given or "i" in given else ""
        text += "" if "I" in given or "o" in given else body.decode(errors="replace")
        return Outcome(text)
    if connection.state in (State.REFUSED, State.UNREACHABLE):
        return Outcome(err=f"curl: {_failed(url, seconds, connection.failure or 'Connection refused')}\n", status=7)
    if connection.state is State.RESET:
        return Outcome(err="curl: (56) Recv failure: Connection reset by peer\n", status=56)
    if connection.connected:
        return Outcome(
            err=f"curl: (28) Operation timed out after {seconds * 1000:.0f} milliseconds with 0 bytes received\n",
            status=28,
        )
    return Outcome(err=f"curl: (28) {_failed(url, seconds, 'Timeout was reached')[4:]}\n", status=28)


def _failed(url: http.Url, seconds: float, why: str) -> str:
    return f"(7) Failed to connect to {url.host} port {url.port} after {seconds * 1000:.0f} ms: {why}"


def _curl_outcome(given: dict[str, str], result: Outcome) -> Outcome:
    """Hide the error output if `-s` is given without `-S`."""
    return Outcome(result.out, "" if "s" in given and "S" not in given else result.err, result.status, result.absent)
