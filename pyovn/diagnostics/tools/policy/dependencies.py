"""Lists what a northbound change requires of running VMs, hosts and physical networks. Logical flows do not show these
requirements.

Each column is either covered by `difference.py`, has no effect on packets, or is reported here. Reporting is the
default, so a column that is not listed is never mistaken for harmless.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain, product
from typing import Any

from pyovn.core.value import Value
from pyovn.diagnostics.engine.undecided.health_checks import probed_from, unanswerable
from pyovn.diagnostics.model.network.addresses import addresses_in
from pyovn.diagnostics.model.network.links import distances
from pyovn.diagnostics.model.network.view import MACHINES, ReadNetwork, datapath_of
from pyovn.diagnostics.model.outside.zones import all_remote_ports
from pyovn.diagnostics.tools.policy.gateways import moved_ports
from pyovn.diagnostics.tools.policy.leases import fits_switch, is_equivalent, offers
from pyovn.ovsdb.change import Change, changed_columns
from pyovn.ovsdb.row import defaults_of, table_schema
from pyovn.ovsdb.store import Store
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import SwitchConfig, SwitchPortOptions

PORT = "Logical_Switch_Port"
ROUTER_PORT = "Logical_Router_Port"
ROUTE = "Logical_Router_Static_Route"
POLICY = "Logical_Router_Policy"

FOLLOWED = {
    "ACL": "priority direction match action tier options log severity meter label sample_new sample_est",
    "Address_Set": "addresses",
    "Load_Balancer": "vips protocol selection_fields options",
    "Load_Balancer_Group": "load_balancer",
    "Logical_Router": "ports static_routes policies enabled nat load_balancer load_balancer_group",
    "Logical_Switch": (
        "ports acls load_balancer load_balancer_group other_config:subnet other_config:exclude_ips "
        "other_config:ipv6_prefix"
    ),
    "NAT": "logical_ip type allowed_ext_ips exempted_ext_ips gateway_port priority match options",
    "NB_Global": "options:default_acl_drop options:acl_ct_translation nb_cfg sb_cfg nb_cfg_timestamp sb_cfg_timestamp",
    "Port_Group": "ports acls",
    POLICY: "priority chain match action jump_chain nexthop nexthops output_port",
    PORT: "enabled port_security peer up tag_request options:router-port options:virtual-parents",
    ROUTE: "route_table ip_prefix policy nexthop output_port selection_fields",
    ROUTER_PORT: "enabled peer options:route_table",
}
"""For each northbound table, the columns and keys whose effects `difference.py` finds, or that have no effect.
`external_ids` never has any.
"""

_LEASE = "its VMs get different DHCP replies, or none, when their leases expire"
_GATEWAY = "the new gateway host must be up and connected to the physical network"
_STANDBY = "the standby hosts that it has afterwards must be up and connected to the physical network"
_ANY_HOST = "only one host may have its VM's interface"
_KEY = "other availability zones that share it must use the tunnel key {new}"
_UNEXAMINED = "the effect of {key} is not examined"
_IC = "ovn-ic must keep the routes and ports between the availability zones although {key} changes"
_READ_BY_IC = "options:ic-", "other_config:interconn-", "options:interconn-"
"""The prefixes of the keys by which ovn-ic decides what to share with other availability zones."""
NEEDS = {
    (PORT, "addresses"): "its VM must use {new}{instead}",
    (PORT, "dynamic_addresses"): "its VM must use {new}{instead}",
    (PORT, "dhcpv4_options"): "its VM gets a different DHCP reply, or none, when its lease expires",
    (PORT, "dhcpv6_options"): "its VM gets a different DHCPv6 reply, or none, when its lease expires",
    (PORT, "name"): "its VM's interface must have the iface-id {new}{instead}",
    (
        PORT,
        "options:network_name",
    ): "hosts need a bridge to the physical network {new}, and it must reach the switch's neighbors",
    (PORT, "options:requested-chassis"): "its VM must run on {new}",
    (PORT, "options:virtual-ip"): "its parents must announce {new}{instead} when they take over",
    (PORT, "parent_name"): "its VM must run in {new}",
    (PORT, "tag"): "the devices behind it must use the VLAN tag {new}{instead}",
    (ROUTER_PORT, "mac"): "its neighbors must learn the MAC address {new}",
    (ROUTER_PORT, "networks"): "VMs that use {old} as their gateway must use {new}",
    (ROUTER_PORT, "ipv6_ra_configs"): "its VMs get different router advertisements, or none",
    (ROUTER_PORT, "gateway_chassis"): _GATEWAY,
    (ROUTER_PORT, "ha_chassis_group"): _GATEWAY,
    ("Logical_Router", "options:chassis"): _GATEWAY,
    ("Logical_Router", "options:requested-tnl-key"): _KEY,
    ("Logical_Switch", "other_config:requested-tnl-key"): _KEY,
    (ROUTER_PORT, "options:requested-tnl-key"): _KEY,
    ("Gateway_Chassis", ""): _GATEWAY,
    ("HA_Chassis", ""): _GATEWAY,
    ("HA_Chassis_Group", ""): _GATEWAY,
    ("DHCP_Options", ""): _LEASE,
    ("NAT", "external_ip"): "external routers must route {new} to this network",
}
"""Maps (table, column or key) to the requirement that a change of it creates. An empty column name stands for any
column. `{instead}` is a clause with the old value, if there was one.
"""
NOT_CUTTING_OFF = "activation-strategy hostname mcast_flood mcast_flood_reports qos_min_rate qos_max_rate qos_burst"
"""The options of a switch port that cannot block its unicast traffic. `activation-strategy` applies only during a
migration, and `twin/features.py` reports the paths through such a port.
"""
BINDING = ("name", "type", "parent_name", "options:iface-id-ver", "options:requested-chassis")
"""The columns and keys of a switch port by which a host finds its interface."""
OWN_ADDRESSES = ("addresses", "dynamic_addresses", "networks")
"""The address columns. Adding an address is harmless, so only a removal is reported."""


class Dependency(Value, frozen=True):
    """A condition outside the databases, such as a VM using its new address, that must hold for a change to have only
    the reported effect.
    """

    table: str
    """The table of the changed row."""
    row: str
    """The name of that row."""
    column: str
    """The changed column or key; empty for the whole row."""
    sentence: str
    """The condition."""
    ports: tuple[str, ...] = ()
    """The ports that lose their traffic if the condition does not hold, where they are known."""


def dependencies(after: Store, network: ReadNetwork, changes: Sequence[Change]) -> list[Dependency]:
    """The dependencies of `changes`.

    `after` is the northbound database with these changes applied, and `network` is its network.
    """
    found: list[Dependency] = []
    unbound = set()
    for change in _by_name(changes):
        own = list(_of_columns(after, network, change))
        found += chain(own, _of_way_out(after, change), _of_health_checks(network, change), _of_offers(after, change))
        may_unbind = any(
            each.ports and each.column in BINDING and not _frees_host(change.new, each.column) for each in own
        )
        if isinstance(old := change.old, nb.LogicalSwitchPort) and (may_unbind or network.port(old.name) is None):
            unbound.add(old.name)
    if unbound:
        for row in after.rows(nb.LogicalSwitchPort).values():
            if row.parent_name in unbound:
                sentence = f"its parent {row.parent_name} must stay bound to a host"
                found.append(Dependency(PORT, row.name, "parent_name", sentence, (row.name,)))
    found += [each for change in changes for each in _of_tunnel_key(after, change)]
    return sorted(set(found), key=lambda each: (each.table, each.row, each.column, each.sentence))


def _by_name(changes: Sequence[Change]) -> Iterator[Change]:
    """The changes, with a deleted and re-created port treated as a modified one."""
    gone = {
        (each.table, _name(each.old)): each.old
        for each in changes
        if each.new is None and each.table.__table__ in (PORT, ROUTER_PORT)
    }
    return (each._replace(old=each.old or gone.get((each.table, _name(each.new)))) for each in changes)


def _name(row: Any) -> str:
    return str(
        next(
            filter(None, (getattr(row, column, "") for column in ("name", "ip_prefix", "external_ip", "cidr"))),
            row.uuid[:8],
        )
    )


def _of_columns(after: Store, network: ReadNetwork, change: Change) -> Iterator[Dependency]:
    table = change.table.__table__
    row = change.new or change.old
    if table in FOLLOWED and change.new is None:
        return
    if change.new and isinstance(row, nb.StaticMACBinding):
        sentence = f"the neighbor behind {row.logical_port} must have the MAC address {row.mac}"
        yield Dependency(table, row.ip, "mac", sentence, (row.logical_port,))
        return
    if table not in FOLLOWED and not (change.old and change.new):
        # Skip rows of non-root tables, because the row that refers to them has changed too.
        if table_schema(change.table).is_root and table not in ("DHCP_Options", "HA_Chassis_Group"):
            yield Dependency(table, _name(row), "", "its effect is not examined")
        return
    for key, old, new in _changed(change):
        is_followed = not {key, key.partition(":")[0]}.isdisjoint(("external_ids", *FOLLOWED.get(table, "").split()))
        if not is_followed and not _is_harmless(change, key, old, new):
            need, ports = _requirement(after, network, change, key)
            instead = f" instead of {_shown(old)}" if old else ""
            sentence = need.format(key=key, old=_shown(old), new=_shown(new), instead=instead)
            yield Dependency(table, _name(row), key, sentence, tuple(sorted(ports)))


def _requirement(after: Store, network: ReadNetwork, change: Change, key: str) -> tuple[str, set[str]]:
    """The pattern of the sentence for a changed column or key, and the ports that depend on it."""
    table = change.table.__table__
    row = change.new
    need = NEEDS.get((table, key)) or NEEDS.get((table, ""), _UNEXAMINED)
    if key.startswith(_READ_BY_IC):
        return _IC, _ports_of_other_zones(network, _datapaths_of(network, [row]))
    if need == _KEY:
        # Another zone may send its replies by a shared switch or router that the requests do not cross.
        shared = list(filter(network.remote_ports, _datapaths_of(network, _with_same_key(after, row))))
        return need, _ports_of_other_zones(network, shared) if shared else set()
    if need == _GATEWAY:
        moved = moved_ports(after, network, change, key)
        return need if moved else _STANDBY, moved
    if _frees_host(row, key):
        need = _ANY_HOST
    if (need == _UNEXAMINED and table != PORT) or _keeps_vms_connected(after, network, change, key):
        return need, set()
    if isinstance(row, nb.DHCPOptions):
        ports = after.rows(nb.LogicalSwitchPort).values()
        return need, {port.name for port in ports if row.uuid in (port.dhcpv4_options, port.dhcpv6_options)}
    return need, {row.name} if isinstance(row, nb.LogicalSwitchPort | nb.LogicalRouterPort) else set()


def _frees_host(row: Any, key: str) -> bool:
    """Whether the change of a key leaves a switch port without a requested host, so that any host may bind it."""
    if key != "options:requested-chassis" or not isinstance(row, nb.LogicalSwitchPort):
        return False
    return not SwitchPortOptions.requested_chassis(row.options)


def _changed(change: Change) -> Iterator[tuple[str, Any, Any]]:
    """Each changed column or settings key, with its old and new value."""
    for column in changed_columns(change):
        old = getattr(change.old, column) if change.old else defaults_of(change.table)[column]
        new = getattr(change.new, column)
        if column in ("options", "other_config"):
            for key in {key for key, _ in old.items() ^ new.items()}:
                yield f"{column}:{key}", old.get(key), new.get(key)
        elif old != new:
            yield column, old, new


def _is_harmless(change: Change, key: str, old: Any, new: Any) -> bool:
    """Whether no running VM or device can have relied on the old value."""
    row = change.new
    if key == "name":
        return not (change.old and isinstance(row, nb.LogicalSwitchPort) and row.type == "")
    if change.old is None and isinstance(row, nb.LogicalSwitchPort):
        return row.type in (*MACHINES, "router") or key in ("type", "addresses")
    if key in OWN_ADDRESSES:
        return _words(old) - {"unknown", "router", "dynamic"} <= _words(new)
    return change.old is None and key == "mac"


def _keeps_vms_connected(after: Store, network: ReadNetwork, change: Change, key: str) -> bool:
    """Whether a change affects VMs, but neither their addresses and routes nor the delivery of their packets."""
    if isinstance(change.old, nb.DHCPOptions) and isinstance(change.new, nb.DHCPOptions):
        return is_equivalent(change.old, change.new)
    if key == "ipv6_ra_configs":
        was, now = (getattr(row, key, {}) for row in (change.old, change.new))
        return "address_mode" not in was or all(
            was[each] == now.get(each) for each in ("address_mode", "send_periodic") if each in was
        )
    if not isinstance(change.new, nb.LogicalSwitchPort):
        return False
    if key == "options:requested-chassis":
        return _keeps_host(network, change.old, change.new)
    if key == "options:localnet_learn_fdb":
        return _is_only_way_out(network, change.new.name)
    if key not in ("dhcpv4_options", "dhcpv6_options"):
        return key.removeprefix("options:") in NOT_CUTTING_OFF.split()
    rows: Mapping[Any, Any] = after.rows(nb.DHCPOptions)
    old = getattr(change.old, key, None)
    new = rows.get(getattr(change.new, key))
    if new is not None and old is None:
        return fits_switch(network, change.new.name, new)
    return new is not None and old in rows and is_equivalent(rows[old], new)


def _is_only_way_out(network: ReadNetwork, name: str) -> bool:
    """Whether no other port of a port's switch is a localnet port or has `unknown` addresses.

    Frames for a MAC address that is learned on the port then go where flooding would send them.
    """
    port = network.port(name)
    others = (each for each in network.ports(port.datapath) if each.name != name) if port else ()
    return port is not None and not any(each.kind == "localnet" or "unknown" in each.addresses for each in others)


def _keeps_host(network: ReadNetwork, old: Any, row: nb.LogicalSwitchPort) -> bool:
    """Whether the first host in `requested-chassis` is the one on which the port is bound, as at the start of a live
    migration. For a port that is not bound and has requested no host, any existing host will do.
    """
    port = network.port(row.name)
    first = SwitchPortOptions.requested_chassis(row.options).partition(",")[0]
    if port is None or not first or port.kind == "remote":
        return False
    hosts = [network.chassis(network.host_of(port))]
    if port.kind == "" and not port.chassis and old and not SwitchPortOptions.requested_chassis(old.options):
        hosts += network.southbound.where(sb.Chassis)
    return any(first in (host.name, host.hostname) for host in hosts if host)


def _words(value: Any) -> set[str]:
    return set(_shown(value or "").lower().replace(",", " ").split()) - {"none"}


def _shown(value: Any) -> str:
    return (", ".join(value) if isinstance(value, tuple) else str(value or "")) or "none"


def _with_same_key(after: Store, row: Any) -> list[Any]:
    """A row, and the other switches that request its tunnel key if it is a switch.

    It is undefined which of them gets the key.
    """
    key = SwitchConfig.requested_tnl_key(row.other_config) if isinstance(row, nb.LogicalSwitch) else None
    switches = after.rows(nb.LogicalSwitch).values() if key else ()
    rivals = [each for each in switches if SwitchConfig.requested_tnl_key(each.other_config) == key]
    return [row, *(each for each in rivals if each.uuid != row.uuid)]


def _ports_of_other_zones(network: ReadNetwork, datapaths: list[str]) -> set[str]:
    """The ports of other availability zones to which links lead from some datapaths.

    Without a datapath, all of them.
    """
    connected = {each for uuid in datapaths for each in distances(network, uuid)}
    return {port.name for port in all_remote_ports(network) if not connected or port.datapath in connected}


def _datapaths_of(network: ReadNetwork, rows: list[Any]) -> list[str]:
    """The datapaths of some switches and routers, or that of a router port."""
    own = network.port(rows[0].name) if isinstance(rows[0], nb.LogicalRouterPort) else None
    datapaths = map(datapath_of, network.southbound.where(sb.DatapathBinding))
    uuids = {row.uuid for row in rows}
    return [own.datapath] if own else [each.uuid for each in datapaths if each.northbound in uuids]


def _of_health_checks(network: ReadNetwork, change: Change) -> Iterator[Dependency]:
    """The backends whose health checks would newly come from an address that they cannot answer."""
    if not isinstance(row := change.new, nb.LoadBalancer) or not row.health_check:
        return
    known = change.old.ip_port_mappings if isinstance(change.old, nb.LoadBalancer) and change.old.health_check else {}
    for backend, mapping in row.ip_port_mappings.items() - known.items():
        if (probed := probed_from(network, mapping)) and (fault := unanswerable(network, backend, *probed)):
            port, source = probed
            sentence = f"{port.name} must answer health checks from {source} directly, although that is {fault}"
            yield Dependency("Load_Balancer", _name(row), "ip_port_mappings", sentence, (port.name,))


def _of_offers(after: Store, change: Change) -> Iterator[Dependency]:
    """The new addresses that DHCP offers to a VM that keeps its old one in the database.

    The VM then gives up the old one.
    """
    old = change.old
    new = change.new
    if not isinstance(old, nb.LogicalSwitchPort) or not isinstance(new, nb.LogicalSwitchPort):
        return
    rows: Mapping[Any, Any] = after.rows(nb.DHCPOptions)
    for row in filter(None, map(rows.get, (new.dhcpv4_options, new.dhcpv6_options))):
        known = offers(old, row)
        listed = addresses_in(new.addresses)
        for was, now in product(known.intersection(listed), offers(new, row) - known):
            if was.mac == now.mac:
                yield Dependency(PORT, new.name, "addresses", f"DHCP offers its VM {now} instead of {was}", (new.name,))


def _of_tunnel_key(after: Store, change: Change) -> Iterator[Dependency]:
    """The ports whose tunnel key a changed port of the same switch requests too. Either may get the key."""
    row = change.new
    requested = SwitchPortOptions.requested_tnl_key
    if not isinstance(row, nb.LogicalSwitchPort) or not (key := requested(row.options)):
        return
    if isinstance(change.old, nb.LogicalSwitchPort) and requested(change.old.options) == key:
        return
    beside = set[str]()
    for switch in after.rows(nb.LogicalSwitch).values():
        if row.uuid in switch.ports:
            beside.update(switch.ports)
    beside.discard(row.uuid)
    for other in after.rows(nb.LogicalSwitchPort).values():
        if other.uuid in beside and requested(other.options) == key:
            sentence = f"{other.name} must keep the tunnel key {key}, which both ports request"
            yield Dependency(PORT, row.name, "options:requested-tnl-key", sentence, (other.name,))


def _of_way_out(after: Store, change: Change) -> Iterator[Dependency]:
    """The requirements that a changed route, routing policy or NAT rule places on routers outside OVN."""
    table = change.table.__table__
    row = change.new or change.old
    is_deleted = change.new is None
    if set(changed_columns(change)) <= {"external_ids"}:
        return
    if isinstance(row, nb.NAT) and is_deleted and row.type != "dnat":
        sentence = f"external routers must route {row.logical_ip} here, unless another rule applies"
        yield Dependency(table, _name(row), "", sentence)
    if not isinstance(row, nb.LogicalRouterStaticRoute | nb.LogicalRouterPolicy):
        return
    hops = {row.nexthop, *getattr(row, "nexthops", ())} - {None, "", "discard"}
    if not hops:
        return
    if is_deleted:
        sentence = "the next hop of another route, if one applies, must forward its packets"
        yield Dependency(table, _name(row), "", sentence)
        return
    router_ports = after.rows(nb.LogicalRouterPort).values()
    router_addresses = {text.partition("/")[0] for port in router_ports for text in port.networks}
    if other_hops := sorted(map(str, hops - router_addresses)):
        sentence = f"a next hop at {', '.join(other_hops)} must exist and forward packets"
        yield Dependency(table, _name(row), "nexthop", sentence)
