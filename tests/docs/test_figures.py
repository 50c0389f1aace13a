"""`bench/headline.py` and the runner of upstream's tests can write their tables into the pages."""

import importlib
import json
import re
import shlex
from argparse import Namespace
from collections import Counter

import pytest

from pyovn import __version__
from tests.clouds.soak import faults
from tests.diagnostics.reach import cloud_questions
from tests.docs.pages import ROOT
from tests.upstream import table as upstream_table


@pytest.fixture
def headline(monkeypatch, tmp_path):
    """The program, with copies of the pages, on an idle machine."""
    monkeypatch.syspath_prepend(ROOT / "bench")
    program = importlib.import_module("headline")
    for name in ("PAGE", "README"):
        monkeypatch.setattr(program, name, getattr(program, name).copy_into(tmp_path))
    monkeypatch.setattr(program, "LOGS", tmp_path / "logs")
    monkeypatch.setattr(program, "busy_cores", lambda: 0)
    return program


@pytest.fixture
def run(headline, monkeypatch):
    """A function that writes some tables. Each has a shell script in the place of its benchmark."""

    def write_tables(scripts, machine="64 cores."):
        for name, script in scripts.items():
            table = headline.TABLES[name]._replace(command=shlex.join(["sh", "-c", script]), sizes=("", ""))
            monkeypatch.setitem(headline.TABLES, name, table)
        return headline.measure_all(Namespace(tables=list(scripts), write=True, small=False, rounds=3), machine)

    return write_tables


def printing(result):
    return f"echo progress; echo {shlex.quote(json.dumps(result))}"


def table_of(headline, name):
    return headline.PAGE.read_text().partition(f"<!--table:{name}-->")[2].partition("<!--end-->")[0]


BFD = printing({"ours": {"share of a core, %": 7}, "reference": {"share of a core, %": 8}})
STOPS = printing({"agrees": 5, "differs": 1, "not compared": 0})


def test_each_table_has_a_place_and_replaces_only_itself(headline):
    page = before = headline.PAGE.read_text()
    for name in headline.TABLES:
        page = headline.pages.with_table(page, name, "NEW TABLE\n")
    assert page.count("NEW TABLE") == len(headline.TABLES)
    assert page.count("\n## ") == before.count("\n## ")
    assert not re.findall(r"^Version .*", page, re.MULTILINE), "a table is not written by make figures"


def test_readme_repeats_the_figures_of_the_manual(headline, run):
    assert headline.pages.readme_table(headline.PAGE.read_text()) in headline.README.read_text()
    misses = {"CPU for a later miss, µs": 1234, "CPU for a single miss, µs": 1}
    run({"slow-path": printing({"ours": [misses], "reference": [dict.fromkeys(misses, 5)]})})
    assert "(µs) | 1,234 | Open vSwitch: 5 |" in headline.README.read_text()


def test_a_cell_has_the_median_and_the_range_of_several_rounds(headline):
    rounds = [{name: {"share of a core, %": value} for name in ("ours", "reference")} for value in (9, 1, 2)]
    assert "| 2 (1–9) | 2 (1–9) |" in headline.TABLES["bfd"].layout(rounds)
    assert "| 9 | 9 |" in headline.TABLES["bfd"].layout(rounds[:1])


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        (f"{BFD}; exit 1", "it exited with 1"),
        ("echo skipped", "its output does not end with JSON"),
        (printing({"ours": {}}), "it did not measure 'ours|share of a core, %'"),
        (BFD.replace("7", "-7"), "its noise exceeds"),
    ],
)
def test_a_failed_table_stays_as_it_was_and_the_others_are_written(headline, run, capsys, script, reason):
    before = re.findall(r"^\|.*", table_of(headline, "bfd"), re.MULTILINE)
    assert run({"bfd": script, "stops": STOPS}) == ["bfd"]
    assert f"bfd: {reason}" in capsys.readouterr().err
    assert re.findall(r"^\|.*", table_of(headline, "bfd"), re.MULTILINE) == before
    assert "| They stop elsewhere | 1 |" in table_of(headline, "stops")


def test_an_interrupted_run_keeps_the_finished_tables(headline, run):
    with pytest.raises(KeyboardInterrupt):
        run({"stops": STOPS, "bfd": "kill -INT $PPID; exec sleep 5"})
    assert "| They stop elsewhere | 1 |" in table_of(headline, "stops")


def test_a_busy_machine_measures_only_counts(headline, run, monkeypatch):
    monkeypatch.setattr(headline, "busy_cores", lambda: 1)
    assert run({"bfd": BFD, "stops": STOPS}) == ["bfd"]


def test_a_caption_names_the_machine_only_if_the_method_has_another(headline, run):
    run({"bfd": BFD}, "8 cores.")
    assert f"Version {__version__}, 3 runs of `sh" in table_of(headline, "bfd")
    run({"stops": STOPS}, "64 cores.")
    assert "on a machine with 64 cores.\n" in headline.PAGE.read_text()
    assert table_of(headline, "bfd").endswith("`, with 8 cores.\n\n")
    assert table_of(headline, "stops").endswith("`.\n\n")
    run({"stops": STOPS}, "8 cores.")
    assert table_of(headline, "bfd").endswith("`.\n\n")


def test_wrong_verdicts_are_published_although_their_run_fails(headline, run):
    results = Counter({"yes": 10, "no": 20, "wrong yes": 1, "wrong yes of must": 1, "sometimes": 4})
    assert not run({"verdicts": f"{printing(cloud_questions.scores(results))}; exit 1"})
    assert re.findall(r"\| (\d+) \|", table_of(headline, "verdicts")) == ["32", "2", "0", "4"]


def test_the_wide_tables_have_the_medians_and_the_worst_rows(headline, run):
    def row(case, ours, upstream, process="command", step=""):
        return {"case": case, "step": step, "process": process, "ours": {1000: ours}, "upstream": upstream}

    rows = [row(f"{group}: usual", 20, {1000: 10}) for group in ("commands", "southbound", "server", "replies")]
    for daemon in ("ovn-northd", "ovn-controller", "ovs-vswitchd"):
        rows.append(row("features: size/10 ACLs", 30, {1000: 10}, daemon, "add"))
    rows += (
        row("switch: a | b", 90, {1000: 10}),
        row("switch: brief", 9, {1000: 0.1}),
        row("switch: fast", 1, {1000: 1}),
    )
    rows.append(row("switch: not compared", 5000, {}))
    assert not run({"wide": f'echo {shlex.quote(json.dumps(rows))} >"$1"; echo report'})
    text = table_of(headline, "wide")
    assert "`ovn-northd` | 3.0 |" in text
    assert "the switch's commands | 9.0 |" in text
    assert "Of the 8 rows that take pyovn at least 10 ms, 1 have" in text
    assert "--- |\n| a \\| b | command | 90 | 10 | 9 |\n| 100 ACLs: add | ovn-northd | 30 | 10 | 3 |" in text


def test_the_failovers_have_a_column_for_each_number_of_routers(headline):
    grid = headline.TABLES["failover"].layout
    measured = {f"routers={count}": dict.fromkeys(grid.rows, count) for count in (1, 200, 1000)}
    assert "| Drain, inbound (s) | 1 | 200 | 1,000 |" in grid([measured])


def test_each_fault_of_the_soak_counts_in_exactly_one_row(headline):
    further = (faults.upgrade_from(None, "host"), faults.upgrade_from(None, "gateway"), faults.swap_with(None))
    names = [fault.name for fault in (*faults.FAULTS, *faults.FAULTS_OF_OURS, *further)]
    outages = headline.TABLES["soak"].layout
    for name in names:
        soaks = {"ours": {name: {"open": 1, "new": 2}}, "reference": {}}
        assert outages([soaks]).count("| 1.0 s |  | 2.0 s |  |") == 1, name
    hung = {"Host's switch stopped": {"open": 3, "new": 1}, "Host's `ovn-controller` stopped": {"open": 2, "new": 4}}
    soaks = {"ours": hung, "reference": {"Host's switch stopped": {"open": 5, "new": 6}}}
    assert "| A host's daemon hangs | 3.0 s | 5.0 s | 4.0 s | 6.0 s |" in outages([soaks])
    with pytest.raises(headline.NotMeasured, match="Flood"):
        outages([{"ours": {}, "reference": {"Flood": {"open": 1, "new": 2}}}])


def test_manual_has_the_totals_of_upstreams_tests(tmp_path, monkeypatch):
    before = {}
    for name in ("MANUAL", "RESULTS"):
        before[name] = getattr(upstream_table, name).read_text()
        (tmp_path / name).write_text(before[name].replace("| All |", "| Stale |"))
        monkeypatch.setattr(upstream_table, name, tmp_path / name)
    upstream_table.write_to_manual("".join(re.findall(r"^\|.*\n", before["RESULTS"], re.M)))
    assert {name: (tmp_path / name).read_text() for name in before} == before
