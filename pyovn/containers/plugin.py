"""The commands of the CNI plugin (CNI specification 1.1, section 2).

An attachment has three parts: a logical port, a veth pair, and a port on the bridge. Each is made in one step, and its name follows
from the attachment. So DEL finds whatever an interrupted ADD has left, without any file. The logical port comes first and goes last:
no device has an address that is free, and GC finds everything by the logical ports.
"""

from __future__ import annotations

from ipaddress import ip_interface

from pyovn.cli.client import Target, TimedOut
from pyovn.containers import bridge, errors, northbound
from pyovn.containers.database import Database, having, named
from pyovn.containers.errors import CniError
from pyovn.containers.host import Route
from pyovn.containers.request import FIELDS, VERSIONS, Attachment, Request, Wishes
from pyovn.containers.result import result_of, routes_for, tunnel_mtu
from pyovn.core.json_values import text_of
from pyovn.core.paths import default_ovs_db

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from pyovn.cli.client import Writer
    from pyovn.containers.database import Json
    from pyovn.containers.host import Host, Namespace

USAGE = f"""\
ovn-cni: the CNI plugin that attaches containers to logical switches (CNI {", ".join(VERSIONS)})

A container runtime runs it for a network with a file such as /etc/cni/net.d/net0.conflist:
  {{"cniVersion": "1.0.0", "name": "net0", "plugins": [{{"type": "ovn-cni"}}]}}

The logical switch needs other_config:subnet or other_config:ipv6_prefix. Further fields beside "type":
""" + "".join(f"  {key:<12}{text}\n" for key, text in FIELDS.items())

SPARE_S = 5
"""The time for all that is not one of ADD's two waits."""
FAILURES = (CniError, OSError, TimedOut)


class Plugin:
    """Carries out one request."""

    def __init__(self, request: Request, host: Host, env: Mapping[str, str]) -> None:
        self._request = request
        self._host = host
        remotes, tls = request.northbound
        self._northbound = Database(host.connect, Target(remotes, "OVN_Northbound", tls=tls))
        self._local = Database(host.connect, Target(default_ovs_db(env), "Open_vSwitch"))

    def close(self) -> None:
        """End the sessions with the databases."""
        self._northbound.close()
        self._local.close()

    def _container(self) -> Namespace:
        try:
            return self._host.namespace(self._request.namespace)
        except OSError as error:
            raise CniError(errors.INVALID_ENVIRONMENT, f"CNI_NETNS is invalid: {self._request.namespace}: {error.strerror}") from None

    def add(self) -> Json:
        """Attach a container; returns when its packets pass. If that fails, what was made is removed as far as possible."""
        attachment, wishes, container = self._request.attachment, self._request.wishes, self._container()
        if container.link(attachment.interface):
            raise CniError(errors.IN_USE, f"the container has an interface {attachment.interface} already")
        chassis = bridge.read_chassis(self._local)
        bridge.check_joined(chassis)
        # A container can come again after a crash of the host, without a DEL.
        self._detach(attachment, chassis)
        switch = northbound.find_switch(self._northbound, wishes.switch)
        northbound.check_wishes(self._northbound, switch, wishes)
        try:
            return self._attach(attachment, wishes, container, chassis, switch)
        except FAILURES:
            self._try_to_detach(attachment, chassis)
            raise

    def _attach(
        self, attachment: Attachment, wishes: Wishes, container: Namespace, chassis: bridge.Chassis, switch: northbound.Switch
    ) -> Json:
        request, here, name, port = self._request, self._host.namespace(), attachment.interface, attachment.port(chassis.name)
        mtu, routes = wishes.mtu or tunnel_mtu(here, chassis, switch), routes_for(switch, wishes.routes)
        northbound.add_port(self._northbound, attachment, chassis.name, wishes)
        # The switch opens the device while the compiler assigns addresses.
        here.add_veth(attachment.device, name, request.namespace, mtu)
        bridge.add_port(self._local, attachment, chassis)
        lease = northbound.await_lease(self._northbound, port, switch, wishes, request.timeout_s)
        northbound.secure_port(self._northbound, port, lease)
        # It gets its addresses and routes here, and what it solicits would be flooded to all other containers.
        container.silence(name)
        container.set_up(name, lease.mac)
        for address in lease.addresses:
            container.add_address(name, str(address))
        routes = [route for route in routes if _add_route(container, name, route)]
        bridge.await_flows(self._local, attachment.device, request.timeout_s)
        peer = here.link(attachment.device)
        if peer is None:
            raise CniError(errors.IO_FAILURE, f"the container's {name} is gone")
        outer = {"name": attachment.device, "mac": peer.mac, "mtu": mtu}
        inner = {"name": name, "mac": lease.mac, "mtu": mtu, "sandbox": request.namespace}
        return result_of(request, [outer, inner], switch, lease, routes)

    def delete(self) -> None:
        """Remove what there is of an attachment. The namespace is not needed: a veth pair goes with either end."""
        attachment = self._request.attachment
        self._detach(attachment, bridge.read_chassis(self._local))

    def _detach(self, attachment: Attachment, chassis: bridge.Chassis) -> None:
        bridge.delete_port(self._local, attachment.device)
        self._host.namespace().delete(attachment.device)
        northbound.delete_port(self._northbound, attachment.port(chassis.name))

    def _try_to_detach(self, attachment: Attachment, chassis: bridge.Chassis) -> list[CniError]:
        """Returns the failure, if there is one. It has a time limit of its own."""
        self._host.limit(self._request.timeout_s)
        try:
            self._detach(attachment, chassis)
        except FAILURES as error:
            return [_as_cni_error(error)]
        return []

    def collect(self) -> None:
        """GC: remove this host's attachments to the network but for the valid ones. One that fails does not keep the others."""
        valid, network, chassis = self._request.valid_attachments, self._request.network, bridge.read_chassis(self._local)
        present = bridge.attachments(self._local, network) | northbound.attachments(self._northbound, network, chassis.name)
        if failures := [failure for attachment in present - valid for failure in self._try_to_detach(attachment, chassis)]:
            raise CniError(failures[0].code, f"{len(failures)} stale attachments remain: {failures[0]}")

    def check(self) -> None:
        """Compare an attachment with the result of its ADD."""
        if differences := "; ".join(self._differences(self._request.attachment, self._request.previous, self._container())):
            raise CniError(errors.NOT_AS_ADDED, differences)

    def _differences(self, attachment: Attachment, result: Json, container: Namespace) -> Iterator[str]:
        name, device = attachment.interface, attachment.device
        at = next((at for at, each in enumerate(result["interfaces"]) if each.get("name") == name and each.get("sandbox")), None)
        if at is None:
            raise CniError(errors.INVALID_CONFIG, f'"prevResult" has no interface {name} in a sandbox')
        link, peer = container.link(name), self._host.namespace().link(device)
        if not (link and peer and link.is_up and peer.is_up):
            yield f"{name} or its peer {device} is {'down' if link and peer else 'missing'}"
            return
        addresses = [str(each.get("address")) for each in result["ips"] if each.get("interface") == at]
        present = container.addresses(name)
        yield from (f"{name} lacks the address {address}" for address in addresses if address not in present)
        subnets = [ip_interface(address).network for address in addresses if address in present]
        # Other plugins' routes are in the result, too.
        routes = {Route(str(each.get("dst")), str(each.get("gw"))) for each in result["routes"] if "table" not in each}
        for route in routes.difference(container.routes(name)):
            if any(northbound.is_in(route.gateway, subnet) for subnet in subnets):
                yield f"{name} lacks the route to {route.destination}"
        port = attachment.port(bridge.read_chassis(self._local).name)
        if lacking := {link.mac, *(address.partition("/")[0] for address in addresses)} - northbound.addresses_of(self._northbound, port):
            yield f"there is no logical port {port} with {' '.join(sorted(lacking))}"
        if not self._local.rows("Interface", "name", named(device), having({"iface-id": port, **bridge.INSTALLED})):
            yield f"the switch has no flows for {device}"

    def status(self) -> None:
        """Whether ADD can succeed, as far as this host can tell: it does not see the compiler."""
        wishes = self._request.wishes
        if self._host.ask("ovs-vswitchd", "version") is None:
            raise CniError(errors.LIMITED_CONNECTIVITY, "ovs-vswitchd does not run")
        if (state := self._host.ask("ovn-controller", "connection-status")) != "connected":
            raise CniError(errors.NOT_AVAILABLE, f"ovn-controller {'has no southbound database' if state else 'does not run'}")
        try:
            bridge.check_joined(bridge.read_chassis(self._local))
            switch = northbound.find_switch(self._northbound, wishes.switch)
            is_full = northbound.is_full(self._northbound, switch)
        except CniError as error:
            raise CniError(errors.NOT_AVAILABLE, str(error)) from None
        if is_full:
            raise CniError(errors.NOT_AVAILABLE, f"no address of {switch.subnets[0]} is free on logical switch {switch.name}")


COMMANDS: dict[str, tuple[Callable[[Plugin], Json | None], str]] = {
    "ADD": (Plugin.add, "0.4.0"), "DEL": (Plugin.delete, "0.4.0"), "CHECK": (Plugin.check, "0.4.0"),
    "GC": (Plugin.collect, "1.1.0"), "STATUS": (Plugin.status, "1.1.0"),
}  # fmt: skip
"""Each with the first version that has it."""


def _add_route(container: Namespace, name: str, route: Route) -> bool:
    """Whether the route was added: a container in several networks keeps the default route of the first."""
    try:
        container.add_route(name, route)
    except FileExistsError:
        return False
    return True


def _as_cni_error(error: Exception) -> CniError:
    if isinstance(error, OSError):
        return CniError(errors.IO_FAILURE, error.strerror or str(error))
    return error if isinstance(error, CniError) else CniError(errors.TRY_AGAIN_LATER, "timed out")


def run(env: Mapping[str, str], text: str, host: Host, out: Writer) -> int:
    """Answer a runtime that has sent this configuration; returns the exit status."""
    command, version, status = env.get("CNI_COMMAND", ""), VERSIONS[-1], 0
    try:
        # Runtimes for versions before 1.0.0 may send nothing with VERSION.
        request = Request(env, text if text.strip() or command != "VERSION" else "{}")
        version = request.version or version
        answer = {"cniVersion": version, "supportedVersions": VERSIONS} if command == "VERSION" else _carry_out(command, request, host, env)
    except FAILURES as error:
        failure = _as_cni_error(error)
        answer, status = {"cniVersion": version, "code": failure.code, "msg": str(failure)}, 1
    out.write(f"{text_of(answer)}\n" if answer else "")
    return status


def _carry_out(command: str, request: Request, host: Host, env: Mapping[str, str]) -> Json | None:
    if command not in COMMANDS:
        raise CniError(errors.INVALID_ENVIRONMENT, f"CNI_COMMAND is invalid: {command!r}; there are {', '.join(COMMANDS)} and VERSION")
    carry_out, since = COMMANDS[command]
    versions = VERSIONS[VERSIONS.index(since) :]
    if request.version not in versions:
        raise CniError(errors.INCOMPATIBLE_VERSION, f'{command} needs a "cniVersion" of {", ".join(versions)}, not {request.version!r}')
    host.limit(2 * request.timeout_s + SPARE_S)
    plugin = Plugin(request, host, env)
    try:
        return carry_out(plugin)
    finally:
        plugin.close()
