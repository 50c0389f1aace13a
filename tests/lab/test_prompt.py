"""The lab's prompt, called directly and through a pseudo-terminal."""

from __future__ import annotations

import json
import os
import pty
import sys

import pytest

from pyovn.lab.prompt import Prompt
from pyovn.lab.topology_file import SMALL, read, simulated
from pyovn.packet import pcap
from tests.commands.running import run_pyovn


@pytest.fixture(scope="module")
def prompt():
    topology = read(SMALL)
    return Prompt(simulated(topology), topology)


def test_vms_ping_by_name(prompt):
    outcome = prompt.run("vm1 ping -c 2 db2")
    assert "PING 10.0.2.3" in outcome.out and "2 received" in outcome.out


@pytest.mark.long
def test_saved_lab_network_has_the_same_reachability_when_loaded_again(prompt):
    assert prompt.run("pingall").out.endswith("12 of 12 pairs reach each other\n")
    prompt.run("""node1 ovn-nbctl acl-add web to-lport 1001 'outport == "vm2"' drop""")
    table = prompt.run("pingall")
    assert table.status == 1 and table.out.endswith("6 of 12 pairs reach each other\n")
    text = prompt.run("save").out
    assert "ping" not in text
    again = read(text)
    assert Prompt(simulated(again), again).run("pingall") == table


def test_name_lookup_fails_without_a_name_server(prompt):
    assert prompt.run("vm1 ping -c 1 example.com").status == 2


def test_invalid_commands_get_a_specific_error(prompt):
    assert prompt.run("vm9 ping vm1").err.startswith(
        "vm9: not a host, VM or command; the hosts and VMs are node1, node2, outside, vm1"
    )
    assert prompt.run("vm1").err == "vm1: a command is required, for example `vm1 ip addr`\n"
    assert prompt.run("wait long").err == "wait takes a number of seconds, at most a day\n"


def test_prompt_commands_stop_hosts_and_inject_packet_loss_on_cables(prompt):
    assert prompt.run("links db2 loss=100%").out == "db2: up loss=100%\n"
    assert "0 received" in prompt.run("vm1 ping -c 1 db2").out
    assert "db2: up loss=100% (" in prompt.run("links").out
    assert prompt.run("links db2 loss=0").status == 0
    prompt.run("stop node2")
    assert "0 received" in prompt.run("db1 ping -c 1 db2").out
    prompt.run("start node2")
    assert "1 received" in prompt.run("db1 ping -c 1 db2").out
    assert prompt.run("stop node2 sendmail").err.startswith("sendmail: not a daemon")
    assert prompt.run("links db2 loss=200%").err.startswith("loss=200%: not a valid cable setting; use loss=5%")


def test_tab_completes_vm_names_commands_and_arguments(prompt):
    assert prompt.complete("vm") == ["vm", "vm1", "vm2"]
    assert prompt.complete("vm1 pi") == ["ping"]
    assert prompt.complete("vm1 ping d") == ["db1", "db2"]
    assert "ovn-nbctl" in prompt.complete("node1 ovn")
    assert prompt.complete("ovn-nbctl ls-a") == ["ls-add"]


@pytest.mark.long
def test_interactive_prompt_has_command_history_and_tab_completion(tmp_path):
    child, terminal = pty.fork()
    if not child:
        os.environ.update(HOME=str(tmp_path), TERM="dumb")
        os.execv(sys.executable, [sys.executable, "-m", "pyovn.programs.pyovn", "lab"])
    seen = b""

    def until(text):
        nonlocal seen
        while text not in seen:
            seen += os.read(terminal, 4096)
        seen = seen[seen.index(text) + len(text) :]

    until(b"lab> ")
    os.write(terminal, b"vm1 pi\tdb\t1\n")
    until(b"PING 10.0.2.2")
    until(b"lab> ")
    os.write(terminal, b"exit\n")
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 0
    # Some builds of Python use libedit, which escapes the spaces.
    history = (tmp_path / ".pyovn_history").read_text().replace("\\040", " ")
    assert history.splitlines()[-2:] == ["vm1 ping db1", "exit"]


def test_vm_names_resolve_only_in_client_commands(prompt):
    assert "link/ether" in prompt.run("db1 ip link show db1").out
    prompt.run("db1 echo db1 > index.html; python3 -m http.server 80")
    assert prompt.run("vm1 curl http://db1/").out == "db1\n"


def test_files_can_be_exported_from_the_lab(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "a.toml").write_text("hosts = 1\n[switch.web]\nsubnet = '10.0.0.0/24'\nvms = ['a', 'b']\n[switch.bare]")
    assert (
        run_pyovn("lab", ["a.toml", "-c", "ovn-nbctl ls-add one", "-c", "links a delay=7ms", "-c", "save b.yaml"]) == 0
    )
    assert (
        run_pyovn("lab", ["b.yaml", "-c", "node1 u=$(ovn-nbctl create logical_switch name=two)", "-c", "save c"]) == 0
    )
    capsys.readouterr()
    lines = ("ovn-nbctl --bare --columns=name list logical_switch", "tcpdump b", "a ping -c1 b", "copy b:/run/b.pcap")
    assert run_pyovn("lab", ["--json", "c.toml", *(f"-c{line}" for line in lines)]) == 0
    switches, _, ping, _ = map(json.loads, capsys.readouterr().out.splitlines())
    assert sorted(switches["out"].split()) == ["bare", "one", "two", "web"] and "time=28.0 ms" in ping["out"]
    assert len(pcap.parse((tmp_path / "b.pcap").read_bytes())) >= 2


def test_empty_topology_file_gets_a_warning(tmp_path, capsys):
    (tmp_path / "a.toml").write_text("# nothing yet\n")
    assert run_pyovn("lab", [str(tmp_path / "a.toml"), "-c", "node1 true"]) == 0
    assert "a.toml is empty" in capsys.readouterr().err


def test_faulty_drop_rule_in_a_topology_file_gets_a_warning_and_its_line_runs_once(tmp_path, capsys):
    line = "node1 ovn-nbctl ls-add web && ovn-nbctl acl-add web to-lport 100 'udp.dst == 53 &&' drop"
    (tmp_path / "a.toml").write_text(f'hosts = 1\ncommands = ["{line}"]\n')
    assert run_pyovn("lab", [str(tmp_path / "a.toml"), "-c", "ovn-nbctl acl-list web"]) == 0
    printed = capsys.readouterr()
    assert "(udp.dst == 53 &&) drop" in printed.out
    assert "ACL: the match is invalid" in printed.err


@pytest.mark.parametrize(
    ("line", "printed"),
    [
        ("problems --json", '{\n  "errors": 0'),
        ("pyovn problems --json", '{\n  "errors": 0'),
        ("preview ls-del db", "Reachability: lost"),
        ("doctor node2", "passed: switch"),
        ("doctor", "passed: "),
        ("node2# hostname", "node2"),
        ("lab> node2 hostname", "node2"),
    ],
)
def test_tools_and_pasted_prompts_work_without_a_host_in_front(line, printed):
    outcome = Prompt(simulated(read(SMALL)), None).run(line)
    assert (outcome.status, outcome.out[: len(printed)]) == (0, printed), outcome
