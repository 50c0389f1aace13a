"""docs/reference/counters.md matches the code: the counters and stopwatches that it lists exist, and those that it calls missing do
not.
"""

import re
from fnmatch import filter as matching

from pyovn.controller import stopwatches as of_agent
from pyovn.northd import stopwatches as of_compiler
from tests.docs.pages import DOCS, ROOT

SECTIONS = dict(part.split("\n", 1) for part in (DOCS / "reference/counters.md").read_text().split("\n## ")[1:])


def listed(heading, column=1):
    rows = (line.split("|") for title, text in SECTIONS.items() if title.startswith(heading) for line in text.splitlines())
    return {name for row in rows if len(row) > column for name in re.findall("`(.*?)`", row[column])}


def test_counters_page_matches_the_code():
    lines = (line for file in (ROOT / "pyovn").rglob("*.py") for line in file.read_text().splitlines())
    declared = {name for line in lines if re.search(r"\bcounter\(|Reason\.\w+: \(", line) for name in re.findall(r'"(\w+)"', line)}
    assert listed("Counters of") and listed("Counters of") <= declared
    assert listed("Missing counters") and [name for pattern in listed("Missing counters") for name in matching(declared, pattern)] == []


def test_stopwatches_page_matches_the_code():
    declared = {each.name for each in (*of_agent.ALL, *of_compiler.ALL)}
    assert listed("Stopwatches", 2) == declared | {"flow-generation", "ovn-northd-loop"}
    assert declared.isdisjoint(listed("Missing stopwatches"))
