"""OVSDB schema OVN_Northbound: the northbound database, which describes the wanted network.

Tables are classes, columns are attributes, and the sentence below each is its entry in the manual.
"""

from __future__ import annotations

from typing import Annotated

from pyovn.ovsdb.row import EPHEMERAL, WEAK, Length, OneOf, Range, Ref, Size, Table

SCHEMA = "OVN_Northbound"
VERSION = "7.18.0"
CKSUM = "1537030958 45190"


class NBGlobal(Table, table="NB_Global", root=True, max_rows=1):
    """Global settings of the deployment, in one row."""

    name: str
    """The availability zone name of this deployment, for interconnection."""

    nb_cfg: int
    """A sequence number: clients increment it to find out, from `sb_cfg` and `hv_cfg`, when all earlier changes have
    taken effect.
    """

    nb_cfg_timestamp: int
    """The time at which ovn-northd read the latest `nb_cfg`, in milliseconds since 1970."""

    sb_cfg: int
    """The latest `nb_cfg` that the southbound database reflects."""

    sb_cfg_timestamp: int
    """The time at which `sb_cfg` was updated, in milliseconds since 1970."""

    hv_cfg: int
    """The latest `nb_cfg` that all chassis have applied."""

    hv_cfg_timestamp: int
    """The time at which the last chassis applied `hv_cfg`, in milliseconds since 1970."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""

    connections: tuple[Ref[Connection], ...]
    """The connection methods of the database server."""

    ssl: Ref[SSL] | None
    """The TLS configuration of the database server."""

    options: dict[str, str]
    """Global settings of ovn-northd and ovn-controller."""

    ipsec: bool
    """Whether tunnels between chassis are encrypted with IPsec."""


class SampleCollector(Table, table="Sample_Collector", indexes=(("id",),), root=True):
    """A destination for packet samples, with a sampling probability."""

    id: Annotated[int, Range(1, 255)]
    """The collector id, which samples refer to."""

    name: str
    """The name of the sample collector."""

    probability: Annotated[int, Range(0, 65535)]
    """The sampling probability, as a number of packets in 65535."""

    set_id: Annotated[int, Range(1, 4294967295)]
    """The id of the Flow_Sample_Collector_Set on each host."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class Sample(Table, table="Sample", indexes=(("metadata",),)):
    """A sampling configuration, to which ACLs refer."""

    collectors: tuple[Ref[SampleCollector], ...]
    """The collectors that receive the samples."""

    metadata: Annotated[int, Range(1, 4294967295)]
    """A number that is sent with each sample, to identify the ACL."""


class Copp(Table, table="Copp", indexes=(("name",),), root=True):
    """A control plane protection policy: meters for packets that are sent to ovn-controller."""

    name: str
    """The name of the control plane protection policy."""

    meters: dict[str, str]
    """The meter for each protocol, such as `arp` or `dhcpv4-opts`."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class LogicalSwitch(Table, table="Logical_Switch", root=True):
    """A logical switch, whose ports can be on different hosts."""

    name: str
    """The name, which need not be unique."""

    ports: tuple[Ref[LogicalSwitchPort], ...]
    """The ports of the logical switch."""

    acls: tuple[Ref[ACL], ...]
    """The ACLs for the switch's ports."""

    qos_rules: tuple[Ref[QoS], ...]
    """The QoS rules of the logical switch."""

    load_balancer: tuple[Annotated[Ref[LoadBalancer], WEAK], ...]
    """The load balancers for traffic from the switch's ports."""

    load_balancer_group: tuple[Ref[LoadBalancerGroup], ...]
    """The load balancer groups, whose members are applied like `load_balancer`."""

    dns_records: tuple[Annotated[Ref[DNS], WEAK], ...]
    """The DNS records that the switch answers queries for."""

    copp: Annotated[Ref[Copp], WEAK] | None
    """The control plane protection policy."""

    other_config: dict[str, str]
    """IP address management, multicast snooping and other settings."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""

    forwarding_groups: tuple[Ref[ForwardingGroup], ...]
    """The forwarding groups of the logical switch."""


class LogicalSwitchPort(Table, table="Logical_Switch_Port", indexes=(("name",),)):
    """A port of a logical switch, for a VM, a container, a router or a physical network."""

    name: str
    """The unique name. A host binds the port to the Interface whose `external_ids:iface-id` is this name."""

    type: str
    """The type: empty for a VM or container, else `router`, `localnet`, `localport`, `l2gateway`, `vtep`, `external`,
    `virtual`, `remote` or `switch`.
    """

    options: dict[str, str]
    """Settings of the port. Some keys apply only to one port `type`."""

    parent_name: str | None
    """For a container nested in a VM: the VM's port."""

    tag_request: Annotated[int, Range(0, 4095)] | None
    """The requested VLAN id of a nested container; 0 lets ovn-northd choose one."""

    tag: Annotated[int, Range(1, 4095)] | None
    """The VLAN id of a nested container, or of the physical network at a `localnet` or `l2gateway` port. ovn-northd
    derives it from `tag_request`. Without a request, a value that a client writes stays.
    """

    addresses: tuple[str, ...]
    """The addresses of the VM or hosts behind the port: `MAC [IP…]`, `dynamic`, `router` or `unknown`."""

    dynamic_addresses: str | None
    """The addresses that ovn-northd assigned to a port with `dynamic` addresses."""

    port_security: tuple[str, ...]
    """The allowed source addresses, as `MAC [IP[/PREFIX]…]`; if empty, all."""

    peer: str | None
    """The peer port, if two switches are connected directly."""

    up: bool | None
    """Whether the port is bound to a chassis and ready."""

    enabled: bool | None
    """Whether the port is enabled; true if absent."""

    dhcpv4_options: Annotated[Ref[DHCPOptions], WEAK] | None
    """The DHCPv4 options for the VM."""

    dhcpv6_options: Annotated[Ref[DHCPOptions], WEAK] | None
    """The DHCPv6 options for the VM."""

    mirror_rules: tuple[Annotated[Ref[Mirror], WEAK], ...]
    """The mirrors of the port's packets."""

    ha_chassis_group: Ref[HAChassisGroup] | None
    """For an `external` port: the chassis that can serve it."""

    health_checks: tuple[Ref[LogicalSwitchPortHealthCheck], ...]
    """The health checks of the port."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class NetworkFunctionHealthCheck(Table, table="Network_Function_Health_Check", indexes=(("name",),)):
    """A health check for network functions."""

    name: str
    """The name of the network function health check."""

    options: dict[str, str]
    """The interval, timeout and success and failure counts of the check."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class NetworkFunction(
    Table,
    table="Network_Function",
    indexes=(
        ("name",),
        ("id",),
    ),
    root=True,
):
    """A network function: a VM through which packets are sent, in at one port and out at another."""

    name: str
    """The name of the network function."""

    outport: Ref[LogicalSwitchPort]
    """The port by which packets leave the network function."""

    inport: Ref[LogicalSwitchPort]
    """The port by which packets enter the network function."""

    health_check: Ref[NetworkFunctionHealthCheck] | None
    """The health check of the network function."""

    id: Annotated[int, Range(1, 255)]
    """The number by which logical flows identify the network function."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class NetworkFunctionGroup(
    Table,
    table="Network_Function_Group",
    indexes=(
        ("name",),
        ("id",),
    ),
    root=True,
):
    """A group of network functions, one of which is active."""

    name: str
    """The name of the network function group."""

    fallback: Annotated[str, OneOf("fail-close", "fail-open")] | None
    """The behavior if no member is healthy: `fail-open` forwards packets, `fail-close` drops them."""

    network_function: tuple[Ref[NetworkFunction], ...]
    """The members of the network function group."""

    network_function_active: Ref[NetworkFunction] | None
    """The active member, chosen by ovn-northd."""

    mode: Annotated[str, OneOf("inline")]
    """The mode: `inline`."""

    id: Annotated[int, Range(1, 255)]
    """The number by which logical flows identify the network function group."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class LogicalSwitchPortHealthCheck(Table, table="Logical_Switch_Port_Health_Check"):
    """A health check of a logical switch port."""

    protocol: Annotated[str, OneOf("icmp", "tcp", "udp")]
    """The protocol of the check: `tcp`, `udp` or `icmp`."""

    src_ip: str
    """The address that probes come from."""

    port: Annotated[int, Range(0, 65535)]
    """The TCP or UDP port that is checked; unused for ICMP."""

    address: str
    """The address that is checked; if absent, all addresses of the port."""

    status: Annotated[str, OneOf("error", "offline", "online")] | None
    """The result of the latest checks."""

    options: dict[str, str]
    """The interval, timeout and success and failure counts of the check."""


class ForwardingGroup(Table, table="Forwarding_Group"):
    """A virtual address whose traffic is distributed to several ports of a switch."""

    name: str
    """The name of the forwarding group."""

    vip: str
    """The virtual IPv4 address."""

    vmac: str
    """The virtual MAC address."""

    liveness: bool
    """Whether only ports with working tunnels receive traffic."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""

    child_port: Annotated[tuple[str, ...], Size(1, None)]
    """The ports that receive traffic."""


class AddressSet(Table, table="Address_Set", indexes=(("name",),), root=True):
    """A named set of addresses, written `$NAME` in matches."""

    name: str
    """The name by which matches refer to the set, as `$NAME`."""

    addresses: tuple[str, ...]
    """The IP or Ethernet addresses or prefixes."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class PortGroup(Table, table="Port_Group", indexes=(("name",),), root=True):
    """A named set of logical switch ports, written `@NAME` in matches, with ACLs of its own."""

    name: str
    """The name by which matches refer to the group, as `@NAME`."""

    ports: tuple[Annotated[Ref[LogicalSwitchPort], WEAK], ...]
    """The members of the port group."""

    acls: tuple[Ref[ACL], ...]
    """The ACLs, which apply on all switches that have a member."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class LoadBalancer(Table, table="Load_Balancer", root=True):
    """A load balancer: virtual IP addresses with their backends."""

    name: str
    """The name of the load balancer."""

    vips: dict[str, str]
    """For each VIP `IP[:PORT]`, its backends separated by commas."""

    protocol: Annotated[str, OneOf("sctp", "tcp", "udp")] | None
    """The protocol of VIPs with a port; the default is `tcp`."""

    health_check: tuple[Ref[LoadBalancerHealthCheck], ...]
    """The health checks of the backends."""

    ip_port_mappings: dict[str, str]
    """For each backend that is checked: its logical port and the source address of the checks."""

    selection_fields: tuple[
        Annotated[
            str,
            OneOf(
                "eth_dst",
                "eth_src",
                "ip_dst",
                "ip_src",
                "ipv6_dst",
                "ipv6_src",
                "tp_dst",
                "tp_src",
            ),
        ],
        ...,
    ]
    """The header fields that are hashed to choose a backend; if empty, the connection's 5-tuple."""

    options: dict[str, str]
    """Settings such as affinity, hairpin and rejection."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class LoadBalancerGroup(Table, table="Load_Balancer_Group", indexes=(("name",),), root=True):
    """A group of load balancers."""

    name: str
    """The name of the load balancer group."""

    load_balancer: tuple[Annotated[Ref[LoadBalancer], WEAK], ...]
    """The members of the load balancer group."""


class LoadBalancerHealthCheck(Table, table="Load_Balancer_Health_Check"):
    """A health check for the backends of a VIP. A backend without a result gets connections only while no other is
    online.
    """

    vip: str
    """The VIP, as in the load balancer's `vips`."""

    options: dict[str, str]
    """The interval, timeout and success and failure counts of the check."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class ACL(Table, table="ACL"):
    """An ACL of a switch or port group."""

    name: Annotated[str, Length(None, 63)] | None
    """The name that identifies the ACL in log messages."""

    priority: Annotated[int, Range(0, 32767)]
    """The priority; of the matching ACLs, the one with the highest priority applies."""

    direction: Annotated[str, OneOf("from-lport", "to-lport")]
    """`from-lport` filters packets that a port sends, `to-lport` packets that it receives."""

    match: str
    """The match: an expression as in ovn-sb(5), Logical_Flow."""

    action: Annotated[str, OneOf("allow", "allow-related", "allow-stateless", "drop", "pass", "reject")]
    """The action. `allow-related` also allows replies and related packets; `pass` leaves the decision to
    the next tier.
    """

    network_function_group: Ref[NetworkFunctionGroup] | None
    """The network function group through which allowed packets are sent."""

    log: bool
    """Whether matching packets are logged."""

    severity: Annotated[str, OneOf("alert", "debug", "info", "notice", "warning")] | None
    """The severity of log messages."""

    meter: str | None
    """The meter that limits log messages."""

    label: Annotated[int, Range(0, 4294967295)]
    """A number that is stored in the connection's label, for flow collectors; 0 for none."""

    tier: Annotated[int, Range(0, 3)]
    """The tier; lower tiers are evaluated first."""

    sample_new: Ref[Sample] | None
    """The sampling configuration for new connections."""

    sample_est: Ref[Sample] | None
    """The sampling configuration for established connections."""

    options: dict[str, str]
    """Additional settings, as key-value pairs."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class QoS(Table, table="QoS"):
    """A QoS rule of a switch: it marks packets or limits their rate."""

    priority: Annotated[int, Range(0, 32767)]
    """The priority; of the matching QoS rules, the one with the highest priority applies."""

    direction: Annotated[str, OneOf("from-lport", "to-lport")]
    """`from-lport` filters packets that a port sends, `to-lport` packets that it receives."""

    match: str
    """The match: an expression as in ovn-sb(5), Logical_Flow."""

    action: dict[Annotated[str, OneOf("dscp", "mark")], Annotated[int, Range(0, 4294967295)]]
    """The values to set: `dscp` and `mark`."""

    bandwidth: dict[Annotated[str, OneOf("burst", "rate")], Annotated[int, Range(1, 4294967295)]]
    """The bandwidth limit: `rate` in kbit/s and `burst` in kbit."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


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

    mirror_rules: tuple[Ref[MirrorRule], ...]
    """The rules that select packets; if empty, all are mirrored."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class MirrorRule(Table, table="Mirror_Rule"):
    """A rule of a mirror."""

    match: str
    """The match: an expression as in ovn-sb(5), Logical_Flow."""

    action: Annotated[str, OneOf("mirror", "skip")]
    """Whether matching packets are mirrored (`mirror`) or not (`skip`)."""

    priority: Annotated[int, Range(0, 32767)]
    """The priority; of the matching mirror rules, the one with the highest priority applies."""


class Meter(Table, table="Meter", indexes=(("name",),), root=True):
    """A meter, which limits a packet rate or bandwidth."""

    name: str
    """The name; names that begin with `__` are reserved for OVN."""

    unit: Annotated[str, OneOf("kbps", "pktps")]
    """The unit of the bands: `kbps` or `pktps`."""

    bands: Annotated[tuple[Ref[MeterBand], ...], Size(1, None)]
    """The bands of the meter."""

    fair: bool | None
    """Whether each row that refers to the meter, such as an ACL, is limited separately instead of sharing the rate."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class MeterBand(Table, table="Meter_Band"):
    """A band of a meter: a rate, and the action for packets that exceed it."""

    action: Annotated[str, OneOf("drop")]
    """The action: `drop`."""

    rate: Annotated[int, Range(1, 4294967295)]
    """The rate, in the meter's unit."""

    burst_size: Annotated[int, Range(0, 4294967295)]
    """The burst size, in kilobits or packets."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class LogicalRouter(Table, table="Logical_Router", root=True):
    """A logical router."""

    name: str
    """The name, which need not be unique."""

    ports: tuple[Ref[LogicalRouterPort], ...]
    """The ports of the logical router."""

    static_routes: tuple[Ref[LogicalRouterStaticRoute], ...]
    """The static routes of the logical router."""

    policies: tuple[Ref[LogicalRouterPolicy], ...]
    """The routing policies of the logical router."""

    enabled: bool | None
    """Whether the router is enabled; true if absent."""

    nat: tuple[Ref[NAT], ...]
    """The NAT rules of the logical router."""

    load_balancer: tuple[Annotated[Ref[LoadBalancer], WEAK], ...]
    """The load balancers of the logical router."""

    load_balancer_group: tuple[Ref[LoadBalancerGroup], ...]
    """The load balancer groups, whose members are applied like `load_balancer`."""

    copp: Annotated[Ref[Copp], WEAK] | None
    """The control plane protection policy."""

    options: dict[str, str]
    """Settings of the router; for example, `chassis` makes it a gateway router on that chassis."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class LogicalRouterPort(Table, table="Logical_Router_Port", indexes=(("name",),)):
    """A port of a logical router."""

    name: str
    """The unique name, which `options:router-port` of the connected switch port refers to."""

    gateway_chassis: tuple[Ref[GatewayChassis], ...]
    """The gateway chassis with priorities; `ha_chassis_group` is the newer form."""

    ha_chassis_group: Ref[HAChassisGroup] | None
    """The chassis that can be the port's gateway."""

    options: dict[str, str]
    """Additional settings, as key-value pairs."""

    networks: tuple[str, ...]
    """The IP addresses with prefix lengths, such as `192.168.0.1/24`."""

    mac: str
    """The Ethernet address."""

    peer: str | None
    """The peer port, if two routers are connected directly."""

    enabled: bool | None
    """Whether the port is enabled; true if absent."""

    ipv6_ra_configs: dict[str, str]
    """The settings of IPv6 router advertisements."""

    ipv6_prefix: tuple[str, ...]
    """The IPv6 prefixes that were delegated to the port."""

    dhcp_relay: Ref[DHCPRelay] | None
    """The DHCP relay for clients on the port's network."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""

    status: dict[str, str]
    """The status of the port, such as `hosting-chassis`."""


class LogicalRouterStaticRoute(Table, table="Logical_Router_Static_Route"):
    """A static route."""

    route_table: str
    """The route table; empty for the main one."""

    ip_prefix: str
    """The prefix, such as `10.0.0.0/8`."""

    policy: Annotated[str, OneOf("dst-ip", "src-ip")] | None
    """Whether the prefix is compared with the destination (the default) or the source address."""

    nexthop: str
    """The next hop's address, or `discard` to drop packets."""

    output_port: str | None
    """The output port; if absent, the port on the next hop's network."""

    bfd: Annotated[Ref[BFD], WEAK] | None
    """The BFD session; the route is used only while it is up."""

    selection_fields: tuple[
        Annotated[
            str,
            OneOf(
                "eth_dst",
                "eth_src",
                "ip_dst",
                "ip_proto",
                "ip_src",
                "ipv6_dst",
                "ipv6_src",
                "tp_dst",
                "tp_src",
            ),
        ],
        ...,
    ]
    """For ECMP routes, the header fields that are hashed to choose a next hop."""

    options: dict[str, str]
    """Additional settings, as key-value pairs."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class LogicalRouterPolicy(Table, table="Logical_Router_Policy"):
    """A routing policy, which overrides routes."""

    priority: Annotated[int, Range(0, 32767)]
    """The priority; of the matching policies, the one with the highest priority applies."""

    chain: str | None
    """The name of the chain that the policy belongs to; if absent, the chain in which evaluation starts."""

    match: str
    """The match: an expression as in ovn-sb(5), Logical_Flow."""

    action: Annotated[str, OneOf("allow", "drop", "jump", "reroute")]
    """The action: `allow`, `drop`, `reroute`, or `jump` to another chain."""

    jump_chain: str | None
    """The chain to jump to."""

    nexthop: str | None
    """Deprecated: a policy that sets this column is ignored. Use `nexthops`."""

    nexthops: tuple[str, ...]
    """The next hops; one is chosen for each connection."""

    output_port: Annotated[Ref[LogicalRouterPort], WEAK] | None
    """The output port; if absent, the port on the next hop's network."""

    bfd_sessions: tuple[Annotated[Ref[BFD], WEAK], ...]
    """The BFD sessions of the next hops; a next hop is used only while its session is up."""

    options: dict[str, str]
    """Additional settings, as key-value pairs."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class NAT(Table, table="NAT"):
    """A NAT rule."""

    external_ip: str
    """The external IP address."""

    external_mac: str | None
    """For distributed NAT: the Ethernet address of `external_ip` on the chassis of `logical_port`."""

    external_port_range: str
    """The source ports after translation, `LOW-HIGH`."""

    logical_ip: str
    """The logical IP address, or a prefix for `snat`."""

    logical_port: str | None
    """For distributed NAT: the logical switch port on whose chassis the translation is done."""

    type: Annotated[str, OneOf("dnat", "dnat_and_snat", "snat")]
    """The type: `snat`, `dnat`, or `dnat_and_snat` for both directions."""

    allowed_ext_ips: Ref[AddressSet] | None
    """If set, only traffic with these external addresses is translated."""

    exempted_ext_ips: Ref[AddressSet] | None
    """Traffic with these external addresses is not translated."""

    gateway_port: Annotated[Ref[LogicalRouterPort], WEAK] | None
    """The distributed gateway port, if the router has several."""

    priority: Annotated[int, Range(0, 32767)]
    """The priority; of the NAT rules whose `match` holds, the one with the highest priority applies."""

    match: str
    """A further condition: an expression as in ovn-sb(5), Logical_Flow."""

    options: dict[str, str]
    """Additional settings, as key-value pairs."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class DHCPOptions(Table, table="DHCP_Options", root=True):
    """DHCP options for VMs."""

    cidr: str
    """The network; an IPv4 prefix for DHCPv4, an IPv6 prefix for DHCPv6."""

    options: dict[str, str]
    """The DHCP options by name."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class DHCPRelay(Table, table="DHCP_Relay", root=True):
    """A DHCP relay configuration."""

    name: str
    """The name of the DHCP relay."""

    servers: str | None
    """The DHCP server's address."""

    options: dict[str, str]
    """Additional settings, as key-value pairs."""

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


class DNS(Table, table="DNS", root=True):
    """DNS records for which ovn-controller answers queries."""

    records: dict[str, str]
    """For each name, its addresses separated by spaces."""

    options: dict[str, str]
    """Additional settings, as key-value pairs."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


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


class GatewayChassis(Table, table="Gateway_Chassis", indexes=(("name",),)):
    """A gateway chassis of a router port."""

    name: str
    """The unique name; `ovn-nbctl` forms it from the names of the port and the chassis."""

    chassis_name: str
    """The name of the southbound Chassis that can act as the gateway."""

    priority: Annotated[int, Range(0, 32767)]
    """The priority; the reachable chassis with the highest priority is active."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""

    options: dict[str, str]
    """Additional settings, as key-value pairs."""


class HAChassis(Table, table="HA_Chassis"):
    """A chassis of an HA chassis group."""

    chassis_name: str
    """The name of the southbound Chassis."""

    priority: Annotated[int, Range(0, 32767)]
    """The priority; the reachable chassis with the highest priority is active."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class HAChassisGroup(Table, table="HA_Chassis_Group", indexes=(("name",),), root=True):
    """A group of chassis, one of which is active."""

    name: str
    """The name of the HA chassis group."""

    ha_chassis: tuple[Ref[HAChassis], ...]
    """The members of the HA chassis group."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class BFD(Table, table="BFD", indexes=(("logical_port", "dst_ip"),), root=True):
    """A BFD session with a next hop (RFC 5880)."""

    logical_port: str
    """The router port that runs the session."""

    dst_ip: str
    """The next hop's address."""

    min_tx: Annotated[int, Range(1, None)] | None
    """The minimum interval between sent packets, in milliseconds."""

    min_rx: int | None
    """The minimum interval between received packets, in milliseconds."""

    detect_mult: Annotated[int, Range(1, None)] | None
    """The detection multiplier: how many packets may be lost before the session is down."""

    status: Annotated[str, OneOf("admin_down", "down", "init", "up")] | None
    """The state of the session."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""

    options: dict[str, str]
    """Additional settings, as key-value pairs."""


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


class ChassisTemplateVar(Table, table="Chassis_Template_Var", indexes=(("chassis",),), root=True):
    """The values of template variables on one chassis."""

    chassis: str
    """The name of the chassis on which the values apply."""

    variables: dict[str, str]
    """The value of each variable, which templates refer to as `^NAME`."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class SamplingApp(Table, table="Sampling_App", indexes=(("type",),), root=True):
    """The observation domain of one kind of samples."""

    type: Annotated[str, OneOf("acl-est", "acl-new", "drop")]
    """The kind of samples: dropped packets, or new or established connections."""

    id: Annotated[int, Range(1, 255)]
    """The upper eight bits of the observation domain id."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""
