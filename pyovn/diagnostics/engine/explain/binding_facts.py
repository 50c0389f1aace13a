"""The facts that `pyovn why` has about a port without a host, for `catalogue/binding.py`."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from pyovn.catalogue.binding import Facts, Group, Lagging, SharedAddress, Unnamed
from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import Guess
from pyovn.catalogue.hosts import Host
from pyovn.catalogue.ports import REQUESTED, Port
from pyovn.diagnostics.engine.explain.absent_hosts import is_stranded, lagging_hosts
from pyovn.diagnostics.engine.explain.guest_doubts import hosts_with_interface
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.model.database.fetch import present
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import ips_of
from pyovn.diagnostics.model.network.addresses import allowed_by, macs_in
from pyovn.diagnostics.model.network.hosts import all_hosts
from pyovn.diagnostics.model.network.words import nearest
from pyovn.packet.address import parse_mac
from pyovn.schemas import nb, sb, vswitch
from pyovn.schemas.nb_settings import SwitchPortOptions
from pyovn.schemas.vswitch_settings import InterfaceIds, InterfaceOptions


def as_port(port: LogicalPort, row: nb.LogicalSwitchPort) -> Port:
    """A port as the catalogue wants it."""
    return Port(
        port.name,
        row.options,
        row.uuid,
        title=port.friendly,
        holder=port.chassis,
        type=port.kind,
        parent=row.parent_name or "",
        has_tag=bool(row.tag),
    )


def is_plugged_here(question: Question, port: LogicalPort) -> bool:
    return any(InterfaceIds.iface_id(each.external_ids) == port.name for each in question.interfaces)


def address_of_others(question: Question, port: LogicalPort) -> SharedAddress | None:
    """The address of a port that the question, the user's file or `port_security` gives to other VMs."""
    neighbors = [other for other in question.network.ports(port.datapath, "") if other.chassis]
    for address in ips_of(port):
        if (":" in address) != question.ipv6:
            continue
        users = [other.name for other in neighbors if address in _further_addresses(question, other)]
        if users:
            return SharedAddress(address, sorted(users))
    return None


def _further_addresses(question: Question, port: LogicalPort) -> set[str]:
    """The addresses that a VM may use besides those of its port."""
    addresses = {str(each) for each in allowed_by(port.security) if not each.has_subnet}
    if guest := question.network.guests.get(port.name):
        addresses.update(each.partition("/")[0] for each in guest.addresses)
    for end in (question.start, question.goal):
        if end.port and end.port.name == port.name:
            addresses.update(end.addresses)
    return addresses - set(ips_of(port))


class QuestionFacts(Facts):
    """`first_fault` finds the first fault of any kind that a port has."""

    def __init__(self, question: Question, first_fault: Callable[[LogicalPort], Fault | None]) -> None:
        super().__init__(all_hosts(question.network))
        self._question = question
        self._network = question.network
        self._first_fault = first_fault

    def _logical(self, port: Port) -> LogicalPort:
        logical = self._network.port(port.name)
        assert logical is not None
        return logical

    def port(self, name: str) -> Port | None:
        row = self._network.northbound.named(nb.LogicalSwitchPort, name)
        logical = self._network.port(name)
        return as_port(logical, row) if logical and row else None

    def is_still_up(self, port: Port) -> bool:
        return is_stranded(self._network, self._logical(port))

    def additional_hosts(self, port: Port) -> Sequence[str]:
        row = self._network.southbound.one(sb.PortBinding, "logical_port", port.name)
        return row.additional_chassis if row else ()

    def requests(self, name: str) -> int:
        rows = self._network.northbound.where(nb.LogicalSwitchPort, columns="options")
        return sum(name in REQUESTED(row.options).split(",") for row in rows)

    def lagging_hosts(self) -> Sequence[Lagging]:
        return lagging_hosts(self._network)

    def hosts_with_interface(self, port: Port) -> Sequence[Host]:
        if self.local_interface(port) is None:
            return hosts_with_interface(self._network, self._logical(port))
        # This host is among those to which it has no tunnel.
        remote = {InterfaceOptions.remote_ip(each.options) for each in self._question.interfaces}
        return [host for host in self.hosts if host.ips.isdisjoint(remote)]

    def local_interface(self, port: Port) -> vswitch.Interface | None:
        for interface in self._question.interfaces:
            if InterfaceIds.iface_id(interface.external_ids) == port.name:
                return interface
        return None

    def unnamed_interface(self, port: Port) -> Unnamed | None:
        """The interface with the port's MAC address, or else the one with a similar name or `iface-id`."""
        macs = macs_in(self._logical(port).addresses)
        unused: list[Unnamed] = []
        for interface in self._question.interfaces:
            candidate = Unnamed(interface.name, InterfaceIds.iface_id(interface.external_ids))
            if parse_mac(InterfaceIds.attached_mac(interface.external_ids)) in macs:
                return candidate
            # An `iface-id` that names another port is no misspelling.
            if self._network.port(candidate.iface_id) is None:
                unused.append(candidate)

        closest = nearest(port.name, [each.iface_id for each in unused], 0.7)[:1]
        similar = [each for each in unused if each.device == port.name]
        similar += [each for each in unused if each.iface_id in closest]
        if not similar:
            return None
        guess = Guess(similar[0].device, "DEVICE", "its name or its iface-id is similar to the port's name")
        return similar[0]._replace(device=guess)

    def shared_address(self, port: Port) -> SharedAddress | None:
        return address_of_others(self._question, self._logical(port))

    def has_floating_ip(self, port: Port) -> bool:
        return bool(self._network.northbound.among(nb.NAT, "logical_ip", list(ips_of(self._logical(port)))))

    def chassis_group(self, port: Port) -> Group | None:
        northbound = self._network.northbound
        (row,) = northbound.where(nb.LogicalSwitchPort, "_uuid", port.uuid, columns="ha_chassis_group")
        for group in northbound.among(nb.HAChassisGroup, "_uuid", present(row.ha_chassis_group)):
            members = northbound.among(nb.HAChassis, "_uuid", group.ha_chassis)
            return Group(group.name, sorted(member.chassis_name for member in members))
        return None

    def similar_port(self, port: Port) -> str:
        names = {row.name for row in self._network.northbound.where(nb.LogicalSwitchPort, "type", "")}
        return next(iter(nearest(port.parent, names - {port.name}, 0.5)), "")

    def _parents(self, port: Port) -> list[LogicalPort]:
        names = SwitchPortOptions.virtual_parents(port.options).split(",")
        return list(filter(None, map(self._network.port, names)))

    def parents_security(self, port: Port) -> Mapping[str, tuple[str, ...]]:
        switch = self._logical(port).datapath
        return {parent.name: parent.security for parent in self._parents(port) if parent.datapath == switch}

    def parents_fault(self, port: Port) -> Fault | None:
        faults = [self._first_fault(parent) for parent in self._parents(port) if not parent.kind]
        return faults[0] if faults and all(faults) else None
