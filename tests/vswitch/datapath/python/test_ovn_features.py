"""With OVN's own flows, established connections use the exact-match cache, whichever features the network has."""

import pytest

from pyovn.lab import load
from pyovn.vswitch.datapath.python.exact_match import ExactMatchCache

pytestmark = [pytest.mark.long, pytest.mark.essential]

NETWORK = """
switch:
  front: {subnet: [10.0.1.0/24, "fd01::/64"]}
  back: {subnet: [10.0.2.0/24, "fd02::/64"]}
vm:
  web: {switch: front, host: node2}
  near: {switch: front, host: node2}
  db: {switch: back, host: node1}
router:
  edge: {switches: [front, back], outside: 198.51.100.10/24, gateway: node1}
"""
BALANCER = "lb-add lb 10.9.9.9 10.0.2.2 -- --may-exist lb-add lb fd09::9 fd02::2"
VIPS = ("10.9.9.9", "fd09::9")
FEATURES = {
    "none": ("sync", ()),
    "port security": ("lsp-set-port-security web '02:00:0a:00:01:02 10.0.1.2 fd01::2'", ()),
    "ACLs": ("acl-add front from-lport 9 ip allow-related -- acl-add front to-lport 9 'tcp.dst == 22' reject", ()),
    "stateless ACLs": (
        "acl-add front from-lport 9 ip allow-stateless -- acl-add front to-lport 9 ip allow-stateless",
        (),
    ),
    "switch balancer": (f"{BALANCER} -- ls-lb-add front lb", VIPS),
    "router balancer": (f"{BALANCER} -- lr-lb-add edge lb", ()),
    "affinity": (f"{BALANCER} -- ls-lb-add front lb -- set Load_Balancer lb options:affinity_timeout=60", VIPS),
    "floating IP": ("lr-nat-add edge dnat_and_snat 198.51.100.20 10.0.1.2 web 02:00:00:00:00:20", ()),
    "gateway MTU": ("set Logical_Router_Port edge-outside options:gateway_mtu=1500", ()),
    "ECMP": (
        "lr-route-add edge 198.51.100.1/32 198.51.100.1 -- --ecmp lr-route-add edge 198.51.100.1/32 198.51.100.2",
        (),
    ),
    "policy": ("lr-policy-add edge 9 'ip4.dst == 10.0.2.2' reroute 10.0.2.2 pkt_mark=7", ()),
    "DSCP": ("qos-add front from-lport 9 ip dscp=10", ()),
    "unknown addresses": ("add Logical_Switch_Port web addresses unknown -- lsp-set-port-security web", ()),
}


@pytest.mark.parametrize("feature", FEATURES)
def test_only_the_first_packets_of_a_connection_go_through_the_megaflows(feature, monkeypatch):
    net = load(NETWORK)
    commands, more = FEATURES[feature]
    slow = []
    enter = ExactMatchCache.follow
    net.must("node1", f"ovn-nbctl --wait=hv {commands}")
    net.must("outside", "ip addr add 198.51.100.2/24 dev eth0")
    for server in ("near", "db", "outside"):
        net.must(server, "iperf3 -s -D")
    # Count the calls of `follow`, one for each packet that went through the megaflows. The external network is a hub,
    # so the count includes frames that the second host gets and drops.
    monkeypatch.setattr(ExactMatchCache, "follow", lambda *arguments: (slow.append(1), enter(*arguments))[1])
    counts = {}
    for address in ("10.0.1.3", "fd01::3", "10.0.2.2", "fd02::2", "198.51.100.1", *more):
        for command in (f"iperf3 -n 60K -c {address}", f"ping -c 40 -i 0.01 {address}"):
            slow.clear()
            net.must("web", command)
            counts[command] = len(slow)
    assert {command: count for command, count in counts.items() if not 0 < count < 35} == {}
