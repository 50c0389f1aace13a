"""Applies `pyovn why --size` to an answer: compares a packet's size with the MTUs that the databases and this host
show.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice

from pyovn.catalogue.fault import Fate, Fault, Row, Stop
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.answer import with_entry
from pyovn.diagnostics.engine.explain.causes.hosts import around_tunnels, own_tunnel
from pyovn.diagnostics.engine.explain.notes import machine_mtu, overhead
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.explain.rate_limits import rate_limits
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.engine.explain.stops import AT_SENDER, at_step, order_of
from pyovn.diagnostics.engine.explain.traces import trace_paths
from pyovn.diagnostics.engine.explain.verdict import judged
from pyovn.diagnostics.model.network.hosts import all_hosts
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import RouterPortOptions


def with_size(question: Question, answer: Answer, size: int) -> Answer:
    """The answer for IP packets of `size` bytes that must not be fragmented."""
    if not answer.reached:
        return answer
    question = _with_receiver(question, answer)
    limits = [
        *_of_machines(question, answer, size),
        *_of_routers(question, answer, size),
        *_of_tunnels(question, answer, size),
        *_of_rate_limits(question, size),
    ]
    limits.sort(key=lambda limit: order_of(limit.stop or AT_SENDER))
    answer = judged(replace(answer.continued(f", with packets of {size} bytes"), passes=""), limits)
    if not answer.reached:
        return replace(answer, depends=(), advice=("send smaller packets, or raise that limit",))
    return replace(answer, depends=(*answer.depends, *_assumptions(question, answer, size)))


def _with_receiver(question: Question, answer: Answer) -> Question:
    """The question with the port that a floating IP or a VIP leads to."""
    if question.goal.port or len(answer.way) < 2 or answer.way[-1].kind != "port":
        return question
    receiver = question.network.port(answer.way[-2].outport)
    return replace(question, goal=question.goal._replace(port=receiver))


def _of_machines(question: Question, answer: Answer, size: int) -> Iterator[Fault]:
    mtu = machine_mtu(question, default=0)
    if 0 < mtu < size:
        of_sender = machine_mtu(replace(question, goal=question.start), default=size)
        stop = AT_SENDER if of_sender < size else _at(answer, len(answer.way) - 2)
        sentence = f"packets of {size} bytes do not fit the MTU {mtu} that DHCP or a device gives to one of the VMs"
        yield Fault(sentence, stop=stop)


def _at(answer: Answer, hop: int) -> Stop:
    return Stop("request" if hop < len(answer.way) else "reply", hop)


def _of_routers(question: Question, answer: Answer, size: int) -> Iterator[Fault]:
    stops: dict[str, Stop] = {}
    for position, hop in enumerate((*answer.way, *answer.back)):
        if hop.kind == "router":
            for name in filter(None, (hop.inport, hop.outport)):
                stops.setdefault(name, _at(answer, position))
    for name, stop in stops.items():
        row = question.northbound.named(nb.LogicalRouterPort, name)
        mtu = RouterPortOptions.gateway_mtu(row.options) if row else 0
        if row is None or not 0 < mtu < size:
            continue
        sentence = f"packets of {size} bytes exceed the gateway_mtu {mtu} of {name}"
        column = Row("Logical_Router_Port", name, "options", row.uuid)
        if RouterPortOptions.gateway_mtu_bypass in row.options:
            sentence += ", unless they match its gateway_mtu_bypass"
            yield Fault(sentence, column, fate=Fate.PERHAPS_LOST, stop=stop)
        else:
            yield Fault(f"{sentence}; the router tells the sender to use smaller ones", column, stop=stop)


def _of_rate_limits(question: Question, size: int) -> Iterator[Fault]:
    """The limits whose burst is too small for one packet, on the first path that the traffic can take."""
    for attempt in islice(trace_paths(with_entry(question)), 1):
        for leg in attempt.legs:
            for limit in rate_limits(attempt, leg):
                if sentence := limit.lacks_room_for(size):
                    yield Fault(sentence, limit.culprit, stop=limit.stop)


def _host_pairs(question: Question, answer: Answer) -> list[tuple[int, int]]:
    """The numbers of the hosts at the ends of each tunnel of the path."""
    network = question.network
    numbers = {host.title: network.host_number(host.uuid) for host in all_hosts(network)} if answer.tunnels else {}
    return [(numbers[one], numbers[other]) for one, other in answer.tunnels if one in numbers and other in numbers]


def _of_tunnels(question: Question, answer: Answer, size: int) -> Iterator[Fault]:
    for one, other in _host_pairs(question, answer):
        row = own_tunnel(question, one, other) or own_tunnel(question, other, one)
        added = overhead(question, other)
        if row is not None and row.mtu and row.mtu < size + added:
            reason = f"it adds {added} bytes, and {row.status.get('tunnel_egress_iface')} has the MTU {row.mtu}"
            sentence = f"packets of {size} bytes do not fit through the tunnel {row.name}: {reason}"
            yield Fault(sentence, stop=_before_tunnel(question, (one, other)))


def _before_tunnel(question: Question, ends: tuple[int, int]) -> Stop | None:
    """The first place at which the request or the reply takes the tunnel between two hosts."""
    for attempt in trace_paths(with_entry(question)):
        for leg in attempt.legs:
            for near, far in around_tunnels(attempt, leg):
                if {near.host, far.host} == set(ends):
                    return at_step(attempt, leg, near)
    return None


def _assumptions(question: Question, answer: Answer, size: int) -> Iterator[str]:
    if not machine_mtu(question, default=0):
        yield f"an MTU of at least {size} in the VMs"
    if added := max((overhead(question, other) for _, other in _host_pairs(question, answer)), default=0):
        yield f"an MTU of at least {size + added} between the hosts"
    if answer.uplinks:
        yield f"an MTU of at least {size} on the physical network"
