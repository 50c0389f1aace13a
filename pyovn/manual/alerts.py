"""Generates pyovn-alerts(7) from the alert rules."""

from __future__ import annotations

import re
from importlib.resources import files

from pyovn.manual.page import Entry, Heading, Page, Paragraph, Part

# The pages are written while the package is built, where PyYAML is not installed.
_RULE = re.compile(r'- alert: (\w+)\s+expr: (.*?)annotations:\s+summary: "(.*?)"$', re.DOTALL | re.MULTILINE)
_PLACEHOLDER = re.compile(r"\{\{ \$(?:labels\.)?(\w+).*?\}\}")
_METRIC = re.compile(r"\b(?:ov[ns]_\w+|up)\b")


def page() -> Page:
    """pyovn-alerts(7)."""
    parts: list[Part] = [
        Heading("ALERTS"),
        Paragraph(
            "`pyovn metrics --alert-rules` prints these rules with their thresholds. "
            "See pyovn-metrics(1) and pyovn-doctor(1)."
        ),
    ]
    for name, expression, summary in _RULE.findall(
        files("pyovn.diagnostics.tools.monitoring").joinpath("alerts.yml").read_text()
    ):
        metrics = ", ".join(dict.fromkeys(_METRIC.findall(expression)))
        parts.append(Entry(name, _PLACEHOLDER.sub(lambda found: found[1].upper(), summary), metrics))
    return Page("pyovn-alerts", 7, "alerts for Prometheus, and the metrics that they use", tuple(parts))
