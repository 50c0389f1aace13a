"""Says why a switch port has no host. `why`, `problems` and `doctor` all ask `why_unbound`.

Each type of port has a list of conditions that must hold before a host binds it. The first that fails is the answer.
For example, the port vm2 has `requested-chassis=n1,n2`, and its VM runs on n2:

    the requested host still has its name    holds: n1 and n2 are registered
    its migration is finished                fails: n2 holds the port only as an additional chassis

So the answer names the migration. The advice to set an `iface-id` comes last, when no other condition is known to fail.

The tools see different things. Each has a subclass of `Facts`, and a condition whose facts it lacks counts as met.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from pyovn.catalogue.fault import Fate, Fault, Row, Strength
from pyovn.catalogue.fix import Blank, Guess, Rebind, atom, command, nbctl
from pyovn.catalogue.hosts import Host, runs_controller
from pyovn.catalogue.kinds import Kind
from pyovn.catalogue.placement import START_CONTROLLER, changed_hostname, is_registered, unclaimed
from pyovn.catalogue.ports import (
    REQUESTED,
    TABLE,
    Port,
    forbidden_virtual_ip,
    interface_fix,
    not_virtual,
    requested_elsewhere,
    without_remote_host,
    wrong_version,
)
from pyovn.core.listing import some_of
from pyovn.core.value import replace
from pyovn.schemas import vswitch
from pyovn.schemas.nb_settings import SwitchPortOptions
from pyovn.schemas.vswitch_settings import InterfaceIds


class Lagging(NamedTuple):
    """A host that may be unable to claim ports."""

    host: Host
    is_cut_off: bool
    """Whether it has no session with the southbound database. Otherwise it has only not applied the latest changes."""


class Unnamed(NamedTuple):
    """A local interface that seems meant for a port, but does not name it."""

    device: str
    iface_id: str = ""


class SharedAddress(NamedTuple):
    """An address of a port that the VMs of other ports use."""

    address: str
    users: Sequence[str]


class Group(NamedTuple):
    """An HA chassis group."""

    name: str
    members: Sequence[str]
    """The names of its chassis."""


class Facts:
    """The knowledge of one tool about ports and hosts. Each method's default means that nothing is known."""

    def __init__(self, hosts: Sequence[Host]) -> None:
        self.hosts = hosts

    def port(self, name: str) -> Port | None:
        """Another switch port, such as the parent of a container."""
        return None

    def is_compiled(self, port: Port) -> bool:
        """Whether the port has a Port_Binding row."""
        return True

    def is_still_up(self, port: Port) -> bool:
        """Whether its Port_Binding row is still `up`. A host that releases a port marks it as down, so such a port has
        lost its chassis.
        """
        return False

    def additional_hosts(self, port: Port) -> Sequence[str]:
        """The UUIDs in the `additional_chassis` of its Port_Binding row."""
        return ()

    def requests(self, name: str) -> int:
        """The number of ports that have a name in their `requested-chassis`."""
        return 0

    def lagging_hosts(self) -> Sequence[Lagging]:
        return ()

    def hosts_with_interface(self, port: Port) -> Sequence[Host]:
        """The hosts that have an interface with the port's `iface-id`, or among which the one with it is."""
        return ()

    def local_interface(self, port: Port) -> vswitch.Interface | None:
        """The interface of this machine that has the port's `iface-id`."""
        return None

    def unnamed_interface(self, port: Port) -> Unnamed | None:
        return None

    def shared_address(self, port: Port) -> SharedAddress | None:
        return None

    def has_floating_ip(self, port: Port) -> bool:
        return False

    def chassis_group(self, port: Port) -> Group | None:
        """The HA chassis group of an external port. A tool that asks about such a port must know it."""
        return None

    def similar_port(self, port: Port) -> str:
        """The name of a VM's port that is similar to the `parent` of a container."""
        return ""

    def parents_security(self, port: Port) -> Mapping[str, tuple[str, ...]]:
        """The `port_security` of each parent of a virtual port."""
        return {}

    def parents_fault(self, port: Port) -> Fault | None:
        """The fault of the first parent of a virtual port, if none of its parents works."""
        return None


def why_unbound(port: Port, facts: Facts) -> Fault | None:
    """The first condition for binding a port that fails. None for a type that no single host binds, such as `localnet`.

    The ports of gateways belong to routers, and `placement.py` explains them.
    """
    conditions = _OF_CONTAINER if port.parent and not port.type else _BY_TYPE.get(port.type)
    if conditions is None:
        return None
    for condition in (_is_compiled, *conditions):
        if fault := condition(port, facts):
            return fault
    return None


# Each of the following functions tests one condition, and returns the fault if it fails.


def _is_compiled(port: Port, facts: Facts) -> Fault | None:
    if facts.is_compiled(port):
        return None
    predicate = "is not in the southbound database, so no host can bind it; is ovn-northd running?"
    return port.fault(Kind.UNCLAIMED_PORT, predicate, "name", command("pyovn", "doctor", host="the central node"))


# The port of a VM


def _requested_host_has_its_name(port: Port, facts: Facts) -> Fault | None:
    wanted = REQUESTED(port.options)
    if not wanted or is_registered(port.requested, facts.hosts):
        return None
    namesakes = [host.hostname for host in facts.hosts if host.hostname.split(".")[0] == wanted.split(".")[0]]
    fault = changed_hostname(wanted, facts.hosts, {name: facts.requests(name) for name in (wanted, *namesakes)})
    if fault is None or fault.row is None:
        return None
    with_interface = {host.uuid for host in facts.hosts_with_interface(port)}
    if with_interface and fault.row.uuid not in with_interface:
        # The old name would not bring the port to its interface.
        return None
    return replace(fault, sentence=f"{fault.sentence}, including {port.shown}")


def _interface_is_on_requested_host(port: Port, facts: Facts) -> Fault | None:
    possible = facts.hosts_with_interface(port) if port.requested else ()
    if not possible or is_registered(port.requested, possible):
        return None
    fault = requested_elsewhere(port, possible[0] if len(possible) == 1 else None, facts.hosts)
    if fault is None or fault.fix is None or is_registered(port.requested, facts.hosts):
        return fault
    # The VM may run on the absent host, and the known interface may be left over.
    if facts.is_still_up(port):
        return None
    return fault.with_fix(fault.fix.but(guess="it is a guess that this interface is the VM's, and not left over"))


def _requested_host_is_registered(port: Port, facts: Facts) -> Fault | None:
    if not port.requested or is_registered(port.requested, facts.hosts):
        return None
    return unclaimed(
        f"{port.shown} may only be on host",
        port.requested,
        facts.hosts,
        column=port.column("options"),
        fix=nbctl("remove", TABLE, port.name, "options", REQUESTED),
        was_up=facts.is_still_up(port),
    )


def _last_host_is_registered(port: Port, facts: Facts) -> Fault | None:
    if port.requested or facts.local_interface(port) or not facts.is_still_up(port):
        return None
    predicate = "is not bound to a host: its last host has been removed, or the ovn-controller there has been stopped"
    fix = command(*START_CONTROLLER.split(), host="its host")
    return Fault(f"{port.shown} {predicate}", port.column("up"), (fix,), kind=Kind.ABSENT_HOST)


def _migration_is_finished(port: Port, facts: Facts) -> Fault | None:
    """The first host in `requested-chassis` is the source of a migration. The others hold the port only as additional
    chassis, and with an `activation-strategy` only after the VM has announced itself.
    """
    additional = facts.additional_hosts(port)
    target = next((host for host in facts.hosts if host.uuid in additional), None)
    if target is None or len(port.requested) < 2:
        return None
    predicate = (
        f"is in an unfinished migration: its interface is on {target.title}, but its requested-chassis still begins "
        f"with {port.requested[0]}"
    )
    words = ["set", TABLE, port.name, f"options:{REQUESTED}=" + atom(target.name)]
    awaits_rarp = SwitchPortOptions.activation_strategy in port.options
    if awaits_rarp:
        predicate += f", and {target.title} blocks the port until the VM sends a RARP"
        words += "--", "remove", TABLE, port.name, "options", SwitchPortOptions.activation_strategy
    guess = f"it is a guess that the VM has arrived on {target.title}"
    fix = nbctl(*words, guess=guess, need=Rebind(port.name, target.title))
    return replace(port.fault(Kind.UNFINISHED_MIGRATION, predicate, "options", fix), fate=Fate.PERHAPS_LOST)


def _local_interface_is_usable(port: Port, facts: Facts) -> Fault | None:
    """This condition fails whenever the interface is here, because the port would be bound otherwise."""
    interface = facts.local_interface(port)
    if interface is None:
        return None
    if fault := wrong_version(port, interface.name, interface.external_ids):
        return fault
    wanted = REQUESTED(port.options)
    requested = f" Is this host {wanted}, which options:requested-chassis names?" if wanted else ""
    reason = interface.error or f"is ovn-controller running, and the interface on its bridge?{requested}"
    sentence = f"{port.shown} is not bound to a host, although interface {interface.name} on this host names it"
    column = Row("Interface", interface.name, "error" if interface.error else "external_ids")
    return Fault(f"{sentence}: {reason}", column, max_strength=Strength.PLACE)


def _has_own_vm(port: Port, facts: Facts) -> Fault | None:
    shared = facts.shared_address(port)
    return not_virtual(port, shared.address, shared.users) if shared else None


def _interface_names_port(port: Port, facts: Facts) -> Fault | None:
    unnamed = facts.unnamed_interface(port)
    if unnamed is None:
        return None
    present = f"the iface-id {unnamed.iface_id}" if unnamed.iface_id else "no iface-id"
    predicate = f"{_unclaimed(port)}; {_needed_ids(port)}, but interface {unnamed.device} has {present}"
    return port.fault(Kind.MISSING_INTERFACE, predicate, "name", interface_fix(unnamed.device, _interface_ids(port)))


def _remote_interface_has_version(port: Port, facts: Facts) -> Fault | None:
    """A permitted host that has the interface, and does not bind the port, misses the `iface-id-ver`."""
    hosts = facts.hosts_with_interface(port)
    if not hosts or not SwitchPortOptions.iface_id_ver(port.options):
        return None
    titles = some_of([host.title for host in hosts])
    predicate = f"is not bound to a host, although it has an interface on {titles}; {_needed_ids(port)}"
    fix = interface_fix(Blank("DEVICE"), _interface_ids(port)).but(host=titles)
    return port.fault(Kind.UNCLAIMED_PORT, predicate, "name", fix)


def _hosts_keep_up(port: Port, facts: Facts) -> Fault | None:
    possible = [each for each in facts.lagging_hosts() if _may_be_on(port, each.host)]
    if not possible:
        return None
    cut_off = sorted(each.host.title for each in possible if each.is_cut_off)
    behind = sorted(each.host.title for each in possible if not each.is_cut_off)
    predicate = f"{_unclaimed(port)},"
    if cut_off:
        predicate += f" and {_hosts_have(cut_off)} no session with the southbound database"
    if behind:
        predicate += f" and {_hosts_have(behind)} not applied the latest changes"
    if not port.requested:
        predicate += f"; on any other host, {_needed_ids(port)}"
    fix = command("pyovn", "doctor", host=some_of(sorted([*cut_off, *behind])))
    return port.fault(Kind.UNCLAIMED_PORT, predicate, "name", fix)


def _has_interface(port: Port, facts: Facts) -> Fault:
    """The last condition. The databases do not show whether it holds."""
    predicate = f"{_unclaimed(port)}; {_needed_ids(port)}"
    advice = "if that is already set, run pyovn doctor there"
    if port.requested:
        predicate += "; if the VM runs on another host, requested-chassis is wrong"
    elif facts.has_floating_ip(port):
        predicate += "; but if other VMs hold its address, as with VRRP, it must be a virtual port"
        advice = f"only if {port.name} has a VM of its own; a VM whose iface-id you replace is cut off"
    host = port.requested[0] if port.requested else ""
    fix = interface_fix(Blank("DEVICE"), _interface_ids(port)).but(host=host or "its host", advice=advice)
    return port.fault(Kind.MISSING_INTERFACE, predicate, "name", fix)


def _may_be_on(port: Port, host: Host) -> bool:
    return not port.requested or is_registered(port.requested, [host])


def _hosts_have(titles: Sequence[str]) -> str:
    return f"{some_of(titles)} {'has' if len(titles) == 1 else 'have'}"


def _unclaimed(port: Port) -> str:
    wanted = REQUESTED(port.options)
    reason = f"its requested-chassis {wanted} has not claimed it" if wanted else "none has claimed it"
    return f"is not bound to a host: {reason}"


def _interface_ids(port: Port) -> dict[str, str]:
    """The `external_ids` that the interface of a port needs."""
    ids: dict[str, str] = {InterfaceIds.iface_id: port.name}
    if version := SwitchPortOptions.iface_id_ver(port.options):
        ids[InterfaceIds.iface_id_ver] = version
    return ids


def _needed_ids(port: Port) -> str:
    settings = [f"external_ids:{key}={value}" for key, value in _interface_ids(port).items()]
    return f"its interface needs {' and '.join(settings)}"


# The port of a container


def _parent_is_bound(port: Port, facts: Facts) -> Fault | None:
    parent = facts.port(port.parent)
    if parent and not parent.parent:
        return None if parent.holder else why_unbound(parent, facts)
    similar = facts.similar_port(port)
    meant = Guess(similar, "VM", "its name is similar") if similar else Blank("VM")
    sentence = f"{port.name} is a container in {port.parent}, and there is no port {port.parent}"
    return Fault(sentence, port.column("parent_name"), (nbctl("set", TABLE, port.name, "parent_name=" + atom(meant)),))


def _parent_is_on_requested_host(port: Port, facts: Facts) -> Fault | None:
    parent = facts.port(port.parent)
    host = next((host for host in facts.hosts if parent and host.uuid == parent.holder), None)
    return requested_elsewhere(port, host, facts.hosts, port.parent) if host else None


def missing_tag(port: Port) -> Fault | None:
    if not port.parent or port.has_tag:
        return None
    sentence = f"{port.shown} is a container in {port.parent}, and has no VLAN tag"
    return Fault(
        sentence, port.column("tag_request"), (nbctl("set", TABLE, port.name, "tag_request=" + Blank("VLAN")),)
    )


def _container_is_claimed(port: Port, facts: Facts) -> Fault:
    sentence = f"{port.name} is a container in {port.parent}, and no host has bound it"
    return missing_tag(port) or Fault(sentence, port.column("parent_name"))


# A virtual port


def _parents_may_use_address(port: Port, facts: Facts) -> Fault | None:
    return forbidden_virtual_ip(port, facts.parents_security(port))


def _a_parent_works(port: Port, facts: Facts) -> Fault | None:
    fault = facts.parents_fault(port)
    return fault and replace(fault, sentence=f"{port.shown} is a virtual port, and its parent {fault.sentence}")


def _address_is_announced(port: Port, facts: Facts) -> Fault:
    names = SwitchPortOptions.virtual_parents(port.options) or "none"
    sentence = f"{port.shown} is a virtual port, and none of its parents has announced its address yet: {names}"
    fate = Fate.PERHAPS_LOST if SwitchPortOptions.virtual_parents in port.options else Fate.LOST
    return Fault(sentence, port.column("options"), fate=fate)


# An external port, whose machine is on a physical network. One host of its group answers its ARP and DHCP requests.


def _group_has_members(port: Port, facts: Facts) -> Fault | None:
    group = facts.chassis_group(port)
    if group is None:
        fix = nbctl("set", TABLE, port.name, "ha_chassis_group=" + Blank("GROUP"), advice="the group's UUID")
        return port.fault(
            Kind.EXTERNAL_PORT, "is an external port without an HA chassis group", "ha_chassis_group", fix
        )
    if group.members:
        return None
    names = [host.name for host in facts.hosts if runs_controller(host)]
    fix = nbctl("ha-chassis-group-add-chassis", group.name, Blank("HOST", names), 1)
    predicate = f"is an external port, and its HA chassis group {group.name} has no member"
    return port.fault(Kind.EXTERNAL_PORT, predicate, "ha_chassis_group", fix)


def _a_member_claims_port(port: Port, facts: Facts) -> Fault:
    group = facts.chassis_group(port)
    assert group is not None
    registered = [host.title for host in facts.hosts if host.name in group.members]
    fix = command("pyovn", "doctor", host=some_of(registered))
    if not registered:
        fix = nbctl("ha-chassis-group-add-chassis", group.name, Blank("HOST"), 1)
    subject = f"{port.shown} is an external port, and is assigned to"
    column = port.column("ha_chassis_group")
    return unclaimed(subject, group.members, facts.hosts, column=column, fix=fix, was_up=facts.is_still_up(port))


# The port of another availability zone


def _has_remote_host(port: Port, facts: Facts) -> Fault:
    return without_remote_host(port)


type Condition = Callable[[Port, Facts], Fault | None]

_BY_TYPE: dict[str, Sequence[Condition]] = {
    "": (
        _requested_host_has_its_name,
        _migration_is_finished,
        _interface_is_on_requested_host,
        _requested_host_is_registered,
        _last_host_is_registered,
        _local_interface_is_usable,
        _has_own_vm,
        _interface_names_port,
        _remote_interface_has_version,
        _hosts_keep_up,
        _has_interface,
    ),
    "virtual": (_parents_may_use_address, _a_parent_works, _address_is_announced),
    "external": (_group_has_members, _a_member_claims_port),
    "remote": (_has_remote_host,),
}
_OF_CONTAINER: Sequence[Condition] = (_parent_is_bound, _parent_is_on_requested_host, _container_is_claimed)
