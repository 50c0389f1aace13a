"""Renders a page as a self-contained HTML file, with links to the other pages."""

from __future__ import annotations

import re
from collections.abc import Collection
from html import escape

from pyovn import __version__
from pyovn.manual.page import CODE, REFERENCE, Entry, Example, Heading, Page, Paragraph, Part

_STYLE = """
body { max-width: 50rem; margin: 2rem auto; padding: 0 1rem; font: 1rem/1.5 system-ui, sans-serif; color: #222; background: #fff }
code { font-family: ui-monospace, monospace; font-size: .95em }
pre { background: #f4f4f4; padding: .5rem 1rem; overflow-x: auto }
dt { margin-top: .7rem } dd { margin-left: 2rem } dt span { color: #666; font-size: .9em }
h2 { border-bottom: 1px solid #ccc; margin-top: 2rem } nav { font-size: .9em }
@media (prefers-color-scheme: dark) {
  body { color: #ddd; background: #181818 } pre { background: #262626 } a { color: #8ab4f8 } dt span { color: #999 }
}
"""  # noqa: E501


def write(page: Page, others: Collection[str]) -> str:
    """Render a page as HTML; `others` are the pages that can be linked to, as `name.section`."""
    title = f"{page.name}({page.section})"
    sections = [part.text for part in page.parts if isinstance(part, Heading) and part.level == 1]
    links = " · ".join(f'<a href="#{_anchor(text)}">{escape(text)}</a>' for text in sections)
    body = write_parts(page.parts, others)
    return (
        f'{_head(title)}<body><nav><a href="index.html">pyovn {__version__}</a> · {links}</nav>\n'
        f"<h1>{escape(title)}</h1><p>{inline(page.summary, others)}</p>\n{body}\n</body></html>\n"
    )


def write_index(pages: Collection[Page]) -> str:
    """The page that lists all others."""
    names = {f"{page.name}.{page.section}" for page in pages}
    entries = tuple(Entry(f"{page.name}({page.section})", page.summary) for page in sorted(pages))
    listed = write_parts(entries, names)
    return f"{_head(f'pyovn {__version__}')}<body><h1>pyovn {__version__}</h1>\n{listed}\n</body></html>\n"


def _head(title: str) -> str:
    return (
        f'<!DOCTYPE html>\n<html lang="en"><head><meta charset="utf-8"><title>{escape(title)}</title>'
        f'<meta name="viewport" content="width=device-width"><style>{_STYLE}</style></head>\n'
    )


def write_parts(parts: Collection[Part], others: Collection[str]) -> str:
    """Render consecutive parts of a page."""
    lines = []
    depth = -1
    for part in parts:
        wanted = part.depth if isinstance(part, Entry) else -1
        lines += ["<dl>"] * (wanted - depth) + ["</dl>"] * (depth - wanted)
        depth = wanted
        lines.append(_part(part, others))
    return "\n".join(lines + ["</dl>"] * (depth + 1))


def _part(part: Part, others: Collection[str]) -> str:
    match part:
        case Heading(text, level):
            return f'<h{level + 1} id="{_anchor(text)}">{escape(text)}</h{level + 1}>'
        case Paragraph(text):
            return f"<p>{inline(text, others)}</p>"
        case Entry(name, text, note):
            beside = f" <span>{inline(note, others)}</span>" if note else ""
            named = inline(name, others) if REFERENCE.fullmatch(name) else f"<code>{escape(name)}</code>"
            return f"<dt>{named}{beside}</dt><dd>{inline(text, others)}</dd>"
        case Example(text):
            return f"<pre><code>{escape(text)}</code></pre>"


def inline(text: str, others: Collection[str]) -> str:
    """Text with code in a fixed-width font, and links to other pages."""

    def link(found: re.Match[str]) -> str:
        file = f"{found[1]}.{found[2]}"
        return f'<a href="{file}.html">{found[0]}</a>' if file in others else found[0]

    parts = CODE.split(" ".join(text.split()))
    return "".join(
        f"<code>{escape(part)}</code>" if place % 2 else REFERENCE.sub(link, escape(part))
        for place, part in enumerate(parts)
    )


def _anchor(text: str) -> str:
    return re.sub(r"\W+", "-", text.lower()).strip("-")
