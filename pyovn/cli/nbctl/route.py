"""Static routes: lr-route-add, lr-route-del, lr-route-list (ovn-nbctl(8), "Logical Router Static Route Commands")."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.ctl.program import Family
from pyovn.cli.ctl.rows import Children
from pyovn.cli.nbctl.addresses import is_version_4, normal_address, normal_prefix
from pyovn.cli.nbctl.bfd import drop_unused, session_of
from pyovn.cli.nbctl.find import by_name_or_uuid, router_of
from pyovn.packet.address_list import parse_prefix

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from pyovn.cli.ctl.rows import Row, Rows

family = Family("Route commands")

TABLE = "Logical_Router_Static_Route"
COLUMNS = ("ip_prefix", "nexthop", "policy", "output_port", "route_table", "options", "external_ids", "bfd")
DISCARD = "discard"
LEARNED = "ic-learned-route"


def hop_of(route: Row) -> str:
    return normal_prefix(route["nexthop"]) or str(route["nexthop"])


def keys_of(route: Row) -> list[tuple[str | None, ...]]:
    """A route is found by its route table and prefix, alone or with its next hop."""
    destination = route["route_table"], normal_prefix(route["ip_prefix"])
    return [destination, (*destination, hop_of(route))]


ROUTES = Children("static_routes", TABLE, COLUMNS, keys_of)


def prefix_of(text: str) -> str:
    """A prefix in canonical form; a single address has no length."""
    found = normal_prefix(text)
    if found is None:
        raise CommandError(f"bad prefix argument: {text}")
    return found


def policy_of(text: str | None) -> str | None:
    """Validate the value of --policy, which is dst-ip or src-ip."""
    if text not in (None, "src-ip", "dst-ip"):
        raise CommandError(f"bad policy: {text}")
    return text


def nexthop_of(nb: Rows, text: str, port: str) -> tuple[str, str]:
    """Parse the NEXTHOP and PORT arguments into (next hop, output port). NEXTHOP may be a router port's name, and then
    the next hop is empty.
    """
    if text == DISCARD:
        return text, port
    address = normal_address(text)
    if address is not None:
        return address, port
    if not port and by_name_or_uuid(nb, "Logical_Router_Port", text) is not None:
        return "", text
    raise CommandError(f"bad nexthop argument: {text}")


def check_discard(port: str, ecmp: bool, bfd: str | bool) -> None:
    """Raise for options that do not apply to a discard route."""
    if ecmp:
        raise CommandError("ecmp is not valid for discard routes.")
    if bfd is not False:
        raise CommandError("bfd dst_ip cannot be discard.")
    if port:
        raise CommandError("outport is not valid for discard routes.")


@family.with_usage("ROUTER PREFIX NEXTHOP [PORT]")
def lr_route_add(
    nb: Rows,
    router: str,
    prefix: str,
    nexthop: str,
    port: str = "",
    *,
    may_exist: bool = False,
    ecmp: bool = False,
    ecmp_symmetric_reply: bool = False,
    policy: str | None = None,
    route_table: str | None = None,
    bfd: str | bool = False,
) -> None:
    """Add a route to ROUTER: send packets for PREFIX to NEXTHOP, or discard them."""
    row = router_of(nb, router)
    route_policy = policy_of(policy) or "dst-ip"
    canonical_prefix = prefix_of(prefix)
    hop, outport = nexthop_of(nb, nexthop, port)
    several = ecmp or ecmp_symmetric_reply
    if hop == DISCARD:
        check_discard(outport, several, bfd)
    if outport and by_name_or_uuid(nb, "Logical_Router_Port", outport) is None:
        raise CommandError(f"{outport}: port name not found")
    outport = nb.own_names.get(outport, outport) if outport else outport
    columns: dict[str, Any] = {"ip_prefix": canonical_prefix, "nexthop": hop}
    if outport:
        columns["output_port"] = outport
    if policy is not None:
        columns["policy"] = route_policy
    if route_table is not None:
        columns["route_table"] = route_table
    if ecmp_symmetric_reply:
        columns["options"] = {"ecmp_symmetric_reply": "true"}
    if bfd is not False:
        if bfd is True and not outport:
            raise CommandError("insert entry in the BFD table failed")
        columns["bfd"] = session_of(nb, row, hop, outport, bfd).uuid
    destination = route_table or "", canonical_prefix
    keys = [(*destination, hop), (*destination, DISCARD)] if several else [destination]
    existing = [route for route in nb.children(row, ROUTES, *keys) if (route["policy"] or "dst-ip") == route_policy]
    if not settle(existing, columns, route_policy, several=several, may_exist=may_exist):
        row.insert("static_routes", [nb.new(TABLE, **columns).uuid])


def settle(existing: list[Row], columns: dict[str, Any], policy: str, *, several: bool, may_exist: bool) -> bool:
    """Whether the route exists already, in which case --may-exist updates it. Raises for a conflict. `several` means
    that ECMP was requested.
    """
    if several:
        if any(route["nexthop"] == DISCARD for route in existing):
            raise CommandError("discard nexthop for the same ECMP route exists.")
        wanted = columns["nexthop"], columns.get("output_port")
        if not any((route["nexthop"], route["output_port"]) == wanted for route in existing):
            return False
        if not may_exist:
            raise CommandError("duplicate nexthop for the same ECMP route")
        return True
    # Ignore routes that ovn-ic has learned: they do not conflict, because a configured route takes precedence.
    existing = [route for route in existing if LEARNED not in route["external_ids"]]
    if not existing:
        return False
    if not may_exist:
        raise CommandError(
            f"duplicate prefix: {columns['ip_prefix']} (policy: {policy}). "
            "Use option --ecmp to allow this for ECMP routing."
        )
    for column in ("ip_prefix", "nexthop", "output_port", "policy", "bfd"):
        if column in columns:
            existing[0][column] = columns[column]
    if columns["nexthop"] == DISCARD:
        # `check_discard` allows no output port, so the old one must not stay.
        existing[0]["output_port"] = None
    return True


@family.with_usage("ROUTER [PREFIX [NEXTHOP [PORT]]]")
def lr_route_del(
    nb: Rows,
    router: str,
    prefix: str = "",
    nexthop: str = "",
    port: str = "",
    *,
    if_exists: bool = False,
    policy: str | None = None,
    route_table: str | None = None,
) -> None:
    """Remove routes of ROUTER: all, or those that match every argument."""
    row = router_of(nb, router)
    if not prefix and policy is None and route_table is None:
        drop_unused(nb, nb.rows(TABLE, row["static_routes"], "bfd"))
        row["static_routes"] = []
        return
    tests: list[Callable[[Row], bool]] = []
    route_policy = policy_of(policy)
    if route_policy is not None:
        tests.append(lambda route: (route["policy"] or "dst-ip") == route_policy)
    canonical_prefix = prefix_of(prefix) if prefix else None
    hop = nexthop_of(nb, nexthop, port)[0] if nexthop else None
    if port:
        tests.append(lambda route: route["output_port"] == port)
    table = route_table or ""
    if canonical_prefix is None:
        routes = [route for route in nb.rows(TABLE, row["static_routes"], *COLUMNS) if route["route_table"] == table]
    elif hop is None:
        routes = nb.children(row, ROUTES, (table, canonical_prefix))
    else:
        routes = nb.children(row, ROUTES, (table, canonical_prefix, hop))
    doomed = [route for route in routes if all(test(route) for test in tests)]
    if doomed:
        drop_unused(nb, doomed)
        row.remove("static_routes", [route.uuid for route in doomed])
    elif not if_exists:
        raise CommandError(
            f"no matching route: policy '{route_policy or 'any'}', prefix '{canonical_prefix or '(null)'}', nexthop "
            f"'{hop or 'any'}', output_port '{port or 'any'}'."
        )


@family.command
def lr_route_list(nb: Rows, router: str, *, route_table: str | None = None) -> str:
    """Print the routes of ROUTER, IPv4 first."""
    routes = nb.rows(TABLE, router_of(nb, router)["static_routes"], *COLUMNS)
    if route_table is not None:
        routes = [route for route in routes if route["route_table"] == route_table]
    sections = []
    for version, heading in ((True, "IPv4 Routes"), (False, "IPv6 Routes")):
        chosen = sorted((route for route in routes if is_version_4(route["ip_prefix"]) is version), key=order)
        if chosen:
            sections.append(f"{heading}\n{tables_text(chosen)}")
    return "\n".join(sections)


def order(route: Row) -> tuple[Any, ...]:
    """Sort key for lr-route-list: route table, longest prefix, dst-ip before src-ip, prefix, next hop."""
    prefix = parse_prefix(route["ip_prefix"])
    length = prefix.length if prefix else 0
    start = prefix.network.number if prefix else 0
    return (
        route["route_table"],
        -length,
        (route["policy"] or "dst-ip") != "dst-ip",
        start,
        route["nexthop"],
        route["output_port"] or "",
    )


def key(route: Row) -> tuple[str, str, str]:
    """The key of a route's ECMP group."""
    return route["route_table"], normal_prefix(route["ip_prefix"]) or "", route["policy"] or "dst-ip"


def tables_text(routes: list[Row]) -> str:
    """Format sorted routes, with a heading for each route table."""
    counts: dict[tuple[str, str, str], int] = {}
    for route in routes:
        counts[key(route)] = counts.get(key(route), 0) + 1
    sections: dict[str, list[str]] = {}
    for route in routes:
        sections.setdefault(route["route_table"], []).append(route_line(route, counts[key(route)] > 1))
    return "\n".join(f"Route Table {table or '<main>'}:\n" + "".join(lines) for table, lines in sections.items())


def route_line(route: Row, is_ecmp: bool) -> str:
    words = [route["policy"] or "dst-ip"]
    if route["output_port"]:
        words.append(route["output_port"])
    if LEARNED in route["external_ids"]:
        words.append("(learned)")
    if is_ecmp:
        words.append("ecmp")
    if route["options"].get("ecmp_symmetric_reply") == "true":
        words.append("ecmp-symmetric-reply")
    if route["bfd"]:
        words.append("bfd")
    return f"{normal_prefix(route['ip_prefix']) or route['ip_prefix']:>25} {hop_of(route):>25} {' '.join(words)}\n"
