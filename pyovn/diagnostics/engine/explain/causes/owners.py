"""Puts a negative answer into the words of the cloud that owns its row.

A cloud reverts manual changes, so a fix must be made there. For example, if an ACL of Neutron drops a packet, the fix
`ovn-nbctl acl-add …` becomes `openstack security group rule create …`, and the answer names the group as its `owner`.
If the cloud has no such command, the answer has advice instead of a fix.
"""

from __future__ import annotations

from pyovn.catalogue.fault import Row
from pyovn.catalogue.fix import Fix, guesses_of, northbound_changes, notes_of, offered
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.engine.reach.values import OUTPORT
from pyovn.diagnostics.model.clouds.cloud import Cloud, ids_of
from pyovn.diagnostics.model.clouds.known import describe, describe_holder, owner_of
from pyovn.diagnostics.model.database.fetch import elements
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import INTERNET
from pyovn.diagnostics.model.network.view import MACHINES, NORTHBOUND
from pyovn.schemas import nb, sb

_TABLES = {table.__table__: table for table in NORTHBOUND}
_NAMED = (nb.LogicalSwitch, nb.LogicalRouter, nb.LogicalSwitchPort, nb.LogicalRouterPort, nb.LoadBalancer, nb.PortGroup)


def with_safe_fix(question: Question, found: Answer, *, keeps_sentence: bool = False) -> Answer:
    """The answer with its owner, with the owner's commands instead of northbound changes, and with the notes of its
    commands.
    """
    cloud, subject = _owner_of_row(question, found.row)
    cloud = cloud or cloud_on_path(question)
    # A command for the address that stands for `internet` would make the answer *yes* while all other servers stay
    # unreachable.
    remedy = () if question.has_internet and any(map(_has_sample_address, found.remedy)) else offered(found.remedy)
    direct = northbound_changes(remedy)
    if cloud is not None and direct:
        fix = cloud.fix_for(question.network, direct[0])
        advice: tuple[str, ...]
        if fix.commands:
            advice = ()
        elif fix.advice:
            advice = (fix.advice,)
        else:
            advice = (cloud.advice(direct), *guesses_of(direct), *notes_of(direct))
        owner = f"{subject}, in {cloud.title}" if subject else cloud.title
        # The cloud's sentence names a fault. A *yes* has a fix if one of its backends or routes fails, and keeps its
        # own sentence.
        sentence = fix.sentence if fix.sentence and not (found.reached or keeps_sentence) else found.sentence
        found = replace(found, sentence=sentence, owner=(owner,), advice=advice)
        remedy = fix.commands
    elif cloud is not None and subject:
        found = replace(found, owner=(f"{subject}, in {cloud.title}",))
    ports = [end.port.name for end in (question.start, question.goal) if end.port]
    if found.row and found.row.table == "Logical_Switch_Port":
        ports.append(found.row.name)
    return replace(found, ports_briefly=tuple(ports), remedy=remedy, notes=(*notes_of(remedy), *found.notes))


def _has_sample_address(command: Fix) -> bool:
    return any(word.partition("/")[0] in INTERNET.addresses for word in command.change or ())


def _owner_of_row(question: Question, row: Row | None) -> tuple[Cloud | None, str]:
    """The cloud that has marked a row as its own, and its object."""
    table = _TABLES.get(row.table) if row else None
    if row is None or table is None or not (row.uuid or table in _NAMED):
        return None, ""
    name = ""
    if table in _NAMED:
        stored = question.northbound.where(table, "_uuid", row.uuid, columns="name") if row.uuid else []
        name = elements(stored[0], "name")[0] if stored else row.name
    ids = ids_of(question.network, table, uuid=row.uuid, name=name)
    subject = describe(table, name, ids)
    groups = (
        question.northbound.where(nb.PortGroup, "acls", row.uuid, columns="name") if subject and table is nb.ACL else []
    )
    holder = describe_holder(nb.PortGroup, groups[0].name, ids) if groups else ""
    return owner_of(name, ids), f"{subject} of {holder}" if holder else subject


def cloud_on_path(question: Question) -> Cloud | None:
    """The cloud that owns an end or a router of the path. Clouds leave many rows unmarked, such as routes."""
    for port in filter(None, (question.start.port, question.goal.port or _receiver(question))):
        row = question.southbound.one(sb.PortBinding, "logical_port", port.name)
        if row and (cloud := owner_of(port.name, row.external_ids)):
            return cloud
    for datapath in dict.fromkeys(step.datapath for leg in question.legs for step in leg.tables):
        ids = ids_of(question.network, nb.LogicalRouter, uuid=datapath.northbound) if datapath.is_router else {}
        if cloud := owner_of(datapath.name, ids):
            return cloud
    if not question.legs and not question.start.port and not question.goal.port:
        # Without a path, as for a deleted port, any cloud of the network may be the owner.
        rows = question.northbound.where(nb.LogicalRouter, columns="name external_ids")
        return next(filter(None, (owner_of(row.name, row.external_ids) for row in rows)), None)
    return None


def _receiver(question: Question) -> LogicalPort | None:
    """The VM to which a floating IP or a VIP has led the request, even if its ACLs then drop it."""
    if question.there is None or not question.there.tables:
        return None
    port = question.network.port_at(question.there.tables[-1].packet[OUTPORT])
    return port if port and port.kind in MACHINES else None


def balancer_title(question: Question, row: nb.LoadBalancer) -> str:
    """The name of a load balancer in messages, such as `load balancer web` or `Service shop/web`."""
    ids = ids_of(question.network, nb.LoadBalancer, uuid=row.uuid)
    return describe(nb.LoadBalancer, row.name, ids) or f"load balancer {question.balancer_name(row)}"


def nat_title(question: Question, row: nb.NAT) -> str:
    """The name of a NAT rule in messages: its type, or the cloud's object."""
    return describe(nb.NAT, "", ids_of(question.network, nb.NAT, uuid=row.uuid)) or row.type
