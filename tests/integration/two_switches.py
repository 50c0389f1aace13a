"""Helpers that build two hosts without OVN: a guest on each, and a tunnel between their bridges that the eBPF datapath
can carry.
"""

from __future__ import annotations

import os
import re
import select
import socket
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import pytest

from pyovn.runtime.process.descriptors import pidfd_open
from tests.integration import traffic
from tests.integration.veths import Veths
from tests.waiting import PATIENCE_S, eventually

UNDERLAYS = {4: ("192.0.2.{}", 24), 6: ("fd00::{}", 64)}
FRAME = bytes.fromhex("02000000000902000000000188b5") + bytes(1000)
KEEP_NEIGHBORS = (
    "ip -4 neigh | while read -r address _ device _; do ip neigh change $address dev $device nud permanent; done"
)
FEW = 100
"""An upper bound on upcalls: more than neighbor discovery and a few handshakes need, but far fewer than the packets of
20 MB.
"""


def appctl(veths: Veths, host: str, *words: str) -> str:
    """Run an ovs-appctl command on a host's ovs-vswitchd."""
    return veths.program("ovs_appctl", "-t", f"{veths.folder}/{host}/ovs-vswitchd.ctl", *words, host=host)


def need_fast_path(veths: Veths) -> None:
    provider = appctl(veths, "a", "dpif/show-provider")
    if not provider.startswith("eBPF"):
        assert re.search(
            "^Linux|not permitted|not implemented|ordering of .* is not supported|untested on Arm64", provider
        ), provider
        pytest.skip(provider)


@contextmanager
def ending(veths: Veths, host: str, daemon: str) -> Iterator[int]:
    """Yield a daemon's pid, for the block to stop it, and then wait until the process has exited."""
    pid = int((veths.folder / host / f"{daemon}.pid").read_text())
    with open(pidfd_open(pid)) as process:
        yield pid
        assert select.select([process], [], [], PATIENCE_S)[0]


def stop_switch(veths: Veths, host: str, *options: str) -> None:
    with ending(veths, host, "ovs-vswitchd"):
        appctl(veths, host, "exit", *options)


def start_with(veths: Veths, code: str) -> None:
    """Start host a's ovs-vswitchd in a process that first runs the Python `code`, for example to patch a constant."""
    site = veths.folder / "site"
    site.mkdir(exist_ok=True)
    (site / "sitecustomize.py").write_text(code)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", str(site), prepend=":")
        veths.start_switch("a")


def to_daemon(veths: Veths, host: str) -> int:
    """The number of packets that the kernel has passed to a host's ovs-vswitchd, from ports and from tunnels."""
    text = veths.run("cat", "/proc/net/dev", "/proc/net/snmp", "/proc/net/snmp6", host=host)
    # With a kernel tunnel device, the UDP counters include packets that never reach the daemon, so leave them out.
    sockets = "" if "_sys_" in text else "|Udp:|Udp6InDatagrams"
    return sum(map(int, re.findall(rf"(?:ovs-uplink:(?:\s*\d+\b){{9}}{sockets})\s+(\d+)", text)))


def into_kernel(veths: Veths, near: socket.socket, far: socket.socket) -> None:
    """Exchange datagrams until they no longer cause upcalls."""

    def upcalls() -> int:
        return sum(to_daemon(veths, host) for host in "ab" if host in veths.namespaces)

    def bypasses() -> bool:
        before = upcalls()
        return all(traffic.answered(near, far, PATIENCE_S) for _ in range(20)) and upcalls() - before < 20

    eventually(bypasses)


@contextmanager
def exchange(veths: Veths, client: str, server: str, address: str) -> Iterator[tuple[socket.socket, socket.socket]]:
    """Yield both sockets of a UDP connection that the kernel forwards without upcalls.

    The guests' neighbor entries are made permanent, because ARP would need the daemon.
    """
    with traffic.datagrams(f"{veths.name}-{client}", f"{veths.name}-{server}", address) as ends:
        into_kernel(veths, *ends)
        for machine in (client, server):
            veths.run("sh", "-ec", KEEP_NEIGHBORS, host=machine)
        yield ends


def passes(near: socket.socket, far: socket.socket) -> bool:
    """Whether a datagram arrives within 0.2 s, as it does when the kernel forwards it."""
    mark = os.urandom(8)
    near.send(mark)
    far.settimeout(0.2)
    with suppress(TimeoutError):
        while far.recv(100) != mark:
            pass
        return True
    return False


def ip(veths: Veths, host: str, *lines: str) -> None:
    """Run `ip` commands on a host."""
    veths.run("sh", "-ec", "; ".join(f"ip {line}" for line in lines), host=host)


def cable(veths: Veths, one: str, other: str, name: str = "wire", mtu: int = 1500) -> None:
    """A veth pair that has the same name in both namespaces."""
    ip(veths, one, f"link add {name} mtu {mtu} up type veth peer name {name} mtu {mtu} netns {veths.name}-{other}")
    ip(veths, other, f"link set {name} up")


def silent_port(veths: Veths, name: str, *options: str) -> None:
    """A port of host a's br0 whose other end, `NAME-peer`, is on the same host and sends nothing by itself."""
    steps = (f"link set {end} {what}" for what in ("addrgenmode none", "up") for end in (name, f"{name}-peer"))
    ip(veths, "a", f"link add {name} type veth peer name {name}-peer", *steps)
    veths.vsctl("a", *options, "add-port", "br0", name)


def second_host(veths: Veths) -> None:
    """Add host b with br0 and the guest g2 (10.0.0.2), and add the guest g1 (10.0.0.1) to host a."""
    veths.namespace("b")
    veths.start("b")
    veths.vsctl("b", "add-br", "br0")
    veths.guest("a", "g1", "10.0.0.1")
    veths.guest("b", "g2", "10.0.0.2")


def tunnel(veths: Veths, host: str, remote: str, kind: str = "vxlan") -> None:
    """Add the tunnel port `tun`, on VXLAN's UDP port whatever its `kind`.

    On a kernel that has VXLAN devices but no Geneve devices, `kind` thus selects whether a kernel tunnel device is
    used.
    """
    options = (
        f"type={kind}",
        "options:dst_port=4789",
        f'options:remote_ip="{remote}"',
        "options:key=5",
        "options:csum=false",
    )
    veths.vsctl(host, "add-port", "br0", "tun", "--", "set", "interface", "tun", *options)


def connect(veths: Veths, version: int = 4, kind: str = "vxlan") -> None:
    """Connect hosts a and b by a veth pair and a tunnel.

    Their underlay addresses end in 1 and 2, and every MTU is 1500.
    """
    second_host(veths)
    cable(veths, "a", "b")
    address, length = UNDERLAYS[version]
    for number, host in enumerate("ab", 1):
        ip(veths, host, f"addr add {address.format(number)}/{length} dev wire" + " nodad" * (version == 6))
        tunnel(veths, host, address.format(3 - number), kind)
