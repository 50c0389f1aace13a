"""The options of `pyovn metrics`.

They have their own module because the man pages are built from them before the metrics server's dependencies are
installed.
"""

from __future__ import annotations

from pyovn.cli.options import Option
from pyovn.diagnostics.tools.doctor.node import TLS_OPTIONS

NAME = "pyovn metrics"
PORT = "8643"
LOOPBACK = "127.0.0.1"
USAGE = f"""\
usage: {NAME} [OPTIONS]

Prints the Prometheus metrics of this host or central node. With --listen or --port, it serves them at /metrics instead.
It changes nothing, and also works with upstream's daemons.

OPTIONS
  --listen=ADDRESS    the address to listen on (default: {LOOPBACK})
  --port=PORT         the TCP port to listen on (default: {PORT})
  --name=NAME         a host name by which Prometheus asks for this machine; can be given several times
  --traffic           also count the traffic of each port, floating IP, load balancer and ACL on this host
  --nb=REMOTE         also report the progress of all hosts, with this northbound database
  --sb=REMOTE         the southbound database (default: that of ovn-controller, or this machine's)
  -p, --private-key=FILE, -c, --certificate=FILE, -C, --ca-cert=FILE
                      the TLS files (default: those of ovn-controller)
  --alert-rules       print example alert rules for Prometheus
  -h, --help          display this help message
"""
OF_THE_NODE = {"nb": "", "sb": "", **dict(zip(TLS_OPTIONS, "pcC"))}
OPTIONS = (
    *(Option(name, "required") for name in ("listen", "port", "name")),
    *(Option(name, "required", short=short) for name, short in OF_THE_NODE.items()),
    Option("traffic"),
    Option("alert-rules"),
    Option("help", short="h"),
)
