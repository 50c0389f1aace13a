"""A lab with gateways that share routers, and the means to break it and to count lost pings."""

import re
from typing import NamedTuple

from pyovn.lab import load
from pyovn.schemas import sb

FAILOVER = "ovn-uplink-failover=true"
PROBE = "ovn-uplink-probe=outside:172.16.0.1"
DRAIN = "ovn-gateway-drain=true"
COPY = "ovn-copy-connections=true"
OFF = ("ovn-uplink-failover=false", "ovn-copy-connections=false")
"""With these settings, a gateway behaves as upstream's does."""
CARDS = {"outside": "eth1", "second": "eth2"}
PING_END_S = 30

TOPOLOGY = """
hosts: [{hosts}]
physical:
  outside: {{router: 172.16.0.1/24}}
  second: {{router: 172.17.0.1/24}}
switch:
  web: {{subnet: 10.0.1.0/24}}
  db: {{subnet: 10.0.2.0/24}}
vm:
  far: {{switch: web, host: {far}, address: 10.0.1.2}}
  own: {{switch: web, host: gw1, address: 10.0.1.3}}
  db1: {{switch: db, host: {db1}, address: 10.0.2.2}}
router:
  r1: {{switches: [web, db], outside: 172.16.0.10/24, gateway: gw1}}
"""


class Path(NamedTuple):
    sender: str
    address: str


OUT = Path("far", "172.16.0.1")
OWN_OUT = Path("own", "172.16.0.1")
INBOUND = Path("outside", "172.16.0.20")
EAST_WEST = Path("own", "10.0.2.2")
HAIRPIN = Path("far", "172.16.0.20")
"""From a VM to a floating IP. This needs a gateway, but no uplink."""
SECOND_OUT = Path("vm2", "172.17.0.1")
SECOND_INBOUND = Path("second", "172.17.0.20")


class Site:
    """The router r1 on the physical network `outside`. The gateways are preferred in the order of their names."""

    pings_a_second = 10

    def __init__(self, *settings, hosts=("c1", "gw1", "gw2"), far=None, db1="gw2"):
        self.central = hosts[0]
        self.gateways = [host for host in hosts if host.startswith("gw")]
        self._far = far or self.central
        self.net = load(TOPOLOGY.format(hosts=", ".join(hosts), far=self._far, db1=db1))
        self.prefer("r1-outside", *self.gateways)
        self.nbctl("lr-nat-add r1 dnat_and_snat 172.16.0.20 10.0.2.2")
        for setting in settings:
            self.set(setting, *self.gateways)
        self.settle()

    def settle(self):
        """Wait until the BFD sessions are up, and the routers know their neighbors."""
        self.net.sync()
        self.net.wait(10)
        self.lost(1, None, OUT, OWN_OUT, INBOUND, EAST_WEST, HAIRPIN)

    def nbctl(self, words):
        return self.net.must(self.central, f"ovn-nbctl {words}")

    def prefer(self, port, *gateways):
        for rank, gateway in enumerate(gateways):
            self.nbctl(f"lrp-set-gateway-chassis {port} {gateway} {100 - rank}")

    def add_second_router(self, *gateways):
        """Add r2 on the physical network `second`, with the VM vm2 and its floating IP."""
        self.net.switch("lab", "10.0.3.0/24")
        self.net.vm("vm2", "lab", host=self._far, address="10.0.3.2")
        self.net.router("r2", "lab")
        self.nbctl("ls-add pub2 -- lsp-add-localnet-port pub2 pub2-wire second")
        self.nbctl("lrp-add r2 r2-pub 0a:00:00:00:02:01 172.17.0.10/24 -- lsp-add-router-port pub2 pub2-r2 r2-pub")
        self.nbctl("lr-nat-add r2 dnat_and_snat 172.17.0.20 10.0.3.2")
        self.prefer("r2-pub", *gateways)
        self.settle()
        self.lost(1, None, SECOND_OUT, SECOND_INBOUND)

    def set(self, setting, *hosts):
        key, _, value = setting.partition("=")
        for host in hosts:
            self.net.must(host, f"ovs-vsctl --no-wait set open . external_ids:{key}='\"{value}\"'")

    def link(self, state, *hosts, network="outside"):
        for host in hosts:
            self.net.must(host, f"ip link set {CARDS[network]} {state}")

    def silence(self, host, network="outside"):
        """Let the uplink keep its carrier, but forward nothing, as with a wrong VLAN."""
        self.net.must(host, f"tc qdisc replace dev {CARDS[network]} root netem loss 100%")

    def unsilence(self, host, network="outside"):
        self.net.sh(host, f"tc qdisc del dev {CARDS[network]} root")

    def holder(self, port="cr-r1-outside"):
        """The name of the chassis that has claimed a port, or None."""
        names = {row.uuid: row.name for row in self.net.rows(sb.Chassis)}
        (binding,) = (row for row in self.net.rows(sb.PortBinding) if row.logical_port == port)
        return names.get(binding.chassis)

    def log(self, host):
        return self.net.must(host, "cat /var/log/ovn/ovn-controller.log")

    def claims(self, port="cr-r1-outside"):
        """How often the gateways have claimed a port."""
        return sum(self.log(host).count(f"{port}: Claiming") for host in self.gateways)

    def lost(self, seconds, event, *paths):
        """The seconds of traffic that each path loses within `seconds`. The event comes after half a second."""
        count = round(seconds * self.pings_a_second)
        for number, path in enumerate(paths):
            ping = f"ping -q -i {1 / self.pings_a_second} -W 1 -c {count} {path.address}"
            self.net.must(path.sender, f"{ping} >/tmp/ping{number} &")
        ends_at = self.net.now + seconds + 1.5
        self.net.wait(0.5)
        if event:
            event()
        self.net.wait(max(0, ends_at - self.net.now))

        received = [self._await_count(path.sender, f"/tmp/ping{number}") for number, path in enumerate(paths)]
        return [(count - replies) / self.pings_a_second for replies in received]

    def _await_count(self, sender, file):
        """The number of replies in the output of ping, which ends later if a reply has been slow."""
        for _ in range(PING_END_S):
            if received := re.search(r"(\d+) received", self.net.must(sender, f"cat {file}")):
                return int(received[1])
            self.net.wait(1)
        raise AssertionError(f"the ping of {sender} has not ended")
