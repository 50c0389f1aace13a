"""`pyovn graph` on databases in files."""

from __future__ import annotations

import pytest

from pyovn.ovsdb.storage.record import snapshot
from pyovn.programs.pyovn import run
from tests.diagnostics.picture.networks import ROUTED, Databases


@pytest.fixture
def files(tmp_path):
    made = Databases(ROUTED)
    for name, store in (("nb", made.nb), ("sb", made.sb)):
        (tmp_path / name).write_bytes(snapshot(store.database, 0, "test"))
    return tmp_path


def test_graph_draws_database_files(files, capsys):
    assert run(["graph", f"--nb={files}/nb", f"--sb={files}/sb", "hosts"]) == 0
    assert capsys.readouterr().out.startswith("host hv1  geneve 192.0.2.1\n  vm1  10.0.1.10  web\n")
    assert run(["graph", f"--nb={files}/nb", "-o", f"{files}/net.svg"]) == 0
    assert (files / "net.svg").read_text("utf-8").startswith("<svg ")


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (["--nb=FILES/none"], "pyovn graph: FILES/none: No such file or directory"),
        (["--nb=FILES/sb"], "pyovn graph: FILES/sb is a database OVN_Southbound; OVN_Northbound is needed here"),
        (["--nb=FILES/text"], "pyovn graph: FILES/text"),
        (
            ["--nb=unix:FILES/none"],
            "pyovn graph: unix:FILES/none: database connection failed (No such file or directory)",
        ),
        (["--nb=FILES/nb", "host"], "pyovn graph: 'host' cannot be drawn; there are network, hosts, all"),
        (["--nb=FILES/nb", "-o", "FILES/no/where"], "pyovn graph: FILES/no/where: No such file or directory"),
    ],
)
def test_invalid_input_gets_a_one_line_error(files, capsys, words, said):
    (files / "text").write_text("hello\n")
    assert run(["graph", *(word.replace("FILES", str(files)) for word in words)]) == 1
    out, err = capsys.readouterr()
    assert out == ""
    assert err.startswith(said.replace("FILES", str(files)))
    assert err.count("\n") == 1
