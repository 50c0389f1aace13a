"""Answers whether a VM gets DNS replies, from OVN's own records or from its servers: `pyovn why VM dns [NAME]`."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NamedTuple

from pyovn.catalogue.fault import Fate, Fault, Row
from pyovn.core.listing import some_of
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.answer import decide
from pyovn.diagnostics.engine.explain.outdated import outdated_at
from pyovn.diagnostics.engine.explain.question import PacketKind, Question
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.engine.explain.traces import traced
from pyovn.diagnostics.engine.explain.verdict import YES, judged, of_any
from pyovn.diagnostics.engine.reach.traffic import CLIENT_PORT
from pyovn.diagnostics.model.endpoints.groups import single_end
from pyovn.diagnostics.model.endpoints.names import addresses_of_record, dns_rows
from pyovn.diagnostics.model.endpoints.translations import is_inside_address
from pyovn.diagnostics.model.network.addresses import is_private
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.words import called
from pyovn.diagnostics.model.outside.routers import external_gateways, stated_machines
from pyovn.northd.pipeline import Stage
from pyovn.packet import dns
from pyovn.packet.flow import UDP

QUERY = PacketKind(UDP, CLIENT_PORT, dns.PORT)
MAX_NAME = 253
_NAME = re.compile(r"(?:[a-z0-9_-]{1,63}\.)*[a-z0-9_-]{1,63}\.?")
_ASK_THE_SERVER = "add --probe on the VM's host to send the query"


class Record(NamedTuple):
    row: str
    """The UUID of its DNS row."""
    addresses: tuple[str, ...]


class Lookup(NamedTuple):
    """A query to one server, and its predicted result."""

    question: Question
    answer: Answer
    name: str = ""
    """The full name that the VM asks for; empty if any name would do."""
    record: Record | None = None
    """The record from which OVN answers, so that the query does not get to the server."""


def checked_name(text: str) -> str:
    """A name in lower case. Raises `Unclear`."""
    if len(text) > MAX_NAME or not _NAME.fullmatch(text.lower()):
        raise Unclear(f"{text} is not a DNS name")
    return text.lower()


def lookups(question: Question, servers: Sequence[str], domains: Sequence[str], name: str) -> list[Lookup]:
    """A lookup for each server, the best first.

    `domains` are those in which the VM searches for a `name`, which may be empty.
    """
    found = []
    for address in servers:
        if goal := single_end(question.network, address, question.start):
            asked = replace(question, goal=goal, traffic=QUERY)
            found.append(_of_name(asked, _full_names(name, domains)) if name else _of_any_name(asked))
    verdicts = [each.answer.verdict for each in found]
    if found:
        found.insert(0, found.pop(verdicts.index(of_any(verdicts))))
    return found


def answer_of(found: Sequence[Lookup]) -> Answer:
    """The answer for the best of the `lookups`, with a note for each other server that fails."""
    best, *others = found
    notes = [each.answer.sentence for each in others if not each.answer.reached]
    return replace(best.answer, notes=(*best.answer.notes, *notes))


def _full_names(name: str, domains: Sequence[str]) -> list[str]:
    """The names that a resolver tries, in its order."""
    if name.endswith("."):
        return [name.removesuffix(".")]
    searched = [f"{name}.{domain}" for domain in domains]
    return [name, *searched] if "." in name else [*searched, name]


def _records(question: Question) -> dict[str, Record]:
    """The records of the sender's switch that have addresses, by name. OVN answers from all rows that have a name."""
    assert question.start.port is not None
    records: dict[str, Record] = {}
    for row in dns_rows(question.network, question.start.port.datapath):
        for name, value in row.records.items():
            if addresses := tuple(addresses_of_record(value)):
                earlier = records.get(name, Record(row.uuid, ()))
                records[name] = Record(earlier.row, tuple(dict.fromkeys(earlier.addresses + addresses)))
    return records


def _is_looked_up(attempts: Sequence[Question]) -> bool:
    """Whether the query gets to the stage in which the sender's switch looks its name up."""
    steps = (step for each in attempts if each.there and each.there.resolved for step in each.there.tables)
    return any(step.stage is Stage.LS_IN_DNS_LOOKUP and "dns_lookup" in step.actions for step in steps)


def _by_ovn(question: Question, to_server: Answer, sentence: str) -> Answer:
    """The *yes* for a query that the VM's own host answers."""
    port = question.start.port
    assert port is not None
    answer = Answer(to_server.source, to_server.destination, to_server.traffic, sentence, to_server.way[:2])
    return judged(answer, outdated_at(question, port))


def _about_server(answer: Answer) -> Answer:
    if answer.reached:
        return answer.continued(", its DNS server")
    return replace(answer, sentence=f"for the DNS server {answer.destination}, {answer.sentence}")


def _of_any_name(question: Question) -> Lookup:
    to_server = decide(question)
    attempts = traced(question)
    records = _records(question)
    answer = _about_server(to_server)
    if to_server.reached:
        return Lookup(question, _with_doubt_about_server(attempts[0], answer))
    if not records:
        return Lookup(question, answer)
    if _is_own_router(question) and _is_looked_up(attempts):
        sentence = (
            f"OVN answers {question.start.name} for the names in its switch's DNS records, such as {min(records)}"
        )
        answer = _by_ovn(question, to_server, sentence)
        note = f"other names are not resolved, because the DNS server {to_server.destination} is the VM's router"
        return Lookup(question, replace(answer, notes=(*answer.notes, note)), min(records), records[min(records)])
    note = "OVN may still answer for the names in this switch's DNS records"
    return Lookup(question, replace(answer, notes=(*answer.notes, note)))


def _is_own_router(question: Question) -> bool:
    assert question.start.port is not None
    return any(
        str(address) in question.goal.addresses for _, address in question.network.routers(question.start.port.datapath)
    )


def _with_doubt_about_server(attempt: Question, answer: Answer) -> Answer:
    """A *yes* is not certain for a private address that is only assumed to be a machine outside."""
    network = attempt.network
    there = attempt.there
    if there is None or there.departed is None or there.departed.kind != "localnet" or attempt.goal.port:
        return answer
    server = there.seen_destination
    gateways = map(str, external_gateways(network, there.departed.datapath))
    if (
        not is_private(server)
        or server in stated_machines(network)
        or server in gateways
        or is_inside_address(network, attempt.goal)
    ):
        return answer
    doubt = Fault(
        f"no database shows whether the DNS server {server} exists", fate=Fate.UNKNOWN, missing=f"the machine {server}"
    )
    return replace(judged(answer, [doubt]), advice=(_ASK_THE_SERVER,))


def _of_name(question: Question, names: Sequence[str]) -> Lookup:
    to_server = decide(question)
    records = _records(question)
    known = next((name for name in names if name in records), "")
    if known and _is_looked_up(traced(question)):
        sentence = f"OVN resolves {known} for {question.start.name}: {some_of(records[known].addresses)}"
        return Lookup(question, _by_ovn(question, to_server, sentence), known, records[known])
    answer = _about_server(to_server)
    if known:
        return Lookup(question, answer, known)
    assert question.start.port is not None
    lacking = (
        f"switch {called(question.network.datapath(question.start.port.datapath))} has no DNS record for {names[0]}"
    )
    similar = sorted(name for name in records if name.lower().partition(".")[0] == names[0].partition(".")[0])
    row = None
    if similar:
        lacking += f", but has {some_of(similar)}"
        row = Row("DNS", similar[0], "records", records[similar[0]].row)
    if not to_server.reached:
        return Lookup(question, replace(answer, sentence=f"{lacking}; {answer.sentence}"), names[0])
    doubt = Fault(
        f"{lacking}; only the DNS server {to_server.destination} knows whether the name exists",
        row,
        fate=Fate.PERHAPS_LOST,
    )
    answer = judged(replace(answer, verdict=YES), [doubt])
    return Lookup(question, replace(answer, advice=(_ASK_THE_SERVER,)), names[0])
