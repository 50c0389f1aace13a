"""The choice among several copies of a database, and archives with other members."""

import gzip
import json
import shutil
import subprocess
from random import Random

import pytest

from pyovn.command_io.archives import Search
from pyovn.ovsdb.row import tables_for
from pyovn.ovsdb.storage.cluster_file import standalone_file
from pyovn.runtime.io.storage import disk_world
from pyovn.schemas import nb, sb
from tests.diagnostics.zones.cluster import START_MS, Cloud, store
from tests.diagnostics.zones.nodes import node_files, run
from tests.diagnostics.zones.tar_files import tar

DROP = "acl-add s to-lport 1000 'outport == \"b\" && tcp.dst == 22' drop"
SSH = "--no-preview a b tcp/22"
YEAR_MS = 365 * 86_400_000


@pytest.fixture(scope="module")
def dropped():
    """A cloud in which an ACL was added last, and the lengths of its logs before that."""
    cloud = Cloud()
    before = {module: len(log) for module, log in cloud.logs.items()}
    cloud.change(DROP)
    return cloud, before


@pytest.mark.parametrize("form", [Cloud.file, Cloud.member])
@pytest.mark.parametrize("stale", ["1", "3"])
def test_newest_southbound_copy_is_used_in_any_order(dropped, form, stale, tmp_path, capsys):
    cloud, before = dropped
    members = {
        f"{stale}/ovnnb_db.db": form(cloud, nb),
        f"{stale}/ovnsb_db.db": form(cloud, sb, before[sb]),
        "2/ovnnb_db.db": form(cloud, nb),
        "2/ovnsb_db.db": form(cloud, sb),
    }
    (tmp_path / "a.tar").write_bytes(tar(members))
    status, text = run(capsys, f"why --nb={tmp_path}/a.tar {SSH}")
    assert (status, "a on h1" in text) == (1, True), text


def test_newest_copy_is_used_among_files_that_are_named_one_by_one(dropped, tmp_path, capsys):
    cloud, before = dropped
    store(tmp_path, {"1": cloud.file(nb, before[nb]), "2": cloud.file(nb)})
    assert run(capsys, f"why --nb={tmp_path}/1 --nb={tmp_path}/2 {SSH}")[0] == 1


def test_member_that_compacted_while_it_was_cut_off_is_not_the_newest(dropped, tmp_path, capsys):
    cloud, before = dropped
    stale = cloud.member(nb, before[nb], compacted_ms=cloud.now_ms + 5000)
    store(tmp_path, {"1_nbdb": cloud.member(nb), "2_nbdb": stale})
    assert run(capsys, f"why --nb={tmp_path} {SSH}")[0] == 1


def test_entry_that_a_new_leader_has_replaced_is_not_part_of_the_state(dropped, tmp_path, capsys):
    cloud, before = dropped
    index = before[nb] + 1
    former_leader = cloud.member(nb, index, committed=before[nb])
    new_leader = cloud.member(nb, before[nb], then=[{"term": 2, "index": index}, {"commit_index": index}])
    store(tmp_path, {"1_nbdb": former_leader, "2_nbdb": new_leader})
    assert run(capsys, f"why --nb={tmp_path} {SSH}")[0] == 0
    assert "acl-add" not in run(capsys, f"why --history --nb={tmp_path}/1_nbdb {SSH}")[1]


def test_conversion_to_a_standalone_file_keeps_uncommitted_entries_like_upstream(dropped):
    cloud, before = dropped
    member = cloud.member(nb, committed=before[nb])
    assert b"tcp.dst == 22" in standalone_file(disk_world(tables_for), member, "member")


def central_and_nodes(tmp_path, *, nodes):
    """The databases of some nodes, beside the former central one of the nodes n1 and n2."""
    ports = (
        "lsp-add s k8s-n1 -- lsp-add s k8s-n2 -- lsp-add s shop_gone "
        "-- lsp-set-addresses shop_gone '00:00:00:00:00:09 10.0.0.9'"
    )
    files = {"ovn/ovnnb_db.db": Cloud(ports).file(nb)}
    for me in nodes:
        northbound = [f"lsp-add n{me} k8s-n{me}"]
        files[f"ovn-ic/{me}_nbdb"] = node_files(me, northbound=northbound, time_ms=START_MS + YEAR_MS + 60_000)[0]
    return store(tmp_path, files)


def test_old_database_is_left_out_if_newer_ones_serve_its_nodes(tmp_path, capsys):
    status, text = run(capsys, f"why --nb={central_and_nodes(tmp_path, nodes=(1, 2))} shop_gone a")
    assert (status, "ovn/ovnnb_db.db is left out: it was last changed 2026-09-21" in text) == (2, True), text


def test_age_of_an_old_database_is_stated_if_it_has_other_nodes(tmp_path, capsys):
    status, text = run(capsys, f"why --nb={central_and_nodes(tmp_path, nodes=(1,))} shop_gone a")
    assert (status, "ovn/ovnnb_db.db (365 days)" in text) == (0, True), text


@pytest.mark.parametrize("has_southbound", [False, True])
def test_history_searches_the_only_zone_of_an_archive(dropped, has_southbound, tmp_path, capsys):
    cloud, before = dropped
    members = {"1/ovnnb_db.db": cloud.member(nb, before[nb]), "2/ovnnb_db.db": cloud.member(nb)}
    if has_southbound:
        members["2/ovnsb_db.db"] = cloud.member(sb)
    (tmp_path / "a.tar").write_bytes(tar(members))
    status, text = run(capsys, f"why --history --nb={tmp_path}/a.tar a b tcp/22")
    assert (status, "acl-add" in text, "pyovn undo" in text, "--file" in text) == (1, True, True, False), text


def test_history_searches_the_zone_that_a_text_selects(dropped, tmp_path, capsys):
    store(tmp_path, {"cloud/ovnnb_db.db": dropped[0].file(nb), "other/ovnnb_db.db": node_files(1)[0]})
    status, text = run(capsys, f"why --history --json '--nb={tmp_path}#cloud/' a b tcp/22")
    assert (status, json.loads(text)["history"]["result"]) == (1, "found")


@pytest.mark.parametrize(
    "other",
    [
        {"var/log/messages.1.gz": gzip.compress(Random(0).randbytes(3000))[:500]},
        {"._ovnnb_db.db": b"\0\5\26\7" + bytes(200)},
    ],
    ids=["cut log", "attributes of macOS"],
)
def test_unrelated_member_causes_no_note(dropped, other, tmp_path):
    (tmp_path / "a.tar").write_bytes(tar(other | {"ovnnb_db.db": dropped[0].file(nb)}))
    search = Search(str(tmp_path / "a.tar"), len)
    assert (len(search.found), search.notes) == (1, [])


@pytest.mark.skipif(not shutil.which("tar"), reason="needs the program tar")
@pytest.mark.parametrize("form", ["--format=gnu", "--format=pax", "--format=pax --sparse-version=0.1"])
def test_sparse_file_does_not_hide_the_databases(dropped, form, tmp_path):
    store(tmp_path, {"ovnnb_db.db": dropped[0].file(nb)})
    with open(tmp_path / "lastlog", "wb") as file:
        for offset in range(8):
            file.seek(offset << 34)
            file.write(b"login")
    subprocess.run(
        ["tar", "-cSf", "a.tar", *form.split(), "lastlog", "ovnnb_db.db"], cwd=tmp_path, check=True, timeout=60
    )
    search = Search(str(tmp_path / "a.tar"), len)
    assert ([file.read() for file in search.found], search.notes) == ([dropped[0].file(nb)], [])


def test_history_may_name_the_same_archive_as_the_northbound_option(dropped, tmp_path, capsys):
    (tmp_path / "a.tar").write_bytes(tar({"ovnnb_db.db": dropped[0].file(nb)}))
    status, text = run(capsys, f"why --history={tmp_path}/a.tar --nb={tmp_path}/a.tar a b tcp/22")
    assert (status, "cause:" in text) == (1, True), text


def test_note_on_a_cut_off_copy_does_not_say_that_its_zone_is_left_out(dropped, tmp_path, capsys):
    whole = dropped[0].file(nb)
    schema_length = len(dropped[0].file(nb, 0))
    store(tmp_path, {"1/ovnnb_db.db": whole[: schema_length + 70], "2/ovnnb_db.db": whole})
    status, text = run(capsys, f"why --nb={tmp_path} {SSH}")
    assert (status, "this file is left out" in text, "zone is left out" in text) == (1, True, False), text


def test_size_may_be_asked_in_the_zone_that_a_text_selects(dropped, tmp_path, capsys):
    store(tmp_path, {"cloud/ovnnb_db.db": dropped[0].file(nb), "other/ovnnb_db.db": node_files(1)[0]})
    status, text = run(capsys, f"why --size=500 --no-preview '--nb={tmp_path}#cloud/' a b tcp/22")
    assert status == 1
    assert "ACL" in text

    status, text = run(capsys, f"why --size=500 --nb={tmp_path} a b tcp/22")
    assert status == 2
    assert "--size needs the files of one zone" in text
