"""The code has the commands, entry points and Python names of docs/api.md, and the manual uses no other names."""

import ast
import pkgutil
import re
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

import pyovn
from pyovn.manual import management
from pyovn.programs.pyovn import COMMANDS, run
from pyovn.runtime.commit import RECORD, commit

ROOT = Path(__file__).resolve().parents[2]
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
INSTALLED = """ovn-appctl ovn-central ovn-controller ovn-controller-vtep ovn-ctl ovn-debug ovn-detrace ovn-ic
    ovn-ic-nbctl ovn-ic-sbctl ovn-nbctl ovn-northd ovn-sbctl ovn-trace ovs-appctl ovs-ctl ovs-dpctl ovs-ofctl ovs-pki
    ovs-tcpdump ovs-vsctl ovs-vswitchd ovsdb-client ovsdb-server ovsdb-tool pyovn vtep-ctl""".split()  # noqa: SIM905
PAGE = (ROOT / "docs" / "api.md").read_text()


def python(*words):
    return subprocess.run([sys.executable, *words], capture_output=True, text=True, timeout=300, cwd=ROOT)


def stable_names():
    """The names in the page's table, as `module:name`."""
    rows = re.findall(r"^\| `(pyovn[\w.]*)` \| (.*?) \|", PAGE, re.MULTILINE)
    return {f"{module}:{name}" for module, names in rows for name in re.findall(r"`(\w+)`", names)}


def names_that_the_manual_imports():
    pages = [ROOT / "README.md", *(ROOT / "docs").rglob("*.md")]
    text = "".join(page.read_text() for page in pages)
    imports = re.findall(r"^from (pyovn[\w.]*) import (.*)", text, re.MULTILINE)
    return {f"{module}:{name}" for module, names in imports for name in names.split(", ")}


def test_stable_names_exist_and_are_all_that_the_manual_imports():
    assert {"pyovn.lab:load"} < names_that_the_manual_imports() <= stable_names()
    imports = ["from {} import {}".format(*name.split(":")) for name in stable_names()]
    assert python("-c", "; ".join(imports)).stderr == ""


def test_promised_commands_and_fixtures_exist():
    assignments = (node for node in ast.parse((ROOT / "setup.py").read_text()).body if isinstance(node, ast.Assign))
    entries = PROJECT["scripts"] | next(
        ast.literal_eval(node.value) for node in assignments if node.targets[0].id == "PROGRAMS"
    )
    assert set(INSTALLED) <= entries.keys()
    assert all(callable(pkgutil.resolve_name(entry)) for entry in entries.values())
    assert {"check", "demo", "graph", "lab", "map", "undo", "why"} <= COMMANDS.keys()
    assert {"ovn", "ovn_sockets"} <= vars(pkgutil.resolve_name(PROJECT["entry-points"]["pytest11"]["pyovn"])).keys()


@pytest.mark.parametrize("program", INSTALLED)
def test_each_command_runs_with_python_m(program):
    done = python("-m", f"pyovn.programs.{program.replace('-', '_')}", "--help")
    assert (done.returncode, program in done.stdout) == (0, True), done.stderr


def test_version_option_prints_the_package_version_and_the_git_commit(capsys, tmp_path):
    assert "version" in PROJECT["dynamic"] and run(["--version"]) == 0
    first, _, *rest = capsys.readouterr().out.splitlines()
    assert first == f"pyovn {pyovn.__version__}" and rest == [f"commit {commit()}"] * bool(commit())
    (package := tmp_path / "pyovn").mkdir()
    for recorded, known in (("$Format:%h$\n", ""), ("1ff1e42\n", "1ff1e42")):
        (package / RECORD).write_text(recorded)
        assert commit(package) == known


@pytest.mark.parametrize("name", ["switches.py", "flow.py"])
def test_api_examples_print_the_output_shown_in_their_comments(name, ovn_sockets):
    text = re.search(rf"^```python\n# {name}.*?\n(.*?)^```", PAGE, re.MULTILINE | re.DOTALL)[1]
    done = python("-c", text, ovn_sockets.northbound)
    assert done.stdout.splitlines() == re.findall(r"^print.*  # (.*)", text, re.MULTILINE), done.stderr


def test_management_commands_that_tools_use_keep_their_names():
    """The names must be stable, because a tool may be newer or older than the running daemon."""
    names = {
        usage.split()[0]
        for sections in management.COMMANDS.values()
        for commands in sections.values()
        for usage in commands
    }
    assert {
        "pyovn/why",
        "pyovn/preview",
        "pyovn/observe",
        "observe/read",
        "observe/stop",
        "debug/left-out",
        "chassis-status",
    } <= names
