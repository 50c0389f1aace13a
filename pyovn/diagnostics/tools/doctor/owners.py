"""Puts a finding into the words of the cloud that manages the network, which would revert a change of the northbound
database.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Sequence
from contextlib import suppress

from pyovn.catalogue.fault import Fault
from pyovn.core.value import replace
from pyovn.diagnostics.model.clouds.cloud import Cloud
from pyovn.diagnostics.model.clouds.known import display_name, owner_of
from pyovn.diagnostics.model.endpoints.names import name_in_dns, names_by_address
from pyovn.diagnostics.model.endpoints.prose import renamed, words_in
from pyovn.diagnostics.model.network.view import ReadNetwork, datapath_of
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.schemas import nb, sb


def with_owners_fix(node: Node, finding: Fault) -> Fault:
    direct = finding.fix
    if direct is None or not direct.details.is_northbound or (cloud := _cloud(node, finding.port)) is None:
        return finding
    subject = cloud.describe(nb.LogicalSwitchPort, finding.port, {}) if finding.port else ""
    return finding.with_fix(
        cloud.fix_in_one_line(ReadNetwork(node.fetch_of(nb.SCHEMA), node.fetch_of(sb.SCHEMA)), direct, subject)
    )


def with_readable_names(node: Node, findings: Sequence[Fault]) -> list[Fault]:
    """Replace the ids of a cloud's ports in each finding's first line. A host may have only the southbound database."""
    names = {}
    with suppress(CannotCheck):
        names = _names_of_ports(node, words_in(each.sentence for each in findings))
    return [replace(each, sentence=renamed(each.sentence, names)) for each in findings]


def _names_of_ports(node: Node, words: Collection[str]) -> dict[str, str]:
    rows = node.rows(sb.PortBinding, "logical_port external_ids datapath mac", "logical_port", sorted(words))
    ports = [row for row in rows if owner_of(row.logical_port, row.external_ids)]
    if not ports:
        return {}
    records = node.rows(sb.DNS, "records datapaths")
    switches = {row.uuid: datapath_of(row).friendly for row in node.rows(sb.DatapathBinding, "tunnel_key external_ids")}
    names = {}
    for port in ports:
        in_dns = names_by_address(row for row in records if port.datapath in row.datapaths)
        dns_name = name_in_dns(in_dns, port.mac)
        names[port.logical_port] = display_name(
            port.logical_port, port.external_ids, dns_name, switches.get(port.datapath, "")
        )
    uses = Counter(names.values())
    return {port: name for port, name in names.items() if name and uses[name] == 1}


def _cloud(node: Node, port: str) -> Cloud | None:
    """The cloud that owns a port. Without a port, one that owns any."""
    with suppress(CannotCheck):
        for row in node.rows(sb.PortBinding, "logical_port external_ids", "logical_port" if port else "", [port]):
            if cloud := owner_of(row.logical_port, row.external_ids):
                return cloud
    return None
