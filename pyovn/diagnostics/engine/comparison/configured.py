"""The rules that the northbound rows give a switch or router."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cached_property

from pyovn.diagnostics.engine.comparison.rules import (
    EXEMPTED,
    LINK,
    SECURITY,
    Rule,
    bare,
    copied_options,
    nat_conditions,
    port_type,
    prefix_of,
    router_port_key,
)
from pyovn.diagnostics.model.database.rows import FetchedRows
from pyovn.diagnostics.model.network.addresses import PortAddress, addresses_in, parse_address
from pyovn.logical.actions.learned import parse_endpoint
from pyovn.logical.port_security import enforced
from pyovn.northd.pipeline import Stage
from pyovn.northd.vips import parse_vip
from pyovn.packet.address import parse_mac
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import ACLOptions, GlobalOptions, RouterOptions, SwitchPortOptions

_SWITCH_PORT = "name type addresses dynamic_addresses port_security enabled options parent_name tag tag_request"
_ACL = "priority direction match action tier options network_function_group"
_BALANCER = "name vips protocol options health_check"
_POLICY = "priority match action nexthop nexthops output_port bfd_sessions"
_SPECIAL_BALANCING = ("template", "use_stateless_nat", "distributed")
"""The options that give the flows of a load balancer another form."""


class Configuration:
    """The rules in one state of the northbound database."""

    def __init__(self, northbound: FetchedRows) -> None:
        self.northbound = northbound

    @cached_property
    def _groups_by_port(self) -> dict[str, list[nb.PortGroup]]:
        groups: dict[str, list[nb.PortGroup]] = {}
        for group in self.northbound.where(nb.PortGroup):
            for port in group.ports:
                groups.setdefault(port, []).append(group)
        return groups

    def owner(self, uuid: str, *, is_router: bool) -> nb.LogicalRouter | nb.LogicalSwitch | None:
        """The row of a datapath; None if it does not exist, or is a disabled router."""
        if not is_router:
            return self.northbound.row(nb.LogicalSwitch, uuid)
        router = self.northbound.row(nb.LogicalRouter, uuid)
        return router if router and router.enabled is not False else None

    def rules(self, owner: nb.LogicalRouter | nb.LogicalSwitch | None) -> list[Rule]:
        if owner is None:
            return []
        if isinstance(owner, nb.LogicalRouter):
            return list(self._of_router(owner))
        return list(self._of_switch(owner))

    # Switches

    def _of_switch(self, switch: nb.LogicalSwitch) -> Iterator[Rule]:
        ports = self.northbound.among(nb.LogicalSwitchPort, "_uuid", switch.ports, columns=_SWITCH_PORT)
        requested_keys = Counter(port.options.get(SwitchPortOptions.requested_tnl_key) for port in ports)
        groups = {}
        for port in ports:
            key = port.options.get(SwitchPortOptions.requested_tnl_key)
            rule = _switch_port(port)._replace(is_required=not key or requested_keys[key] == 1)
            yield rule
            yield rule._replace(key=(SECURITY, port.name, enforced(port.port_security)))
            if port.enabled is False:
                yield rule._replace(
                    key=("disabled", port.name), is_required=rule.is_required and port.type != "external"
                )
            for group in self._groups_by_port.get(port.uuid, ()):
                groups[group.uuid] = group
                yield rule._replace(table=nb.PortGroup, key=(group.name, port.name), row=group)
        uuids = dict.fromkeys([*switch.acls, *(uuid for group in groups.values() for uuid in group.acls)])
        acls = self.northbound.among(nb.ACL, "_uuid", list(uuids), columns=_ACL)
        balancers = self._balancers(switch)
        yield from _acls(switch, acls, has_vips=any(balancer.vips for balancer in balancers))
        for balancer in balancers:
            yield from _vips(balancer, is_placed=True)
        for balancer in self._lent_balancers(ports):
            yield from _vips(balancer, is_placed=False)

    def _lent_balancers(self, ports: Sequence[nb.LogicalSwitchPort]) -> Iterator[nb.LoadBalancer]:
        """The load balancers of a switch's routers, if an option lets the switch have them too."""
        if not any(GlobalOptions.install_ls_lb_from_router(row.options) for row in self.northbound.where(nb.NBGlobal)):
            return
        names = [SwitchPortOptions.router_port(port.options) for port in ports if port.type == "router"]
        for peer in self.northbound.among(nb.LogicalRouterPort, "name", names):
            for router in self.northbound.where(nb.LogicalRouter, "ports", peer.uuid):
                yield from self._balancers(router)

    def _balancers(self, owner: nb.LogicalRouter | nb.LogicalSwitch) -> list[nb.LoadBalancer]:
        groups = self.northbound.among(nb.LoadBalancerGroup, "_uuid", owner.load_balancer_group)
        uuids = dict.fromkeys([*owner.load_balancer, *(uuid for group in groups for uuid in group.load_balancer)])
        return self.northbound.among(nb.LoadBalancer, "_uuid", list(uuids), columns=_BALANCER)

    # Routers

    def _of_router(self, router: nb.LogicalRouter) -> Iterator[Rule]:
        ports = self.northbound.among(nb.LogicalRouterPort, "_uuid", router.ports)
        valid = list(filter(is_valid_port, ports))
        chassis = RouterOptions.chassis(router.options)
        for port in ports:
            yield from _router_port(port, chassis, is_valid=is_valid_port(port))
        networks = [network for port in valid for network in _networks(port)]
        routes = self.northbound.among(nb.LogicalRouterStaticRoute, "_uuid", router.static_routes)
        discarded = {prefix_of(route.ip_prefix) for route in routes if route.nexthop == "discard"}
        uses = Counter(prefix_of(route.ip_prefix) for route in routes)
        for route in routes:
            prefix = prefix_of(route.ip_prefix)
            # The releases differ in what a discard route does beside others for the same prefix.
            is_contested = prefix in discarded and uses[prefix] > 1
            if prefix:
                yield _route(route, prefix, is_required=not is_contested and _is_usable(route, valid, networks))
        for policy in self.northbound.among(nb.LogicalRouterPolicy, "_uuid", router.policies, columns=_POLICY):
            yield from _policy(policy, networks)
        gateway_ports = [port for port in valid if _is_gateway_port(port)]
        is_placed = not gateway_ports if chassis else len(gateway_ports) == 1
        for rule in self.northbound.among(nb.NAT, "_uuid", router.nat):
            allowed = self._set_name(rule.allowed_ext_ips)
            exempted = self._set_name(rule.exempted_ext_ips)
            yield from _nat(rule, allowed, exempted, is_placed=is_placed)
        for balancer in self._balancers(router):
            yield from _vips(balancer, is_placed=is_placed)

    def _set_name(self, uuid: str | None) -> str:
        rows = self.northbound.where(nb.AddressSet, "_uuid", uuid, columns="name") if uuid else []
        return rows[0].name if rows else ""


def _switch_port(port: nb.LogicalSwitchPort) -> Rule:
    kind = port_type(port.type)
    peer = SwitchPortOptions.router_port(port.options) if port.type == "router" else ""
    tag = (port.tag_request or port.tag) if kind == "localnet" else None
    key = (
        port.name,
        kind,
        frozenset(port.addresses),
        port.parent_name or "",
        tag or 0,
        peer,
        copied_options(kind, port.options),
    )
    if kind in (LINK, "localnet"):
        return Rule(nb.LogicalSwitchPort, key, port)
    addresses = addresses_in((*port.addresses, port.dynamic_addresses or ""))
    return Rule(nb.LogicalSwitchPort, key, port, addresses=tuple(map(str, addresses)), port=port.name)


def _acls(switch: nb.LogicalSwitch, acls: Sequence[nb.ACL], *, has_vips: bool) -> Iterator[Rule]:
    stateful = [acl for acl in acls if acl.action == "allow-related" and acl.network_function_group is None]
    if stateful:
        yield Rule(nb.ACL, ("stateful",), stateful[0])
    elif has_vips or any(acl.action == "allow-related" for acl in acls):
        yield Rule(nb.ACL, ("stateful",), switch, match="0", is_required=False)
    for acl in acls:
        is_egress = acl.direction == "to-lport"
        if is_egress:
            stage = Stage.LS_OUT_ACL_EVAL
        elif ACLOptions.apply_after_lb(acl.options):
            stage = Stage.LS_IN_ACL_AFTER_LB_EVAL
        else:
            stage = Stage.LS_IN_ACL_EVAL
        verdict = "allow" if acl.action.startswith("allow") else acl.action
        key = stage, acl.priority, acl.tier, bare(acl.match), verdict
        yield Rule(nb.ACL, key, acl, acl.match, is_required=acl.network_function_group is None)
        if acl.action == "allow-stateless":
            stage = Stage.LS_OUT_PRE_ACL if is_egress else Stage.LS_IN_PRE_ACL
            yield Rule(nb.ACL, (stage, acl.priority, bare(acl.match)), acl, acl.match, is_required=bool(stateful))


def _vips(balancer: nb.LoadBalancer, *, is_placed: bool) -> Iterator[Rule]:
    """A rule for each backend. The flows lack those that fail a health check."""
    is_plain = not any(balancer.options.get(key, "false").lower() != "false" for key in _SPECIAL_BALANCING)
    for text, listed in balancer.vips.items():
        vip = parse_endpoint(text.strip())
        if vip is None:
            continue
        # A release that accepts more spellings than the compiler may have flows for them.
        backends = [parse_endpoint(word.strip()) for word in listed.split(",")]
        # Upstream has no flows for a VIP with an invalid backend.
        parsed = parse_vip(text, listed)
        is_valid = parsed is not None and not parsed.ignored
        is_required = is_placed and is_plain and is_valid and not balancer.health_check
        protocol = (balancer.protocol or "tcp") if vip.port else ""
        addresses = (str(PortAddress(vip.address, vip.ipv6, -1)),)
        for backend in filter(None, backends):
            key = vip.address, protocol, vip.port, backend.address, backend.port
            yield Rule(nb.LoadBalancer, key, balancer, addresses=addresses, is_required=is_required)


def _networks(port: nb.LogicalRouterPort) -> list[PortAddress]:
    return [network for text in port.networks if (network := parse_address(text))]


def is_valid_port(port: nb.LogicalRouterPort) -> bool:
    """Whether every release compiles a router port. Upstream's skips one with a malformed network."""
    return parse_mac(port.mac) is not None and all("/" in text and parse_address(text) for text in port.networks)


def _is_gateway_port(port: nb.LogicalRouterPort) -> bool:
    return bool(port.gateway_chassis or port.ha_chassis_group)


def _router_port(port: nb.LogicalRouterPort, chassis: str, *, is_valid: bool) -> Iterator[Rule]:
    yield Rule(
        nb.LogicalRouterPort, router_port_key(port.name, port.mac, _networks(port), chassis), port, is_required=is_valid
    )
    if port.enabled is not False:
        yield Rule(nb.LogicalRouterPort, ("enabled", port.name), port, is_required=is_valid)
    if _is_gateway_port(port):
        yield Rule(nb.LogicalRouterPort, ("gateway", port.name), port, is_required=is_valid and not chassis)


def _is_on_link(text: str, networks: Sequence[PortAddress]) -> bool:
    hop = parse_address(text)
    return hop is not None and "/" not in text and any(network.covers(hop) for network in networks)


def _is_usable(
    route: nb.LogicalRouterStaticRoute, ports: Sequence[nb.LogicalRouterPort], networks: Sequence[PortAddress]
) -> bool:
    """Whether every release compiles a route."""
    if route.nexthop == "discard":
        return True
    if route.bfd or (":" in route.nexthop) != (":" in route.ip_prefix):
        return False
    if route.output_port:
        networks = [network for port in ports if port.name == route.output_port for network in _networks(port)]
    return _is_on_link(route.nexthop, networks)


def _route(route: nb.LogicalRouterStaticRoute, prefix: str, *, is_required: bool) -> Rule:
    side = "src" if route.policy == "src-ip" else "dst"
    key = side, prefix, bool(route.route_table), prefix_of(route.nexthop)
    match = f"ip{6 if ':' in prefix else 4}.{side} == {prefix}"
    return Rule(nb.LogicalRouterStaticRoute, key, route, match, is_required=is_required)


def _policy(policy: nb.LogicalRouterPolicy, networks: Sequence[PortAddress]) -> Iterator[Rule]:
    start = policy.priority, bare(policy.match)
    if policy.action != "reroute":
        is_required = policy.action != "jump" and not policy.nexthop
        yield Rule(nb.LogicalRouterPolicy, (*start, policy.action), policy, policy.match, is_required=is_required)
        return
    is_plain = not (policy.nexthop or policy.output_port or policy.bfd_sessions)
    has_one_family = len({":" in hop for hop in policy.nexthops}) == 1
    is_required = is_plain and has_one_family and all(_is_on_link(hop, networks) for hop in policy.nexthops)
    for hop in policy.nexthops or [policy.nexthop or ""]:
        address = prefix_of(hop.partition("/")[0])
        yield Rule(nb.LogicalRouterPolicy, (*start, address), policy, policy.match, is_required=is_required)


def _nat(rule: nb.NAT, allowed: str, exempted: str, *, is_placed: bool) -> Iterator[Rule]:
    """`allowed` and `exempted` are the names of the rule's address sets, or empty."""
    external = prefix_of(rule.external_ip.partition("/")[0])
    internal = prefix_of(rule.logical_ip)
    if not external or not internal:
        return
    has_one_family = (":" in external) == (":" in internal)
    has_single_addresses = "/" not in rule.external_ip and (rule.type == "snat" or "/" not in rule.logical_ip)
    has_valid_mac = not rule.external_mac or parse_mac(rule.external_mac) is not None
    is_plain = not rule.gateway_port and not (rule.allowed_ext_ips and rule.exempted_ext_ips)
    is_required = is_placed and has_one_family and has_single_addresses and has_valid_mac and is_plain
    common = Rule(nb.NAT, (), rule, addresses=(external, internal), is_required=is_required)
    if name := allowed or exempted:
        # With this match, the members of the set are compared too.
        common = common._replace(match=f"({common.packets()}) && ip{6 if ':' in external else 4}.dst == ${name}")
    conditions = nat_conditions(allowed, rule.match)
    for direction, tested in (("snat", internal), ("dnat", external)):
        if direction not in rule.type:
            continue
        yield common._replace(key=(direction, external, internal, conditions))
        if exempted:
            yield common._replace(key=(EXEMPTED, tested, exempted))
