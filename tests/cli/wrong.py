"""Runs invalid command lines as processes, and keeps the exit status and first error line of each.

`PYOVN_REFERENCE=DIR python -m tests.cli.wrong` updates the recordings of upstream's results.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import shlex
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from pyovn.ovsdb.row import schema_of
from pyovn.schemas import nb, sb, vswitch
from tests.cli.agreement import commands, found, write
from tests.cli.beside import Result
from tests.leftovers import Processes
from tests.runtime.processes import command
from tests.waiting import PATIENCE_S

LISTS = Path(__file__).parent / "wrong_lists"
WORDS = {"LONG": "x" * 10_000, "DEEP": "[" * 10_000 + "]" * 10_000, "EMPTY": ""}
SCHEMAS = {"nb": nb, "sb": sb, "vs": vswitch}
STAMP = re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+Z\|\d+\|")
COMPARED = ("editors", "tools")
"""The lists whose commands pyovn and upstream reject with the same messages."""
STARTED = [
    "--detach",
    "--no-chdir",
    "--pidfile=server.pid",
    "--log-file=server.log",
    "--unixctl=server.ctl",
    "-vconsole:off",
]
REMOTES = [f"--remote=punix:{name}" for name in ("db.sock", "ovnnb_db.sock", "ovnsb_db.sock")]
ROWS = [
    (
        "ls-add sw0 -- lsp-add sw0 p1 -- lsp-add sw0 p2 -- lr-add r0 -- lrp-add r0 rp 00:00:00:00:00:01 10.0.0.1/24 "
        "-- ls-add twin"
    ),
    "--add-duplicate ls-add twin",
]

Argv = Callable[[str], list[str]]


def record(text: str) -> bytes:
    """One record of a database file."""
    return f"OVSDB JSON {len(text)} {hashlib.sha1(text.encode()).hexdigest()}\n{text}".encode()


def bad_files(folder: Path) -> None:
    """Write database and schema files, each damaged in a different way, and one valid file of each kind."""
    schema = json.dumps(schema_of(nb).to_json(), separators=(",", ":")) + "\n"
    rows = ({str_uuid(number): {"name": f"sw{number}"}} for number in (1, 2, 3))
    changes = [record(json.dumps({"_date": 1, "Logical_Switch": row}) + "\n") for row in rows]
    good = record(schema) + b"".join(changes)
    files = {
        "good.db": good,
        "torn.db": good[:-20],
        "torn_header.db": good + b"OVSDB JSON 12",
        "flipped.db": good.replace(b'"sw2"', b'"sw9"'),
        "bad_length.db": good + b"OVSDB JSON 99999999999999999999 " + b"0" * 40 + b"\n",
        "not_json.db": good + record("{nothing}\n"),
        "not_object.db": good + record("[1]\n"),
        "no_table.db": good + record('{"Nope":{}}\n'),
        "no_column.db": good + record(json.dumps({"Logical_Switch": {str_uuid(4): {"nope": 1}}}) + "\n"),
        "bad_value.db": good + record(json.dumps({"Logical_Switch": {str_uuid(4): {"name": 1}}}) + "\n"),
        "empty.db": b"",
        "garbage.db": bytes(range(256)) * 16,
        "line.db": b"hello\n",
        "clustered.db": b"OVSDB CLUSTER 2 " + hashlib.sha1(b"{}").hexdigest().encode() + b"\n{}",
        "not_json.ovsschema": b"{",
        "list.ovsschema": b"[]",
        "deep.ovsschema": b"[" * 1_000_000,
        "nameless.ovsschema": b'{"tables":{}}',
        "bad_name.ovsschema": b'{"name":"a b","version":"1.0.0","tables":{}}',
        "bad_type.ovsschema": b'{"name":"a","version":"1.0.0","tables":{"t":{"columns":{"c":{"type":"nope"}}}}}',
        "good.ovsschema": b'{"name":"a","version":"1.0.0","tables":{"t":{"columns":{"c":{"type":"string"}}}}}',
    }
    for name, content in files.items():
        (folder / name).write_bytes(content)


def str_uuid(number: int) -> str:
    """The uuid of a row in the bad files."""
    return f"{number:08x}-0000-4000-8000-000000000000"


@contextmanager
def place(argv: Argv) -> Iterator[Path]:
    """A temporary directory with the damaged files and a server of three databases, set up with the programs that
    `argv` names.
    """
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        bad_files(folder)
        for file, module in SCHEMAS.items():
            (folder / f"{file}.ovsschema").write_text(json.dumps(schema_of(module).to_json()))
            call(folder, [*argv("ovsdb-tool"), "create", f"{file}.db", f"{file}.ovsschema"])
        call(folder, [*argv("ovsdb-server"), *STARTED, *REMOTES, *(f"{file}.db" for file in SCHEMAS)])
        try:
            for words in ROWS:
                call(folder, [*argv("ovn-nbctl"), *words.split()])
            call(folder, [*argv("ovs-vsctl"), "--no-wait", "init"])
            yield folder
        finally:
            with Processes([int((folder / "server.pid").read_text())]) as server:
                server.kill()


def call(folder: Path, argv: list[str]) -> None:
    """Run a set-up command, which must succeed."""
    done = attempt(folder, argv)
    assert done.status == 0, (argv[-3:], done.err)


def attempt(folder: Path, argv: list[str]) -> Result:
    r"""Run a command line in the directory. `argv[0]` may be `NAME\0PATH`, to execute PATH under the name NAME."""
    name, _, program = argv[0].partition("\0")
    here = {f"{project}_{kind}DIR": "." for project in ("OVS", "OVN") for kind in ("RUN", "LOG", "DB", "SYSCONF")}
    env = {**os.environ, **here, "PYTHONPATH": str(Path(__file__).parents[2]), "LC_ALL": "C.UTF-8"}
    done = subprocess.run(
        [name, *argv[1:]],
        executable=program or name,
        env=env,
        cwd=folder,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        timeout=PATIENCE_S,
        check=False,
    )
    return Result(done.returncode, done.stdout.decode(), done.stderr.decode())


def answers(lines: list[str], argv: Argv) -> list[tuple[str, Result]]:
    """Run invalid command lines, check that no file changes, and return their results.

    They run one at a time, because they lock files.
    """
    with place(argv) as folder:
        before = contents(folder)
        results = [(line, shortened(attempt(folder, expand(line, argv)))) for line in lines]
        assert contents(folder) == before
        return results


def expand(line: str, argv: Argv) -> list[str]:
    """The argv of a line, with the placeholders $LONG, $DEEP and $EMPTY expanded."""
    program, *words = [WORDS[word[1:]] if word[:1] == "$" and word[1:] in WORDS else word for word in shlex.split(line)]
    return [*argv(program), *words]


def contents(folder: Path) -> dict[str, bytes]:
    """The contents of the directory's files, except logs and lock files."""
    return {
        path.name: path.read_bytes()
        for path in folder.iterdir()
        if path.is_file() and path.suffix != ".log" and path.name[0] != "."
    }


def shortened(result: Result) -> Result:
    """Reduce stderr to the first line that is not a log line, with placeholders for time stamps and very long
    arguments.
    """
    lines = [STAMP.sub("TIME|", line) for line in result.err.splitlines()]
    own = [line for line in lines if not line.startswith("TIME|")] or lines
    text = "\n".join(own[:1]).replace(WORDS["LONG"], "$LONG").replace(WORDS["DEEP"], "$DEEP")
    return Result(result.status, result.out, text)


def our_argv(program: str) -> list[str]:
    """The argv prefix that runs one of pyovn's programs."""
    return command(program)


def reference_argv(folder: Path) -> Argv:
    """An `Argv` for upstream's programs in `folder`.

    They run under their bare names, which appear in their error messages.
    """
    return lambda program: [f"{program}\0{found(folder, program)}"]


if __name__ == "__main__":
    for path in (LISTS / f"{name}.txt" for name in COMPARED):
        write(
            path.with_suffix(".recorded"), answers(commands(path), reference_argv(Path(os.environ["PYOVN_REFERENCE"])))
        )
