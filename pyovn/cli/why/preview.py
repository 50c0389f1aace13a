"""`ovn-nbctl --preview`: what a transaction would do. It is committed to a copy of the databases, which is compiled here."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.cli.client import ServerError
from pyovn.cli.copies import scratch, selected, whole_tables
from pyovn.cli.ctl.rows import Rows
from pyovn.cli.nbctl.problems import southbound_rows
from pyovn.cli.row_changes import change_lines
from pyovn.cli.why.text import MAX_LINES, as_text, limit_lines, traffic_lines
from pyovn.ovsdb.row import tables_of
from pyovn.reach.network import ReadNetwork
from pyovn.schemas import nb, sb
from pyovn.why.difference import Comparison, FlowText, flow_difference
from pyovn.why.listing import TrafficLine
from pyovn.why.preview import Preview
from pyovn.why.words import counted, in_order, place, some_of

LONGEST = 150
MORE = "--preview=all"
NOT_EXAMINED = (
    "hosts, gateway chassis, physical networks, VLAN tags and next hops outside",
    "the addresses and leases that running machines still have; senders that forge addresses or forward packets",
    "which machines are behind a load balancer; outside addresses other than those of `internet`",
)


def consequences(db: Rows, *, everything: bool) -> str:
    """What the commands that have run on `db` would change."""
    # The conditions that guard against other writers are about the server's rows.
    operations = [operation for operation in db.operations() if operation["op"] != "wait"]
    if not operations:
        return "Nothing would change.\n"
    northbound = scratch(nb, selected(db.client, nb, whole_tables(db.client, nb)))
    prefix = next((row.options.get("mac_prefix") for row in northbound.rows(nb.NBGlobal).values()), None)
    hosts = southbound_rows(db, prefix, tables_of(sb).keys() - {"Logical_Flow"})
    preview = Preview(northbound, scratch(sb, hosts))
    known = set(preview.compiler.problems)
    error = preview.transact(operations)
    if error is not None:
        raise ServerError(error)
    networks = preview.networks()
    flows = flow_difference(networks, preview.southbound)
    comparison = Comparison(networks, preview.southbound, flows)
    comparison.follow(everything=everything)
    problems = [problem.text for problem in preview.compiler.problems if problem not in known]
    listed = list(map(_flow_lines, "-+", networks, flows))
    return as_text([
        *_section(f"Rows: {len(preview.rows)}", [list(change_lines(preview.rows))], everything),
        *_section(f"Logical flows: {len(flows[1]):,} gained, {len(flows[0]):,} lost", listed, everything),
        *(_section(f"New problems: {len(problems)}", [problems], everything) if problems else ()),
        *_reach_lines(comparison, everything),
        *(() if hosts else ["  The southbound database (OVN_SB_DB) was not reached: all ports count as being on one host."]),
        *limit_lines("Not examined", NOT_EXAMINED),
        "Nothing was committed.",
    ])  # fmt: skip


def _section(title: str, parts: list[list[str]], everything: bool) -> Iterator[str]:
    yield title
    for lines in parts:
        most = len(lines) if everything else MAX_LINES // len(parts)
        yield from (f"  {line}" if everything or len(line) <= LONGEST else f"  {line[:LONGEST]}…" for line in lines[:most])
        yield from [f"  … and {len(lines) - most:,} more; {MORE} shows them"] if len(lines) > most else []


def _flow_lines(sign: str, network: ReadNetwork, flows: dict[FlowText, set[str]]) -> list[str]:
    found = []
    for flow in sorted(flows, key=lambda flow: (not flow.is_for_row, flow)):
        where = some_of(in_order(place(network.datapath(each)) for each in flows[flow]), 2)
        found.append(f"{sign} {where}: {flow.stage} {flow.priority}  {flow.match}  ⇒ {flow.actions}")
    return found


def _reach_lines(comparison: Comparison, everything: bool) -> Iterator[str]:
    kinds: dict[str, list[TrafficLine]] = {}
    for kind, ipv6, line in comparison.differences():
        kinds.setdefault(f"{kind} (IPv6)" if ipv6 else kind, []).append(line)
    sums = [f"{kind} for {counted(sum(line.pairs for line in lines), 'pair')}" for kind, lines in kinds.items()]
    yield f"Reachability: {', '.join(sums) or 'no change found'}"
    yield from traffic_lines(kinds, "" if everything else MORE)
    if comparison.followed != comparison.pairs:
        yield f"  Of {comparison.pairs:,} pairs, only the {comparison.followed:,} nearest to the change were followed; {MORE} follows all."
