"""`pyovn metrics`: prints or serves the Prometheus metrics of this host or central node."""

from __future__ import annotations

from importlib.resources import files

from pyovn.cli.client import CommandError
from pyovn.cli.options import Option
from pyovn.commands import databases
from pyovn.commands.call import Call
from pyovn.commands.syntax import Syntax

PORT = "8643"
LOOPBACK = "127.0.0.1"
TIMEOUT_S = 2
USAGE = """\
usage: pyovn metrics [OPTIONS]

Prints the Prometheus metrics of this host or central node. With --listen or --port, it serves them at /metrics instead.
It changes nothing, and also works with upstream's daemons.
"""
OPTIONS = (
    Option("listen", "required", metavar="ADDRESS", help=f"the address to listen on (default: {LOOPBACK})"),
    Option("port", "required", metavar="PORT", help=f"the TCP port to listen on (default: {PORT})"),
    Option(
        "name",
        "required",
        metavar="NAME",
        help="a host name by which Prometheus asks for this machine; can be given several times",
    ),
    Option("traffic", help="also count the traffic of each port, floating IP, load balancer and ACL on this host"),
    Option("alert-rules", help="print example alert rules for Prometheus"),
)
NOTES = """\
The metrics show a database server that is down. If --nb or --sb names it, the printing form also exits with 1.
"""
SYNTAX = Syntax(
    USAGE,
    OPTIONS,
    NOTES,
    databases.declare_node_options("also report the progress of all hosts, with this northbound database", TIMEOUT_S),
    error_status=1,
    keeps_running=True,
)


def run(call: Call) -> int:
    from pyovn.programs import metrics_server

    call.refuse_operands()
    options = call.options
    if "alert-rules" in options:
        call.out.write(files("pyovn.diagnostics.tools.monitoring").joinpath("alerts.yml").read_text())
        return 0
    scraper = metrics_server.Scraper(call, call.wait_s(TIMEOUT_S))
    if "listen" in options or "port" in options:
        metrics_server.serve(scraper, options.get("listen") or LOOPBACK, options.get("port") or PORT)
    elif "name" in options:
        raise CommandError("--name needs --listen or --port")
    else:
        metrics_server.print_once(scraper)
    return 0
