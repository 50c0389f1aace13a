"""The table of results, and its totals in the manual."""

import re
from collections import Counter
from pathlib import Path

from tests.upstream.results import CLASSES, Outcome

MANUAL = Path(__file__).parents[2] / "docs/reference/measurements.md"
RESULTS = Path(__file__).with_name("RESULTS.md")
UNEXAMINED = "not examined"
HEADINGS = ("File", "Passed / run", *(name.capitalize() for name in (*CLASSES, UNEXAMINED)), "Skipped", "Not run yet")


def count(cases, results, expected):
    counts = Counter()
    for case in cases:
        result = results.latest.get(case.name)
        if result is None:
            counts["not run"] += 1
        elif result.outcome.is_failure:
            counts[expected.get(case.name, UNEXAMINED)] += 1
        else:
            counts[result.outcome] += 1
    return counts


def row(label, counts):
    failures = [counts[name] for name in (*CLASSES, UNEXAMINED)]
    passed = counts[Outcome.PASSED]
    others = (*failures, counts[Outcome.SKIPPED], counts["not run"])
    return (label, f"{passed} / {passed + sum(failures)}", *(str(number or "") for number in others))


def table(cases_by_file, results, expected):
    counts = {name: count(cases, results, expected) for name, cases in cases_by_file.items()}
    rows = [HEADINGS, ["---"] * len(HEADINGS)]
    rows += [row(f"`{name}`", counted) for name, counted in counts.items()]
    rows.append(row("All", sum(counts.values(), Counter())))
    return "".join(f"| {' | '.join(cells)} |\n" for cells in rows)


def write_to_manual(text):
    """Write the whole table beside the tests, and only its totals into the manual."""
    headings, rule, *_, totals = text.splitlines(keepends=True)
    replace_table(RESULTS, text)
    replace_table(MANUAL, headings + rule + totals)


def replace_table(page, text):
    page.write_text(re.sub(r"^\| File \| Passed .*\n(\|.*\n)*", text, page.read_text(), flags=re.MULTILINE))
