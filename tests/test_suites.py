"""`make release-check`, in a checkout whose Makefile has fake suites."""

import subprocess
from pathlib import Path

import pytest

from tests import suites
from tests.integration.needs import need

MAKEFILE = """
compiled: ; @echo compiled >modules
pure: ; @echo sources >modules
fuzz-compiled: pure ; @echo '3 passed in 1.00s'
system-kernels unpack-bundle: ;
INPUTS = $(PYOVN_INSTALLATION:build/%/pyovn/current=%) $(PYOVN_REFERENCE) $(OVN_TREE)
%: ; @echo $@$(CLOUDS) `cat modules` $(INPUTS) >>ran; [ ! -e $@$(CLOUDS).sh ] || sh $@$(CLOUDS).sh
Makefile: ;
"""
LACKING = "2 tests were skipped, because this machine lacks what they need:\n  needs ovnkube (2)\n"


def commit():
    subprocess.run(
        ["git", "-c", "user.name=a", "-c", "user.email=a@example.org", "commit", "-qam", "a", "--allow-empty"],
        check=True,
    )
    return suites.present_commit()


@pytest.fixture
def check(tmp_path, monkeypatch, capsys):
    """A function that runs the check, and returns its status, the suites that it has run, and its table."""
    need("make", "git")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(suites.os, "geteuid", lambda: 0)
    inputs = "PYOVN_REFERENCE", "PYOVN_OLDER", "OVS_TREE", "OVN_TREE", "OLDER_OVS_TREE", "OLDER_OVN_TREE"
    for name in (*inputs, "SOAK", "UPSTREAM", "CLIENTS", "CLOUDS", "MAKEFLAGS"):
        monkeypatch.delenv(name, raising=False)
    Path("Makefile").write_text(MAKEFILE)
    subprocess.run("git init -q && git add Makefile", shell=True, check=True)
    commit()

    def run(*words):
        Path("ran").write_text("")
        status = suites.main(["--records", "records", "--kernels", "6.1", "6.12", "--clouds", "a", "b", "c", *words])
        rows = [line[2:-2].split(" | ") for line in capsys.readouterr().out.splitlines() if line.startswith("| ")]
        return status, Path("ran").read_text().splitlines(), {name: cells for name, *cells in rows}

    return run


def test_a_second_run_continues_with_the_suites_that_have_no_result_and_then_repeats_the_failure(check):
    Path("test-cloudsa.sh").write_text("echo broken; exit 1")
    status, _, table = check("--only", "cloud-a", "cloud-b")
    assert (status, [table[f"cloud-{name}"][2] for name in "abc"]) == (1, ["FAILED", "passed", "not run"])
    assert "broken" in Path(table["cloud-a"][4].removeprefix("see ")).read_text()
    Path("test-cloudsa.sh").unlink()
    assert check("--only", "cloud-*")[:2] == (0, ["test-cloudsc compiled bundle", "test-cloudsa compiled bundle"])
    assert check("--only", "cloud-*")[:2] == (0, [])
    assert check("--only", "cloud-b", "--again")[1] == ["test-cloudsb compiled bundle"]


@pytest.mark.long
def test_a_result_counts_only_for_its_commit_modules_and_settings(check, monkeypatch):
    first = suites.present_commit()
    check("--only", "soak", "test-long")
    second = commit()
    status, ran, table = check("--only", "soak")
    assert (status, ran, table["soak"][0], table["test-long"][0]) == (0, ["soak compiled bundle"], second, first)
    assert check("--report", "--only", "test-long")[:2] == (1, [])
    assert check("--only", "soak", "--uncompiled")[1] == ["soak sources"]
    monkeypatch.setenv("SOAK", "--minutes 1")
    assert check("--report")[2]["soak --minutes 1"][2] == "not run"


@pytest.mark.long
def test_a_suite_during_which_the_checkout_changes_has_not_passed(check):
    Path("soak.sh").write_text("echo >>Makefile")
    assert check("--only", "soak")[2]["soak"][2] == "FAILED"


@pytest.mark.long
def test_modules_are_compiled_again_after_a_suite_that_removes_them(check):
    assert check("--only", "test-dist", "test-uplinks")[1] == ["test-dist sources", "test-uplinks compiled"]
    assert Path("modules").read_text() == "sources\n"


@pytest.mark.long
def test_suite_without_its_input_is_skipped_until_it_has_it_and_only_it_gets_the_reference(check, monkeypatch):
    status, ran, table = check("--only", "test-reference", "test-upstream")
    assert (status, ran, table["test-upstream"][2:]) == (1, [], ["skipped", "", "needs OVS_TREE and OVN_TREE"])
    monkeypatch.setenv("PYOVN_REFERENCE", "there")
    monkeypatch.setenv("PYOVN_OLDER", "older")
    assert check("--only", "test-reference", "test-long")[:2] == (
        0,
        ["test-long compiled", "test-reference compiled there"],
    )


def test_upstreams_tests_run_in_the_current_trees_and_in_those_of_an_older_release(check, monkeypatch):
    trees = {"OVS_TREE": "3.7", "OVN_TREE": "26.03", "OLDER_OVS_TREE": "3.3", "OLDER_OVN_TREE": "24.03"}
    for name, value in (trees | {"PYOVN_REFERENCE": "there"}).items():
        monkeypatch.setenv(name, value)
    assert check("--only", "test-upstream*")[1] == [
        "test-upstream compiled 26.03",
        "test-upstream compiled there 24.03",
    ]


@pytest.mark.parametrize(
    ("output", "expected"),
    [
        (f"{LACKING}2 skipped in 0.02s\n", ("skipped", "2 skipped: needs ovnkube (2)")),
        (
            f"{LACKING}7 passed, 2 skipped, 1 xfailed in 61.02s (0:01:01)\n",
            ("passed", "7 passed; 2 skipped: needs ovnkube (2)"),
        ),
        ("bash module.sh is skipped: it needs the module or QEMU\n", ("skipped", "it needs the module or QEMU")),
        ("a.at: skipped, because no tree\nb.at: skipped, because no tree\n", ("skipped", "skipped: no tree")),
        ("a.at: skipped, because no root\n| All | 5 / 6 | 1 |\n", ("passed", "5 passed; skipped: no root")),
        ("ok\nskipped: strongSwan is missing\n", ("passed", "skipped: strongSwan is missing")),
    ],
)
def test_a_suite_in_which_everything_was_skipped_has_not_passed(output, expected):
    assert suites.outcome_in(output) == expected
