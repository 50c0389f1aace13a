"""Input beyond a limit is refused quickly with one line, and a full disk causes no traceback."""

import sys

import pytest

from pyovn.lab import load
from pyovn.openflow.actions.registry import MAX_NESTING, decode_actions, encode_actions
from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.message import OF15
from pyovn.openflow.text.action_text import format_actions, parse_actions
from pyovn.programs import pyovn
from pyovn.topology.formats import TopologyFileError
from tests.runtime.processes import Place


def test_yaml_alias_bomb_is_refused():
    with pytest.raises(TopologyFileError, match="line 1: the file has more than 100,000 values"):
        load(f"a: &a [{'x,' * 400}]\nb: &b [{'*a,' * 400}]\nc: [{'*b,' * 400}]\n")


@pytest.mark.parametrize(
    "form", ['[switch.s]\nsubnet = "10.0.0.0/8"\nvms = [{}]\n', "switch:\n  s: {{subnet: 10.0.0.0/8, vms: [{}]}}\n"]
)
def test_topology_file_with_more_than_1000_vms_is_refused(form):
    with pytest.raises(TopologyFileError, match="line 1: a network has at most 1,000 VMs, not 1,001"):
        load(form.format(", ".join(f'"v{number}"' for number in range(1001))))


def test_pyovn_check_refuses_an_expectations_file_larger_than_4_mib(tmp_path):
    done = Place(tmp_path).program([sys.executable, "-m", pyovn.__name__, "check", "/dev/zero"])
    assert (done.returncode, done.stderr) == (2, "pyovn check: /dev/zero is larger than 4 MiB\n")


def clones(depth):
    data = encode_actions(parse_actions("output:2"), OF15)
    for _ in range(depth):
        data = b"\xff\xff" + (16 + len(data)).to_bytes(2) + bytes.fromhex("00002320002a000000000000") + data
    return data


def test_deeply_nested_actions_are_refused():
    with pytest.raises(OpenFlowError, match="nested more than 100 deep"):
        decode_actions(clones(MAX_NESTING + 1), OF15)
    assert (
        format_actions(decode_actions(clones(MAX_NESTING), OF15))
        == "clone(" * MAX_NESTING + "output:2" + ")" * MAX_NESTING
    )


def test_full_disk_does_not_break_logging(tmp_path):
    done = Place(tmp_path).run("ovsdb-server", "--no-dbs", "--log-file=/dev/full", "-vconsole:off", "--run=true")
    assert (done.returncode, done.stderr) == (0, "")
