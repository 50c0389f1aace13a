"""`pyovn restore --keep-changes` on an imitated installation. tests/clients and tests/clouds have real ones."""

import json
import shutil
import signal
import subprocess
from types import SimpleNamespace

import pytest

from pyovn.ovsdb.storage.log import encode
from pyovn.replacement.databases import StoredDatabase
from pyovn.replacement.older_release import private_folder
from pyovn.schemas import schema_of_file
from tests.programs.installation import BIN, ROW, files_in, output_of, prefix, pyovn  # noqa: F401
from tests.waiting import eventually

RESTORE = "restore --keep-changes ovn-northd"
SERVER = f'#!/bin/sh\nPATH=/usr/bin:/bin exec {BIN}/ovsdb-server "$@"\n'
NORTHD = f"""#!/bin/sh
PATH=/usr/bin:/bin
[ $1 != --version ] || exec echo ovn-northd 25.03.0
{BIN}/ovsdb-client wait "${{1#*=}}" OVN_Southbound connected
{BIN}/ovn-sbctl --db="${{1#*=}}" create Address_Set name=of_the_older_northd
{BIN}/ovn-nbctl --db="${{1#*=}}" set NB_Global . sb_cfg=1
exec sleep 100
"""


def uuid(number):
    return f"{ROW[:-1]}{number}"


def older_schema(name):
    schema = schema_of_file(name).to_json() | {"version": "1.0.0"}
    tables = schema["tables"]
    if name == "ovn-nb.ovsschema":
        del tables["Sampling_App"], tables["ACL"]["columns"]["tier"], tables["Logical_Router_Port"]["columns"]["status"]
        tables["ACL"]["columns"]["action"]["type"] = {"key": {"type": "string", "enum": ["set", ["allow", "drop"]]}}
    else:
        tables["Logical_Flow"]["columns"]["table_id"]["type"]["key"]["maxInteger"] = 20
        tables["Datapath_Binding"]["columns"]["tunnel_key"]["type"]["key"]["maxInteger"] = 100
    return schema


@pytest.fixture
def append(prefix, pyovn):  # noqa: F811
    """A function that adds rows to a database which has been converted."""

    def append(db, **tables):
        with (prefix / f"db/ovn{db}_db.db").open("ab") as file:
            file.write(encode(tables))

    (prefix / "sbin/ovsdb-server").write_text(SERVER)
    (prefix / "bin/ovn-northd").write_text(NORTHD)
    for db in ("nb", "sb"):
        name = f"ovn-{db}.ovsschema"
        (prefix / "share/ovn" / name).write_text(json.dumps(older_schema(name)))
        (prefix / f"db/ovn{db}_db.db").write_bytes(encode(schema_of_file(name).to_json()))
    pyovn("replace ovn-northd")
    append("nb", NB_Global={ROW: {"options": ["map", [["ignore_old_chassis", "true"], ["other", "1"]]]}})
    append("sb", Datapath_Binding={ROW: {"tunnel_key": 77}})
    append("sb", Logical_Flow={uuid(2): {"table_id": 30, "pipeline": "ingress", "logical_datapath": ["uuid", ROW]}})
    return append


def add_acl(append, **columns):
    acl = {"name": "rule", "direction": "to-lport", "action": "allow"} | columns
    append("nb", ACL={uuid(3): acl}, Logical_Switch={uuid(4): {"name": "new", "acls": ["uuid", uuid(3)]}})


def rows(folder, db, table):
    return list(StoredDatabase(folder / f"db/ovn{db}_db.db").load().tables[table].rows.values())


def test_databases_keep_their_rows_and_get_the_older_northds_results(prefix, pyovn, append):  # noqa: F811
    add_acl(append)
    port = {"name": "p", "status": ["map", [["hosting-chassis", "hv1"]]]}
    append("nb", Logical_Router_Port={uuid(5): port}, Logical_Router={uuid(6): {"ports": ["uuid", uuid(5)]}})
    files = sorted(prefix.glob("db/*.db"))
    before = [file.read_bytes() for file in files]
    assert "--keep-changes" in pyovn("restore ovn-northd", 1)

    plan = json.loads(pyovn(f"{RESTORE} --json"))
    assert [step["state"] for step in plan["steps"]] == 2 * ["original"]
    assert [(prefix / copy).read_bytes() for copy in plan["backups"]] == before
    assert [StoredDatabase(file).schema.version for file in files] == 2 * ["1.0.0"]
    assert [row.name for row in rows(prefix, "nb", "ACL")] == ["rule"]
    assert [row.options for row in rows(prefix, "nb", "NB_Global")] == [{"other": "1"}]
    assert [row.tunnel_key for row in rows(prefix, "sb", "Datapath_Binding")] == [77]
    assert (len(rows(prefix, "sb", "Address_Set")), rows(prefix, "sb", "Logical_Flow")) == (1, [])
    assert json.loads(pyovn(f"{RESTORE} --json"))["backups"] == []


def test_each_loss_is_named_and_needs_force(prefix, pyovn, append):  # noqa: F811
    add_acl(append, tier=2)
    append("nb", Sampling_App={uuid(7): {"id": 1, "type": "drop"}})
    before = files_in(prefix)
    for words in (RESTORE, f"{RESTORE} --check"):
        printed = pyovn(words, 1)
        assert "lacks the column tier of ACL, which is set in 1 row (rule)" in printed
        assert "lacks the table Sampling_App, with 1 row (00000000)" in printed
    assert files_in(prefix) == before
    pyovn(f"{RESTORE} --force")
    assert [row.name for row in rows(prefix, "nb", "ACL")] == ["rule"]


def without_locks(files):
    return {path: content for path, content in files.items() if "~lock~" not in path.name}


def test_value_that_the_older_schema_refuses_cannot_be_forced(prefix, pyovn, append):  # noqa: F811
    add_acl(append, action="pass")
    before = files_in(prefix)
    assert "refuses the value of action of ACL in 1 row (rule)" in pyovn(RESTORE, 1)
    assert "does not fit" in pyovn(f"{RESTORE} --force", 2)
    assert without_locks(files_in(prefix)) == before


def test_check_tries_the_southbound_conversion_too(pyovn, append):  # noqa: F811
    append("sb", Datapath_Binding={uuid(8): {"tunnel_key": 101}})
    assert "ovnsb_db.db does not fit" in pyovn(f"{RESTORE} --check", 1)


def test_failure_of_the_older_northd_changes_nothing(prefix, pyovn, append):  # noqa: F811
    failing = NORTHD.replace(f"{BIN}/ovn-sbctl", "echo cannot compile; exit 1;")
    (prefix / "lib/pyovn-replaced/ovn-northd/ovn-northd").write_text(failing)
    before = files_in(prefix)
    assert "has not compiled the converted databases: cannot compile" in pyovn(f"{RESTORE} --check", 1)
    assert pyovn(f"{RESTORE} --force", 2).endswith("has not compiled the converted databases: cannot compile\n")
    assert without_locks(files_in(prefix)) == before


def test_warnings_of_the_older_release_about_the_rows_need_force(prefix, pyovn, append):  # noqa: F811
    warnings = "echo 'now|1|reconnect|WARN|refused'; echo 'now|2|northd|WARN|bad next hop'; "
    northd = NORTHD.replace(f"{BIN}/ovn-sbctl", f"{warnings}{BIN}/ovn-sbctl")
    (prefix / "lib/pyovn-replaced/ovn-northd/ovn-northd").write_text(northd)
    assert "upstream's ovn-trace is missing" in pyovn(f"{RESTORE} --check", 1)

    tracer = prefix / "bin/ovn-trace"
    tracer.write_text("#!/bin/sh\necho 'now|1|ovntrace|WARN|flags.new: parsing expression failed'\n")
    tracer.chmod(0o755)
    obstacles = [line.strip() for line in pyovn(RESTORE, 1).splitlines() if "obstacle" in line]
    assert obstacles == [
        "obstacle: the older release warns: bad next hop",
        "obstacle: the older release warns: flags.new: parsing expression failed",
    ]
    pyovn(f"{RESTORE} --force")


def test_conversion_needs_room(pyovn, append, monkeypatch):  # noqa: F811
    monkeypatch.setattr(shutil, "disk_usage", lambda folder: SimpleNamespace(free=1024))
    assert "but 1 KiB are free" in pyovn(RESTORE, 1)


def test_run_after_an_interruption_keeps_the_copy_of_the_converted_file(prefix, pyovn, append):  # noqa: F811
    northbound = prefix / "db/ovnnb_db.db"
    northbound.rename(copy := prefix / "db/ovnnb_db.db.before-restore")
    before = copy.read_bytes()
    northbound.write_bytes(encode(older_schema("ovn-nb.ovsschema")) + encode({"NB_Global": {ROW: {}}}))
    assert json.loads(pyovn(f"{RESTORE} --json"))["backups"] == [f"{prefix}/db/ovnsb_db.db.before-restore"]
    assert copy.read_bytes() == before


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_signal_removes_the_private_directory(number):
    signal.signal(number, signal.SIG_DFL)
    with pytest.raises(KeyboardInterrupt), private_folder() as folder:
        signal.raise_signal(number)
    assert not folder.exists()
    assert signal.getsignal(number) is signal.SIG_DFL


def test_unused_database_files_are_named(prefix, pyovn, append):  # noqa: F811
    shutil.copy(prefix / "db/ovnnb_db.db", other := prefix / "db/other.db")
    (prefix / "lib/pyovn-replaced/ovn-nb.ovsschema/databases").write_text(f"{other}\n")
    assert f"{prefix}/db/other.db, {prefix}/db/ovnnb_db.db" in pyovn(RESTORE, 2)


def test_database_of_a_running_server_is_not_converted(prefix, pyovn, append, tmp_path):  # noqa: F811
    before = files_in(prefix)
    command = [prefix / "sbin/ovsdb-server", prefix / "db/ovnsb_db.db", f"--unixctl={tmp_path}/ctl"]
    env = {f"OVS_{kind}DIR": str(tmp_path) for kind in ("RUN", "LOG", "DB")}
    with subprocess.Popen(command, env=env) as server:
        try:
            eventually((tmp_path / "ctl").exists)
            output_of(BIN / "ovs-appctl", "-t", tmp_path / "ctl", "version", PATH="/usr/bin:/bin")
            assert "ovnsb_db.db is in use" in pyovn(f"{RESTORE} --force", 2)
        finally:
            server.terminate()
    assert without_locks(files_in(prefix)) == before


@pytest.mark.parametrize("line", ["restore --keep-changes schemas", "replace --keep-changes ovn-northd"])
def test_option_belongs_only_to_the_restore_of_northd(pyovn, line):  # noqa: F811
    assert pyovn(line, 2).count("\n") == 1
