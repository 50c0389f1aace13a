"""Links between pages, and references to pages in the code, lead to files and headings that exist."""

import re

import pytest

from tests.docs.pages import DOCS, PAGES, ROOT, prose

LINK = re.compile(r"\]\((?!https?:)([^)#]*)(?:#([^)]*))?\)")


def anchors(path):
    """The anchors that GitHub makes of a page's headings."""
    return {
        re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
        for heading in re.findall(r"^#+ (.*)", prose(path), re.M)
    }


def links(path):
    return [((path.parent / file).resolve() if file else path, anchor) for file, anchor in LINK.findall(prose(path))]


@pytest.mark.parametrize("page", [*PAGES, ROOT / "CHANGELOG.md"], ids=lambda page: str(page.relative_to(ROOT)))
def test_links_lead_to_existing_files_and_headings(page):
    assert [
        f"{file}#{anchor}"
        for file, anchor in links(page)
        if not file.exists() or (anchor and anchor not in anchors(file))
    ] == []


def test_links_lead_from_the_start_page_to_every_page():
    """Outside the site, these links are the only navigation."""
    reached = set()
    waiting = {DOCS / "README.md"}
    while waiting:
        page = waiting.pop()
        reached.add(page)
        waiting |= {file for file, _ in links(page) if file in PAGES} - reached
    assert set(DOCS.rglob("*.md")) - reached == set()


def test_pages_that_the_code_names_exist():
    files = [
        file
        for top in ("pyovn", "tests", "bench")
        for pattern in ("*.py", "*.sh")
        for file in (ROOT / top).rglob(pattern)
    ]
    named = {(file, name) for file in files for name in re.findall(r"\bdocs/[\w/-]+\.md", file.read_text())}
    assert named
    assert [f"{file}: {name}" for file, name in named if not (ROOT / name).exists()] == []
