"""Compiled eBPF programs are reused between starts, but only from an intact file of the same user and version."""

from __future__ import annotations

import os
import shutil

import pytest

import pyovn
from pyovn.ebpf.compiler import compile_program
from pyovn.runtime.process.forked import result_of
from pyovn.vswitch.datapath.ebpf import compiled_programs
from pyovn.vswitch.datapath.ebpf.compiled_programs import compiled
from pyovn.vswitch.datapath.ebpf.program.programs import receive
from pyovn.vswitch.datapath.ebpf.program.skb import SHOT
from pyovn.vswitch.datapath.ebpf.program.upkeep import upkeep


@pytest.fixture
def compilations(monkeypatch):
    calls = []
    monkeypatch.setattr(compiled_programs, "result_of", lambda *given: calls.append(given) or result_of(*given))
    return calls


@pytest.mark.parametrize("main", [receive, upkeep])
def test_second_start_gets_the_same_program_without_compiling(tmp_path, compilations, main):
    assert compiled(main, str(tmp_path)) == compiled(main, str(tmp_path)) == compile_program(main, SHOT)
    assert len(compilations) == 1


DAMAGES = {
    "empty": lambda file, patch: file.write_bytes(b""),
    "truncated": lambda file, patch: file.write_bytes(file.read_bytes()[:-1]),
    "changed instruction": lambda file, patch: file.write_bytes(file.read_bytes().replace(b"00", b"01", 9)),
    "writable by others": lambda file, patch: file.chmod(0o666),
    "symbolic link": lambda file, patch: file.symlink_to(file.rename(file.with_name("elsewhere"))),
    "named pipe": lambda file, patch: (file.unlink(), os.mkfifo(file)),
    "other user": lambda file, patch: patch.setattr(os, "geteuid", lambda: file.stat().st_uid + 1),
    "other version": lambda file, patch: patch.setattr(compiled_programs, "_AT_IMPORT", b"other"),
}


@pytest.mark.parametrize("damage", DAMAGES)
def test_damaged_or_foreign_file_is_not_used(tmp_path, compilations, monkeypatch, damage):
    expected = compiled(upkeep, str(tmp_path))
    with monkeypatch.context() as patch:
        DAMAGES[damage](tmp_path / "ebpf-upkeep.cache", patch)
        assert compiled(upkeep, str(tmp_path)) == expected and len(compilations) == 2
    assert compiled(upkeep, str(tmp_path)) == expected and len(compilations) == 2


def test_directory_that_cannot_be_written_only_gives_a_warning(tmp_path, caplog):
    assert compiled(upkeep, str(tmp_path / "missing")) == compile_program(upkeep, SHOT)
    assert "could not store" in caplog.text


@pytest.mark.parametrize("source", ["ebpf/compiler.py", "packet/slot.py", "vswitch/datapath/ebpf/program/upkeep.py"])
def test_nothing_is_stored_after_an_upgrade_has_replaced_a_source_file(tmp_path, monkeypatch, source):
    for package in compiled_programs.PACKAGES:
        shutil.copytree(f"{pyovn.__path__[0]}/{package}", tmp_path / package)
    monkeypatch.setattr(pyovn, "__file__", str(tmp_path / "__init__.py"))
    monkeypatch.setattr(compiled_programs, "_AT_IMPORT", compiled_programs._fingerprint())
    (tmp_path / source).write_text("")
    compiled(upkeep, str(tmp_path))
    assert not list(tmp_path.glob("*.cache"))
