"""The table of network tools for hosts and VMs. `ip` is not here, because `Machine` adds it."""

from __future__ import annotations

from pyovn.lab.net_tools.arping import arping
from pyovn.lab.net_tools.command import Names, Tool, program
from pyovn.lab.net_tools.curl import curl, wget
from pyovn.lab.net_tools.dhclient import dhclient
from pyovn.lab.net_tools.dns_tools import dig, host, nslookup
from pyovn.lab.net_tools.http_server import python3
from pyovn.lab.net_tools.ifconfig import ifconfig
from pyovn.lab.net_tools.iperf3 import iperf3
from pyovn.lab.net_tools.nc import nc
from pyovn.lab.net_tools.older_tools import arp, brctl, route
from pyovn.lab.net_tools.ping import ping
from pyovn.lab.net_tools.sockets import netstat, ss
from pyovn.lab.net_tools.sysctl import sysctl
from pyovn.lab.net_tools.tc import tc
from pyovn.lab.net_tools.tcpdump import tcpdump
from pyovn.lab.net_tools.traceroute import tracepath, traceroute
from pyovn.lab.shell import Program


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
