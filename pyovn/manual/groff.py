"""A page as the source of a man page, in the macros of man(7)."""

from __future__ import annotations

from pyovn import __version__
from pyovn.manual.page import CODE, Entry, Example, Heading, Page, Paragraph

_INDENT = 4


def write(page: Page) -> str:
    """Render a page as man(7) source."""
    lines = [f'.TH "{page.name.upper()}" {page.section} "" "pyovn {__version__}" "pyovn"', ".nh", ".ad l"]
    lines += [".SH NAME", f"{page.name} \\- {inline(page.summary)}"]
    depth = 0
    for part in page.parts:
        wanted = part.depth if isinstance(part, Entry) else 0
        lines += [f".RS {_INDENT}"] * (wanted - depth) + [".RE"] * (depth - wanted)
        depth = wanted
        lines += _part(part)
    return "\n".join([*lines, *[".RE"] * depth]) + "\n"


def _part(part: Heading | Paragraph | Entry | Example) -> list[str]:
    match part:
        case Heading(text, level):
            return [f'.{"SH" if level == 1 else "SS"} "{_escaped(text)}"']
        case Paragraph(text):
            return [".PP", _safe(inline(text))]
        case Entry(name, text, note):
            term = f"\\fB{_escaped(name)}\\fR" + (f"  ({inline(note)})" if note else "")
            return [".TP", _safe(term), _safe(inline(text)) or "\\&"]
        case Example(text):
            return [".PP", ".nf", *(_safe(_escaped(line)) for line in text.splitlines()), ".fi"]


def inline(text: str) -> str:
    """Text with code in bold."""
    parts = CODE.split(" ".join(text.split()))
    return "".join(f"\\fB{_escaped(part)}\\fR" if place % 2 else _escaped(part) for place, part in enumerate(parts))


def _escaped(text: str) -> str:
    """Escape characters that are special in groff."""
    text = (
        text.replace("\\", "\\e")
        .replace("-", "\\-")
        .replace("'", "\\(aq")
        .replace("`", "\\(ga")
        .replace("^", "\\(ha")
        .replace("~", "\\(ti")
    )
    return text.replace("“", "\\(lq").replace("”", "\\(rq").replace("…", "...")


def _safe(line: str) -> str:
    """Escape a dot at the beginning of a line, which would start a groff request."""
    return f"\\&{line}" if line.startswith(".") else line
