"""A chassis together with its tunnel endpoints, and the faults of its bridge mappings."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from difflib import get_close_matches
from typing import NamedTuple

from pyovn.catalogue.fault import Fault, Row, fault_of
from pyovn.catalogue.fix import Blank, Fix, Guess, command, joined, nbctl, setting_fix
from pyovn.catalogue.kinds import Kind
from pyovn.core.listing import some_of
from pyovn.logical.hosts import parse_bridge_mappings
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import ChassisConfig
from pyovn.schemas.vswitch_settings import HostIds

_NUMBER = re.compile(r"\d+")
_HOSTNAME = re.compile(r"\w[\w.-]*")


class Host(NamedTuple):
    """The columns of a Chassis row, and the addresses and tunnel types of its Encap rows."""

    uuid: str
    name: str
    hostname: str
    other_config: Mapping[str, str]
    transport_zones: tuple[str, ...]
    ips: frozenset[str]
    types: frozenset[str]
    description: str = ""
    """A tool's own words in place of the name, such as "this host"."""

    @property
    def title(self) -> str:
        """The name for messages."""
        return self.description or title_of(self)

    @property
    def machine(self) -> str:
        """The name for the `host` of a fix that changes this host."""
        return self.description or as_machines(self.title, [self])

    @property
    def mappings(self) -> dict[str, str]:
        """The bridge of each physical network."""
        return dict(parse_bridge_mappings(ChassisConfig.ovn_bridge_mappings(self.other_config)))

    def column(self, name: str) -> Row:
        return Row("Chassis", self.title, name, self.uuid)


def title_of(chassis: Host | sb.Chassis) -> str:
    """The hostname if it is valid, and otherwise the chassis name. A host can register any text as its hostname."""
    return chassis.hostname if _HOSTNAME.fullmatch(chassis.hostname) else chassis.name


def as_machines(titles: str, hosts: Iterable[Host]) -> str:
    """A list of titles as the `host` of a fix. It is a guess if it has a hostname that differs from the chassis name.

    RBAC ties only the chassis name to a host's certificate, so the hostname could be that of any other machine.
    """
    named = set(_HOSTNAME.findall(titles))
    claimants = sorted(host.name for host in hosts if host.title != host.name and host.title in named)
    if not claimants:
        return titles
    return Guess(titles, "HOST", f"a host can claim any hostname, so check that its system-id is {some_of(claimants)}")


def runs_controller(chassis: Host | sb.Chassis) -> bool:
    """Whether a chassis is a host of this availability zone, and no VTEP gateway."""
    return not ChassisConfig.is_remote(chassis.other_config) and not ChassisConfig.is_vtep(chassis.other_config)


CANARY: dict[str, str] = {HostIds.ovn_trim_wmark_perc_lflow_cache: "unused by pyovn"}
"""An entry that pyovn's ovn-controller writes to `Chassis.other_config`, and that each of upstream's overwrites."""


def has_dead_canary(other_config: Mapping[str, str]) -> bool:
    """Whether a controller from before OVN 23.06 has taken over from pyovn's. It leaves pyovn's keys in the row."""
    return ChassisConfig.has_canary(other_config) and not CANARY.items() <= other_config.items()


def runs_pyovn(chassis: Host | sb.Chassis) -> bool:
    """Whether a host runs pyovn's ovn-controller, 26.3.8 or later."""
    return ChassisConfig.is_pyovn(chassis.other_config) and not has_dead_canary(chassis.other_config)


def hosts_of(rows: Iterable[sb.Chassis], encaps: Iterable[sb.Encap]) -> list[Host]:
    by_uuid = {encap.uuid: encap for encap in encaps}
    hosts = []
    for row in rows:
        own = [by_uuid[uuid] for uuid in row.encaps if uuid in by_uuid]
        ips = frozenset(encap.ip for encap in own)
        types = frozenset(encap.type for encap in own)
        hosts.append(Host(row.uuid, row.name, row.hostname, row.other_config, row.transport_zones, ips, types))
    return hosts


def mapping_fix(host: str, mappings: Mapping[str, str], advice: str = "") -> Fix:
    entries = [joined(":", mapping) for mapping in mappings.items()]
    return setting_fix(host, ChassisConfig.ovn_bridge_mappings, joined(",", entries), advice=advice, joins=True)


def network_fix(port: str, network: str) -> Fix:
    return nbctl("set", "Logical_Switch_Port", port, "options:network_name=" + network, joins=True)


def as_similar_name(name: str, blank: str) -> Guess:
    return Guess(name, blank, "its name is similar")


def similar_network(network: str, known: Iterable[str]) -> str:
    """The known physical network whose name differs from this one as by a typo, or "".

    Names that differ only in a number, such as physnet1 and physnet2, belong to different networks.
    """
    others = [name for name in known if _NUMBER.sub("0", name) != _NUMBER.sub("0", network)]
    return next(iter(get_close_matches(network, others, 1, 0.75)), "")


def unmapped(
    host: Host, localnets: Mapping[str, str], hosts: Sequence[Host], unused: Sequence[str] = (), stated: str = ""
) -> Fault | None:
    """The fault if a host maps none of a switch's physical networks.

    `localnets` has the localnet port of each. `unused` are the networks that the host maps, but that no localnet port
    names. `stated` is the network that the switch's subnet is known to be on.
    """
    mapped = host.mappings
    column = host.column("other_config")
    if not localnets or not mapped.keys().isdisjoint(localnets):
        return None
    usable = _networks_for_another_segment(host, localnets, hosts)
    if "" in localnets:
        localnets = {"": localnets[""]}
    if len(localnets) > 1 and (similar := [name for name in sorted(localnets) if similar_network(name, unused)]):
        return _misspelled_mapping(host, similar[0], unused, hosts)
    if len(localnets) > 1:
        sentence = f"{host.title} has no bridge mapping for any of the physical networks {some_of(sorted(localnets))}"
        sentence += f"; it maps {some_of(unused)}, for which no switch has a localnet port" if unused else ""
        fix = mapping_fix(
            host.machine, mapped | {Blank("NETWORK"): Blank("BRIDGE")}, "with the one that this host is attached to"
        )
        return fault_of(Kind.BRIDGE_MAPPING, sentence, column, fix)
    ((network, port),) = localnets.items()
    sentence = f"{host.title} has no bridge mapping for the physical network {network}, which {port} needs"
    if not network:
        sentence = f"{host.title} cannot connect the localnet port {port}, which has no options:network_name"
    usual = next((other.mappings[network] for other in hosts if network in other.mappings), "")
    close = similar_network(network, mapped)
    if not usual and mapped:
        sentence += f"; it maps only {some_of(sorted(mapped))}"
    if not usual and (stated in mapped or close or not network):
        # No host knows that network, so the port's `network_name` is probably wrong.
        if stated in usable:
            meant = stated
        elif close:
            meant = as_similar_name(close, "NETWORK")
        else:
            meant = Blank("NETWORK", usable or None)
        return fault_of(
            Kind.BRIDGE_MAPPING, sentence, Row("Logical_Switch_Port", port, "options"), network_fix(port, meant)
        )
    if similar_network(network, unused):
        return _misspelled_mapping(host, network, unused, hosts)
    # A bridge that is already mapped would join two physical networks.
    bridge = Guess(usual, "BRIDGE", "other hosts use it") if usual and usual not in mapped.values() else Blank("BRIDGE")
    advice = "" if usual or not mapped else f"or correct options:network_name of {port}"
    return fault_of(
        Kind.BRIDGE_MAPPING, sentence, column, mapping_fix(host.machine, mapped | {network: bridge}, advice)
    )


def _networks_for_another_segment(host: Host, segments: Collection[str], hosts: Sequence[Host]) -> set[str]:
    """The networks of a host that a switch with these segments can be connected to.

    A host that mapped two networks of one switch would forward between them, and two such hosts would make a loop.
    """
    networks = set(host.mappings)
    for other in hosts:
        if not other.mappings.keys().isdisjoint(segments):
            networks -= other.mappings.keys()
    return networks


def _misspelled_mapping(host: Host, network: str, unused: Sequence[str], hosts: Sequence[Host]) -> Fault:
    """The bridge is a guess, unless all other hosts that map the network have a bridge of the same name for it."""
    misspelled = similar_network(network, unused)
    bridge = host.mappings[misspelled]
    if {other.mappings[network] for other in hosts if network in other.mappings} != {bridge}:
        bridge = Guess(bridge, "BRIDGE", f"it is mapped to {misspelled}")
    renamed = {name: own for name, own in host.mappings.items() if name != misspelled} | {network: bridge}
    sentence = (
        f"{host.title} has no bridge mapping for the physical network {network}; "
        f"its mapping for {misspelled} looks like a typo"
    )
    return fault_of(Kind.BRIDGE_MAPPING, sentence, host.column("other_config"), mapping_fix(host.machine, renamed))


def missing_bridge(host: Host, network: str, existing: Iterable[str] = ()) -> Fault:
    """The fault of a mapping to a bridge that does not exist.

    It may be a misspelling of one of the `existing` names.
    """
    bridge = host.mappings[network]
    fix = command("ovs-vsctl", "add-br", bridge, "--", "add-port", bridge, Blank("DEVICE"), host=host.machine)
    for meant in get_close_matches(bridge, set(existing) - set(host.mappings.values()), 1, 0.8):
        fix = mapping_fix(host.machine, host.mappings | {network: as_similar_name(meant, "BRIDGE")})
    sentence = f"{host.title} has no bridge {bridge} for the physical network {network}"
    return fault_of(Kind.MISSING_BRIDGE, sentence, host.column("other_config"), fix)
