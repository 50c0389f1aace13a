"""Incus and LXD, which write the same rows with different prefixes.

OVN has only the ids of their networks, ACLs and projects. So a command has placeholders, and a note gives the query for
their values.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable
from typing import ClassVar

from pyovn.catalogue.fix import Blank, Fix, with_blanks
from pyovn.diagnostics.model.clouds import needs
from pyovn.diagnostics.model.clouds.cloud import (
    Cloud,
    Ids,
    Proposal,
    Rank,
    address_match,
    causing,
    placeholder_notes,
    port_groups,
    with_port,
)
from pyovn.diagnostics.model.clouds.naming import NamedRow
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.network.words import CIDR, called
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb

_ALLOW_PRIORITY = 300
"""Rules that drop or reject have higher priorities, and default actions lower ones. Incus has port groups `*_reversed`
in which a rule that allows comes first.
"""
_INSTANCE = "-instance-"


def _id(name: str) -> str:
    """The id of the network or ACL in the name of a row."""
    found = re.search(r"\d+", name)
    return found[0] if found else "ID"


class Incus(Cloud):
    names_rules = False
    terms: ClassVar[dict[str, str]] = {
        "Logical_Switch": "network",
        "Logical_Router": "network",
        "Logical_Switch_Port": "NIC",
        "Load_Balancer": "network forward or load balancer",
        "Port_Group": "network ACL",
    }

    def __init__(self, title: str, client: str, admin: str) -> None:
        self.title = title
        self._client = client
        self._admin = admin
        self._prefix = title.lower()

    def owns(self, name: str, ids: Ids) -> bool:
        has_name = name.startswith(self._prefix) and re.match(rf"{self._prefix}[-_](net|acl)\d", name) is not None
        return has_name or any(key.startswith(f"{self._prefix}_") for key in ids)

    def describe(self, table: type[Table], name: str, ids: Ids) -> str:
        if table is nb.ACL:
            return "the default action of a NIC" if f"{self._prefix}_switch_port" in ids else "a rule"
        if name.startswith(f"{self._prefix}_acl"):
            return f"network ACL #{_id(name)}"
        if table is nb.LoadBalancer:
            return f"network forward or load balancer {name.partition('-lb-')[2].rpartition('-')[0]}"
        if _INSTANCE in name:
            return f"instance {name}"
        return f"network #{_id(name or ids.get(f'{self._prefix}_switch', ''))}"

    def short_id(self, row: NamedRow) -> str:
        """The beginning of the instance's `volatile.uuid`, and the name of the NIC."""
        instance = row.name.partition(_INSTANCE)[2]
        return instance[:8] + instance[36:]

    def aliases(self, port: str, ids: Ids) -> dict[str, Rank]:
        """The instance's `volatile.uuid`."""
        return (
            {port.partition(_INSTANCE)[2][:36]: Rank.INSTANCE_ID} if _INSTANCE in port and self.owns(port, ids) else {}
        )

    def fix(self, network: ReadNetwork, need: needs.Need, direct: Fix) -> Proposal:
        match need:
            case needs.Allow():
                return self._add_rule(network, need)
            case needs.Masquerade(router=router, external=external):
                setting = f"ipv{6 if ':' in external else 4}.nat"
                fact = f"the sender has a private address, and {setting} is off in network #{_id(router)}"
                return Proposal(fact, (self._command(direct.change, f"network set NETWORK {setting}=true", router),))
            case needs.EnableDhcp(port=port, address=address):
                return Proposal(
                    advice=(
                        f"set ipv{6 if ':' in address else 4}.dhcp=true in network #{_id(port.name)}, and "
                        "restart the instance"
                    )
                )
            case needs.Publish() if direct.is_testable:
                return self._add_forward(need)
            case needs.Listen(protocol=protocol, number=number, address=address):
                # A forward and a load balancer have the same rows.
                lookup = f"`{self._client} network forward list` has {address} if it is a forward"
                return Proposal(advice=f"add the port {protocol}/{number} to that forward or load balancer; {lookup}")
        return Proposal()

    def _command(self, rows: Iterable[object] | None, line: str, row: str, notes: Iterable[str] = ()) -> Fix:
        """A command for the network or ACL that the name `row` belongs to."""
        blank, table = ("ACL", "networks_acls") if row.startswith(f"{self._prefix}_acl") else ("NETWORK", "networks")
        query = f"SELECT o.name, p.name FROM {table} o JOIN projects p ON p.id = project_id WHERE o.id = {_id(row)}"
        lookup = f"{blank} and PROJECT are the names from: {self._admin} sql global {shlex.quote(query)}"
        words = (with_blanks(word, blank, "LISTEN_ADDRESS", CIDR) for word in line.split())
        return causing(rows, self._client, *words, "--project", Blank("PROJECT"), notes=[lookup, *notes])

    def _acl_of(self, network: ReadNetwork, port: LogicalPort | None, way: str) -> str:
        """The port group of a NIC's ACL with the fewest members; empty if it has none."""
        names = (group.name for group in port_groups(network, port))
        return next((name for name in names if re.fullmatch(rf"{self._prefix}_acl\d+(_{way})?", name)), "")

    def _add_rule(self, network: ReadNetwork, need: needs.Allow) -> Proposal:
        """Add a rule with both addresses.

        One rule at either end suffices, but an egress rule applies only on the sender's host.
        """
        if found := re.search(rf"@{self._prefix}_acl(\d+)_(ingress|egress)_reversed\b", need.acl.match):
            reason = "it outranks the other rules for a NIC whose default action is allow"
            return Proposal(advice=f"add an {found[2]} rule with action=allow to network ACL #{found[1]}; {reason}")
        if need.acl.priority >= _ALLOW_PRIORITY:
            return Proposal(advice="no rule that allows can outrank that rule; narrow or remove it")
        way = "ingress"
        port = need.outport
        field = "outport"
        if not self._acl_of(network, port, way):
            way = "egress"
            port = need.inport
            field = "inport"
        group = self._acl_of(network, port, way)
        if not group or port is None or need.is_reply or need.protocol not in ("tcp", "udp", "icmp"):
            return Proposal(advice="add a rule with action=allow for the request to a network ACL of the instance")
        fact = f"no {way} rule in the network ACLs of {called(port)} allows it"
        if way == "egress" and need.outport and need.outport.chassis not in ("", port.chassis):
            return Proposal(
                fact,
                advice=(
                    f"egress rules do not apply between hosts; give {called(need.outport)} an ACL with an ingress rule"
                ),
            )
        match = f"{field} == @{group} && {address_match(need, 'src')} && {address_match(need, 'dst')} && {need.traffic}"
        rows = "acl-add", group, need.acl.direction, _ALLOW_PRIORITY, match, "allow-related"
        protocol = f"{need.protocol} destination_port={need.number}" if need.number else f"icmp{need.version}"
        line = (
            f"network acl rule add ACL {way} action=allow source={need.source} destination={need.destination} "
            f"protocol={protocol}"
        )
        return Proposal(fact, (self._command(rows, line, group, placeholder_notes(need)),))

    def _add_forward(self, need: needs.Publish) -> Proposal:
        fact = f"{called(need.port)} has no network forward, and {need.address} is a private address"
        if need.protocol not in ("tcp", "udp"):
            return Proposal(
                fact, advice="only a forward with a target_address carries this protocol, and it carries all others too"
            )
        rows = self._forward_rows(need, need.router, need.external, need.address)
        note = (
            "LISTEN_ADDRESS is a free address that the uplink routes to this network; "
            f"a test uses {need.external} for it"
        )
        create = self._command((), "network forward create NETWORK LISTEN_ADDRESS", need.router, [note])
        line = f"network forward port add NETWORK LISTEN_ADDRESS {need.protocol} {need.number} {need.address}"
        return Proposal(fact, (create, self._command(rows, line, need.router)))

    def _forward_rows(self, need: needs.Publish, row: str, listen: str, target: str) -> list[str]:
        """A forward is a load balancer on the router and the inner switch of the network that the name `row` belongs
        to.
        """
        stem = f"{self._prefix}-net{_id(row)}"
        name = f"{stem}-lb-{listen}-{need.protocol}"
        attach = f"-- --may-exist lr-lb-add {stem}-lr {name} -- --may-exist ls-lb-add {stem}-ls-int {name}"
        return [
            "lb-add",
            name,
            with_port(listen, need.number),
            with_port(target, need.number),
            need.protocol,
            *attach.split(),
        ]
