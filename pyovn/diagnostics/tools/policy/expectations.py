"""Parses and checks expectations, the `must` and `never` lines of `pyovn check`."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from typing import NamedTuple

from pyovn.core.value import Value, replace
from pyovn.diagnostics.engine.explain.absent_hosts import old_flows
from pyovn.diagnostics.engine.explain.answer import traffic_of
from pyovn.diagnostics.engine.explain.listing import explained, hosts_of_parts, single_families
from pyovn.diagnostics.engine.explain.outdated import outdated, unchecked_hosts, used_by
from pyovn.diagnostics.engine.explain.result import Answer, Verdict
from pyovn.diagnostics.engine.explain.survey import Reachability, SurveyTerms, survey
from pyovn.diagnostics.engine.explain.traffic_lines import TrafficLine, lines
from pyovn.diagnostics.engine.explain.unknown import is_stranger, may_be_outside, not_followed, reviewed, undecided
from pyovn.diagnostics.engine.explain.verdict import NO, UNKNOWN, YES
from pyovn.diagnostics.engine.reach.space import Box, subtract, to_others
from pyovn.diagnostics.engine.reach.values import OUTPORT
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.endpoints.groups import OUTSIDE, EndGroup, EndSet, ends_in, find_groups, grouped
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, NEIGHBOR, End, end_of, is_shared_with_host
from pyovn.diagnostics.model.endpoints.routes import vms_on_routes
from pyovn.diagnostics.model.network.addresses import PortAddress, parse_address
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.ranges import Undecidable
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.outside.facts import missing_routes
from pyovn.diagnostics.model.outside.guests import further_addresses, held_by, pairs_behind
from pyovn.diagnostics.model.outside.segments import physical_ports, segment_name
from pyovn.diagnostics.model.outside.zones import all_remote_ports
from pyovn.diagnostics.tools.policy.exposure import ExposureTerms, arrivals, ways_not_followed
from pyovn.diagnostics.tools.policy.witness import Exposed, best_witness

OK = "ok"
FAILED = "failed"
UNCLEAR = "unclear"
NOT_EXAMINED = (
    "ARP, IPv6 neighbor discovery, MLD and other frames that are not IP",
    "packets of existing connections, and OVN's own replies to forged addresses",
    "packets that VMs forward on their own, and VM addresses that are in no database",
)
"""The traffic that no `never` line covers."""
TRUSTED = (
    "senders that forge addresses or headers, or send to broadcast or link-local addresses; "
    "machines on physical networks or in other availability zones (--well-behaved)"
)
SAMPLED = f"for `must`, internet addresses other than {' and '.join(INTERNET.addresses)}"
NODE_PORTS = (
    "for `must`, connections from source ports that are also the ports of VIPs on a router's addresses, "
    "such as NodePorts"
)
OTHER_ZONES = "for `must`, the part of a path that is in another availability zone"
FORWARDED = "packets that another availability zone translates, or forwards from the internet"
_COMMENT = re.compile(r"""('[^']*'|"(?:\\.|[^"\\])*"|\\.)|(?<!\S)#.*""")
"""Matches quoted text or a comment. `shlex` would also start a comment in the middle of a word."""


class Expectation(NamedTuple):
    """One `must` or `never` line of an expectations file."""

    line: int
    text: str
    must: bool
    source: str
    destination: str
    traffic: tuple[Box, ...]
    left_out: tuple[frozenset[str], ...] = ()
    """The keys of some senders, and of some targets, that the line names but that are not checked."""


class CheckResult(Value, frozen=True):
    """The result of checking one expectation: `ok`, `failed` or `unclear`."""

    line: int
    """The number of the line in the file."""
    expectation: str
    """The `must` or `never` line."""
    result: str
    """`ok`, `failed` or `unclear`."""
    error: str = ""
    """The reason if the result is unclear."""
    against: tuple[TrafficLine, ...] = ()
    """The traffic that violates the expectation."""
    example: Answer | None = None
    """The explanation for one packet that violates the expectation."""
    unknown: tuple[TrafficLine, ...] = ()
    """Traffic that may pass over a path outside OVN."""
    not_examined: tuple[str, ...] = ()
    """For a result that is `ok`, the traffic that the check did not cover."""
    only_ipv4: tuple[TrafficLine, ...] = ()
    """For `must`: traffic that passes only over IPv4, although both endpoints have both families."""
    only_ipv6: tuple[TrafficLine, ...] = ()
    """For `must`: traffic that passes only over IPv6, although both endpoints have both families."""
    incomplete: tuple[str, ...] = ()
    """For a `must` that is `ok`, a sentence for each availability zone on the paths whose databases were not given."""


def parse_expectations(name: str, text: str) -> list[Expectation]:
    """Parse lines of the form `must|never SRC DST [TRAFFIC…]`, with a shell's quotes and comments.

    Raises `Unclear` for the first invalid one.
    """
    expectations = []
    for number, line in enumerate(text.replace("\xa0", " ").split("\n"), 1):
        try:
            words = shlex.split(_COMMENT.sub(r"\1", line))
            if words:
                expectations.append(_expectation(number, words))
        except (Unclear, ValueError) as error:
            raise Unclear(f"{name}:{number}: {error}") from None
    if not expectations:
        raise Unclear(f"{name} contains no expectations; write lines such as: must web db tcp/5432")
    return expectations


def _expectation(number: int, words: list[str]) -> Expectation:
    if len(words) < 3 or words[0] not in ("must", "never"):
        raise Unclear("a line is `must SRC DST [TRAFFIC...]` or `never SRC DST [TRAFFIC...]`")
    must = words[0] == "must"
    return Expectation(
        number, shlex.join(words), must, words[1], words[2], traffic_of(words[3:] or ["icmp" if must else "all"])
    )


def check(network: ReadNetwork, expected: Expectation, on_hosts: bool, well_behaved: bool = False) -> CheckResult:
    """Check one expectation. A `never` line is not satisfied merely because a host is down or replies are lost."""
    found = _by_flows(network, expected, on_hosts, well_behaved)
    doubt = _outdated(network, expected) if found.result == OK and on_hosts else ""
    return CheckResult(expected.line, expected.text, UNCLEAR, doubt) if doubt else found


def groups_of(network: ReadNetwork, expected: Expectation) -> list[EndGroup]:
    """The senders and the targets of an expectation. Raises `Unclear`."""
    groups = list(find_groups(network, expected.source, expected.destination, not expected.must))
    return [
        grouped(end for end in ends_in(group) if end.key not in keys) for group, keys in zip(groups, expected.left_out)
    ] or groups


def ends_of(network: ReadNetwork, expected: Expectation) -> list[EndSet]:
    """The senders and the targets of an expectation. Empty if its names cannot be resolved."""
    try:
        return list(map(ends_in, groups_of(network, expected)))
    except Unclear:
        return []


def parts_of(network: ReadNetwork, expected: Expectation, *, on_hosts: bool = False) -> list[Reachability]:
    """The traffic of a `must` line. Empty if its names cannot be resolved."""
    try:
        senders, targets = groups_of(network, expected)
        return survey(network, senders, targets, SurveyTerms(expected.traffic, on_hosts))
    except Unclear:
        return []


@remembered
def _by_flows(network: ReadNetwork, expected: Expectation, on_hosts: bool, well_behaved: bool) -> CheckResult:
    try:
        groups = groups_of(network, expected)
        if expected.must:
            return _must(network, expected, groups, on_hosts)
        found = _never(network, expected, groups, well_behaved)
        doubt = next(_address_pairs(network, expected, groups, well_behaved), "") if found.result == OK else ""
        return CheckResult(expected.line, expected.text, UNCLEAR, doubt) if doubt else found
    except (Unclear, Undecidable) as error:
        return CheckResult(expected.line, expected.text, UNCLEAR, str(error))


def _must(network: ReadNetwork, expected: Expectation, groups: list[EndGroup], on_hosts: bool) -> CheckResult:
    parts = survey(network, groups[0], groups[1], SurveyTerms(expected.traffic, on_hosts))
    found = _judged(network, expected, parts, on_hosts=on_hosts)
    if found.result != OK:
        return found
    only_ipv4, only_ipv6 = single_families(network, parts)
    limits = (SAMPLED,) if any(INTERNET in group.get(OUTSIDE, ()) for group in groups) else ()
    skipped = (NODE_PORTS,) if any(part.fails_from_node_ports for part in parts) else ()
    incomplete = tuple(sorted({gap for part in parts for gap in part.gaps()}))
    zones: tuple[str, ...] = (f"{OTHER_ZONES}: {incomplete[0]}",) if incomplete else ()
    unchecked = unchecked_hosts(network, hosts_of_parts(parts), "whether") if on_hosts else ""
    if unchecked:
        zones += (unchecked,)
    return replace(
        found, not_examined=(*limits, *skipped, *zones), only_ipv4=only_ipv4, only_ipv6=only_ipv6, incomplete=incomplete
    )


def _address_pairs(
    network: ReadNetwork, expected: Expectation, groups: list[EndGroup], well_behaved: bool
) -> Iterator[str]:
    """The doubts if a target of a `never` line leads to an address that a VM may use, and the line does not hold for
    that VM.
    """
    named = sorted(text for end in groups[1].get(OUTSIDE, ()) if end != INTERNET for text in end.addresses)
    for target in filter(None, map(parse_address, named)):
        for address, port in pairs_behind(network, target):
            if _never(network, expected, [groups[0], grouped([end_of(network, port)])], well_behaved).result != OK:
                yield f"{target} leads to {address}, and {held_by(str(address), port)}"


def _neighbor_to_host(network: ReadNetwork, expected: Expectation, groups: list[EndGroup]) -> str:
    """The doubt if `physical` sends to an address that a host shares with its router.

    A neighbor has no address, so `internet` stands in for it.
    """
    shared = [
        end for end in groups[1].get(OUTSIDE, ()) if any(is_shared_with_host(network, each) for each in end.addresses)
    ]
    if NEIGHBOR not in groups[0].get(OUTSIDE, ()) or not shared:
        return ""
    parts = survey(network, grouped([INTERNET]), grouped(shared), SurveyTerms(expected.traffic, False, by_aliases=True))
    return next((answer.sentence for part in parts for _, answer in undecided(network, part, needs_reply=False)), "")


def _never(network: ReadNetwork, expected: Expectation, groups: list[EndGroup], well_behaved: bool) -> CheckResult:
    """Check a `never` line.

    Try ordinary packets between known addresses first, because they are few and easiest to explain, and then spoofed
    packets.
    """
    limits = list(_strangers(network, {end for group in groups for end in group.get(OUTSIDE, ())}))
    if OUTSIDE in groups[0] | groups[1] and all_remote_ports(network):
        limits.append(FORWARDED)
    external = sorted(end.port.name for end in ends_in(groups[1]) if end.port and end.port.kind == "external")
    limits += [f"forged packets for the external port {name}" for name in dict.fromkeys(external)]
    known = [grouped(end for end in ends_in(group) if end.addresses) for group in groups]
    parts = (
        survey(network, known[0], known[1], SurveyTerms(expected.traffic, False, by_aliases=True)) if all(known) else []
    )
    limits += _assumed_absent(network, parts)
    plain = _judged(network, expected, parts, on_hosts=False)
    if plain.result == FAILED:
        return plain
    if plain.result == OK and (doubt := _neighbor_to_host(network, expected, groups)):
        plain = CheckResult(expected.line, expected.text, UNCLEAR, doubt)
    search = network, ends_in(groups[0]), ends_in(groups[1]), ExposureTerms(expected.traffic, well_behaved)
    if plain.result == OK and (reason := next(ways_not_followed(*search), None)):
        plain = CheckResult(expected.line, expected.text, UNCLEAR, reason.sentence)
    arrived = list(arrivals(*search))
    sure = [each for each in arrived if not each.doubt]
    # For a path through an external router, prefer the example of `arrived`, which has a packet and continues to the
    # receiver.
    is_routed_back = any(each.is_routed_back for each in arrived)
    if not sure and not is_routed_back and (plain.result != OK or not arrived):
        if plain.result != OK:
            return plain
        assumptions = [TRUSTED] if well_behaved else []
        return replace(plain, not_examined=(*limits, *assumptions, *NOT_EXAMINED))
    example = best_witness(sure or arrived).answer()
    listed = lines(network, [Exposed(network, sure or arrived)], lambda part: part.boxes)
    if sure:
        return CheckResult(expected.line, expected.text, FAILED, against=listed, example=example)
    return CheckResult(expected.line, expected.text, UNCLEAR, example.sentence, example=example, unknown=listed)


def _assumed_absent(network: ReadNetwork, parts: list[Reachability]) -> list[str]:
    """The physical routers that get packets of a `never` line, and whose routes the model does not state."""
    exits = {
        network.localnet_at(stray.left.fields[OUTPORT])
        for part in parts
        for passage in part.passages
        for stray in passage.strayed
    }
    names = sorted({segment_name(network.segment(port)) for port in exits if port and missing_routes(network, port)})
    return [
        f"routes of the physical router on {name} to private addresses behind SNAT; state its routes with --outside"
        for name in names
    ]


@remembered
def _outdated(network: ReadNetwork, expected: Expectation) -> str:
    """A warning if ovn-northd is behind, or if the expectation depends on hosts that are behind, down or absent.

    Otherwise empty.
    """
    senders, targets = groups_of(network, expected)

    def relevant(late: frozenset[int]) -> frozenset[int]:
        if not expected.must:
            return used_by(network, ends_in(senders) | ends_in(targets), late)
        parts = survey(network, senders, targets, SurveyTerms(expected.traffic, absent=late))
        return late if any(part.missing for part in parts) else frozenset()

    warning = next((each.sentence for each in outdated(network, relevant)), "")
    return warning if warning or expected.must else old_flows(network, ends_in(senders), ends_in(targets))


def _judged(network: ReadNetwork, expected: Expectation, parts: list[Reachability], *, on_hosts: bool) -> CheckResult:
    """Turn the reachability results for an expectation into a `CheckResult`.

    The expectation fails only if a violation is certain. Otherwise it is unclear if the outcome of any packet is
    unknown.
    """
    unread = {} if expected.must else {part: not_followed(network, part) for part in parts}
    doubts = (
        reviewed(network, parts)
        if expected.must
        else {part: unread[part] + undecided(network, part, needs_reply=False) for part in parts}
    )
    parts = list(doubts)
    unknown = {part: [box for boxes, _ in doubts[part] for box in boxes] for part in parts}
    if expected.must:
        wrong = {part: to_others(subtract(part.missing, unknown[part])) for part in parts}
    else:
        wrong = {
            part: to_others(subtract(part.arrives, (box for boxes, _ in unread[part] for box in boxes)))
            for part in parts
        }
    failing = [part for part in parts if wrong[part]]
    if failing:
        example = explained(network, failing[0], min(wrong[failing[0]]), on_hosts=on_hosts)
    elif any(doubts.values()):
        example = next(answer for part in parts for _, answer in doubts[part])
    else:
        return CheckResult(expected.line, expected.text, OK)
    if expected.must:
        verdict = NO if _is_certain_failure(example) else UNKNOWN
    else:
        verdict = YES if failing else UNKNOWN
    result = _result(expected, verdict)
    error = example.sentence if result == UNCLEAR else ""
    against = lines(network, failing, wrong.__getitem__)
    undetermined = lines(network, parts, unknown.__getitem__)
    return CheckResult(expected.line, expected.text, result, error, against, example, undetermined)


def _result(expected: Expectation, verdict: Verdict) -> str:
    """The result of a line, from the verdict on all packets of a `must` line, or on any packet of a `never` line."""
    if not verdict.certain:
        return UNCLEAR
    return OK if verdict.reached == expected.must else FAILED


def _is_certain_failure(example: Answer) -> bool:
    """False for an *unknown*, and for a *yes* whose other backends or routes are only unknown."""
    return example.certain and example.always is not None


def _strangers(network: ReadNetwork, portless: set[End]) -> Iterator[str]:
    """Notes on the addresses in an expectation that were treated as external.

    Raises `Unclear` for an address that cannot be external, which is probably a typo, and for one that a VM may have,
    by a route or by its port security.
    """
    for text in sorted(end.key for end in portless if end != NEIGHBOR and is_stranger(network, end)):
        if not may_be_outside(network, text):
            raise Unclear(f"there is no VM in {text}" if "/" in text else f"no port has the address {text}")
        if (prefix := parse_address(text)) and (vms := vms_on_routes(network, prefix)):
            raise Unclear(
                f"a route sends packets for {text} to {vms[0].name}; "
                f"name the VM with an address, as in {vms[0].name}@ADDRESS"
            )
        if prefix and (held := next(_on_provider_vms(network, prefix), "")):
            raise Unclear(held)
        yield (
            f"whether a machine has {'an address in' if '/' in text else 'the address'} {text}; "
            "it was treated as external"
        )


def _on_provider_vms(network: ReadNetwork, prefix: PortAddress) -> Iterator[str]:
    """A sentence for each address in a prefix that only the port security of a VM on a physical network has."""
    further = (
        each for switch in sorted(physical_ports(network)) for each in further_addresses(network, switch).items()
    )
    return (held_by(str(address), ports[0]) for address, ports in further if prefix.covers(address))
