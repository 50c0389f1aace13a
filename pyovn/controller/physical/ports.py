"""Connects logical ports to interfaces, tunnels, patch ports and peer ports on this host."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.addresses import first_mac
from pyovn.controller.binding.links import peer_of
from pyovn.controller.binding.local_datapaths import datapath_key, datapath_name, is_local
from pyovn.controller.binding.ports import is_here, is_main, parent_name
from pyovn.controller.facts import zone_number
from pyovn.controller.host.interfaces import PATCHES, TUNNELS_TO, VTEP, interface_of, ofport
from pyovn.controller.lflow.names import FIRST_GROUP
from pyovn.controller.network import is_enabled
from pyovn.controller.physical.drops import drop
from pyovn.controller.physical.remote_ports import RemoteBinding, copies, encap_number, remote_bindings
from pyovn.controller.rule import Rule, bits, cookie_of, move, put, resubmit
from pyovn.controller.tables import (
    DNAT_ZONE,
    FLAGS,
    INPORT,
    LOGICAL_REGISTERS,
    OUTPORT,
    PORT_ZONE,
    SNAT_ZONE,
    LogicalFlag,
    OFTable,
)
from pyovn.logical.hosts import needs_tunnel
from pyovn.openflow import ports
from pyovn.openflow.action import Actions, Clone, CtClear, Output, Pop, PopVlan, Push, PushVlan
from pyovn.openflow.fields import whole
from pyovn.openflow.match import Asked, Match
from pyovn.query import Engine, index, query, some
from pyovn.schemas import sb
from pyovn.schemas.nb_settings import SwitchConfig, SwitchPortOptions
from pyovn.schemas.sb_settings import GlobalOptions

# The types of Port_Binding rows.
VIF = ""
LOCALPORT = "localport"
LOCALNET = "localnet"
L2GATEWAY = "l2gateway"
L3GATEWAY = "l3gateway"
PATCH = "patch"
REDIRECT = "chassisredirect"
EXTERNAL = "external"
MIRROR = "mirror"

QTAG = 0x8100
STAG = 0x88A8
TAG_TYPES = {"802.1q": QTAG, "802.1ad": STAG, "802.11q": QTAG, "802.11ad": STAG}
"""The TPID for each value of a localnet port's `ethtype`. The last two values are misspellings that were once
documented.
"""


def is_function(row: sb.PortBinding) -> bool:
    """Whether the port belongs to a network function."""
    return SwitchPortOptions.is_nf(row.options)


class PortKeys(NamedTuple):
    """The tunnel keys of a logical port and its datapath, and the cookie of the port's flows."""

    datapath: int
    port: int
    cookie: int

    def match(self, register: str, **more: Asked) -> Match:
        """A match on packets of the datapath with the port in `register`."""
        return Match.of({"metadata": self.datapath, register: self.port, **more})


@query
def any_port_keys(db: Engine, ref: str) -> PortKeys | None:
    """The tunnel keys of a port and its datapath, whether the datapath is local or not."""
    row = db.get(sb.PortBinding, ref)
    if row is None:
        return None
    key = datapath_key(db, row.datapath)
    return None if key is None else PortKeys(key, row.tunnel_key, cookie_of(ref))


@query
def port_keys(db: Engine, ref: str) -> PortKeys | None:
    """The tunnel keys of a port and its datapath; None if the datapath is not local."""
    row = db.get(sb.PortBinding, ref)
    return any_port_keys(db, ref) if row and is_local(db, row.datapath) else None


@query
def port_zone(db: Engine, ref: str) -> int | None:
    """The conntrack zone of the port itself; patch ports have none."""
    row = db.get(sb.PortBinding, ref)
    return zone_number(db, row.logical_port) if row else None


@query
def zones(db: Engine, ref: str) -> Actions:
    """The actions that load the conntrack zones of a port and its datapath into registers."""
    row = db.get(sb.PortBinding, ref)
    if row is None:
        return ()
    zone = port_zone(db, ref)
    loads = _datapath_zones(db, row.datapath)
    if zone:
        return (put(PORT_ZONE, zone, 0xFFFF), *loads)
    return loads


def _datapath_zones(db: Engine, datapath: str) -> Actions:
    """The actions that load a datapath's DNAT and SNAT zones.

    Empty if it is no longer local: it may still have zones (`grace.py`), but no packet may use them.
    """
    if not is_local(db, datapath):
        return ()
    name = datapath_name(db, datapath)
    loads = []
    if dnat := zone_number(db, f"{name}_dnat"):
        loads.append(put(DNAT_ZONE, dnat))
    if snat := zone_number(db, f"{name}_snat"):
        loads.append(put(SNAT_ZONE, snat))
    return tuple(loads)


def is_localnet(row: sb.PortBinding) -> bool:
    """Whether the port connects its logical switch to a physical network."""
    return row.type == LOCALNET


def _localnets(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    row = db.get(sb.PortBinding, ref)
    if row and PATCHES(db, row.logical_port):
        yield row.datapath, ref


LOCALNETS = index((some(sb.PortBinding, is_localnet), _localnets))
"""The localnet ports with a patch port here, by datapath."""


def localnet_of(db: Engine, datapath: str) -> str | None:
    """The localnet port of the datapath; None if the physical network is not connected here."""
    return next(iter(LOCALNETS(db, datapath)), None)


class Plug(NamedTuple):
    """The OpenFlow port of a logical port, and the VLAN tag of its packets there."""

    ofport: int
    tag: int | None
    nested: bool
    tag_type: int = QTAG

    @property
    def tagging(self) -> Actions:
        """The actions that add the tag to outgoing frames."""
        return (PushVlan(self.tag_type), put("vlan_vid", self.tag)) if self.tag else ()

    @property
    def untagging(self) -> Actions:
        """The actions that remove the tag again, for the next recipient."""
        return (PopVlan(),) if self.tag else ()


@query
def plug_of(db: Engine, ref: str) -> Plug | None:
    """The OpenFlow port and VLAN tag of a logical port; None if it has no interface on this host."""
    row = db.get(sb.PortBinding, ref)
    if row is None:
        return None
    if row.type in (LOCALNET, L2GATEWAY):
        patches = PATCHES(db, row.logical_port)
        tag_type = TAG_TYPES.get(SwitchPortOptions.ethtype(row.options).lower(), QTAG)
        return Plug(patches[0], row.tag, nested=False, tag_type=tag_type) if patches else None
    if row.type not in (VIF, LOCALPORT, MIRROR):
        return None
    if row.type != LOCALPORT and not is_here(db, ref):
        return None

    parent = parent_name(row)
    interface = interface_of(db, parent or row.logical_port)
    number = ofport(db, interface) if interface else None
    if not number:
        return None
    tag = row.tag if parent else None
    return Plug(number, tag, nested=bool(parent))


def port_rules(db: Engine, ref: str) -> Iterator[Rule]:
    """All physical flows of one port, unless it is a chassisredirect port (`redirect.py`)."""
    row = db.get(sb.PortBinding, ref)
    keys = port_keys(db, ref)
    if row is None or keys is None:
        return

    plug = plug_of(db, ref)
    if plug:
        yield from _interface_rules(db, ref, keys, plug)
        # During a migration, packets for the port go to both hosts. The target must not wait until `additional_chassis`
        # names it.
        is_migrating = bool(row.additional_chassis) or (is_here(db, ref) and not is_main(db, ref))
        other_hosts = remote_bindings(db, ref) if is_migrating else ()
        yield from tunnel_rules(db, keys, other_hosts)
    elif row.type == PATCH or (row.type == L3GATEWAY and is_here(db, ref)):
        yield from _patch_rules(db, ref, keys)
    elif row.type != REDIRECT:
        yield from _remote_rules(db, row, keys)

    if row.type == EXTERNAL:
        yield from _external_rules(db, row, keys)
    if row.type == VTEP:
        yield from _vtep_input_rules(db, row, keys)
    if row.type == VIF and not row.parent_port:
        # Load the port's own conntrack zone only while the port is here. A port that has left can still have a zone
        # (`grace.py`), but no packet may use it.
        loads = zones(db, ref) if plug or is_here(db, ref) else _datapath_zones(db, row.datapath)
        yield Rule(OFTable.CT_ZONE_LOOKUP, 100, keys.match(INPORT), (*loads, resubmit(OFTable.INGRESS)), keys.cookie)


def _local_rules(db: Engine, ref: str, keys: PortKeys) -> Iterator[Rule]:
    """The flows of every port on this host, however it is connected."""
    output = (*zones(db, ref), resubmit(OFTable.CHECK_LOOPBACK))
    yield Rule(OFTable.LOCAL_OUTPUT, 100, keys.match(OUTPORT), output, keys.cookie)

    # Drop packets that return to their input port, unless the pipeline allows loopback. In that case the flows below
    # clear `in_port`, because ovs-vswitchd would otherwise skip the output.
    not_allowed: Asked = (0, int(LogicalFlag.ALLOW_LOOPBACK))
    loopback = keys.match(INPORT, **{OUTPORT: (keys.port, 0xFFFFFFFF), FLAGS: not_allowed})
    yield Rule(OFTable.CHECK_LOOPBACK, 100, loopback, drop(db, OFTable.CHECK_LOOPBACK), keys.cookie)

    # Nested containers share the VM's interface, so their packets may return by it.
    for flag in _loopback_flags(db, ref):
        match = keys.match(OUTPORT, **{FLAGS: (flag, flag)})
        actions = (
            Push(whole("in_port")),
            put("in_port", ports.NONE),
            resubmit(OFTable.LOGICAL_TO_PHYSICAL),
            Pop(whole("in_port")),
        )
        yield Rule(OFTable.SAVE_INPORT, 100, match, actions, keys.cookie)


def _loopback_flags(db: Engine, ref: str) -> Iterator[int]:
    """The logical flags with which a packet may leave by the interface that it came from.

    The value 0 means that every packet may.
    """
    row = db.get(sb.PortBinding, ref)
    if row and parent_name(row):
        yield 0
        return
    yield int(LogicalFlag.ALLOW_LOOPBACK)
    if row and db.find(sb.PortBinding, "parent_port", row.logical_port):
        yield int(LogicalFlag.NESTED_CONTAINER)


def _interface_rules(db: Engine, ref: str, keys: PortKeys, plug: Plug) -> Iterator[Rule]:
    """The flows of a port that has an OpenFlow port on this host."""
    row = db.get(sb.PortBinding, ref)
    assert row is not None
    yield from _local_rules(db, ref, keys)
    if row.type != MIRROR:
        yield from _input_rules(db, row, keys, plug)
    out = (*plug.tagging, Output(plug.ofport), *plug.untagging)
    yield Rule(OFTable.LOGICAL_TO_PHYSICAL, 100, keys.match(OUTPORT), out, keys.cookie)

    if row.type == LOCALPORT:
        # Packets from this port stay on this host.
        yield Rule(OFTable.REMOTE_OUTPUT, 150, keys.match(INPORT), (resubmit(OFTable.LOCAL_OUTPUT),), keys.cookie)
    if row.type == LOCALNET:
        # Packets that are limited to this host do not leave by the physical network either.
        local_only = LogicalFlag.LOCAL_ONLY
        for flag, mask in (
            (LogicalFlag.LOCALPORT, LogicalFlag.LOCALPORT),
            (local_only, local_only | LogicalFlag.NOT_LOCAL_ONLY),
        ):
            leaks = keys.match(OUTPORT, **{FLAGS: (int(flag), int(mask))})
            yield Rule(OFTable.CHECK_LOOPBACK, 160, leaks, drop(db, OFTable.CHECK_LOOPBACK), keys.cookie)
    if row.type == LOCALNET and ref == localnet_of(db, row.datapath):
        only = int(LogicalFlag.PHYSICAL_NETWORK_ONLY)
        floods: dict[str, Asked] = {"metadata": keys.datapath, FLAGS: (only, only), OUTPORT: (FIRST_GROUP, FIRST_GROUP)}
        to_localnet = (put(OUTPORT, keys.port), resubmit(OFTable.LOCAL_OUTPUT))
        yield Rule(OFTable.REMOTE_OUTPUT, 160, Match.of(floods), to_localnet, keys.cookie)


def _input_rules(db: Engine, row: sb.PortBinding, keys: PortKeys, plug: Plug) -> Iterator[Rule]:
    """The flows that pass frames from the port's interface into its datapath."""
    table = OFTable.PHYSICAL_TO_LOGICAL
    actions = enter(db, row, keys, plug)
    wire, untag = untagged(plug)
    if plug.nested:
        untag = (put(FLAGS, LogicalFlag.NESTED_CONTAINER, LogicalFlag.NESTED_CONTAINER), *untag)
    if plug.tag:
        yield Rule(table, 150, Match.of(wire), (*untag, *actions), keys.cookie)
        return
    if row.type not in (LOCALNET, L2GATEWAY):
        yield Rule(table, 100, Match.of({"in_port": plug.ofport}), (*untag, *actions), keys.cookie)
        return

    yield Rule(table, 100, Match.of(wire), actions, keys.cookie)
    if SwitchConfig.vlan_passthru(row.options):
        # With `vlan-passthru`, also accept frames that carry the VMs' own VLAN tags.
        yield Rule(table, 100, Match.of({"in_port": plug.ofport}), actions, keys.cookie)
        return
    # A priority tag (VLAN 0) counts as no tag.
    yield Rule(table, 100, Match.of({"in_port": plug.ofport, "dl_vlan": 0}), (PopVlan(), *actions), keys.cookie)


def untagged(plug: Plug) -> tuple[dict[str, Asked], Actions]:
    """The match for frames from the physical network, and the actions that remove their tag."""
    if plug.tag:
        return {"in_port": plug.ofport, "dl_vlan": plug.tag}, (PopVlan(),)
    return {"in_port": plug.ofport, "vlan_tci": (0, 0x1000)}, ()


def enter(db: Engine, row: sb.PortBinding, keys: PortKeys, plug: Plug, also: Actions = ()) -> Actions:
    """The actions that enter the ingress pipeline with the port as input port.

    The actions `also` run just before the resubmit.
    """
    loads = [
        *zones(db, row.uuid),
        put("metadata", keys.datapath),
        put(INPORT, keys.port),
        put(PORT_ZONE, encap_number(db, row.uuid) << 16, 0xFFFF0000),
    ]
    if row.type == LOCALPORT:
        flag = int(LogicalFlag.LOCALPORT)
        loads.append(put(FLAGS, flag, flag))
    return (*loads, *also, resubmit(OFTable.INGRESS))


def _patch_rules(db: Engine, ref: str, keys: PortKeys) -> Iterator[Rule]:
    """The flows of a patch between datapaths: a packet enters the peer's datapath with cleared registers."""
    peer = peer_of(db, ref)
    peer_keys = any_port_keys(db, peer) if peer else None
    if peer is None or peer_keys is None:
        return
    yield from _local_rules(db, ref, keys)
    clear_conntrack = (CtClear(), put(DNAT_ZONE, 0), put(SNAT_ZONE, 0), put(PORT_ZONE, 0, 0xFFFF))
    load_ports = (put("metadata", peer_keys.datapath), put(INPORT, peer_keys.port), put(FLAGS, 0), put(OUTPORT, 0))
    cleared = tuple(put(register, 0) for register in LOGICAL_REGISTERS)
    crossing = Clone((*clear_conntrack, *zones(db, peer), *load_ports, *cleared, resubmit(OFTable.INGRESS)))
    yield Rule(OFTable.LOGICAL_TO_PHYSICAL, 100, keys.match(OUTPORT), (crossing,), keys.cookie)


def _remote_rules(db: Engine, row: sb.PortBinding, keys: PortKeys) -> Iterator[Rule]:
    """The flows for a port on another host, which is reached by a common physical network or else through a tunnel."""
    bindings = remote_bindings(db, row.uuid)
    if not bindings and (row.chassis is None or row.type != EXTERNAL):
        return

    localnet = localnet_of(db, row.datapath)
    localnet_row = db.get(sb.PortBinding, localnet) if localnet else None
    if localnet_row is not None and not needs_tunnel(row, always_tunnel=is_enabled(db, GlobalOptions.always_tunnel)):
        by_wire = (put(OUTPORT, localnet_row.tunnel_key), resubmit(OFTable.LOCAL_OUTPUT))
        yield Rule(OFTable.LOCAL_OUTPUT, 100, keys.match(OUTPORT), by_wire, keys.cookie)
        return
    # For a port behind a VTEP gateway, clear `in_port`, because a reply may have to leave through the tunnel that the
    # request came from.
    before = (put("in_port", ports.NONE),) if row.type == VTEP else ()
    yield from tunnel_rules(db, keys, bindings, before=before, returns=is_function(row))


def tunnel_rules(
    db: Engine, keys: PortKeys, bindings: tuple[RemoteBinding, ...], *, before: Actions = (), returns: bool = False
) -> Iterator[Rule]:
    """The flows that tunnel a packet to each chassis in `bindings`, then deliver it locally.

    With `returns`, the packet may leave through the tunnel that it came from.
    """
    for number, outputs in copies(db, bindings, keys.datapath, keys.port):
        match = keys.match(OUTPORT, **{PORT_ZONE: (number << 16, 0xFFFF0000)})
        actions: Actions = (*before, *outputs, resubmit(OFTable.REMOTE_VTEP_OUTPUT))
        if returns:
            actions = (Push(whole("in_port")), put("in_port", ports.NONE), *actions, Pop(whole("in_port")))
        yield Rule(OFTable.REMOTE_OUTPUT, 100, match, actions, keys.cookie)


def _vtep_input_rules(db: Engine, row: sb.PortBinding, keys: PortKeys) -> Iterator[Rule]:
    """The flows for packets from a VTEP gateway.

    Its tunnel key names only the datapath, so the gateway's port becomes the input port.
    """
    gateway = db.get(sb.Chassis, row.chassis) if row.chassis else None
    if gateway is None:
        return
    actions = (
        move(bits("tun_id", 0, 24), bits("metadata", 0, 24)),
        put(INPORT, keys.port, 0x7FFF),
        put(FLAGS, LogicalFlag.FROM_RAMP_SWITCH, LogicalFlag.FROM_RAMP_SWITCH),
        resubmit(OFTable.INGRESS),
    )
    for tunnel in TUNNELS_TO(db, gateway.name):
        if tunnel.type == VTEP:
            match = Match.of({"in_port": tunnel.ofport, "tun_id": keys.datapath})
            yield Rule(OFTable.PHYSICAL_TO_LOGICAL, 110, match, actions, keys.cookie)


def _external_rules(db: Engine, row: sb.PortBinding, keys: PortKeys) -> Iterator[Rule]:
    """The flow for an `external` port that this host serves.

    It lets replies from a localport, which normally stay on this host, reach the port over the physical network.
    """
    localnet = localnet_of(db, row.datapath)
    mac = first_mac(row.mac)
    localnet_keys = port_keys(db, localnet) if localnet else None
    if localnet_keys is not None and mac is not None and is_here(db, row.uuid):
        flag = int(LogicalFlag.LOCALPORT)
        match = localnet_keys.match(OUTPORT, **{FLAGS: (flag, flag)}, eth_dst=mac)
        cleared = tuple(put(register, 0) for register in LOGICAL_REGISTERS)
        yield Rule(OFTable.CHECK_LOOPBACK, 170, match, (*cleared, resubmit(OFTable.EGRESS)), localnet_keys.cookie)
