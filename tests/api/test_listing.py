"""The promises of docs/api.md: names and parameters, commands, entry points, fixtures, the version, and the page's
examples.
"""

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
from tests.api.listing import broken, changed, stored

ROOT = Path(__file__).resolve().parents[2]
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
INSTALLED = """ovn-appctl ovn-central ovn-controller ovn-controller-vtep ovn-ctl ovn-debug ovn-detrace ovn-ic
    ovn-ic-nbctl ovn-ic-sbctl ovn-nbctl ovn-northd ovn-sbctl ovn-trace ovs-appctl ovs-ctl ovs-dpctl ovs-ofctl ovs-pki
    ovs-tcpdump ovs-vsctl ovs-vswitchd ovsdb-client ovsdb-server ovsdb-tool pyovn vtep-ctl""".split()  # noqa: SIM905
FIRST_MODULES = {
    "appctl": "ovs-appctl", "central": "ovn-central", "controller": "ovn-controller", "ic": "ovn-ic",
    "icnbctl": "ovn-ic-nbctl", "icsbctl": "ovn-ic-sbctl", "nbctl": "ovn-nbctl", "northd": "ovn-northd",
    "ovsdb_client": "ovsdb-client", "ovsdb_server": "ovsdb-server", "ovsdb_tool": "ovsdb-tool", "sbctl": "ovn-sbctl",
    "trace": "ovn-trace", "vsctl": "ovs-vsctl", "vswitchd": "ovs-vswitchd", "vtepctl": "vtep-ctl",
}  # fmt: skip
"""The modules in `pyovn.cli` that the first release's commands call."""


def python(*words):
    return subprocess.run([sys.executable, *words], capture_output=True, text=True, timeout=300, cwd=ROOT)


def test_every_promised_name_still_accepts_its_listed_parameters():
    faults = [f"{line} {fault}" for line in stored() if (fault := broken(line))]
    assert not faults, (
        "programs rely on these (docs/api.md); keep them, or leave a forward (pyovn/forwards):\n" + "\n".join(faults)
    )


@pytest.mark.parametrize(
    ("function", "fault"),
    [
        (lambda a, b=1, *, c=2: 0, ""),
        (lambda a=0, b=1, more=3, *, c=2, other=4: 0, ""),
        (lambda a, b, *, c=2: 0, "missing"),
        (lambda a, b=1: 0, "unexpected keyword"),
        (lambda a, new=0, b=1, *, c=2: 0, "new has the place of b"),
        (lambda a, *, b=1, c=2: 0, "too many"),
        (lambda a, b=1, *, c=2, d: 0, "missing"),
        (5, "cannot be called"),
    ],
)
def test_api_check_accepts_additions_and_rejects_changes(function, fault):
    found = changed("(a, b=..., *, c=...)", function)
    assert fault in found and bool(found) == bool(fault)


def test_api_check_rejects_a_removed_name():
    assert {
        broken(line) for line in ("pyovn.packet.nothing:f()", "pyovn.schemas:nothing", "pyovn.lab:Network.nothing")
    } == {"is gone"}


def test_promised_commands_and_fixtures_exist():
    assignments = (node for node in ast.parse((ROOT / "setup.py").read_text()).body if isinstance(node, ast.Assign))
    entries = PROJECT["scripts"] | next(
        ast.literal_eval(node.value) for node in assignments if node.targets[0].id == "PROGRAMS"
    )
    assert set(INSTALLED) <= entries.keys()
    assert all(callable(pkgutil.resolve_name(entry)) for entry in entries.values())
    assert {"check", "demo", "graph", "lab", "map", "undo", "why"} <= COMMANDS.keys()
    assert {"ovn", "ovn_sockets"} <= vars(pkgutil.resolve_name(PROJECT["entry-points"]["pytest11"]["pyovn"])).keys()


@pytest.mark.parametrize(
    ("module", "program"),
    [
        *((f"cli.{module}", program) for module, program in FIRST_MODULES.items()),
        *((f"programs.{program.replace('-', '_')}", program) for program in INSTALLED),
    ],
)
def test_each_command_runs_with_python_m(module, program):
    done = python("-m", f"pyovn.{module}", "--help")
    assert (done.returncode, program in done.stdout) == (0, True), done.stderr


def test_an_entry_point_takes_its_arguments_as_a_list():
    assert python("-c", "from pyovn.cli.nbctl import main; main(['--version'])").stdout.startswith("ovn-nbctl 26.03")
    assert python("-c", "from pyovn.cli.appctl import main_ovn; main_ovn()", "--version").stdout.startswith(
        "ovn-appctl 26.03"
    )


def test_command_imports_no_compatibility_module():
    loaded = python("-X", "importtime", "-m", "pyovn.programs.ovn_nbctl", "--version").stderr
    assert "pyovn.cli.nbctl" in loaded and "pyovn.forwards" not in loaded


def test_version_option_prints_the_package_version_and_the_git_commit(capsys, tmp_path):
    assert "version" in PROJECT["dynamic"] and run(["--version"]) == 0
    first, _, *rest = capsys.readouterr().out.splitlines()
    assert first == f"pyovn {pyovn.__version__}" and rest == [f"commit {commit()}"] * bool(commit())
    (package := tmp_path / "pyovn").mkdir()
    for recorded, known in (("$Format:%h$\n", ""), ("1ff1e42\n", "1ff1e42")):
        (package / RECORD).write_text(recorded)
        assert commit(package) == known


@pytest.mark.parametrize("name", ["switches.py", "flow.py", "lab.py"])
def test_api_examples_print_the_output_shown_in_their_comments(name, ovn_sockets):
    text = re.search(
        rf"^```python\n# {name}.*?\n(.*?)^```", (ROOT / "docs" / "api.md").read_text(), re.MULTILINE | re.DOTALL
    )[1]
    done = python("-c", text, ovn_sockets.northbound)
    assert done.stdout.splitlines() == re.findall(r"^print.*    # (.*)", text, re.MULTILINE), done.stderr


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
