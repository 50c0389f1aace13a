"""`pyovn lab` with files as people and their tools write them."""

import json
import shlex

import pytest

from pyovn.lab import load
from pyovn.lab.prompt import Prompt
from tests.docs.reader import on_own_machine

TOPOLOGY = '# My network\nhosts = 1\n[switch.web]\nsubnet = "10.0.1.0/24"\ndhcp = true\nvms = ["vm1"]\n'
pytestmark = pytest.mark.ci_only


@pytest.fixture
def lab(tmp_path):
    (tmp_path / "net.toml").write_text(TOPOLOGY)
    return lambda words: on_own_machine(tmp_path, f"pyovn lab {words}")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_first_command_after_a_byte_order_mark_runs(lab, tmp_path, encoding):
    (tmp_path / "commands").write_bytes("stop vm1\r\nshow\r\n".encode(encoding))
    done = lab("net.toml <commands")
    assert (done.returncode, done.stderr) == (0, "")
    assert "vm1 (stopped)" in done.stdout


def test_binary_input_is_refused(lab, tmp_path):
    (tmp_path / "commands").write_bytes(b"\x1f\x8b\x08\0")
    done = lab("net.toml <commands")
    assert (done.returncode, done.stderr.count("\n")) == (2, 1)


def test_save_keeps_each_hand_written_topology_but_not_its_own(lab, tmp_path):
    saving = shlex.join(["net.toml", "-c", "save net.toml", "-c", "save net.toml"])
    assert lab(saving).stderr == "note: the earlier net.toml is now net.toml.bak\n"
    (tmp_path / "net.toml").write_text(f"# Edited\n{TOPOLOGY}")
    assert lab(saving).stderr == "note: the earlier net.toml is now net.toml.bak2\n"
    assert (tmp_path / "net.toml.bak").read_text() == TOPOLOGY


def test_save_and_copy_keep_any_other_file_that_they_replace(lab, tmp_path):
    for name in ("work.lab", "notes"):
        (tmp_path / name).write_text("a day of work")
    lines = "save work.lab", "node1 echo new >/tmp/notes", "copy node1:/tmp/notes"
    assert lab(shlex.join(["net.toml", *(f"--command={line}" for line in lines)])).returncode == 0
    assert {(tmp_path / name).read_text() for name in ("work.lab.bak", "notes.bak")} == {"a day of work"}


@pytest.mark.parametrize(
    ("first_line", "status"), [("pingal", 127), ("! node1 false", 0), ("! show", 1), ("! vm9 true", 127)]
)
def test_script_runs_all_lines_and_fails_if_one_has_not_done_as_expected(lab, first_line, status):
    done = lab(shlex.join(["net.toml", "-c", first_line, "-c", "node1 echo last"]))
    assert (done.returncode, done.stdout.splitlines()[-1]) == (status, "last")


def test_lab_opens_with_a_serving_gateway_and_shows_the_one_that_serves():
    gateways = 'router.r1 = {switches = ["web"], outside = "172.16.0.10/24", gateway = ["gw1", "gw2"]}'
    net = load(f'hosts = ["c", "gw1", "gw2"]\nswitch.web.subnet = "10.0.1.0/24"\nvm.vm1.switch = "web"\n{gateways}\n')
    prompt = Prompt(net, None)
    assert prompt.run("vm1 ping -c 1 172.16.0.1").status == 0
    for stopped, shown in [("", "on gw1"), ("gw1", "on gw2"), ("gw2", "no host serves")]:
        if stopped:
            net.stop(stopped)
            net.wait(10)
        assert prompt.run("show").out.endswith(f"{shown}\n")


def shortest_number(text):
    number = float(text)
    return int(number) if number.is_integer() else number


@pytest.mark.parametrize(("name", "encoding"), [("a.json", "utf-8"), ("a.lab.bak", "utf-8-sig"), ("a.yaml", "utf-16")])
def test_saved_lab_opens_after_a_json_tool_has_rewritten_it(lab, tmp_path, name, encoding):
    assert lab("net.toml -c 'save a.lab'").returncode == 0
    original = (tmp_path / "a.lab").read_text()
    rewritten = json.dumps(json.loads(original, parse_float=shortest_number), sort_keys=True)
    assert rewritten != json.dumps(json.loads(original), sort_keys=True)
    (tmp_path / name).write_text(rewritten, encoding)
    assert "vm1 (10.0.1.2)" in lab(f"{name} <<END\nshow\nEND").stdout
    assert list(load(tmp_path / name).vms) == ["vm1"]

    (tmp_path / name).write_text(rewritten.replace('"vm1"', '"vm2"'), encoding)
    assert 'remove its key "digest"' in lab(f"{name} -c show").stderr
