"""The site lists every page, and works in a browser from its files alone."""

import re
import subprocess
import sys

import pytest

from tests.diagnostics.map.browser import PROGRAM, Page
from tests.docs.pages import DOCS

SEARCH = "[...document.querySelectorAll('body > *')].find(each => each.shadowRoot)?.shadowRoot"
"""The search's dialog, which has a document of its own."""


def test_navigation_lists_every_page_once():
    listed = re.findall(r"^ +- (\S+\.md)$", (DOCS / "site/mkdocs.yml").read_text(), re.M)
    pages = [str(page.relative_to(DOCS)) for page in DOCS.rglob("*.md")]
    assert sorted(listed) == sorted([*pages, "CHANGELOG.md", "SECURITY.md", "man/README.md"])


@pytest.mark.long
@pytest.mark.essential
@pytest.mark.skipif(not PROGRAM, reason="needs Chromium")
def test_search_finds_a_guide_and_a_man_page_without_a_server_or_a_network(tmp_path):
    subprocess.run([sys.executable, DOCS / "site/build.py", tmp_path], check=True)
    site = tmp_path / "site"
    loaded = re.compile(r'<(?:script|link|img)\b[^>]*\b(?:src|href)="(?:https?:)?//')
    assert [page.name for page in site.rglob("*.html") if loaded.search(page.read_text())] == []

    browser = Page(tmp_path / "browser")
    try:
        browser.open((site / "guides/probe.html").as_uri())
        browser.wait(f"{SEARCH}?.querySelector('input')")
        # The browser gives the search field its automatic focus with the next frame, and reports an earlier click.
        browser.run("new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))")
        browser.click(".md-search__button")
        for words, page in (("floating IP", "guides/openstack.html"), ("lsp-set-addresses", "man/ovn-nbctl.8.html")):
            browser.run(f"""{{
                const input = {SEARCH}.querySelector("input");
                input.value = "{words}";
                input.dispatchEvent(new Event("input", {{bubbles: true}}));
            }}""")
            browser.wait(f"""{SEARCH}.querySelector('a[href*="{page}"]')""")
        assert browser.messages == []
    finally:
        browser.close()
