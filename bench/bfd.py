"""Measure a gateway's BFD sessions at rest: pyovn's switch and, if `PYOVN_REFERENCE` names its directory, upstream's
userspace datapath.

    python bench/bfd.py [--of NAME] [--seconds N] [--json] [SESSIONS]

It needs root, and runs in network namespaces of its own. Each session has a Geneve port with ovn-controller's settings,
and one process answers for all peers. The CPU time includes the switch's child processes.
"""

from __future__ import annotations

import argparse
import json
import os
import socket
import struct
import subprocess
import sys
import time
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory

from host import OURS, cpu_s
from support.fleet_network import add_ports, encap_ip, insert, named, pairs
from support.fleet_site import wait_until
from support.reference import print_rounds, transact
from support.tenants import Figures, Host

from pyovn.packet import bfd
from pyovn.schemas import vswitch

IP_PKTINFO = 8
SO_RCVBUFFORCE = 33
GENEVE_PORT = 6081
INNER_HEADERS = 42
START_S = 180.0
WIRE = """
    mount -t tmpfs run /run; mount -t sysfs sys /sys; ip netns add peers; ip link set lo up
    ip link add u0 type veth peer u1 netns peers; ip link set u0 up; ip -n peers link set u1 up; ip -n peers link set lo up
    ip -n peers address add 192.0.2.2/24 dev u1; ip -n peers route add local 198.18.0.0/16 dev lo; ip netns exec peers ethtool -K u1 tx off
"""  # noqa: E501
ROUTE = "ip address add 192.0.2.1/24 dev {0}; ip link set {0} up; ip route add 198.18.0.0/16 via 192.0.2.2"


def answer_for_all_peers() -> None:
    """Answer each packet in the same tunnel, with the default intervals and detection multiplier."""
    sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    sock.setsockopt(socket.SOL_IP, IP_PKTINFO, 1)
    sock.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 1 << 24)
    sock.bind(("", GENEVE_PORT))
    while True:
        data, ((_, _, info),), _, (source, _) = sock.recvmsg(2000, 64)
        start = 8 + 4 * (data[0] & 0x3F) + INNER_HEADERS
        peer = info[8:]
        if data[start - 6 : start - 4] == bfd.PORT.to_bytes(2):
            state = bfd.INIT if data[start + 1] >> 6 == bfd.DOWN else bfd.UP
            flags = state << 6 | (bfd.FINAL if data[start + 1] & bfd.POLL else 0)
            reply = struct.pack(
                "!BBBB4s4sIII", 0x20, flags, 3, 24, peer, data[start + 4 : start + 8], 100_000, 1_000_000, 0
            )
            sender = (socket.SOL_IP, IP_PKTINFO, bytes(4) + peer + bytes(4))
            sock.sendmsg([data[: start - 2] + b"\0\0" + reply], [sender], 0, (source, GENEVE_PORT))


def start_switch(host: Host) -> None:
    subprocess.run(["sh", "-ec", WIRE], check=True, stdout=subprocess.DEVNULL)
    host.start("peers", "ip", "netns", "exec", "peers", sys.executable, __file__, "--peers")
    host.create("db", vswitch)
    host.serve("db")
    host.db = host.client("db")
    host.vsctl("--no-wait", "init")
    host.daemon("switch", "ovs-vswitchd", host.remote("db"))
    datapath = "system" if host.programs == OURS else "netdev"
    host.vsctl("add-br", "br-int", "--", "set", "Bridge", "br-int", "fail_mode=secure", f"datapath_type={datapath}")
    host.run("ovs-ofctl", "add-flow", "br-int", "actions=drop")
    if datapath == "netdev":
        host.vsctl(
            "add-br",
            "br-phy",
            "--",
            "set",
            "Bridge",
            "br-phy",
            "datapath_type=netdev",
            "--",
            "add-port",
            "br-phy",
            "u0",
        )
    subprocess.run(["sh", "-ec", ROUTE.format("br-phy" if datapath == "netdev" else "u0")], check=True)


def add_tunnels(host: Host, count: int) -> None:
    operations = []
    for number in range(count):
        options = pairs({"key": "flow", "csum": "true", "local_ip": "192.0.2.1", "remote_ip": encap_ip(number)})
        settings = pairs({"enable": "true", "check_tnl_key": "true"})
        operations.append(
            insert("Interface", f"i{number}", name=f"t{number}", type="geneve", options=options, bfd=settings)
        )
        operations.append(insert("Port", f"p{number}", name=f"t{number}", interfaces=named([f"i{number}"])))
    transact(
        host.db,
        vswitch.SCHEMA,
        [*operations, add_ports("Bridge", "br-int", named(f"p{number}" for number in range(count)))],
    )


def statuses(host: Host) -> list[dict[str, str]]:
    query = {
        "op": "select",
        "table": "Interface",
        "where": [["type", "==", "geneve"]],
        "columns": ["_uuid", "bfd_status"],
    }
    return [dict(row["bfd_status"][1]) for row in transact(host.db, vswitch.SCHEMA, [query])[0]["rows"]]


def switch_cpu_s(host: Host) -> tuple[float, float]:
    """The CPU time of the switch, and that of its children."""
    pid = host.running["switch"].pid
    children = [int(word) for file in Path(f"/proc/{pid}/task").glob("*/children") for word in file.read_text().split()]
    return cpu_s(pid), sum(map(cpu_s, children))


def measured(programs: Path, asked: argparse.Namespace) -> Figures:
    with TemporaryDirectory(prefix="bfd") as work, closing(Host(Path(work, "gateway"), programs)) as host:
        start_switch(host)
        add_tunnels(host, asked.sessions)
        wait_until(lambda: time.sleep(1) or all(status.get("state") == "up" for status in statuses(host)), START_S)
        time.sleep(5)
        flaps = sum(int(status.get("flap_count", 0)) for status in statuses(host))
        before = switch_cpu_s(host)
        start = time.monotonic()
        time.sleep(asked.seconds)
        own, children = (100 * (new - old) / (time.monotonic() - start) for old, new in zip(before, switch_cpu_s(host)))
        yield "share of a core, %", own + children
        yield "  of that in child processes, %", children
        yield "sessions that are up", sum(status.get("state") == "up" for status in statuses(host))
        yield "changes of state at rest", sum(int(status.get("flap_count", 0)) for status in statuses(host)) - flaps


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--of", default="", metavar="NAME")
    parser.add_argument("--seconds", type=int, default=15)
    parser.add_argument("--json", action="store_true")
    parser.add_argument("--peers", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--inside", type=Path, help=argparse.SUPPRESS)
    parser.add_argument("sessions", type=int, nargs="?", default=500)
    asked = parser.parse_args()
    if asked.peers:
        answer_for_all_peers()
    if asked.inside:
        print(json.dumps(dict(measured(asked.inside, asked))))
        return
    implementations = {"ours": OURS} | (
        {"reference": Path(os.environ["PYOVN_REFERENCE"])} if "PYOVN_REFERENCE" in os.environ else {}
    )
    command = ["unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc", sys.executable, *sys.argv, "--inside"]
    results = {
        name: json.loads(subprocess.check_output([*command, path]))
        for name, path in implementations.items()
        if asked.of in name
    }
    if asked.json:
        print(json.dumps(results))
    else:
        print_rounds(f"{asked.sessions} sessions", {name: [list(figures.items())] for name, figures in results.items()})


if __name__ == "__main__":
    main()
