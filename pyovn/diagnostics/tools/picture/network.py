"""Makes a picture of the rows of a northbound and a southbound database."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence

from pyovn.catalogue.fault import Fault
from pyovn.core.listing import counted
from pyovn.diagnostics.model.clouds.known import is_never_bound, tenant
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.model.endpoints.directory import Directory, directory_in
from pyovn.diagnostics.model.endpoints.problems import with_owners_fixes, with_readable_names
from pyovn.diagnostics.tools.picture.links import JOINTS, NETWORK, links
from pyovn.diagnostics.tools.picture.picture import SEVERAL, Element, Link, Picture, ShownPort, State
from pyovn.diagnostics.tools.picture.rules import Rules
from pyovn.ovsdb.store import Store
from pyovn.packet.address_list import split_words
from pyovn.packet.address_objects import as_interface
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import SwitchPortOptions

OWNED = ("qos_rules", "nat", "policies", "static_routes", "forwarding_groups")
"""The columns with the rows that belong to a switch or router; ACLs and load balancers have lines of their own."""

BOUND = ("", "virtual", "external")
"""Types of ports that are bound to one host."""

Faults = Mapping[str, Sequence[Fault]]
"""Problems by the uuid of their row."""


def picture(northbound: Store, southbound: Store | None, problems: Sequence[Fault] = ()) -> Picture:
    """The whole network; without a southbound database, there are no hosts."""
    if problems:
        problems = with_readable_names(list(with_owners_fixes(problems, northbound, southbound)), fetch_in(northbound))
    faults = defaultdict[str, list[Fault]](list)
    for problem in problems:
        faults[problem.uuid].append(problem)
    hosts = _Hosts(southbound)
    names = directory_in(fetch_in(northbound))
    rules = Rules(northbound, faults, names)
    all_links = links(northbound)
    floating = _floating_ips(northbound, all_links)
    switches = [_with_floating_ips(switch, floating) for switch in _switches(northbound, hosts, faults, rules, names)]
    networks = {end for link in all_links for end in link.ends if end.startswith(NETWORK)}
    routers = list(_routers(northbound, hosts, faults, rules, names))
    outside = [Element(ref, "physical network", ref.removeprefix(NETWORK)) for ref in sorted(networks)]
    ports = [port for switch in switches for port in switch.ports]
    return Picture(
        (*outside, *_listed_once([*routers, *switches]), *hosts.places(ports, faults)),
        tuple(all_links),
        tuple(problems),
    )


def _floating_ips(store: Store, all_links: Iterable[Link]) -> dict[tuple[str, str], list[str]]:
    """The floating IPs for each switch and logical address.

    Tenants share addresses, so only a router's own switches count.
    """
    routers = store.rows(nb.LogicalRouter)
    nats = store.rows(nb.NAT)
    found = defaultdict[tuple[str, str], list[str]](list)
    rules_of_router: dict[str, list[nb.NAT]] = {}
    for ref, row in routers.items():
        rules = [nats[uuid] for uuid in row.nat if uuid in nats]
        rules_of_router[ref] = [rule for rule in rules if rule.type == "dnat_and_snat"]
    for link in all_links:
        for router, switch in (link.ends, link.ends[::-1]):
            for rule in rules_of_router.get(router, ()):
                if rule.external_ip != rule.logical_ip:
                    found[switch, rule.logical_ip].append(rule.external_ip)
    return found


def _with_floating_ips(switch: Element, floating: Mapping[tuple[str, str], list[str]]) -> Element:
    ports = []
    for port in switch.ports:
        own = sorted(external for address in port.addresses for external in floating.get((switch.id, address), ()))
        ports.append(port._replace(floating=tuple(own)) if own else port)
    return switch._replace(ports=tuple(ports))


def _listed_once(places: Iterable[Element]) -> Iterator[Element]:
    """Let the first box that lists a load balancer stand for the others. A box with many only counts them."""
    first: dict[str, str] = {}
    for place in places:
        sets = [each for each in place.rules if each.kind == "load balancer"]
        uuids = []
        if sum(len(each.rules) for each in sets) <= SEVERAL:
            uuids = [rule.uuid for each in sets for rule in each.rules]
        yield place._replace(repeated=tuple((uuid, first[uuid]) for uuid in uuids if uuid in first))
        first |= {uuid: f"{place.kind} {place.title}" for uuid in uuids if uuid not in first}


def part(whole: Picture, *, hosts: bool) -> Picture:
    """Only the hosts, or only the logical network."""
    places = tuple(place for place in whole.places if (place.kind == "host") is hosts)
    return Picture(places, () if hosts else whole.links, whole.problems)


def natural(text: str) -> list[tuple[int, str]]:
    """A key that sorts vm2 before vm10."""
    return [(len(part), part) if part.isdecimal() else (0, part) for part in re.split(r"(\d+)", text)]


class _Hosts:
    """Maps ports to the hosts that have bound them."""

    def __init__(self, store: Store | None) -> None:
        self.is_known = store is not None
        self._chassis = dict(store.rows(sb.Chassis)) if store else {}
        names = Counter(row.hostname for row in self._chassis.values())
        self._titles = {
            ref: row.hostname if names[row.hostname] == 1 and row.hostname else f"{row.hostname} {row.name}".strip()
            for ref, row in self._chassis.items()
        }
        self._encaps = dict(store.rows(sb.Encap)) if store else {}
        self._bound = (
            {row.logical_port: row for row in store.rows(sb.PortBinding).values() if row.chassis} if store else {}
        )

    def of(self, port: str) -> str:
        """The title of the host that a port is bound to; empty if there is none."""
        row = self._bound.get(port)
        return self._titles.get(row.chassis, "") if row and row.chassis else ""

    def places(self, ports: Iterable[ShownPort], faults: Faults) -> Iterator[Element]:
        """The hosts, with the ports that they have."""
        bound = defaultdict[str, list[ShownPort]](list)
        for port in ports:
            bound[port.host].append(port)
        for ref, name in sorted(self._titles.items(), key=lambda item: natural(item[1])):
            found = [self._encaps[encap] for encap in self._chassis[ref].encaps if encap in self._encaps]
            endpoints = tuple(dict.fromkeys(f"{encap.type} {encap.ip}" for encap in found))
            yield Element(ref, "host", name, endpoints, tuple(bound[name]), tuple(faults.get(ref, ())))


def _switches(store: Store, hosts: _Hosts, faults: Faults, rules: Rules, names: Directory) -> Iterator[Element]:
    networks = _networks(store)
    ports = store.rows(nb.LogicalSwitchPort)
    titles = {ref: names.shown(nb.LogicalSwitch, ref) for ref in store.rows(nb.LogicalSwitch)}
    for row in sorted(store.rows(nb.LogicalSwitch).values(), key=lambda row: (natural(titles[row.uuid]), row.uuid)):
        name = titles[row.uuid]
        held = [ports[ref] for ref in row.ports if ref in ports]
        guests = [_port(port, name, hosts, faults, names) for port in held if port.type not in JOINTS]
        guests.sort(key=lambda port: natural(port.title))
        wrong = _own_problems(row, faults)
        joints = [problem for port in held if port.type in JOINTS for problem in faults.get(port.uuid, ())]
        yield Element(
            row.uuid,
            "switch",
            name,
            tuple(networks[row.uuid]),
            tuple(guests),
            (*wrong, *joints),
            rules.of(row),
            (row.name,),
            dhcp_subnets=_dhcp_subnets(store, held),
        )


def _dhcp_subnets(store: Store, ports: Iterable[nb.LogicalSwitchPort]) -> tuple[str, ...]:
    options = store.rows(nb.DHCPOptions)
    refs = {ref for port in ports for ref in (port.dhcpv4_options, port.dhcpv6_options) if ref}
    cidrs = {options[ref].cidr for ref in refs if ref in options}
    return tuple(sorted({_network(cidr) for cidr in cidrs if cidr}))


def _port(row: nb.LogicalSwitchPort, switch: str, hosts: _Hosts, faults: Faults, names: Directory) -> ShownPort:
    host = hosts.of(row.name)
    texts = [row.dynamic_addresses or ""] if any("dynamic" in text for text in row.addresses) else row.addresses
    addresses = tuple(word for text in texts for word in split_words(text)[1:])
    state: State
    if row.enabled is False:
        state = "disabled"
    elif host or row.type not in BOUND or (not hosts.is_known and row.up):
        state = "up"
    elif is_never_bound(row.external_ids):
        state = "unknown"
    else:
        state = "down" if hosts.is_known or row.up is False else "unknown"
    shown = names.shown(nb.LogicalSwitchPort, row.uuid)
    owner = tenant(row.external_ids)
    problems = tuple(faults.get(row.uuid, ()))
    return ShownPort(
        row.name, shown, switch, addresses, host, state, problems, owner.get("project", ""), owner.get("namespace", "")
    )


def _routers(store: Store, hosts: _Hosts, faults: Faults, rules: Rules, names: Directory) -> Iterator[Element]:
    ports = store.rows(nb.LogicalRouterPort)
    nats = store.rows(nb.NAT)
    titles = {ref: names.shown(nb.LogicalRouter, ref) for ref in store.rows(nb.LogicalRouter)}
    for row in sorted(store.rows(nb.LogicalRouter).values(), key=lambda row: (natural(titles[row.uuid]), row.uuid)):
        held = [ports[ref] for ref in row.ports if ref in ports]
        # Check both names: all ports of a gateway router are bound to its host, but a distributed gateway port is bound
        # as `cr-PORT`.
        gateways = dict.fromkeys(host for port in held if (host := hosts.of(f"cr-{port.name}") or hosts.of(port.name)))
        notes = [f"gateway on {host}" for host in gateways]
        if row.nat:
            notes.append(counted(len(row.nat), "NAT rule"))
        if row.enabled is False:
            notes.append("disabled")
        wrong = _own_problems(row, faults)
        joints = [problem for port in held for problem in faults.get(port.uuid, ())]
        addresses = (
            *(text for port in held for text in port.networks),
            *(nats[ref].external_ip for ref in row.nat if ref in nats),
        )
        yield Element(
            row.uuid,
            "router",
            titles[row.uuid],
            tuple(notes),
            (),
            (*wrong, *joints),
            rules.of(row),
            (row.name, *addresses),
        )


def _own_problems(row: nb.LogicalSwitch | nb.LogicalRouter, faults: Faults) -> Iterator[Fault]:
    """The problems of a switch or router, and of the rows in its `OWNED` columns."""
    if not faults:
        return
    owned = (ref for column in OWNED for ref in getattr(row, column, ()))
    for ref in (row.uuid, *owned):
        yield from faults.get(ref, ())


def _networks(store: Store) -> dict[str, list[str]]:
    """The subnets of each switch, taken from its router ports, and its VLANs on physical networks."""
    networks = defaultdict[str, list[str]](list)
    ports = store.rows(nb.LogicalSwitchPort)
    for switch in store.rows(nb.LogicalSwitch).values():
        for port in (ports[ref] for ref in switch.ports if ref in ports and ports[ref].type in JOINTS):
            if port.type == "localnet" and port.tag:
                networks[switch.uuid].append(f"VLAN {port.tag}")
            peer_name = SwitchPortOptions.router_port(port.options) or port.name
            for peer in store.find(nb.LogicalRouterPort, "name", peer_name):
                known = networks[switch.uuid]
                known += [subnet for subnet in map(_network, peer.networks) if subnet not in known]
        subnet = switch.other_config.get("subnet", "")
        if subnet and subnet not in networks[switch.uuid]:
            networks[switch.uuid].append(subnet)
    return networks


def _network(text: str) -> str:
    try:
        return str(as_interface(text).network)
    except ValueError:
        return text
