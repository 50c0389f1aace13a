"""Explains a look-up that fails because a router port is missing, is attached to nothing, or has lost its subnet.

The rows that are left do not show what a deleted row held, so these fixes have blanks. `tools/history/` finds the
row in the log.
"""

from __future__ import annotations

from pyovn.catalogue.fault import Fault, Row
from pyovn.catalogue.fix import Blank, Guess, atom, nbctl
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.causes.new_links import lost_address, unused_name
from pyovn.diagnostics.engine.explain.causes.router_rows import (
    Subnet,
    covers,
    free_ports,
    has_address,
    peer_of,
    router_of,
    sides_of,
    subnet_on,
)
from pyovn.diagnostics.engine.explain.known import known_fault
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.model.clouds.needs import EnableRouter
from pyovn.diagnostics.model.database.ports import Datapath
from pyovn.diagnostics.model.network.addresses import is_within
from pyovn.diagnostics.model.network.words import called, place
from pyovn.packet.address_objects import as_address
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import SwitchPortOptions

PORT = "Logical_Router_Port"


def disabled_router(question: Question, port: nb.LogicalRouterPort) -> Fault | None:
    """The cause if a router port or its router is disabled."""
    router = router_of(question, port)
    if router is not None and router.enabled is False:
        remedy = nbctl("set", "Logical_Router", router.name, "enabled=true", need=EnableRouter(router.name))
        return Fault(
            f"router {router.name} is disabled", Row("Logical_Router", router.name, "enabled", router.uuid), (remedy,)
        )
    if port.enabled is False:
        remedy = nbctl("lrp-set-enabled", port.name, "enabled")
        return Fault(f"the router port {port.name} is disabled", Row(PORT, port.name, "enabled", port.uuid), (remedy,))
    return None


def missing_router(question: Question, switch: Datapath, address: str, *, is_next_hop: bool) -> Fault | None:
    """The cause if no port of a switch has an address, because the router port that should have it is broken."""
    subnet = subnet_on(question, switch, address)
    sides = sides_of(question, switch.uuid)
    linked = list(filter(None, (peer_of(question, side) for side in sides)))

    # A router port has the address, but does not work.
    for port in linked:
        if not has_address(port, address):
            continue
        if cause := disabled_router(question, port):
            return cause
        is_narrow = not covers(port, str(subnet[0])) and not covers(port, str(subnet[-1]))
        return without_subnet(question, port, switch, subnet) if is_narrow else None
    for port in free_ports(question):
        if has_address(port, address):
            return unlinked(question, port, switch)

    # No router port has the address. The first address of a subnet is usually a router's.
    fact = f"no port on {place(switch)} has the address {address}"
    is_gateway = is_next_hop or (subnet.num_addresses > 2 and as_address(address) == subnet[1])
    for side in sides:
        if peer_of(question, side) is None:
            cause = dangling(question, side)
            return cause if is_gateway else replace(cause, sentence=f"{fact}, and {cause.sentence}")
    # A router may have a port for each subnet of a switch, as in Neutron.
    routers_in_subnet = [router_of(question, port) for port in linked if _is_in(port, subnet)]
    for port in linked:
        if router_of(question, port) not in routers_in_subnet and (is_gateway or not port.networks):
            own = Guess(address, "IP", "a neighbor expects a router there") if is_gateway else ""
            cause = without_subnet(question, port, switch, subnet, own=own)
            return replace(cause, sentence=f"{fact}, and {cause.sentence}")
    return None


def _is_in(port: nb.LogicalRouterPort, subnet: Subnet) -> bool:
    return any(is_within(text.partition("/")[0], str(subnet)) for text in port.networks)


def unlinked(question: Question, port: nb.LogicalRouterPort, switch: Datapath | None = None) -> Fault:
    """The cause for a router port that no switch port of type router names.

    `switch` is the one on which it is missed.
    """
    naming = SwitchPortOptions.router_port, port.name
    for row in question.northbound.where(nb.LogicalSwitchPort, "options", naming):
        if fault := known_fault(question, row, "type"):
            return fault
    link = unused_name(question, nb.LogicalSwitchPort, f"to-{port.name}")
    if switch is None:
        remedy = nbctl("lsp-add-router-port", Blank("SWITCH"), link, port.name, joins=True)
        return Fault(
            f"no switch has a port for the router port {port.name}",
            Row(PORT, port.name, "name", port.uuid),
            (remedy,),
            is_row_wrong=True,
        )
    for side in sides_of(question, switch.uuid):
        if peer_of(question, side) is None:
            return dangling(question, side)
    record = Guess(
        question.record(switch),
        "SWITCH",
        f"it has the subnet of {port.name}, but another tenant may use that subnet too",
    )
    remedy = nbctl("lsp-add-router-port", record, link, port.name, joins=True)
    decided = Row("Logical_Switch", called(switch), "ports", switch.northbound)
    return Fault(
        f"switch {called(switch)} has no port for the router port {port.name}", decided, (remedy,), is_row_wrong=True
    )


def dangling(question: Question, side: nb.LogicalSwitchPort) -> Fault:
    """The cause for a port of type `router` whose `router-port` is missing or does not exist."""
    fault = known_fault(question, side, "options", "name")
    return fault or Fault(
        f"{side.name} leads to no router", Row("Logical_Switch_Port", side.name, "options", side.uuid)
    )


def without_subnet(
    question: Question, port: nb.LogicalRouterPort, switch: Datapath, subnet: Subnet, *, own: str = ""
) -> Fault:
    """The cause for a router port that lacks a subnet of its switch.

    `own` is the address that it should have, if that is known.
    """
    words: tuple[str, ...] = ()
    for text in port.networks:
        if is_within(text.partition("/")[0], str(subnet)):
            words = ("remove", PORT, port.name, "networks", atom(text), "--")
            own = text.partition("/")[0]
    own = own or lost_address(question, switch, subnet, router_of(question, port))
    length = Guess(str(subnet.prefixlen), "LENGTH", "the router port no longer shows its prefix length")
    remedy = nbctl(*words, "add", PORT, port.name, "networks", atom(own + "/" + length))
    fact = f"the router port {port.name} has {', '.join(port.networks) or 'no address'}, and not the subnet {subnet}"
    return Fault(fact, Row(PORT, port.name, "networks", port.uuid), (remedy,), is_row_wrong=True)
