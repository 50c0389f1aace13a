"""ovn-kubernetes: its rows, and the commands of `kubectl`."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import ClassVar
from zlib import crc32

from pyovn.catalogue.fix import Fix
from pyovn.core.listing import some_of
from pyovn.diagnostics.model.clouds import needs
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
    with_port,
)
from pyovn.diagnostics.model.clouds.naming import NamedRow, PlacedPort, Surroundings
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.addresses import addresses_in, is_private
from pyovn.diagnostics.model.network.balancers import without_port
from pyovn.diagnostics.model.network.links import distances
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.network.words import CIDR
from pyovn.logical.lexer import quote
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import ACLOptions

_OWN = "k8s.ovn.org/"
_KIND = f"{_OWN}owner-type"
_NAME = f"{_OWN}name"
_SERVICE = f"{_OWN}owner"
_POLICIES = ("NetworkPolicy", "AdminNetworkPolicy", "BaselineAdminNetworkPolicy")
_DEFAULT = "default"
_PRIMARY = "primary"
_DEFAULT_CONTROLLER = "default-network-controller"
_LABEL, _MAX_LABEL = "pyovn/pod", 63
"""A NetworkPolicy selects pods by their labels, which OVN does not have. So a fix adds this one."""


def pod_name(port: str, ids: Ids) -> str:
    """`NAMESPACE/POD` for the port of a pod; else empty."""
    namespace = ids.get("namespace") if ids.get("pod") == "true" else None
    return f"{namespace}/{port.rpartition(f'{namespace}_')[2]}" if namespace else ""


class Kubernetes(Cloud):
    title = "ovn-kubernetes"
    terms: ClassVar[dict[str, str]] = {"Load_Balancer": "Service", "options:requested-chassis": "node"}

    def owns(self, name: str, ids: Ids) -> bool:
        return bool(pod_name(name, ids)) or any(
            key.startswith((_OWN, "k8s-cluster-router", "physical_ips")) for key in ids
        )

    def describe(self, table: type[Table], name: str, ids: Ids) -> str:
        kind = ids.get(_KIND)
        title = ids.get(_NAME, "")
        if pod := pod_name(name, ids):
            return f"Pod {pod}"
        if _SERVICE in ids:
            return f"{ids.get(f'{_OWN}kind', 'Service')} {ids[_SERVICE]}"
        if kind == "NetpolNamespace":
            is_default = ids.get(f"{_OWN}owner-controller", _DEFAULT_CONTROLLER) == _DEFAULT_CONTROLLER
            return f"the {'NetworkPolicies' if is_default else 'network policies'} of the namespace {title}"
        if kind == "EgressFirewall":
            return f"egress[{ids.get('rule-index', '')}] of the EgressFirewall of the namespace {title}"
        if kind in _POLICIES:
            rule = f"{ids.get('direction', '').lower()}[{ids['gress-index']}] of " if "gress-index" in ids else ""
            return f"{rule}{kind} {title.replace(':', '/')}"
        return f"the built-in rule {kind}" if kind and table is nb.ACL else ""

    def name_of(self, row: NamedRow, around: Surroundings) -> str:
        return pod_name(row.name, row.external_ids)

    def aliases(self, port: str, ids: Ids) -> dict[str, Rank]:
        if pod := pod_name(port, ids):
            return {pod: Rank.ID, f"pod/{pod}": Rank.ID, pod.partition("/")[2]: Rank.NAME}
        return {f"node/{port.removeprefix('k8s-')}": Rank.ID} if port.startswith("k8s-") else {}

    def main_ports(self, ports: list[PlacedPort]) -> list[PlacedPort]:
        """A pod's port on its primary network.

        That is the default network, unless the pod also has a user-defined one with this role.
        """
        pods = {pod_name(port.name, port.ids) for port in ports}
        if len(pods) > 1 or "" in pods:
            return ports
        roles = {port.name: _role_of_switch(port.switch_ids) for port in ports}
        if "" in roles.values() and _PRIMARY not in roles.values():
            return ports
        wanted = _PRIMARY if _PRIMARY in roles.values() else _DEFAULT
        return [port for port in ports if roles[port.name] == wanted] or ports

    def groups(self, ids: Ids) -> dict[str, Rank]:
        return {ids["namespace"]: Rank.NAME, f"namespace/{ids['namespace']}": Rank.ID} if "namespace" in ids else {}

    def tenant(self, ids: Ids) -> dict[str, str]:
        return {"namespace": ids.get("namespace", "")}

    def address_of(self, network: ReadNetwork, name: str) -> str:
        """A service's cluster IP. Unlike the addresses of its node ports, no router has it."""
        if "/" not in name:
            return ""
        start = f"Service_{name.removeprefix('service/')}_"
        addresses = set[str]()
        for balancer in network.northbound.where(nb.LoadBalancer):
            if start in balancer.name:
                addresses.update(filter(None, map(without_port, balancer.vips)))
        for port in network.northbound.where(nb.LogicalRouterPort):
            addresses.difference_update(each.partition("/")[0] for each in port.networks)
        # The link-local VIP is only for the node itself, and a public one is an external IP.
        return min(
            addresses,
            key=lambda each: (":" in each, each.startswith("169.254."), not is_private(each), each),
            default="",
        )

    def service_name(self, balancer_ids: Ids) -> str:
        is_service = balancer_ids.get(f"{_OWN}kind") == "Service" and _SERVICE in balancer_ids
        return f"service/{balancer_ids[_SERVICE]}" if is_service else ""

    def address_rank(self, name: str) -> Rank:
        """Without its prefix, the name of a service yields to that of a pod."""
        return Rank.ID if name.startswith("service/") else Rank.NAME

    def name_server(self, network: ReadNetwork) -> str:
        return self.address_of(network, "kube-system/kube-dns") or self.address_of(network, "openshift-dns/dns-default")

    def fix(self, network: ReadNetwork, need: needs.Need, direct: Fix) -> Proposal:
        match need:
            case needs.Allow() if not need.is_reply:
                kind = need.acl.external_ids.get(_KIND)
                if kind == "NetpolNamespace":
                    return _add_policy(network, need)
                if kind == "EgressFirewall":
                    return _add_firewall_rule(network, need)
                if kind in _POLICIES:
                    return Proposal(
                        advice="the cluster's administrator must narrow that rule, or put an exception before it"
                    )
            case needs.EnableDhcp():
                return Proposal(
                    advice=(
                        "none for an ordinary pod, which gets its addresses from the CNI plugin; "
                        "only KubeVirt's VMs use DHCP"
                    )
                )
            case needs.Listen():
                return _add_service_port(network, need)
            case needs.AddBackend():
                return Proposal(
                    advice=(
                        "make sure that the Service's selector matches a ready pod; "
                        "with the traffic policy Local, on this node"
                    )
                )
        return Proposal()


def _pod(network: ReadNetwork, port: LogicalPort | None) -> str:
    row = network.northbound.named(nb.LogicalSwitchPort, port.name) if port else None
    return pod_name(row.name, row.external_ids) if row else ""


def _role(network: ReadNetwork, port: LogicalPort) -> str:
    return _role_of_switch(ids_of(network, nb.LogicalSwitch, uuid=network.datapath(port.datapath).northbound))


def _role_of_switch(ids: Ids) -> str:
    """The role of a switch's network: `default`, `primary` or `secondary`.

    Empty if an older release has not recorded it.
    """
    return ids.get(f"{_OWN}role", "") if ids.get(f"{_OWN}network", _DEFAULT) != _DEFAULT else _DEFAULT


def _labelled(pod: str) -> tuple[Fix, dict[str, object]]:
    """The command that gives a pod a label of its own, and the selector for that label."""
    namespace, _, name = pod.partition("/")
    value = name[-_MAX_LABEL:].lstrip("-.")
    note = "the label ends with the pod; for a lasting policy, select the labels of its workload instead"
    label = causing(
        (), "kubectl", "label", "--overwrite", "-n", namespace, "pod", name, f"{_LABEL}={value}", notes=[note]
    )
    return label, {"matchLabels": {_LABEL: value}}


def _compact(value: object) -> str:
    return json.dumps(value, separators=(",", ":"))


def _add_policy(network: ReadNetwork, need: needs.Allow) -> Proposal:
    """Add a NetworkPolicy for one pod, one peer and one port."""
    acl = need.acl
    is_ingress = need.acl.direction == "to-lport"
    port, way, side, remote = (
        (need.outport, "ingress", "src", need.source)
        if is_ingress
        else (need.inport, "egress", "dst", need.destination)
    )
    if port is None or not (pod := _pod(network, port)):
        return Proposal()
    owners = [ids_of(network, nb.PortGroup, uuid=group.uuid) for group in port_groups(network, port)]
    policies = sorted(ids.get(_NAME, "").replace(":", "/") for ids in owners if ids.get(_KIND) == "NetworkPolicy")
    role = _role(network, port)
    kind = {_DEFAULT: "NetworkPolicy", _PRIMARY: "NetworkPolicy", "secondary": "MultiNetworkPolicy"}.get(
        role, "the policy"
    )
    fact = f"{pod} is selected by {kind} {some_of(policies)}, and no {way} rule allows it"
    if role not in (_DEFAULT, _PRIMARY):
        # ovn-kubernetes writes the same rows for both kinds. A NetworkPolicy would isolate the pod on its primary
        # network.
        attachment = ids_of(network, nb.LogicalSwitchPort, name=port.name).get(f"{_OWN}nad", "this network")
        otherwise = "" if role else ", or in a NetworkPolicy if that is the pod's primary network"
        return Proposal(
            fact, advice=f"add an {way} rule that allows it in a MultiNetworkPolicy for {attachment}{otherwise}"
        )
    if not need.number:
        return Proposal(
            fact, advice="a NetworkPolicy can allow this only with a rule without ports, which allows all protocols"
        )

    label, selector = _labelled(pod)
    commands = [label]
    notes = placeholder_notes(need)
    addresses = address_match(need, side)
    peer: dict[str, object] = {"ipBlock": {"cidr": prefix(remote)}}
    neighbor = next(
        (each for each in _known_pods(network, port) if remote in map(str, addresses_in(each.addresses))), None
    )
    if neighbor and (other := _pod(network, neighbor)):
        label, pods = _labelled(other)
        commands.append(label)
        peer = {
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": other.partition("/")[0]}},
            "podSelector": pods,
        }
        addresses = " || ".join(
            f"ip{6 if each.ipv6 else 4}.{side} == {each}" for each in addresses_in(neighbor.addresses)
        )
    elif remote != CIDR:
        notes.append(
            f"if {remote} is a pod on another node, select it by its labels instead, because another pod may "
            "get its address"
        )
    rule = {"from" if is_ingress else "to": [peer], "ports": [{"protocol": need.protocol.upper(), "port": need.number}]}
    spec = {"podSelector": selector, "policyTypes": [way.capitalize()], way: [rule]}
    # With the checksum, the policy replaces no other one.
    metadata = {
        "namespace": pod.partition("/")[0],
        "name": f"allow-{need.protocol}-{need.number}-{crc32(_compact(spec).encode()):08x}",
    }
    manifest = _compact(
        {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": metadata, "spec": spec}
    )
    match = f"{'outport' if is_ingress else 'inport'} == {quote(port.name)} && ({addresses}) && {need.traffic}"
    rows = _acl_beside(network, acl, acl.priority + 1, match, "allow-related")
    return Proposal(fact, (*commands, causing(rows, "echo", manifest, notes=notes, shell=" | kubectl apply -f -")))


def _known_pods(network: ReadNetwork, port: LogicalPort) -> Iterator[LogicalPort]:
    """The ports of a pod's own switch, and then those of its network in the other zones that are examined."""
    yield from map(network.home, network.ports(port.datapath))
    own = network.datapath(port.datapath).northbound
    for uuid in distances(network, port.datapath):
        if not network.share_zone(own, network.datapath(uuid).northbound):
            yield from network.ports(uuid, "")


def _acl_beside(network: ReadNetwork, acl: nb.ACL, priority: int, match: str, action: str) -> list[object] | None:
    """The arguments that add an ACL to the port group and the stage of another."""
    group = network.northbound.one(nb.PortGroup, "acls", acl.uuid)
    stage = ["--apply-after-lb"] if ACLOptions.apply_after_lb(acl.options) else []
    return (
        [*stage, f"--tier={acl.tier}", "acl-add", group.name, acl.direction, priority, match, action] if group else None
    )


def _add_firewall_rule(network: ReadNetwork, need: needs.Allow) -> Proposal:
    """Insert a rule just before the one that denies the packet."""
    acl = need.acl
    ids = need.acl.external_ids
    group = network.northbound.one(nb.PortGroup, "acls", acl.uuid)
    if not need.number or group is None or not {_NAME, "rule-index"} <= ids.keys():
        return Proposal(advice="put an Allow rule before that rule")
    match = f"{address_match(need, 'dst')} && inport == @{group.name} && {need.traffic}"
    rows = _acl_beside(network, acl, acl.priority, match, "allow") or []
    for later in network.northbound.among(nb.ACL, "_uuid", group.acls):
        if later.external_ids.get(_KIND) == "EgressFirewall" and later.priority <= acl.priority:
            rows += "--", "set", "ACL", later.uuid, f"priority={later.priority - 1}"
    ports = [{"protocol": need.protocol.upper(), "port": need.number}]
    rule = {"type": "Allow", "to": {"cidrSelector": prefix(need.destination)}, "ports": ports}
    notes = [*placeholder_notes(need), f"the rule applies to all pods of the namespace {ids[_NAME]}, on all nodes"]
    words = _insertion("egressfirewall", f"{ids[_NAME]}/default", f"/spec/egress/{ids['rule-index']}", rule)
    return Proposal(commands=(causing(rows, *words, notes=notes),))


def _add_service_port(network: ReadNetwork, need: needs.Listen) -> Proposal:
    balancer = need.balancer
    ids = ids_of(network, nb.LoadBalancer, uuid=need.balancer.uuid)
    service = ids.get(_SERVICE) if ids.get(f"{_OWN}kind") == "Service" else None
    if (
        not service
        or not balancer.name.endswith(f"_{need.protocol.upper()}_cluster")
        or not all(balancer.vips.values())
    ):
        return Proposal(advice=f"use one of these ports, or add {need.protocol}/{need.number} to a Service")
    rows: list[object] = []
    for vip, backends in balancer.vips.items():
        targets = ",".join(with_port(without_port(each), need.number) for each in backends.split(","))
        rows += (
            "--",
            "--may-exist",
            "lb-add",
            balancer.uuid,
            with_port(without_port(vip), need.number),
            targets,
            need.protocol,
        )
    port = {"name": f"{need.protocol}-{need.number}", "protocol": need.protocol.upper(), "port": need.number}
    notes = [
        (
            "the port opens on all nodes, and also to the outside unless the Service is of type ClusterIP; "
            "its other ports need names"
        )
    ]
    return Proposal(commands=(causing(rows, *_insertion("service", service, "/spec/ports/-", port), notes=notes),))


def _insertion(kind: str, key: str, path: str, value: object) -> list[str]:
    """The command that adds an element to a list of the object `NAMESPACE/NAME`."""
    namespace, _, name = key.partition("/")
    return [
        "kubectl",
        "patch",
        "-n",
        namespace,
        kind,
        name,
        "--type=json",
        "-p",
        _compact([{"op": "add", "path": path, "value": value}]),
    ]
