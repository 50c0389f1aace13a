"""Tests the fix that `pyovn why` suggests on copies of the databases.

Reports which further commands are needed, and which other traffic it allows. A fix that does not repair the traffic, or
closes traffic that works, becomes advice.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from io import StringIO
from ipaddress import ip_network
from typing import Any

from pyovn.catalogue.fix import Fix, is_testable, notes_of
from pyovn.cli import nbctl
from pyovn.cli.client import ServerError
from pyovn.cli.copies import ReadOnlyClient
from pyovn.cli.why.preview import MAX_STEPS
from pyovn.cli.why.side_effects import ALSO_RESTORES, side_effects
from pyovn.cli.why.text import MAX_NAMES, TESTING
from pyovn.core.listing import counted
from pyovn.core.value import replace
from pyovn.diagnostics.database.versions import KNOWN
from pyovn.diagnostics.endpoints.lookup import owners
from pyovn.diagnostics.explain.outdated import NOT_COMPILED
from pyovn.diagnostics.explain.result import OTHER_ZONE, Answer
from pyovn.diagnostics.network.addresses import is_private
from pyovn.diagnostics.network.errors import Unclear
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.policy.consequences import OTHER_ZONES, consequences
from pyovn.diagnostics.policy.difference import TrafficChange
from pyovn.diagnostics.policy.preview import Preview
from pyovn.schemas import nb

MAX_COMMANDS = 12
MAX_SERVERS = 16
ONLY_THIS_ZONE = "; other traffic was compared only in this zone"


class PreviewClient(ReadOnlyClient):
    """A `Client` that commits its transactions to a `Preview` instead of a server."""

    def __init__(self, preview: Preview) -> None:
        super().__init__(preview.stores[0].database, "the copy")
        self._preview = preview

    def call(self, method: str, params: list[Any], /) -> Any:
        if method != "transact" or all(operation["op"] == "select" for operation in params[1:]):
            return super().call(method, params)
        if (error := self._preview.transact(params[1:])) is not None:
            raise ServerError(error)
        return [{"uuid": ["uuid", ""]} for _ in params[1:]]


def tried(
    original: Answer,
    preview: Preview,
    ask: Callable[[bool], Answer],
    *,
    on_hosts: bool = True,
    max_steps: int | None = MAX_STEPS,
    max_names: int = MAX_NAMES,
    progress: Callable[[str], None] = lambda text: None,
) -> Answer:
    """Test the fix of a negative answer on a copy; it must satisfy `is_testable`. `ask` repeats the question in the
    copy, with or without the hosts' state.

    Returns the answer with any further commands that are needed, and with the fix's effect on other traffic.
    """
    # If the traffic already passes in the copy, no fix is needed: the copy's logical flows include changes that the
    # real ovn-northd has not processed yet.
    unchanged = ask(on_hosts)
    if reason := patch_behind(unchanged):
        return replace(original, effect=f"not tested; {reason}")
    if _always_passes(unchanged):
        delay = f"the northbound database already allows it, but {NOT_COMPILED}"
        obsolete = NOT_COMPILED, *notes_of(original.remedy)
        notes = (delay, *(note for note in original.notes if note not in obsolete))
        return replace(original, row=None, remedy=(), owner=(), notes=notes, leads=None)
    is_of_hosts = on_hosts and not (original.row and original.row.table == "ACL") and _always_passes(ask(False))
    commands = list[str]()
    after = original
    error = ""
    assumed = list[str]()
    while (
        not error
        and is_testable(after.remedy)
        and after.remedy[-1] not in commands
        and len(set(commands)) < MAX_COMMANDS
    ):
        commands += after.remedy
        progress(f"{TESTING}: applying {counted(len(commands), 'command')} to the copy")
        error = apply_fixes(after.remedy, preview)
        if preview.pass_health_checks():
            assumed.append("the backends pass their health checks")
        if preview.claim_gateway_ports():
            assumed.append("the host of the gateway router binds its new ports")
        try:
            after = ask(False)
        except Unclear as unclear:
            after = replace(original, sentence=str(unclear), remedy=())
    found = replace(
        original,
        remedy=tuple(dict.fromkeys(commands)),
        notes=tuple(dict.fromkeys((*notes_of(commands), *original.notes))),
    )
    if error:
        return _withheld(found, f"a copy of the database rejects the fix: {error}")
    if reason := patch_behind(after):
        return replace(found, effect=f"not tested; {reason}")
    if not _always_passes(after):
        return _withheld(found, f"not enough; in a test copy, {after.sentence}")
    if not all(isinstance(each, Fix) and each.is_nbctl for each in commands):
        assumed.append("the cloud writes the expected rows")
    effect = _success(after, assumed)
    # The copy has no ovn-controller, so report a fix as not verified if hosts would have to act on it.
    if on_hosts and not (hosted := ask(True)).reached:
        is_unbound = hosted.row is not None and (hosted.row.table, hosted.row.column) == ("Logical_Switch_Port", "name")
        is_unbound |= hosted.row is not None and hosted.row.table == "Interface" and not original.way
        reason = (
            "only a real host can bind the port" if is_unbound else f"with the hosts as they are now, {hosted.sentence}"
        )
        effect = f"not verified; the logical network of a test copy allows the traffic, but {reason}"
    if is_of_hosts:
        effect += f"; {ALSO_RESTORES}"
    if preview.newer_release:
        effect += f"; the copy was compiled with the rules of OVN {KNOWN}"
    progress(f"{TESTING}: looking for other traffic that it opens or closes")
    return with_other_traffic(
        replace(found, effect=effect), original, after, preview, max_steps=max_steps, max_names=max_names
    )


def patch_behind(answer: Answer) -> str:
    """The reason why an answer in a copy is not certain, if that is a patch of a fork."""
    return "" if answer.certain else answer.fork_doubt


def _always_passes(answer: Answer) -> bool:
    return answer.reached and answer.always is not False


def _success(after: Answer, assumed: Sequence[str]) -> str:
    """The effect of a fix that works. `assumed` has the conditions on which the test relies."""
    effect = "the traffic passes in a test copy of the network"
    if assumed:
        effect += f", assuming that {' and '.join(dict.fromkeys(assumed))}"
    if after.always is None:
        effect += ", but perhaps not through every backend or route"
    if not after.certain:
        effect += f", but that is not certain: {after.notes[-1]}"
    return effect + OTHER_ZONE if after.leaves_zone else effect


def _withheld(found: Answer, effect: str) -> Answer:
    """The answer with advice in place of the commands that have failed their test."""
    commands = " and ".join(f"`{each}`" for each in found.remedy)
    advice = (
        f"no command has passed the test; decide by its effect whether this is the change that you want: {commands}"
    )
    return replace(found, remedy=(), advice=(*found.advice, advice, *found.guesses), effect=effect)


def with_other_traffic(
    found: Answer, original: Answer, after: Answer, preview: Preview, *, max_steps: int | None, max_names: int
) -> Answer:
    """The answer with the traffic that its fix opens and closes. `original` and `after` are the answers before and
    after the fix.
    """
    # NAT lets replies return for requests that have left before too, and ACLs may allow these only for some servers.
    servers = _named_servers(preview) if any(change.table is nb.NAT for change in preview.rows) else ()
    changes = consequences(preview, None, max_steps, servers=servers[: MAX_SERVERS if max_steps else None])
    if max_steps and len(servers) > MAX_SERVERS:
        changes = replace(
            changes, left_out=(*changes.left_out, f"only {MAX_SERVERS} of the public prefixes in ACLs were checked")
        )
    others = [
        each
        for each in changes.reachability
        if not _is_asked(each, original, after) and not _is_of_unused_name(each, preview)
    ]
    opens, closes, is_harmful = side_effects(preview.networks()[1], others, max_names)
    ports = set(original.ports_briefly)
    for line in (each.line for each in others):
        ports.update(
            line.senders_briefly[:max_names], line.targets_briefly[:max_names], line.senders[:1], line.targets[:1]
        )
    effect = f"{found.effect}; but the change closes traffic that works" if is_harmful else found.effect
    if changes.left_out:
        effect = "; ".join((effect, *changes.left_out, *(["--preview tests more"] if max_steps else [])))
    elif not opens and not changes.behind and not is_harmful and ALSO_RESTORES not in effect:
        effect += "; the test found no other traffic that it opens"
    if OTHER_ZONES in changes.not_examined:
        effect += ONLY_THIS_ZONE
    needs = tuple(f"{each.table} {each.row}: {each.sentence}" for each in changes.dependencies)
    found = replace(found, opens=opens, closes=closes, changes=changes.reachability, ports_briefly=tuple(ports))
    found = replace(found, effect=effect, depends=(*found.depends, *needs))
    return _withheld(found, effect) if is_harmful else found


def _named_servers(preview: Preview) -> tuple[str, ...]:
    """One address of each public prefix in ACLs and address sets, unless a VM has it."""
    network = ReadNetwork(*preview.fetches)
    found = set[str]()
    texts = [row.match for row in network.northbound.where(nb.ACL)]
    texts += (" ".join(row.addresses) for row in preview.stores[0].rows(nb.AddressSet).values())
    for word in set(re.findall(r"[\w.:/]+", " ".join(texts))):
        with suppress(ValueError):
            prefix = ip_network(word, strict=False)
            if prefix.prefixlen and not (
                prefix.is_multicast or prefix.is_reserved or prefix.is_link_local or prefix.is_unspecified
            ):
                found.add(str(next(iter(prefix.hosts()))))
    return tuple(each for each in sorted(found) if not is_private(each) and not owners(network, each))


def apply_fixes(remedy: Sequence[str], preview: Preview) -> str:
    """Write the rows that the commands would cause. Returns the error, if there is one."""
    output = StringIO()
    for each in remedy:
        assert isinstance(each, Fix)
        if each.change and nbctl.run(
            list(map(str, each.change)), {}, out=output, err=output, connect=lambda target: PreviewClient(preview)
        ):
            return output.getvalue().splitlines()[-1]
    return ""


def _is_asked(change: TrafficChange, before: Answer, after: Answer) -> bool:
    """Whether a change affects only the traffic that the question is about."""
    line = change.line
    passed = [hop for hop in after.way if hop.inport]
    senders = {before.source, *(hop.inport for hop in passed[:1])}
    targets = {before.destination, after.destination.rpartition("@")[2], *(hop.outport for hop in passed[-1:])}
    is_pair = senders & {*line.senders, *line.senders_briefly} and targets & {*line.targets, *line.targets_briefly}
    return change.change == "gained" and line.pairs == 1 and bool(is_pair) and line.traffic == before.traffic


def _is_of_unused_name(change: TrafficChange, preview: Preview) -> bool:
    """Whether a change is only that of a port which no host has bound, and whose name the fix removes."""
    before, after = preview.networks()
    for names in (change.line.senders, change.line.targets):
        ports = [before.port(name) for name in names]
        if ports and all(port and not port.kind and not port.chassis and not after.port(port.name) for port in ports):
            return True
    return False
