"""`pyovn map`: serves a picture of the network to browsers, and metrics to Prometheus."""

from __future__ import annotations

from pyovn.cli.options import Option
from pyovn.commands import databases
from pyovn.commands.call import Call
from pyovn.commands.syntax import Syntax

PORT = "8642"
LOOPBACK = "127.0.0.1"
USAGE = """\
usage: pyovn map [OPTIONS]

Show the network in a browser, and serve Prometheus metrics at /metrics, until you press Ctrl-C.
The command waits for a database server that is down.
"""
OPTIONS = (
    Option("ovs", "required", metavar="REMOTE", help="the host's database, for its traffic in /metrics"),
    Option("port", "required", metavar="PORT", help=f"the TCP port to listen on (default: {PORT})"),
    Option(
        "listen",
        "required",
        metavar="ADDRESS",
        help=f"the address to listen on (default: {LOOPBACK}, for browsers on this machine only)",
    ),
    Option(
        "name",
        "required",
        metavar="NAME",
        help="a host name in the page's address, such as ovn.example.org; can be given several times",
    ),
)
SYNTAX = Syntax(
    USAGE,
    OPTIONS,
    databases=databases.declare_options(
        timeout=f"how long a server may be silent (default: {databases.MAX_SILENCE_S})"
    ),
    error_status=1,
    finds_installation=True,
    keeps_running=True,
)


def run(call: Call) -> int:
    from pyovn.programs.map_server import serve

    call.refuse_operands()
    serve(call, call.options.get("listen") or LOOPBACK, call.options.get("port") or PORT)
    return 0
