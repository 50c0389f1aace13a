"""GSO frames and partial checksums pass between hosts on a veth, with each combination of the eBPF and Python
datapaths.
"""

import random
import socket

import pytest

from tests.integration import traffic
from tests.integration.ebpf_hosts import add_second_host, pair  # noqa: F401
from tests.integration.traffic import carried
from tests.integration.two_switches import tunnel
from tests.integration.veths import veths  # noqa: F401

pytestmark = [pytest.mark.integration, pytest.mark.long]

DATA = random.Random(1).randbytes(2_000_000)
UDP_SEGMENT = 103


def join(pair, underlay, kind="vxlan"):  # noqa: F811
    """A tunnel between the hosts, whose addresses are on the device `underlay`."""
    add_second_host(pair)
    for number, host in enumerate("ab", 1):
        pair.run("ip", "link", "set", "wire", "mtu", "1600", "up", host=host)
        if underlay != "wire":
            pair.vsctl(host, "add-br", underlay, "--", "add-port", underlay, "wire")
        pair.run(
            "sh",
            "-ec",
            f"ip addr add 192.0.2.{number}/24 dev {underlay}; ip link set {underlay} mtu 1600 up",
            host=host,
        )
        tunnel(pair, host, f"192.0.2.{3 - number}", kind)


def every_mixture(pair):  # noqa: F811
    """Yield three times: with the eBPF datapath on both hosts, on host b only, and on neither host."""
    yield
    for host in "ab":
        pair.vsctl(host, "set", "open_vswitch", ".", "other_config:fast-path=false")
        yield


def check_traffic(pair, address):  # noqa: F811
    """Check that TCP and UDP with segmentation offload arrive intact in both directions."""
    way = f"{pair.name}-g1", f"{pair.name}-g3", address
    with traffic.connections(*way) as ((near, far),):
        assert carried(near, far, DATA) == DATA
        assert carried(far, near, DATA) == DATA
    with traffic.datagrams(*way) as ends:
        for sender, receiver in (ends, ends[::-1]) * 10:
            receiver.settimeout(10)
            sender.setsockopt(socket.IPPROTO_UDP, UDP_SEGMENT, 100)
            sender.send(DATA[:1000])
            segments = []
            while len(segments) < 10:
                # Skip the one-byte probes of `datagrams`, which may have been sent more than once.
                segments += [data for data in [receiver.recv(2000)] if len(data) > 1]
            assert b"".join(segments) == DATA[:1000]


@pytest.mark.parametrize(("underlay", "kind"), [("wire", "vxlan"), ("wire", "geneve"), ("br-ex", "geneve")])
def test_gso_and_checksum_offloads_work_through_tunnels_between_hosts(pair, underlay, kind):  # noqa: F811
    join(pair, underlay, kind)
    for _ in every_mixture(pair):
        check_traffic(pair, "10.0.0.3")


@pytest.mark.parametrize("kind", ["vxlan", "geneve"])
def test_gso_and_checksum_offloads_work_in_a_tunnel_that_the_guest_terminates(pair, kind):  # noqa: F811
    join(pair, "wire", kind)
    for own, other in ((1, 3), (3, 1)):
        made = (
            f"ip link add own up type vxlan id 1 remote 10.0.0.{other} dstport 4789 dev eth0 "
            f"&& ip addr add 10.1.0.{own}/24 dev own"
        )
        if pair.run("sh", "-c", f"{made} || echo missing", host=f"g{own}"):
            pytest.skip("the kernel has no VXLAN devices")
    for _ in every_mixture(pair):
        check_traffic(pair, "10.1.0.3")
