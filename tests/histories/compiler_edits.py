"""Edits by clients, hosts and careless operators that affect ovn-northd's allocation of keys, addresses and tags.

Each edit takes `site`, the simulated database servers and daemons, and a random generator, and returns OVSDB
operations. It raises `IndexError` if there is no suitable row.
"""

from __future__ import annotations

from pyovn.northd.chassis_features import FEATURES
from pyovn.ovsdb.operation import EVERY, Delete, Insert, Mutate, Mutation, Named, Update, by_uuid
from pyovn.ovsdb.row import values_of
from pyovn.schemas import nb, sb

Port = nb.LogicalSwitchPort
Switch = nb.LogicalSwitch
Router = nb.LogicalRouter


def _update(row, **columns):
    return Update(type(row), by_uuid(row.uuid), columns)


def _add(row, column, *atoms):
    return Mutate(type(row), by_uuid(row.uuid), [Mutation(column, "insert", atoms)])


def _remove(table, column, *atoms):
    return Mutate(table, EVERY, [Mutation(column, "delete", atoms)])


def _set(row, column, key, value):
    return _update(
        row, **{column: {name: text for name, text in (getattr(row, column) | {key: value}).items() if text}}
    )


def _some(server, table, random, test=lambda row: True):
    return random.choice([row for row in server.rows(table) if test(row)])


def _subnet(site, random):
    switch = _some(site.nb, Switch, random, lambda row: "subnet" in row.other_config)
    return switch, switch.other_config["subnet"].rpartition(".")[0]


def _vm(site, random):
    return _some(site.nb, Port, random, lambda row: row.name.startswith("vm"))


# Edits of the northbound database


def add_vm(site, random):
    switch, network = _subnet(site, random)
    address = f"{network}.{random.randint(2, 7)}"
    addresses = random.choice(("dynamic", "dynamic", f"dynamic {address}", f"02:00:00:00:01:01 {address}"))
    return [
        Insert(Port, {"name": f"vm{random.randrange(14)}", "addresses": (addresses,)}, "new"),
        _add(switch, "ports", Named("new")),
    ]


def delete_vm(site, random):
    return [_remove(Switch, "ports", _vm(site, random).uuid)]


def pass_on_address(site, random):
    """One port releases its dynamic address, and the ports without addresses request one."""
    idle = (
        _update(row, addresses=("dynamic",))
        for row in site.nb.rows(Port)
        if row.name.startswith("vm") and not row.addresses
    )
    return [_update(_vm(site, random), addresses=()), *idle]


def pass_on_tag(site, random):
    """One container port releases its dynamic tag or requests a fixed one, and the other container ports request
    dynamic tags.
    """
    containers = [row for row in site.nb.rows(Port) if row.parent_name]
    idle = (_update(row, tag_request=0) for row in containers if row.tag_request != 0)
    return [*idle, _update(random.choice(containers), tag_request=random.choice((None, None, 1, 2)))]


def add_container(site, random):
    columns = {"name": f"c{random.randrange(5)}", "parent_name": "vm7", "tag_request": 0}
    return [Insert(Port, columns, "new"), _add(_some(site.nb, Switch, random), "ports", Named("new"))]


def resize_subnet(site, random):
    switch, network = _subnet(site, random)
    return [_set(switch, "other_config", "subnet", f"{network}.0/{random.choice((24, 28, 29, 29))}")]


def renumber_router(site, random):
    port = _some(site.nb, nb.LogicalRouterPort, random)
    return [_update(port, networks=(f"{_subnet(site, random)[1]}.{random.randint(1, 4)}/24",))]


def request_key(site, random):
    table, column = random.choice(((Port, "options"), (Port, "options"), (Switch, "other_config"), (Router, "options")))
    return [
        _set(_some(site.nb, table, random), column, "requested-tnl-key", random.choice(("", "", "1", "2", "3", "4")))
    ]


def toggle_key(site, random):
    """Add or remove a port's requested tunnel key.

    Applied twice with the same seed, it leaves the port with a new key but no request.
    """
    port = _vm(site, random)
    return [_set(port, "options", "requested-tnl-key", "" if "requested-tnl-key" in port.options else "50")]


def move_port(site, random):
    table, holder = random.choice(((Port, Switch), (nb.LogicalRouterPort, Router)))
    port = _some(site.nb, table, random).uuid
    return [_remove(holder, "ports", port), _add(_some(site.nb, holder, random), "ports", port)]


def strand_route(site, random):
    """Move a static route's output port to another router, and disable the router that had the port."""
    name = _some(site.nb, nb.LogicalRouterStaticRoute, random, lambda row: row.output_port).output_port
    port = _some(site.nb, nb.LogicalRouterPort, random, lambda row: row.name == name).uuid
    old, new = (
        _some(site.nb, Router, random, lambda row, has=has: (port in row.ports) is has) for has in (True, False)
    )
    return [
        _remove(Router, "ports", port),
        _add(new, "ports", port),
        _update(old, enabled=False),
        _update(new, enabled=True),
    ]


def replace_switch(site, random):
    """Delete a logical switch and add a new switch with a single port. The new switch may get the freed tunnel key."""
    old = _some(site.nb, Switch, random, lambda row: len(row.ports) < 3)
    port = Insert(Port, {"name": f"p{random.randrange(20, 99)}", "addresses": ("unknown",)}, "new")
    return [Delete(Switch, by_uuid(old.uuid)), port, Insert(Switch, {"name": old.name, "ports": (Named("new"),)})]


def attach_balancers(site, random):
    group = _some(site.nb, nb.LoadBalancerGroup, random)
    switch = _some(site.nb, Switch, random)
    return [_set_or_clear(switch, "load_balancer_group", group.uuid)]


def _set_or_clear(row, column, atom):
    return _update(row, **{column: tuple(sorted({*getattr(row, column)} ^ {atom}))})


def forbid(site, random):
    match = random.choice((f"tcp.dst == {random.randrange(100)}", "ip4.src == $blocked"))
    acl = Insert(nb.ACL, {"direction": "to-lport", "priority": 2000, "match": match, "action": "drop"}, "new")
    addresses = {"addresses": (f"203.0.113.{random.randrange(100)}",)}
    sets = [_update(row, **addresses) for row in site.nb.rows(nb.AddressSet) if row.name == "blocked"]
    return [
        acl,
        _add(_some(site.nb, Switch, random), "acls", Named("new")),
        *(sets or [Insert(nb.AddressSet, {"name": "blocked"})]),
    ]


def set_global(site, random):
    """Change NB_Global: either set an invalid option, which makes ovn-northd update its problem count in
    `external_ids`, or set keys that belong to a client.
    """
    row = _some(site.nb, nb.NBGlobal, random)
    if random.random() < 0.4:
        return [_set(row, "options", random.choice(("max_tunid", "use_ct_inv_match")), random.choice(("", "maybe")))]
    return [_set(row, column, "cms", str(random.randrange(100))) for column in ("options", "external_ids")]


def choose_own(site, random):
    """A client overwrites a port's dynamic address or tag with a valid value of its own choice."""
    switch, network = _subnet(site, random)
    port = _some(
        site.nb, Port, random, lambda row: row.uuid in switch.ports and (row.dynamic_addresses or row.tag_request == 0)
    )
    number = random.randrange(100, 200)
    if port.tag_request == 0:
        return [_update(port, tag=number)]
    return [_update(port, dynamic_addresses=f"{port.dynamic_addresses.split()[0]} {network}.{number}")]


NORTHBOUND = (
    add_vm, add_vm, delete_vm, pass_on_address, pass_on_tag, add_container, resize_subnet, renumber_router, request_key,
    move_port, strand_route, replace_switch, attach_balancers, attach_balancers, forbid, forbid, set_global, choose_own,
)  # fmt: skip

# Edits of the southbound database


def join(site, random):
    """Add a chassis that uses Geneve, uses VXLAN, or belongs to another availability zone."""
    number = random.randrange(2, 5)
    name = f"hv{number}"
    config = dict.fromkeys(FEATURES.values(), "true") | ({"is-remote": "true"} if number == 4 else {})
    encap = Insert(
        sb.Encap,
        {"type": "vxlan" if number == 3 else "geneve", "ip": f"192.0.2.{number}", "chassis_name": name},
        "encap",
    )
    chassis = Insert(sb.Chassis, {"name": name, "other_config": config, "encaps": (Named("encap"),)}, "chassis")
    return [encap, chassis, Insert(sb.ChassisPrivate, {"name": name, "chassis": Named("chassis")})]


def leave(site, random):
    chassis = _some(site.sb, sb.Chassis, random)
    rows = [chassis, *(row for row in site.sb.rows(sb.ChassisPrivate) if row.name == chassis.name)]
    return [Delete(type(row), by_uuid(row.uuid)) for row in rows]


def claim(site, random):
    types = random.choice((("",), ("chassisredirect", "l3gateway")))
    binding = _some(site.sb, sb.PortBinding, random, lambda row: row.type in types)
    chassis = random.choice([None, *(row.uuid for row in site.sb.rows(sb.Chassis))])
    return [_update(binding, chassis=chassis, up=chassis is not None)]


def learn(site, random):
    """Add a learned neighbor and route on a router port, or FDB entries on the first port of every datapath."""
    datapaths = {row.uuid: row for row in site.sb.rows(sb.DatapathBinding)}
    mac = f"02:00:00:00:02:{random.randrange(256):02x}"
    ip = f"10.0.0.{random.randrange(256)}"
    if random.random() < 0.5:
        keys = [datapaths[row.datapath].tunnel_key for row in site.sb.rows(sb.PortBinding) if row.tunnel_key == 1]
        return [Insert(sb.FDB, {"mac": mac, "dp_key": key, "port_key": 1}) for key in keys]
    port = _some(site.sb, sb.PortBinding, random, lambda row: "logical-router" in datapaths[row.datapath].external_ids)
    route = {"datapath": port.datapath, "logical_port": port.uuid, "ip_prefix": "172.21.0.0/24", "nexthop": ip}
    neighbor = {"datapath": port.datapath, "logical_port": port.logical_port, "ip": ip, "mac": mac}
    return [Insert(sb.MACBinding, neighbor), Insert(sb.LearnedRoute, route)]


def report_status(site, random):
    table, states = random.choice(((sb.BFD, ("up", "down")), (sb.ServiceMonitor, ("online", "offline"))))
    return [_update(_some(site.sb, table, random), status=random.choice(states))]


def damage(site, random):
    """Delete, duplicate or modify one of ovn-northd's rows, as a careless operator might."""
    table = random.choice(
        (sb.LogicalFlow, sb.LogicalFlow, sb.MulticastGroup, sb.LogicalDPGroup, sb.DHCPOptions, sb.HAChassisGroup)
    )
    row = _some(site.sb, table, random)
    other = _some(site.sb, table, random)
    column = random.choice(list(values_of(row)))
    changed = _update(row, **{column: getattr(other, column)})
    return [random.choice((Delete(table, by_uuid(row.uuid)), Insert(table, values_of(row)), changed))]


SOUTHBOUND = (join, join, leave, claim, claim, learn, learn, report_status, damage)

EDITS = {
    edit.__name__: (name, edit)
    for name, edits in (("nb", (*NORTHBOUND, toggle_key)), ("sb", SOUTHBOUND))
    for edit in edits
}
