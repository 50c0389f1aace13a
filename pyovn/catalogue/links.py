"""The faults of the rows that link switches, routers and physical networks."""

from __future__ import annotations

from pyovn.catalogue.fault import Fault, Row, fault_of
from pyovn.catalogue.fix import nbctl
from pyovn.catalogue.kinds import Kind
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import SwitchPortOptions

ROUTE = "Logical_Router_Static_Route"
_TYPE_OF_OPTION = {SwitchPortOptions.network_name: "localnet", SwitchPortOptions.router_port: "router"}


def missing_type(row: nb.LogicalSwitchPort, title: str = "") -> Fault | None:
    """The fault of a port that has the options of a localnet or router port, but not its type.

    It must not be bound to a host.
    """
    for option, kind in _TYPE_OF_OPTION.items():
        if option in row.options and row.type not in (kind, "l2gateway", "switch", "remote"):
            sentence = f"{title or row.name} has options:{option}, but not the type {kind}"
            column = Row("Logical_Switch_Port", row.name, "type", row.uuid)
            return fault_of(Kind.MISSING_TYPE, sentence, column, nbctl("lsp-set-type", row.name, kind, joins=True))
    return None


def route_options(table: str, policy: str | None = None) -> list[str]:
    """The `ovn-nbctl` options that select a route's table and policy."""
    options = []
    if table:
        options.append(f"--route-table={table}")
    if policy == "src-ip":
        options.append("--policy=src-ip")
    return options


def foreign_output_port(route: nb.LogicalRouterStaticRoute, router: str, record: str, *, is_shared: bool) -> Fault:
    """The fault of a route whose `output_port` is not a port of its router.

    `record` is the router as ovn-nbctl accepts it. If another router has the same row (`is_shared`), this one gets a
    route of its own.
    """
    if is_shared:
        removal = "remove", "Logical_Router", record, "static_routes", route.uuid
        options = route_options(route.route_table, route.policy)
        fix = nbctl(*removal, "--", *options, "--may-exist", "lr-route-add", record, route.ip_prefix, route.nexthop)
    else:
        fix = nbctl("clear", ROUTE, route.uuid, "output_port")
    column = Row(ROUTE, f"{router} {route.ip_prefix}", "output_port", route.uuid)
    return fault_of(Kind.OUTPUT_PORT, f"its output_port {route.output_port} is not a port of this router", column, fix)
