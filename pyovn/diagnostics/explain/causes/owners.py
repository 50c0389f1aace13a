"""Finds the Neutron or Kubernetes object that owns a row. These systems revert manual changes, so a fix must be made there."""

from __future__ import annotations

from collections.abc import Mapping
from shlex import quote

from pyovn.diagnostics.explain.packet_trace import Leg
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.explain.result import Row
from pyovn.diagnostics.network.fetch import elements
from pyovn.diagnostics.network.rows import NORTHBOUND
from pyovn.diagnostics.network.words import counted, pod_name, some_of
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.ovsdb.row import tables_of
from pyovn.schemas import nb

DEFAULT_DROP = "neutron_pg_drop"
"""The port group whose ACLs drop all traffic that no security group allows."""
KUBERNETES = "k8s.ovn.org/"
NEUTRON_IDS = {
    "neutron:security_group_rule_id": "security group rule", "neutron:security_group_id": "security group", "neutron:fip_id": "floating IP",
    "subnet_id": "subnet", "neutron:subnet_id": "subnet",
}  # fmt: skip
"""Maps each `external_ids` key that holds the id of a Neutron object to the kind of that object."""
NEUTRON_NAMES = {"Logical_Switch": "network", "Logical_Router": "router", "Logical_Switch_Port": "port", "Logical_Router_Port": "port"}
"""Maps each table whose rows have a Neutron id in their names to the kind of Neutron object."""


def _columns(question: Question, table: str, uuid: str, name: str) -> tuple[str, Mapping[str, str]]:
    """The name and the `external_ids` of a northbound row. The name is empty unless the table is in `NEUTRON_NAMES`."""
    is_named = table in NEUTRON_NAMES
    kind = tables_of(nb).get(table)
    if kind is None or kind not in NORTHBOUND or not (uuid or is_named):
        return "", {}
    condition = ["_uuid", "==", ["uuid", uuid]] if uuid else ["name", "==", name]
    (rows,) = question.northbound.fetch(kind, [condition], ("_uuid", "external_ids", *["name"] * is_named))
    return (elements(rows[0], "name")[0] if is_named else "", elements(rows[0], "external_ids")[0]) if rows else ("", {})


def owner_of(question: Question, row: Row | None) -> tuple[str, ...]:
    """Describe the cloud object that owns a row. Empty if there is none."""
    name, ids = _columns(question, row.table, row.uuid, row.name) if row else ("", {})
    # Exclude the ports of the CNI plugin. It sets Neutron's name key only because the tools display that key.
    if row is not None and "cni-container" not in ids and any(key.startswith("neutron:") for key in ids):
        kinds = [f"{kind} {ids[key]}" for key, kind in NEUTRON_IDS.items() if ids.get(key)]
        own = f"{NEUTRON_NAMES[row.table]} {name.removeprefix('neutron-').removeprefix('lrp-')}" if name else "database"
        return (f"Neutron's {kinds[0] if kinds else own}; Neutron reverts changes that are made in OVN",)
    found = _of_kubernetes(name, ids)
    return (f"Kubernetes' {found}; ovn-kubernetes reverts changes that are made in OVN",) if found else ()


def _of_kubernetes(name: str, ids: Mapping[str, str]) -> str:
    own = {key.removeprefix(KUBERNETES): value for key, value in ids.items() if key.startswith(KUBERNETES)}
    kind, title = own.get("owner-type") or own.get("kind"), own.get("name") or own.get("owner", "")
    if pod := pod_name(name, ids):
        return f"Pod {pod}"
    if kind == "NetpolNamespace":
        return f"NetworkPolicies of the namespace {title}, which select this pod; none of them allows the traffic"
    if kind:
        return f"{kind} {title.replace(':', '/') if kind == 'NetworkPolicy' else title}".strip()
    return f"network {own['network']}" if "network" in own else ""


def security_groups(question: Question, leg: Leg, port: LogicalPort, direction: str) -> tuple[str, ...]:
    """For a drop by Neutron's default drop ACLs: a line that names the port's security groups and, for a request, the `openstack`
    command that adds the missing rule to the smallest of them.
    """
    groups = _columns(question, "Logical_Switch_Port", "", port.name)[1].get("neutron:security_group_ids", "").split()
    fact = (
        f"Neutron, which reverts changes that are made in OVN; no rule allows it in the security groups of {port.name}: {some_of(groups)}"
    )
    if leg is not question.there:
        return (fact,)
    way, remote = ("--ingress", leg.seen_source) if direction == "to-lport" else ("--egress", leg.seen_destination)
    traffic, ipv6 = question.traffic, question.ipv6
    protocol = "ipv6-icmp" if ipv6 and traffic.protocol == "icmp" else traffic.protocol.removeprefix("ip/")
    words = way, f"--ethertype IPv{6 if ipv6 else 4} --protocol {protocol}", *[f"--dst-port {traffic.port}"] * bool(traffic.port)
    sizes = _group_sizes(question, groups)
    group = min(sizes, key=sizes.__getitem__, default=groups[0] if groups else "GROUP")
    rule = " ".join([*words, f"--remote-ip {remote}/{128 if ipv6 else 32}", quote(group)])
    size = f", which has {counted(sizes[group], 'port')}" if sizes else ""
    return fact, f"openstack security group rule create {rule}  # not tested; applies to the whole group{size}"


def _group_sizes(question: Question, groups: list[str]) -> dict[str, int]:
    """The number of ports of each security group that has a port group."""
    sizes = {}
    for group in groups:
        for row in question.northbound.where(nb.PortGroup, "name", f"pg_{group.replace('-', '_')}", columns="ports"):
            sizes[group] = len(row.ports)
    return sizes
