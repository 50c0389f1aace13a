"""OVSDB schema hardware_vtep: a hardware VTEP gateway and its logical networks.

Tables are classes, columns are attributes, and the sentence below each is its entry in the manual.
"""

from __future__ import annotations

from typing import Annotated

from pyovn.ovsdb.row import EPHEMERAL, IMMUTABLE, OneOf, Range, Ref, Size, Table

SCHEMA = "hardware_vtep"
VERSION = "1.7.0"
CKSUM = "353943336 11434"


class Global(Table, table="Global", root=True, max_rows=1):
    """Global settings of the VTEP, in one row."""

    managers: tuple[Ref[Manager], ...]
    """The connection methods of the database server."""

    switches: tuple[Ref[PhysicalSwitch], ...]
    """The physical switches."""

    other_config: dict[str, str]
    """Additional settings, as key-value pairs."""


class PhysicalSwitch(Table, table="Physical_Switch", indexes=(("name",),)):
    """A physical switch with tunnel endpoints."""

    ports: tuple[Ref[PhysicalPort], ...]
    """The ports of the physical switch."""

    name: str
    """The name of the physical switch."""

    description: str
    """A free-form description of the physical switch."""

    management_ips: tuple[str, ...]
    """The management IP addresses."""

    tunnel_ips: tuple[str, ...]
    """The tunnel IP addresses."""

    tunnels: tuple[Ref[Tunnel], ...]
    """The tunnels of the physical switch."""

    other_config: dict[str, str]
    """Additional settings, as key-value pairs."""

    switch_fault_status: Annotated[tuple[str, ...], EPHEMERAL]
    """The faults that the VTEP reports for the physical switch."""


class PhysicalPort(Table, table="Physical_Port"):
    """A port of a physical switch."""

    name: str
    """The name, unique within the switch."""

    description: str
    """A free-form description of the physical port."""

    vlan_bindings: dict[Annotated[int, Range(0, 4095)], Ref[LogicalSwitch]]
    """The logical switch for each VLAN."""

    acl_bindings: dict[Annotated[int, Range(0, 4095)], Ref[ACL]]
    """The ACL for each VLAN."""

    vlan_stats: dict[Annotated[int, Range(0, 4095)], Ref[LogicalBindingStats]]
    """The counters for each VLAN."""

    other_config: dict[str, str]
    """Additional settings, as key-value pairs."""

    port_fault_status: Annotated[tuple[str, ...], EPHEMERAL]
    """The faults that the VTEP reports for the physical port."""


class Tunnel(Table, table="Tunnel"):
    """A tunnel between two locators, monitored by BFD."""

    local: Ref[PhysicalLocator]
    """The local endpoint."""

    remote: Ref[PhysicalLocator]
    """The remote endpoint."""

    bfd_config_local: dict[str, str]
    """The local BFD addresses."""

    bfd_config_remote: dict[str, str]
    """The remote BFD addresses."""

    bfd_params: dict[str, str]
    """Settings of the tunnel's BFD session, such as `enable` and `min_tx`."""

    bfd_status: Annotated[dict[str, str], EPHEMERAL]
    """The state of the tunnel's BFD session."""


class LogicalBindingStats(Table, table="Logical_Binding_Stats"):
    """Counters of one VLAN on one port."""

    bytes_from_local: Annotated[int, EPHEMERAL]
    """Bytes that came from the port."""

    packets_from_local: Annotated[int, EPHEMERAL]
    """Packets that came from the port."""

    bytes_to_local: Annotated[int, EPHEMERAL]
    """Bytes that were sent to the port."""

    packets_to_local: Annotated[int, EPHEMERAL]
    """Packets that were sent to the port."""


class LogicalSwitch(Table, table="Logical_Switch", indexes=(("name",),), root=True):
    """A logical switch."""

    name: str
    """The name of the logical switch."""

    description: str
    """A free-form description of the logical switch."""

    tunnel_key: int | None
    """The VNI in VXLAN tunnels."""

    replication_mode: Annotated[str, OneOf("service_node", "source_node")] | None
    """The node that replicates BUM traffic: a service node or the source."""

    other_config: dict[str, str]
    """Additional settings, as key-value pairs."""


class UcastMacsLocal(Table, table="Ucast_Macs_Local", root=True):
    """A unicast address behind this VTEP."""

    MAC: str
    """The Ethernet address."""

    logical_switch: Ref[LogicalSwitch]
    """The logical switch that the address belongs to."""

    locator: Ref[PhysicalLocator]
    """The tunnel endpoint through which the address is reached."""

    ipaddr: str
    """The IP address that corresponds to `MAC`, if known."""


class UcastMacsRemote(Table, table="Ucast_Macs_Remote", root=True):
    """A unicast address behind another VTEP."""

    MAC: str
    """The Ethernet address."""

    logical_switch: Ref[LogicalSwitch]
    """The logical switch that the address belongs to."""

    locator: Ref[PhysicalLocator]
    """The tunnel endpoint through which the address is reached."""

    ipaddr: str
    """The IP address that corresponds to `MAC`, if known."""


class McastMacsLocal(Table, table="Mcast_Macs_Local", root=True):
    """A multicast address with receivers behind this VTEP."""

    MAC: str
    """The Ethernet address, or `unknown-dst` for all others."""

    logical_switch: Ref[LogicalSwitch]
    """The logical switch that the address belongs to."""

    locator_set: Ref[PhysicalLocatorSet]
    """The tunnel endpoints that receive packets for the address."""

    ipaddr: str
    """The multicast IP address that corresponds to `MAC`, if known."""


class McastMacsRemote(Table, table="Mcast_Macs_Remote", root=True):
    """A multicast address with receivers behind other VTEPs."""

    MAC: str
    """The Ethernet address, or `unknown-dst` for all others."""

    logical_switch: Ref[LogicalSwitch]
    """The logical switch that the address belongs to."""

    locator_set: Ref[PhysicalLocatorSet]
    """The tunnel endpoints that receive packets for the address."""

    ipaddr: str
    """The multicast IP address that corresponds to `MAC`, if known."""


class LogicalRouter(Table, table="Logical_Router", indexes=(("name",),), root=True):
    """A logical router."""

    name: str
    """The name of the logical router."""

    description: str
    """A free-form description of the logical router."""

    switch_binding: dict[str, Ref[LogicalSwitch]]
    """The logical switch for each address of the router."""

    static_routes: dict[str, str]
    """The next hop for each prefix."""

    acl_binding: dict[str, Ref[ACL]]
    """The ACL for each address of the router."""

    other_config: dict[str, str]
    """Additional settings, as key-value pairs."""

    LR_fault_status: Annotated[tuple[str, ...], EPHEMERAL]
    """The faults that the VTEP reports for the logical router."""


class ArpSourcesLocal(Table, table="Arp_Sources_Local", root=True):
    """The source MAC address of ARP replies of this VTEP's logical routers."""

    src_mac: str
    """The Ethernet address."""

    locator: Ref[PhysicalLocator]
    """The tunnel endpoint of the VTEP that uses this source address."""


class ArpSourcesRemote(Table, table="Arp_Sources_Remote", root=True):
    """The source MAC address of ARP replies of another VTEP's logical routers."""

    src_mac: str
    """The Ethernet address."""

    locator: Ref[PhysicalLocator]
    """The tunnel endpoint of the VTEP that uses this source address."""


class PhysicalLocatorSet(Table, table="Physical_Locator_Set"):
    """A set of tunnel endpoints, each of which receives a copy of a multicast packet."""

    locators: Annotated[tuple[Ref[PhysicalLocator], ...], Size(1, None), IMMUTABLE]
    """The tunnel endpoints in the set."""


class PhysicalLocator(Table, table="Physical_Locator", indexes=(("encapsulation_type", "dst_ip", "tunnel_key"),)):
    """A tunnel endpoint."""

    encapsulation_type: Annotated[str, OneOf("vxlan_over_ipv4"), IMMUTABLE]
    """The tunnel type."""

    dst_ip: Annotated[str, IMMUTABLE]
    """The tunnel endpoint's address."""

    tunnel_key: int | None
    """The tunnel key, for VTEPs that use a separate key for each pair of logical switch and locator."""


class ACLentry(Table, table="ACL_entry", root=True):
    """A rule of an ACL."""

    sequence: int
    """The position; rules are evaluated in ascending order."""

    source_mac: str | None
    """The source Ethernet address."""

    dest_mac: str | None
    """The destination Ethernet address."""

    ethertype: str | None
    """The Ethernet type."""

    source_ip: str | None
    """The source IP address."""

    source_mask: str | None
    """The mask for `source_ip`."""

    dest_ip: str | None
    """The destination IP address."""

    dest_mask: str | None
    """The mask for `dest_ip`."""

    protocol: int | None
    """The IP protocol."""

    source_port_min: int | None
    """The lowest source port."""

    source_port_max: int | None
    """The highest source port."""

    dest_port_min: int | None
    """The lowest destination port."""

    dest_port_max: int | None
    """The highest destination port."""

    tcp_flags: int | None
    """The TCP flags."""

    tcp_flags_mask: int | None
    """The mask for the TCP flags."""

    icmp_code: int | None
    """The ICMP code."""

    icmp_type: int | None
    """The ICMP type."""

    direction: Annotated[str, OneOf("egress", "ingress")]
    """Whether the rule applies to ingress or egress packets."""

    action: Annotated[str, OneOf("deny", "permit")]
    """The action: `permit` or `deny`."""

    acle_fault_status: Annotated[tuple[str, ...], EPHEMERAL]
    """The faults that the VTEP reports for the ACL entry."""


class ACL(Table, table="ACL", indexes=(("acl_name",),), root=True):
    """An ACL: rules for packets, evaluated in order."""

    acl_entries: Annotated[tuple[Ref[ACLentry], ...], Size(1, None)]
    """The rules of the ACL."""

    acl_name: str
    """The name of the ACL."""

    acl_fault_status: Annotated[tuple[str, ...], EPHEMERAL]
    """The faults that the VTEP reports for the ACL."""


class Manager(Table, table="Manager", indexes=(("target",),)):
    """A connection method of the database server."""

    target: str
    """The connection method: `ptcp:PORT[:HOST]` to listen, `tcp:HOST:PORT` to connect."""

    max_backoff: Annotated[int, Range(1000, None)] | None
    """Maximum time between connection attempts, in milliseconds."""

    inactivity_probe: int | None
    """Idle time after which an inactivity probe is sent, in milliseconds; 0 disables probes."""

    other_config: dict[str, str]
    """Additional settings, as key-value pairs."""

    is_connected: Annotated[bool, EPHEMERAL]
    """Whether at least one connection is established through this target."""

    status: Annotated[dict[str, str], EPHEMERAL]
    """The connection's status: its state, the seconds in that state, and the last error."""
