"""Port_Binding: a row for each port of a switch or router; the port's chassis binds it."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.core.number import whole_number
from pyovn.logical.port_security import enforced
from pyovn.northd import topology
from pyovn.northd.bindings import port_key
from pyovn.northd.load_balancers import is_distributing
from pyovn.northd.router import advertisements, dynamic_routing
from pyovn.northd.router.gateway import serves_vtep
from pyovn.northd.router.nat import DISTRIBUTED
from pyovn.northd.router.transit import remote_chassis
from pyovn.northd.southbound import port_options
from pyovn.northd.southbound.datapaths import KeyRequest, datapath
from pyovn.northd.southbound.mirrors import MIRRORED, exit_key, mirrors_of_port
from pyovn.northd.southbound.nat_addresses import announced
from pyovn.northd.southbound.port_kinds import port_kind
from pyovn.northd.southbound.wanted import Key, Wanted, wanted
from pyovn.northd.southbound.watchers import group_name
from pyovn.northd.tags import tag_of
from pyovn.northd.topology import RouterPort, SwitchPort
from pyovn.query import Engine, each, some
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import RouterPortOptions, SwitchPortIds, SwitchPortOptions
from pyovn.schemas.sb_settings import PortOptions


def _switch_port_key(db: Engine, ref: str) -> Iterator[KeyRequest]:
    port = topology.switch_port(db, ref)
    if port is not None:
        requested = whole_number(port.options.get(SwitchPortOptions.requested_tnl_key, ""))
        kind = port_kind(port.type, port.parent)
        yield KeyRequest(port.switch, port.name, requested, kind=kind)
        redirect_name = topology.redirect_port_of(db, ref) if port.peer else None
        if redirect_name is not None:
            yield KeyRequest(port.switch, redirect_name, 0, fleeting=True)


def _router_port_key(db: Engine, ref: str) -> Iterator[KeyRequest]:
    port = topology.router_port(db, ref)
    if port is not None:
        requested = whole_number(port.options.get(SwitchPortOptions.requested_tnl_key, ""))
        yield KeyRequest(port.router, port.name, requested, table="Logical_Router_Port")
        if port.redirect:
            yield KeyRequest(port.router, port.redirect, 0)


PORT_KEYS = each(
    (nb.LogicalSwitchPort, _switch_port_key), (MIRRORED, exit_key), (nb.LogicalRouterPort, _router_port_key)
)
"""The tunnel key requests of ports."""


def _container(db: Engine, ref: str) -> Iterator[KeyRequest]:
    row = db.get(nb.LogicalSwitchPort, ref)
    if row is None or not row.parent_name or topology.switch_port(db, ref) is None:
        return
    if row.tag_request == 0:
        yield KeyRequest(row.parent_name, ref, 0, held=row.tag or 0)
    elif tag := row.tag_request or tag_of(db, row):
        # Use the tag itself as the owner, so that it is reserved once, however many ports request it.
        yield KeyRequest(row.parent_name, f"{row.parent_name} {tag}", tag)


CONTAINERS = some(nb.LogicalSwitchPort, lambda row: bool(row.parent_name))
"""Ports of nested containers."""

TAGS = each((CONTAINERS, _container))
"""The VLAN tag requests of nested containers. Tags are unique for each parent port."""

MAX_TAG = 4095


def _queue(db: Engine, ref: str) -> Iterator[KeyRequest]:
    port = topology.switch_port(db, ref)
    if port is not None and not port.is_router:
        yield KeyRequest("", port.name, 0)


QUEUES = each((some(nb.LogicalSwitchPort, lambda row: topology.is_shaped(row.options)), _queue))
"""The queue number requests of switch ports with a bandwidth limit."""

MAX_QUEUE = 0xF000
"""The highest egress queue number that can be used on a Linux device."""


_UNCHANGED_TYPES = ("", "external", "l2gateway", "localnet", "localport", "remote", "virtual", "vtep")
TYPES = {name: name for name in _UNCHANGED_TYPES} | {"switch": "patch"}
"""The Port_Binding type for each type of switch port."""


def switch_port_binding(db: Engine, ref: str) -> Iterator[Wanted]:
    """The Port_Binding row of a switch port."""
    port = topology.switch_port(db, ref)
    row = db.get(nb.LogicalSwitchPort, ref)
    key = port_key(db, port.switch, port.name) if port else None
    if port is None or row is None or key is None:
        return

    gateway = _gateway_chassis_of_peer(db, port)
    if port.is_router:
        type_ = "l3gateway" if gateway else "patch"
    else:
        type_ = TYPES.get(port.type, "")
    yield wanted(
        sb.PortBinding,
        port.name,
        {"up": False},
        logical_port=port.name,
        type=type_,
        options=_options(db, port, gateway),
        datapath=datapath(port.switch),
        tunnel_key=key,
        parent_port=port.parent,
        tag=tag_of(db, row),
        mac=row.addresses,
        port_security=enforced(row.port_security),
        nat_addresses=announced(db, port),
        external_ids=_external_ids(row),
        ha_chassis_group=_ha_group(db, port),
        mirror_rules=mirrors_of_port(db, port),
        **port_options.chassis_columns(db, port),
    )


def switch_redirect_binding(db: Engine, ref: str) -> Iterator[Wanted]:
    """The binding of a switch port's chassis-redirect port."""
    port = topology.switch_port(db, ref)
    row = db.get(nb.LogicalSwitchPort, ref)
    redirect_name = topology.redirect_port_of(db, ref)
    key = port_key(db, port.switch, redirect_name) if port and redirect_name else None
    peer = db.get(nb.LogicalRouterPort, port.peer) if port and port.peer else None
    if port is None or row is None or key is None or peer is None:
        return
    yield wanted(
        sb.PortBinding,
        redirect_name,
        {"up": False},
        logical_port=redirect_name,
        type="chassisredirect",
        options={PortOptions.distributed_port: port.name},
        datapath=datapath(port.switch),
        tunnel_key=key,
        parent_port=port.parent,
        tag=tag_of(db, row),
        mac=row.addresses,
        port_security=enforced(row.port_security),
        nat_addresses=(),
        external_ids=_external_ids(row),
        ha_chassis_group=Key(sb.HAChassisGroup, group_name(db, peer)),
    )


def _external_ids(row: nb.LogicalSwitchPort) -> dict[str, str]:
    """A port's `external_ids`, plus `name` if Neutron has given the port a name."""
    if name := row.external_ids.get(SwitchPortIds.neutron_port_name):
        return {**row.external_ids, "name": name}
    return row.external_ids


def _ha_group(db: Engine, port: SwitchPort) -> Key | None:
    """A reference to the HA_Chassis_Group of an external port; None for other ports."""
    group = db.get(nb.HAChassisGroup, port.ha_chassis_group or "") if port.type == "external" else None
    return Key(sb.HAChassisGroup, group.name) if group else None


def _options(db: Engine, port: SwitchPort, gateway: str | None) -> dict[str, str]:
    """The Port_Binding options of a switch port.

    For a port to a router, they name the peer instead of copying the northbound options.
    """
    if not port.is_router:
        return port_options.options(db, port)
    options: dict[str, str] = {}
    if SwitchPortOptions.router_port in port.options:
        options[PortOptions.peer] = port.options[SwitchPortOptions.router_port]
    if topology.has_router_port_acls(db, port):
        options[SwitchPortOptions.enable_router_port_acl] = "true"
    if gateway:
        options[PortOptions.l3gateway_chassis] = gateway
    return options


def _gateway_chassis_of_peer(db: Engine, port: SwitchPort) -> str | None:
    peer = topology.router_port(db, port.peer) if port.peer else None
    return topology.gateway_chassis(db, peer.router) if peer else None


def router_port_binding(db: Engine, ref: str) -> Iterator[Wanted]:
    """The Port_Binding row of a router port."""
    port = topology.router_port(db, ref)
    row = db.get(nb.LogicalRouterPort, ref)
    key = port_key(db, port.router, port.name) if port else None
    if port is None or row is None or key is None:
        return

    gateway = topology.gateway_chassis(db, port.router)
    remote = remote_chassis(db, port)
    if gateway:
        type_ = "l3gateway"
    elif remote:
        type_ = "remote"
    else:
        type_ = "patch"

    options = dict(advertisements.binding_options(db, row, port))
    options |= dynamic_routing.binding_options(db, port, is_redirect=False)
    peer = _peer_name(db, port)
    if peer:
        options[PortOptions.peer] = peer
    if gateway:
        options[PortOptions.l3gateway_chassis] = gateway
    if port.redirect and peer:
        options[PortOptions.chassis_redirect_port] = port.redirect

    # A chassis in another availability zone cannot claim the port itself.
    claim = {"chassis": remote} if remote else {}
    yield wanted(
        sb.PortBinding,
        port.name,
        {"up": False},
        logical_port=port.name,
        options=options,
        type=type_,
        datapath=datapath(port.router),
        tunnel_key=key,
        parent_port=None,
        tag=None,
        mac=(_address_text(port),),
        port_security=(),
        nat_addresses=(),
        external_ids=row.external_ids,
        requested_chassis=remote,
        **claim,
    )


def redirect_binding(db: Engine, ref: str) -> Iterator[Wanted]:
    """The binding of a distributed gateway port's chassis-redirect port."""
    port = topology.router_port(db, ref)
    row = db.get(nb.LogicalRouterPort, ref)
    key = port_key(db, port.router, port.redirect) if port and port.redirect else None
    if port is None or row is None or key is None:
        return

    options: dict[str, str] = {PortOptions.distributed_port: port.name}
    redirect_type = row.options.get(RouterPortOptions.redirect_type)
    if redirect_type:
        options[PortOptions.redirect_type] = redirect_type
    # Set `always-redirect` only if all packets go to the gateway chassis, which is not so with distributed NAT or
    # `redirect-type=bridged`.
    is_centralized = not is_distributing(db, port.router) and not DISTRIBUTED(db, port.router)
    if is_centralized and redirect_type != "bridged" and not serves_vtep(db, port):
        options[PortOptions.always_redirect] = "true"
    options |= dynamic_routing.binding_options(db, port, is_redirect=True)

    yield wanted(
        sb.PortBinding,
        port.redirect,
        {"up": False},
        logical_port=port.redirect,
        type="chassisredirect",
        options=options,
        datapath=datapath(port.router),
        tunnel_key=key,
        parent_port=None,
        tag=None,
        mac=(_address_text(port),),
        port_security=(),
        nat_addresses=(),
        external_ids=row.external_ids,
        ha_chassis_group=Key(sb.HAChassisGroup, group_name(db, row)),
    )


def _address_text(port: RouterPort) -> str:
    """The `mac` column of a router port's binding: "MAC IP/LEN…"."""
    networks = [f"{network.address}/{network.prefix}" for network in (*port.ipv4, *port.given_ipv6)]
    return " ".join([port.mac, *networks])


def _peer_name(db: Engine, port: RouterPort) -> str | None:
    if port.peer:
        peer = topology.switch_port(db, port.peer)
        if peer is not None:
            return peer.name
    row = db.get(nb.LogicalRouterPort, port.peer_router_port) if port.peer_router_port else None
    return row.name if row else None
