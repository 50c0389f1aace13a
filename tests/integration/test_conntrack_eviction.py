"""One zone or client cannot fill the conntrack table and keep others from opening connections, on the eBPF and Python
datapaths.
"""

from __future__ import annotations

import re
from collections import Counter

import pytest

from pyovn.vswitch.datapath.ebpf.program.stages import ACK, RST, SYN
from tests.integration import traffic
from tests.integration.conversations import raw_socket
from tests.integration.ebpf_hosts import counter, hosts, set_flows  # noqa: F401
from tests.integration.two_switches import appctl, silent_port
from tests.integration.veths import veths  # noqa: F401
from tests.vswitch.conntrack.frames import tcp, udp
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

TABLE = 900
SERVER = 200
REMOTE = 201
SHARED = 9
GREEDY, QUIET, BEHIND_ROUTER = 1, 2, 3
"""Local clients. Each client's conntrack zone has the same number as the client."""
FAR_GREEDY, FAR_QUIET, CROWD = 4, 5, range(64, 192)
"""Clients on other hosts, which have no conntrack zone of their own on this host."""
MARKER = bytes.fromhex("02000000000902000000000188b5") + bytes(50)


class Bridge:
    """A bridge that forwards all packets from p1 to p2.

    Connections to `REMOTE` are also tracked in the conntrack zone `SHARED`.
    """

    def __init__(self, lab, provider, near, far):
        self.lab = lab
        self._near = near
        self._far = far
        self.prefix = "ebpf_" * (provider == "ebpf")

    def passes(self, frame):
        """Whether a frame is forwarded. A marker frame follows it, so that a drop is detected without a timeout."""
        self._near.send(frame)
        self._near.send(MARKER)
        return len(list(iter(lambda: self._far.recv(2000), MARKER))) > 0

    def connect(self, client, port, server=SERVER):
        out = (port, 80)
        back = (80, port)
        handshake = (client, server, out, SYN, 1), (server, client, back, SYN | ACK, 1), (client, server, out, ACK, 2)
        return all(
            self.passes(tcp(4, src, dst, ports, flags, seq=seq, ack=2)) for src, dst, ports, flags, seq in handshake
        )

    def fill(self, ports, client=GREEDY):
        return sum(self.connect(client, port, REMOTE) for port in ports)

    def flood(self, ports, client=GREEDY):
        return sum(self.passes(tcp(4, client, REMOTE, (port, 80), SYN)) for port in ports)

    def count(self, zone, client):
        return appctl(self.lab, "a", "dpctl/dump-conntrack", f"zone={zone}").count(f"orig=(src=10.0.0.{client},")

    def established(self):
        return Counter(
            map(int, re.findall(r"zone=(\d+).*ASSURED", appctl(self.lab, "a", "dpctl/dump-conntrack", "-m")))
        )


@pytest.fixture(params=["ebpf", "python"])
def bridge(hosts, request):  # noqa: F811
    hosts.vsctl(
        "a",
        "set",
        "open_vswitch",
        ".",
        f"other_config:datapath-provider={request.param}",
        "other_config:max-idle=600000",
    )
    for number in (1, 2):
        silent_port(hosts, f"p{number}")
    lines = [
        "priority=0 actions=output:p2",
        "priority=1,ip actions=resubmit(,1)",
        "table=1,priority=0 actions=output:p2",
    ]
    for client in (GREEDY, QUIET, BEHIND_ROUTER):
        lines += [f"ip,nw_{end}=10.0.0.{client} actions=ct(commit,zone={client},table=1)" for end in ("src", "dst")]
    lines += [
        f"table=1,ip,nw_{end}=10.0.0.{REMOTE} actions=ct(commit,zone={SHARED}),output:p2" for end in ("src", "dst")
    ]
    set_flows(hosts, "a", lines)
    with traffic.inside(f"{hosts.name}-a"), raw_socket("p1-peer") as near, raw_socket("p2-peer") as far:
        # Install all megaflows first, so that later packets stay in the datapath and cannot overtake each other.
        for client in (GREEDY, QUIET, BEHIND_ROUTER, FAR_GREEDY, FAR_QUIET, CROWD[0], CROWD[-1]):
            frames = [udp(4, client, SERVER, 2000, 53), MARKER]
            for server in (SERVER, REMOTE):
                frames += [
                    tcp(4, client, server, (2000, 80), SYN),
                    tcp(4, server, client, (80, 2000), SYN | ACK, ack=2),
                ]
            for frame in frames:
                near.send(frame)
                far.recv(2000)
        appctl(hosts, "a", "dpctl/flush-conntrack")
        appctl(hosts, "a", "dpctl/ct-set-maxconns", str(TABLE))
        yield Bridge(hosts, request.param, near, far)


def test_udp_flood_evicts_only_its_own_unreplied_conntrack_entries(bridge):
    assert all(bridge.connect(QUIET, port) for port in range(2000, 2020))
    assert bridge.passes(udp(4, QUIET, SERVER, 2000, 53))
    assert all(bridge.passes(udp(4, GREEDY, SERVER, port, 53)) for port in range(2000, 2000 + 2 * TABLE))
    assert "zone=2,limit=0,count=21" in appctl(bridge.lab, "a", "dpctl/ct-get-limits", "zone=2")
    # These connections need more entries than the conntrack table has free, so they must evict the flood's entries.
    assert all(bridge.connect(QUIET, port) for port in range(3000, 3200))
    assert bridge.established() == {QUIET: 220}
    eventually(lambda: counter(bridge.lab, f"{bridge.prefix}conntrack_evicted") > TABLE)
    assert (bridge.lab.folder / "a/ovs-vswitchd.log").read_text().count("are evicted") == 1


def test_established_connections_of_one_zone_leave_conntrack_space_for_other_zones(bridge):
    assert all(bridge.connect(QUIET, port) for port in range(2000, 2020))
    taken = bridge.fill(range(2000, 2000 + TABLE))
    assert 0.4 * TABLE < taken < 0.44 * TABLE
    assert bridge.fill(range(3000, 3040), BEHIND_ROUTER) == 40
    assert all(bridge.connect(QUIET, port) for port in range(3000, 3010))
    assert bridge.established() == {GREEDY: taken, QUIET: 30, BEHIND_ROUTER: 40, SHARED: taken + 40}
    eventually(
        lambda: counter(bridge.lab, "ebpf_drop_conntrack_full" if bridge.prefix else "conntrack_full") >= TABLE - taken
    )


def test_syn_flood_does_not_evict_other_clients_handshakes_in_a_shared_zone(bridge):
    assert bridge.fill(range(2000, 2350)) == 350
    # After this flood, the client has used up its share of the table, but has few unanswered connections of its own
    # that could be evicted.
    bridge.flood(range(3000, 3100))
    assert all(bridge.passes(tcp(4, BEHIND_ROUTER, REMOTE, (port, 80), SYN)) for port in range(3000, 3010))
    bridge.flood(range(5000, 5300))
    assert bridge.count(SHARED, BEHIND_ROUTER) == 10


def test_zone_cannot_gain_conntrack_entries_by_evicting_those_of_its_routers_zone(bridge):
    """Otherwise each query by a neighbor would hand a free conntrack entry to the greedy zone, until no
    entry is left.
    """
    assert all(bridge.passes(tcp(4, BEHIND_ROUTER, REMOTE, (port, 80), SYN)) for port in range(3000, 3020))
    assert bridge.fill(range(2000, 2000 + TABLE // 2)) < TABLE // 2
    assert bridge.count(SHARED, BEHIND_ROUTER) == 20


def test_zone_over_its_share_cannot_take_the_entries_that_other_zones_have_freed(bridge):
    assert sum(bridge.connect(GREEDY, port) for port in range(2000, 2700)) == 686
    for port in range(2000, 2060):
        assert bridge.passes(tcp(4, QUIET, SERVER, (port, 80), SYN))
        assert bridge.passes(tcp(4, SERVER, QUIET, (80, port), RST | ACK, ack=2))
        assert not bridge.connect(GREEDY, 1000 + port)


def test_one_client_cannot_use_all_conntrack_entries_of_its_zone(bridge):
    assert bridge.fill(range(2000, 2600), FAR_GREEDY) == 600
    assert bridge.flood(range(3000, 3020), FAR_QUIET) == 20
    bridge.flood(range(3000, 3400), FAR_GREEDY)
    assert bridge.count(SHARED, FAR_QUIET) == 20
    taken = 600 + bridge.fill(range(4000, 4300), FAR_GREEDY)
    assert taken < 0.77 * TABLE
    assert all(bridge.connect(QUIET, port) for port in range(3000, 3080))
    assert bridge.fill(range(4000, 4040), FAR_QUIET) == 40
    assert bridge.established() == {QUIET: 80, SHARED: taken + 40}


def test_flooding_client_loses_entries_when_other_clients_open_connections(bridge):
    """Otherwise the flooding client could later turn all the conntrack entries that it once held into established
    connections.
    """
    bridge.flood(range(2000, 2500))
    assert bridge.fill(range(2000, 2045), BEHIND_ROUTER) == 45
    bridge.fill(range(3000, 3500))
    assert bridge.fill(range(3000, 3025), BEHIND_ROUTER) == 25


def test_flood_from_many_addresses_leaves_conntrack_space_in_its_zone_and_in_others(bridge):
    assert bridge.fill(range(2000, 2020), FAR_QUIET) == 20
    for client in CROWD:
        bridge.flood(range(2000, 2008), client)
    assert bridge.fill(range(3000, 3020), FAR_QUIET) == 20
    assert all(bridge.connect(QUIET, port) for port in range(3000, 3100))
