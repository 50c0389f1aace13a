"""The declared schemas equal upstream's as canonical JSON, and every table and column has a description."""

from __future__ import annotations

import importlib
import json
from pathlib import Path

import pytest

from pyovn.ovsdb.data.schema_json import schema_from_json
from pyovn.ovsdb.manual import column_docs
from pyovn.ovsdb.row import schema_of, tables_of
from pyovn.schemas import classes_for, nb, schema_of_file

CANONICAL = Path(__file__).parent / "canonical"
MODULES = ("nb", "sb", "vswitch", "vtep", "ic_nb", "ic_sb", "local_config", "server")


@pytest.mark.parametrize("name", MODULES)
def test_declared_schema_equals_upstreams_canonical_json(name: str) -> None:
    declared = schema_of(importlib.import_module(f"pyovn.schemas.{name}"))
    assert declared.to_json() == json.loads((CANONICAL / f"{name}.json").read_text())


@pytest.mark.parametrize("name", MODULES)
def test_every_table_and_column_has_a_description(name: str) -> None:
    module = importlib.import_module(f"pyovn.schemas.{name}")
    for table in tables_of(module).values():
        assert table.__doc__ and table.__doc__.rstrip().endswith("."), table
        assert list(column_docs(table)) == list(table.__columns__)
        assert all(sentence.endswith(".") and len(sentence) > 5 for sentence in column_docs(table).values()), table


def test_schema_equal_to_a_built_in_one_uses_the_declared_table_classes() -> None:
    given = json.loads((CANONICAL / "nb.json").read_text())
    assert classes_for(schema_from_json(given))["Logical_Switch"] is nb.LogicalSwitch
    given["version"] = "7.19.0"
    made = classes_for(schema_from_json(given))["Logical_Switch"]
    assert made is not nb.LogicalSwitch
    assert made.__columns__ == tuple(given["tables"]["Logical_Switch"]["columns"])


def test_builtin_schema_is_found_by_upstreams_file_name() -> None:
    schema = schema_of_file("/usr/share/ovn/ovn-sb.ovsschema")
    assert schema is not None and schema.name == "OVN_Southbound"
    assert schema_of_file("/usr/share/ovn/other.ovsschema") is None
