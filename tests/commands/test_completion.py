"""Tab completion of `pyovn`, through the scripts that it prints."""

import shlex
import shutil

import pytest

from tests.runtime.processes import Place
from tests.runtime.processes import command as program

TAB = {
    "bash": """
        compopt() { echo "compopt $*"; }
        eval "$(pyovn completion bash)"
        COMP_LINE=$LINE COMP_POINT=${#LINE} COMP_WORDBREAKS=' =:'
        _pyovn_command pyovn
        printf '%s\n' "${COMPREPLY[@]}"
    """,
    "zsh": """
        compdef() { :; }
        compadd() { shift ${@[(i)--]}; print -l -- $@; }
        eval "$(pyovn completion zsh)"
        words=("${(@s/ /)LINE}"); CURRENT=$#words; PREFIX=$words[-1]
        _pyovn
    """,
    "fish": 'pyovn completion fish | source; complete --do-complete "$LINE"',
}


@pytest.fixture
def tab(tmp_path, monkeypatch):
    launcher = tmp_path / "pyovn"
    launcher.write_text(f'#!/bin/sh\nexec {shlex.join(program("pyovn"))} "$@"\n')
    launcher.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    monkeypatch.setenv("HOME", str(tmp_path))

    def press(line, shell="bash"):
        if not shutil.which(shell):
            pytest.skip(f"needs {shell}")
        monkeypatch.setenv("LINE", line)
        done = Place(tmp_path).program([shell, "-c", TAB[shell]])
        assert done.stderr == ""
        return [line for line in done.stdout.splitlines() if line]

    return press


@pytest.mark.parametrize("shell", TAB)
def test_each_shell_completes_commands_and_samples(tab, shell):
    assert tab("pyovn pr", shell) == ["preview", "problems"]
    assert tab("pyovn map --sample=k", shell) == ["kubernetes" if shell == "bash" else "--sample=kubernetes"]


@pytest.mark.parametrize(
    ("line", "candidates"),
    [
        ("pyovn problems --fa", ["--fail-on-error"]),
        ("pyovn doctor --pre", ["compopt -o nospace", "--prefix="]),
        ("pyovn --traceback why --sample o", ["openstack"]),
        ("pyovn help rest", ["restore"]),
        ("pyovn preview ls-a", ["ls-add"]),
        ("pyovn why --nb=", ["compopt -o default"]),
        ("pyovn check ", ["compopt -o default"]),
        ("pyovn why w", []),
        ("pyovn why --unknown w", []),
        ("pyovn unknown ", []),
    ],
)
def test_candidates(tab, line, candidates):
    assert tab(line) == candidates


@pytest.mark.long
@pytest.mark.parametrize(
    ("line", "candidate"),
    [
        ("pyovn why --sample=openstack web1 d", "db1"),
        ("pyovn why --sample=openstack --from=w", "web1"),
        ("pyovn why --sample=kubernetes shop/w", "shop/web-n2"),
    ],
)
def test_ports_are_completed_by_the_names_of_their_cloud(tab, line, candidate):
    assert candidate in tab(line)
