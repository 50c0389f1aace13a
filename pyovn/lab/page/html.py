"""Converts HTML into Markdown lines, each with its line number in the HTML source."""

from __future__ import annotations

import re
from html.parser import HTMLParser

Lines = list[tuple[int, str]]

_HTML = re.compile(
    r"\s*(?:<\?xml[^>]*>\s*)?(?:<!--.*?-->\s*)*<(?:!doctype\s+html|html|head|body|div|p|pre|article|main|"
    r"section|h\d)\b",
    re.I | re.S,
)
_BREAKS = {
    "p", "div", "li", "tr", "br", "h1", "h2", "h3", "h4", "h5", "h6", "table", "ul", "ol", "section", "article",
    "blockquote", "dt", "dd",
}  # fmt: skip
_HIDDEN = {"script", "style", "template", "noscript", "button", "svg"}
_LANGUAGE = re.compile(r"(?:language|lang|highlight|brush|source)[-: ]+([\w-]+)")


def is_html(text: str) -> bool:
    """Whether a text is HTML rather than Markdown with some tags."""
    return _HTML.match(text) is not None and "\n```" not in text


def to_lines(text: str) -> Lines:
    """The page's lines, with `<pre>` as fenced blocks."""
    reader = _Reader()
    reader.feed(text)
    reader.close()
    reader.end_line()
    return reader.lines


class _Reader(HTMLParser):
    def __init__(self) -> None:
        super().__init__(convert_charrefs=True)
        self.lines: Lines = []
        self._text = ""
        self._line = 1
        self._pre = self._hidden = 0

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self._hidden += tag in _HIDDEN
        if tag == "pre":
            self.end_line()
            self._pre += 1
            language = _LANGUAGE.search(" ".join(value or "" for name, value in attrs if name in ("class", "lang")))
            self.lines.append((self.getpos()[0], f"```{language[1] if language else ''}"))
        elif tag in _BREAKS and (tag == "br" or not self._pre):
            self.end_line()
            if re.fullmatch(r"h\d", tag):
                self._text = "#" * int(tag[1]) + " "
            else:
                self._text = "* " if tag == "li" else ""
        elif tag in ("td", "th") and not self._pre:
            self._text += " | "

    def handle_endtag(self, tag: str) -> None:
        self._hidden = max(self._hidden - (tag in _HIDDEN), 0)
        if tag == "pre" and self._pre:
            self.end_line()
            self._pre -= 1
            self.lines.append((self.getpos()[0], "```"))
        elif tag == "div" and self._pre and self._text:
            self.end_line()
        elif tag in _BREAKS and not self._pre:
            self.end_line()
            if tag in ("p", "div", "table", "ul", "ol"):
                self.lines.append((self.getpos()[0], ""))

    def handle_data(self, data: str) -> None:
        """Add text; within `<pre>`, its lines are kept."""
        if self._hidden:
            return
        first = self.getpos()[0]
        if not self._pre:
            self._line = first if not self._text.strip() else self._line
            self._text += re.sub(r"\s+", " ", data)
            return
        for offset, line in enumerate(data.split("\n")):
            if offset:
                self.end_line()
            self._line = first + offset
            self._text += line

    def end_line(self) -> None:
        """Finish the current line, if it has text or is inside `<pre>`."""
        if self._text.strip() or (self._pre and self.lines and not self.lines[-1][1].startswith("```")):
            self.lines.append((self._line, self._text.replace("\xa0", " ").rstrip()))
        self._text = ""
