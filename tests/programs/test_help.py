"""`pyovn help TOPIC`, and the page about JSON against real output."""

import json
import re
from collections import defaultdict

import pytest

from pyovn import __version__
from pyovn.lab import load
from pyovn.manual import help as reader
from pyovn.manual import json_keys, topics
from pyovn.manual.page import Entry, Heading
from pyovn.programs.pyovn import run
from tests.docs.pages import PAGES as MANUAL
from tests.docs.pages import ROOT
from tests.programs.manual_pages import PAGES


@pytest.fixture(autouse=True)
def pages_that_are_already_built(monkeypatch):
    monkeypatch.setattr(reader, "each_page", PAGES.values)


def test_list_of_names_has_exactly_the_pages():
    assert list(topics.MODULES) == [page.name for page in PAGES.values()]


def test_version_begins_with_that_of_pyovn(capsys):
    assert run(["--version"]) == 0
    assert capsys.readouterr().out.startswith(f"pyovn {__version__}\ncompatible with OVN ")


def test_unknown_topic_builds_no_page(monkeypatch):
    monkeypatch.setattr(reader, "each_page", None)
    monkeypatch.setattr(topics, "import_module", None)
    assert run(["help", "zones"]) == 1


def test_each_topic_that_the_manual_names_is_printed(capsys):
    text = "".join(page.read_text() for page in (*MANUAL, ROOT / "CHANGELOG.md"))
    topics = set(re.findall(r"`pyovn help ([a-z][\w.-]*)`", text))
    assert {"checks", "json", "differences", "topics"} <= topics
    for topic in topics:
        assert run(["help", topic]) == 0 and topic.removesuffix("topics") in capsys.readouterr().out


def test_page_has_the_words_of_all_its_entries_under_both_of_its_names(capsys):
    for topic in ("checks", "pyovn-checks"):
        assert run(["help", topic]) == 0
        printed = " ".join(capsys.readouterr().out.split())
        assert [part for part in PAGES["pyovn-checks(7)"].parts if part.text not in printed] == []


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["alert"], "unknown topic 'alert'; did you mean alerts?"),
        (["zones"], "unknown topic 'zones'; `pyovn help topics` lists them"),
        (["xyz"], "unknown topic 'xyz'; `pyovn help topics` lists them"),
        (["alerts", "checks"], "give one topic; `pyovn help topics` lists them"),
    ],
)
def test_wrong_topic_gets_one_line(capsys, words, message):
    assert run(["help", *words]) == 1
    assert tuple(capsys.readouterr()) == ("", f"pyovn help: {message}\n")


def described_types():
    """For each section of the page, the type of each key that has a description."""
    sections = defaultdict(dict)
    title = ""
    for part in json_keys.page().parts:
        if isinstance(part, Heading):
            title = part.text
        elif isinstance(part, Entry) and part.text:
            sections[title][part.name] = part.note
    return {"answer": sections["pyovn why, for two endpoints"], "object": sections["traffic change"], **sections}


def undescribed(value, kind, sections):
    """Yield the keys in a JSON value that the page lacks."""
    if isinstance(value, list):
        for item in value:
            yield from undescribed(item, kind.removeprefix("list of "), sections)
    elif isinstance(value, dict):
        keys = sections[kind.removesuffix(" or null")]
        for key, item in value.items():
            yield from undescribed(item, keys[key], sections) if key in keys else [f"{kind}: {key}"]


def test_json_output_has_no_undescribed_key():
    net = load(ROOT / "docs/example.toml")
    sections = described_types()
    net.nbctl("--wait=hv", "set", "Logical_Switch", "web", "other_config:mcast_snop=true")
    net.must("node1", "echo 'must web db1 tcp/5432' >policy.txt")
    for title, command in (
        ("pyovn why, for two endpoints", "why --json vm3 db1 tcp/5432"),
        ("pyovn why, for two endpoints", "why --json --history vm3 db1 tcp/5432"),
        ("pyovn why, for groups", "why --json web db1 tcp/5432"),
        ("pyovn check", "check --json policy.txt"),
        ("pyovn preview", "preview --json lsp-set-addresses vm1 '02:00:00:00:01:02 10.0.1.9'"),
        ("pyovn problems", "problems --json"),
    ):
        output = json.loads(net.sh("node1", f"pyovn {command}").out)
        assert output and list(undescribed(output, title, sections)) == [], command
    assert list(undescribed({"problems": [{"new": 1}]}, "pyovn problems", sections)) == ["problem: new"]
