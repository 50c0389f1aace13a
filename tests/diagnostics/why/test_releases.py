"""Tests with databases written by other releases, including compressed and damaged files."""

from __future__ import annotations

import gzip
import io
import lzma

import pytest

from pyovn.cli import nbctl
from pyovn.command_io.ctl import connect
from pyovn.command_io.database_copy import CopyError, read_database
from pyovn.diagnostics.engine.explain.answer import answer
from pyovn.diagnostics.engine.reach.condition import NEVER
from pyovn.diagnostics.engine.reach.conjuncts import conjuncts
from pyovn.diagnostics.engine.reach.matches import _plain, actions_of
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.model.network.stages import DROPS, stage_named
from pyovn.logical.tables import Pipeline
from pyovn.schemas import nb, sb
from tests.commands.running import run_pyovn
from tests.diagnostics.why.other_releases import DATA, RELEASES, unpacked


@pytest.fixture(scope="module")
def oldest(tmp_path_factory):
    """The clustered database files that ovn-northd 22.03.0 produced for a small network."""
    paths = unpacked(DATA / "22.03.tar.xz", tmp_path_factory.mktemp("oldest"))
    return [fetch_in(read_database(module, str(path))) for module, path in zip((nb, sb), paths)]


@pytest.mark.parametrize(
    ("question", "said"),
    [
        ("web2 10.96.0.1 tcp/80", "web2 reaches 10.96.0.1"),
        ("db2 172.16.0.20", "db2 reaches 172.16.0.20"),
        ("web3 db2 tcp/5432", "ACL to-lport 1001 of port group sg drops it"),
        ("web2@10.0.1.9 web3", "port_security of web2"),
    ],
)
def test_why_analyzes_the_logical_flows_of_the_oldest_supported_ovn_release(oldest, question, said):
    assert answer(*oldest, *question.split()).sentence.startswith(said)


@pytest.mark.parametrize("archive", RELEASES, ids=lambda path: path.name)
def test_flows_of_each_release_parse_and_each_dropping_stage_has_an_explanation(archive, tmp_path):
    flows = read_database(sb, str(unpacked(archive, tmp_path)[1])).rows(sb.LogicalFlow).values()
    assert not [
        flow for flow in flows if actions_of(flow.actions, Pipeline[flow.pipeline.upper()], flow.table_id)[1] is NEVER
    ]
    parts = {part for flow in flows for part in conjuncts(flow.match) if not {"$", "@", "^"} & set(part)}
    assert not [part for part in parts if _plain(part) is NEVER and "ct_label." not in part]
    dropping = {
        flow.external_ids["stage-name"]
        for flow in flows
        if "drop" in flow.actions and "stage-hint" in flow.external_ids
    }
    assert dropping and {name for name in dropping if stage_named(name) not in DROPS} == set()


def torn(data):
    return data + b"OVSDB CLUSTER 500 " + b"0" * 40 + b'\n{"index":'


@pytest.mark.long
@pytest.mark.parametrize(
    ("damage", "warning"),
    [
        (gzip.compress, ""),
        (torn, "was cut short"),
        (lambda data: gzip.compress(data)[:-4], "compressed data is cut short"),
    ],
    ids=["gzipped", "torn", "gzipped and cut"],
)
def test_every_diagnostic_command_reads_database_files(tmp_path, capsys, damage, warning):
    northbound, southbound = unpacked(DATA / "22.03.tar.xz", tmp_path)
    for path in (northbound, southbound):
        path.write_bytes(damage(path.read_bytes()))
    (tmp_path / "expected").write_text("never web3 db2 tcp/5432")
    files = [f"--nb={northbound}", f"--sb={southbound}"]

    def run_nbctl(*words):
        out = io.StringIO()
        status = nbctl.run(
            [f"--db={northbound}", *words], {"OVN_SB_DB": str(southbound)}, out=out, err=out, connect=connect
        )
        print(out.getvalue())
        return status

    for command, status, said in (
        (
            lambda: run_pyovn("why", [*files, "--no-hosts", "web3", "db2", "tcp/5432"]),
            1,
            "ACL to-lport 1001 of port group sg",
        ),
        (
            lambda: run_pyovn("check", [*files, "--no-hosts", "--well-behaved", str(tmp_path / "expected")]),
            0,
            "1 of 1 hold",
        ),
        (lambda: run_pyovn("check", [*files, "--well-behaved", str(tmp_path / "expected")]), 0, "1 of 1 hold"),
        (lambda: run_pyovn("graph", files), 0, "switch web"),
        (lambda: run_nbctl("problems"), 0, ""),
        (lambda: run_nbctl("--preview", "lsp-del", "db2"), 0, "lost"),
        (lambda: run_nbctl("lsp-del", "db2"), 1, "is a file, which is only read"),
    ):
        found = command()
        out, err = capsys.readouterr()
        assert (found, said in out, warning in err, bool(err)) == (status, True, True, bool(warning)), out + err


@pytest.mark.parametrize("archive", RELEASES, ids=lambda path: path.name)
def test_ovn_nbctl_problems_reads_the_files_of_each_release(archive, tmp_path):
    out = io.StringIO()
    files = unpacked(archive, tmp_path)
    assert (
        nbctl.run([f"--db={files[0]}", "problems"], {"OVN_SB_DB": str(files[1])}, out=out, err=out, connect=connect)
        == 0
    ), out.getvalue()


@pytest.mark.parametrize(
    ("damage", "said"),
    [
        (lambda data: data[:300], "is cut off"),
        (lambda data: gzip.compress(data)[:300], "is cut off"),
        (lzma.compress, "unpack it"),
        (lambda data: gzip.compress(data)[:-8] + bytes(8), "is damaged"),
        (lambda data: b"", "is empty"),
        (lambda data: b"ACL table\n_uuid action\n", "ovsdb-client backup"),
        (lambda data: b"{}", "such as a schema"),
    ],
)
@pytest.mark.parametrize("archive", [DATA / "22.03.tar.xz", RELEASES[-1]], ids=["clustered", "standalone"])
def test_error_for_an_unreadable_file_names_the_cause(tmp_path, archive, damage, said):
    path = unpacked(archive, tmp_path)[0]
    path.write_bytes(damage(path.read_bytes()))
    with pytest.raises(CopyError, match=said):
        read_database(nb, str(path))
