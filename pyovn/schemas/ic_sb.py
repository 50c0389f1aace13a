"""OVSDB schema OVN_IC_Southbound: the global southbound database of interconnected zones.

Tables are classes, columns are attributes, and the sentence below each is its entry in the manual.
"""

from __future__ import annotations

from typing import Annotated, Any

from pyovn.ovsdb.row import EPHEMERAL, WEAK, OneOf, Range, Ref, Size, Table

SCHEMA = "OVN_IC_Southbound"
VERSION = "2.4.0"
CKSUM = "859073048 9662"


class ICSBGlobal(Table, table="IC_SB_Global", root=True, max_rows=1):
    """Global settings of the interconnected availability zones, in one row."""

    nb_ic_cfg: int
    """The latest sequence number from the interconnection northbound database."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""

    connections: tuple[Ref[Connection], ...]
    """The connection methods of the database server."""

    ssl: Ref[SSL] | None
    """The TLS configuration of the database server."""

    options: dict[str, str]
    """Additional settings, as key-value pairs."""


class AvailabilityZone(Table, table="Availability_Zone", indexes=(("name",),), root=True):
    """An OVN deployment that takes part in the interconnection."""

    name: str
    """The zone's name, from `name` in NB_Global of its northbound database."""

    nb_ic_cfg: int
    """The latest sequence number that the availability zone has reached."""


class Gateway(Table, table="Gateway", indexes=(("name",),), root=True):
    """A gateway chassis through which an availability zone is reached."""

    name: str
    """The chassis name."""

    availability_zone: Ref[AvailabilityZone]
    """The availability zone that the gateway belongs to."""

    hostname: str
    """The host name."""

    encaps: Annotated[tuple[Ref[Encap], ...], Size(1, None)]
    """The tunnel endpoints for packets from other availability zones."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class Encap(Table, table="Encap", indexes=(("type", "ip"),)):
    """A tunnel endpoint of a gateway."""

    type: Annotated[str, OneOf("geneve", "vxlan")]
    """The tunnel type."""

    options: dict[str, str]
    """Settings of the tunnel, such as `csum`."""

    ip: str
    """The IP address of the endpoint."""

    gateway_name: str
    """The name of the gateway that has this endpoint."""


class DatapathBinding(Table, table="Datapath_Binding", indexes=(("nb_ic_uuid", "tunnel_key"),), root=True):
    """The tunnel key of a transit switch or router."""

    transit_switch: str
    """The name of the transit switch or router."""

    type: Annotated[str, OneOf("transit-router", "transit-switch")] | None
    """Whether the datapath is a transit switch or a transit router."""

    nb_ic_uuid: Ref[Any] | None
    """The uuid of the transit switch or router in the interconnection northbound database."""

    tunnel_key: Annotated[int, Range(1, 16777215)]
    """The tunnel key, which identifies the datapath in all availability zones."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class PortBinding(
    Table,
    table="Port_Binding",
    indexes=(
        ("transit_switch", "tunnel_key"),
        ("logical_port",),
    ),
    root=True,
):
    """A port of a transit switch or router, for the other availability zones."""

    logical_port: str
    """The port name."""

    transit_switch: str
    """The name of the transit switch or router that has the port."""

    availability_zone: Ref[AvailabilityZone]
    """The availability zone of the port."""

    tunnel_key: Annotated[int, Range(1, 32767)]
    """The tunnel key of the port, unique within its transit switch or router."""

    gateway: str
    """The gateway through which the port is reached."""

    encap: Annotated[Ref[Encap], WEAK] | None
    """The tunnel endpoint for packets to the port."""

    address: str
    """The Ethernet and IP addresses."""

    type: Annotated[str, OneOf("transit-router-port", "transit-switch-port")] | None
    """Whether the port belongs to a transit switch or to a transit router."""

    nb_ic_uuid: Ref[Any] | None
    """The uuid of the interconnection northbound row from which the port was created."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class Route(
    Table,
    table="Route",
    indexes=(("transit_switch", "availability_zone", "route_table", "ip_prefix", "nexthop"),),
    root=True,
):
    """A route that an availability zone advertises to the others."""

    transit_switch: str
    """The name of the transit switch on which the route is advertised."""

    availability_zone: Ref[AvailabilityZone]
    """The availability zone that advertises the route."""

    route_table: str
    """The name of the route table; empty for the main table."""

    ip_prefix: str
    """The destination prefix."""

    nexthop: str
    """The next hop: the address of the availability zone's router on the transit switch."""

    origin: Annotated[str, OneOf("connected", "loadbalancer", "static")]
    """The kind of route: connected, static, or for a load balancer."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class Connection(Table, table="Connection", indexes=(("target",),)):
    """A connection method of the database server."""

    target: str
    """The connection method: `ptcp:PORT[:HOST]` or `pssl:…` to listen, `tcp:HOST:PORT` or `ssl:…` to connect."""

    max_backoff: Annotated[int, Range(1000, None)] | None
    """Maximum time between connection attempts, in milliseconds."""

    inactivity_probe: int | None
    """Idle time after which an inactivity probe is sent, in milliseconds; 0 disables probes."""

    other_config: dict[str, str]
    """Additional settings, as key-value pairs."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""

    is_connected: Annotated[bool, EPHEMERAL]
    """Whether at least one connection is established through this target."""

    status: Annotated[dict[str, str], EPHEMERAL]
    """The connection's status: its state, the seconds in that state, the last error, the bound port and the
    locks held.
    """


class SSL(Table, table="SSL", max_rows=1):
    """The TLS configuration of the database server."""

    private_key: str
    """The file with the private key."""

    certificate: str
    """The file with the certificate for the private key."""

    ca_cert: str
    """The file with the CA certificate that verifies peers."""

    bootstrap_ca_cert: bool
    """Whether to accept the first peer's CA certificate and store it in `ca_cert`."""

    ssl_protocols: str
    """The allowed TLS versions, separated by commas."""

    ssl_ciphers: str
    """The allowed ciphers up to TLS 1.2, in OpenSSL's notation."""

    ssl_ciphersuites: str
    """The allowed cipher suites from TLS 1.3 on, in OpenSSL's notation."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class ServiceMonitor(Table, table="Service_Monitor", root=True):
    """A health check that one availability zone requests from another."""

    type: Annotated[str, OneOf("load-balancer")] | None
    """The type of target: a load balancer backend."""

    ip: str
    """The address that is checked."""

    protocol: Annotated[str, OneOf("tcp", "udp")] | None
    """The protocol of the check."""

    port: Annotated[int, Range(0, 65535)]
    """The TCP or UDP port that is checked."""

    logical_port: str
    """The logical port of the target."""

    src_ip: str
    """The source IP address of the checks."""

    src_mac: str
    """The source Ethernet address of the checks."""

    status: Annotated[str, OneOf("error", "offline", "online")] | None
    """The result of the latest checks."""

    target_availability_zone: str
    """The availability zone that runs the check."""

    source_availability_zone: str
    """The availability zone that requested the check."""

    options: dict[str, str]
    """The interval, timeout and success and failure counts of the check."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""
