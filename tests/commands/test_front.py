"""The `pyovn` command: dispatching to subcommands, --help, and suggestions for mistyped names."""

from __future__ import annotations

import os
import select
import subprocess
import sys

import pytest

from pyovn.programs.pyovn import COMMANDS, run
from tests.waiting import PATIENCE_S


@pytest.mark.parametrize("name", COMMANDS)
def test_each_command_has_help(name, capsys):
    assert run([name, "--help"]) == 0
    assert capsys.readouterr().out.startswith(f"usage: pyovn {name} ")


def test_help_lists_every_command(capsys):
    assert run([]) == 0
    output = capsys.readouterr().out
    assert [name for name in COMMANDS if name not in output] == []


def test_mistyped_command_gets_a_suggestion(capsys):
    assert run(["lap"]) == 1
    assert capsys.readouterr().err == "pyovn: unknown command 'lap'; did you mean lab or map?\n"


def start(tmp_path, module, *words):
    """Start a program on a machine without OVN."""
    env = {**os.environ, "OVN_RUNDIR": str(tmp_path), "OVS_RUNDIR": str(tmp_path), "OVN_NB_DB": "", "OVN_SB_DB": ""}
    command = [sys.executable, "-m", f"pyovn.programs.{module}", *words]
    return subprocess.Popen(command, env=env, text=True, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)


@pytest.mark.long
@pytest.mark.parametrize("line", ["why a b", "problems", "preview ls-add a", "map --port=0"])
def test_missing_database_gets_a_message_that_names_the_alternatives(tmp_path, line):
    with start(tmp_path, "pyovn", *line.split()) as program:
        try:
            assert select.select([program.stderr], [], [], PATIENCE_S)[0]
            message = program.stderr.readline()
        finally:
            program.kill()
    assert f"{tmp_path}/ovn" in message and "--nb" in message and "pyovn lab" in message


def test_mistyped_command_of_ovn_nbctl_gets_a_suggestion(tmp_path):
    message = start(tmp_path, "ovn_nbctl", "ls-ad", "a").communicate()[1]
    assert message == "ovn-nbctl: unknown command 'ls-ad'; use --help for help (did you mean ls-add?)\n"
