"""Directories and archives as their collectors make them, and hostile ones."""

import gzip
import io
import lzma
import os
import subprocess
import sys
import tempfile
import zipfile
from functools import cache
from pathlib import Path
from random import Random

import pytest

from pyovn.command_io.archives import ArchiveError, Limits, Search, is_bundle, zstd
from pyovn.ovsdb.storage.log import encode
from tests.diagnostics.zones.nodes import node_files, run
from tests.diagnostics.zones.tar_files import tar
from tests.docs.pages import blocks

DROP = "acl-add n2 to-lport 1 'tcp.dst == 22' drop"


@cache
def node(me, *commands, time_ms=2):
    return node_files(me, northbound=commands, time_ms=time_ms)


def zipped(members):
    data = io.BytesIO()
    with zipfile.ZipFile(data, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in members.items():
            archive.writestr(name, content)
    return data.getvalue()


def xz(data):
    return lzma.compress(data, preset=0)


def both(pattern, *nodes):
    return {
        pattern.format(me=me, db=db): data for me, files in enumerate(nodes, 1) for db, data in zip(("nb", "sb"), files)
    }


def openshift():
    store = tar(both("ovnk_database_store/ovnkube-node-{me}_{db}db", node(1), node(2, DROP)), gzip.compress)
    return tar(
        {"must-gather.local.1/image/network_logs/ovnk_database_store.tar.gz": store, "timestamp": b"1"}, gzip.compress
    )


def continuous_integration():
    """Each failed test leaves a copy of every node's databases, beside that of its switch."""
    earlier = both("node{me}/e2e-dbs/first-test/ovn{db}_db.db", node(1, time_ms=1), node(2, time_ms=1))
    switch = {"node1/e2e-dbs/second-test/node1-conf.db": encode({"name": "Open_vSwitch", "tables": {}})}
    return zipped(both("node{me}/e2e-dbs/second-test/ovn{db}_db.db", node(1), node(2, DROP)) | earlier | switch)


def sosreports():
    """OpenStack's must-gather appends one compressed tar file to another."""
    logs = tar({"podlogs/0.log": b"text"}, xz)
    reports = [tar(both("sosreport/var/lib/ovn-ic/etc/ovn{db}_db.db", files), xz) for files in (node(1), node(2, DROP))]
    return tar(
        {f"sos-reports/sosreport-{me}-UntarWithArg-i.tar.xz": logs + report for me, report in enumerate(reports)}
    )


def clustered(files):
    """Central databases are copied from a cluster's member."""
    with tempfile.TemporaryDirectory() as folder:
        for name, data in zip("ns", files):
            Path(folder, "standalone").write_bytes(data)
            tool = Path(sys.executable).with_name("ovsdb-tool")
            subprocess.run(
                [tool, "create-cluster", name, "standalone", "unix:raft"], cwd=folder, check=True, timeout=60
            )
        return [Path(folder, name).read_bytes() for name in "ns"]


@pytest.mark.parametrize("collector", [openshift, continuous_integration, sosreports])
def test_archive_is_read_as_it_is(collector, tmp_path, capsys):
    (tmp_path / "archive").write_bytes(collector())
    status, text = run(capsys, f"why --nb={tmp_path}/archive --no-preview shop_pod1 shop_pod2 tcp/22")
    assert (status, "ACL to-lport 1 of switch n2 drops it" in text, "shop_pod1 on n1" in text) == (1, True, True), text


@pytest.mark.long
def test_text_selects_one_of_several_copies(tmp_path, capsys):
    (tmp_path / "logs.zip").write_bytes(continuous_integration())
    assert "the latest is used" in run(capsys, f"why --nb={tmp_path}/logs.zip shop_pod1 shop_pod2")[1]
    assert run(capsys, f"why '--nb={tmp_path}/logs.zip#first-test' shop_pod1 shop_pod2 tcp/22")[0] == 0


@pytest.mark.long
@pytest.mark.parametrize(
    "members",
    [
        lambda files: {
            "must-gather.tar": tar({"rhoso-data.tar.xz": tar(both("ovn/ovn{db}_db.db", clustered(files)), xz)})
        },
        lambda files: {name: gzip.compress(data) for name, data in both("leader_{db}db.gz", clustered(files)).items()},
        lambda files: both("ovn{db}_db.0101120000.backup", files),
    ],
    ids=["OpenStack", "OpenShift with one zone", "Kube-OVN"],
)
def test_directory_with_one_zone_is_answered_like_its_files(members, tmp_path, capsys):
    for name, data in members(node(1)).items():
        (tmp_path / name).write_bytes(data)
    status, text = run(capsys, f"why --nb={tmp_path} shop_pod1 10.244.2.3")
    assert (status, "shop_pod1 on n1" in text, "the path is incomplete" in text) == (0, True, True), text


@pytest.mark.long
@pytest.mark.parametrize(("cut", "said"), [(slice(500, None), "lacks its beginning"), (slice(-500), "is cut off")])
def test_zone_whose_southbound_database_is_cut_is_compiled(cut, said, tmp_path, capsys):
    tail = "sos_strings/ovn_central/var.lib.ovn.ovnsb_db.db.tailed"
    members = {
        "var/lib/ovn/ovnnb_db.db": node(1)[0],
        "var/lib/ovn/ovnsb_db.db": f"../../../{tail}",
        tail: node(1)[1][cut],
    }
    (tmp_path / "sos.tar").write_bytes(tar(members))
    status, text = run(capsys, f"why --nb={tmp_path}/sos.tar shop_pod1 10.244.2.3")
    assert (status, said in text, " on n1" in text) == (0, True, False), text


@pytest.mark.long
@pytest.mark.parametrize("has_southbound", [False, True])
@pytest.mark.parametrize("pattern", ["t{copy}/n{me}_{db}db", "n{me}/ovn{db}_db.010{copy}.backup"])
def test_southbound_database_of_an_earlier_copy_is_not_used(pattern, has_southbound, tmp_path, capsys):
    members = both(pattern.replace("{copy}", "1"), node(1, time_ms=1), node(2, time_ms=1))
    members |= both(pattern.replace("{copy}", "2"), node(1), node(2, DROP)[: 1 + has_southbound])
    (tmp_path / "a.tar").write_bytes(tar(members))
    status, text = run(capsys, f"why --nb={tmp_path}/a.tar --no-preview shop_pod1 shop_pod2 tcp/22")
    assert (status, "compiled here" in text) == (1, not has_southbound), text


@pytest.mark.long
def test_southbound_database_that_is_cut_in_a_later_record_is_not_used(tmp_path, capsys):
    cut = node(2)[1] + encode({"Logical_Flow": {}, "_comment": "x" * 200})[:-50]
    (tmp_path / "a.tar").write_bytes(tar(both("n{me}_{db}db", node(1), (node(2, DROP)[0], cut))))
    status, text = run(capsys, f"why --nb={tmp_path}/a.tar --no-preview shop_pod1 shop_pod2 tcp/22")
    assert (status, "n2_sbdb is cut off" in text) == (1, True), text


@pytest.mark.parametrize(
    ("members", "said"),
    [
        ({"sos_commands/ovn_central/ovn-nbctl_list_ACL": b"_uuid : 1"}, "1 files have the output of ovn-nbctl"),
        ({"ovnnb_db.db.tailed": b"rest"}, "ovnnb_db.db.tailed lacks its beginning"),
        ({"store.tar.gz": gzip.compress(tar({"a": os.urandom(9000)}))[:5000]}, "store.tar.gz is cut off or damaged"),
        ({"a\x1b[2J_nbdb": b""}, "_nbdb is empty"),
        ({"ovnnb_db.010112001767268800.backup": b""}, ".backup is empty"),
        ({"a_nbdb": "elsewhere"}, "it has 1 symbolic link, and links are not followed"),
        ({"notes": b"text"}, "it has 1 other files"),
    ],
)
def test_archive_without_databases_is_described(members, said, tmp_path, capsys):
    (tmp_path / "a.tar").write_bytes(tar(members))
    status, text = run(capsys, f"why --nb={tmp_path}/a.tar a b")
    assert (status, text.count("\n"), "\x1b" in text) == (2, 1, False)
    assert said in text and "ovsdb-client backup" in text


def test_names_and_links_in_an_archive_or_directory_are_never_used(tmp_path):
    (tmp_path / "secret").write_bytes(node(2, DROP)[0])
    (inner := tmp_path / "inner").mkdir()
    members = {
        "link": tmp_path / "secret",
        "../escaped": node(1)[0],
        f"{tmp_path}/absolute": b"text",
        "up": tmp_path,
        "up/through": b"text",
    }
    (inner / "a.tar").write_bytes(tar(members))
    (inner / "link").symlink_to(tmp_path / "secret")
    (inner / "loop").symlink_to(tmp_path)
    os.mkfifo(inner / "pipe")
    assert [file.read() for file in Search(str(inner), len).found] == [node(1)[0]]
    assert sorted(os.listdir(tmp_path)) == ["inner", "secret"]


def nested(depth):
    return tar({"a": nested(depth - 1)}) if depth else b"text"


@pytest.mark.parametrize(
    ("archive", "limits", "said"),
    [
        (lambda: tar({"zeros": bytes(1 << 20)}, gzip.compress), Limits(unpacked=1 << 19), "unpacks to more than"),
        (lambda: gzip.compress(tar({"a": b""}) + bytes(1 << 20)), Limits(unpacked=1 << 19), "unpacks to more than"),
        (lambda: zipped({"zeros": bytes(1 << 20)}), Limits(unpacked=1 << 19), "unpacks to more than"),
        (lambda: tar(dict.fromkeys("abcd", b"")), Limits(members=3), "more than 3 members"),
        (lambda: nested(10), Limits(), "nested more than 8 deep"),
        (lambda: tar({"a": node(1)[0]}), Limits(database=1000), "a is larger than 1,000 bytes"),
        (lambda: tar({"a": node(1)[0]}), Limits(kept=1000), "of temporary files"),
        (lambda: tar({"a" * (2 << 20): b""}, gzip.compress), Limits(), "a header is too large"),
        (lambda: gzip.compress(tar({"a": b""}) + bytes(5 << 20), 1), Limits(), "a long stretch without a member"),
    ],
)
def test_archive_beyond_a_limit_is_refused(archive, limits, said, tmp_path):
    (tmp_path / "a").write_bytes(archive())
    with pytest.raises(ArchiveError, match=said):
        Search(str(tmp_path / "a"), len, limits)


def zst(data):
    return zstd.compress(data)


def test_archive_that_is_compressed_with_zstd_is_read(tmp_path):
    noise = Random(0).randbytes(300_000)
    skippable = b"\x50\x2a\x4d\x18" + bytes(4)
    members = {"journal.zst": zst(noise), "noise": noise, "a_nbdb.zst": zst(node(1)[0]), "a_sbdb": node(1)[1]}
    (tmp_path / "a").write_bytes(skippable + tar(members, zst))
    assert is_bundle(str(tmp_path / "a"))
    search = Search(str(tmp_path / "a"), len)
    assert ([file.read() for file in search.found], search.notes) == (node(1), [])


@pytest.mark.parametrize(
    ("archive", "said"),
    [
        (lambda: zst(tar({"a": b""}) + bytes(1 << 20)), "unpacks to more than"),
        (lambda: tar({"a": Random(0).randbytes(300_000)}, zst)[:200_000], "is cut off or damaged"),
        (lambda: zst(b"")[:4] + bytes([255]) * 300_000, "is cut off or damaged"),
    ],
)
def test_zstd_has_the_same_limits(archive, said, tmp_path):
    (tmp_path / "a").write_bytes(archive())
    with pytest.raises(ArchiveError, match=said):
        Search(str(tmp_path / "a"), len, Limits(unpacked=1 << 19))


KUBECTL = """#!/bin/sh
case "$*" in
"get pods -A -l app=ovnkube-node "*) echo 'ovn-kubernetes n1'; echo 'openshift-ovn-kubernetes n2' ;;
"exec -n ovn-kubernetes n1 -c "[ns]b-ovsdb" -- cat /etc/ovn/"* | "exec -n openshift-ovn-kubernetes n2 -c "[ns]bdb" -- cat /etc/ovn/"*)
    zcat "$RECORDED/$4-$(basename "$9").gz" ;;
*) exit 1 ;;
esac
"""  # noqa: E501


@pytest.mark.long
def test_commands_of_the_manual_collect_the_databases_of_all_nodes(tmp_path, capsys):
    """A script stands in for kubectl, and serves the recording of a real ovn-kubernetes."""
    (tmp_path / "kubectl").write_text(KUBECTL)
    (tmp_path / "kubectl").chmod(0o755)
    recorded = Path(__file__).parents[1] / "clouds/recordings/kubernetes/databases/19"
    (script,) = blocks("docs/guides/kubernetes.md", "Collect the databases")
    environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "RECORDED": str(recorded)}
    subprocess.run(["sh", "-ec", script], cwd=tmp_path, env=environment, check=True, timeout=60)
    status, text = run(capsys, f"why --nb={tmp_path}/zones shop/client-n1 shop/web-n2 tcp/80")
    assert (status, "zone n2" in text, "availability zone" in text) == (0, True, False)


@pytest.mark.long
def test_damaged_archive_gives_databases_or_a_refusal(tmp_path):
    members = {"d/ovnnb_db.db": node(1)[0][:3000], "ü" * 90: b"text", "inner.zip": zipped({"a": tar({"b": b"c"})})}
    random = Random(0)
    outcomes = set()
    for whole in (
        tar(members),
        tar(members, gzip.compress),
        tar(members, xz),
        zipped(members),
        tar({"a": zipped(members)}),
    ):
        for _ in range(300):
            data = bytearray(whole[: random.choice((len(whole), random.randrange(len(whole))))] or whole)
            for _ in range(random.randrange(4)):
                data[random.randrange(len(data))] = random.randrange(256)
            (tmp_path / "a").write_bytes(data)
            try:
                outcomes.add(is_bundle(str(tmp_path / "a")) and bool(Search(str(tmp_path / "a"), len).found))
            except ArchiveError:
                outcomes.add(False)
    assert outcomes == {True, False}
