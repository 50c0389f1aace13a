"""The generated man pages, by their titles."""

from __future__ import annotations

from pyovn.manual.__main__ import pages

PAGES = {f"{page.name}({page.section})": page for page in pages()}
