"""`pyovn help TOPIC`: prints a man page as text, because pipx, uv and the single file install no man pages."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from difflib import get_close_matches
from textwrap import fill, indent

from pyovn.cli.client import CommandError
from pyovn.commands import usage
from pyovn.commands.call import Call
from pyovn.commands.syntax import Syntax
from pyovn.manual.page import Entry, Example, Heading, Page, Paragraph, Part
from pyovn.manual.topics import MODULES, each_page, page_named

USAGE = """\
usage: pyovn help [TOPIC]

Print a man page as text. On a terminal, it appears in the pager of $MANPAGER or $PAGER, or else in less.
TOPIC is a command of pyovn such as why, another program such as ovn-nbctl, or a page such as ovn-nb or checks.
`pyovn help topics` lists them.
"""
SYNTAX = Syntax(USAGE, error_status=1)
_LIKENESS = 0.75
"""How similar a topic must be to an unknown word to be suggested."""
_WIDTH = 100
_STEP = "    "


def completions(call: Call) -> Iterable[str]:
    return () if call.words else ["topics", *_topics()]


def run(call: Call) -> int:
    if not call.words:
        call.out.write(usage())
        return 0
    if len(call.words) > 1:
        raise CommandError("give one topic; `pyovn help topics` lists them")
    text = _text_of(call.words[0])
    if call.host.style():
        from pydoc import pager

        pager(text)
    else:
        call.out.write(text)
    return 0


def _text_of(topic: str) -> str:
    if topic == "topics":
        return _listing()
    for name in (topic, f"pyovn-{topic}"):
        if name in MODULES:
            return write(page_named(name))
    near = get_close_matches(topic, _topics(), cutoff=_LIKENESS)
    advice = f"did you mean {' or '.join(sorted(near))}?" if near else "`pyovn help topics` lists them"
    raise CommandError(f"unknown topic '{topic}'; {advice}")


def _topic_of(page: str) -> str:
    return page.removeprefix("pyovn-")


def _topics() -> list[str]:
    return list(map(_topic_of, MODULES))


def _listing() -> str:
    summaries = {_topic_of(page.name): page.summary for page in each_page()}
    width = max(map(len, summaries))
    return "".join(f"{name:{width}}  {summary}\n" for name, summary in sorted(summaries.items()))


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
