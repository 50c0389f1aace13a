"""Two hosts without OVN: a machine on each, and a tunnel between their bridges that the kernel fast path can carry."""

from __future__ import annotations

import pytest

from tests.integration.test_system_ports import Veths

UNDERLAYS = {4: ("192.0.2.{}", 24), 6: ("fd00::{}", 64)}


def appctl(veths: Veths, host: str, *words: str) -> str:
    """A management command for a host's switch."""
    return veths.program("ovs_appctl", "-t", f"{veths.folder}/{host}/ovs-vswitchd.ctl", *words, host=host)


def need_fast_path(veths: Veths) -> None:
    if "fast path: in the kernel" not in appctl(veths, "a", "dpif/show"):
        pytest.skip("the kernel takes no programs")


def ip(veths: Veths, host: str, *lines: str) -> None:
    """Run these commands of `ip`."""
    veths.run("sh", "-ec", "; ".join(f"ip {line}" for line in lines), host=host)


def cable(veths: Veths, one: str, other: str, name: str = "wire", mtu: int = 1500) -> None:
    """A veth pair that has the same name in both namespaces."""
    ip(veths, one, f"link add {name} mtu {mtu} up type veth peer name {name} mtu {mtu} netns {veths.name}-{other}")
    ip(veths, other, f"link set {name} up")


def second_host(veths: Veths) -> None:
    """Host b with br0 and machine g2 (10.0.0.2), and machine g1 (10.0.0.1) on host a."""
    veths.namespace("b")
    veths.start("b")
    veths.vsctl("b", "add-br", "br0")
    veths.guest("a", "g1", "10.0.0.1")
    veths.guest("b", "g2", "10.0.0.2")


def tunnel(veths: Veths, host: str, remote: str) -> None:
    """The VXLAN port `tun`."""
    options = "type=vxlan", f'options:remote_ip="{remote}"', "options:key=5", "options:csum=false"
    veths.vsctl(host, "add-port", "br0", "tun", "--", "set", "interface", "tun", *options)


def connect(veths: Veths, version: int = 4) -> None:
    """Both hosts on one cable, with addresses that end in 1 and 2; every MTU is 1500."""
    second_host(veths)
    cable(veths, "a", "b")
    address, length = UNDERLAYS[version]
    for number, host in enumerate("ab", 1):
        ip(veths, host, f"addr add {address.format(number)}/{length} dev wire" + " nodad" * (version == 6))
        tunnel(veths, host, address.format(3 - number))
