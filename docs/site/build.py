"""`python docs/site/build.py DIRECTORY`: builds the manual as a site in DIRECTORY/site. `make docs` runs it.

The site has the pages of docs/, the changelog, the security policy and the man pages. Zensical reads only one
directory, so this script first collects them in DIRECTORY/site-pages. A link to a missing page or heading fails the
build.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Collection, Iterable
from itertools import groupby
from pathlib import Path

from pyovn.manual import html
from pyovn.manual.page import Heading, Page, Part
from pyovn.manual.topics import each_page

HERE = Path(__file__).resolve().parent
DOCS = HERE.parent
ROOT = DOCS.parent
BESIDE_DOCS = (ROOT / "CHANGELOG.md", ROOT / "SECURITY.md")
MAN_INDEX = "      - man/README.md\n"
"""The line of the navigation that the man pages follow."""
MAN_SECTIONS = {1: "Commands", 5: "Databases", 7: "Topics", 8: "Daemons and administration"}
LINK = re.compile(r"\[(?P<text>[^\]\n]*)\]\((?!https?:)(?P<file>[^)#\s]+)(?P<anchor>#[^)]*)?\)")


def place_of(source: Path) -> Path | None:
    """Where a file of the repository goes among the collected pages; None if the site does not have it."""
    if source in BESIDE_DOCS:
        return Path(source.name)
    if source.is_relative_to(DOCS) and not source.is_relative_to(HERE):
        return source.relative_to(DOCS)
    return None


def with_links_for_site(source: Path, place: Path) -> str:
    """The text of a page. A link to a file that the site does not have becomes that file's path in the repository."""

    def rewrite(link: re.Match[str]) -> str:
        target = (source.parent / link["file"]).resolve()
        if target_place := place_of(target):
            return f"[{link['text']}]({os.path.relpath(target_place, place.parent)}{link['anchor'] or ''})"
        if not target.exists():
            sys.exit(f"{source}: the link to {link['file']} leads to no file")
        return f"{link['text']} (`{target.relative_to(ROOT)}`)"

    return LINK.sub(rewrite, source.read_text())


def collect_pages(folder: Path) -> None:
    for source in (*DOCS.rglob("*"), *BESIDE_DOCS):
        place = place_of(source)
        if place is None or source.is_dir():
            continue
        copy = folder / place
        copy.parent.mkdir(parents=True, exist_ok=True)
        if source.suffix == ".md":
            copy.write_text(with_links_for_site(source, place))
        else:
            shutil.copyfile(source, copy)
    shutil.copytree(HERE / "assets", folder / "assets")


def name_of(page: Page) -> str:
    return f"{page.name}.{page.section}"


def as_markdown(page: Page, others: Collection[str]) -> str:
    """A man page. Its headings are Markdown, for the table of contents and the search, and the rest is HTML."""

    def is_heading(part: Part) -> bool:
        return isinstance(part, Heading)

    blocks = [f"# {page.name}({page.section})", f"<p>{html.inline(page.summary, others)}</p>"]
    for _, group in groupby(page.parts, is_heading):
        parts = list(group)
        headings = [f"#{'#' * part.level} {part.text}" for part in parts if isinstance(part, Heading)]
        blocks += headings or [f"<div>{html.write_parts(parts, others)}</div>"]
    return "\n\n".join(blocks) + "\n"


def write_man_pages(pages: Collection[Page], folder: Path) -> None:
    folder.mkdir()
    names = {name_of(page) for page in pages}
    for page in pages:
        (folder / f"{name_of(page)}.md").write_text(as_markdown(page, names))
    lines = ["# Man pages", "", "`pyovn help NAME` prints the same pages in a terminal."]
    for title, listed in by_section(pages).items():
        lines += "", f"## {title}", "", "| Page | Summary |", "| --- | --- |"
        lines += (f"| [{page.name}({page.section})]({name_of(page)}.md) | {page.summary} |" for page in listed)
    (folder / "README.md").write_text("\n".join(lines) + "\n")


def by_section(pages: Iterable[Page]) -> dict[str, list[Page]]:
    sections: dict[str, list[Page]] = {title: [] for title in MAN_SECTIONS.values()}
    for page in sorted(pages):
        sections[MAN_SECTIONS[page.section]].append(page)
    return sections


def settings_with(pages: Iterable[Page]) -> str:
    """The text of mkdocs.yml, with these man pages in its navigation."""
    navigation = MAN_INDEX
    for title, listed in by_section(pages).items():
        navigation += f"      - {title}:\n"
        navigation += "".join(f"          - man/{name_of(page)}.md\n" for page in listed)
    return (HERE / "mkdocs.yml").read_text().replace(MAN_INDEX, navigation)


def main() -> int:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    build = Path(sys.argv[1])
    collected = build / "site-pages"
    for folder in (collected, build / "site"):
        shutil.rmtree(folder, ignore_errors=True)
    collect_pages(collected)
    man_pages = list(each_page())
    write_man_pages(man_pages, collected / "man")
    (build / "mkdocs.yml").write_text(settings_with(man_pages))
    return subprocess.run([sys.executable, "-m", "zensical", "build", "--clean", "--strict"], cwd=build).returncode


if __name__ == "__main__":
    sys.exit(main())
