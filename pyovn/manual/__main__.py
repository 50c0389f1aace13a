"""`python -m pyovn.manual DIRECTORY`: write the manual, man pages below `man/` and HTML below `html/`."""

from __future__ import annotations

import sys
from pathlib import Path

from pyovn.manual import groff, html
from pyovn.manual.page import Page
from pyovn.manual.topics import each_page


def pages() -> list[Page]:
    return list(each_page())


def write(folder: Path) -> list[Path]:
    """Write all pages; returns the man pages."""
    every = pages()
    files = []
    names = {f"{page.name}.{page.section}" for page in every}
    (folder / "html").mkdir(parents=True, exist_ok=True)
    for page in every:
        file = folder / "man" / f"man{page.section}" / f"{page.name}.{page.section}"
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(groff.write(page), encoding="utf-8")
        files.append(file)
        (folder / "html" / f"{page.name}.{page.section}.html").write_text(html.write(page, names), encoding="utf-8")
    (folder / "html" / "index.html").write_text(html.write_index(every), encoding="utf-8")
    return files


def main() -> None:
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        sys.exit(f"usage: python -m pyovn.manual DIRECTORY\n\n{__doc__}")
    print(f"{len(write(Path(sys.argv[1])))} pages in {sys.argv[1]}/man and {sys.argv[1]}/html")


if __name__ == "__main__":
    main()
