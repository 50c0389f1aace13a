"""Tests of ovn-debug, which converts stage names to table numbers and UUIDs to cookies."""

import pytest

from pyovn.programs.ovn_debug import main


@pytest.mark.parametrize(
    ("words", "status", "said"),
    [
        (["lflow-stage-to-ltable", "ls_out_acl_eval"], 0, "6\n"),
        (["lflow-stage-to-oftable", "ls_out_acl_eval"], 0, "54\n"),
        (["lflow-stage-to-oftable", "lr_in_admission"], 0, "8\n"),
        (["uuid-to-cookie", "0a0b0c0d-0000-4000-8000-000000000000"], 0, "0xa0b0c0d\n"),
        (["uuid-to-cookie", "x"], 1, 'ovn-debug: Couldn\'t convert UUID string "x" to UUID\n'),
        (["lflow-stage-to-ltable", "x"], 1, 'ovn-debug: Couldn\'t find OVN logical flow stage with name "x"\n'),
        ([], 1, "ovn-debug: expected a command and its argument; use --help for help\n"),
    ],
)
def test_ovn_debug_translates_stage_names_and_uuids(words, status, said, capsys):
    assert main(words) == status
    out = capsys.readouterr()
    assert out.out + out.err == said
