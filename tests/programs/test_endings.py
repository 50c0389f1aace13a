"""How programs end if their output is a closed pipe, their input is no database, or they meet an unexpected
exception.
"""

import gzip
import json
import os
import re
import resource
import subprocess
import sys
from pathlib import Path

import pytest

from pyovn.programs import ovsdb_tool
from pyovn.runtime.io.storage import HEAD_BYTES, Disk

ROOT = Path(__file__).resolve().parents[2]
INSTALLED = Path(sys.executable).parent
ENTRY_POINT = r'^ *"?([\w-]+)"?(?::| =) "pyovn\.programs\.'
PROGRAMS = re.findall(ENTRY_POINT, (ROOT / "setup.py").read_text() + (ROOT / "pyproject.toml").read_text(), re.M)
MEMORY = 1 << 30
PORTS = 300


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """Has `nb.db`, whose listings are longer than Python's output buffer."""
    made = tmp_path_factory.mktemp("endings")
    names = [f"port{number}" for number in range(PORTS)]
    rows = [("Logical_Switch_Port", name, {"name": name, "addresses": "invalid"}) for name in names]
    rows += [
        ("Logical_Switch", "web", {"name": "web", "ports": ["set", [["named-uuid", name] for name in names]]}),
        ("NB_Global", "g", {}),
    ]
    operations = [{"op": "insert", "table": table, "uuid-name": name, "row": row} for table, name, row in rows]
    assert ovsdb_tool.main(["create", f"{made}/nb.db", "ovn-nb.ovsschema"]) == 0
    assert ovsdb_tool.main(["transact", f"{made}/nb.db", json.dumps(["OVN_Northbound", *operations])]) == 0
    return made


def run(folder, line, **options):
    program, *words = line.split()
    env = os.environ | {
        f"{project}_{kind}DIR": str(folder) for project in ("OVS", "OVN") for kind in ("RUN", "LOG", "DB", "SYSCONF")
    }
    env.pop("PYTHONUNBUFFERED", None)
    options.setdefault("stdout", subprocess.PIPE)
    done = subprocess.run(
        [INSTALLED / program, *words], cwd=folder, env=env, stderr=subprocess.PIPE, timeout=120, **options
    )
    return done.returncode, done.stderr.decode()


def into_closed_pipe(folder, line):
    reading, writing = os.pipe()
    os.close(reading)
    with open(writing, "wb") as pipe:
        return run(folder, line, stdout=pipe, stdin=subprocess.DEVNULL)


@pytest.mark.parametrize("program", PROGRAMS)
def test_every_program_ends_quietly_if_its_output_is_a_closed_pipe(folder, program):
    assert into_closed_pipe(folder, f"{program} --help") == (141, "")


@pytest.mark.parametrize(
    "line",
    [
        "ovn-nbctl --db=nb.db list Logical_Switch_Port",
        "ovsdb-tool show-log -mm nb.db",
        "pyovn problems --json --nb=nb.db",
        "pyovn graph --nb=nb.db",
        "pyovn outside --nb=nb.db",
        "pyovn lab --example",
    ],
)
def test_long_output_into_a_closed_pipe_ends_quietly(folder, line):
    assert into_closed_pipe(folder, line) == (141, "")


def failing_pyovn(failure, *words):
    code = f"""
from pyovn.programs import pyovn
from pyovn.commands import why
def fail(words): raise {failure}
why.run = fail
pyovn.main()"""
    done = subprocess.run([sys.executable, "-c", code, *words], capture_output=True, text=True, timeout=120)
    return done.returncode, done.stderr


@pytest.mark.parametrize(
    ("failure", "said"),
    [
        ("TypeError('two\\nlines')", "TypeError: two lines"),
        ("BrokenPipeError", "BrokenPipeError"),
    ],
)
def test_unexpected_exception_is_one_line_with_the_status_of_unknown(failure, said):
    assert failing_pyovn(failure, "why") == (
        2,
        f"pyovn: unexpected error ({said}); `pyovn --traceback COMMAND` shows where it happened\n",
    )


def test_exhausted_memory_is_not_called_unexpected():
    assert failing_pyovn("MemoryError", "why") == (
        2,
        "pyovn: there is not enough memory for this command and its input\n",
    )


@pytest.mark.parametrize("redirection", [">&-", ">/dev/full"])
def test_output_that_cannot_be_written_has_the_status_of_unknown(redirection):
    line = f"'{sys.executable}' -m pyovn.programs.pyovn --version {redirection}"
    done = subprocess.run(
        line, shell=True, capture_output=True, text=True, timeout=120, env=os.environ | {"PYTHONUNBUFFERED": ""}
    )
    assert (done.returncode, done.stderr.count("\n")) == (2, 1), done.stderr


def test_option_shows_the_traceback():
    status, text = failing_pyovn("TypeError('bad')", "--traceback", "why")
    assert status == 2
    assert text.startswith("Traceback")
    # The line of source code follows the function's name.
    lines = [line for line in text.splitlines(keepends=True) if not line.startswith("    ")]
    assert "".join(lines).endswith("in fail\nTypeError: bad\n")


@pytest.mark.parametrize(
    ("line", "status"),
    [
        ("pyovn why --nb=disk.img a b", 2),
        ("pyovn graph --nb=disk.img", 1),
        ("pyovn problems --nb=disk.img", 1),
        ("ovsdb-tool show-log disk.img", 1),
        ("ovsdb-tool db-name disk.img", 1),
    ],
)
def test_file_that_is_larger_than_the_memory_is_refused_by_its_first_bytes(folder, line, status):
    with open(folder / "disk.img", "wb") as sparse:
        sparse.truncate(2 * MEMORY)
    result, text = run(folder, line, preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, (MEMORY, MEMORY)))
    assert (result, text.count("\n"), "unexpected file format" in text) == (status, 1, True), text


@pytest.mark.parametrize("pack", [bytes, gzip.compress], ids=["plain", "gzipped"])
@pytest.mark.parametrize("start", [b"OVSDB JSON ", b"OVSDB CLUSTER ", b"PK\x03\x04"])
def test_only_a_database_is_read_to_its_end(tmp_path, start, pack):
    content = start + bytes(str(list(range(20 * HEAD_BYTES))), "ascii")
    packed = pack(content)
    (tmp_path / "file").write_bytes(packed)
    assert Disk().read(str(tmp_path / "file")) == (packed if start.startswith(b"OVSDB") else content[:HEAD_BYTES])


def test_problems_reads_a_pipe(folder):
    result = run(folder, "pyovn problems --fail-on-error --nb=/dev/stdin", input=(folder / "nb.db").read_bytes())
    assert result == (1, f"pyovn problems: {PORTS} errors found\n")


def test_problems_names_a_file_that_it_cannot_read(folder):
    assert run(folder, "pyovn problems --nb=missing.db") == (
        1,
        "pyovn problems: missing.db: No such file or directory\n",
    )


def test_problems_names_a_directory_without_databases(folder):
    (folder / "empty").mkdir(exist_ok=True)
    status, error = run(folder, "pyovn problems --nb=empty")
    assert status == 1 and error.startswith("pyovn problems: empty has no usable database")
