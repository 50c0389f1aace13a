"""Database files written by earlier pyovn releases still open with all their rows.

Each directory in `data/` holds one release's files, with the output of its `ovsdb-client -f json dump`. Never
regenerate them. `first_release` is commit 7e6e525.
"""

import json
import shutil
import subprocess
from pathlib import Path

import pytest

from pyovn.schemas.__main__ import FILES, write
from tests.vswitch.namespace_hosts import our

DATA = Path(__file__).parent / "data"


def tool(*words):
    return subprocess.run([*our("ovsdb_tool"), *words], check=True, capture_output=True, text=True).stdout


@pytest.mark.parametrize("name", FILES)
@pytest.mark.parametrize("release", ["first_release"])
def test_files_of_earlier_releases_keep_all_rows_when_read_and_converted(release, name, tmp_path):
    file = shutil.copy(DATA / release / f"{name}.db", tmp_path)
    schema = tmp_path / f"{name}.ovsschema"
    write(tmp_path)
    tables = [json.loads(line) for line in (DATA / release / f"{name}.json").read_bytes().splitlines()]
    selects = [
        {"op": "select", "table": table["caption"].split()[0], "where": [], "columns": table["headings"]}
        for table in tables
    ]
    request = json.dumps([json.loads(schema.read_text())["name"], *selects])

    def check():
        for table, found in zip(tables, json.loads(tool("query", file, request)), strict=True):
            rows = [[row[column] for column in table["headings"]] for row in found["rows"]]
            assert sorted(rows, key=str) == sorted(table["data"], key=str), table["caption"]

    assert any(table["data"] for table in tables)
    check()
    tool("convert", file, schema)
    check()
