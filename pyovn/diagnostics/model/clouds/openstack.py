"""OpenStack: Neutron's rows, and the commands of the `openstack` client."""

from __future__ import annotations

from collections.abc import Iterable
from typing import ClassVar

from pyovn.catalogue.fix import Blank, Fix
from pyovn.core.listing import counted, some_of
from pyovn.diagnostics.model.clouds import needs, neutron_names
from pyovn.diagnostics.model.clouds.cloud import (
    Cloud,
    Ids,
    Proposal,
    Rank,
    address_match,
    causing,
    ids_of,
    placeholder_notes,
    port_groups,
    prefix,
)
from pyovn.diagnostics.model.clouds.naming import QUALIFIER, NamedRow, Surroundings
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.addresses import is_within
from pyovn.diagnostics.model.network.balancers import without_port
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.network.words import called
from pyovn.ovsdb.data.types import is_uuid
from pyovn.ovsdb.row import NO_UUID, Table
from pyovn.schemas import nb

_RULE_PRIORITY = 1002
_CLIENT_PORTS = 32768, 65535
"""The source ports of Linux and Windows."""
_GROUP_LENGTH = len("pg_") + 36
_PROJECT = "neutron:project_id"
_GROUP = "neutron:security_group_id"
_FIREWALL_RULE = "neutron:firewall_rule_id"
_DEFAULT_DROP = "neutron_pg_drop"
"""The port group whose ACLs drop the packets that no security group allows."""
_KIND_BY_KEY = {
    _FIREWALL_RULE: "firewall rule",
    "neutron:firewall_group_id": "firewall group",
    "neutron:security_group_rule_id": "rule",
    "neutron:fip_id": "floating IP",
    "subnet_id": "subnet",
    "neutron:subnet_id": "subnet",
}
_KIND_BY_TABLE = {
    nb.LogicalSwitch: "network",
    nb.LogicalRouter: "router",
    nb.LogicalSwitchPort: "port",
    nb.LogicalRouterPort: "port",
    nb.LoadBalancer: "load balancer",
    nb.PortGroup: "security group",
    nb.AddressSet: "security group",
}
_LABELS: dict[type[Table], str] = {
    nb.LogicalSwitch: "neutron:network_name",
    nb.LogicalRouter: "neutron:router_name",
    nb.LogicalSwitchPort: "neutron:port_name",
}


def _is_group(name: str) -> bool:
    """Whether a port group or an address set is named after the UUID of a security group or a firewall group."""
    return name.startswith("pg_") and [len(part) for part in name.split("_")[1:6]] == [8, 4, 4, 4, 12]


def _id(name: str) -> str:
    """The id in the name of a row."""
    return (
        name[3:_GROUP_LENGTH].replace("_", "-")
        if _is_group(name)
        else name.removeprefix("neutron-").removeprefix("lrp-")
    )


class OpenStack(Cloud):
    title = "Neutron"
    terms: ClassVar[dict[str, str]] = {
        "Logical_Switch": "network",
        "Logical_Router_Port": "router interface",
        "Load_Balancer_Health_Check": "health monitor",
        "Port_Group": "security group",
        "Address_Set": "address group",
        "NAT": "floating IP or SNAT rule",
        "options:requested-chassis": "binding host",
        "options:network_name": "physical network",
        "parent_name": "trunk's parent port",
        "tag_request": "segmentation id",
        "nexthop": "gateway",
        "ip_prefix": "destination",
        "logical_ip": "fixed IP address",
        "logical_port": "port",
    }

    def owns(self, name: str, ids: Ids) -> bool:
        # Other software, such as the CNI plugin, sets the keys for names too, because OVN's tools display them.
        has_key = any(key.startswith("neutron:") and not key.endswith("_name") for key in ids)
        is_localnet = name.startswith("provnet-") and is_uuid(name.removeprefix("provnet-"))
        return has_key or is_localnet or name.startswith("neutron-") or _is_group(name)

    def describe(self, table: type[Table], name: str, ids: Ids) -> str:
        for key, kind in _KIND_BY_KEY.items():
            if ids.get(key):
                return f"{kind} {ids[key]}"
        return f"{_KIND_BY_TABLE[table]} {_id(name)}" if table in _KIND_BY_TABLE else ""

    def router_title(self, name: str) -> str:
        return _id(name)

    def describe_holder(self, table: type[Table], name: str, acl_ids: Ids) -> str:
        return (
            f"firewall group {_id(name)}"
            if _FIREWALL_RULE in acl_ids and _is_group(name)
            else self.describe(table, name, {})
        )

    def name_of(self, row: NamedRow, around: Surroundings) -> str:
        return neutron_names.name_of(row, around)

    def short_id(self, row: NamedRow) -> str:
        return _id(row.name)[:8] if is_uuid(_id(row.name)) and not isinstance(row, nb.LoadBalancer) else row.uuid[:8]

    def spellings(self, row: NamedRow) -> list[str]:
        words = [row.name]
        # A router port has the id of its peer on the switch.
        if is_uuid(_id(row.name)) and not isinstance(row, nb.LogicalRouterPort):
            words.append(_id(row.name))
        given = row.external_ids.get("neutron:port_name", "")
        if given.startswith((neutron_names.VIP_PORT, neutron_names.MONITOR_PORT)):
            words.append(given)
        return words

    def is_never_bound(self, ids: Ids) -> bool:
        return ids.get("neutron:port_name", "").startswith(neutron_names.VIP_PORT)

    def aliases(self, port: str, ids: Ids) -> dict[str, Rank]:
        if not (device := ids.get("neutron:device_id")):
            return {}
        rank = Rank.INSTANCE_ID if is_uuid(device) else Rank.NAME
        aliases = {device: rank, f"instance/{device}": rank, f"tap{port[:11]}": Rank.ID}
        if ids.get("neutron:device_owner") == neutron_names.METADATA_OWNER:
            aliases[neutron_names.METADATA] = Rank.NAME
        return aliases

    def groups(self, ids: Ids) -> dict[str, Rank]:
        return dict.fromkeys(f"{ids.get('neutron:security_group_ids', '')} {ids.get(_PROJECT, '')}".split(), Rank.ID)

    def tenant(self, ids: Ids) -> dict[str, str]:
        return {"project": ids.get(_PROJECT, "")}

    def leaves_plugged(self, interface_ids: Ids) -> bool:
        return "vm-uuid" in interface_ids

    def label(self, table: type[Table], ids: Ids) -> str:
        return ids.get(_LABELS[table], "") if table in _LABELS else ""

    def address_of(self, network: ReadNetwork, name: str) -> str:
        if neutron_names.is_composed(name):
            return _balanced_address(network, name)
        if not is_uuid(name):
            return ""
        (rules,) = network.northbound.fetch(nb.NAT, [[]], ("_uuid", "external_ip", "external_ids"))
        addresses = [rule.external_ip for rule in rules if rule.external_ids.get("neutron:fip_id") == name]
        (balancers,) = network.northbound.fetch(nb.LoadBalancer, [[]], ("_uuid", "name", "vips", "external_ids"))
        for row in balancers:
            if row.external_ids.get("neutron:fip_id") == name:
                addresses += map(without_port, row.vips)
            elif row.name == name:
                addresses.append(row.external_ids.get("neutron:vip", ""))
        return next(iter(addresses), "")

    def fix(self, network: ReadNetwork, need: needs.Need, direct: Fix) -> Proposal:
        match need:
            case needs.Allow():
                return _add_rule(network, need)
            case needs.EnablePort(port=port):
                return _fix("", direct.change, "port set --enable", port.name)
            case needs.EnableRouter(router=router):
                return _fix(
                    f"{_router(network, router)} is disabled", direct.change, "router set --enable", _id(router)
                )
            case needs.EnableDhcp(port=port, address=address):
                note = (
                    f"SUBNET is the subnet of {address} in: openstack subnet list --network "
                    f"{_id(network.datapath(port.datapath).name)}"
                )
                return _fix(
                    f"DHCP is disabled in the subnet of {address}",
                    None,
                    "subnet set --dhcp",
                    Blank("SUBNET"),
                    note=note,
                )
            case needs.AllowAddress(port=port, address=address):
                fact = f"{address} is neither a fixed IP nor an allowed address pair of {called(port)}"
                note = f"the security groups of {called(port)} then also apply to {address}"
                return _fix(
                    fact, direct.change, "port set --allowed-address", f"ip-address={address}", port.name, note=note
                )
            case needs.Rebind(port=port, host=host) if host:
                return _fix("", None, "port set --host", host, port, note="do not run this while the instance migrates")
            case needs.PlugLocalPort(host=host):
                return Proposal(
                    advice=(
                        f"restart Neutron's metadata agent (neutron-ovn-metadata-agent or neutron-ovn-agent) on {host}"
                    )
                )
            case needs.Connect():
                return _add_subnet(network, need)
            case needs.RemoveRoute():
                return _remove_route(network, need, direct)
            case needs.Masquerade() if ":" not in need.external:
                return _enable_snat(network, need)
            case needs.Publish() if ":" not in need.address:
                return _associate(need, direct)
            case needs.Listen(protocol=protocol, number=number):
                return Proposal(advice=f"add a listener or a port forwarding for {protocol}/{number}")
            case needs.AddBackend():
                return Proposal(advice="add a member to the listener's pool")
        return Proposal()


def _fix(sentence: str, rows: Iterable[object] | None, verb: str, *arguments: object, note: str = "") -> Proposal:
    return Proposal(sentence, (causing(rows, "openstack", *verb.split(), *arguments, notes=[note] if note else []),))


def _balanced_address(network: ReadNetwork, name: str) -> str:
    """The address of the load balancer or port forwarding with this readable name."""
    (balancers,) = network.northbound.fetch(
        nb.LoadBalancer, [[]], ("_uuid", "name", "vips", "protocol", "external_ids")
    )
    for row in balancers:
        if neutron_names.name_of(row, Surroundings()) == name.partition(QUALIFIER)[0]:
            return neutron_names.address_of(row)
    return ""


def _router(network: ReadNetwork, name: str) -> str:
    return f"router {ids_of(network, nb.LogicalRouter, name=name).get('neutron:router_name') or _id(name)}"


def _is_security_group(network: ReadNetwork, group: nb.PortGroup) -> bool:
    return _is_group(group.name) and _GROUP in ids_of(network, nb.PortGroup, uuid=group.uuid)


def _add_rule(network: ReadNetwork, need: needs.Allow) -> Proposal:
    """Add a rule to the port's smallest security group."""
    is_ingress = need.acl.direction == "to-lport"
    port, way = (need.outport, "ingress") if is_ingress else (need.inport, "egress")
    if _FIREWALL_RULE in need.acl.external_ids:
        return Proposal(
            advice=(
                f"put a rule that allows it into the {way} policy of that firewall group, before any rule "
                "that denies it"
            )
        )
    if port is None or need.acl.priority >= _RULE_PRIORITY:
        return Proposal(
            advice=(
                "no security group rule outranks this ACL; "
                "change the firewall rule behind it, or remove it if it has none"
            )
        )
    holder = network.northbound.one(nb.PortGroup, "acls", need.acl.uuid)
    is_default = need.acl.uuid == NO_UUID or (holder is not None and holder.name == _DEFAULT_DROP)
    if not is_default and not (holder and _is_security_group(network, holder)):
        return Proposal()
    groups = [group for group in port_groups(network, port) if _is_security_group(network, group)]
    if not groups:
        return Proposal(
            f"{called(port)} has port security, but no security group",
            advice="give its port a security group that allows it",
        )
    rules = network.northbound.among(nb.ACL, "_uuid", [acl for group in groups for acl in group.acls])
    is_stateless = any(rule.action == "allow-stateless" for rule in rules)
    kind_of_groups = "stateless security groups" if is_stateless else "security groups"
    subject = f"no {way} rule in the {kind_of_groups} of {called(port)}"
    fact = (
        f"{subject} allows {'the reply' if need.is_reply else 'it'}: {some_of([_id(group.name) for group in groups])}"
    )

    group = groups[0]
    traffic = need.traffic
    numbers = str(need.number)
    notes = placeholder_notes(need)
    if need.is_reply and need.number:
        first, last = _CLIENT_PORTS
        traffic = f"{first} <= {need.protocol}.dst <= {last}"
        numbers = f"{first}:{last}"
        notes.append("a stateful security group would need no rule for replies")
    if len(group.ports) > 1:
        notes.append(
            f"the group has {counted(len(group.ports), 'port')}; "
            f"to open only {called(port)}, give it a group of its own first"
        )
    field, side, remote = ("outport", "src", need.source) if is_ingress else ("inport", "dst", need.destination)
    match = f"{field} == @{group.name} && {address_match(need, side)} && {traffic}"
    action = "stateless" if is_stateless else "related"
    rows = "acl-add", group.name, need.acl.direction, _RULE_PRIORITY, match, f"allow-{action}"
    protocol = "ipv6-icmp" if (need.protocol, need.version) == ("icmp", 6) else need.protocol
    verb = f"openstack security group rule create --{way} --ethertype IPv{need.version} --protocol {protocol}"
    options = ["--dst-port", numbers] if need.number else []
    return Proposal(
        fact, (causing(rows, *verb.split(), *options, "--remote-ip", prefix(remote), _id(group.name), notes=notes),)
    )


def _add_subnet(network: ReadNetwork, need: needs.Connect) -> Proposal:
    """Attach the subnet to the other end's router, if both ends are of one project."""
    switch = network.datapath(need.port.datapath)
    port = network.northbound.named(nb.LogicalSwitchPort, need.port.name)
    fact = f"the subnet of {need.address} in network {called(switch)} is not attached to a router"
    dhcp = network.northbound.row(nb.DHCPOptions, port.dhcpv4_options) if port and port.dhcpv4_options else None
    is_one_project = need.peer is not None and _project(network, need.peer) == _project(network, need.port)
    routers = (
        {side.datapath for side, _ in network.routers(need.peer.datapath)} if need.peer and is_one_project else set()
    )
    if len(routers) != 1 or dhcp is None or "router" not in dhcp.options or not is_within(need.address, dhcp.cidr):
        return Proposal(fact, advice="choose a router, and add the subnet to it")
    router = network.datapath(routers.pop()).name
    link = f"lrp-{dhcp.uuid}"
    gateway = f"{dhcp.options['router']}/{dhcp.cidr.partition('/')[2]}"
    rows = (
        "lrp-add",
        router,
        link,
        "fa:16:3f:00:00:01",
        gateway,
        "--",
        "lsp-add-router-port",
        switch.name,
        dhcp.uuid,
        link,
    )
    return _fix(
        fact,
        rows,
        "router add subnet",
        _id(router),
        ids_of(network, nb.DHCPOptions, uuid=dhcp.uuid).get("subnet_id", Blank("SUBNET")),
    )


def _project(network: ReadNetwork, port: LogicalPort) -> str | None:
    return ids_of(network, nb.LogicalSwitchPort, name=port.name).get(_PROJECT)


def _remove_route(network: ReadNetwork, need: needs.RemoveRoute, direct: Fix) -> Proposal:
    route = need.route
    ids = ids_of(network, nb.LogicalRouterStaticRoute, uuid=need.route.uuid)
    if "neutron:is_ext_gw" in ids:
        return Proposal(advice="correct the gateway of the external subnet")
    if "neutron:is_static_route" not in ids:
        return Proposal(
            advice=(
                f"remove the route to {route.ip_prefix} via {route.nexthop}: in Neutron if the router has it "
                "there, else in OVN"
            )
        )
    setting = f"destination={route.ip_prefix},gateway={route.nexthop}"
    note = f"this reroutes all traffic to {route.ip_prefix}"
    return _fix("", direct.change, "router remove route --route", setting, _id(need.router), note=note)


def _enable_snat(network: ReadNetwork, need: needs.Masquerade) -> Proposal:
    router = network.northbound.named(nb.LogicalRouter, need.router)
    if router is None or any(rule.type == "snat" for rule in network.northbound.among(nb.NAT, "_uuid", router.nat)):
        return Proposal(
            advice=(
                "attach the sender's subnet to this router, or set ovn_router_indirect_snat in Neutron's configuration"
            )
        )
    fact = f"the sender has no floating IP, and SNAT is disabled on {_router(network, need.router)}"
    if (
        sum(
            _is_gateway(network, port) for port in network.northbound.among(nb.LogicalRouterPort, "_uuid", router.ports)
        )
        > 1
    ):
        return Proposal(
            fact,
            advice="enable SNAT on the router, and name all its external gateways, because Neutron removes the others",
        )
    rows = "lr-nat-add", need.router, "snat", need.external, "0.0.0.0/0"
    return _fix(fact, rows, "router set --enable-snat --external-gateway", _id(need.uplink), _id(need.router))


def _is_gateway(network: ReadNetwork, port: nb.LogicalRouterPort) -> bool:
    """Whether a router port may be an external gateway. Older releases do not mark them."""
    mark = ids_of(network, nb.LogicalRouterPort, uuid=port.uuid).get("neutron:is_ext_gw")
    if mark is not None:
        return mark.lower() == "true"
    own = network.port(port.name)
    side = network.peer(own) if own else None
    return side is None or bool(network.localnets(side.datapath))


def _associate(need: needs.Publish, direct: Fix) -> Proposal:
    fact = f"{called(need.port)} has no floating IP, and {need.address} is a private address"
    if not direct.is_testable:
        return Proposal(
            fact, advice="attach its subnet to a router with an external gateway, and associate a floating IP"
        )
    rows = "lr-nat-add", need.router, "dnat_and_snat", need.external, need.address
    note = f"FLOATING_IP is an unused floating IP of the project; a test uses {need.external} for it"
    return _fix(
        fact,
        rows,
        "floating ip set --port",
        need.port.name,
        "--fixed-ip-address",
        need.address,
        Blank("FLOATING_IP"),
        note=note,
    )
