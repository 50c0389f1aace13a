"""OVSDB schema Open_vSwitch: a host's bridges, ports and interfaces.

Tables are classes, columns are attributes, and the sentence below each is its entry in the manual.
"""

from __future__ import annotations

from typing import Annotated

from pyovn.ovsdb.row import EPHEMERAL, IMMUTABLE, WEAK, OneOf, Range, Ref, Size, Table

SCHEMA = "Open_vSwitch"
VERSION = "8.8.0"
CKSUM = "2823623553 27869"


class OpenvSwitch(Table, table="Open_vSwitch", root=True, max_rows=1):
    """Global settings of the host, in one row."""

    datapaths: dict[str, Ref[Datapath]]
    """The datapaths in use, by type."""

    bridges: tuple[Ref[Bridge], ...]
    """The bridges of the host."""

    manager_options: tuple[Ref[Manager], ...]
    """The connection methods of the database server."""

    ssl: Ref[SSL] | None
    """The TLS configuration."""

    other_config: dict[str, str]
    """Settings of ovs-vswitchd."""

    external_ids: dict[str, str]
    """Settings of ovn-controller, such as `system-id` and `ovn-remote`."""

    next_cfg: int
    """A sequence number. Clients increment it, then wait for `cur_cfg` to reach it to learn that all earlier changes
    have taken effect.
    """

    cur_cfg: int
    """The latest `next_cfg` that ovs-vswitchd has applied."""

    statistics: Annotated[dict[str, str], EPHEMERAL]
    """The host's load and memory, if `other_config:enable-statistics` is set."""

    ovs_version: str | None
    """The version of Open vSwitch on this host."""

    db_version: str | None
    """The version of the database schema."""

    system_type: str | None
    """The operating system."""

    system_version: str | None
    """The version of the operating system."""

    datapath_types: tuple[str, ...]
    """The supported datapath types."""

    iface_types: tuple[str, ...]
    """The supported interface types."""

    dpdk_initialized: bool
    """Whether DPDK is initialized."""

    dpdk_version: str | None
    """The version of DPDK."""


class Bridge(Table, table="Bridge", indexes=(("name",),)):
    """A bridge: a virtual switch on this host."""

    name: Annotated[str, IMMUTABLE]
    """The name of the bridge and of its local interface."""

    datapath_type: str
    """The datapath type: `system` or `netdev`."""

    datapath_version: str
    """The datapath's version: `<unknown>` for the kernel module, and `<built-in>` for the other datapaths."""

    datapath_id: Annotated[str | None, EPHEMERAL]
    """The OpenFlow datapath id, 16 hexadecimal digits."""

    stp_enable: bool
    """Whether STP is enabled."""

    rstp_enable: bool
    """Whether RSTP is enabled."""

    mcast_snooping_enable: bool
    """Whether multicast snooping is enabled."""

    ports: tuple[Ref[Port], ...]
    """The ports of the bridge."""

    mirrors: tuple[Ref[Mirror], ...]
    """The mirrors of the bridge."""

    netflow: Ref[NetFlow] | None
    """The NetFlow configuration."""

    sflow: Ref[sFlow] | None
    """The sFlow configuration."""

    ipfix: Ref[IPFIX] | None
    """The IPFIX configuration."""

    controller: tuple[Ref[Controller], ...]
    """The OpenFlow controllers."""

    protocols: tuple[
        Annotated[str, OneOf("OpenFlow10", "OpenFlow11", "OpenFlow12", "OpenFlow13", "OpenFlow14", "OpenFlow15")], ...
    ]
    """The allowed OpenFlow versions; if empty, the default ones."""

    fail_mode: Annotated[str, OneOf("secure", "standalone")] | None
    """The behavior without a connection to the controller: `standalone` forwards like an ordinary switch, `secure` uses
    only the existing flows. If the bridge has no controller, changing the mode deletes its flows, groups and meters.
    """

    status: Annotated[dict[str, str], EPHEMERAL]
    """Spanning tree state."""

    rstp_status: Annotated[dict[str, str], EPHEMERAL]
    """Rapid spanning tree state."""

    other_config: dict[str, str]
    """Additional settings, as key-value pairs."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""

    flood_vlans: Annotated[tuple[Annotated[int, Range(0, 4095)], ...], Size(0, 4096)]
    """VLANs whose packets are flooded, without MAC learning."""

    flow_tables: dict[Annotated[int, Range(0, 254)], Ref[FlowTable]]
    """The settings of flow tables, by number."""

    auto_attach: Ref[AutoAttach] | None
    """The Auto Attach configuration."""


class Port(Table, table="Port", indexes=(("name",),)):
    """A port of a bridge: one interface, or a bond of several."""

    name: Annotated[str, IMMUTABLE]
    """The name; for a single interface, that of the interface."""

    interfaces: Annotated[tuple[Ref[Interface], ...], Size(1, None)]
    """The interfaces; more than one form a bond."""

    trunks: Annotated[tuple[Annotated[int, Range(0, 4095)], ...], Size(0, 4096)]
    """The VLANs of a trunk port; if empty, all."""

    cvlans: Annotated[tuple[Annotated[int, Range(0, 4095)], ...], Size(0, 4096)]
    """The customer VLANs of a dot1q-tunnel port; if empty, all."""

    tag: Annotated[int, Range(0, 4095)] | None
    """The VLAN of an access port, or the native VLAN of a trunk port."""

    vlan_mode: Annotated[str, OneOf("access", "dot1q-tunnel", "native-tagged", "native-untagged", "trunk")] | None
    """The VLAN mode; the default follows from `tag` and `trunks`."""

    qos: Ref[QoS] | None
    """The QoS configuration for sent packets."""

    mac: str | None
    """The Ethernet address that the bridge considers for this port when it chooses its own address."""

    bond_mode: Annotated[str, OneOf("active-backup", "balance-slb", "balance-tcp")] | None
    """The bonding mode."""

    lacp: Annotated[str, OneOf("active", "off", "passive")] | None
    """The LACP mode of a bond."""

    bond_updelay: int
    """The time a link must be up before the bond uses it, in milliseconds."""

    bond_downdelay: int
    """The time a link must be down before the bond stops using it, in milliseconds."""

    bond_active_slave: str | None
    """The Ethernet address of the bond's active interface."""

    bond_fake_iface: bool
    """Whether a fake interface with the bond's name exists, for old programs."""

    fake_bridge: bool
    """Whether the port is a fake bridge for a VLAN."""

    status: Annotated[dict[str, str], EPHEMERAL]
    """Spanning tree state."""

    rstp_status: Annotated[dict[str, str], EPHEMERAL]
    """Rapid spanning tree state."""

    rstp_statistics: Annotated[dict[str, int], EPHEMERAL]
    """Rapid spanning tree counters."""

    statistics: Annotated[dict[str, int], EPHEMERAL]
    """Spanning tree counters."""

    protected: bool
    """Whether the port is protected: protected ports do not forward to each other."""

    other_config: dict[str, str]
    """Additional settings, as key-value pairs."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class Interface(Table, table="Interface", indexes=(("name",),)):
    """An interface: a physical or virtual network device."""

    name: Annotated[str, IMMUTABLE]
    """The device name."""

    type: str
    """The type: `system` (or empty), `internal`, `tap`, `geneve`, `patch` and others."""

    options: dict[str, str]
    """Settings that depend on the interface type, such as `remote_ip`, `key` or `peer`."""

    ingress_policing_rate: Annotated[int, Range(0, None)]
    """The maximum rate of received packets, in kbit/s; 0 for no limit."""

    ingress_policing_burst: Annotated[int, Range(0, None)]
    """The burst size for `ingress_policing_rate`, in kbit."""

    ingress_policing_kpkts_rate: Annotated[int, Range(0, None)]
    """The maximum rate of received packets, in thousands of packets per second; 0 for no limit."""

    ingress_policing_kpkts_burst: Annotated[int, Range(0, None)]
    """The burst size for `ingress_policing_kpkts_rate`, in thousands of packets."""

    mac_in_use: Annotated[str | None, EPHEMERAL]
    """The Ethernet address of the device."""

    mac: str | None
    """The Ethernet address to set on an internal port. Other devices keep their own address, and the bridge's local
    port uses the bridge's address.
    """

    ifindex: Annotated[Annotated[int, Range(0, 4294967295)] | None, EPHEMERAL]
    """The interface index in the kernel."""

    external_ids: dict[str, str]
    """Identifiers; `iface-id` names the logical port for ovn-controller."""

    ofport: int | None
    """The OpenFlow port number; -1 if the device could not be opened."""

    ofport_request: Annotated[int, Range(1, 65279)] | None
    """The requested OpenFlow port number."""

    bfd: dict[str, str]
    """Settings of the BFD session."""

    bfd_status: Annotated[dict[str, str], EPHEMERAL]
    """The status of the BFD session."""

    cfm_mpid: int | None
    """The id of the maintenance point (CFM, IEEE 802.1ag); if absent, CFM is off."""

    cfm_remote_mpids: Annotated[tuple[int, ...], EPHEMERAL]
    """The ids of the remote CFM maintenance points from which messages are received."""

    cfm_flap_count: int | None
    """The number of times that the CFM fault status has changed."""

    cfm_fault: Annotated[bool | None, EPHEMERAL]
    """Whether CFM has detected a connectivity fault."""

    cfm_fault_status: Annotated[tuple[str, ...], EPHEMERAL]
    """The reasons for the CFM fault."""

    cfm_remote_opstate: Annotated[Annotated[str, OneOf("down", "up")] | None, EPHEMERAL]
    """The operational state of the remote endpoint."""

    cfm_health: Annotated[Annotated[int, Range(0, 100)] | None, EPHEMERAL]
    """The percentage of CFM continuity check messages that were received."""

    lacp_current: Annotated[bool | None, EPHEMERAL]
    """Whether the LACP information of the partner is current."""

    lldp: dict[str, str]
    """Settings of LLDP."""

    other_config: dict[str, str]
    """Additional settings, as key-value pairs."""

    statistics: Annotated[dict[str, int], EPHEMERAL]
    """Counters of packets, bytes, errors and drops."""

    status: Annotated[dict[str, str], EPHEMERAL]
    """The status of the driver or tunnel."""

    admin_state: Annotated[Annotated[str, OneOf("down", "up")] | None, EPHEMERAL]
    """The administrative state."""

    link_state: Annotated[Annotated[str, OneOf("down", "up")] | None, EPHEMERAL]
    """The link state."""

    link_resets: Annotated[int | None, EPHEMERAL]
    """The number of link state changes."""

    link_speed: Annotated[int | None, EPHEMERAL]
    """The link speed, in bit/s."""

    duplex: Annotated[Annotated[str, OneOf("full", "half")] | None, EPHEMERAL]
    """The duplex mode."""

    mtu: Annotated[int | None, EPHEMERAL]
    """The MTU in bytes."""

    mtu_request: Annotated[int, Range(1, None)] | None
    """The requested MTU in bytes."""

    error: str | None
    """The error, if the device could not be opened."""


class FlowTable(Table, table="Flow_Table"):
    """The settings of one flow table."""

    name: str | None
    """The name that controllers see."""

    flow_limit: Annotated[int, Range(0, None)] | None
    """The maximum number of flows."""

    overflow_policy: Annotated[str, OneOf("evict", "refuse")] | None
    """The behavior at `flow_limit`: new flows are refused (`refuse`) or replace existing flows (`evict`)."""

    groups: tuple[str, ...]
    """The fields by which flows are grouped for eviction."""

    prefixes: Annotated[tuple[str, ...], Size(0, 4)]
    """No effect: ovs-vswitchd always looks up IP addresses and transport ports by prefix."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class QoS(Table, table="QoS", root=True):
    """A QoS configuration for a port."""

    type: str
    """The type, such as `linux-htb`."""

    queues: dict[Annotated[int, Range(0, 4294967295)], Ref[Queue]]
    """The queues by number."""

    other_config: dict[str, str]
    """Settings that depend on the QoS type, such as `max-rate`."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class Queue(Table, table="Queue", root=True):
    """A queue of a port."""

    dscp: Annotated[int, Range(0, 63)] | None
    """The DSCP value for packets of the queue."""

    other_config: dict[str, str]
    """Settings of the queue, such as `min-rate` and `max-rate`."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class Mirror(Table, table="Mirror"):
    """A mirror of a bridge."""

    name: str
    """The name of the mirror."""

    select_all: bool
    """Whether all packets are mirrored."""

    select_src_port: tuple[Annotated[Ref[Port], WEAK], ...]
    """The ports whose received packets are mirrored."""

    select_dst_port: tuple[Annotated[Ref[Port], WEAK], ...]
    """The ports whose sent packets are mirrored."""

    select_vlan: Annotated[tuple[Annotated[int, Range(0, 4095)], ...], Size(0, 4096)]
    """The VLANs whose packets are mirrored; if empty, all."""

    output_port: Annotated[Ref[Port], WEAK] | None
    """The output port for mirrored packets."""

    output_vlan: Annotated[int, Range(1, 4095)] | None
    """The output VLAN for mirrored packets."""

    snaplen: Annotated[int, Range(14, 65535)] | None
    """The maximum number of bytes mirrored from each packet."""

    statistics: Annotated[dict[str, int], EPHEMERAL]
    """Counters of mirrored packets and bytes."""

    filter: str | None
    """An OpenFlow match that selects the packets to mirror."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class NetFlow(Table, table="NetFlow"):
    """A NetFlow configuration."""

    targets: Annotated[tuple[str, ...], Size(1, None)]
    """The collectors, `IP:PORT`."""

    engine_type: Annotated[int, Range(0, 255)] | None
    """The engine type in the records."""

    engine_id: Annotated[int, Range(0, 255)] | None
    """The engine id in the records."""

    add_id_to_interface: bool
    """Whether the engine id is part of the interface numbers."""

    active_timeout: Annotated[int, Range(-1, None)]
    """The interval for reports on active flows, in seconds; 0 for the default, -1 for never."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class sFlow(Table, table="sFlow"):  # noqa: N801 (the table's own name)
    """An sFlow configuration."""

    targets: Annotated[tuple[str, ...], Size(1, None)]
    """The collectors, `IP[:PORT]`."""

    sampling: int | None
    """The sampling rate: one in this many packets."""

    polling: int | None
    """The polling interval for counters, in seconds."""

    header: int | None
    """The number of bytes sent from each sampled packet."""

    agent: str | None
    """The interface or IP address that is reported as the sFlow agent address."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class IPFIX(Table, table="IPFIX"):
    """An IPFIX configuration."""

    targets: tuple[str, ...]
    """The collectors, `IP:PORT`."""

    sampling: Annotated[int, Range(1, 4294967295)] | None
    """The sampling rate: one in this many packets."""

    obs_domain_id: Annotated[int, Range(0, 4294967295)] | None
    """The observation domain in the records."""

    obs_point_id: Annotated[int, Range(0, 4294967295)] | None
    """The observation point in the records."""

    cache_active_timeout: Annotated[int, Range(0, 4200)] | None
    """The maximum time a record stays in the cache, in seconds."""

    cache_max_flows: Annotated[int, Range(0, 4294967295)] | None
    """The maximum number of records in the cache."""

    stats_interval: Annotated[int, Range(1, 3600)] | None
    """The interval at which the exporter sends its own statistics, in seconds."""

    template_interval: Annotated[int, Range(1, 3600)] | None
    """The interval at which the exporter resends its IPFIX templates, in seconds."""

    other_config: dict[str, str]
    """Additional settings, as key-value pairs."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class FlowSampleCollectorSet(Table, table="Flow_Sample_Collector_Set", indexes=(("id", "bridge"),), root=True):
    """A collector set for packets sampled by OpenFlow flows."""

    id: Annotated[int, Range(0, 4294967295)]
    """The id by which OpenFlow `sample` actions refer to the collector set."""

    bridge: Ref[Bridge]
    """The bridge whose flows use the collector set."""

    ipfix: Ref[IPFIX] | None
    """The IPFIX configuration."""

    local_group_id: Annotated[int, Range(0, 4294967295)] | None
    """The multicast group of the kernel's psample that local programs listen on."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class Controller(Table, table="Controller"):
    """An OpenFlow controller of a bridge."""

    type: Annotated[str, OneOf("primary", "service")] | None
    """The type: `primary`, or `service` for a controller that does not affect the bridge's `fail_mode`."""

    target: str
    """The connection method: `tcp:HOST[:PORT]`, `unix:FILE`, or `ptcp:…` and `punix:…` to listen."""

    max_backoff: Annotated[int, Range(1000, None)] | None
    """Maximum time between connection attempts, in milliseconds."""

    inactivity_probe: int | None
    """Idle time after which an inactivity probe is sent, in milliseconds; 0 disables probes."""

    connection_mode: Annotated[str, OneOf("in-band", "out-of-band")] | None
    """The connection mode: `in-band` (through the bridge itself) or `out-of-band`."""

    local_ip: str | None
    """The IP address of the bridge's local interface, for in-band control."""

    local_netmask: str | None
    """The netmask of `local_ip`."""

    local_gateway: str | None
    """The gateway for `local_ip`."""

    enable_async_messages: bool | None
    """Whether the controller receives asynchronous messages."""

    controller_queue_size: Annotated[int, Range(1, 512)] | None
    """The maximum number of packets queued for the controller."""

    controller_rate_limit: Annotated[int, Range(100, None)] | None
    """The maximum number of packets per second sent to the controller."""

    controller_burst_limit: Annotated[int, Range(25, None)] | None
    """The burst size for `controller_rate_limit`."""

    other_config: dict[str, str]
    """Additional settings, as key-value pairs."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""

    is_connected: Annotated[bool, EPHEMERAL]
    """Whether the bridge is connected to the controller."""

    role: Annotated[Annotated[str, OneOf("master", "other", "slave")] | None, EPHEMERAL]
    """The OpenFlow role."""

    status: Annotated[dict[str, str], EPHEMERAL]
    """The connection's status: its state, the seconds in that state, and the last error."""


class Manager(Table, table="Manager", indexes=(("target",),)):
    """A connection method of the host's database server."""

    target: str
    """The connection method: `ptcp:PORT[:HOST]` or `punix:FILE` to listen, `tcp:HOST:PORT` to connect."""

    max_backoff: Annotated[int, Range(1000, None)] | None
    """Maximum time between connection attempts, in milliseconds."""

    inactivity_probe: int | None
    """Idle time after which an inactivity probe is sent, in milliseconds; 0 disables probes."""

    connection_mode: Annotated[str, OneOf("in-band", "out-of-band")] | None
    """The connection mode: `in-band` (through a bridge) or `out-of-band`."""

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


class Datapath(Table, table="Datapath"):
    """A datapath with its connection tracking settings."""

    datapath_version: str
    """The datapath's version."""

    ct_zones: dict[Annotated[int, Range(0, 65535)], Ref[CTZone]]
    """The settings of conntrack zones, by number."""

    capabilities: dict[str, str]
    """The capabilities of the datapath."""

    ct_zone_default_limit: Annotated[int, Range(0, 4294967295)] | None
    """The connection limit of zones without one of their own."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class CTZone(Table, table="CT_Zone"):
    """The settings of a conntrack zone."""

    timeout_policy: Ref[CTTimeoutPolicy] | None
    """The timeout policy."""

    limit: Annotated[int, Range(0, 4294967295)] | None
    """The maximum number of connections."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class CTTimeoutPolicy(Table, table="CT_Timeout_Policy"):
    """A timeout policy for connections."""

    timeouts: dict[
        Annotated[
            str,
            OneOf(
                "icmp_first",
                "icmp_reply",
                "tcp_close",
                "tcp_close_wait",
                "tcp_established",
                "tcp_fin_wait",
                "tcp_last_ack",
                "tcp_retransmit",
                "tcp_syn_recv",
                "tcp_syn_sent",
                "tcp_syn_sent2",
                "tcp_time_wait",
                "tcp_unack",
                "udp_first",
                "udp_multiple",
                "udp_single",
            ),
        ],
        Annotated[int, Range(0, 4294967295)],
    ]
    """The timeouts in seconds by protocol and state; the default applies to those that are absent."""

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

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class AutoAttach(Table, table="AutoAttach"):
    """The Auto Attach configuration of a bridge (IEEE 802.1Qcj)."""

    system_name: str
    """The system name."""

    system_description: str
    """The system description."""

    mappings: dict[Annotated[int, Range(0, 16777215)], Annotated[int, Range(0, 4095)]]
    """The VLAN for each service id (I-SID)."""
