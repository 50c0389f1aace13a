"""Chooses and builds the network for a seed."""

from __future__ import annotations

import re
from ipaddress import ip_address
from random import Random

from msgspec.structs import replace

from pyovn.diagnostics.model.network import outside_model as model
from pyovn.diagnostics.model.outside.file import format_outside
from pyovn.packet.address import format_mac
from tests.diagnostics.benchmark import hosted
from tests.diagnostics.benchmark.site import OUTSIDE_FILE, Probe, Site
from tests.diagnostics.reach import clouds, zones
from tests.diagnostics.reach.cloud_options import add_options
from tests.diagnostics.reach.cloud_questions import OUTSIDE, CloudWires
from tests.diagnostics.reach.clouds import PROVIDER, PUBLIC, PUBLIC6

_BUILT_IN_FAULTS = re.compile(r"lsp-set-enabled m|enabled=false|\bchecked\b|--id=@check |02:00:00:00:de:ad|@bfd")
"""The commands by which a random cloud gets a fault on purpose."""
_DISTRIBUTED = re.compile(r"(lr-nat-add \S+ dnat_and_snat \S+ \S+) m\S+ \S+")
"""A distributed floating IP, which does not work behind a centralized router port."""
_ECMP_WITH_PORT = re.compile(r"(nexthops=\S+,.*) output_port=@out")
"""A policy with several next hops and an output port, which ovn-northd ignores."""


def build(seed: int) -> Site:
    """Of 16 seeds, 10 are random clouds with one availability zone, and 2 have several.

    The others are given networks.
    """
    round_, place = divmod(seed, 16)
    if place in (5, 13):
        return _zones(round_ * 2 + place // 8)
    if place in (3, 11):
        return hosted.campus(Random(seed))
    if place in (7, 15):
        return hosted.GIVEN[(round_ * 2 + place // 8) % len(hosted.GIVEN)](Random(seed))
    return _cloud(seed * 4 + (0, 1, 2, 3, 1, 3, 0)[seed % 7])


def _repair(cloud) -> None:
    """Remove the faults that a random cloud has from the start, so that every alarm of the tools on it is a
    false one.
    """
    has_bfd = any("@bfd" in command for command in cloud.commands)
    on_vlans = tuple(f"ls-lb-add s{switch} " for switch in cloud.tenant_vlans)
    on_vlans += tuple(f"add Logical_Switch s{switch} load_balancer_group" for switch in cloud.tenant_vlans)
    cloud.commands[:] = [
        command
        for command in cloud.commands
        if not (_BUILT_IN_FAULTS.search(command) or command.startswith(on_vlans) or (has_bfd and "@route" in command))
    ]
    cloud.commands[:] = [_ECMP_WITH_PORT.sub(r"\1", command) for command in cloud.commands]
    if any("reside-on-redirect-chassis=true" in command for command in cloud.commands):
        cloud.commands[:] = [_DISTRIBUTED.sub(r"\1", command) for command in cloud.commands]
    for host, settings in cloud.settings.items():
        if not any(setting.startswith("ovn-bridge-mappings") for setting in settings):
            settings.append(f"ovn-bridge-mappings={cloud.mapping(host, 'br-ex')}")


def _cloud(seed: int) -> Site:
    cloud = clouds.plan_cloud(seed)
    add_options(cloud)
    _repair(cloud)
    return _site(clouds.SYSTEMS[seed % len(clouds.SYSTEMS)].__name__, clouds.bring_up(cloud), cloud, [cloud])


def _zones(seed: int) -> Site:
    cloud, parts = zones.plan_zones(seed)
    for part in parts:
        _repair(part)
    return _site("zones", zones.bring_up(parts), cloud, parts)


class FreshWires(CloudWires):
    """The physical router resolves its neighbors for each packet, because a mistake can change their MAC addresses."""

    def __init__(self, lab, cloud) -> None:
        super().__init__(lab, cloud, is_described=True)
        self._neighbors = {
            address: mac * (not str(ip_address(address)).startswith(PUBLIC)) for address, mac in self._neighbors.items()
        }

    def exchange(self, sender, packet, receiver, hop=0):
        for switch, gateway in self.plan.ipv6_routes.items():
            subnet = int(ip_address(self.plan.both_addresses(switch, 0)[1])) >> 64
            if subnet in (packet.source >> 64, packet.target >> 64) and any(
                end and end.switch == PROVIDER for end in (sender, receiver)
            ):
                self._next_hops[subnet] = self._mac_of(OUTSIDE, int(ip_address(gateway)))
        return super().exchange(sender, packet, receiver, hop)

    def description(self):
        """The router's second address answers no ARP request, so only a static MAC binding leads to it.

        There are no other machines.
        """
        outside = super().description()
        (router,) = outside.router
        (segment,) = outside.segment
        interfaces = tuple(
            replace(each, mac=format_mac(OUTSIDE.mac)) for each in router.interfaces if each.address != f"{PUBLIC}2/24"
        )
        return replace(
            outside, router=(replace(router, interfaces=interfaces),), segment=(replace(segment, complete=True),)
        )


def _site(kind, lab, cloud, parts) -> Site:
    wires = FreshWires(lab, cloud)
    for machine in cloud.machines:
        if machine.name not in cloud.trunks:
            lab.must(
                machine.node,
                f"ovs-vsctl set Interface {machine.name} external_ids:attached-mac='\"{format_mac(machine.mac)}\"'",
            )
    outside = wires.description()
    all_guests = []
    for part in parts:
        own = {machine.name: machine for machine in part.machines}
        guests = tuple(_with_gateway(cloud, guest, own[guest.port]) for guest in outside.guest if guest.port in own)
        all_guests += guests
        foreign = {address for other in parts for address in _on_provider_network(other)} - _on_provider_network(part)
        machines = tuple(model.Machine(address, "physnet", cloud.vlan) for address in sorted(foreign))
        for host in part.hosts:
            lab.nodes[host].shell.files.write(
                OUTSIDE_FILE, format_outside(replace(outside, guest=guests, machine=machines))
            )
    centrals = {host: part.hosts[0] for part in parts for host in part.hosts}
    ports = {machine.name: machine.name for machine in cloud.machines}
    together = replace(outside, guest=tuple(all_guests)) if len(parts) > 1 else None
    return Site(kind, lab, wires, centrals, ports, list(_candidates(cloud)), cloud.announcing, together)


def _on_provider_network(zone) -> set[str]:
    """The addresses that a zone's routers and VMs have there. For the other zones, they are machines outside."""
    return set(re.findall(rf"(?:{re.escape(PUBLIC)}|{PUBLIC6})\d\d+\b", " ".join(zone.commands)))


def _with_gateway(cloud, guest, machine):
    """State the default routes that the simulated VM uses."""
    if machine.switch == PROVIDER:
        return guest
    gateways = cloud.both_addresses(machine.switch, 1)[: 1 + cloud.has_ipv6]
    return replace(
        guest, routes=tuple(model.Route(prefix, via) for prefix, via in zip(("0.0.0.0/0", "::/0"), gateways))
    )


def _candidates(cloud):
    commands = " ".join(cloud.commands)
    # SNAT with a port range changes the ICMP id, which the simulated VMs do not copy into their replies.
    kinds = ["tcp/80", "udp/53", *["icmp"] * ("external_port_range" not in commands)]
    for sender in (*cloud.machines, OUTSIDE):
        targets = [
            (None, address) for address in cloud.addresses if sender.switch != PROVIDER or address.startswith(PUBLIC)
        ]
        for receiver in (*cloud.machines, OUTSIDE):
            if receiver is not sender and (sender is not OUTSIDE or receiver.switch == PROVIDER):
                targets += [
                    (receiver, str(ip_address(each))) for each in (receiver.v4, receiver.v6)[: 1 + cloud.has_ipv6]
                ]
        yield from (Probe(sender, receiver, address, kind) for receiver, address in targets for kind in kinds)
