"""`ovn-nbctl problems`, and the warnings about invalid rows and settings in other commands."""

from __future__ import annotations

import json
from io import StringIO

from pyovn.cli import nbctl
from pyovn.lab import load
from tests.cli.beside import Bench, Result
from tests.diagnostics.picture.networks import ROUTED, Databases


def test_nbctl_problems_names_each_invalid_row_its_error_and_a_fix() -> None:
    bench = Bench()
    assert (
        bench.run("ovn-nbctl", *["ls-add", "sw0", "--", "lsp-add", "sw0", "p1", "--", "lsp-add", "sw0", "p2"]).status
        == 0
    )
    assert bench.run("ovn-nbctl", "problems") == Result(0, "", "")
    bench.run("ovn-nbctl", "lsp-set-addresses", "p1", "00:00:00:00:00:01 10.0.0.300")
    bench.run("ovn-nbctl", *["set", "logical_switch_port", "p2", "type=nope"])
    found = bench.run("ovn-nbctl", "problems")
    assert (found.status, found.err) == (0, "")
    first, remedy, *second = found.out.splitlines()
    assert first.startswith('Logical_Switch_Port p1: addresses "00:00:00:00:00:01 10.0.0.300" is not')
    assert remedy == "    ovn-nbctl lsp-set-addresses p1 'MAC IP'"
    assert second == [
        'Logical_Switch_Port p2: type "nope" is not known; the port is treated as a VM port',
        "    ovn-nbctl lsp-set-type p2 ''",
    ]


def test_problems_lists_the_rows_that_northd_could_not_write() -> None:
    bench = Bench()
    line = "southbound database: the new DNS is left out: constraint violation"
    bench.run("ovn-nbctl", "set", "NB_Global", ".", f'external_ids:ovn-left-out="{line}"')
    assert bench.run("ovn-nbctl", "problems") == Result(0, f"{line}\n", "")


def test_problems_prints_json_and_fails_on_errors_only_on_request() -> None:
    lab = load("switch:\n  a: {subnet: 10.0.1.0/24, vms: [a1]}")
    lab.nbctl("--wait=hv", "lsp-add", "a", "unused")
    for command in ("ovn-nbctl {} problems", "pyovn problems {}"):
        report = json.loads(lab.must("node1", command.format("--json --fail-on-error")))
        assert (report["errors"], report["hosts_examined"]) == (0, True)
        assert {(each["severity"], each["row"]) for each in report["problems"]} == {("warning", "unused")}
    lab.nbctl("--wait=hv", "set", "Logical_Switch_Port", "unused", "type=nope")
    error = {
        "severity": "error",
        "text": 'Logical_Switch_Port unused: type "nope" is not known; the port is treated as a VM port',
        "table": "Logical_Switch_Port",
        "row": "unused",
        "uuid": lab.must("node1", "ovn-nbctl get Logical_Switch_Port unused _uuid").strip(),
        "fix": "ovn-nbctl lsp-set-type unused ''",
        "guesses": [],
        "blanks": [],
        "run_on": "",
    }
    for command in ("ovn-nbctl {} problems", "pyovn problems {}"):
        report = json.loads(lab.must("node1", command.format("--json")))
        assert report == {"errors": 1, "warnings": 0, "hosts_examined": True, "problems": [error]}
        failed = lab.sh("node1", command.format("--fail-on-error"))
        assert (failed.status, failed.out) == (1, lab.must("node1", command.format("")))
        assert failed.err.endswith(": 1 error found\n")


def test_problems_that_fails_commits_nothing_and_says_that_it_has_not_examined_the_hosts() -> None:
    bench = Bench()
    bench.run("ovn-nbctl", "set", "NB_Global", ".", "external_ids:ovn-left-out=refused")
    failed = bench.run("ovn-nbctl", "ls-add", "sw0", "--", "--json", "--fail-on-error", "problems")
    report = json.loads(failed.out)
    assert (failed.status, report["hosts_examined"]) == (1, False)
    unknown = {"table": None, "row": None, "uuid": None, "fix": None, "guesses": [], "blanks": [], "run_on": ""}
    assert report["problems"] == [{"severity": "error", "text": "refused", **unknown}]
    assert bench.run("ovn-nbctl", "ls-list").out == ""
    assert bench.run("ovn-nbctl", "--json", "show").err.startswith(
        "ovn-nbctl: --json goes with --preview or the command problems"
    )


def test_nbctl_set_warns_of_misspelled_keys_and_invalid_values() -> None:
    bench = Bench()
    bench.run("ovn-nbctl", "ls-add", "sw0")
    done = bench.run(
        "ovn-nbctl", "set", "logical_switch", "sw0", "other_config:mcast_snop=true", "other_config:mcast_querier=yes"
    )
    assert done.status == 0
    invalid, misspelled = sorted(line.rpartition("|")[2] for line in done.err.splitlines())
    assert (
        invalid == 'Logical_Switch: other_config:mcast_querier "yes" is neither true nor false, and counts as not set'
    )
    assert misspelled == "Logical_Switch: other_config:mcast_snop has no effect; did you mean mcast_snoop?"
    # No warning for settings that were already there, or for keys that belong to a cloud management system.
    assert (
        bench.run(
            "ovn-nbctl", "set", "logical_switch", "sw0", "other_config:k8s.ovn.org=x", "other_config:mcast_snoop=true"
        ).err
        == ""
    )


class Terminal(StringIO):
    """A stream that claims to be a terminal."""

    def isatty(self) -> bool:
        return True


def test_show_mentions_problems_only_on_a_terminal() -> None:
    bench = Bench()
    bench.run("ovn-nbctl", "ls-add", "sw0")
    plain = bench.run("ovn-nbctl", "show")
    bench.run(
        "ovn-nbctl",
        "set",
        "NB_Global",
        ".",
        "external_ids:ovn-problem-count=2",
        "external_ids:ovn-problems='hv1: no bridge'",
    )
    assert bench.run("ovn-nbctl", "show") == plain
    out = StringIO()
    err = Terminal()
    assert nbctl.run(["show"], {}, out=out, err=err, connect=bench.connect) == 0
    assert (out.getvalue(), err.getvalue()) == (plain.out, "3 problems: `ovn-nbctl problems` lists them\n")


def test_healthy_network_is_reported_only_on_a_terminal() -> None:
    bench = Databases(ROUTED).bench
    plain = bench.run("ovn-nbctl", "problems")
    assert (plain.out, plain.err) == ("", "")
    out = StringIO()
    err = Terminal()
    assert nbctl.run(["problems"], {}, out=out, err=err, connect=bench.connect) == 0
    assert (out.getvalue(), err.getvalue()) == ("", "No problems found.\n")


def test_problems_reports_an_unbound_port_only_with_the_matching_southbound_database() -> None:
    made = Databases(ROUTED)
    made.run("ovn-nbctl lsp-add web vm4")
    found = made.bench.run("ovn-nbctl", "problems")
    fact = (
        "Logical_Switch_Port vm4: the port is not bound to a host: none has claimed it; "
        "its interface needs external_ids:iface-id=vm4"
    )
    fix = (
        "ovs-vsctl set Interface DEVICE external_ids:iface-id=vm4  # on its host; "
        "if that is already set, run pyovn doctor there"
    )
    assert found.out.splitlines() == [fact, f"    {fix}"]
    # A southbound database with another mac_prefix belongs to another network, so it is ignored.
    made.bench.run("ovn-sbctl", "set", "SB_Global", ".", "options:mac_prefix=0a:bc:de")
    assert made.bench.run("ovn-nbctl", "problems").out == ""


def test_suggested_fixes_clear_host_problems_and_key_conflicts():
    net = load(
        'hosts = 1\nswitch.a = {subnet = "10.0.1.0/24", vms = ["vm1", "vm2"]}\nswitch.b = {subnet = "10.0.2.0/24"}'
    )
    for line in (
        "ovs-vsctl set Open_vSwitch . external_ids:ovn-bridge-mappings=physnet:br-x",
        "ovn-nbctl set Logical_Switch_Port vm1 options:iface-id-ver=7 external_ids:owner=cms",
        *(f"ovn-nbctl set Logical_Switch {name} other_config:requested-tnl-key=9" for name in "ab"),
        *(f"ovn-nbctl set Logical_Switch_Port {name} options:requested-tnl-key=9" for name in ("vm1", "vm2")),
        "ovn-nbctl pg-add neutron_pg_drop -- acl-add neutron_pg_drop to-lport 1 ip drop",
        "ovn-nbctl --wait=hv sync",
    ):
        net.must("node1", line)
    lines = net.must("node1", "ovn-nbctl problems").splitlines()
    assert sorted(line.split()[0] for line in lines[::2]) == [
        "Chassis",
        "Chassis",
        "Logical_Switch",
        "Logical_Switch_Port",
    ]
    for remedy in lines[1::2]:
        net.must("node1", remedy.replace("KEY", "10"))
    net.must("node1", "ovn-nbctl --wait=hv sync")
    assert net.must("node1", "ovn-nbctl problems") == ""


def test_problems_lists_the_invalid_addresses_that_hosts_have_written() -> None:
    lab = load("switch:\n  a: {subnet: 10.0.1.0/24, vms: [a1]}")
    lab.must(
        "node1",
        """ovn-sbctl create IGMP_Group 'address="ff0e::1%x\\nls"' """
        "datapath=$(ovn-sbctl get Port_Binding a1 datapath) chassis=$(ovn-sbctl get Chassis node1 _uuid)",
    )
    (line,) = lab.must("node1", "pyovn problems").splitlines()
    assert line.endswith(r'address "ff0e::1%x\nls" is not an IP address; it is ignored')
