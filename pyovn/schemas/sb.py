"""OVSDB schema OVN_Southbound: the southbound database, with logical flows for the hosts and the state that hosts
report. Tables are classes, columns are attributes, and the sentence below each is its entry in the manual.
"""

from __future__ import annotations

from typing import Annotated, Any

from pyovn.ovsdb.row import EPHEMERAL, WEAK, OneOf, Range, Ref, Size, Table

SCHEMA = "OVN_Southbound"
VERSION = "21.8.0"
CKSUM = "614397313 36713"


class SBGlobal(Table, table="SB_Global", root=True, max_rows=1):
    """Global settings of the deployment, in one row."""

    nb_cfg: int
    """The latest sequence number from the northbound database."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""

    connections: tuple[Ref[Connection], ...]
    """The connection methods of the database server."""

    ssl: Ref[SSL] | None
    """The TLS configuration of the database server."""

    options: dict[str, str]
    """Global settings, copied from the northbound database."""

    ipsec: bool
    """Whether tunnels between chassis are encrypted with IPsec."""


class Chassis(Table, table="Chassis", indexes=(("name",),), root=True):
    """A chassis: a host or gateway with ovn-controller."""

    name: str
    """The host's system-id."""

    hostname: str
    """The host name."""

    encaps: Annotated[tuple[Ref[Encap], ...], Size(1, None)]
    """The tunnel endpoints."""

    vtep_logical_switches: tuple[str, ...]
    """For a VTEP gateway: its logical switches."""

    nb_cfg: int
    """Obsolete; see `nb_cfg` in Chassis_Private."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""

    other_config: dict[str, str]
    """The host's configuration and the features of its ovn-controller."""

    transport_zones: tuple[str, ...]
    """The transport zones: a chassis creates tunnels only to chassis with which it shares a zone. All chassis without a
    zone count as one zone.
    """


class ChassisPrivate(Table, table="Chassis_Private", indexes=(("name",),), root=True):
    """Data of a chassis that only ovn-northd reads. It is kept out of Chassis, so that its changes are not sent to
    every other chassis.
    """

    name: str
    """The chassis name."""

    chassis: Annotated[Ref[Chassis], WEAK] | None
    """The Chassis row; empty while that chassis is not registered."""

    nb_cfg: int
    """The latest sequence number that the chassis has applied."""

    nb_cfg_timestamp: int
    """The time at which the chassis applied `nb_cfg`, in milliseconds since 1970."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class Encap(Table, table="Encap", indexes=(("type", "ip"),)):
    """A tunnel endpoint of a chassis."""

    type: Annotated[str, OneOf("geneve", "vxlan")]
    """The tunnel type."""

    options: dict[str, str]
    """Settings of the tunnel, such as `csum`."""

    ip: str
    """The IP address of the endpoint."""

    chassis_name: str
    """The name of the chassis that has this endpoint."""


class AddressSet(Table, table="Address_Set", indexes=(("name",),), root=True):
    """A named set of addresses, written `$NAME` in matches."""

    name: str
    """The name by which matches refer to the set, as `$NAME`."""

    addresses: tuple[str, ...]
    """The IP or Ethernet addresses or prefixes."""


class PortGroup(Table, table="Port_Group", indexes=(("name",),), root=True):
    """A named set of logical ports, written `@NAME` in matches."""

    name: str
    """The name by which matches refer to the group, as `@NAME`."""

    ports: tuple[str, ...]
    """The names of the members."""


class LogicalFlow(Table, table="Logical_Flow", root=True):
    """A logical flow: a match and its actions, in one table of a logical pipeline."""

    logical_datapath: Ref[DatapathBinding] | None
    """The logical datapath of the flow."""

    logical_dp_group: Ref[LogicalDPGroup] | None
    """The datapath group of the flow, if it applies to several datapaths."""

    pipeline: Annotated[str, OneOf("egress", "ingress")]
    """The pipeline, `ingress` or `egress`."""

    table_id: Annotated[int, Range(0, 33)]
    """The number of the logical table in the pipeline."""

    priority: Annotated[int, Range(0, 65535)]
    """The priority; of the matching flows in a table, the one with the highest applies."""

    match: str
    """The match: an expression as in ovn-sb(5), Logical_Flow."""

    actions: str
    """The actions that run on matching packets; ovn-logical-flows(7) lists them."""

    tags: dict[str, str]
    """Hints for ovn-controller, such as `in_out_port`."""

    controller_meter: str | None
    """The meter for packets that the flow sends to ovn-controller."""

    external_ids: dict[str, str]
    """The origin of the flow: `stage-name`, `stage-hint` and `source`."""

    flow_desc: str | None
    """A human-readable description, which only some flows have."""


class LogicalDPGroup(Table, table="Logical_DP_Group"):
    """A group of datapaths with common logical flows."""

    datapaths: tuple[Annotated[Ref[DatapathBinding], WEAK], ...]
    """The members of the datapath group."""


class MulticastGroup(
    Table,
    table="Multicast_Group",
    indexes=(
        ("datapath", "tunnel_key"),
        ("datapath", "name"),
    ),
    root=True,
):
    """A multicast group: packets to it are sent to all its ports."""

    datapath: Ref[DatapathBinding]
    """The logical datapath that the group belongs to."""

    name: str
    """The name, to which logical flows set `outport`."""

    tunnel_key: Annotated[int, Range(32768, 65535)]
    """The tunnel key that identifies the group within its datapath."""

    ports: tuple[Annotated[Ref[PortBinding], WEAK], ...]
    """The members of the multicast group."""


class Mirror(Table, table="Mirror", indexes=(("name",),), root=True):
    """A mirror: a destination for copies of packets."""

    name: str
    """The name of the mirror."""

    filter: Annotated[str, OneOf("both", "from-lport", "to-lport")]
    """Which packets are mirrored: those from the port, to the port, or both."""

    sink: str
    """The destination: an IP address for `gre` and `erspan`, a port name for `local` and `lport`."""

    type: Annotated[str, OneOf("erspan", "gre", "local", "lport")]
    """The type: a GRE or ERSPAN tunnel, a local interface, or a logical port."""

    index: int
    """The tunnel key: a GRE key or an ERSPAN id."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class Meter(Table, table="Meter", indexes=(("name",),), root=True):
    """A meter, which limits a packet rate or bandwidth."""

    name: str
    """The name of the meter."""

    unit: Annotated[str, OneOf("kbps", "pktps")]
    """The unit of the bands: `kbps` or `pktps`."""

    bands: Annotated[tuple[Ref[MeterBand], ...], Size(1, None)]
    """The bands of the meter."""


class MeterBand(Table, table="Meter_Band"):
    """A band of a meter: a rate, and the action for packets that exceed it."""

    action: Annotated[str, OneOf("drop")]
    """The action: `drop`."""

    rate: Annotated[int, Range(1, 4294967295)]
    """The rate, in the meter's unit."""

    burst_size: Annotated[int, Range(0, 4294967295)]
    """The burst size, in kilobits or packets."""


class DatapathBinding(Table, table="Datapath_Binding", indexes=(("tunnel_key",),), root=True):
    """The tunnel key and settings of a logical switch or router."""

    tunnel_key: Annotated[int, Range(1, 16777215)]
    """The tunnel key, which is also the OpenFlow `metadata` field of the datapath's packets in Open vSwitch."""

    load_balancers: tuple[Ref[Any], ...]
    """Obsolete; see the datapath groups of Load_Balancer."""

    type: Annotated[str, OneOf("logical-router", "logical-switch")] | None
    """Whether the datapath is a logical switch or a logical router."""

    nb_uuid: Ref[Any] | None
    """The uuid of the switch or router in the northbound database."""

    external_ids: dict[str, str]
    """The name, the northbound row, and settings for ovn-controller."""


class PortBinding(
    Table,
    table="Port_Binding",
    indexes=(
        ("datapath", "tunnel_key"),
        ("logical_port",),
    ),
    root=True,
):
    """A logical port and its location."""

    logical_port: str
    """The port name."""

    type: str
    """The type: empty for a VM or container, else `patch`, `l3gateway`, `localnet`, `localport`, `chassisredirect`,
    `virtual`, `external` and others.
    """

    gateway_chassis: tuple[Ref[GatewayChassis], ...]
    """The gateway chassis with priorities; `ha_chassis_group` is the newer form."""

    ha_chassis_group: Ref[HAChassisGroup] | None
    """The chassis that can host the port."""

    options: dict[str, str]
    """Settings of the port."""

    datapath: Ref[DatapathBinding]
    """The logical switch or router."""

    tunnel_key: Annotated[int, Range(1, 32767)]
    """The tunnel key, unique within the datapath."""

    parent_port: str | None
    """For a container nested in a VM: the VM's port."""

    mirror_port: str | None
    """The name of the logical port whose mirrored packets this port receives."""

    tag: Annotated[int, Range(1, 4095)] | None
    """The VLAN id of a nested container, or of a physical network."""

    virtual_parent: str | None
    """For a `virtual` port: the port that has claimed it."""

    chassis: Annotated[Ref[Chassis], WEAK] | None
    """The chassis to which the port is bound."""

    additional_chassis: tuple[Annotated[Ref[Chassis], WEAK], ...]
    """The other chassis to which the port is bound during a live migration."""

    encap: Annotated[Ref[Encap], WEAK] | None
    """The tunnel endpoint for packets to the port; if absent, any endpoint of its chassis."""

    additional_encap: tuple[Annotated[Ref[Encap], WEAK], ...]
    """The tunnel endpoints of the additional chassis."""

    mirror_rules: tuple[Annotated[Ref[Mirror], WEAK], ...]
    """The mirrors of the port's packets."""

    mac: tuple[str, ...]
    """The addresses of the VM or hosts behind the port: `MAC [IP…]` or `unknown`."""

    port_security: tuple[str, ...]
    """The allowed source addresses."""

    nat_addresses: tuple[str, ...]
    """The addresses for which a gateway sends gratuitous ARP or unsolicited neighbor advertisements."""

    up: bool | None
    """Whether the port is ready on its chassis."""

    external_ids: dict[str, str]
    """A copy of the northbound port's `external_ids`."""

    requested_chassis: Annotated[Ref[Chassis], WEAK] | None
    """The chassis requested by `options:requested-chassis`."""

    requested_additional_chassis: tuple[Annotated[Ref[Chassis], WEAK], ...]
    """Further requested chassis, for a live migration."""


class MACBinding(Table, table="MAC_Binding", indexes=(("logical_port", "ip"),), root=True):
    """A MAC binding that a router port learned by ARP or ND."""

    logical_port: str
    """The name of the router port that learned the binding."""

    ip: str
    """The neighbor's IP address."""

    mac: str
    """The neighbor's Ethernet address."""

    timestamp: int
    """The time at which the binding was last confirmed, in milliseconds since 1970."""

    datapath: Ref[DatapathBinding]
    """The datapath of the router that learned the binding."""


class DHCPOptions(Table, table="DHCP_Options", root=True):
    """A supported DHCPv4 option."""

    name: str
    """The name in DHCP_Options of the northbound database."""

    code: Annotated[int, Range(0, 254)]
    """The option code."""

    type: Annotated[
        str, OneOf("bool", "domains", "host_id", "ipv4", "static_routes", "str", "uint16", "uint32", "uint8")
    ]
    """The type of the value."""


class DHCPv6Options(Table, table="DHCPv6_Options", root=True):
    """A supported DHCPv6 option."""

    name: str
    """The name in DHCP_Options of the northbound database."""

    code: Annotated[int, Range(0, 254)]
    """The option code."""

    type: Annotated[str, OneOf("domain", "ipv6", "mac", "str")]
    """The type of the value."""


class Connection(Table, table="Connection", indexes=(("target",),)):
    """A connection method of the database server."""

    target: str
    """The connection method: `ptcp:PORT[:HOST]` or `pssl:…` to listen, `tcp:HOST:PORT` or `ssl:…` to connect."""

    max_backoff: Annotated[int, Range(1000, None)] | None
    """Maximum time between connection attempts, in milliseconds."""

    inactivity_probe: int | None
    """Idle time after which an inactivity probe is sent, in milliseconds; 0 disables probes."""

    read_only: bool
    """Whether clients of this connection may only read."""

    role: str
    """The role (RBAC_Role) of this connection's clients; empty for no restriction."""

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


class DNS(Table, table="DNS", root=True):
    """DNS records for which ovn-controller answers queries."""

    records: dict[str, str]
    """For each name, its addresses separated by spaces."""

    datapaths: Annotated[tuple[Ref[DatapathBinding], ...], Size(1, None)]
    """The switches with these records."""

    options: dict[str, str]
    """Additional settings, as key-value pairs."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class RBACRole(Table, table="RBAC_Role", root=True):
    """A role for access control."""

    name: str
    """The name of the RBAC role."""

    permissions: dict[str, Annotated[Ref[RBACPermission], WEAK]]
    """The permissions by table."""


class RBACPermission(Table, table="RBAC_Permission", root=True):
    """The permissions of a role for one table."""

    table: str
    """The table name."""

    authorization: tuple[str, ...]
    """The columns that identify a row's owner. A client may change a row only if one of them contains its name; an
    empty string allows all rows.
    """

    insert_delete: bool
    """Whether the role may insert and delete rows of the table."""

    update: tuple[str, ...]
    """The columns that the role may update."""


class GatewayChassis(Table, table="Gateway_Chassis", indexes=(("name",),)):
    """A gateway chassis of a router port."""

    name: str
    """The name of the northbound row."""

    chassis: Annotated[Ref[Chassis], WEAK] | None
    """The Chassis row; empty while that chassis is not registered."""

    priority: Annotated[int, Range(0, 32767)]
    """The priority; the reachable chassis with the highest priority is active."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""

    options: dict[str, str]
    """Additional settings, as key-value pairs."""


class HAChassis(Table, table="HA_Chassis"):
    """A chassis of an HA chassis group."""

    chassis: Annotated[Ref[Chassis], WEAK] | None
    """The Chassis row; empty while that chassis is not registered."""

    priority: Annotated[int, Range(0, 32767)]
    """The priority; the reachable chassis with the highest priority is active."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class HAChassisGroup(Table, table="HA_Chassis_Group", indexes=(("name",),), root=True):
    """A group of chassis, one of which is active."""

    name: str
    """The name of the northbound row."""

    ha_chassis: tuple[Ref[HAChassis], ...]
    """The members of the HA chassis group."""

    ref_chassis: tuple[Annotated[Ref[Chassis], WEAK], ...]
    """The chassis that send packets to the group and therefore run BFD with its members."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class ControllerEvent(Table, table="Controller_Event", root=True):
    """An event that ovn-controller reports to the cloud management system."""

    event_type: Annotated[str, OneOf("empty_lb_backends")]
    """The event type: `empty_lb_backends`, a connection to a VIP without backends."""

    event_info: dict[str, str]
    """The details: VIP, protocol and load balancer."""

    chassis: Annotated[Ref[Chassis], WEAK] | None
    """The chassis that reported the event."""

    seq_num: int
    """The sequence number among the chassis's events."""


class IPMulticast(Table, table="IP_Multicast", indexes=(("datapath",),), root=True):
    """The multicast snooping configuration of a switch."""

    datapath: Annotated[Ref[DatapathBinding], WEAK]
    """The datapath of the switch that the configuration applies to."""

    enabled: bool | None
    """Whether snooping is enabled."""

    querier: bool | None
    """Whether the switch sends IGMP and MLD queries."""

    eth_src: str
    """The source Ethernet address of queries."""

    ip4_src: str
    """The source IPv4 address of queries."""

    ip6_src: str
    """The source IPv6 address of queries."""

    table_size: int | None
    """The maximum number of learned groups."""

    idle_timeout: int | None
    """The time after which an idle group is forgotten, in seconds."""

    query_interval: int | None
    """The interval between queries, in seconds."""

    query_max_resp: int | None
    """The maximum response time in queries, in seconds."""

    seq_no: int
    """A sequence number; ovn-controller forgets learned groups when it changes."""


class IGMPGroup(Table, table="IGMP_Group", indexes=(("address", "datapath", "chassis"),), root=True):
    """A multicast group that a chassis learned."""

    address: str
    """The group address, or `mrouters` for ports with multicast routers."""

    protocol: str
    """The protocol version."""

    datapath: Annotated[Ref[DatapathBinding], WEAK] | None
    """The datapath of the switch on which the group was learned."""

    chassis: Annotated[Ref[Chassis], WEAK] | None
    """The chassis that learned the group; empty while that chassis is not registered."""

    ports: tuple[Annotated[Ref[PortBinding], WEAK], ...]
    """The ports with receivers."""

    chassis_name: str
    """The chassis name."""


class ServiceMonitor(Table, table="Service_Monitor", indexes=(("logical_port", "ip", "port", "protocol"),), root=True):
    """A health check that ovn-controller runs, with its result."""

    type: Annotated[str, OneOf("load-balancer", "logical-switch-port", "network-function")] | None
    """The type of target: a load balancer backend, a network function or a logical switch port."""

    ip: str
    """The address that is checked."""

    mac: str
    """The Ethernet address that is checked."""

    protocol: Annotated[str, OneOf("icmp", "tcp", "udp")] | None
    """The protocol of the check."""

    port: Annotated[int, Range(0, 65535)]
    """The TCP or UDP port that is checked."""

    logical_input_port: str
    """For a network function: its input port."""

    logical_port: str
    """The logical port of the target."""

    src_mac: str
    """The source Ethernet address of the checks."""

    src_ip: str
    """The source IP address of the checks."""

    chassis_name: str
    """The chassis that runs the check."""

    status: Annotated[str, OneOf("error", "offline", "online")] | None
    """The result of the latest checks."""

    ic_learned: bool
    """Whether the check was requested by another availability zone."""

    remote: bool
    """Whether another availability zone runs the check."""

    options: dict[str, str]
    """The interval, timeout and success and failure counts of the check."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class LoadBalancer(Table, table="Load_Balancer", root=True):
    """A load balancer: virtual IP addresses with their backends."""

    name: str
    """The name of the northbound row."""

    vips: dict[str, str]
    """For each VIP `IP[:PORT]`, its backends separated by commas."""

    protocol: Annotated[str, OneOf("sctp", "tcp", "udp")] | None
    """The protocol of VIPs with a port."""

    datapaths: tuple[Ref[DatapathBinding], ...]
    """Obsolete; see the datapath groups."""

    datapath_group: Ref[LogicalDPGroup] | None
    """Deprecated: the datapaths that use the load balancer. See `ls_datapath_group` and `lr_datapath_group`."""

    ls_datapath_group: Ref[LogicalDPGroup] | None
    """The group of logical switches that use the load balancer."""

    lr_datapath_group: Ref[LogicalDPGroup] | None
    """The group of logical routers that use the load balancer."""

    options: dict[str, str]
    """Additional settings, as key-value pairs."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class BFD(Table, table="BFD", indexes=(("logical_port", "dst_ip", "src_port", "disc"),), root=True):
    """A BFD session with a next hop (RFC 5880)."""

    src_port: Annotated[int, Range(49152, 65535)]
    """The UDP source port."""

    disc: int
    """The local discriminator, which identifies the session in BFD packets."""

    logical_port: str
    """The router port that runs the session."""

    dst_ip: str
    """The next hop's address."""

    min_tx: int
    """The minimum interval between sent packets, in milliseconds."""

    min_rx: int
    """The minimum interval between received packets, in milliseconds."""

    detect_mult: int
    """The detection multiplier: how many packets may be lost before the session is down."""

    status: Annotated[str, OneOf("admin_down", "down", "init", "up")]
    """The state of the session."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""

    options: dict[str, str]
    """Additional settings, as key-value pairs."""

    chassis_name: str
    """The chassis of the session."""


class FDB(Table, table="FDB", indexes=(("mac", "dp_key"),), root=True):
    """An Ethernet address that a switch learned on one of its ports."""

    mac: str
    """The Ethernet address."""

    dp_key: Annotated[int, Range(1, 16777215)]
    """The tunnel key of the switch."""

    port_key: Annotated[int, Range(1, 16777215)]
    """The tunnel key of the port."""

    timestamp: int
    """The time at which the address was last seen, in milliseconds since 1970."""


class StaticMACBinding(Table, table="Static_MAC_Binding", indexes=(("logical_port", "ip"),), root=True):
    """A static MAC binding of a router port."""

    logical_port: str
    """The name of the router port on which the binding applies."""

    ip: str
    """The neighbor's IP address."""

    mac: str
    """The neighbor's Ethernet address."""

    override_dynamic_mac: bool
    """Whether this binding takes precedence over a learned one."""

    datapath: Ref[DatapathBinding]
    """The datapath of the router that has `logical_port`."""


class ECMPNexthop(Table, table="ECMP_Nexthop", indexes=(("nexthop", "port"),), root=True):
    """A next hop of a route with `ecmp_symmetric_reply`."""

    nexthop: str
    """The next hop's address."""

    port: Ref[PortBinding]
    """The router port through which the next hop is reached."""

    datapath: Ref[DatapathBinding]
    """The datapath of the router that has the route."""

    mac: str
    """The next hop's Ethernet address."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class ChassisTemplateVar(Table, table="Chassis_Template_Var", indexes=(("chassis",),), root=True):
    """The values of template variables on one chassis."""

    chassis: str
    """The chassis name."""

    variables: dict[str, str]
    """The value of each variable, which templates refer to as `^NAME`."""


class AdvertisedRoute(
    Table, table="Advertised_Route", indexes=(("datapath", "logical_port", "ip_prefix", "tracked_port"),), root=True
):
    """A route that chassis advertise to external routers (dynamic routing)."""

    datapath: Ref[DatapathBinding]
    """The datapath of the router that advertises the route."""

    logical_port: Ref[PortBinding]
    """The router port on which the route is advertised."""

    ip_prefix: str
    """The destination prefix."""

    tracked_port: Ref[PortBinding] | None
    """The logical port that the route leads to. The chassis that binds this port advertises the route with a better
    metric.
    """

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class LearnedRoute(
    Table, table="Learned_Route", indexes=(("datapath", "logical_port", "ip_prefix", "nexthop"),), root=True
):
    """A route that a chassis learned from external routers (dynamic routing)."""

    datapath: Ref[DatapathBinding]
    """The datapath of the router that learned the route."""

    logical_port: Ref[PortBinding]
    """The router port on which the route was learned."""

    ip_prefix: str
    """The destination prefix."""

    nexthop: str
    """The next hop's address."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class ACLID(Table, table="ACL_ID", root=True):
    """An id for a stateful ACL whose established connections must be found when it changes."""

    id: Annotated[int, Range(0, 32767)]
    """The id that is stored in the conntrack label of the ACL's connections."""


class AdvertisedMACBinding(
    Table, table="Advertised_MAC_Binding", indexes=(("datapath", "logical_port", "ip", "mac"),), root=True
):
    """An address that chassis advertise to an EVPN."""

    datapath: Ref[DatapathBinding]
    """The datapath of the switch that advertises the address."""

    logical_port: Ref[PortBinding]
    """The port with the address."""

    ip: str
    """The IP address."""

    mac: str
    """The Ethernet address."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""
