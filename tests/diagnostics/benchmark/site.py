"""A working network in the lab, with the connections by which its state is judged."""

from __future__ import annotations

from dataclasses import dataclass, field
from ipaddress import ip_address
from typing import NamedTuple

from pyovn.diagnostics.model.network.outside_model import Outside
from pyovn.lab import Network
from pyovn.packet.flow import ICMP, TCP, UDP
from pyovn.schemas import nb
from tests.diagnostics.reach.wires import Packet, Wires
from tests.lab.networks import Machine

OUTSIDE_FILE = "/root/outside.toml"
PROTOCOLS = {"icmp": ICMP, "tcp": TCP, "udp": UDP}
CLIENT_PORT = 49152


class Probe(NamedTuple):
    """A connection. `receiver` is None if the address is a VIP, a NAT address or a router's."""

    sender: Machine
    receiver: Machine | None
    address: str
    traffic: str

    @property
    def source(self) -> str:
        return str(ip_address(self.sender.v6 if ":" in self.address else self.sender.v4))

    @property
    def packet(self) -> Packet:
        """The first packet."""
        name, _, port = self.traffic.partition("/")
        ends = int(ip_address(self.source)), int(ip_address(self.address))
        return Packet(*ends, PROTOCOLS[name], CLIENT_PORT if port else 0, int(port or 0))


@dataclass
class Site:
    kind: str
    lab: Network
    wires: Wires
    centrals: dict[str, str]
    """The central node of each host's availability zone."""
    ports: dict[str, str]
    """The logical port of each VM."""
    candidates: list[Probe]
    """Connections that may work."""
    announcing: list[Machine] = field(default_factory=list)
    """The VMs that claim a virtual address. Like keepalived, they repeat their gratuitous ARP."""
    outside: Outside | None = None
    """The model of the outside for all availability zones together, if there are several."""

    def works(self, probe: Probe, attempts: int = 2) -> bool:
        """Whether a new connection is answered.

        The first may be lost while a router learns an address, or a load balancer a client.
        """
        return any(self.wires.exchange(probe.sender, probe.packet, probe.receiver)[1] for _ in range(attempts))

    def settle(self, seconds: float) -> None:
        self.lab.wait(seconds)
        for machine in self.announcing:
            self.wires._mac_of(machine, machine.v4)
        if self.announcing:
            self.lab.wait(0.5)

    def forget_megaflows(self) -> None:
        """Empty the datapaths' caches, whose revalidation would take more time than a change itself."""
        for host in self.lab.nodes:
            self.lab.sh(host, "ovs-appctl dpctl/del-flows")

    def question(self, probe: Probe, central: str) -> str:
        """The arguments of `pyovn why` in the zone of a central node. A VM of another zone is named by its address."""
        sender = "internet" if not probe.sender.node else probe.source
        if probe.sender.node and self.centrals[probe.sender.node] == central:
            sender = f"{self.ports[probe.sender.name]}@{probe.source}"
        is_internet = probe.receiver is not None and not probe.receiver.node
        return f"{sender} {'internet' if is_internet else probe.address} {probe.traffic}"

    def rows(self, central: str, schema: str = nb.SCHEMA) -> dict[str, dict]:
        """The rows of a database on a host, by table and UUID."""
        database = next(
            each.server.databases[schema].database
            for each in self.lab.nodes[central].servers
            if schema in each.server.databases
        )
        return {name: dict(table.rows) for name, table in database.tables.items()}

    def host_named(self, name: str) -> str:
        """The host that has a name as its own, or as its system-id or hostname."""
        for host, node in self.lab.nodes.items():
            if name == host or (
                node.running and name in map(node.ovn_controller.settings.get, ("system-id", "hostname"))
            ):
                return host
        return ""
