"""Tests how the host's settings in `Open_vSwitch.external_ids` are read."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from pyovn.controller import controller
from pyovn.controller.facts import PROCESS, Fact, Process
from pyovn.controller.host.settings import (
    Encapsulation,
    bridge_mappings,
    bridge_name,
    chassis_name,
    encapsulations,
    is_true,
    setting,
)
from pyovn.daemons.ovn_controller import interests
from pyovn.logical.hosts import listed
from pyovn.ovsdb.row import defaults_of, make
from pyovn.query import Engine
from pyovn.schemas import vswitch

UUID = "00000001-0000-4000-8000-000000000000"


def host(external_ids: dict[str, str], name: str = "") -> Engine:
    """A host with these settings."""
    db = Engine()
    row = make(vswitch.OpenvSwitch, UUID, {**defaults_of(vswitch.OpenvSwitch), "external_ids": external_ids}.values())
    db.feed([Fact(Process, PROCESS, None, Process(name, "h", 0, "")), Fact(vswitch.OpenvSwitch, UUID, None, row)])
    return db


def test_chassis_name_on_the_command_line_takes_precedence() -> None:
    assert chassis_name(host({"system-id": "a"})) == "a"
    assert chassis_name(host({"system-id": "a"}, "b")) == "b"
    assert chassis_name(host({})) is None


def test_setting_with_a_chassis_name_suffix_overrides_the_plain_setting() -> None:
    db = host({"system-id": "a", "ovn-bridge": "br0", "ovn-bridge-a": "br1"})
    assert setting(db, "ovn-bridge") == "br1"
    assert bridge_name(host({"system-id": "b", "ovn-bridge-a": "br1"})) == "br-int"


def test_chassis_gets_an_encap_for_each_combination_of_encap_type_and_encap_ip() -> None:
    db = host(
        {
            "system-id": "a",
            "ovn-encap-type": "geneve,vxlan,stt",
            "ovn-encap-ip": "192.0.2.1,192.0.2.2",
            "ovn-encap-csum": "false",
        }
    )
    assert [(encap.type, encap.ip) for encap in encapsulations(db)] == [
        ("geneve", "192.0.2.1"),
        ("geneve", "192.0.2.2"),
        ("vxlan", "192.0.2.1"),
        ("vxlan", "192.0.2.2"),
    ]
    assert encapsulations(db)[0] == Encapsulation("geneve", "192.0.2.1", (("csum", "false"),))
    assert encapsulations(host({"ovn-encap-type": "geneve"})) == ()


@pytest.mark.parametrize(
    ("text", "pairs"),
    [("phys:br0", (("phys", "br0"),)), ("a:b, c:d", (("a", "b"), ("c", "d"))), ("a,b:,:c", ()), ("", ())],
)
def test_bridge_mappings_are_parsed(text: str, pairs: tuple[tuple[str, str], ...]) -> None:
    assert bridge_mappings(host({"ovn-bridge-mappings": text})) == pairs


@pytest.mark.parametrize(("text", "elements"), [(None, ()), ("a,,b , a", ("a", "b"))])
def test_comma_separated_lists_are_parsed(text: str | None, elements: tuple[str, ...]) -> None:
    assert listed(text) == elements


@pytest.mark.parametrize(("text", "value"), [("true", True), ("TRUE", True), ("1", False), (None, False)])
def test_boolean_setting_is_true_only_for_the_word_true_in_any_case(text: str | None, value: bool) -> None:
    assert is_true(text) is value


def test_daemon_monitors_every_host_table_that_the_controller_reads():
    source = "\n".join(path.read_text() for path in Path(controller.__file__).parent.rglob("*.py"))
    read = {name for name in re.findall(r"\bvswitch\.(\w+)", source) if isinstance(getattr(vswitch, name, None), type)}
    assert read <= {table.__name__ for table in interests()}
