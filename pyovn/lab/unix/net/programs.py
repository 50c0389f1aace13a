"""The table of network tools for hosts and VMs. `ip` is not here, because `Machine` adds it."""

from __future__ import annotations

from pyovn.lab.unix.net.arping import arping
from pyovn.lab.unix.net.command import Names, Tool, program
from pyovn.lab.unix.net.curl import curl, wget
from pyovn.lab.unix.net.dhclient import dhclient
from pyovn.lab.unix.net.dns_tools import dig, host, nslookup
from pyovn.lab.unix.net.http_server import python3
from pyovn.lab.unix.net.ifconfig import ifconfig
from pyovn.lab.unix.net.iperf3 import iperf3
from pyovn.lab.unix.net.nc import nc
from pyovn.lab.unix.net.older_tools import arp, brctl, route
from pyovn.lab.unix.net.ping import ping
from pyovn.lab.unix.net.sockets import netstat, ss
from pyovn.lab.unix.net.sysctl import sysctl
from pyovn.lab.unix.net.tc import tc
from pyovn.lab.unix.net.tcpdump import tcpdump
from pyovn.lab.unix.net.traceroute import tracepath, traceroute
from pyovn.lab.unix.shell import Program


def _over_ipv6(tool: Tool) -> Tool:
    return lambda call: tool(call._replace(words=["-6", *call.words]))


TOOLS: dict[str, Tool] = {
    "arp": arp, "arping": arping, "brctl": brctl, "curl": curl, "dhclient": dhclient, "dig": dig, "host": host,
    "ifconfig": ifconfig, "iperf": iperf3, "iperf3": iperf3, "nc": nc, "ncat": nc, "netcat": nc, "netstat": netstat,
    "nslookup": nslookup, "ping": ping, "ping6": _over_ipv6(ping), "python": python3, "python2": python3,
    "python3": python3, "route": route, "ss": ss, "sysctl": sysctl, "tc": tc, "tcpdump": tcpdump,
    "tracepath": tracepath, "traceroute": traceroute, "traceroute6": _over_ipv6(traceroute), "wget": wget,
}  # fmt: skip


def net_tools(names: Names) -> dict[str, Program]:
    """The network tools of one host, by command name."""
    return {name: program(name, tool, names) for name, tool in TOOLS.items()}
