"""OVN's sampling, from northbound rows to IPFIX messages that Wireshark decodes."""

import shutil
import subprocess

import pytest

from pyovn.lab import load

pytestmark = pytest.mark.long

TOPOLOGY = """
hosts: 2
switch:
  web: {subnet: [10.0.1.0/24, "fd00:1::/64"]}
vm:
  vm1: {switch: web, host: node1}
  vm2: {switch: web, host: node1}
"""
APP = 42
POINT = 1001


def sampling(probability=65535, settings=""):
    """A network whose only ACL samples its packets, for a collector on the second host."""
    net = load(TOPOLOGY)
    target = net.addresses["node2"]
    net.must(
        "node1",
        f"""ovs-vsctl --id=@br get bridge br-int -- --id=@i create ipfix 'targets="{target}:4739"' {settings}"""
        " -- create flow_sample_collector_set id=7 bridge=@br ipfix=@i",
    )
    net.must("node1", f"ovn-nbctl create sampling_app type=acl-new id={APP}")
    collector = net.must(
        "node1", f"ovn-nbctl create sample_collector id=1 name=c set_id=7 probability={probability}"
    ).strip()
    net.must(
        "node1",
        f"ovn-nbctl --wait=hv --id=@s create sample collectors={collector} metadata={POINT}"
        " -- --sample-new=@s acl-add web from-lport 1 udp allow",
    )
    return net


def decoded(frames, tmp_path, *fields):
    if not shutil.which("tshark"):
        pytest.skip("tshark is not installed")
    (tmp_path / "ipfix.pcap").write_bytes(frames.pcap())
    command = [
        "tshark",
        "-n",
        "-r",
        tmp_path / "ipfix.pcap",
        "-T",
        "fields",
        *(f"-ecflow.{field}" for field in fields),
        "-e_ws.expert",
    ]
    return [
        line.split() for line in subprocess.run(command, check=True, capture_output=True, text=True).stdout.splitlines()
    ]


@pytest.mark.essential
def test_records_have_the_acl_observation_point_and_the_packet_fields(tmp_path):
    net = sampling(settings="cache_active_timeout=5 cache_max_flows=100")
    vm1 = net.vms["vm1"]
    vm2 = net.vms["vm2"]
    with net.capture("node2", "udp.dst == 4739") as frames:
        for packet in ("ip4", "ip4", "ip4", "ip6"):
            vm1.send(f"{packet} && udp.src == 1000 && udp.dst == 53", to=vm2, payload=bytes(72))
        net.wait(4)
        assert not frames
        net.wait(2)
    domain = str(APP << 24 | 1)
    fields = (
        "od_id",
        "sequence",
        "observation_point_id",
        "srcaddr",
        "srcaddrv6",
        "dstport",
        "packets",
        "octets",
        "flow_end_reason",
    )
    assert decoded(frames, tmp_path, *fields) == [
        [domain, "0", str(POINT), "10.0.1.2", "53", "3", "300", "2"],
        [domain, "1", str(POINT), "fd00:1::2", "53", "1", "120", "2"],
    ]
    assert "id   7: flows=2, current flows=0, sampled pkts=4, ipv4 ok=3, ipv6 ok=1" in net.must(
        "node1", "ovs-ofctl dump-ipfix-flow br-int"
    )


def test_packet_count_is_scaled_by_the_sampling_probability(tmp_path):
    net = sampling(probability=65535 // 5, settings="cache_active_timeout=4000 cache_max_flows=100")
    with net.capture("node2", "udp.dst == 4739") as frames:
        for _ in range(300):
            net.vms["vm1"].send("udp.src == 1000 && udp.dst == 53", to=net.vms["vm2"])
        net.must("node1", "ovs-vsctl --all destroy flow_sample_collector_set")
        net.wait(1)
    ((packets, reason),) = decoded(frames, tmp_path, "packets", "flow_end_reason")
    assert (200 < int(packets) < 400, int(packets) % 5, reason) == (True, 0, "4")
    assert "flow_sample" not in net.must("node1", "ovs-dpctl dump-flows")


def test_invalid_collector_address_is_reported():
    net = sampling(settings="""'targets="collector.example:1"'""")
    assert "the IPFIX target 'collector.example:1' is not supported" in net.must("node1", "ovs-vsctl show")
