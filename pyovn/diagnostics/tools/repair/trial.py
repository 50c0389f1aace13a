"""Tests the fix that `pyovn why` suggests on copies of the databases.

Reports which further commands are needed, and which other traffic it allows. A fix that does not repair the traffic, or
closes traffic that works, becomes advice.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import NamedTuple

from pyovn.catalogue.fix import Fix, is_testable, line_of, notes_of
from pyovn.catalogue.kinds import Kind
from pyovn.core.listing import counted
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.outdated import NOT_COMPILED
from pyovn.diagnostics.engine.explain.result import OTHER_ZONE, Answer
from pyovn.diagnostics.model.database.versions import KNOWN
from pyovn.diagnostics.model.endpoints.lookup import owners
from pyovn.diagnostics.model.network.addresses import is_private
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.tools.policy.consequences import OTHER_ZONES, Consequences, consequences
from pyovn.diagnostics.tools.policy.difference import TrafficChange
from pyovn.diagnostics.tools.policy.preview import Preview
from pyovn.diagnostics.tools.repair import TESTING
from pyovn.diagnostics.tools.repair.side_effects import ALSO_RESTORES, side_effects
from pyovn.packet.address_objects import as_network
from pyovn.schemas import nb

MAX_COMMANDS = 12
MAX_SERVERS = 16
ONLY_THIS_ZONE = "; other traffic was compared only in this zone"


type Apply = Callable[[Sequence[Fix], Preview], str]
"""Writes the rows that some commands would cause, and returns the error if there is one."""


class Copy(NamedTuple):
    """A copy of the databases, and the way to ask the user's question in it."""

    preview: Preview
    ask: Callable[..., Answer]
    """Takes whether the hosts count, and optionally `needs_cause`."""
    apply: Apply
    on_hosts: bool
    max_steps: int | None
    max_names: int
    progress: Callable[[str], None]
    is_zone_named: bool = False
    """Whether the caller adds to the effect which availability zone has been compared."""


def with_tested_fix(original: Answer, copy: Copy) -> Answer:
    """A negative answer, with any further commands that its fix needs, and with their effect on other traffic.

    The fix must satisfy `is_testable`.
    """
    preview = copy.preview
    ask = copy.ask
    on_hosts = copy.on_hosts
    unchanged = ask(on_hosts)
    if reason := patch_behind(unchanged):
        return replace(original, effect=f"not tested; {reason}")
    if _always_passes(unchanged):
        return _waiting_for_northd(original)
    blames_acl = original.row is not None and original.row.table == "ACL"
    fails_only_on_hosts = on_hosts and not blames_acl and _always_passes(ask(False))

    repair = _apply_until_repaired(original, copy)
    notes = dict.fromkeys([*notes_of(repair.commands), *original.notes])
    answer = replace(original, remedy=repair.commands, notes=tuple(notes))
    if repair.error:
        return _withhold_fix(answer, f"a copy of the database rejects the fix: {repair.error}")
    if reason := patch_behind(repair.after):
        return replace(answer, effect=f"not tested; {reason}")
    if not _always_passes(repair.after):
        return _withhold_fix(answer, f"not enough; in a test copy, {repair.after.sentence}")

    effect = _effect_of_success(repair.after, repair.assumptions)
    if on_hosts:
        with_hosts = ask(True)
        if not with_hosts.reached:
            effect = _effect_if_hosts_must_act(original, with_hosts)
    if fails_only_on_hosts:
        effect += f"; {ALSO_RESTORES}"
    if preview.newer_release:
        effect += f"; the copy was compiled with the rules of OVN {KNOWN}"
    answer = replace(answer, effect=effect)

    copy.progress(f"{TESTING}: looking for other traffic that it opens or closes")
    return with_other_traffic(answer, original, repair.after, copy, restores_more=fails_only_on_hosts)


def _waiting_for_northd(original: Answer) -> Answer:
    """The answer if the unchanged copy allows the traffic: its flows have changes that the real ones still lack."""
    obsolete_notes = (NOT_COMPILED, *notes_of(original.remedy))
    notes = [f"the northbound database already allows it, but {NOT_COMPILED}"]
    notes += [note for note in original.notes if note not in obsolete_notes]
    return replace(original, row=None, remedy=(), owner=(), notes=tuple(notes), leads=None)


class _Repair(NamedTuple):
    commands: tuple[Fix, ...]
    after: Answer
    """The answer in the copy after the commands, without the hosts."""
    assumptions: list[str]
    """The reactions of hosts and clouds that the copy has taken for granted."""
    error: str
    """The copy's reason for refusing a command."""


def _apply_until_repaired(original: Answer, copy: Copy) -> _Repair:
    """Apply the fix and ask again, as long as that brings a new fix. One fault can hide the next."""
    preview = copy.preview
    commands = list[Fix]()
    assumptions = list[str]()
    answer = original
    error = ""
    while is_testable(answer.remedy) and not error:
        if answer.remedy[-1] in commands or len(set(commands)) >= MAX_COMMANDS:
            break
        commands += answer.remedy
        copy.progress(f"{TESTING}: applying {counted(len(commands), 'command')} to the copy")
        error = copy.apply(answer.remedy, preview)
        if preview.pass_health_checks():
            assumptions.append("the backends pass their health checks")
        if preview.claim_gateway_ports():
            assumptions.append("the host of the gateway router binds its new ports")
        try:
            answer = copy.ask(False)
        except Unclear as unclear:
            answer = replace(original, sentence=str(unclear), remedy=())

    if not all(command.is_nbctl for command in commands):
        assumptions.append("the cloud writes the expected rows")
    return _Repair(tuple(dict.fromkeys(commands)), answer, assumptions, error)


def _effect_if_hosts_must_act(original: Answer, with_hosts: Answer) -> str:
    """The copy has no ovn-controller, so it cannot verify a fix to which a host would have to react."""
    reason = f"the copy has no hosts that could react, and so {with_hosts.sentence}"
    if row := with_hosts.row:
        lacks_binding = row.table == "Logical_Switch_Port" and row.column == "name"
        is_new_port = row.table == "Interface" and not original.way
        if lacks_binding or is_new_port:
            reason = "only a real host can bind the port"
    return f"not verified; the logical network of a test copy allows the traffic, but {reason}"


def patch_behind(answer: Answer) -> str:
    """The reason why an answer in a copy is not certain, if that is a patch of a fork."""
    patch = None if answer.certain else answer.evidence_of(Kind.PATCH_OF_FORK)
    return patch.sentence if patch else ""


def _always_passes(answer: Answer) -> bool:
    return answer.reached and answer.always is not False


def _effect_of_success(after: Answer, assumed: Sequence[str]) -> str:
    """The effect of a fix that works. `assumed` has the conditions on which the test relies."""
    effect = "the traffic passes in a test copy of the network"
    if assumed:
        effect += f", assuming that {' and '.join(dict.fromkeys(assumed))}"
    if after.always is None:
        effect += ", but perhaps not through every backend or route"
    if not after.certain:
        effect += f", but that is not certain: {after.notes[-1]}"
    return effect + OTHER_ZONE if after.arrival and after.arrival.leaves_zone else effect


def _withhold_fix(found: Answer, effect: str) -> Answer:
    """The answer with advice in place of the commands that have failed their test."""
    commands = " and ".join(f"`{line_of(each)}`" for each in found.remedy)
    advice = f"no fix has passed the test; read its effect before you try {commands}"
    return replace(found, remedy=(), advice=(*found.advice, advice, *found.guesses), effect=effect)


def with_other_traffic(
    answer: Answer, original: Answer, after: Answer, copy: Copy, *, restores_more: bool = False
) -> Answer:
    """The answer with the traffic that its fix opens and closes.

    `original` and `after` are the answers before and after the fix. With `restores_more`, it repairs a fault of the
    hosts, and so opens traffic that the comparison cannot show.
    """
    preview = copy.preview
    max_steps = copy.max_steps
    max_names = copy.max_names
    changes = _consequences_of_fix(preview, max_steps)
    other_changes = [
        change
        for change in changes.reachability
        if not _is_asked(change, original, after) and not _is_of_unused_name(change, preview)
    ]
    _, fixed_network = preview.networks()
    opens, closes, is_harmful = side_effects(fixed_network, other_changes, max_names)

    named_ports = set(original.ports_briefly)
    for change in other_changes:
        line = change.line
        named_ports.update(line.senders_briefly[:max_names], line.senders[:1])
        named_ports.update(line.targets_briefly[:max_names], line.targets[:1])

    effect = answer.effect
    if is_harmful:
        effect += "; but the change closes traffic that works"
    if changes.left_out:
        effect += "; " + "; ".join(changes.left_out)
        if max_steps:
            effect += "; --preview tests more"
    elif not opens and not changes.behind and not is_harmful and not restores_more:
        effect += "; the test found no other traffic that it opens"
    if OTHER_ZONES in changes.not_examined and not copy.is_zone_named:
        effect += ONLY_THIS_ZONE

    conditions = [f"{need.table} {need.row}: {need.sentence}" for need in changes.dependencies]
    answer = replace(
        answer,
        effect=effect,
        opens=opens,
        closes=closes,
        changes=changes.reachability,
        depends=(*answer.depends, *conditions),
        ports_briefly=tuple(named_ports),
    )
    return _withhold_fix(answer, effect) if is_harmful else answer


def _consequences_of_fix(preview: Preview, max_steps: int | None) -> Consequences:
    # NAT lets replies return for requests that have left before too, and ACLs may allow these only for some servers.
    changes_nat = any(change.table is nb.NAT for change in preview.rows)
    servers = _named_servers(preview) if changes_nat else ()
    if not max_steps or len(servers) <= MAX_SERVERS:
        return consequences(preview, None, max_steps, servers=servers)

    changes = consequences(preview, None, max_steps, servers=servers[:MAX_SERVERS])
    limit = f"only {MAX_SERVERS} of the public prefixes in ACLs were checked"
    return replace(changes, left_out=(*changes.left_out, limit))


def _named_servers(preview: Preview) -> tuple[str, ...]:
    """One address of each public prefix in ACLs and address sets, unless a VM has it."""
    network = ReadNetwork(*preview.fetches)
    found = set[str]()
    texts = [row.match for row in network.northbound.where(nb.ACL)]
    texts += (" ".join(row.addresses) for row in preview.stores[0].rows(nb.AddressSet).values())
    for word in set(re.findall(r"[\w.:/]+", " ".join(texts))):
        with suppress(ValueError):
            prefix = as_network(word, strict=False)
            if prefix.prefixlen and not (
                prefix.is_multicast or prefix.is_reserved or prefix.is_link_local or prefix.is_unspecified
            ):
                found.add(str(next(iter(prefix.hosts()))))
    return tuple(each for each in sorted(found) if not is_private(each) and not owners(network, each))


def _is_asked(change: TrafficChange, before: Answer, after: Answer) -> bool:
    """Whether a change affects only the traffic that the question is about."""
    line = change.line
    if change.change != "gained" or line.pairs != 1 or line.traffic != before.traffic:
        return False

    sender_names = {before.source}
    target_names = {before.destination, after.destination.rpartition("@")[2]}
    if datapaths := [hop for hop in after.way if hop.inport]:
        sender_names.add(datapaths[0].inport)
        target_names.add(datapaths[-1].outport)
    has_sender = not sender_names.isdisjoint([*line.senders, *line.senders_briefly])
    has_target = not target_names.isdisjoint([*line.targets, *line.targets_briefly])
    return has_sender and has_target


def _is_of_unused_name(change: TrafficChange, preview: Preview) -> bool:
    """Whether a change is only that of a port which no host has bound, and whose name the fix removes."""
    before, after = preview.networks()
    for names in (change.line.senders, change.line.targets):
        ports = [before.port(name) for name in names]
        if ports and all(port and not port.kind and not port.chassis and not after.port(port.name) for port in ports):
            return True
    return False
