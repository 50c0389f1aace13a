"""Explains a drop that a `to-lport` ACL would prevent if the sender, a member of its port group, were on the receiver's
host.
"""

from __future__ import annotations

from pyovn.catalogue.acls import only_local_senders, sender_groups
from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import Need
from pyovn.diagnostics.engine.explain.packet_trace import TraceStep
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT
from pyovn.diagnostics.model.clouds.cloud import port_groups
from pyovn.logical.annotate import annotate
from pyovn.logical.evaluate import evaluate
from pyovn.logical.lexer import LogicalError
from pyovn.logical.parser import Scope, parse
from pyovn.logical.uses import match_uses
from pyovn.schemas import nb, sb


def unseen_sender(question: Question, table: TraceStep, dropping: nb.ACL | None, need: Need | None) -> Fault | None:
    """The cause if such an ACL outranks the `dropping` one. None stands for `default_acl_drop`."""
    network = question.network
    northbound = question.northbound
    sender = network.port_at(table.packet[INPORT])
    receiver = network.port_at(table.packet[OUTPORT])
    if table.is_ingress or not sender or not receiver or sender.kind or sender.chassis in ("", receiver.chassis):
        return None
    groups = port_groups(network, sender)
    if not groups:
        return None
    switches = northbound.where(nb.LogicalSwitch, "_uuid", table.datapath.northbound, columns="acls")
    holders: list[nb.PortGroup | nb.LogicalSwitch] = [*groups, *port_groups(network, receiver), *switches]
    for acl in northbound.among(nb.ACL, "_uuid", sorted({uuid for holder in holders for uuid in holder.acls})):
        named = {group.name for group in groups}.intersection(sender_groups(acl))
        is_first = dropping is None or (acl.tier, -acl.priority) < (dropping.tier, -dropping.priority)
        if (
            named
            and is_first
            and acl.action.startswith("allow")
            and _matches_with_all_members(question, table, acl.match)
        ):
            return only_local_senders(acl, min(named), need)
    return None


def _matches_with_all_members(question: Question, table: TraceStep, match: str) -> bool:
    uses = match_uses(match)
    addresses = {}
    for name in uses.address_sets:
        if address_set := question.southbound.named(sb.AddressSet, name):
            addresses[name] = address_set.addresses
    ports = {}
    for name in uses.port_groups:
        group = question.southbound.named(sb.PortGroup, f"{table.datapath.key}_{name}")
        ports[name] = group.ports if group else ()
    scope = Scope(addresses, ports)
    try:
        return evaluate(annotate(parse(match, scope), scope), table.packet, question.network.port_number)
    except LogicalError:
        return False
