"""The part of module.py that runs in the guest: `traffic.py REFERENCE FOLDER OFPORT…`.

The guest's clock advances one nanosecond per instruction, whichever process executes it. The last line of the output
repeats the figures as JSON, for `make figures`.
"""

from __future__ import annotations

import ctypes
import json
import os
import select
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

ADDRESSES = {"vm1": "10.0.1.11", "vm2": "10.0.2.12", "vm3": "10.0.2.13"}
VIP = "10.96.0.1"
ROUNDS = 3
ROUND_S = 0.3
REFERENCE, FOLDER, *PORTS = sys.argv[1:]
SWITCHES = {"ours": f"{sys.executable} -m pyovn.programs.ovs_vswitchd", "Open vSwitch": "ovs-vswitchd"}
_setns = ctypes.CDLL(None).setns


def sh(script: str) -> str:
    """Run a shell script with upstream's tools in PATH, and return its output."""
    places = {f"OVS_{name}DIR": "/run" for name in ("RUN", "LOG", "DB")}
    places["OVS_PKGDATADIR"] = f"{REFERENCE}/share/openvswitch"
    env = {"PATH": f"{REFERENCE}/bin:{REFERENCE}/sbin:/usr/bin:/usr/sbin", "OVS_RESOLV_CONF": "/dev/null", **places}
    return subprocess.run(["sh", "-ec", script], env=env, check=True, text=True, stdout=subprocess.PIPE).stdout


@contextmanager
def inside(vm: str) -> Iterator[None]:
    """Enter a VM's network namespace for the block."""
    with open("/proc/self/ns/net") as home, open(f"/run/netns/{vm}") as there:
        _setns(there.fileno(), 0)
        yield
        _setns(home.fileno(), 0)


class Traffic:
    """Runs the client and the server of each exchange in one thread, so that the CPU is never idle.

    Client sockets are created in the current network namespace.
    """

    def __init__(self) -> None:
        self.tcp = []
        self.udp = []
        for vm in ("vm2", "vm3"):
            with inside(vm):
                self.tcp.append(socket.create_server(("", 80)))
                self.udp.append(socket.socket(type=socket.SOCK_DGRAM))
                self.udp[-1].bind(("", 80))

    def _open(self, address: str) -> tuple[socket.socket, socket.socket]:
        client = socket.socket()
        client.connect((address, 80))
        return client, select.select(self.tcp, [], [], 30)[0][0].accept()[0]

    def connection(self, address: str) -> None:
        """Open a connection, send a byte each way, and close it."""
        client, server = self._open(address)
        with client, server:
            client.send(b"?")
            server.send(server.recv(1))
            client.recv(1)

    def query(self) -> None:
        """Send a datagram from a new port to the load balancer, and receive the reply."""
        with socket.socket(type=socket.SOCK_DGRAM) as client:
            client.sendto(b"?", (VIP, 80))
            server = select.select(self.udp, [], [], 30)[0][0]
            server.sendto(*server.recvfrom(1))
            client.recv(1)

    def transfer(self) -> None:
        """Send 16 MB over a new TCP connection."""
        client, server = self._open(ADDRESSES["vm2"])
        piece = bytearray(1 << 15)
        with client, server:
            for _ in range(512):
                client.sendall(piece)
                server.recv_into(piece, 0, socket.MSG_WAITALL)


def cost(exchange: Callable[[], None], seconds: float) -> float:
    """The mean number of instructions per exchange, over `seconds` of guest time."""
    began = time.monotonic()
    count = 0
    while not count or time.monotonic() - began < seconds:
        exchange()
        count += 1
    return (time.monotonic() - began) * 1e9 / count


def observed(kinds: dict[str, Callable[[], None]]) -> dict[str, float]:
    """The instructions per exchange for two kinds of exchange while `pyovn observe` runs.

    The guest has no ovn-controller, so the result omits ovn-controller's work.
    """
    command = [sys.executable, "-m", "pyovn.programs.pyovn", "observe"]
    env = {"OVS_RUNDIR": "/run", "OVN_RUNDIR": "/run"}
    with (
        subprocess.Popen(command, env=env, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as observer,
        inside("vm1"),
    ):
        observer.stderr.readline()
        found = {}
        for name in ("a balanced TCP connection", "16 MB by TCP"):
            cost(kinds[name], 1)
            found[f"{name}, observed"] = cost(kinds[name], 1)
        observer.terminate()
    return found


def measure(switch: str, traffic: Traffic) -> dict[str, float]:
    """Start ovs-vswitchd with the command `switch`, and return the instructions for each kind of exchange."""
    sh(f"""{switch} --pidfile --detach -vconsole:off
        ovs-ofctl add-tlv-map br-int '{{class=0x102,type=0x80,len=4}}->tun_metadata0'
        ovs-ofctl -O OpenFlow15 add-groups br-int {FOLDER}/groups
        ovs-ofctl -O OpenFlow15 --bundle add-flows br-int {FOLDER}/flows
        sleep 3""")
    kinds = {
        "a balanced TCP connection": lambda: traffic.connection(VIP),
        "a direct TCP connection": lambda: traffic.connection(ADDRESSES["vm2"]),
        "a balanced UDP query": traffic.query,
        "16 MB by TCP": traffic.transfer,
    }
    with inside("vm1"):
        figures = {"the first connection, which makes megaflows": cost(kinds["a balanced TCP connection"], 0)}
        for name, exchange in kinds.items():
            cost(exchange, ROUND_S)
            figures[name] = statistics.median(cost(exchange, ROUND_S) for _ in range(ROUNDS))
    figures["megaflows for all this"] = sh("ovs-dpctl dump-flows").count("eth_type(0x0800)")
    if switch == SWITCHES["ours"]:
        figures |= observed(kinds)
    sh(
        "ovs-appctl dpctl/flush-conntrack; ovs-appctl exit --cleanup; while [ -e /run/ovs-vswitchd.pid ]; "
        "do sleep 0.1; done"
    )
    return figures


def main() -> None:
    sh("""modprobe -a openvswitch veth nf_conntrack_netlink; ovsdb-tool create
        ovsdb-server --remote=punix:/run/db.sock --detach -vconsole:off
        ovs-vsctl --no-wait init -- set open_vswitch . other_config:max-idle=600000 -- add-br br-int -- set-fail-mode br-int secure""")  # noqa: E501
    for (vm, address), port in zip(ADDRESSES.items(), PORTS):
        sh(f"""ip netns add {vm}; ip link add {vm} up type veth peer name eth0 address 02:00:00:00:00:0{vm[-1]} netns {vm}
            ip -n {vm} addr add {address}/24 dev eth0; ip -n {vm} link set eth0 up; ip -n {vm} route add default via {address[:7]}1
            ip netns exec {vm} sysctl -qw net.ipv4.tcp_max_tw_buckets=0
            ovs-vsctl --no-wait add-port br-int {vm} -- set interface {vm} ofport_request={port}""")  # noqa: E501
    traffic = Traffic()
    ours, theirs = (measure(switch, traffic) for switch in SWITCHES.values())
    print(f"Linux {os.uname().release}, {sh('ovs-vswitchd --version').splitlines()[0]}")
    print(f"{'instructions of all processes for':45}{'ours':>14}{'Open vSwitch':>14}")
    for name, value in ours.items():
        print(
            f"{name:45}{value:14,.0f}"
            + (f"{theirs[name]:14,.0f}{value / theirs[name]:8.2f} x" if name in theirs else "")
        )
    print(json.dumps(dict(zip(SWITCHES, (ours, theirs)))))


if __name__ == "__main__":
    main()
