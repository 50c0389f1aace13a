"""The faults that disconnect one switch port: its settings, its interface and its host."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from pyovn.catalogue.entries import entries_listing, with_address
from pyovn.catalogue.fault import Fault, Row, fault_of, lost_if
from pyovn.catalogue.fix import Blank, Fix, Rebind, atom, command, nbctl
from pyovn.catalogue.hosts import Host
from pyovn.catalogue.kinds import Kind
from pyovn.catalogue.placement import is_registered
from pyovn.core.listing import some_of
from pyovn.core.value import replace
from pyovn.logical.port_security import allows_source, entries_in_effect
from pyovn.packet.address import format_mac, parse_mac
from pyovn.packet.address_list import parse_address_lists
from pyovn.packet.address_objects import as_address
from pyovn.schemas import sb
from pyovn.schemas.nb_settings import SwitchPortOptions
from pyovn.schemas.vswitch_settings import InterfaceIds

TABLE = "Logical_Switch_Port"
REQUESTED = SwitchPortOptions.requested_chassis


class Port(NamedTuple):
    """A switch port, from either database."""

    name: str
    options: Mapping[str, str]
    uuid: str = ""
    """The UUID of its northbound row, if that is known."""
    title: str = ""
    """Its name for messages, if that differs."""
    holder: str = ""
    """The UUID of the chassis that has bound it."""
    type: str = ""
    parent: str = ""
    """For a container, the port of its VM."""
    has_tag: bool = False

    @property
    def shown(self) -> str:
        return self.title or self.name

    @property
    def requested(self) -> list[str]:
        """The names in its `requested-chassis`."""
        wanted = REQUESTED(self.options)
        return wanted.split(",") if wanted else []

    def column(self, name: str) -> Row:
        return Row(TABLE, self.name, name, self.uuid)

    def fault(self, kind: Kind, predicate: str, column: str, fix: Fix) -> Fault:
        return fault_of(kind, f"{self.shown} {predicate}", self.column(column), fix)


def request_fix(port: str, chassis: str) -> Fix:
    return nbctl("set", TABLE, port, f"options:{REQUESTED}=" + atom(chassis))


def migration_fix(port: str, wanted: str, target: str) -> Fix:
    """The command that adds a host to those that a bound port requests.

    The `target` alone would cut off the running VM.
    """
    advice = f"if its VM migrates to {target}; otherwise delete the interface there"
    return request_fix(port, f"{wanted},{target}").but(advice=advice)


def interface_fix(device: str, ids: Mapping[str, str]) -> Fix:
    return command(
        "ovs-vsctl", "set", "Interface", device, *(f"external_ids:{key}=" + atom(value) for key, value in ids.items())
    )


def requested_elsewhere(port: Port, host: Host | None, hosts: Sequence[Host], parent: str = "") -> Fault | None:
    """The fault if `requested-chassis` excludes the `host` with a port's interface or `parent`.

    None stands for some excluded host.
    """
    wanted = REQUESTED(port.options)
    if not wanted or (host and is_registered(wanted.split(","), [host])):
        return None
    fix = nbctl("remove", TABLE, port.name, "options", REQUESTED)
    place = "another one"
    holders = [each for each in hosts if each.uuid == port.holder]
    if host and not parent and is_registered(wanted.split(","), holders):
        fix = migration_fix(port.name, wanted, host.name)
        place = f"{host.title} too"
    elif host:
        need = Rebind(port.name, host.title) if is_registered([wanted], hosts) else None
        fix = request_fix(port.name, host.name).but(need=need)
        place = host.title
    predicate = f"may only be on host {wanted}, but its {f'parent {parent}' if parent else 'interface'} is on {place}"
    return port.fault(Kind.REQUESTED_CHASSIS, predicate, "options", fix)


def wrong_version(port: Port, device: str, ids: Mapping[str, str]) -> Fault | None:
    """The fault if the `external_ids` of a port's interface lack its `iface-id-ver`."""
    version = SwitchPortOptions.iface_id_ver(port.options)
    if version in ("", InterfaceIds.iface_id_ver(ids)):
        return None
    sentence = f"{port.shown} is not bound to a host: the iface-id-ver of {device} must be {version}"
    fix = interface_fix(device, {InterfaceIds.iface_id_ver: version})
    return fault_of(Kind.INTERFACE_VERSION, sentence, Row("Interface", device, "external_ids"), fix)


def without_remote_host(port: Port) -> Fault:
    """The fault of an unbound port of type remote."""
    reason = "it has no requested-chassis, and ovn-ic has given it no gateway"
    fix = request_fix(port.name, Blank("HOST"))
    if name := REQUESTED(port.options):
        words = (
            "--may-exist",
            "chassis-add",
            name,
            "geneve",
            Blank("IP"),
            "--",
            "set",
            "Chassis",
            name,
            "other_config:is-remote=true",
        )
        reason = f"the southbound database has no remote chassis {name}"
        fix = command("ovn-sbctl", *words, advice="or restart the program that adds it")
    else:
        fix = fix.but(advice="with ovn-ic, give its router port a gateway chassis in the other zone instead")
    return port.fault(
        Kind.REMOTE_PORT, f"leads to another availability zone, but has no host: {reason}", "options", fix
    )


def forbidden_virtual_ip(port: Port, parents: Mapping[str, tuple[str, ...]]) -> Fault | None:
    """The fault if no parent of a virtual port may use its address.

    `parents` has the `port_security` of each that exists.
    """
    try:
        address = as_address(SwitchPortOptions.virtual_ip(port.options))
    except ValueError:
        return None
    words: list[str] = []
    for name, security in parents.items():
        entries = entries_in_effect(security)
        # A VRRP entry has rules of its own.
        if not entries or any(
            entry.is_virtual or allows_source(entry, entry.mac, address.version, int(address)) for entry in entries
        ):
            return None
        words += "--", "lsp-set-port-security", name, *security, f"{format_mac(entries[0].mac)} {address}"
    if not words:
        return None
    sentence = (
        f"the virtual port {port.shown} is unusable: port_security of {', '.join(parents)} does not allow {address}"
    )
    return fault_of(
        Kind.FORBIDDEN_VIRTUAL_IP, sentence, Row(TABLE, next(iter(parents)), "port_security"), nbctl(*words[1:])
    )


def wrong_mac(
    port: Port, addresses: tuple[str, ...], security: Sequence[str], mac: int | None, ips: Iterable[str] = ()
) -> Fault | None:
    """The fault if a VM's `mac` is not in the `addresses` of its port, unless `port_security` allows it for other IP
    addresses. If the port has several MAC addresses, the fix prefers to change the entry with one of `ips`.
    """
    listed = [parsed.mac for parsed in parse_address_lists(addresses)]
    # An entry without a MAC address, such as `unknown` or `dynamic`, may stand for any.
    if not mac or not listed or len(listed) < len(addresses):
        return None
    allowed = {parse_mac(word) for entry in security for word in entry.split()}
    if mac in listed or (mac in allowed and not _has_same_ips(addresses, security, mac)):
        return None
    preferred = parse_address_lists(tuple(entry for ip in ips for entry in entries_listing(addresses, ip)))
    old = format_mac(preferred[0].mac if preferred else listed[0])
    new = format_mac(mac)
    also = ("--", "lsp-set-port-security", port.name, *with_address(security, new, instead_of=old)) if security else ()
    fix = nbctl("lsp-set-addresses", port.name, *with_address(addresses, new, instead_of=old), *also)
    if len(set(listed)) > 1:
        fix = fix.but(guess=f"it is a guess that {old} is the wrong one of the port's MAC addresses")
    fault = port.fault(Kind.MAC_ADDRESS, f"has the MAC address {old}, but its VM has {new}", "addresses", fix)
    # If port security allows the VM's address, routers may have learned it.
    return replace(fault, fate=lost_if(mac not in allowed))


def _has_same_ips(addresses: tuple[str, ...], security: Sequence[str], mac: int) -> bool:
    """Whether `port_security` gives `mac` exactly the IP addresses that `addresses` gives to another MAC address."""
    own = {frozenset(entry.split()[1:]) for entry in addresses}
    return any(
        parse_mac(words[0]) == mac and frozenset(words[1:]) in own for words in map(str.split, security) if words[1:]
    )


def port_with_mac(bindings: Iterable[sb.PortBinding], mac: int | None) -> str:
    """The name of the port among these that has a MAC address; empty if there is none."""
    for row in bindings:
        if any(parsed.mac == mac for parsed in parse_address_lists(row.mac)):
            return row.logical_port
    return ""


def foreign_interface(port: str, device: str, owner: str) -> Fault:
    """The fault of an interface that names one port, but has the MAC address of the unbound port `owner`.

    To change the port's address instead would cut off its real VM.
    """
    sentence = f"interface {device} has the iface-id {port}, but its VM has the MAC address of {owner}"
    fix = interface_fix(device, {InterfaceIds.iface_id: owner})
    return fault_of(Kind.MAC_ADDRESS, sentence, Row("Interface", device, "external_ids"), fix)


def virtual_port_fix(port: str, address: str, users: Sequence[str]) -> Fix:
    """The command that lets some VMs use the address of a port that has no VM."""
    settings = (
        "type=virtual",
        "options:virtual-ip=" + atom(address),
        "options:virtual-parents=" + atom(",".join(users)),
    )
    guess = f"it is a guess that {port} only reserves the address; its VM may be stopped"
    return nbctl("set", TABLE, port, *settings, guess=guess)


def not_virtual(port: Port, address: str, users: Sequence[str]) -> Fault:
    """The fault of a port without a VM, whose address other VMs use."""
    predicate = (
        f"has no VM; {some_of(users)} may use its address {address}, but get those packets only through a virtual port"
    )
    fix = virtual_port_fix(port.name, address, users)
    return Fault(f"{port.shown} {predicate}", Row(TABLE, port.name, "type", port.uuid), (fix,), is_row_wrong=True)
