"""`Site`: a simulated network (`pyovn.lab`) that is kept equal to a plan (see `cloud_plan.py`): its faults, its
configuration and its VMs.
"""

from __future__ import annotations

from dataclasses import replace
from ipaddress import ip_address
from itertools import cycle
from random import Random
from typing import NamedTuple

from pyovn.lab import Network
from pyovn.schemas import nb
from tests.histories.cloud_config import changes, pieces
from tests.histories.cloud_plan import (
    CENTRAL,
    DAEMONS,
    FAULTS,
    HOSTS,
    OUTSIDE,
    PORT,
    STANDBY,
    START,
    VMS,
    address,
    address6,
    mac,
)

LATENCIES_S = (0.0, 0.0, 0.0002, 0.002, 0.002, 0.02)
OLD_PORT = 5000


class Place(NamedTuple):
    """A VM's host and addresses. If any of them changes, the VM is simulated by a new network namespace."""

    host: str
    vm: str
    mac: str
    address: str
    address6: str


class Site:
    """A simulated cloud: a central node with ovn-northd, three hosts of which one runs a standby ovn-northd, and an
    external machine.

    It calls these methods of `observer`: `started(name)`, `lost_power(host)`, `configured()`, `restored()` and
    `plugged(place, guest)`.
    """

    def __init__(self, observer):
        self.plan = dict(START)
        self.observer = observer
        self.random = Random(0)
        self.net = net = Network()
        net.underlay.latency = lambda: self.random.choice(LATENCIES_S)
        for number, host in enumerate(HOSTS, 1):
            net.node(host, f"192.168.0.{number}")
        net.connect_outside(f"{OUTSIDE}/24")
        net.lans["outside"].learned = {}
        self.central = net.node(CENTRAL, "192.168.0.9", central=True).central
        # Give the remotes on the command line, because Connection rows would have their status written every few
        # seconds.
        self.central.databases.stop()
        self.central.databases.words += ["--remote=ptcp:6641", "--remote=ptcp:6642", "--keep-history"]
        self.central.databases.start()
        for daemon in ("ovn-controller", "ovs-vswitchd"):
            net.stop(CENTRAL, daemon)
        net.must(STANDBY, f"ovn-northd --ovnnb-db=tcp:{CENTRAL}:6641 --ovnsb-db=tcp:{CENTRAL}:6642")
        for host in HOSTS:
            net.join(host, host)
        net.wait(1)
        self.daemons = {name: self._daemon(*name.split()) for name in DAEMONS}
        self.outside = _serving("outside", net.machines["outside"].guests["eth0"])
        self.guests = {}
        """The simulated VMs, keyed by `Place`. A moved VM exists on two hosts while its old host's database is
        unavailable.
        """
        self.pieces, self.version = [], 0
        """The configuration that the northbound database has acknowledged, and the number of transactions that built
        it.
        """
        self._monitors_all = dict.fromkeys(HOSTS, "")
        self._ports = cycle(range(10000, 60000))
        self.server_delay_s = 0.0

    def _daemon(self, name, host):
        node = self.net.nodes[host]
        return {"databases": self.central.databases, "ovsdb-server": node.databases, **node.daemons}[name]

    def is_serving(self, name):
        """Whether a daemon runs and is not frozen."""
        return self.daemons[name].running and not self.plan[f"freeze {name}"]

    def delay_server(self, seconds):
        """Delay the central server's messages on the connections that it has now."""
        self.server_delay_s = seconds
        for stream in self.central.databases.process.loop.streams if seconds else ():
            stream.way = replace(stream.way, latency=lambda: self.server_delay_s or self.net.underlay.latency())

    def follow(self):
        """Update the network to match the plan. Changes that need an unavailable server are left for a later call."""
        self._follow_faults()
        if self.is_serving(f"databases {CENTRAL}"):
            self._configure()
        for host in HOSTS:
            if self.is_serving(f"ovsdb-server {host}") and not self.plan[f"full {host}"]:
                self._follow_host(host)

    def _follow_faults(self):
        net = self.net
        plan = self.plan
        for host, node in net.nodes.items():
            if node.running and plan[f"off {host}"]:
                net.stop(host)
                node.disk.cut_power(self.random.randint)
                self.observer.lost_power(host)
            elif not node.running and not plan[f"off {host}"]:
                node.power_on()
            node.uplink.link.up = node.running and not plan[f"cable {host}"]
            node.disk.is_full = bool(plan[f"full {host}"])
        for name, daemon in self.daemons.items():
            if plan[f"kill {name}"]:
                daemon.stop()
            elif not daemon.running and daemon.host.running:
                daemon.start()
                self.observer.started(name)
            if daemon.process.loop.is_frozen != bool(plan[f"freeze {name}"]):
                daemon.freeze(frozen=bool(plan[f"freeze {name}"]))
        cuts, filters = (
            [victim.split() for victim in FAULTS[kind] if plan[f"{kind} {victim}"]] for kind in ("cut", "filter")
        )
        net.underlay.cut = {frozenset(net.nodes[host].address for host in pair) for pair in cuts}
        net.underlay.filtered = {(net.nodes[host].address, int(port)) for host, port in filters}

    def _configure(self):
        wanted = pieces(self.plan)
        commands = changes(self.pieces, wanted)
        if commands and not self.plan[f"full {CENTRAL}"]:
            line = " -- ".join(["ovn-nbctl", *commands, "set nb_global . external_ids:version=BORN"])
            self.net.must(CENTRAL, line.replace("BORN", str(self.version + 1)))
            self.make_durable(self.central.databases, nb.SCHEMA)
            self.pieces, self.version = wanted, self.version + 1
            self.observer.configured()
        for row in self.central.nb.tables["Logical_Switch_Port"].rows.values():
            if row.dynamic_addresses:
                self.plan[f"assigned {row.name}"] = row.dynamic_addresses.split()[1]
            else:
                self.plan.pop(f"assigned {row.name}", None)

    def changed_by_hand(self):
        """Record that the northbound database has acknowledged changes that are not in the plan."""
        self.make_durable(self.central.databases, nb.SCHEMA)
        self.observer.restored()

    def restored(self, backup):
        """Record that the northbound database was restored from a backup that had the configuration `backup`."""
        self.pieces = backup
        self.changed_by_hand()

    def make_durable(self, server, database):
        """Sync a database's file with a durable commit, so that its changes survive a power failure."""
        client = server.connect("operator")
        assert client.call("transact", [database, {"op": "commit", "durable": True}]) == [{}]
        client.close()

    def _follow_host(self, host):
        plan = self.plan
        node = self.net.nodes[host]
        commands = []
        wanted = [
            Place(host, vm, mac(plan, vm), address(plan, vm), address6(plan, vm))
            for vm in VMS
            if plan[f"host {vm}"] == host
        ]
        for place in [place for place in self.guests if place.host == host and place not in wanted]:
            node.devices.remove(self.guests.pop(place))
            self.net.must(host, f"ip netns del {place.vm}; ovs-vsctl --no-wait del-port {place.vm}")
            commands.append("comment")
        for place in (place for place in wanted if place not in self.guests):
            self.guests[place] = self._boot(place)
            commands.append(f"add-port br-int {place.vm} -- set interface {place.vm} external_ids:iface-id={place.vm}")
            self.observer.plugged(place, self.guests[place])
        if self._monitors_all[host] != plan[f"monitor-all {host}"]:
            self._monitors_all[host] = plan[f"monitor-all {host}"]
            commands.append(
                f"set open . external_ids:ovn-monitor-all={'true' if self._monitors_all[host] else 'false'}"
            )
        if commands:
            self.net.must(host, " -- ".join(["ovs-vsctl --no-wait", *commands]))
            self.make_durable(node.databases, "Open_vSwitch")

    def _boot(self, place):
        vm = place.vm
        gateway = f"{place.address.rpartition('.')[0]}.1"
        gateway6 = f"{place.address6[:-2]}1"
        lines = (
            f"netns add {vm}",
            f"link add {vm} type veth peer name eth0 netns {vm}",
            f"link set {vm} up",
            f"-n {vm} link set eth0 address {place.mac} up",
            f"-n {vm} addr add {place.address}/24 dev eth0",
            f"-n {vm} addr add {place.address6}/64 dev eth0 nodad",
            *(f"-n {vm} route add default via {via}" for via in (gateway, gateway6)),
        )
        node = self.net.nodes[place.host]
        for line in lines:
            assert not (outcome := node.shell.call(["ip", *line.split()])).status, outcome
        (guest,) = node.devices.within(vm)
        # Avoid the TCP source ports that an earlier instance of this VM used, because peers may still have connection
        # state for them.
        guest.stack.tcp.opened = int(self.net.now) * 10
        return _serving(vm, guest)

    def guest(self, name):
        """The simulated VM `name`, which must exist on only one host, or the external machine for "outside"."""
        return (
            self.outside
            if name == "outside"
            else next(guest for place, guest in self.guests.items() if place.vm == name)
        )

    def send(self, probes, seconds):
        """Send all probes, wait `seconds`, and return the answer to each."""
        guests = {"outside": self.outside, **{place.vm: guest for place, guest in self.guests.items()}}
        streams = {}
        sockets = {}
        answers = {}
        for probe in (probe for probe in probes if probe.source in guests):
            guest = guests[probe.source]
            to = ip_address(probe.to)
            text = f"from {probe.source} to {probe.to}".encode()
            if probe.kind == "tcp":
                streams[probe] = guest.open_tcp(to, PORT)
                streams[probe].send(text, self.net.now)
            else:
                sockets[probe] = guest.stack.udp.open(
                    OLD_PORT + int(to) % 65536 % 4096 if probe.kind == "old" else next(self._ports)
                )
                guest.send_udp(sockets[probe], (to, PORT), text)
        self.net.wait(seconds)
        for probe, stream in streams.items():
            answers[probe] = bytes(stream.received).decode()
            guests[probe.source].close_tcp(stream)
        for probe, socket in sockets.items():
            answers[probe] = " and ".join(datagram.payload.decode().partition(",")[0] for datagram in socket.received)
            guests[probe.source].stack.udp.close(socket)
        return answers


def _serving(name, guest):
    guest.serve_tcp(PORT, lambda data: name.encode() if data else None)
    guest.serve_udp(PORT, lambda datagram: f"{name} {datagram.source},".encode() + datagram.payload)
    return guest
