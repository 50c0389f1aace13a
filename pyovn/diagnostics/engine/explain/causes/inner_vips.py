"""Explains the loss of a packet that a load balancer or NAT rule has translated to another VIP.

OVN does not balance it again.
"""

from __future__ import annotations

from pyovn.catalogue.fault import Fault, Row
from pyovn.catalogue.fix import Blank, nbctl
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.causes.balancing import used_balancer
from pyovn.diagnostics.engine.explain.causes.owners import balancer_title
from pyovn.diagnostics.engine.explain.packet_trace import Leg
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.model.clouds.cloud import with_port
from pyovn.diagnostics.model.network.balancers import balancers_of
from pyovn.northd.pipeline import Stage
from pyovn.packet import slot
from pyovn.schemas import nb


def blaming_inner_vip(question: Question, leg: Leg, cause: Fault) -> Fault:
    """The reason why a request went astray, if that is a translation to a VIP; otherwise `cause`.

    The fate stays that of `cause`.
    """
    if leg is not question.there or leg.seen_destination == leg.destination or not question.traffic.port:
        return cause
    vip = with_port(leg.seen_destination, leg.tables[-1].packet[slot.TP_DST])
    inner = next(
        (
            row
            for row in _nearby(question, leg)
            if vip in row.vips and (row.protocol or "tcp") == question.traffic.protocol
        ),
        None,
    )
    found = _translation(question, leg, vip, inner.vips[vip] or Blank("IP:PORT")) if inner else None
    if inner is None or found is None:
        return cause
    fact = (
        f"{found.sentence} to {vip}, a VIP of {balancer_title(question, inner)}, and OVN does not balance a "
        "translated packet again"
    )
    return replace(
        found, sentence=fact if cause.is_lost else f"{fact}; {cause.sentence}", fate=cause.fate, missing=cause.missing
    )


def _nearby(question: Question, leg: Leg) -> list[nb.LoadBalancer]:
    """The load balancers of the routers on the path and of their switches. Other tenants may have the same VIPs."""
    network = question.network
    routers = {table.datapath.uuid for table in leg.tables if table.datapath.is_router}
    datapaths = routers | {side.datapath for router in routers for side in network.peers(router)}
    return question.northbound.among(
        nb.LoadBalancer, "_uuid", sorted({uuid for each in datapaths for uuid in balancers_of(network, each)})
    )


def _translation(question: Question, leg: Leg, vip: str, backends: str) -> Fault | None:
    """The row that has translated the packet to `vip`, with the command that sends it to the `backends` instead.

    The caller must complete the sentence.
    """
    traffic = question.traffic
    outer = with_port(leg.destination, traffic.port)
    if row := used_balancer(question, leg):
        name = question.balancer_name(row)
        listed = row.vips.get(outer, "").split(",")
        direct = ",".join(backends if each == vip else each for each in listed)
        remedy = (nbctl("--may-exist", "lb-add", name, outer, direct),) if vip in listed else ()
        return Fault(
            f"{balancer_title(question, row)} forwards it", Row("Load_Balancer", name, "vips", row.uuid), remedy
        )
    for table in leg.tables:
        if table.stage == Stage.LR_IN_DNAT and (rule := question.of_router(table, nb.NAT, "nat")):
            name = f"{leg.destination}-{traffic.protocol}-{traffic.port}"
            router = question.record(table.datapath)
            command = nbctl("lb-add", name, outer, backends, traffic.protocol, "--", "lr-lb-add", router, name)
            decided = Row("NAT", f"{rule.type} {rule.external_ip}", "logical_ip", rule.uuid)
            return Fault(f"the {rule.type} rule for {rule.external_ip} translates it", decided, (command,))
    return None
