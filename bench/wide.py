"""Times each feature through each interface, beside upstream, and prints the worst ratios and the worst growth first.

    PYOVN_REFERENCE=DIRECTORY python bench/wide.py --only 'features: .*ACL' --sizes 100 1000 --seed 7

Figures are CPU time, so a busy machine disturbs them little. The seed chooses the networks' proportions and addresses.
Measure a gain with a seed that you have not used to find it. The cases are in `support/wide/`.

A case is listed as "not compared" if it fails, runs too long, or has different results in the two implementations. At
the largest size, upstream does not install all megaflows.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import sys
from dataclasses import asdict
from pathlib import Path

from startup import OURS
from support.wide import bgp, cni, commands, features, replies, server, switch, tools
from support.wide.report import Row, print_report
from support.wide.shapes import Shape
from support.wide.site import Failed, Group, Step, running

GROUPS = (
    commands.GROUP,
    tools.SOUTHBOUND,
    server.GROUP,
    features.GROUP,
    bgp.GROUP,
    replies.GROUP,
    switch.GROUP,
    cni.GROUP,
    tools.GROUP,
)

Steps = dict[tuple[str, str], Step]
"""The steps by their case and their own title."""


def measure(
    group: Group, titles: list[str], programs: Path, shape: Shape, *, limit_s: int, problems: list[str]
) -> Steps:
    """Run some cases of a group. After one has failed, the others get new daemons."""
    steps: Steps = {}
    waiting = list(titles)
    while waiting:
        with running(programs, limit_s) as site:
            try:
                group.set_up(site, shape)
            except Failed as error:
                problems.append(f"{group.name}, size {shape.size}, {programs}: {error}")
                break
            while waiting:
                title = waiting.pop(0)
                site.steps.clear()
                try:
                    group.cases[title](site, shape)
                except Failed as error:
                    problems.append(f"{group.name}: {title}, size {shape.size}, {programs}: {error}")
                    break
                finally:
                    steps |= {(f"{group.name}: {title}", step.title): step for step in site.steps}
    return steps


def record(rows: dict[tuple[str, str, str], Row], size: int, ours: Steps, upstream: Steps, problems: list[str]) -> None:
    for key, step in ours.items():
        peer = upstream.get(key)
        if peer is not None and peer.outcome != step.outcome:
            problems.append(f"{key[0]} {key[1]}, size {size}: {step.outcome} here, but {peer.outcome} upstream")
            peer = None
        for process, seconds in step.seconds.items():
            row = rows.setdefault((*key, process), Row(*key, process))
            row.ours[size] = seconds * 1000
            if peer is not None:
                row.upstream[size] = peer.seconds[process] * 1000


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", default="", metavar="REGEX", help="select cases by `GROUP: TITLE`")
    parser.add_argument("--list", action="store_true", help="only list the cases")
    parser.add_argument("--sizes", type=int, nargs="+", default=[100, 1000, 10_000])
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--top", type=int, default=20, help="the number of rows in each ranking")
    parser.add_argument("--limit", type=int, default=120, help="the CPU seconds after which a command is ended")
    parser.add_argument("--ours", type=Path, default=OURS, metavar="DIRECTORY", help="another installation of pyovn")
    parser.add_argument("--json", type=Path, metavar="FILE", help="also write all rows to this file")
    options = parser.parse_args()
    reference = os.environ.get("PYOVN_REFERENCE")

    rows: dict[tuple[str, str, str], Row] = {}
    problems: list[str] = []
    for group in GROUPS:
        titles = [title for title in group.cases if re.search(options.only, f"{group.name}: {title}")]
        if options.list:
            sys.stdout.writelines(f"{group.name}: {title}\n" for title in titles)
            continue
        for size in options.sizes:
            shape = Shape(size, options.seed)
            ours = measure(group, titles, options.ours, shape, limit_s=options.limit, problems=problems)
            upstream: Steps = {}
            if reference and group.has_peer:
                upstream = measure(group, titles, Path(reference), shape, limit_s=options.limit, problems=problems)
            record(rows, size, ours, upstream, problems)

    if options.json:
        options.json.write_text(json.dumps([asdict(row) for row in rows.values()]))
    if rows:
        print_report(list(rows.values()), options.top)
    for problem in problems:
        print(f"not compared: {problem}", file=sys.stderr)


if __name__ == "__main__":
    main()
