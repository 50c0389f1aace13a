"""Parsing ovsdb-server's configuration file, and its error messages."""

from __future__ import annotations

import json
from typing import Any

import pytest

from pyovn.ovsdb.serving.configuration import (
    Configuration,
    ConfigurationError,
    DatabaseConfig,
    configuration_to_json,
    excluded_tables,
    parse_configuration,
    relay_operand,
)
from pyovn.ovsdb.serving.remotes import PLAIN, RemoteOptions

COMPLEX = {
    "remotes": {
        "punix:db.sock": {"inactivity-probe": 0, "read-only": False},
        "pssl:0": {"max-backoff": 8000, "read-only": True, "role": "ovn-controller", "dscp": 48},
        "db:a,b,c": None,
    },
    "databases": {
        "nb.db": None,
        "sb.db": {
            "service-model": "active-backup",
            "backup": True,
            "source": {"unix:x": {"inactivity-probe": 9}},
            "exclude-tables": [["T"]],
        },
        "OVN": {"service-model": "relay", "source": {"tcp:1.2.3.4:1,tcp:1.2.3.5:1": None}},
        "ic.db": {"service-model": "active-backup", "backup": False},
    },
}
READ = Configuration(
    {
        "nb.db": DatabaseConfig(),
        "sb.db": DatabaseConfig("active-backup", "unix:x", RemoteOptions(9), True, frozenset({"T"})),
        "OVN": DatabaseConfig("relay", "tcp:1.2.3.4:1,tcp:1.2.3.5:1"),
        "ic.db": DatabaseConfig("active-backup"),
    },
    {
        "punix:db.sock": RemoteOptions(0),
        "pssl:0": RemoteOptions(None, 8000, True, "ovn-controller"),
        "db:a,b,c": PLAIN,
    },
)


def parse(given: Any) -> tuple[Configuration | None, list[str]]:
    """Returns the parsed configuration (None if it is rejected) and the warnings."""
    lines: list[str] = []
    try:
        return parse_configuration(given if isinstance(given, str) else json.dumps(given), lines.append), lines
    except ConfigurationError:
        return None, lines


def test_configuration_file_with_all_settings_is_parsed() -> None:
    assert parse(COMPLEX) == (READ, [])


def test_configuration_round_trips() -> None:
    assert parse(configuration_to_json(READ)) == (READ, [])


def database(**members: Any) -> dict[str, Any]:
    return {"remotes": {}, "databases": {"db": {name.replace("_", "-"): value for name, value in members.items()}}}


FAILED = "config: failed to parse 'databases'"
REFUSED: list[tuple[Any, list[str]]] = [
    (
        database(service_model="x"),
        [
            "Unrecognized database service model: 'x'",
            (
                'syntax "{"service-model":"x"}": syntax error: Parsing database db failed: \'x\' is not a '
                "valid service model"
            ),
            FAILED,
        ],
    ),
    (
        database(service_model="relay"),
        [
            (
                'syntax "{"service-model":"relay"}": syntax error: Parsing database db failed: Required \'source\' '
                "member is missing."
            ),
            FAILED,
        ],
    ),
    (
        database(unknown=1),
        [
            (
                'syntax "{"unknown":1}": syntax error: Parsing database db failed: Member \'unknown\' is present but '
                "not allowed here."
            ),
            FAILED,
        ],
    ),
    (
        database(service_model="active-backup", backup=True),
        [
            'syntax "{"backup":true,"service-model":"active-backup"}": syntax error: Parsing database db failed: '
            "Required 'source' member is missing.",
            FAILED,
        ],
    ),
    (
        '\n{\n    "remotes": { "punix:db.sock": {}, },\n    "databases": {}\n}',
        [
            "config: reading JSON failed (line 2, column 38, byte 41: syntax error parsing object expecting string)",
        ],
    ),
    ("[]", ["config: a JSON object was expected"]),
    ({"remotes": []}, ["syntax error: config: 'remotes' must be a JSON object", "config: failed to parse 'remotes'"]),
]


@pytest.mark.parametrize(("given", "lines"), REFUSED)
def test_error_messages_match_upstream(given: Any, lines: list[str]) -> None:
    assert parse(given) == (None, lines)


def test_invalid_json_rpc_option_is_logged_and_the_valid_ones_are_kept() -> None:
    given = database(service_model="relay", source={"unix:x": {"role": "r", "max-backoff": 5}})
    found, lines = parse(given)
    assert found is not None and found.databases["db"].source_options.max_backoff_ms == 5
    assert lines == [
        'syntax "{"max-backoff":5,"role":"r"}": syntax error: Parsing JSON-RPC options failed: '
        "Member 'role' is present but not allowed here."
    ]


def test_relay_operand_and_excluded_tables_arguments_are_parsed() -> None:
    assert relay_operand("relay:OVN:tcp:1.2.3.4:5") == ("OVN", DatabaseConfig("relay", "tcp:1.2.3.4:5"))
    assert relay_operand("nb.db") is None and relay_operand("relay:OVN") is None
    assert excluded_tables("a:x,a:y,b:z") == {"a": frozenset({"x", "y"}), "b": frozenset({"z"})}
    with pytest.raises(ValueError, match="DB:TABLE"):
        excluded_tables("a")


def with_one_value_replaced(document: Any, value: Any) -> list[Any]:
    """Copies of `document`. In each copy, one member at some depth is replaced by `value`."""
    members = document.items() if isinstance(document, dict) else ()
    return [value] + [
        {**document, key: changed} for key, member in members for changed in with_one_value_replaced(member, value)
    ]


@pytest.mark.parametrize("value", [None, True, 1.5, -1, "", "x", [], [{}], {}, {"x": []}], ids=json.dumps)
def test_any_json_value_at_any_position_is_accepted_or_reported(value: Any) -> None:
    for document in with_one_value_replaced(COMPLEX, value):
        configuration, messages = parse(document)
        assert configuration is not None or messages
