"""`bench/headline.py` can write its tables into the pages."""

import importlib

import pytest

from tests.docs.pages import ROOT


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
