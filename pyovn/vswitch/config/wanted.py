"""Reads the configuration of bridges, ports and controllers from the database, with errors for each port."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import NamedTuple

from pyovn.openflow.fields import FIELDS, parse_subfield
from pyovn.openflow.text.match_text import parse_match
from pyovn.ovsdb.row import Ref
from pyovn.ovsdb.store import Store
from pyovn.packet.address import parse_mac
from pyovn.packet.flow import ETH_QINQ, ETH_VLAN
from pyovn.schemas import vswitch as db
from pyovn.schemas.vswitch import Bridge, Controller, Interface, OpenvSwitch, Port
from pyovn.schemas.vswitch_settings import BridgeConfig, InterfaceOptions, PortConfig, SwitchSettings
from pyovn.vswitch.config.unsupported import has_lacp, refused_on_bridge, refused_on_interface
from pyovn.vswitch.effects import UseDatapath
from pyovn.vswitch.model.bonds import BondConfig, Mode
from pyovn.vswitch.model.bridge import TABLES, Mirror
from pyovn.vswitch.model.flow_table import TableSettings
from pyovn.vswitch.model.port import Kind, TunnelConfig, VlanConfig
from pyovn.vswitch.model.qos import Service, wanted_service
from pyovn.vswitch.tunnel.options import parse_tunnel

log = logging.getLogger("bridge")

KINDS = {
    "": Kind.SYSTEM, "system": Kind.SYSTEM, "internal": Kind.INTERNAL, "tap": Kind.TAP, "patch": Kind.PATCH,
    "geneve": Kind.GENEVE, "vxlan": Kind.VXLAN, "gre": Kind.GRE, "ip6gre": Kind.IP6GRE, "erspan": Kind.ERSPAN,
    "ip6erspan": Kind.IP6ERSPAN, "dummy": Kind.DUMMY, "dummy-internal": Kind.DUMMY, "dummy-pmd": Kind.DUMMY,
    "null": Kind.DUMMY,
}  # fmt: skip
"""The supported values of `Interface.type`."""

IFACE_TYPES = ("erspan", "geneve", "gre", "internal", "ip6erspan", "ip6gre", "patch", "system", "tap", "vxlan")
DATAPATH_TYPES = ("netdev", "system")


class WantedPort(NamedTuple):
    row: Interface
    """The `Interface` row. The status columns, which ovs-vswitchd writes, may be outdated in this copy."""
    owner: Port
    kind: Kind
    mac: int = 0
    """`Interface.mac`, which applies only to internal ports that are not named after the bridge."""
    peer: str = ""
    tunnel: TunnelConfig | None = None
    vlan: VlanConfig = VlanConfig()
    bond: BondConfig | None = None
    """The bond of the interface, if any."""
    service: Service = Service()
    error: str = ""
    """The reason why the interface cannot be opened, or an empty string."""
    refusals: tuple[str, ...] = ()
    """One message for each unsupported setting of the interface."""

    @property
    def name(self) -> str:
        return self.row.name

    @property
    def has_lacp(self) -> bool:
        return has_lacp(self.owner)


class WantedController(NamedTuple):
    row: Controller
    target: str
    inactivity_probe_ms: int


class WantedBridge(NamedTuple):
    """A bridge's configuration, without its ports."""

    row: Bridge
    secure: bool
    datapath_id: int | None
    hwaddr: int
    controllers: tuple[WantedController, ...]
    mac_idle_s: float
    mac_limit: int
    mirrors: tuple[Mirror, ...] = ()
    refusals: tuple[str, ...] = ()
    """One message for each unsupported setting of the bridge."""
    tables: Mapping[int, TableSettings] = MappingProxyType({})

    @property
    def spanning_tree(self) -> str:
        """The bridge's spanning tree protocol: "STP", "RSTP", or an empty string."""
        if self.row.rstp_enable:
            return "RSTP"
        return "STP" if self.row.stp_enable else ""

    @property
    def is_controlled(self) -> bool:
        """Whether the bridge has a primary controller.

        A passive target (`ptcp:` and the like) is a service controller unless its `type` says otherwise.
        """
        return any(
            each.row.type == "primary" if each.row.type else not each.target.startswith("p")
            for each in self.controllers
        )


def wanted_datapath(store: Store) -> UseDatapath:
    """The datapath provider that the settings ask for."""
    rows = store.rows(Bridge).values()
    names = tuple(sorted(row.name for row in rows))
    for top in store.rows(OpenvSwitch).values():
        if not SwitchSettings.fast_path(top.other_config):
            return UseDatapath("python", "other_config:fast-path=false", names)
        if (provider := SwitchSettings.datapath_provider(top.other_config)) != "auto":
            return UseDatapath(
                provider, "" if provider == "module" else f"other_config:datapath-provider={provider}", names
            )
    return UseDatapath(
        "auto", "datapath_type=netdev" if all(row.datapath_type == "netdev" for row in rows) else "", names
    )


def wanted_bridges(store: Store) -> dict[str, WantedBridge]:
    """The configuration of all bridges, keyed by name."""
    bridges = {}
    rows = store.rows(Bridge)
    for top in store.rows(OpenvSwitch).values():
        for uuid in top.bridges:
            bridge = rows.get(uuid)
            if bridge is not None and "/" in bridge.name:
                # The name becomes part of the paths of the bridge's sockets.
                log.warning('ignoring bridge with invalid name "%s"', bridge.name)
            elif bridge is not None:
                bridges[bridge.name] = _bridge(store, bridge)
    return bridges


def wanted_interfaces(store: Store, bridge: Bridge, uuid: str) -> list[WantedPort]:
    """The configuration of each interface of a `Port` row."""
    port = store.rows(Port).get(Ref(uuid))
    rows = store.rows(Interface)
    return [] if port is None else [_port(store, rows[ref], port, bridge) for ref in port.interfaces if ref in rows]


def _bridge(store: Store, row: Bridge) -> WantedBridge:
    controllers = store.rows(Controller)
    mirrors = store.rows(db.Mirror)
    tables = store.rows(db.FlowTable)
    other = row.other_config
    settings = {uuid: _table(tables[uuid]) for uuid in dict.fromkeys(row.flow_tables.values()) if uuid in tables}
    return WantedBridge(
        row,
        row.fail_mode == "secure",
        _hexadecimal(BridgeConfig.datapath_id(other)),
        _unicast_mac(other.get(BridgeConfig.hwaddr, "")),
        tuple(_controller(controllers[uuid]) for uuid in row.controller if uuid in controllers),
        float(
            (row.rstp_enable and BridgeConfig.rstp_ageing_time(other))
            or _decimal(other.get(BridgeConfig.mac_aging_time, ""), 300)
        ),
        _decimal(other.get(BridgeConfig.mac_table_size, ""), 8192),
        tuple(found for uuid in row.mirrors if uuid in mirrors and (found := _mirror(store, mirrors[uuid]))),
        tuple(refused_on_bridge(store, row)),
        {number: settings[uuid] for number, uuid in row.flow_tables.items() if uuid in settings and number < TABLES},
    )


def _table(row: db.FlowTable) -> TableSettings:
    groups = []
    for text in row.groups:
        try:
            groups.append(parse_subfield(text))
        except ValueError as problem:
            log.warning("flow table %s: error parsing 'groups' (%s)", row.name or row.uuid, problem)
    return TableSettings(row.name or "", row.flow_limit, row.overflow_policy == "evict", tuple(groups))


def _mirror(store: Store, row: db.Mirror) -> Mirror | None:
    """Parse a `Mirror` row. Returns None if its filter is invalid, which includes a filter on the input port."""
    ports = store.rows(Port)
    interfaces = store.rows(Interface)

    def names(refs: Iterable[str]) -> frozenset[str]:
        found = (ports[Ref(ref)] for ref in refs if ref in ports)
        return frozenset(interfaces[ref].name for port in found for ref in port.interfaces if ref in interfaces)

    try:
        match = parse_match(row.filter or "", {each.ofport: each.name for each in interfaces.values() if each.ofport})
    except ValueError as problem:
        log.warning("filter is invalid: %s", problem)
        return None
    if match.get(FIELDS["in_port"])[1]:
        log.warning("filter is invalid due to in_port field.")
        return None
    sources, targets = (None, None) if row.select_all else (names(row.select_src_port), names(row.select_dst_port))
    longest = row.snaplen if row.snaplen and row.snaplen < 0xFFFF else 0
    output = min(names([row.output_port] if row.output_port else []), default="")
    return Mirror(row.uuid, sources, targets, frozenset(row.select_vlan), match, output, row.output_vlan or 0, longest)


def _controller(row: Controller) -> WantedController:
    return WantedController(row, row.target, 5000 if row.inactivity_probe is None else row.inactivity_probe)


def _port(store: Store, row: Interface, port: Port, bridge: Bridge) -> WantedPort:
    kind = Kind.INTERNAL if row.name == bridge.name else KINDS.get(row.type)
    refusals = tuple(refused_on_interface(port, row))
    if kind is None:
        reason = f"could not open network device {row.name} (Address family not supported by protocol)"
        return WantedPort(row, port, Kind.SYSTEM, error=reason, refusals=refusals)
    service = wanted_service(store, port, row)
    mac = _unicast_mac(row.mac or "") if kind is Kind.INTERNAL and row.name != bridge.name else 0
    wanted = WantedPort(row, port, kind, mac, "", None, _vlan(port), _bond(port), service, refusals=refusals)
    if kind is Kind.PATCH:
        peer = InterfaceOptions.peer(row.options)
        error = "" if peer and peer != row.name else f"{row.name}: patch type requires valid 'peer' argument"
        return wanted._replace(peer=peer, error=error)
    if kind.is_tunnel:
        try:
            return wanted._replace(tunnel=parse_tunnel(kind, row.options))
        except ValueError as problem:
            return wanted._replace(error=f"{row.name}: {problem}")
    return wanted


def _bond(port: Port) -> BondConfig | None:
    """The bond configuration of a port; None for a single interface."""
    if len(port.interfaces) < 2:
        return None
    other = port.other_config
    return BondConfig(
        port.name,
        port.uuid,
        Mode(port.bond_mode or "active-backup"),
        _decimal(other.get(PortConfig.bond_hash_basis, ""), 0),
        max(port.bond_updelay, 0) / 1000,
        max(port.bond_downdelay, 0) / 1000,
        PortConfig.bond_primary(other),
        PortConfig.all_members_active(other),
        mac_number(port.bond_active_slave or ""),
        has_lacp(port),
        PortConfig.lacp_fallback_ab(other),
    )


def _vlan(port: Port) -> VlanConfig:
    mode = port.vlan_mode or ("trunk" if port.tag is None else "access")
    is_provider = mode == "dot1q-tunnel" and PortConfig.qinq_ethtype(port.other_config) != "802.1q"
    priority_tags = PortConfig.priority_tags(port.other_config)
    return VlanConfig(
        mode,
        port.tag or 0,
        frozenset(port.trunks),
        priority_tags if priority_tags in ("if-nonzero", "always") else "never",
        frozenset(port.cvlans),
        ETH_QINQ if is_provider else ETH_VLAN,
        port.protected,
        PortConfig.mcast_snooping_flood(port.other_config),
        PortConfig.mcast_snooping_flood_reports(port.other_config),
    )


def _decimal(text: str, default: int) -> int:
    try:
        return int(text, 0)
    except ValueError:
        return default


def _hexadecimal(text: str) -> int | None:
    """Parse a datapath id: 16 hexadecimal digits, or 0x and up to 16; anything else is ignored."""
    digits = text[2:] if text[:2] in ("0x", "0X") else text
    if (len(digits) != 16 and digits == text) or len(digits) > 16:
        return None
    try:
        return int(digits, 16) or None
    except ValueError:
        return None


def mac_number(text: str) -> int:
    """An Ethernet address as a number, 0 if it is invalid."""
    return parse_mac(text) or 0


def _unicast_mac(text: str) -> int:
    mac = mac_number(text)
    return 0 if mac >> 40 & 1 else mac


def is_universal(mac: int) -> bool:
    """Whether a MAC address is vendor-assigned.

    Nicira's random addresses and Extreme's protocol addresses do not count.
    """
    return (
        bool(mac) and not mac >> 40 & 3 and mac >> 23 != 0x002320800000 >> 23 and mac - 0x00E02B000000 not in (0, 4, 6)
    )
