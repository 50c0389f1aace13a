"""Creates and removes the attachments of a host.

An attachment has three parts: a veth pair, a logical port, and a port on the bridge. Each is created in one step, and
its name is derived from the attachment. So DEL finds the remains of an interrupted ADD without a state file. The
logical port is deleted last, so no device keeps an address that could be assigned again.

Runtimes do not always call DEL or GC, so `reclaim` finds the ports of containers that no longer exist. It needs no
lock:
- The veth pair comes first, and the kernel deletes it with the container's namespace. So if a row is read, and its
  device is missing afterwards, then that row is stale, and does not belong to an ADD in progress.
- Rows are deleted by uuid, so a new attachment of the same name is safe.
- A daemon must confirm the loss: the logical port is not up, or ovs-vswitchd cannot open the interface. This protects
  running containers from a plugin that runs in the wrong namespace, or on a second machine with the same chassis name.
"""

from __future__ import annotations

from contextlib import contextmanager, suppress

from pyovn.cli.client import TimedOut
from pyovn.cli.containers import bridge, dns, errors, northbound
from pyovn.cli.containers.database import named
from pyovn.cli.containers.errors import CniError, ConditionUnmet
from pyovn.cli.containers.host import derived_mac, digest, is_device_name
from pyovn.cli.containers.request import AddParameters, Attachment
from pyovn.core.value import replace
from pyovn.packet.address_objects import as_address

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from pyovn.cli.containers.database import Database
    from pyovn.cli.containers.host import Host
    from pyovn.cli.containers.northbound import Lease, Switch

FAILURES = (CniError, OSError, TimedOut)
ATTEMPTS = 4
"""The maximum number of times that ADD tries to claim addresses. An attempt fails only if another container has
requested that particular address.
"""


def as_cni_error(error: Exception) -> CniError:
    """Convert one of `FAILURES` to an error with a CNI error code."""
    if isinstance(error, OSError):
        return CniError(errors.IO_FAILURE, error.strerror or str(error))
    return error if isinstance(error, CniError) else CniError(errors.TRY_AGAIN_LATER, "timed out")


def gateway_of(switch: str) -> Attachment:
    """The attachment that connects the host itself to a logical switch, for "hostGateway". All CNI networks on that
    logical switch share it, so its network name is empty and GC does not remove it.
    """
    name = f"gw-{switch}"
    return Attachment("", "host", name if is_device_name(name) else f"gw-{digest(switch)}")


class Wiring:
    """The attachments of one host in one northbound database."""

    def __init__(self, host: Host, central: Database, local: Database, timeout_s: int) -> None:
        self._host = host
        self._northbound = central
        self._local = local
        self._timeout_s = timeout_s
        self.chassis = bridge.read_chassis(local)

    def attach(self, attachment: Attachment, namespace: str, switch: Switch, wishes: AddParameters, mtu: int) -> Lease:
        """Create the veth pair, logical port and bridge port. Configure the interface in `namespace` (a path; empty for
        the host's).
        """
        name = attachment.interface
        inside = self._host.namespace(namespace)
        # Pass the Ethernet address at creation, because udev would replace a random one in the host's namespace.
        self._host.namespace().add_veth(attachment.device, name, namespace, mtu, wishes.mac)
        northbound.add_port(self._northbound, attachment, self.chassis.name, wishes)
        # Add the bridge port before waiting for the lease, so that ovs-vswitchd opens the device while ovn-northd
        # assigns addresses.
        bridge.add_port(self._local, attachment, self.chassis)
        lease = self._lease(attachment, switch, wishes)
        # The plugin sets addresses and routes itself, so stop router and neighbor solicitations, which would be flooded
        # to all containers.
        inside.silence(name)
        inside.set_up(name, lease.mac)
        for address in lease.addresses:
            inside.add_address(name, str(address))
        return lease

    def _lease(self, attachment: Attachment, switch: Switch, wishes: AddParameters) -> Lease:
        """Obtain addresses from ovn-northd and claim them. If another port has claimed one of them, retry with a new
        Ethernet address, and so with a new IPv6 address.
        """
        port = attachment.port(self.chassis.name)
        asked = wishes
        owner = digest(self.chassis.name, attachment.network, attachment.interface, wishes.name or port)
        for attempt in range(ATTEMPTS):
            if attempt:
                northbound.check_wishes(
                    self._northbound, northbound.find_switch(self._northbound, switch.name), wishes, port
                )
                northbound.delete_port(self._northbound, port)
                asked = replace(wishes, mac=wishes.mac or derived_mac(port, str(attempt)))
                northbound.add_port(self._northbound, attachment, self.chassis.name, replace(asked, addresses=()))
            uuid, lease = northbound.await_lease(self._northbound, port, switch, asked, self._timeout_s)
            records = dns.add({dns.PORT: port, dns.UUID: uuid[1], dns.OWNER: owner}, wishes, lease.addresses)
            with suppress(ConditionUnmet):
                northbound.secure_port(
                    self._northbound, uuid, switch, lease, records, forwards=attachment == gateway_of(switch.name)
                )
                return lease
        raise CniError(
            errors.IN_USE, f"another port of logical switch {switch.name} has one of the addresses {lease.text}"
        )

    def check_wishes(self, attachment: Attachment, switch: Switch, wishes: AddParameters) -> None:
        """Raise `CniError` if a requested address is invalid or in use. Just after a boot, the ports of former
        containers are still up and hold addresses, so wait for them to go down and delete them before giving up.
        """
        port = attachment.port(self.chassis.name)
        try:
            northbound.check_wishes(self._northbound, switch, wishes, port)
        except CniError as error:
            if error.code != errors.IN_USE:
                raise
            stale = self._lost(northbound.ports_of(self._northbound, self.chassis.name, northbound.IS_UP))
            with suppress(ConditionUnmet):
                northbound.await_release(self._northbound, stale.values(), self._timeout_s)
            self.reclaim(but=gateway_of(switch.name))
            northbound.check_wishes(self._northbound, switch, wishes, port)

    def attach_host(self, switch: Switch, mtu: int) -> dict[int, str]:
        """Attach the host itself to the logical switch, if necessary; returns its addresses by IP version. A re-created
        port keeps its earlier addresses.
        """
        if (addresses := self.host_addresses(switch)) and not self.unrouted_subnets(switch):
            return addresses
        with self._host.lock():
            if (addresses := self.host_addresses(switch)) and not self.unrouted_subnets(switch):
                return addresses
            gateway = gateway_of(switch.name)
            port = gateway.port(self.chassis.name)
            earlier = tuple(map(as_address, self._addresses(port, switch).values()))
            self.remove_earlier(gateway)
            with self.undoing(gateway):
                lease = self.attach(
                    gateway, "", switch, AddParameters(switch.name, derived_mac(port), earlier, mtu, None, {}, ""), mtu
                )
            return {address.version: str(address.ip) for address in lease.addresses}

    def host_addresses(self, switch: Switch) -> dict[int, str]:
        """The host's addresses on a logical switch by IP version; empty unless the host's attachment is complete."""
        gateway = gateway_of(switch.name)
        here = self._host.namespace()
        links = [here.link(gateway.device), here.link(gateway.interface)]
        if not all(link and link.is_up for link in links) or not self._local.rows(
            "Interface", "name", named(gateway.device)
        ):
            return {}
        addresses = self._addresses(gateway.port(self.chassis.name), switch)
        wanted = {f"{addresses.get(subnet.version)}/{subnet.prefixlen}" for subnet in switch.subnets}
        return addresses if wanted.issubset(here.addresses(gateway.interface)) else {}

    def unrouted_subnets(self, switch: Switch) -> list[str]:
        """The subnets of a logical switch to which the host's attachment has no route."""
        routed = {route.destination for route in self._host.namespace().routes(gateway_of(switch.name).interface)}
        return [subnet for subnet in map(str, switch.subnets) if subnet not in routed]

    def _addresses(self, port: str, switch: Switch) -> dict[int, str]:
        words = northbound.addresses_of(self._northbound, port)
        return {subnet.version: word for subnet in switch.subnets for word in words if northbound.is_in(word, subnet)}

    def remove_earlier(self, attachment: Attachment) -> None:
        """Remove the remains of an attachment that is about to be added again, once no other machine can be using its
        logical port.
        """
        if uuids := self._port_without_device(attachment):
            bridge.delete_port(self._local, attachment.device)
            try:
                northbound.await_release(self._northbound, uuids, self._timeout_s)
            except ConditionUnmet:
                causes = (
                    "ovn-controller or ovn-northd is not running, or another machine has the chassis name "
                    f"{self.chassis.name}"
                )
                message = (
                    f"logical port {attachment.port(self.chassis.name)} is still up: "
                    f"{self._registration_failure() or causes}"
                )
                raise CniError(errors.TRY_AGAIN_LATER, message) from None
        # A host that has changed its chassis name still has its devices, whose logical ports may now be those of
        # another machine.
        if uuids or self._host.namespace().link(attachment.device):
            self.check_registered()
        self.detach(attachment)

    def detach(self, attachment: Attachment) -> None:
        """Remove the veth pair, bridge port and logical port, where they exist. The logical port is kept if it may
        belong to another machine with the same chassis name.
        """
        bridge.delete_port(self._local, attachment.device)
        is_foreign = self._port_without_device(attachment) and self._registration_failure()
        self._host.namespace().delete(attachment.device)
        if not is_foreign:
            northbound.delete_port(self._northbound, attachment.port(self.chassis.name))

    def _port_without_device(self, attachment: Attachment) -> list[list[str]]:
        """The uuid of the attachment's logical port, if it exists although this host has no device for it."""
        if self._host.namespace().link(attachment.device):
            return []
        name = named(attachment.port(self.chassis.name))
        return [row["_uuid"] for row in self._northbound.rows(northbound.PORTS, "_uuid", name)]

    def check_registered(self) -> None:
        """Raise `CniError` with the reason if ovn-controller cannot register this host's chassis."""
        if reason := self._registration_failure():
            raise CniError(errors.TRY_AGAIN_LATER, reason)

    def await_flows(self, attachment: Attachment) -> None:
        """Wait until the flows of an attachment are installed."""
        try:
            bridge.await_flows(self._local, attachment.device, self._timeout_s)
        except CniError:
            self.check_registered()
            raise

    def _registration_failure(self) -> str:
        """The reason that ovn-controller gives for failing to register this host's chassis; empty if it gives none."""
        # Imported here, because it is slow and most commands do not need it.
        from pyovn.core.management import CHASSIS_STATUS, CHASSIS_UNREGISTERED

        return (self._host.ask("ovn-controller", CHASSIS_STATUS) or "").partition(CHASSIS_UNREGISTERED)[2]

    def try_to_detach(self, attachment: Attachment) -> list[CniError]:
        """Detach, with a new time limit. Returns the error in a list, or an empty list on success."""
        self._host.limit(self._timeout_s)
        try:
            self.detach(attachment)
        except FAILURES as error:
            return [as_cni_error(error)]
        return []

    @contextmanager
    def undoing(self, attachment: Attachment) -> Iterator[None]:
        """Remove an attachment as far as possible if the block fails."""
        try:
            yield
        except FAILURES:
            self.try_to_detach(attachment)
            raise

    def reclaim(self, but: Attachment | None = None, *, checks_names: bool = False) -> list[str]:
        """Delete the ports of containers that no longer exist, in all networks; returns the names of the logical ports.

        Finding DNS rows without a port reads all ports, so it is done only with `checks_names`, or after ports were
        deleted.
        """
        down = northbound.ports_of(self._northbound, self.chassis.name, northbound.IS_DOWN)
        ports = self._lost({attachment: uuid for attachment, uuid in down.items() if attachment != but})
        bridge.delete_interfaces(self._local, self._lost(bridge.without_device(self._local)).values())
        if ports and self._registration_failure():
            return []
        northbound.delete_ports(self._northbound, ports.values())
        if ports or checks_names:
            dns.delete_orphans(self._northbound)
        return sorted(attachment.port(self.chassis.name) for attachment in ports)

    def _lost(self, rows: Mapping[Attachment, list[str]]) -> dict[Attachment, list[str]]:
        """The attachments whose device is missing."""
        return {
            attachment: uuid for attachment, uuid in rows.items() if not self._host.namespace().link(attachment.device)
        }
