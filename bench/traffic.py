"""Measure what `pyovn metrics --traffic` costs a gateway, with our daemons and, if `PYOVN_REFERENCE` names its
directory, with upstream's. It needs root.

    python bench/traffic.py [--of ours|reference] [--routers 200] [--scrapes 6] [--json]

Each router has a switch with ten ports on other hosts, a port group with four ACLs, SNAT, two floating IPs, and a load
balancer with three backends. An ACL changes before each scrape, so the exporter cannot keep its indexes.

The gateway is measured twice, because our switch updates its counters in another way when it has many megaflows. While
it is quiet, 25 floating IPs get a packet each second. While it is busy, all do.

CPU time is given as the share of a core at one scrape in 15 seconds. The switch's is the difference to an equally long
time without scrapes, and the exporter's includes its other metrics. The delay is that of packets whose TTL expires,
because these wait for the main loops of ovs-vswitchd and ovn-controller.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from shlex import quote

from busy_host import table

from pyovn.lab import topology_file
from pyovn.lab.real.real_network import RealNetwork

NAMESPACES = "unshare", "--mount", "--net", "--pid", "--uts", "--fork", "--kill-child", "--mount-proc"
PYOVN = Path(sys.executable).with_name("pyovn")
HOST = "node1"
TOPOLOGY = """
hosts: 1
switch:
  web: {subnet: 192.168.9.0/24, vms: [vm1]}
router:
  r: {switches: [web], outside: 172.16.0.10/16}
"""
PORTS = 10
FEW_ADDRESSES = 25
WARM_UP_S = 10
INTERVAL_S = 15
STEP_S = 3
"""The time between two scrapes of the benchmark."""
SCRAPE = "curl -s http://127.0.0.1:8643/metrics"
SUCCESS = 'ovn_collector_success{collector="logical_traffic"} 1'

SEND_TO_ALL = """
import socket, sys, time
sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
end = time.time() + float(sys.argv[1])
while time.time() < end:
    for address in sys.argv[2:]:
        sock.sendto(b"x", (address, 9))
        time.sleep(1 / len(sys.argv))
"""
TIME_SLOW_PATH = """
import socket, sys, time
sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
sock.setsockopt(socket.IPPROTO_IP, socket.IP_TTL, 1)
errors = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP)
errors.settimeout(5)
end = time.time() + float(sys.argv[1])
while time.time() < end:
    began = time.perf_counter()
    sock.sendto(b"x", ("172.16.0.1", 9))
    errors.recv(2000)
    print(time.perf_counter() - began)
    time.sleep(0.02)
"""


def public_address(router: int, number: int) -> str:
    high, low = divmod(router * 4 + number, 250)
    return f"172.16.{high + 1}.{low + 1}"


def tenant_commands(number: int) -> Iterator[str]:
    router, switch, group = f"r{number}", f"s{number}", f"g{number}"
    high, low = divmod(number, 256)
    subnet = f"10.{high}.{low}"
    mac = f"0a:00:{high:02x}:{low:02x}"
    yield f"lr-add {router} -- set Logical_Router {router} options:dynamic_neigh_routers=true -- ls-add {switch}"
    for peer, last, network in ((switch, 1, f"{subnet}.1/24"), ("outside", 2, f"{public_address(number, 0)}/16")):
        yield f"lrp-add {router} {router}-{peer} {mac}:01:0{last} {network}"
        yield f"lsp-add-router-port {peer} {peer}-{router} {router}-{peer}"
    yield f"lrp-set-gateway-chassis {router}-outside {HOST} -- lr-route-add {router} 0.0.0.0/0 172.16.0.1"
    yield f"lr-nat-add {router} snat {public_address(number, 0)} {subnet}.0/24"

    ports = [f"p{number}-{port}" for port in range(PORTS)]
    for last, port in enumerate(ports, 2):
        yield f"lsp-add {switch} {port} -- lsp-set-addresses {port} '{mac}:00:{last:02x} {subnet}.{last}'"
    for place in (1, 2):
        yield f"lr-nat-add {router} dnat_and_snat {public_address(number, place)} {subnet}.{place + 1}"
    backends = ",".join(f"{subnet}.{last}:80" for last in (4, 5, 6))
    yield f"lb-add lb{number} {public_address(number, 3)}:80 {backends} -- lr-lb-add {router} lb{number}"

    yield f"pg-add {group} {' '.join(ports)}"
    yield f"acl-add {group} from-lport 1002 'inport == @{group} && ip' allow-related"
    yield f"acl-add {group} to-lport 1002 'outport == @{group} && ip4.src == ${group}_ip4' allow-related"
    yield f"acl-add {group} to-lport 1002 'outport == @{group} && tcp.dst == 80' allow-related"
    yield f"acl-add {group} to-lport 1001 'outport == @{group} && ip' drop"


class Gateway:
    def __init__(self, routers: int, *, uses_own: bool) -> None:
        self.net = net = RealNetwork(uses_own=uses_own)
        topology_file.build(topology_file.read(TOPOLOGY), net)
        net.must(HOST, "ovn-nbctl --name=changing acl-add web from-lport 1 'udp.dst == 1' drop")
        for start in range(0, routers, 25):
            some = range(start, min(start + 25, routers))
            net.must(HOST, "ovn-nbctl " + " -- ".join(line for number in some for line in tenant_commands(number)))
        for _ in range(3):
            # The host claims the gateway ports after the first change, and installs their flows after that.
            net.must(HOST, "ovn-nbctl --timeout=600 --wait=hv sync")
        self.floating_ips = [public_address(number, place) for number in range(routers) for place in (1, 2)]
        self.switch = net.must(HOST, "cat /run/openvswitch/ovs-vswitchd.pid").strip()
        self.exporter = self.start(HOST, f"{PYOVN} metrics --traffic --port=8643", "/dev/null")
        deadline = time.monotonic() + 120
        while SUCCESS not in (text := net.sh(HOST, SCRAPE).out):
            assert time.monotonic() < deadline, re.findall("# The collector.*", text)
            time.sleep(1)

    def start(self, machine: str, line: str, output: str) -> str:
        """Run a program in the background; returns its process id."""
        return self.net.must(machine, f"{line} >{output} 2>&1 & echo $!").strip()

    def cpu_s(self, pid: str) -> float:
        """The CPU time of a process and of its children that have ended."""
        fields = self.net.must(HOST, f"cat /proc/{pid}/stat").rpartition(")")[2].split()
        return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")

    def period(self, steps: int, *, scrapes: bool) -> tuple[float, float, list[float]]:
        """The CPU time of the switch and of the exporter for each step, and the sorted delays of packets."""
        switch, exporter = self.cpu_s(self.switch), self.cpu_s(self.exporter)
        began = time.monotonic()
        delays = f"/run/delays-{began}"
        self.start("vm1", f"{sys.executable} -uc {quote(TIME_SLOW_PATH)} {steps * STEP_S}", delays)
        for step in range(1, steps + 1):
            self.net.must(HOST, f"ovn-nbctl set ACL changing external_ids:time={time.time()}")
            assert not scrapes or SUCCESS in self.net.must(HOST, SCRAPE)
            time.sleep(max(began + step * STEP_S - time.monotonic(), 0))
        switch, exporter = self.cpu_s(self.switch) - switch, self.cpu_s(self.exporter) - exporter
        return switch / steps, exporter / steps, sorted(map(float, self.net.must(HOST, f"cat {delays}").split()))

    def costs(self, title: str, scrapes: int) -> dict[str, float]:
        switch_alone, _, usual = self.period(scrapes, scrapes=False)
        switch, exporter, delays = self.period(scrapes, scrapes=True)
        return {
            f"{title}: megaflows": len(self.net.must(HOST, "ovs-appctl dpctl/dump-flows").splitlines()),
            f"{title}: switch, % of a core": 100 * (switch - switch_alone) / INTERVAL_S,
            f"{title}: exporter, % of a core": 100 * exporter / INTERVAL_S,
            f"{title}: longest delay, ms": 1000 * delays[-1],
            f"{title}: the same without scrapes": 1000 * usual[-1],
        }


def measure(routers: int, scrapes: int, *, uses_own: bool) -> dict[str, float]:
    """Run this as the first process of new namespaces, whose end stops the daemons."""
    gateway = Gateway(routers, uses_own=uses_own)
    net = gateway.net
    # Let the announcements of the new addresses end.
    time.sleep(40)
    figures: dict[str, float] = {
        "OpenFlow flows": int(net.must(HOST, "ovs-ofctl dump-aggregate br-int").rpartition("=")[2]),
        "series": len(re.findall(r"^ovn_(port|gateway|floating|vip|backend|acl)_", net.must(HOST, SCRAPE), re.M)),
    }
    for title, addresses in (("quiet", gateway.floating_ips[:FEW_ADDRESSES]), ("busy", gateway.floating_ips)):
        arguments = f"{WARM_UP_S + (2 * scrapes + 1) * STEP_S} {' '.join(addresses)}"
        gateway.start("outside", f"{sys.executable} -c {quote(SEND_TO_ALL)} {arguments}", "/dev/null")
        time.sleep(WARM_UP_S)
        figures |= gateway.costs(title, scrapes)
    status = net.must(HOST, f"cat /proc/{gateway.exporter}/status")
    return figures | {"exporter, MB": int(re.findall(r"VmRSS:\s+(\d+)", status)[0]) / 1024}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--of", choices=("ours", "reference"))
    parser.add_argument("--routers", type=int, default=200)
    parser.add_argument("--scrapes", type=int, default=6)
    parser.add_argument("--json", action="store_true")
    parser.add_argument("--inside", choices=("ours", "reference"), help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.inside:
        print(json.dumps(measure(options.routers, options.scrapes, uses_own=options.inside == "ours")))
        return

    paths = {"ours": os.environ["PATH"]}
    if reference := os.environ.get("PYOVN_REFERENCE"):
        paths["reference"] = f"{reference}/bin:{reference}/sbin:{os.environ['PATH']}"
    figures = {}
    for name, path in paths.items():
        if options.of in (None, name):
            command = [*NAMESPACES, sys.executable, __file__, *sys.argv[1:], "--inside", name]
            figures[name] = [json.loads(subprocess.check_output(command, env=os.environ | {"PATH": path}))]
    print(json.dumps(figures) if options.json else "\n".join(table(figures)))


if __name__ == "__main__":
    main()
