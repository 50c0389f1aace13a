"""TCP connections through the routers of `gateway/site.py`, with both their ends in hand."""

from ipaddress import ip_address
from itertools import count
from typing import NamedTuple

COPY = "ovn-copy-connections=true"
NO_COPY = "ovn-copy-connections=false"
VIP = "172.16.0.50"
LASTING_S = 5
"""By this age, a connection has been copied."""
STEP_S = 0.01
TALKING = 6
"""In `chatter`, a connection begins in each step, and talks for this many steps."""


class Pair(NamedTuple):
    client: object
    server: object


class Traffic:
    def __init__(self, site):
        self.site = site
        net = site.net
        self._guests = {name: vm.guest for name, vm in net.vms.items()}
        self._guests |= {name: net.machines[name].guests["eth0"] for name in ("outside", "second")}
        self._accepted = []
        self._ports = count(20000)
        for guest in self._guests.values():
            guest.stack.tcp.servers[80] = self._note
        site.nbctl(f"--wait=hv lb-add vip {VIP}:80 10.0.1.2:80,10.0.2.2:80 tcp -- lr-lb-add r1 vip")

    def _note(self, connection, _):
        if not any(connection is known for known in reversed(self._accepted)):
            self._accepted.append(connection)

    def run(self, seconds):
        for guest in self._guests.values():
            guest.wake()
        self.site.net.wait(seconds)

    def connect(self, sender, address, source_port=None):
        """A new connection, or None if it is not established at once."""
        before = len(self._accepted)
        client = self._guests[sender].open_tcp(ip_address(address), 80, source_port=source_port or next(self._ports))
        self.run(0.05)
        if client.connected and len(self._accepted) == before + 1:
            return Pair(client, self._accepted[-1])
        client.abort()
        return None

    def open(self):
        """Connections through SNAT, also with a changed port, and through the VIP."""
        port = next(self._ports)
        senders = [name for name in ("far", "own") if self.site.net.vms[name].is_running]
        pairs = [self.connect(sender, "172.16.0.1", port) for sender in senders]
        pairs += [self.connect("outside", VIP) for _ in range(2)]
        assert all(pairs)
        return pairs

    def chatter(self, seconds):
        """Keep opening connections to the VIP, on which both ends talk at once. Returns their clients."""
        net = self.site.net
        clients = []
        for _ in range(round(seconds / STEP_S)):
            clients.append(self._guests["outside"].open_tcp(ip_address(VIP), 80, source_port=next(self._ports)))
            for socket in (*clients[-TALKING:], *self._accepted[-TALKING:]):
                if not socket.over:
                    socket.send(b"hello", net.now)
            self.run(STEP_S)
        return clients

    def survivors(self, pairs, seconds=2):
        """The connections on which the server's words reach a silent client."""
        before = [len(pair.client.received) for pair in pairs]
        for pair in pairs:
            if not pair.server.over:
                pair.server.send(b"hello", self.site.net.now)
        self.run(seconds)
        return [pair for pair, size in zip(pairs, before) if len(pair.client.received) > size]

    def established(self, host, router="r1"):
        """The established and assured connections in a router's zones on a host, without the zones' numbers."""
        net = self.site.net
        zones = dict(line.split() for line in net.must(host, "ovn-appctl -t ovn-controller ct-zone-list").splitlines())
        found = set()
        for kind in ("dnat", "snat"):
            if number := zones.get(f"{router}_{kind}"):
                brief = net.must(host, f"ovs-appctl dpctl/dump-conntrack zone={number}").splitlines()
                full = net.must(host, f"ovs-appctl dpctl/dump-conntrack -m zone={number}").splitlines()
                for line, details in zip(brief, full, strict=True):
                    if "ESTABLISHED" in line and "ASSURED" in details:
                        found.add(line.replace(f"zone={number}", kind))
        return found
