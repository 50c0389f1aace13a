"""`bench/headline.py` and the runner of upstream's tests can write their tables into the pages."""

import importlib
import re

import pytest

from pyovn import __version__
from tests.docs.pages import ROOT
from tests.upstream import table as upstream_table


@pytest.fixture
def headline(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "bench")
    return importlib.import_module("headline")


def test_each_table_has_a_place_and_replaces_only_itself(headline, tmp_path):
    for page, names in ((headline.PAGE, headline.TABLES), (headline.README, ["headline"])):
        copy = tmp_path / page.name
        copy.write_text(page.read_text())
        for name in names:
            headline.replace_table(copy, name, "NEW TABLE\n")
        assert copy.read_text().count("NEW TABLE") == len(names)
        assert copy.read_text().count("\n## ") == page.read_text().count("\n## ")


def test_a_cell_has_the_median_and_range_and_a_failed_measurement_ends_the_run(headline):
    table = headline.Table("some.py", ("", ""), "{column}|{row}|0", {"ours": "pyovn"}, {"start": "Start"})
    rounds = [{"ours": {"start": [value]}} for value in (9, 1, 2)]
    assert "| Start | 2 (1–9) |" in headline.manual_table(table, rounds)
    with pytest.raises(SystemExit, match="did not measure 'start'"):
        headline.manual_table(table, [*rounds, {"ours": {}}])


def test_caption_names_the_machine_only_if_the_method_has_another(headline):
    usual = re.search(r"virtual machine with (.*)", headline.PAGE.read_text())[1]
    assert headline.caption("some.py", 3, usual) == f"Version {__version__}, 3 runs of `some.py`."
    assert headline.caption("some.py", 3, "64 cores.").endswith("`some.py`, with 64 cores.")


def test_manual_has_the_totals_of_upstreams_tests(tmp_path, monkeypatch):
    before = {}
    for name in ("MANUAL", "RESULTS"):
        before[name] = getattr(upstream_table, name).read_text()
        (tmp_path / name).write_text(before[name].replace("| All |", "| Stale |"))
        monkeypatch.setattr(upstream_table, name, tmp_path / name)
    upstream_table.write_to_manual("".join(re.findall(r"^\|.*\n", before["RESULTS"], re.M)))
    assert {name: (tmp_path / name).read_text() for name in before} == before
