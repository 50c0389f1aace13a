"""Functions that extract prose and code blocks from the README and the pages of the manual."""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
PAGES = (ROOT / "README.md", *sorted(DOCS.rglob("*.md")))
FENCED = re.compile(r"^(?P<fence>```+)(?P<language>\w*)\n(?P<code>.*?)^(?P=fence)$", re.M | re.S)


def prose(path):
    """The text of a page without its code blocks."""
    return FENCED.sub("", path.read_text())


def sections(page):
    """Yield the heading, language and code of each code block of a page.

    `page` is a path relative to the repository.
    """
    heading = ""
    for found in re.finditer(rf"{FENCED.pattern}|^#+ (?P<heading>[^\n]*)", (ROOT / page).read_text(), re.M | re.S):
        if found["heading"]:
            heading = found["heading"]
        else:
            yield heading, found["language"], found["code"]


def blocks(page, *headings, language="sh"):
    """The code blocks directly under these headings, in the order of `headings`.

    Without headings, all blocks of the page in that language.
    """
    found = [(heading, code) for heading, kind, code in sections(page) if kind == language]
    assert found and set(headings) <= {heading for heading, _ in found}, f"{page} has no such block"
    return [code for wanted in headings or [None] for heading, code in found if wanted in (heading, None)]
