"""The man pages match the code: the counters and stopwatches that they list exist, and those that they call missing do
not.
"""

import re
from fnmatch import filter as matching

import yaml

from pyovn.controller import stopwatches as of_agent
from pyovn.manual import alerts
from pyovn.manual.counters import COUNTERS, MISSING_COUNTERS, MISSING_STOPWATCHES, STOPWATCHES
from pyovn.manual.page import Entry
from pyovn.northd import stopwatches as of_compiler
from tests.docs.pages import ROOT


def listed(parts):
    return {name for part in parts if isinstance(part, Entry) for name in part.name.split(", ")}


def test_counters_page_matches_the_code():
    lines = (line for file in (ROOT / "pyovn").rglob("*.py") for line in file.read_text().splitlines())
    declared = {
        name
        for line in lines
        if re.search(r"\bcounter\(|Reason\.\w+: \(", line)
        for name in re.findall(r'"(\w+)"', line)
    }
    assert listed(COUNTERS) and listed(COUNTERS) <= declared
    assert (
        listed(MISSING_COUNTERS)
        and [name for pattern in listed(MISSING_COUNTERS) for name in matching(declared, pattern)] == []
    )


def test_stopwatches_page_matches_the_code():
    declared = {each.name for each in (*of_agent.ALL, *of_compiler.ALL)}
    assert listed(STOPWATCHES) == declared | {"flow-generation", "ovn-northd-loop"}
    assert declared.isdisjoint(listed(MISSING_STOPWATCHES))


def test_alerts_page_has_every_rule():
    groups = yaml.safe_load((ROOT / "pyovn/diagnostics/tools/monitoring/alerts.yml").read_text())["groups"]
    assert listed(alerts.page().parts) == {rule["alert"] for group in groups for rule in group["rules"]}
