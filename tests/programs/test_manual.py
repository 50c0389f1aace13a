"""The generated manual: every entry has a description, references resolve, and markup characters are escaped."""

from __future__ import annotations

import re
import shutil
import subprocess
from html.parser import HTMLParser

import pytest

from pyovn.manual import groff, html, management
from pyovn.manual.page import REFERENCE, Entry, Example, Heading, Page, Paragraph
from tests.programs.manual_pages import PAGES
from tests.runtime.processes import Place

FIELDS = "ovn-logical-flows(7)"


@pytest.mark.parametrize("name", PAGES)
def test_every_man_page_entry_has_a_description(name):
    for part in PAGES[name].parts:
        if isinstance(part, Entry) and not (name == FIELDS and not part.text):
            assert part.text.endswith((".", "?")), part.name


def test_referenced_pages_exist():
    texts = (part.text for page in PAGES.values() for part in page.parts if isinstance(part, Paragraph | Entry))
    assert {found[0] for text in texts for found in REFERENCE.finditer(text)} <= PAGES.keys()


@pytest.mark.skipif(shutil.which("groff") is None, reason="groff is not installed")
@pytest.mark.parametrize("name", ["ovn-nb(5)", "ovn-nbctl(8)", FIELDS])
def test_groff_prints_no_warnings(name):
    done = subprocess.run(
        ["groff", "-man", "-ww", "-Tutf8", "-K", "utf8"], input=groff.write(PAGES[name]), text=True, capture_output=True
    )
    assert (done.returncode, done.stderr) == (0, "")


ODD = Page("odd", 7, "a page", (Heading("<b>"), Entry(".dot 'x'", "`a\\b` <i> & c", "-1"), Example(".TH <x>\n'y")))


def test_markup_characters_are_escaped():
    seen = []
    parser = HTMLParser()
    parser.handle_starttag = lambda tag, attributes: seen.append(tag)
    parser.feed(html.write(ODD, ()))
    assert not {"b", "i", "x"} & set(seen)
    assert not re.search(r"^[.'](?!TH|SH|SS|PP|TP|RS|RE|nf|fi|nh|ad)", groff.write(ODD), re.MULTILINE)


def test_references_to_other_man_pages_become_links():
    text = html.write(Page("a", 1, "", (Paragraph("See ovn-nb(5) and ovn-xy(9)."),)), {"ovn-nb.5"})
    assert '<a href="ovn-nb.5.html">ovn-nb(5)</a> and ovn-xy(9)' in text


@pytest.mark.parametrize("daemon", management.COMMANDS)
def test_the_man_page_lists_exactly_the_management_commands_of_the_daemon(daemon, tmp_path):
    place = Place(tmp_path)
    place.run("ovsdb-tool", "create")
    options = {
        "ovs-vswitchd": ["--enable-dummy=override", "--disable-system"],
        "ovs-monitor-ipsec": [f"--root-prefix={tmp_path}"],
    }
    if daemon == "ovs-vswitchd":
        place.start("ovsdb-server", f"--remote=punix:{tmp_path}/db.sock")
    assert place.start(daemon, *options.get(daemon, ())).returncode == 0
    lines = [" ".join(line.split()) for line in place.appctl("list-commands", target=daemon).splitlines()[1:]]
    if daemon == "ovs-monitor-ipsec":
        place.appctl("exit", "--no-cleanup", target=place.started.pop())
    place.end()
    offered = {line for line in lines if not line.endswith(("(no effect)", "(not supported)"))}
    assert offered == {usage for commands in management.sections(daemon).values() for usage in commands}
