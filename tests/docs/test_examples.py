"""The examples of the README and of the pages that use the example network, on simulated hosts."""

import re
import subprocess

import pytest

from pyovn.lab import load
from tests.docs.pages import ROOT, blocks
from tests.docs.reader import Reader, on_own_machine
from tests.docs.steps import LAB_PROMPT, play, steps


@pytest.fixture
def net():
    """The network of the README's picture."""
    return load(ROOT / "docs/example.toml")


def test_readme_examples_work_as_typed_in_the_order_of_the_page(net, tmp_path):
    def run(step):
        if step.host == LAB_PROMPT:
            return lab(step)
        return on_own_machine(ROOT, step.command).stdout

    lab = Reader(net, tmp_path)
    _, activation, *examples = steps("README.md", "pyovn", "Diagnose a cloud", "Simulate a network")
    assert on_own_machine(ROOT, f"{activation.command}; command -v pyovn").stdout == f"{ROOT}/.venv/bin/pyovn\n"
    for step in examples:
        step.check(run(step))


def test_the_make_targets_exist():
    """Only check that the targets exist: `make test` cannot run itself, and tests/lab/test_demo.py runs the demo."""
    (block,) = blocks("README.md", "pyovn")
    done = subprocess.run(
        ["sh", "-ec", block.replace("make ", "make --question ").replace("#", "|| [ $? = 1 ] #")], cwd=ROOT
    )
    assert done.returncode == 0


@pytest.mark.parametrize(
    "page",
    [
        "docs/concepts/ovn.md",
        "docs/reference/outside.md",
        "docs/reference/why.md",
    ],
)
def test_page_shows_real_output(net, tmp_path, page):
    play(Reader(net, tmp_path), page)


def test_guide_to_diagnosis_ends_with_a_real_probe(net, tmp_path):
    play(Reader(net, tmp_path), "docs/guides/diagnose.md", "Check the result")


def test_undo_that_the_history_guide_finds_restores_the_connection(net, tmp_path):
    reader = Reader(net, tmp_path)
    net.must("node1", "date -s @1772446495")
    transaction = ""
    for step in steps("docs/guides/history.md"):
        command = re.sub(r"(?<=undo )\w+", transaction, step.command)
        printed = reader(step._replace(command=command))
        step.check(printed)
        if fix := re.search(r"fix: +pyovn undo (\w+)", printed):
            transaction = fix[1]
    net.vms["db1"].serve(5432)
    assert net.vms["vm1"].request(net.vms["db1"], 5432)


@pytest.mark.parametrize("heading", ["pyovn problems", "pyovn doctor"])
def test_page_about_faults_shows_real_output(net, tmp_path, heading):
    play(Reader(net, tmp_path), "docs/reference/problems.md", heading)


def test_example_of_observe_shows_a_connection_and_a_drop(net):
    (step,) = steps("docs/reference/problems.md", "pyovn observe")
    net.vms["db1"].serve(5432)
    net.must(step.host, step.command)
    for name in ("vm1", "vm3"):
        net.vms[name].request(net.vms["db1"], 5432)
    net.wait(2)
    step.check(net.must(step.host, "fg"))


def test_installation_guide_shows_the_version(tmp_path):
    play(lambda step: on_own_machine(tmp_path, step.command).stdout, "docs/guides/install.md", "Check the result")
