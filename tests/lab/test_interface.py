"""The lab's Python interface: the methods of VMs, and the reasons that they give for failures."""

from __future__ import annotations

import pytest

from pyovn.lab import Mistake, Network
from pyovn.packet import pcap
from pyovn.schemas import nb, sb

pytestmark = pytest.mark.ovn("switch: {web: {subnet: [10.0.0.0/24, 'fd00::/64'], vms: [a, b, c]}}")


def test_failed_ping_gives_the_reason(ovn):
    a, b, c = ovn.vms.values()
    assert (a.ping(b).why, a.ping("fd00::3").received) == ("", 1)
    assert a.ping("10.9.0.1").why == "ping: connect: Network is unreachable"
    assert "10.0.0.99" in a.ping("10.0.0.99").why
    assert a.request(b, 80).why == "nothing listens on port 80 of 10.0.0.3"
    ovn.acl("web", "udp", "drop")
    assert a.request(b, 53, udp=True).why.startswith("ACL to-lport 1000 of switch web drops it")
    ovn.cable("c", "down")
    assert a.ping(c).why == "the cable of c is down"


def test_load_balancer_spreads_requests_over_both_backends(ovn):
    a, b, c = ovn.vms.values()
    b.serve(80)
    c.serve(80)
    ovn.router("r", "web")
    ovn.load_balancer("web", "10.7.0.1", 80, b, c)
    assert {a.request("10.7.0.1", 80).reply for _ in range(12)} == {b"b", b"c"}
    assert [len(ovn.rows(table)) for table in (nb.LoadBalancer, sb.Chassis)] == [1, 2]


def test_vms_send_and_capture_frames(ovn):
    a, b, _ = ovn.vms.values()
    with b.capture("tcp") as frames, ovn.capture("node2", "udp.dst == 6081") as tunneled:
        a.send("ip6 && tcp.dst == 22 && tcp.flags == 2", to=b)
    a.send(frames[0].data)
    assert [(each["ip6.src"], each["eth.src"], each.outwards) for each in frames] == [
        ("fd00::2", a.mac, False),
        ("fd00::3", b.mac, True),
    ]
    assert "Flags [R.]" in str(frames[1])
    assert any(frame.payload.endswith(frames[0].data) for frame in tunneled)
    assert [each.frame for each in pcap.parse(frames.pcap())] == [frame.data for frame in frames]
    with pytest.raises(KeyError):
        frames[0]["udp.dst"]
    with pytest.raises(Mistake, match="port 22"):
        b.capture("port 22")


def test_whole_shell_command_line_runs_in_the_vm(ovn):
    assert "ens3" not in ovn.vms["a"].sh("true; ip link").out

    ovn.vms["a"].sh("bash")
    assert "ens3" in ovn.must("node1", "ip link")


def test_guest_can_be_attached_to_a_port_with_any_name(ovn):
    for number, port in enumerate(["web 1", "it's", 'a "b" $(c); d', "ä=b,c"], 1):
        ovn.nbctl("lsp-add", "web", port)
        ovn.guest("node1", f"g'{number}", f"02:00:00:00:01:0{number}", f"10.0.0.10{number}/24", port=port)
        ovn.sync()
        assert ovn.nbctl("lsp-get-up", port) == "up"


def test_outside_machine_can_be_connected_before_there_is_a_central_node():
    net = Network()
    net.node("node1", "192.168.0.1")
    net.connect_outside("172.16.0.1/24")
    assert "172.16.0.1/24" in net.must("outside", "ip addr show eth0")
    assert net.find("outside").device == "eth0"


def test_argument_of_the_wrong_type_is_a_mistake(ovn):
    before = ovn.nbctl("show"), ovn.shells(), ovn.bridge_mappings("node1")
    for call in (
        lambda: ovn.physical_network("p", router=3),
        lambda: ovn.physical_network(3),
        lambda: ovn.physical_network("p", ["node1"]),
        lambda: ovn.configure_host("node1", ["a"]),
        lambda: ovn.configure_host("node1", {"a": None}),
        lambda: ovn.migrate(3, "node2"),
        lambda: ovn.migrate("a", ["node2"]),
        lambda: ovn.prepare_migration(None, "node2"),
        lambda: ovn.remove(3),
        lambda: ovn.drain(["node1"]),
        lambda: ovn.stop(3),
        lambda: ovn.switch(3),
        lambda: ovn.switch("s", 3),
        lambda: ovn.vm("v", 3),
        lambda: ovn.vm("v", "web", address=3),
        lambda: ovn.vm("v", "web", mac=3),
        lambda: ovn.router("r", "web", outside=3),
        lambda: ovn.wait("1"),
        lambda: setattr(ovn, "time_of_day", "now"),
    ):
        with pytest.raises(Mistake, match=r"^expected .*, not "):
            call()
    assert (ovn.nbctl("show"), ovn.shells(), ovn.bridge_mappings("node1")) == before


def test_time_of_day_must_be_a_date(ovn):
    for seconds in (float("nan"), float("inf"), -1, 1e300):
        with pytest.raises(Mistake, match="time_of_day"):
            ovn.time_of_day = seconds
    assert ovn.time_of_day == ovn.now
