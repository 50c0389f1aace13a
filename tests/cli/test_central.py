"""`ovn-central` as a process: its clients see two database servers and ovn-northd."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from pyovn.ovsdb.data.schema_json import schema_from_json
from pyovn.ovsdb.row import schema_of, tables_for
from pyovn.ovsdb.storage.database_file import create_file
from pyovn.runtime.io.storage import disk_world
from pyovn.schemas import nb
from tests.runtime.processes import Place

pytestmark = pytest.mark.long


@pytest.fixture
def place(tmp_path: Path) -> Iterator[Place]:
    made = Place(tmp_path)
    yield made
    made.end()


def start(place: Place) -> None:
    assert place.start("ovn-central").returncode == 0


def flows(place: Place) -> int:
    """The number of logical flows in the southbound database."""
    return len(place.run("ovn-sbctl", "--bare", "--columns=_uuid", "list", "Logical_Flow").stdout.split())


@pytest.mark.essential
def test_wait_sb_returns_after_the_change_is_compiled(place: Place) -> None:
    start(place)
    done = place.run("ovn-nbctl", "--wait=sb", "ls-add", "sw0", "--", "lsp-add", "sw0", "p0")
    assert (done.returncode, done.stderr) == (0, "")
    assert "p0" in place.run("ovn-sbctl", "--bare", "--columns=logical_port", "list", "Port_Binding").stdout
    assert flows(place) > 30
    assert place.appctl("status", target="ovn-central") == "Status: active\n"
    assert place.appctl("ovsdb-server/list-dbs", target="ovn-central") == "OVN_Northbound\nOVN_Southbound\n_Server\n"


def test_ovn_central_restart_keeps_the_logical_flows_and_writes_nothing_to_the_southbound(place: Place) -> None:
    start(place)
    place.run("ovn-nbctl", "--wait=sb", "ls-add", "sw0")
    before = flows(place)
    place.end()
    size = (place.folder / "ovnsb_db.db").stat().st_size
    start(place)
    assert flows(place) == before
    assert (place.folder / "ovnsb_db.db").stat().st_size == size


def test_remote_with_a_role_serves_only_its_database(place):
    start(place)
    assert place.run("ovn-sbctl", "set-connection", "role=ovn-controller", "punix:chassis.sock").returncode == 0
    assert place.run("ovsdb-client", "list-dbs", "unix:chassis.sock").stdout == "OVN_Southbound\n_Server\n"
    assert place.run("ovn-nbctl", "--db=unix:chassis.sock", "ls-add", "sw0").returncode == 1


def test_ovn_central_refuses_to_remove_its_databases_and_goes_standby_while_it_is_a_backup(place):
    start(place)
    assert "Cannot remove" in place.appctl("ovsdb-server/remove-db", "OVN_Southbound", target="ovn-central")
    place.appctl("ovsdb-server/set-active-ovsdb-server", "unix:nowhere", target="ovn-central")
    for command, status in (("connect", "standby"), ("disconnect", "active")):
        place.appctl(f"ovsdb-server/{command}-active-ovsdb-server", target="ovn-central")
        assert place.appctl("status", target="ovn-central") == f"Status: {status}\n"


def test_a_separate_northd_takes_over_while_ovn_central_is_paused(place: Place) -> None:
    start(place)
    assert place.appctl("pause", target="ovn-central") == ""
    assert place.appctl("status", target="ovn-central") == "Status: paused\n"
    assert place.start("ovn-northd").returncode == 0
    assert place.run("ovn-nbctl", "--timeout=120", "--wait=sb", "ls-add", "sw0").returncode == 0
    assert place.appctl("status", target="ovn-northd") == "Status: active\n"
    assert place.appctl("resume", target="ovn-central") == ""
    assert place.appctl("status", target="ovn-central") == "Status: standby\n"
    assert place.appctl("exit", target="ovn-northd") == ""
    place.started.remove("ovn-northd")
    assert place.run("ovn-nbctl", "--timeout=120", "--wait=sb", "ls-add", "sw1").returncode == 0


def test_database_file_with_an_older_schema_is_converted_and_with_a_newer_schema_is_refused(place: Place) -> None:
    schema = schema_of(nb).to_json()
    schema["version"] = "5.0.0"
    del schema["tables"]["Logical_Switch"]["columns"]["other_config"]
    create_file(disk_world(tables_for), str(place.folder / "ovnnb_db.db"), schema_from_json(schema))
    start(place)
    assert (
        place.run("ovn-nbctl", "ls-add", "sw0", "--", "set", "Logical_Switch", "sw0", "other_config:a=b").returncode
        == 0
    )
    place.end()
    schema["version"] = "99.0.0"
    (place.folder / "new.schema").write_text(json.dumps(schema))
    assert place.run("ovsdb-tool", "convert", "ovnnb_db.db", "new.schema").returncode == 0
    refused = place.start("ovn-central")
    assert refused.returncode == 1 and "is not OVN_Northbound" in refused.stderr


def test_nb_cfg_wraps_around_at_its_maximum(tmp_path: Path) -> None:
    place = Place(tmp_path)
    assert place.start("ovn-central").returncode == 0
    place.run("ovn-nbctl", "set", "NB_Global", ".", f"nb_cfg={2**63 - 1}", "--", "ls-add", "a")
    assert place.run("ovn-nbctl", "wait-until", "NB_Global", ".", f"sb_cfg={2**63 - 1}").returncode == 0
    assert place.run("ovn-nbctl", "--wait=sb", "ls-add", "b").returncode == 0
    assert place.run("ovn-nbctl", "get", "NB_Global", ".", "nb_cfg", "sb_cfg").stdout == "1\n1\n"
    place.end()


@pytest.mark.essential
def test_invalid_dropping_rule_is_refused_in_one_line(place: Place) -> None:
    start(place)
    done = place.run("ovn-nbctl", "ls-add", "sw0", "--", "acl-add", "sw0", "to-lport", "1", "tcp.dts == 22", "drop")
    assert (done.returncode, done.stderr.count("\n")) == (1, 1)
    assert "the match is invalid at `tcp.dts == 22'" in done.stderr
