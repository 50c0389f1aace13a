"""Third-party OVSDB clients against pyovn's ovn-central, and pyovn's clients against Debian's ovsdb-server."""

from __future__ import annotations

import json
import os
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from pyovn.ovsdb.row import schema_of
from pyovn.schemas import nb, sb
from tests.integration.needs import DEBIAN, OVSDB_SERVER
from tests.runtime.processes import Place
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.long, pytest.mark.integration]

NBCTL = f"{DEBIAN}/bin/ovn-nbctl"
CLIENT = f"{DEBIAN}/bin/ovsdb-client"


def need(program: str, package: str) -> None:
    """Skip the calling test without one of Debian's programs."""
    if not os.access(program, os.X_OK):
        pytest.skip(f"needs {program} (Debian: {package})")


@pytest.fixture
def central(tmp_path: Path) -> Iterator[Place]:
    """A running ovn-central."""
    place = Place(tmp_path)
    assert place.start("ovn-central").returncode == 0
    yield place
    place.end()


@pytest.fixture
def theirs(tmp_path: Path) -> Iterator[Place]:
    """Debian's ovsdb-server with both databases, on the sockets that pyovn's programs use by default."""
    need(OVSDB_SERVER, "openvswitch-switch")
    place = Place(tmp_path)
    for name, module in (("nb", nb), ("sb", sb)):
        (tmp_path / f"{name}.ovsschema").write_text(json.dumps(schema_of(module).to_json()))
        assert place.run("ovsdb-tool", "create", f"{name}.db", f"{name}.ovsschema").returncode == 0
    remotes = [f"--remote=punix:{tmp_path}/ovn{name}_db.sock" for name in ("nb", "sb")]
    # Run the server in the foreground, because a detached one would keep the output pipes open.
    server = subprocess.Popen(
        [OVSDB_SERVER, *remotes, f"--unixctl={tmp_path}/ctl", "-vconsole:off", "nb.db", "sb.db"], cwd=tmp_path
    )
    eventually(lambda: place.run("ovn-sbctl", "show").returncode == 0 or server.poll() is not None)
    yield place
    place.end()
    server.terminate()
    server.wait()


def done(result: subprocess.CompletedProcess[str]) -> str:
    """The output of a command, which must have succeeded with nothing on stderr."""
    assert (result.returncode, result.stderr) == (0, "")
    return result.stdout


def test_ovsdbapp_writes_and_gets_events(central: Place, monkeypatch: pytest.MonkeyPatch) -> None:
    from ovsdbapp.backend.ovs_idl import connection, event
    from ovsdbapp.schema.ovn_northbound import impl_idl

    # Clear the connection that ovsdbapp caches in the class, so that this test gets its own.
    monkeypatch.setattr(impl_idl.OvnNbApiIdlImpl, "_ovsdb_connection", None)
    created = threading.Event()

    class SwitchComes(event.RowEvent):  # type: ignore[misc]
        """The event for the creation of the watched switch."""

        def run(self, happened: Any, row: Any, old: Any) -> None:
            created.set()

    idl = connection.OvsdbIdl.from_server(f"unix:{central.folder}/ovnnb_db.sock", "OVN_Northbound")
    handler = event.RowEventHandler()
    idl.notify = handler.notify
    handler.watch_event(SwitchComes((event.RowEvent.ROW_CREATE,), "Logical_Switch", (("name", "=", "told"),)))
    link = connection.Connection(idl, timeout=PATIENCE_S)
    try:
        api = impl_idl.OvnNbApiIdlImpl(link)
        with api.transaction(check_error=True) as transaction:
            transaction.add(api.ls_add("sw0"))
            transaction.add(api.lsp_add("sw0", "p0"))
            transaction.add(api.lsp_set_addresses("p0", ["00:00:00:00:00:01 10.0.0.1"]))
        done(central.run("ovn-nbctl", "--wait=sb", "ls-add", "told"))
        assert created.wait(PATIENCE_S)
        assert [switch.name for switch in api.ls_list().execute(check_error=True)] == ["sw0", "told"]
        assert done(central.run("ovn-nbctl", "lsp-get-addresses", "p0")) == "00:00:00:00:00:01 10.0.0.1\n"
    finally:
        link.stop()
        handler.shutdown()


def test_python_ovs_idl_reads_and_writes(central: Place) -> None:
    import ovs.db.idl
    import ovs.poller

    helper = ovs.db.idl.SchemaHelper(schema_json=schema_of(nb).to_json())
    helper.register_columns("Logical_Switch", ["name", "external_ids"])
    idl = ovs.db.idl.Idl(f"unix:{central.folder}/ovnnb_db.sock", helper)

    def run_until_named(names: set[str]) -> None:
        while {row.name for row in idl.tables["Logical_Switch"].rows.values()} != names:
            seen = idl.change_seqno
            idl.run()
            if idl.change_seqno == seen:
                poller = ovs.poller.Poller()
                idl.wait(poller)
                poller.block()

    try:
        done(central.run("ovn-nbctl", "ls-add", "a"))
        run_until_named({"a"})
        transaction = ovs.db.idl.Transaction(idl)
        transaction.insert(idl.tables["Logical_Switch"]).name = "b"
        assert transaction.commit_block() == transaction.SUCCESS
        run_until_named({"a", "b"})
        done(central.run("ovn-nbctl", "ls-del", "a"))
        run_until_named({"b"})
    finally:
        idl.close()


def test_debians_tools_can_use_pyovns_ovsdb_server(central: Place) -> None:
    need(NBCTL, "ovn-common")
    need(CLIENT, "openvswitch-common")
    remote = f"unix:{central.folder}/ovnnb_db.sock"

    def nbctl(*words: str) -> str:
        return done(central.program([NBCTL, f"--db={remote}", *words]))

    nbctl("--wait=sb", "ls-add", "sw0", "--", "lsp-add", "sw0", "p0", "--", "lsp-set-addresses", "p0", "dynamic")
    assert nbctl("--bare", "--columns=name", "list", "Logical_Switch_Port") == "p0\n"
    assert nbctl("show") == central.run("ovn-nbctl", "show").stdout
    ask = '["OVN_Northbound",{"op":"select","table":"Logical_Switch","where":[],"columns":["name"]}]'
    for words in (
        ["list-dbs", remote],
        ["transact", remote, ask],
        ["dump", remote, "OVN_Northbound", "Logical_Switch"],
        ["get-schema-version", remote, "OVN_Northbound"],
    ):
        assert done(central.program([CLIENT, *words])) == done(central.run("ovsdb-client", *words)), words
    backup = central.folder / "backup.db"
    backup.write_text(done(central.program([CLIENT, "backup", remote, "OVN_Northbound"])))
    assert "sw0" in done(central.run("ovsdb-tool", "query", str(backup), ask))


def test_pyovns_tools_can_use_debians_ovsdb_server(theirs: Place) -> None:
    assert theirs.start("ovn-northd").returncode == 0
    done(theirs.run("ovn-nbctl", "--wait=sb", "--timeout=120", "ls-add", "sw0", "--", "lsp-add", "sw0", "p0"))
    assert done(theirs.run("ovn-sbctl", "--bare", "--columns=logical_port", "list", "Port_Binding")) == "p0\n"
    remote = f"unix:{theirs.folder}/ovnnb_db.sock"
    assert sorted(done(theirs.run("ovsdb-client", "list-dbs", remote)).split()) == [
        "OVN_Northbound",
        "OVN_Southbound",
        "_Server",
    ]
    assert "sw0" in done(theirs.run("ovsdb-client", "dump", remote, "OVN_Northbound", "Logical_Switch", "name"))
    backup = theirs.folder / "backup.db"
    backup.write_text(done(theirs.run("ovsdb-client", "backup", remote, "OVN_Northbound")))
    done(theirs.run("ovn-nbctl", "ls-del", "sw0"))
    done(theirs.run("ovsdb-client", "restore", remote, "OVN_Northbound", text=backup.read_text()))
    assert done(theirs.run("ovn-nbctl", "--bare", "--columns=name", "list", "Logical_Switch")) == "sw0\n"
