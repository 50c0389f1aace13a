"""Runs `ovn-northd` as a process, beside a server with both databases."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from pyovn.ovsdb.row import schema_of
from pyovn.schemas import nb, sb
from tests.runtime.processes import Place

MAIN = "import sys; from pyovn.programs.ovn_northd import main; sys.argv[0] = 'ovn-northd'; sys.exit(main())"
FLAGS = ("--detach", "--no-chdir", "--log-file", "-vconsole:off", "--ovnnb-db=unix:db.sock", "--ovnsb-db=unix:db.sock")


@pytest.fixture
def place(tmp_path: Path) -> Iterator[Place]:
    """An ovsdb-server with the northbound and southbound databases."""
    made = Place(tmp_path)
    for name, module in (("nb", nb), ("sb", sb)):
        (tmp_path / f"{name}.ovsschema").write_text(json.dumps(schema_of(module).to_json()))
        assert made.run("ovsdb-tool", "create", f"{name}.db", f"{name}.ovsschema").returncode == 0
    assert made.start("ovsdb-server", "--remote=punix:db.sock", "nb.db", "sb.db").returncode == 0
    yield made
    made.end()


def start(place: Place, name: str) -> None:
    """Start an ovn-northd whose control socket and pid file are called `name`."""
    done = place.program(
        [sys.executable, "-c", MAIN, *FLAGS, f"--pidfile={name}.pid", f"--unixctl={place.folder}/{name}.ctl"]
    )
    assert done.returncode == 0, done.stderr
    place.started.append(f"{place.folder}/{name}.ctl")


def tell(place: Place, name: str, *words: str) -> str:
    """Send a management command to the ovn-northd `name`; returns its reply."""
    return place.appctl(*words, target=f"{place.folder}/{name}.ctl")


def rows_of(results: Any) -> list[dict[str, Any]]:
    """The rows that the last operation of a transaction selected."""
    rows: list[dict[str, Any]] = results[-1]["rows"]
    return rows
