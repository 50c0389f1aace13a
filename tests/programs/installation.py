"""An imitated installation of upstream's programs, for `pyovn replace` and `pyovn restore`."""

import json
import os
import subprocess
import sys
from functools import partial
from pathlib import Path

import pytest

from pyovn.ovsdb.storage.log import encode
from pyovn.replacement import ownership, steps
from pyovn.schemas import schema_of_file
from tests.commands.running import run_pyovn

BIN = Path(sys.executable).parent
DAEMONS = ("bin/ovn-controller", "bin/ovn-northd", "sbin/ovs-vswitchd", "sbin/ovsdb-server")
ORIGINAL = '#!/bin/sh\necho "original $* 25.03.0"\n'
LIBRARY = """
rundir=${{{0}_RUNDIR-'{1}/run'}}
logdir=${{{0}_LOGDIR-'{1}/log'}}
sysconfdir=${{{0}_SYSCONFDIR-'{1}/etc'}}
    dbdir='{1}/db'
"""
ROW = "00000000-0000-4000-8000-000000000001"


def old_schema(name):
    schema = schema_of_file(name).to_json() | {"version": "1.0.0"}
    schema["tables"]["Meter"] = {"columns": {"unit": {"type": "string"}}, "isRoot": True}
    return schema


@pytest.fixture
def prefix(tmp_path, monkeypatch, request):
    monkeypatch.setattr(os, "environ", {"PATH": "/nonexistent"})
    # The Python of the tests may belong to anybody.
    monkeypatch.setattr(ownership, "_python_installation", list)
    # In the user namespace of tests/isolation.py, root's files have another user id.
    monkeypatch.setattr(ownership, "_ROOT", os.stat("/").st_uid)
    # The machine's network namespace may have a switch of its own.
    monkeypatch.setattr(steps, "clean_kernel", lambda rundir: None)
    request.addfinalizer(partial(os.umask, os.umask(0o022)))
    top = tmp_path / "with space"
    files = dict.fromkeys(DAEMONS, ORIGINAL)
    files["share/ovn/scripts/ovn-lib"] = LIBRARY.format("OVN", top)
    files["share/openvswitch/scripts/ovs-lib"] = LIBRARY.format("OVS", top)
    for name in ("ovn-nb.ovsschema", "ovn-sb.ovsschema"):
        files[f"share/ovn/{name}"] = json.dumps(old_schema(name))
    files["db/ovnnb_db.db"] = encode(old_schema("ovn-nb.ovsschema")).decode()
    for name, text in files.items():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_text(text)
        (top / name).chmod(0o750)
    return top


@pytest.fixture
def pyovn(prefix, capsys):
    def run(line, status=0):
        verb, *words = line.split()
        result = run_pyovn(verb, [f"--prefix={prefix}", *words])
        printed = "".join(capsys.readouterr())
        assert result == status, printed
        return printed

    return run


def files_in(folder):
    return {path: (path.read_bytes(), path.stat().st_mode) for path in folder.rglob("*") if path.is_file()}


def output_of(*command, **env):
    return subprocess.check_output(command, env=env, text=True, timeout=60)
