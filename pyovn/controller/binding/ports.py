"""Decides which logical ports are bound to this chassis: ports with an interface on the integration bridge, and ports
that ovn-northd or an HA chassis group assigns to it.

A Port_Binding row is written whenever it differs from its desired value, so a refused claim is retried.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.binding.ha import AWAITING_FLOWS
from pyovn.controller.binding.leader import leads
from pyovn.controller.facts import Activated, Postponed, Ready, is_copied
from pyovn.controller.host.chassis import chassis_ref, hostname
from pyovn.controller.host.interfaces import interface_of
from pyovn.controller.host.settings import chassis_name
from pyovn.logical.hosts import GATEWAY_TYPES, TUNNEL_TYPES, listed
from pyovn.ovsdb.operation import Condition, Operation, Update, by_uuid
from pyovn.query import Engine, each, query, some
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import EncapOptions, PortOptions
from pyovn.schemas.vswitch_settings import InterfaceIds

VIF = ""
PINNED = {"l2gateway": PortOptions.l2gateway_chassis, "l3gateway": PortOptions.l3gateway_chassis}
"""For each port type whose chassis ovn-northd chooses, the option that names the chassis."""

DEEPEST_NESTING = 4
"""The maximum depth of nested ports, such as a virtual port in a container in a VM."""

NOTED = PortOptions.additional_chassis_activated
"""The option of a Port_Binding that lists the additional chassis on which the VM is active."""


def requested(row: sb.PortBinding) -> tuple[str, ...]:
    """The chassis in `requested-chassis`.

    The first is the main chassis; the others also have the port while its VM migrates. Empty: any chassis.
    """
    return tuple(name for name in PortOptions.requested_chassis(row.options).split(",") if name)


@query
def place_here(db: Engine, ref: str) -> int | None:
    """The position of this chassis in `requested-chassis`, starting at 0.

    It is 0 without that option, and None if the option names only other chassis.
    """
    row = db.get(sb.PortBinding, ref)
    names = requested(row) if row else ()
    if row is None or not names:
        return None if row is None else 0
    # Use the host's settings, not the Chassis row, so that a port stays bound while that row is missing.
    ours = (chassis_name(db), hostname(db))
    return next((place for place, name in enumerate(names) if name in ours), None)


def has_port(row: sb.PortBinding, chassis: str) -> bool:
    """Whether a chassis has bound the port, as main or additional chassis."""
    return row.chassis == chassis or chassis in row.additional_chassis


def parent_name(row: sb.PortBinding) -> str | None:
    """The name of the parent port: a container's VM, the current owner of a virtual port, or the target of a mirror
    port.
    """
    return {"virtual": row.virtual_parent, "mirror": row.mirror_port}.get(row.type, row.parent_port) or None


@query
def parent_of(db: Engine, ref: str) -> str | None:
    """The parent's Port_Binding."""
    row = db.get(sb.PortBinding, ref)
    name = parent_name(row) if row else None
    return next(iter(db.find(sb.PortBinding, "logical_port", name)), None) if name else None


def outermost_of(db: Engine, ref: str) -> str | None:
    """The outermost parent of a nested port; None if it does not exist, or if ports are each other's parents."""
    for _ in range(DEEPEST_NESTING):
        row = db.get(sb.PortBinding, ref)
        if row is None or not (row.type in ("virtual", "mirror") or (row.type == VIF and row.parent_port)):
            return ref
        parent = parent_of(db, ref)
        if parent is None:
            return None
        ref = parent
    return None


@query
def is_here(db: Engine, ref: str) -> bool:
    """Whether the port belongs on this chassis: its interface is here, or it is assigned to this chassis.

    False until the rows of the port's datapath have arrived, and while the port has a `Postponed` fact.
    """
    own = db.get(sb.PortBinding, ref)
    outermost = outermost_of(db, ref) if own and is_copied(db, own.datapath) else None
    row = db.get(sb.PortBinding, outermost) if outermost else None
    if row is None or outermost is None or db.get(Postponed, ref) is not None:
        return False
    if outermost != ref:
        return is_here(db, outermost)
    if row.type == VIF:
        return interface_of(db, row.logical_port) is not None and place_here(db, ref) is not None
    if row.type in PINNED:
        return bool(chassis_name(db)) and row.options.get(PINNED[row.type]) == chassis_name(db)
    if row.type in GATEWAY_TYPES:
        return leads(db, row)
    return False


@query
def is_main(db: Engine, ref: str) -> bool:
    """Whether this chassis is the port's main chassis, not an additional one."""
    outermost = outermost_of(db, ref)
    return is_here(db, ref) and not (outermost and place_here(db, outermost))


def is_activated(db: Engine, row: sb.PortBinding, chassis: str | None) -> bool:
    """Whether the port's migrating VM has sent an activation packet on the chassis."""
    found = db.get(sb.Chassis, chassis) if chassis else None
    is_just_activated = db.get(Activated, row.uuid) is not None and chassis == chassis_ref(db)
    return found is not None and (is_just_activated or found.name in listed(row.options.get(NOTED)))


@query
def is_active(db: Engine, ref: str) -> bool:
    """Whether this host is the one that serves the port: the additional chassis on which its VM was activated, or else
    the main chassis.
    """
    if not is_here(db, ref):
        return False
    vm = db.get(sb.PortBinding, outermost_of(db, ref) or ref)
    # If the main chassis was activated too, the activations belong to an earlier migration.
    if vm is not None and vm.additional_chassis and not is_activated(db, vm, vm.requested_chassis):
        for chassis in vm.additional_chassis:
            if chassis in vm.requested_additional_chassis and is_activated(db, vm, chassis):
                return chassis == chassis_ref(db)
    return is_main(db, ref)


def is_owner(db: Engine, ref: str) -> bool:
    """Whether the port's `chassis` column should name this chassis.

    A virtual port moves as soon as its migrating VM is activated.
    """
    row = db.get(sb.PortBinding, ref)
    return is_active(db, ref) if row is not None and row.type == "virtual" else is_main(db, ref)


@query
def serves(db: Engine, ref: str) -> bool:
    """Whether this chassis is a member of the port's HA chassis group, either active or standby."""
    row = db.get(sb.PortBinding, ref)
    ours = chassis_ref(db)
    group = db.get(sb.HAChassisGroup, row.ha_chassis_group) if row and row.ha_chassis_group else None
    members = (db.get(sb.HAChassis, member) for member in group.ha_chassis) if group else ()
    return ours is not None and any(member and member.chassis == ours for member in members)


@query
def is_seed(db: Engine, ref: str) -> bool:
    """Whether the port makes its datapath local. Localports do not: they are on every chassis."""
    row = db.get(sb.PortBinding, ref)
    if row is None:
        return False
    return serves(db, ref) if row.type in GATEWAY_TYPES else is_here(db, ref)


@query
def bound_encap(db: Engine, ref: str) -> str | None:
    """The port's Encap: the one that its interface asks for with `encap-ip`, or the default one."""
    row = db.get(sb.PortBinding, ref)
    ours = chassis_ref(db)
    chassis = db.get(sb.Chassis, ours) if ours else None
    if row is None or chassis is None or len(chassis.encaps) < 2:
        return None
    interface = interface_of(db, row.parent_port or row.logical_port)
    iface = db.get(vswitch.Interface, interface) if interface else None
    wanted = iface.external_ids.get(InterfaceIds.encap_ip) if iface else None
    encaps = [encap for encap in (db.get(sb.Encap, encap) for encap in chassis.encaps) if encap]
    fits = [encap for encap in encaps if (encap.ip == wanted if wanted else EncapOptions.is_default(encap.options))]
    return next((encap.uuid for kind in TUNNEL_TYPES for encap in fits if encap.type == kind), None)


class Binding(NamedTuple):
    """The desired `chassis`, `encap` and `up` of a Port_Binding whose row has other values."""

    port: str
    chassis: str | None
    encap: str | None
    up: bool | None
    taken: bool
    """Whether the claim takes the port from another chassis, and `requested-chassis` is not set."""
    keeps_parent: bool = False
    """Whether a released virtual port keeps its `virtual_parent`, so that another host of that VM claims it."""


def _unbound(db: Engine, ref: str) -> Iterator[Binding]:
    row = db.get(sb.PortBinding, ref)
    ours = chassis_ref(db)
    if row is None or ours is None:
        return
    if is_owner(db, ref):
        # The previous chassis may have set `up`. Keep it only if this host has bound the port or has installed the
        # port's flows.
        up = ready(db, ref) or (bool(row.up) and has_port(row, ours))
        wanted = Binding(ref, ours, bound_encap(db, ref), up, row.chassis not in (None, ours) and not requested(row))
        if (row.chassis, row.encap, bool(row.up)) != (wanted.chassis, wanted.encap, up):
            yield wanted
    elif row.chassis == ours and not _is_awaited(row):
        yield Binding(ref, None, None, False, False, _has_migrating_parent(db, row))


def _has_migrating_parent(db: Engine, row: sb.PortBinding) -> bool:
    """Whether the port is a virtual port whose VM is still plugged in here, or is bound on another host."""
    vm = db.get(sb.PortBinding, outermost_of(db, row.uuid) or "") if row.type == "virtual" else None
    return vm is not None and (
        is_here(db, vm.uuid) or bool({vm.chassis, *vm.additional_chassis} - {None, chassis_ref(db)})
    )


def _is_awaited(row: sb.PortBinding) -> bool:
    """Whether the port's requested chassis has bound it as an additional chassis, and is therefore about to become the
    main chassis.
    """
    return row.requested_chassis is not None and row.requested_chassis in row.additional_chassis


@query
def ready(db: Engine, ref: str) -> bool:
    """Whether ovs-vswitchd has confirmed the port's flows.

    A nested port also needs its parent to be ready. Ports other than VIFs do not wait for flows of their own.
    """
    row = db.get(sb.PortBinding, ref)
    if row is None:
        return False
    parent = parent_of(db, ref)
    if parent is not None:
        return ready(db, parent) and (row.type != VIF or _ready_as(db, ref, row) is not None)
    interface = interface_of(db, row.logical_port)
    return interface is not None and _ready_as(db, interface, row) is not None if row.type == VIF else True


def _ready_as(db: Engine, interface: str, port: sb.PortBinding | None) -> Ready | None:
    found = db.get(Ready, interface)
    return found if found and port and found.port == (port.datapath, port.tunnel_key) else None


UNBOUND = each((some(sb.PortBinding, lambda row: row.type != "patch" or row.chassis is not None), _unbound))
"""The Port_Bindings that this host must claim, release or update."""


def binding_operation(binding: Binding, row: sb.PortBinding) -> Operation:
    """The update that writes `binding` to the Port_Binding `row`.

    Its `where` clause makes it a no-op if the row has since changed on the server in a way that makes the write
    obsolete.
    """
    where = [*by_uuid(binding.port)]
    columns: dict[str, object] = {"chassis": binding.chassis, "encap": binding.encap, "up": binding.up}
    if binding.chassis is None:
        # Release the port only if it is still ours: the new host of a migrating port may claim it before this update
        # arrives.
        where.append(Condition("chassis", "==", row.chassis))
        if not binding.keeps_parent:
            # Clear the parent, so that a virtual port stays released until a VM uses its virtual IP again.
            columns["virtual_parent"] = None
    elif binding.up:
        # Set `up` only for the datapath and tunnel key of the installed flows: the port may have moved to another
        # logical switch since.
        where += [Condition("datapath", "==", row.datapath), Condition("tunnel_key", "==", row.tunnel_key)]
    return Update(sb.PortBinding, where, columns)


class Marked(NamedTuple):
    """The new value of an interface's `ovn-installed-ts`. None removes both `ovn-installed-ts` and `ovn-installed`."""

    interface: str
    since_ms: int | None


def _is_bound_here(db: Engine, port: str | None) -> bool:
    row = db.get(sb.PortBinding, port) if port else None
    ours = chassis_ref(db)
    return row is not None and ours is not None and has_port(row, ours)


def _unmarked(db: Engine, ref: str) -> Iterator[Marked]:
    row = db.get(vswitch.Interface, ref)
    if row is None:
        return
    name = row.external_ids.get(InterfaceIds.iface_id)
    port = next(iter(db.find(sb.PortBinding, "logical_port", name)), None) if name else None
    ours = port is not None and interface_of(db, name or "") == ref and is_here(db, port)
    ready_row = _ready_as(db, ref, db.get(sb.PortBinding, port) if port else None)
    installed = InterfaceIds.ovn_installed in row.external_ids
    if ours and ready_row and not installed:
        yield Marked(ref, ready_row.since_ms)
    elif installed and not (ours and (ready_row or _is_bound_here(db, port))):
        # Remove `ovn-installed` from an interface whose port is not bound here. A previous run may have left it.
        yield Marked(ref, None)


UNMARKED = each((vswitch.Interface, _unmarked))
"""Interfaces whose `ovn-installed` is wrong."""


class Claim(NamedTuple):
    """The interface of a port that is bound here, with the port's datapath and tunnel key."""

    interface: str
    """The UUID of the Interface row. A nested port has no interface, so its Port_Binding's UUID is used."""
    port: tuple[str, int]


def _claimed(db: Engine, ref: str) -> Iterator[Claim]:
    row = db.get(sb.PortBinding, ref)
    ours = chassis_ref(db)
    if row is None or ours is None or not has_port(row, ours):
        return
    interface = ref if row.type == VIF and row.parent_port else interface_of(db, row.logical_port)
    if interface and is_here(db, ref):
        yield Claim(interface, (row.datapath, row.tunnel_key))


NO_PORT = ("", 0)
"""The datapath and tunnel key in the `Claim` of a tunnel, which belongs to no logical port."""


def _claimed_tunnel(_: Engine, interface: str) -> Iterator[Claim]:
    yield Claim(interface, NO_PORT)


CLAIMED = each(
    (some(sb.PortBinding, lambda row: bool(row.chassis or row.additional_chassis)), _claimed),
    (AWAITING_FLOWS, _claimed_tunnel),
)
"""The interfaces that need a `Ready` fact: those of ports that are bound to this chassis, and tunnels that wait to
start BFD.
"""
