"""`pyovn help TOPIC`: prints a man page as text, because pipx, uv and the single file install no man pages."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Sequence
from difflib import get_close_matches
from textwrap import fill, indent

from pyovn.core.printable import printable
from pyovn.manual.page import Entry, Example, Heading, Page, Paragraph, Part
from pyovn.manual.topics import MODULES, each_page, page_named

USAGE = """\
usage: pyovn help TOPIC

Print a man page as text. TOPIC is the name of a page, such as ovn-nb, or the end of one that begins with pyovn-, such as checks.
`pyovn help topics` lists them. For a command of pyovn, `pyovn help COMMAND` prints its options.
"""  # noqa: E501
_LIKENESS = 0.75
"""How similar a topic must be to an unknown word to be suggested."""
_WIDTH = 100
_STEP = "    "


def main(words: Sequence[str]) -> int:
    """Print a page or the list of pages; returns the exit status."""
    if "-h" in words or "--help" in words:
        sys.stdout.write(USAGE)
        return 0
    if len(words) != 1:
        return _refuse("give one topic; `pyovn help topics` lists them")
    (topic,) = words
    if topic == "topics":
        _list_topics()
        return 0
    for name in (topic, f"pyovn-{topic}"):
        if name in MODULES:
            sys.stdout.write(write(page_named(name)))
            return 0
    near = get_close_matches(topic, map(_topic_of, MODULES), cutoff=_LIKENESS)
    advice = f"did you mean {' or '.join(sorted(near))}?" if near else "`pyovn help topics` lists them"
    return _refuse(f"unknown topic '{printable(topic)}'; {advice}")


def _topic_of(page: str) -> str:
    return page.removeprefix("pyovn-")


def _list_topics() -> None:
    summaries = {_topic_of(page.name): page.summary for page in each_page()}
    width = max(map(len, summaries))
    sys.stdout.writelines(f"{name:{width}}  {summary}\n" for name, summary in sorted(summaries.items()))


def _refuse(reason: str) -> int:
    sys.stderr.write(f"pyovn help: {reason}\n")
    return 1


def write(page: Page) -> str:
    """Render a page as plain text."""
    lines = [f"{page.name}({page.section}): {page.summary}"]
    for part in page.parts:
        lines += "", *_lines(part)
    return "\n".join(lines) + "\n"


def _lines(part: Part) -> Iterator[str]:
    match part:
        case Heading(text, level):
            yield text if level == 1 else f"  {text}"
        case Paragraph(text):
            yield _filled(text, 1)
        case Entry(name, text, note, depth):
            yield _filled(f"{name} ({note})" if note else name, depth + 1)
            if text:
                yield _filled(text, depth + 2)
        case Example(text):
            yield indent(text.rstrip(), _STEP)


def _filled(text: str, depth: int) -> str:
    margin = _STEP * depth
    one_line = " ".join(text.split())
    return fill(
        one_line,
        _WIDTH,
        initial_indent=margin,
        subsequent_indent=margin,
        break_long_words=False,
        break_on_hyphens=False,
    )
