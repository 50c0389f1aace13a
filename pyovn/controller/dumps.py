"""The output of `ovn-appctl -t ovn-controller debug/dump-...`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pyovn.controller.addresses import ip_number
from pyovn.controller.binding.links import peer_of, port_ref
from pyovn.controller.binding.local_datapaths import datapath_key, datapath_name, is_local, local_datapaths
from pyovn.controller.host.interfaces import INTERFACES, interface_of
from pyovn.controller.host.settings import chassis_name
from pyovn.controller.lflow.names import is_switch, needs_flows_for
from pyovn.controller.rule import Rule, cookie_of
from pyovn.query import Engine
from pyovn.schemas import sb, vswitch


def local_bindings(db: Engine) -> str:
    """Each interface with its logical port and the ports nested in it."""
    lines = ["Local bindings:"]
    for name in sorted({name for name, _ in db.items(INTERFACES)}):
        interface = interface_of(db, name)
        row = db.get(vswitch.Interface, interface or INTERFACES(db, name)[0])
        bound = list(_bound(db, name)) if interface else []
        lines.append(
            f"name: [{name}], OVS interface name : [{row.name if row else 'NULL'}], num binding lports : [{len(bound)}]"
        )
        lines += [*bound, "-" * 40]
    return "\n".join(lines) + "\n"


def _bound(db: Engine, name: str) -> Iterator[str]:
    port = port_ref(db, name)
    row = db.get(sb.PortBinding, port) if port else None
    if row is None or row.type not in ("", "localport"):
        return
    yield f"{row.type or 'primary'} lport : [{name}]"
    virtual = [(ref, "VIRTUAL") for ref in db.find(sb.PortBinding, "virtual_parent", name)]
    nested = [(ref, "CONTAINER") for ref in db.find(sb.PortBinding, "parent_port", name)]
    rows = sorted(
        (child.logical_port, kind) for ref, kind in (*virtual, *nested) if (child := db.get(sb.PortBinding, ref))
    )
    for number, (child_name, kind) in enumerate(rows, 1):
        yield f"child lport[{number}] : [{child_name}], type : [{kind}]"


def datapaths(db: Engine) -> str:
    """`debug/dump-local-datapaths`: the name and type of each local datapath."""
    entries = sorted(
        (datapath_name(db, ref), "switch" if is_switch(db, ref) else "router") for ref in local_datapaths(db)
    )
    return "".join(["Local datapaths:\n", *(f"Datapath: {name}, type: {kind}\n" for name, kind in entries)])


def _local_ports(db: Engine) -> Iterator[sb.PortBinding]:
    rows = (db.get(sb.PortBinding, ref) for ref in db.every(sb.PortBinding))
    yield from sorted((row for row in rows if row and is_local(db, row.datapath)), key=lambda row: row.logical_port)


def related_ports(db: Engine) -> str:
    """The logical ports that are relevant for this host."""
    return "".join(f"{row.logical_port}\n" for row in _local_ports(db) if needs_flows_for(db, row.logical_port))


def peer_ports(db: Engine) -> str:
    """The ports that connect the local datapaths."""
    pairs = ((row, db.get(sb.PortBinding, peer)) for row in _local_ports(db) if (peer := peer_of(db, row.uuid)))
    found = ((datapath_name(db, row.datapath), row.logical_port, peer.logical_port) for row, peer in pairs if peer)
    return "".join(f"dp {datapath} : local = {local}, remote = {remote}\n" for datapath, local, remote in sorted(found))


def template_variables(db: Engine) -> str:
    """The values of template variables on this chassis."""
    rows = (
        db.get(sb.ChassisTemplateVar, ref) for ref in db.find(sb.ChassisTemplateVar, "chassis", chassis_name(db) or "")
    )
    values = {name: value for row in rows if row for name, value in row.variables.items()}
    return "".join(
        ["Local template vars:\n", *(f"name: '{name}' value: '{values[name]}'\n" for name in sorted(values))]
    )


def mac_bindings(db: Engine) -> str:
    """The MAC bindings of local routers. The port key is always printed as 0."""
    rows = (db.get(sb.MACBinding, ref) for ref in db.every(sb.MACBinding))
    lines = [
        f"cookie: 0x{row.uuid[:8]}, datapath-key: {datapath_key(db, row.datapath)}, port-key: 0, ip: {row.ip}, "
        f"mac: {row.mac}\n"
        for row in rows
        if row and is_local(db, row.datapath) and port_ref(db, row.logical_port) and ip_number(row.ip)
    ]
    return "".join(["Local MAC bindings:\n", *sorted(lines)])


def conjunctions(db: Engine, rules: Iterable[Rule]) -> str:
    """The conjunction ids of each logical flow and datapath."""
    numbers: dict[tuple[int, int], list[int]] = {}
    for rule in rules:
        matched = {field.name: value for field, (value, _) in rule.match.items()}
        if "conj_id" in matched:
            numbers.setdefault((rule.cookie, matched.get("metadata", 0)), []).append(matched["conj_id"])
    flows = {cookie_of(ref): ref for ref in db.every(sb.LogicalFlow)} if numbers else {}
    lines = []
    for (cookie, key), conj_ids in sorted(numbers.items()):
        datapath = next(iter(db.find(sb.DatapathBinding, "tunnel_key", key)), key)
        lines.append(
            f"lflow: {flows.get(cookie, f'{cookie:08x}')}, dp: {datapath}, start: {min(conj_ids)}, n: "
            f"{len(set(conj_ids))}\n"
        )
    total = len({number for conj_ids in numbers.values() for number in conj_ids})
    return "".join(["Conjunction IDs allocations:\n", *lines, f"---\nTotal {total} IDs used.\n"])
