"""Load balancers with their health checks, and port forwards, which are load balancers with one backend."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from pyovn.core.mistake import Mistake
from pyovn.packet.address_list import join_port, split_port
from pyovn.topology.addressing import Address, parse_address
from pyovn.topology.file import BalancerPart, each_of
from pyovn.topology.formats import at
from pyovn.topology.groups import PROTOCOLS
from pyovn.topology.layout import Key, Layout, Router, Switch, Vm, parse_endpoint, parse_port
from pyovn.topology.names import check_name, is_name, unknown
from pyovn.topology.steps import Step, add_row, settings


class Backend(NamedTuple):
    addresses: list[Address]
    port: int
    """0 for the port of the virtual address."""
    vm: Vm | None


@dataclass
class Balancer:
    name: str
    key: Key
    protocol: str
    vips: dict[str, str] = field(default_factory=dict)
    mappings: dict[str, str] = field(default_factory=dict)
    """The column `ip_port_mappings`, if it has health checks."""
    places: list[Router | Switch] = field(default_factory=list)


def balancer_steps(layout: Layout) -> Iterator[Step]:
    balancers = [_balancer(layout, name, part) for name, part in layout.topology.balancers.items()]
    balancers += [balancer for router in layout.routers.values() for balancer in _forwards(layout, router)]
    _check_distinct(layout, balancers)
    for balancer in balancers:
        columns = settings(name=balancer.name, vips=balancer.vips, ip_port_mappings=balancer.mappings)
        if balancer.protocol:
            columns += settings(protocol=balancer.protocol)
        yield Step(balancer.key, ("create", "Load_Balancer", *columns))
        if balancer.mappings:
            for vip in balancer.vips:
                holder = ("Load_Balancer", balancer.name, "health_check")
                yield Step((*balancer.key, "check"), add_row(holder, "Load_Balancer_Health_Check", vip=vip))
        for place in balancer.places:
            command = "lr-lb-add" if isinstance(place, Router) else "ls-lb-add"
            yield Step(balancer.key, (command, place.name, balancer.name))


def _check_distinct(layout: Layout, balancers: list[Balancer]) -> None:
    users: dict[object, Balancer] = {}
    for balancer in balancers:
        with at(layout.topology.lines, *balancer.key):
            if users.setdefault(balancer.name, balancer) is not balancer:
                raise Mistake(f"the port forwards need the name {balancer.name}; rename that load balancer")
            for place in balancer.places:
                for vip in balancer.vips:
                    other = users.setdefault((place, vip, balancer.protocol), balancer)
                    if other is not balancer:
                        raise Mistake(f"{vip} is needed by both {other.name} and {balancer.name}; change one of them")


def _balancer(layout: Layout, name: str, part: BalancerPart) -> Balancer:
    lines = layout.topology.lines
    key = ("balancer", name)
    with at(lines, *key):
        check_name(name)
    with at(lines, *key, "address"):
        vips = [parse_endpoint(text) for text in each_of(part.address)]
        if not vips:
            raise Mistake(f'load balancer {name} has no address; add address = "IP:PORT"')
    with at(lines, *key, "protocol"):
        if part.protocol not in ("", *PROTOCOLS):
            raise unknown("protocol", part.protocol, PROTOCOLS)
        if part.protocol and not all(port for _, port in vips):
            raise Mistake("an address without a port takes all protocols; add a port, or leave the protocol out")
    has_port = any(port for _, port in vips)
    balancer = Balancer(name, key, part.protocol or ("tcp" if has_port else ""))
    with at(lines, *key, "backends"):
        backends = [backend for text in each_of(part.backends) for backend in _backends(layout, text)]
        for address, port in vips:
            balancer.vips[join_port(str(address), port)] = _targets(backends, address, port)
    if part.check:
        with at(lines, *key, "check"):
            if balancer.protocol == "sctp" or not all(port for _, port in vips):
                raise Mistake("OVN checks only TCP and UDP ports; give each address a port")
            balancer.mappings = _mappings(layout, backends, {address.version for address, _ in vips})
    with at(lines, *key, "attach"):
        if isinstance(part.attach, list):
            balancer.places = [place for each in dict.fromkeys(part.attach) for place in _places_named(layout, each)]
        else:
            balancer.places = _places_near(layout, backends)
            _check_reachable(layout, balancer, [address for address, _ in vips])
    return balancer


def _backends(layout: Layout, text: str) -> list[Backend]:
    """The backends for a VM, a group or an address, each with an optional port."""
    name, port_text = split_port(text)
    port = parse_port(port_text) if port_text else 0
    groups = layout.topology.groups
    if name in groups and name in layout.vms:
        raise Mistake(f"{name} is the name of a group and of a VM; rename one of them")
    if name in groups:
        vms = [layout.find_vm(each) for each in groups[name].vms]
    elif name in layout.vms:
        vms = [layout.vms[name]]
    elif is_name(name):
        raise unknown("VM or group", name, [*groups, *layout.vms], "names")
    else:
        address = parse_address(name)
        owners = [switch.owners.get(address, "") for switch in layout.switches.values()]
        vms = [layout.vms[owner] for owner in owners if owner in layout.vms]
        return [Backend([address], port, vms[0] if len(vms) == 1 else None)]
    return [Backend(vm.addresses, port, vm) for vm in vms]


def _address_of(backend: Backend, version: int) -> Address | None:
    return next((address for address in backend.addresses if address.version == version), None)


def _targets(backends: list[Backend], vip: Address, port: int) -> str:
    targets = []
    for backend in backends:
        if backend.port and not port:
            raise Mistake(f"a backend has a port, so the address needs one too, as in {join_port(str(vip), 80)}")
        if address := _address_of(backend, vip.version):
            targets.append(join_port(str(address), backend.port or port))
    if not targets:
        raise Mistake(f"{vip} has no backend with an IPv{vip.version} address; add one")
    return ",".join(dict.fromkeys(targets))


def _mappings(layout: Layout, backends: list[Backend], versions: set[int]) -> dict[str, str]:
    mappings = {}
    for backend in backends:
        if backend.vm is None:
            raise Mistake(f"only VMs can be checked; write the name of a VM in place of {backend.addresses[0]}")
        switch = backend.vm.switch
        for address in filter(None, (_address_of(backend, version) for version in sorted(versions))):
            source = layout.check_source(switch, switch.subnet_of(address))
            mappings[_bracketed(address)] = f"{backend.vm.name}:{_bracketed(source)}"
    return mappings


def _bracketed(address: Address) -> str:
    return f"[{address}]" if address.version == 6 else str(address)


def _places_named(layout: Layout, name: str) -> list[Router | Switch]:
    places: list[Router | Switch | None] = [layout.routers.get(name), layout.switches.get(name)]
    if not any(places):
        raise unknown("switch or router", name, [*layout.switches, *layout.routers], "names")
    return [place for place in places if place is not None]


def _places_near(layout: Layout, backends: list[Backend]) -> list[Router | Switch]:
    """The backends' switches, their routers that lead outside, and the other switches of their routers."""
    switches = []
    for backend in backends:
        if backend.vm is not None:
            switches.append(backend.vm.switch)
            continue
        holding = [switch for switch in layout.switches.values() if switch.holds(backend.addresses[0])]
        if len(holding) > 1:
            raise Mistake(f'{backend.addresses[0]} fits several switches; add attach = ["SWITCH", "ROUTER"]')
        switches += holding
    routers = dict.fromkeys(router for switch in dict.fromkeys(switches) for router in layout.routers_of(switch))
    switches += [port.switch for router in routers for port in router.inner_ports]
    return [*dict.fromkeys(switches), *(router for router in routers if router.outside)]


def _check_reachable(layout: Layout, balancer: Balancer, vips: list[Address]) -> None:
    if not balancer.places:
        raise Mistake('no backend is on a switch of this file; add attach = ["SWITCH", "ROUTER"]')
    for place in balancer.places:
        if not isinstance(place, Switch) or any(router.outside for router in layout.routers_of(place)):
            continue
        for vip in filter(place.holds, vips):
            raise Mistake(f"nobody would answer ARP or ND for {vip}; choose an address outside {place.subnet_of(vip)}")


def _forwards(layout: Layout, router: Router) -> list[Balancer]:
    """One load balancer for each protocol of a router's port forwards."""
    key = ("router", router.name, "forward")
    balancers: dict[str, Balancer] = {}
    for traffic, target in router.part.forward.items():
        with at(layout.topology.lines, *key, traffic):
            protocol, slash, port_text = traffic.lower().partition("/")
            if protocol not in PROTOCOLS or not slash:
                raise Mistake(f'"{traffic}" is not a port such as "tcp/2222"')
            port = parse_port(port_text)
            if router.outside is None:
                raise Mistake(f"router {router.name} has no address from which it could forward; add the key outside")
            backends = _backends(layout, target)
            for vm in filter(None, (backend.vm for backend in backends)):
                if not router.part.routes and not any(each.switch is vm.switch for each in router.ports):
                    raise Mistake(f"router {router.name} cannot reach {vm.name}; add {vm.switch.name} to its switches")
            reached = {address.version for backend in backends for address in backend.addresses}
            vips = [each for each in router.outside.addresses if each.version in reached] or router.outside.addresses
            balancer = balancers.setdefault(protocol, Balancer(f"{router.name}-forward-{protocol}", key, protocol))
            balancer.vips |= {join_port(str(vip), port): _targets(backends, vip, port) for vip in vips}
            balancer.places = [router, *(each.switch for each in router.inner_ports)]
    return list(balancers.values())
