"""Predicts a probe on a host that cannot read the northbound database, as most hosts cannot.

The logical flows decide a packet's path by themselves. Only the sender's routes and DNS servers need northbound rows,
and those are recovered from the flows. No other row is known, so an answer names none.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from pyovn.catalogue.fault import Fault, lost_if
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.engine.explain.traces import traced
from pyovn.diagnostics.engine.explain.verdict import YES, judged
from pyovn.diagnostics.model.database.fetch import Fetch
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.addresses import UNKNOWN_MAC
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.network.words import place
from pyovn.logical.actions.dhcp import PutDhcpOptions
from pyovn.logical.uses import action_uses
from pyovn.ovsdb.row import Table
from pyovn.packet.address import format_mac
from pyovn.packet.address_objects import as_network
from pyovn.schemas import nb, sb

ASK_CENTRAL = "ask without --probe on a central node, or add --nb, to get the row and a fix"


def fetch_among(rows: Sequence[Table]) -> Fetch:
    """A northbound database that has only these rows."""

    def fetch[T: Table](table: type[T], conditions: Sequence[list[Any]], columns: Sequence[str]) -> list[list[T]]:
        own = [row for row in rows if isinstance(row, table)]
        return [[row for row in own if _meets(row, condition)] for condition in conditions]

    return fetch


def _meets(row: Table, condition: list[Any]) -> bool:
    if not condition:
        return True
    column, _, value = condition
    if column == "_uuid":
        return bool(value == ["uuid", row.uuid])
    return bool(getattr(row, column) == value)


def rows_of_sender(network: ReadNetwork, port: LogicalPort) -> list[Table]:
    """The DHCPv4 options of a VM and the DNS records of its switch, with the rows that lead to them."""
    switch = network.datapath(port.datapath)
    records = network.southbound.where(sb.DNS, "datapaths", switch.uuid, columns="records")
    rows: list[Table] = [nb.DNS(row.uuid, records=row.records) for row in records]
    rows.append(nb.LogicalSwitch(switch.northbound, name=switch.name, dns_records=tuple(row.uuid for row in records)))
    if options := next(_dhcp_options(network, port), None):
        rows += (
            options,
            nb.LogicalSwitchPort(port.uuid, name=port.name, addresses=port.addresses, dhcpv4_options=options.uuid),
        )
    return rows


def _dhcp_options(network: ReadNetwork, port: LogicalPort) -> Iterator[nb.DHCPOptions]:
    for flow in network.southbound.where(sb.LogicalFlow, "logical_datapath", port.datapath, columns="actions tags"):
        if "put_dhcp_opts" not in flow.actions or dict(flow.tags).get("in_out_port") != port.name:
            continue
        for action in action_uses(flow.actions).of(PutDhcpOptions):
            options = {setting.option.name: setting.format().partition(" = ")[2] for setting in action.settings}
            subnet = as_network(options.pop("offerip") + "/" + options.get("netmask", "32"), strict=False)
            # A row without a server's MAC address counts as invalid. The real one is in another flow, and decides
            # nothing here.
            options["server_mac"] = format_mac(UNKNOWN_MAC)
            yield nb.DHCPOptions(flow.uuid, cidr=str(subnet), options=options)


def without_rows(question: Question, answer: Answer, *, is_pair: bool) -> Answer:
    """An answer without the causes and conditions, which would be wrong wherever a northbound row is missing."""
    if answer.reached:
        return replace(answer, depends=(), notes=() if answer.certain else answer.notes)
    bare = Answer(answer.source, answer.destination, answer.traffic, "", answer.way, answer.back, verdict=YES)
    sentence = "the logical flows alone do not show that the traffic passes"
    refusals = _refusals(question) if is_pair else []
    evidence = Fault(refusals[0] if refusals else sentence, fate=lost_if(refusals), stop=answer.stop)
    return replace(judged(bare, [evidence]), advice=(ASK_CENTRAL,))


def _refusals(question: Question) -> list[str]:
    """A sentence for each backend or route, if a switch refuses the request or the reply on all of them."""
    sentences = []
    for attempt in traced(question):
        refused = next((leg for leg in attempt.legs if leg.is_refused), None)
        if refused is None:
            return []
        packet = "request" if refused is attempt.there else "reply"
        sentences.append(f"an ACL or the port security of {place(refused.tables[-1].datapath)} refuses the {packet}")
    return sentences
