"""The `pyovn` command: dispatching to subcommands, --help, and suggestions for mistyped names."""

from __future__ import annotations

from importlib import import_module

import pytest

from pyovn.programs.pyovn import COMMANDS, run


@pytest.mark.parametrize("name", COMMANDS)
def test_each_subcommand_refers_to_an_existing_function(name):
    module, _, function = COMMANDS[name][0].partition(":")
    assert callable(getattr(import_module(module), function))


def test_help_lists_every_command(capsys):
    assert run([]) == 0
    output = capsys.readouterr().out
    assert [name for name in COMMANDS if name not in output] == []


def test_mistyped_command_gets_a_suggestion(capsys):
    assert run(["lap"]) == 1
    assert capsys.readouterr().err == "pyovn: unknown command 'lap'; did you mean lab or map?\n"
