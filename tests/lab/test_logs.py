"""The log files of simulated daemons, and the report of a failed test."""

from __future__ import annotations

import ast
import logging
import os
import re
import subprocess
import sys
from collections import deque

import pytest

from pyovn.lab.daemons.log_file import MAX_CHARACTERS, MODULES, LogFile
from pyovn.lab.files import Files
from pyovn.lab.recent import recent_transactions, recent_warnings
from tests.docs.pages import ROOT
from tests.waiting import PATIENCE_S

pytestmark = pytest.mark.ovn('hosts = 2\n[switch.web]\nsubnet = "10.0.0.0/24"\nvms = ["a", "b"]')


def test_each_daemon_logs_on_its_own_host(ovn):
    ovn.sync()
    assert ovn.must("node1", "ls /var/log/ovn").split() == ["ovn-controller.log", "ovn-northd.log", "ovsdb-server.log"]
    for vm in ovn.vms.values():
        claims = ovn.must(vm.host, "grep 'Claiming lport' /var/log/ovn/ovn-controller.log")
        assert re.fullmatch(
            rf"[\dT:.-]{{23}}Z\|\d{{5}}\|binding\|INFO\|Claiming lport {vm.name} for this chassis.\n", claims
        )
        assert f"added interface {vm.name} " in ovn.must(vm.host, "cat /var/log/openvswitch/ovs-vswitchd.log")


def test_acl_logs_on_the_host_that_applies_it(ovn):
    a, b = ovn.vms.values()
    ovn.nbctl("--log", "--name=no-ping", "acl-add", "web", "to-lport", "1000", "icmp4", "drop")
    assert not a.ping(b)
    (line,) = ovn.must(b.host, "grep acl_log /var/log/ovn/ovn-controller.log").splitlines()
    assert '|acl_log(ovn_pinctrl0)|INFO|name="no-ping", verdict=drop' in line
    assert b"acl_log" not in ovn.read_file(a.host, "/var/log/ovn/ovn-controller.log")


def test_handlers_of_the_user_get_only_the_levels_that_they_ask_for(ovn, caplog):
    caplog.set_level(logging.WARNING)
    caplog.handler.setLevel(logging.NOTSET)
    ovn.vm("c", "web").ping("10.0.0.2")
    assert not [record for record in caplog.records if record.levelno < logging.WARNING]
    logging.getLogger("main").warning("from the user's program")
    assert "from the user's program" in caplog.text
    assert "user's program" not in recent_warnings(ovn)


def test_long_log_loses_its_older_half():
    files = Files()
    log = LogFile(files, "/var/log/ovn/x.log", lambda: 0, deque())
    for number in range(MAX_CHARACTERS // 1000 + 1):
        log.write("main", logging.INFO, f"{number:1000}")
    text = files.read("/var/log/ovn/x.log")
    assert MAX_CHARACTERS // 3 < len(text) <= MAX_CHARACTERS
    assert text.startswith("1970-")
    assert text.endswith(f" {number}\n")


def test_every_logger_of_the_simulated_daemons_is_listed():
    outside = re.compile(r"/(real|host|kernel|ebpf|module|ipsec)/|/expiry\.py|/take_over\.py")
    names = set()
    for package in ("controller", "daemons", "interconnect", "northd", "openflow", "ovsdb", "vswitch", "vtep"):
        for path in (ROOT / "pyovn" / package).rglob("*.py"):
            text = "" if outside.search(str(path.relative_to(ROOT))) else path.read_text()
            names.update(map(ast.literal_eval, re.findall(r'getLogger\(("[^"]+")\)', text)))
            if package == "controller":
                names.update(re.findall(r'_logged\(\s*"(\w+)",', text))
    assert names - set(MODULES) == set()


def test_recent_transactions_leave_out_the_waits_for_hosts(ovn):
    ovn.nbctl("ls-add", "red")
    for _ in range(12):
        ovn.sync()
    assert "+ Logical_Switch red" in recent_transactions(ovn)
    assert "nb_cfg" not in recent_transactions(ovn)


@pytest.mark.long
def test_report_of_a_failed_test_has_transactions_and_warnings(tmp_path):
    (tmp_path / "test_it.py").write_text(
        "def test_fails(ovn):\n"
        "    ovn.nbctl('ls-add', 'red', '--', 'lsp-add', 'red', 'p', '--', 'set', 'Logical_Switch_Port', 'p', "
        "'addresses=nonsense')\n"
        "    ovn.wait(10)\n"
        "    assert False\n"
        "def test_passes(ovn):\n"
        "    ovn.switch('blue')\n"
    )
    env = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "pytest", "-rA", "-p", "pyovn.pytest_plugin"]
    done = subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True, timeout=2 * PATIENCE_S)
    transactions, warnings = done.stdout.split("Last northbound transactions")[1].split("Last warnings of the daemons")
    assert "+ Logical_Switch_Port p  addresses=[nonsense]" in transactions
    assert re.search(r"node1 ovn-northd: \w+\|WARN\|.*nonsense", warnings)
    assert "Logical_Switch blue" not in done.stdout
