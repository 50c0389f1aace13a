"""The commands of the CNI plugin (CNI specification 1.1, section 2)."""

from __future__ import annotations

from pyovn.cli.client import Target
from pyovn.cli.containers import bridge, errors, northbound
from pyovn.cli.containers.database import Database, having, named
from pyovn.cli.containers.errors import CniError
from pyovn.cli.containers.host import Route
from pyovn.cli.containers.request import FIELDS, VERSIONS, Attachment, Request, decode
from pyovn.cli.containers.result import default_routes, mtu_for, result_of, routes_for
from pyovn.cli.containers.wiring import FAILURES, Wiring, as_cni_error, gateway_of
from pyovn.core.json_values import text_of
from pyovn.core.paths import default_ovs_db
from pyovn.packet.address_objects import as_interface

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from pyovn.cli.client import Writer
    from pyovn.cli.containers.database import Json
    from pyovn.cli.containers.host import Host, Namespace

CONFIGURATIONS = "/etc/cni/net.d"
USAGE = f"""\
ovn-cni: the CNI plugin that attaches containers to logical switches (CNI {", ".join(VERSIONS)})

A container runtime runs it for a network with a file such as /etc/cni/net.d/net0.conflist:
  {{"cniVersion": "1.0.0", "name": "net0", "plugins": [{{"type": "ovn-cni"}}]}}

The logical switch needs other_config:subnet or other_config:ipv6_prefix. Further fields beside "type":
{"".join(f"  {key:<13}{text}{chr(10)}" for key, text in FIELDS.items())}
usage: ovn-cni reclaim [FILE...]
  Delete the ports of this host's containers that no longer exist, and print their names. Each ADD does that too.
  FILE is a network's configuration, or a directory of them (default: {CONFIGURATIONS}).
"""

NO_ANSWER = "does not run, or hangs"
SPARE_S = 5
"""The seconds allowed for ADD in addition to its waits for ovn-northd and ovn-controller."""


class Plugin:
    """Carries out one CNI request against the northbound database and the host's own database."""

    def __init__(self, request: Request, host: Host, env: Mapping[str, str]) -> None:
        self._request = request
        self._host = host
        remotes, tls = request.northbound
        self._northbound = Database(host.connect, Target(remotes, "OVN_Northbound", tls=tls))
        self._local = Database(host.connect, Target(default_ovs_db(env), "Open_vSwitch"))

    def close(self) -> None:
        self._northbound.close()
        self._local.close()

    def _container(self) -> Namespace:
        try:
            return self._host.namespace(self._request.namespace)
        except OSError as error:
            raise CniError(
                errors.INVALID_ENVIRONMENT, f"CNI_NETNS is invalid: {self._request.namespace}: {error.strerror}"
            ) from None

    def _wiring(self) -> Wiring:
        return Wiring(self._host, self._northbound, self._local, self._request.timeout_s)

    def _restart_clock(self) -> None:
        self._host.limit(2 * self._request.timeout_s + SPARE_S)

    def add(self) -> Json:
        """Attach a container, and return once its flows are installed.

        On failure, the attachment is removed as far as possible.
        """
        request = self._request
        attachment = request.attachment
        wishes = request.wishes
        _ = request.previous  # Refuse an invalid "prevResult" before anything is changed.
        container = self._container()
        if container.link(attachment.interface):
            raise CniError(errors.IN_USE, f"the container has an interface {attachment.interface} already")
        wiring = self._wiring()
        here = self._host.namespace()
        bridge.check_joined(wiring.chassis)

        # After a host crash, the runtime can add a container again without a DEL, so remove the remains of its earlier
        # attachment.
        wiring.remove_earlier(attachment)
        wiring.reclaim(but=gateway_of(wishes.switch) if wishes.host_gateway else None)

        switch = northbound.find_switch(self._northbound, wishes.switch)
        mtu = mtu_for(here, wiring.chassis, switch, wishes.mtu)
        routes = routes_for(switch, wishes.routes)
        wiring.check_wishes(attachment, switch, wishes)

        self._restart_clock()
        gateways = wiring.attach_host(switch, mtu) if wishes.host_gateway else switch.gateways
        if wishes.host_gateway or wishes.routes is None:
            routes += default_routes(gateways)

        self._restart_clock()
        with wiring.undoing(attachment):
            lease = wiring.attach(attachment, request.namespace, switch, wishes, mtu)
            routes = [route for route in routes if _add_route(container, attachment.interface, route)]
            wiring.await_flows(attachment)
            peer = here.link(attachment.device)
            if peer is None:
                raise CniError(errors.IO_FAILURE, f"the container's {attachment.interface} is gone")

        outer = {"name": attachment.device, "mac": peer.mac, "mtu": mtu}
        inner = {"name": attachment.interface, "mac": lease.mac, "mtu": mtu, "sandbox": request.namespace}
        return result_of(request, [outer, inner], gateways, lease, routes)

    def delete(self) -> None:
        """Remove the existing parts of an attachment.

        The namespace is not needed, because deleting either end deletes a veth pair.
        """
        attachment = self._request.attachment
        self._wiring().detach(attachment)

    def collect(self) -> None:
        """The GC command: remove this host's attachments to the network, except those that the runtime lists as valid.

        If one removal fails, the others are still tried. Without a list, only the attachments of containers that no
        longer exist are removed.
        """
        valid = self._request.valid_attachments
        network = self._request.network
        wiring = self._wiring()
        if valid is None:
            wiring.reclaim()
            return
        present = bridge.attachments(self._local, network)
        failures = []
        try:
            present |= northbound.attachments(self._northbound, network, wiring.chassis.name)
        except CniError as error:
            failures.append(error)
        for attachment in present - valid:
            failures += wiring.try_to_detach(attachment)
        if failures:
            raise CniError(failures[0].code, f"stale attachments may remain: {failures[0]}")

    def reclaim(self) -> list[str]:
        """Delete the ports of this host's containers that no longer exist; returns the names of the logical ports."""
        self._restart_clock()
        return self._wiring().reclaim(checks_names=True)

    def check(self) -> None:
        """The CHECK command: compare an attachment with the result of its ADD, and look for faults of the network."""
        request = self._request
        differences = list(self._differences(request.attachment, request.previous, self._container()))
        if differences:
            raise CniError(errors.NOT_AS_ADDED, "; ".join(differences))

    def _differences(self, attachment: Attachment, result: Json, container: Namespace) -> Iterator[str]:
        """Describe how an attachment differs from the `result` of its ADD."""
        name = attachment.interface
        device = attachment.device
        index = _interface_index(result, name)
        link = container.link(name)
        peer = self._host.namespace().link(device)
        if not link or not peer:
            yield f"{name} or its peer {device} is missing"
            return
        if not link.is_up or not peer.is_up:
            yield f"{name} or its peer {device} is down"
            return

        inner = result["interfaces"][index]
        outer: Json = next((entry for entry in result["interfaces"] if entry.get("name") == device), {})
        for end, mtu, entry in ((name, link.mtu, inner), (device, peer.mtu, outer)):
            # Results before version 1.1.0 have no MTU.
            if entry.get("mtu") and entry["mtu"] != mtu:
                yield f"{end} has the MTU {mtu} instead of {entry['mtu']}"

        ip_entries = [entry for entry in result["ips"] if entry.get("interface") == index]
        addresses = [str(entry.get("address")) for entry in ip_entries]
        present = container.addresses(name)
        for address in addresses:
            if address not in present:
                yield f"{name} lacks the address {address}"

        # The result also lists other plugins' routes, so check only routes whose gateway is in a subnet of this
        # interface.
        subnets = [as_interface(address).network for address in addresses if address in present]
        main_table = [entry for entry in result["routes"] if "table" not in entry]
        routes = {Route(str(entry.get("dst")), str(entry.get("gw"))) for entry in main_table}
        for route in routes.difference(container.routes(name)):
            if any(northbound.is_in(route.gateway, subnet) for subnet in subnets):
                yield f"{name} lacks the route to {route.destination}"

        ips = {address.partition("/")[0] for address in addresses}
        gateways = {str(entry["gateway"]) for entry in ip_entries if entry.get("gateway")}
        yield from self._outages(attachment, link.mac, ips, gateways)

    def _outages(self, attachment: Attachment, mac: str, addresses: set[str], gateways: set[str]) -> Iterator[str]:
        """Describe the faults outside the container."""
        # `ovn-installed` stays set when a daemon dies, so query the daemons directly.
        for daemon in ("ovs-vswitchd", "ovn-controller"):
            if self._host.ask(daemon, "version") is None:
                yield f"{daemon} {NO_ANSWER}"

        wiring = self._wiring()
        port = attachment.port(wiring.chassis.name)
        device = attachment.device
        if lacking := {mac, *addresses} - northbound.addresses_of(self._northbound, port):
            yield f"there is no logical port {port} with {' '.join(sorted(lacking))}"
            return
        if northbound.addresses_of(self._northbound, port, ["enabled", "==", False]):
            yield f"logical port {port} is disabled"
        if blocked := northbound.blocked_addresses(self._northbound, port, mac, addresses):
            yield f"the port security of logical port {port} does not allow {' '.join(blocked)}"
        if not self._local.rows("Interface", "name", named(device), having({"iface-id": port, **bridge.INSTALLED})):
            yield f"ovn-controller has not installed the flows for {device}"

        switch = northbound.switch_of(self._northbound, port)
        own = wiring.host_addresses(switch).values()
        for gateway in sorted(gateways.difference(switch.routers, own)):
            yield f"the gateway {gateway} is no longer on logical switch {switch.name}"
        for gateway in sorted(gateways & northbound.disabled_gateways(self._northbound, switch)):
            yield f"the gateway {gateway} is disabled"
        if gateways.intersection(own):
            for subnet in wiring.unrouted_subnets(switch):
                yield f"the host lacks the route to {subnet} on {gateway_of(switch.name).interface}"

    def status(self) -> None:
        """Check whether ADD can succeed."""
        wishes = self._request.wishes
        if self._host.ask("ovs-vswitchd", "version") is None:
            raise CniError(errors.LIMITED_CONNECTIVITY, f"ovs-vswitchd {NO_ANSWER}")
        if (state := self._host.ask("ovn-controller", "connection-status")) != "connected":
            fault = "has no southbound database" if state else NO_ANSWER
            raise CniError(errors.NOT_AVAILABLE, f"ovn-controller {fault}")

        try:
            wiring = self._wiring()
            bridge.check_joined(wiring.chassis)
            wiring.check_registered()
            switch = northbound.find_switch(self._northbound, wishes.switch)
            mtu_for(self._host.namespace(), wiring.chassis, switch, wishes.mtu)
            routes_for(switch, wishes.routes)
            northbound.await_northd(self._northbound, self._request.timeout_s)
            is_full = northbound.is_full(self._northbound, switch)
        except CniError as error:
            raise CniError(errors.NOT_AVAILABLE, str(error)) from None
        if is_full:
            raise CniError(
                errors.NOT_AVAILABLE, f"no address of {switch.subnets[0]} is free on logical switch {switch.name}"
            )


COMMANDS: dict[str, tuple[Callable[[Plugin], Json | None], str]] = {
    "ADD": (Plugin.add, "0.3.0"),
    "DEL": (Plugin.delete, "0.3.0"),
    "CHECK": (Plugin.check, "0.4.0"),
    "GC": (Plugin.collect, "1.1.0"),
    "STATUS": (Plugin.status, "1.1.0"),
}
"""For each CNI command, its method and the first version of the specification that has it."""


def _add_route(container: Namespace, name: str, route: Route) -> bool:
    """Add a route unless there is already one to its destination; returns whether it was added.

    So a container in several networks keeps its first default route.
    """
    try:
        container.add_route(name, route)
    except FileExistsError:
        return False
    return True


def _interface_index(result: Json, name: str) -> int:
    """The position of a container's interface in the result of ADD."""
    for index, entry in enumerate(result["interfaces"]):
        if entry.get("name") == name and entry.get("sandbox"):
            return index
    raise CniError(errors.INVALID_CONFIG, f'"prevResult" has no interface {name} in a sandbox')


def run(env: Mapping[str, str], data: bytes, host: Host, out: Writer) -> int:
    """Run the command in CNI_COMMAND with the configuration `data`, and write the JSON answer to `out`.

    Returns the exit status.
    """
    command = env.get("CNI_COMMAND", "")
    version = VERSIONS[-1]
    status = 0
    answer: Json | None
    try:
        # Runtimes for versions before 1.0.0 may send nothing with VERSION.
        config = {} if command == "VERSION" and not data.strip() else decode(data)
        request = Request(env, config)
        version = request.version or version
        if command == "VERSION":
            answer = {"cniVersion": version, "supportedVersions": VERSIONS}
        else:
            answer = _carry_out(command, request, host, env)
    except FAILURES as error:
        failure = as_cni_error(error)
        answer = {"cniVersion": version, "code": failure.code, "msg": str(failure)}
        status = 1
    out.write(f"{text_of(answer)}\n" if answer else "")
    return status


def _carry_out(command: str, request: Request, host: Host, env: Mapping[str, str]) -> Json | None:
    if command not in COMMANDS:
        raise CniError(
            errors.INVALID_ENVIRONMENT,
            f"CNI_COMMAND is invalid: {command!r}; the commands are {', '.join(COMMANDS)} and VERSION",
        )
    carry_out, since = COMMANDS[command]
    versions = VERSIONS[VERSIONS.index(since) :]
    if request.version not in versions:
        raise CniError(
            errors.INCOMPATIBLE_VERSION,
            f'{command} needs a "cniVersion" of {", ".join(versions)}, not {request.version!r}',
        )
    host.limit(2 * request.timeout_s + SPARE_S)
    plugin = Plugin(request, host, env)
    try:
        return carry_out(plugin)
    finally:
        plugin.close()
