"""`pyovn undo` on a running central node."""

import io
import json
import random

import pytest

from pyovn.cli.ctl.session import run
from pyovn.cli.nbctl import PROGRAM
from pyovn.command_io.ctl import connect
from tests.commands.running import run_pyovn
from tests.runtime.processes import Place


class Central:
    def __init__(self, place, capsys):
        self.place = place
        self.capsys = capsys

    def nbctl(self, line):
        out = io.StringIO()
        run(PROGRAM, line.split(), self.place.env, out=out, err=out, connect=connect)
        return out.getvalue()

    def commit(self, line):
        """Run an ovn-nbctl command line; returns the id of its commit."""
        assert self.nbctl(f"--wait=sb {line}") == ""
        return self.commits()[-1]["name"]

    def commits(self):
        return json.loads(self.undo("--json", "--all"))

    def undo(self, *words, status=0):
        found = run_pyovn("undo", words)
        text = "".join(self.capsys.readouterr())
        assert found == status, text
        return text

    def rows(self):
        self.nbctl("--wait=sb sync")
        tables = ("Logical_Switch", "Logical_Switch_Port", "ACL", "Port_Group", "Load_Balancer")
        return [sorted(self.nbctl(f"-f csv list {table}").splitlines()) for table in tables]


@pytest.fixture(scope="module")
def place(tmp_path_factory):
    here = Place(tmp_path_factory.mktemp("undo"))
    assert here.start("ovn-central").returncode == 0
    yield here
    here.end()


@pytest.fixture
def central(place, monkeypatch, capsys):
    for name in ("OVN_RUNDIR", "OVN_DBDIR"):
        monkeypatch.setenv(name, str(place.folder))
    made = Central(place, capsys)
    made.nbctl("--wait=sb -- --all destroy Logical_Switch -- --all destroy Port_Group -- --all destroy Load_Balancer")
    return made


def test_a_deleted_switch_comes_back_with_ports_acls_and_group_members(central):
    central.commit("ls-add web -- lsp-add web vm1 -- acl-add web to-lport 1 ip drop")
    central.commit("pg-add servers vm1")
    before = central.rows()
    central.commit("ls-del web")
    without = central.rows()
    assert "+ Logical_Switch_Port vm1" in central.undo("--dry-run", "last")
    assert central.rows() == without
    central.undo("last")
    assert central.rows() == before
    central.undo("last")
    assert central.rows() == without


def test_undo_keeps_later_commits_and_does_not_decrease_nb_cfg(central):
    central.commit("ls-add web")
    first = central.commit("lsp-add web vm1 -- set Logical_Switch web external_ids:a=1")
    central.commit("lsp-add web vm2 -- set Logical_Switch web external_ids:b=2")
    number = central.nbctl("get NB_Global . nb_cfg")
    central.undo(first[:6])
    assert central.nbctl("lsp-list web -- get Logical_Switch web external_ids").split()[1:] == ["(vm2)", '{b="2"}']
    assert central.nbctl("get NB_Global . nb_cfg") == number


def test_undo_refuses_a_conflict_and_names_the_later_commit(central):
    first = central.commit("ls-add web")
    second = central.commit("lsp-add web vm1")
    before = central.rows()
    text = central.undo(first, status=1)
    assert f"ports of Logical_Switch web has changed since {first}" in text
    assert text.endswith(f"pyovn undo {first} {second}\n")
    assert central.rows() == before
    central.undo(first, second)
    assert central.nbctl("show") == ""


def test_undo_refuses_to_restore_a_row_whose_name_is_in_use_again(central):
    central.commit("pg-add servers")
    deleted = central.commit("pg-del servers")
    central.commit("pg-add servers")
    assert "later transactions conflict" in central.undo(deleted, status=1)


@pytest.mark.parametrize(
    ("made", "deleted", "later", "said"),
    [
        ("ls-add s", "ls-del s", "ls-add s", "has the name s"),
        (
            "ls-add s -- lsp-add s a -- lsp-set-addresses a 2:0:0:0:0:1",
            "lsp-del a",
            "lsp-add s b -- lsp-set-addresses b 2:0:0:0:0:1",
            "has the address 2:0:0:0:0:1",
        ),
    ],
)
def test_undo_does_not_duplicate_rows_without_a_unique_index(central, made, deleted, later, said):
    central.commit(made)
    first = central.commit(deleted)
    second = central.commit(later)
    assert said in central.undo(first, status=1)
    assert "Reverted" in central.undo(first, second)


def test_undo_refuses_an_outdated_copy_of_the_database_file(central, tmp_path):
    central.commit("ls-add web")
    (tmp_path / "old").write_bytes((central.place.folder / "ovnnb_db.db").read_bytes())
    central.commit("lsp-add web vm1")
    assert "rows differ from the file's" in central.undo(f"--file={tmp_path}/old", "last", status=1)
    assert "vm1" in central.nbctl("show")


def test_commits_before_a_compaction_cannot_be_undone(central):
    name = central.commit("ls-add web")
    central.place.appctl("ovsdb-server/compact", target="ovn-central")
    assert central.commits() == []
    assert "since the file was last compacted" in central.undo(name, status=1)
    central.undo("last", status=1)


def test_control_characters_in_names_are_escaped(central):
    central.commit("ls-add a\x1b[2Jb")
    assert "\x1b" not in central.undo() + central.undo("last")


LINES = (
    "ls-add s{0}", "ls-add s{1}", "ls-del s{0}", "lsp-add s{0} p{1}", "lsp-add s{1} p{0}", "lsp-del p{0}",
    "pg-add g{0} p{1}", "pg-del g{0}",
    "acl-add s{0} to-lport {1} ip drop", "acl-add g{0} to-lport {1} ip drop", "acl-del s{0}",
    "lsp-set-addresses p{0} 02:00:00:00:00:0{1}", "--may-exist lb-add b{0} 10.0.0.{1} 10.0.1.1", "ls-lb-add s{0} b{1}",
    "lb-del b{0}", "set Logical_Switch s{0} external_ids:k={1}",
)  # fmt: skip


@pytest.mark.sampled(step=2)
@pytest.mark.parametrize("seed", range(5))
def test_undoing_all_later_commits_restores_the_earlier_rows(central, seed):
    dice = random.Random(seed)
    lines = [dice.choice(LINES).format(dice.randrange(2), dice.randrange(2)) for _ in range(60)]
    for line in lines[:30]:
        central.nbctl(line)
    before = central.rows()
    first = central.commit("ls-add first")
    for line in lines[30:]:
        central.nbctl(line)
    central.undo(f"{first}..")
    assert central.rows() == before


def test_stored_tunnel_key_is_no_transaction_to_undo_and_no_conflict(central):
    central.commit("set NB_Global . external_ids:ovn-last-tunnel-key=100")
    before = central.rows()
    central.commit("ls-add web -- lsp-add web vm1")
    assert central.nbctl("get Logical_Switch web external_ids:ovn-last-tunnel-key") == '"1"\n'
    central.undo("last")
    assert central.rows() == before
