"""Tests the management commands of ovn-controller."""

from __future__ import annotations

import pytest

from pyovn.controller.commands import register
from pyovn.core.management import CommandError, Commands
from pyovn.openflow.message import FlowMod
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Update, by_uuid
from pyovn.schemas import sb, vswitch
from tests.controller.host import Host
from tests.controller.small_network import running


def asked(host: Host, stopped: list[bool]) -> Commands:
    """The management commands of a host's ovn-controller. Stopping it appends True to `stopped`."""
    commands = Commands()
    register(commands, host.agent, lambda: True, lambda: stopped.append(True))
    return commands


@pytest.mark.parametrize(
    ("command", "answer"),
    [
        ("connection-status", "connected\n"),
        ("debug/status", "running\n"),
        ("ct-zone-list", "ls_dnat 1\nls_snat 2\np1 3\n"),
        ("group-table-list", ""),
        ("debug/dump-local-datapaths", "Local datapaths:\nDatapath: ls, type: switch\n"),
        ("debug/dump-related-ports", "p1\n"),
        ("debug/dump-peer-ports", ""),
        ("debug/dump-local-template-vars", "Local template vars:\n"),
        ("debug/dump-mac-bindings", "Local MAC bindings:\n"),
    ],
)
def test_controller_management_commands_print_the_expected_output(command: str, answer: str) -> None:
    assert asked(running(), []).call(command, []) == answer


def test_conjunction_ids_are_listed_by_flow() -> None:
    host = running()
    datapath = next(iter(host.sb.rows(sb.DatapathBinding)))
    flow = {"logical_datapath": datapath, "pipeline": "ingress", "table_id": 3, "priority": 7, "actions": "next;"}
    done = host.network(
        Insert(sb.LogicalFlow, {**flow, "match": "ip4.src == {10.0.0.1, 10.0.0.2} && ip4.dst == {10.0.1.1, 10.0.1.2}"})
    )
    host.run()
    answer = asked(host, []).call("debug/dump-lflow-conj-ids", [])
    assert f"lflow: {done.results[0].uuid}, dp: {datapath}, start: " in str(answer)
    assert str(answer).endswith("Total 1 IDs used.\n")


def test_local_bindings_are_listed() -> None:
    answer = asked(running(), []).call("debug/dump-local-bindings", [])
    assert isinstance(answer, str)
    assert "name: [p1], OVS interface name : [tap1]" in answer


@pytest.mark.parametrize(("kind", "bound"), [("", 0), ("localport", 1)])
def test_interface_with_wrong_iface_id_ver_binds_only_a_localport(kind: str, bound: int) -> None:
    host = running()
    (row,) = host.sb.rows(sb.PortBinding).values()
    host.network(Update(sb.PortBinding, by_uuid(row.uuid), {"options": {"iface-id-ver": "2"}, "type": kind}))
    host.run()
    answer = asked(host, []).call("debug/dump-local-bindings", [])
    assert isinstance(answer, str)
    assert f"name: [p1], OVS interface name : [tap1], num binding lports : [{bound}]" in answer


def test_paused_controller_does_nothing_until_resumed() -> None:
    host = running()
    commands = asked(host, [])
    commands.call("debug/pause", [])
    host.plug("tap2", "p2", 6)
    before = host.agent.activity_count
    host.run()
    assert (host.agent.activity_count, commands.call("debug/status", [])) == (before, "paused\n")
    commands.call("debug/resume", [])
    host.run()
    assert commands.call("debug/status", []) == "running\n"


def test_recompute_resends_all_openflow_flows_and_keeps_learned_flows() -> None:
    host = running()
    before = dict(host.switch.rules)
    learned = {(69, 1, "learned"): FlowMod()}
    host.switch.rules = dict(learned)
    asked(host, []).call("recompute", [])
    host.run()
    assert host.switch.rules == before | learned


def test_nb_cfg_report_can_be_delayed() -> None:
    host = running()
    commands = asked(host, [])
    assert commands.call("debug/delay-nb-cfg-report", ["10"]) == "delay nb_cfg report for 10 seconds.\n"
    host.network(Update(sb.SBGlobal, [], {"nb_cfg": 3}))
    host.run(9)
    (private,) = host.sb.rows(sb.ChassisPrivate).values()
    assert private.nb_cfg == 0
    host.run(2)
    (private,) = host.sb.rows(sb.ChassisPrivate).values()
    assert private.nb_cfg == 3
    assert commands.call("debug/delay-nb-cfg-report", ["0"]) == "no delay for nb_cfg report.\n"
    with pytest.raises(CommandError, match="unsigned integer required"):
        commands.call("debug/delay-nb-cfg-report", ["soon"])


def test_exit_keeps_the_chassis_if_ovn_cleanup_on_exit_is_false(caplog: pytest.LogCaptureFixture) -> None:
    host = running()
    stopped = []
    switch = next(iter(host.ovs.rows(vswitch.OpenvSwitch)))
    setting = {"ovn-cleanup-on-exit": "false"}
    host.configure(Mutate(vswitch.OpenvSwitch, by_uuid(switch), [Mutation("external_ids", "insert", setting)]))
    host.run()
    caplog.set_level("INFO")
    asked(host, stopped).call("exit", [])
    host.run()
    assert (stopped, bool(host.sb.rows(sb.Chassis))) == ([True], True)
    assert "Exiting ovn-controller, resource cleanup: False (--restart)" in caplog.text


def test_exit_removes_the_chassis_unless_restart_is_given() -> None:
    host = running()
    stopped = [False]
    stopped.clear()
    asked(host, stopped).call("exit", ["--restart"])
    assert (stopped, bool(host.sb.rows(sb.Chassis))) == ([True], True)
    asked(host, stopped).call("exit", [])
    host.run()
    assert host.agent.left


def test_management_command_with_too_many_arguments_is_refused() -> None:
    with pytest.raises(CommandError):
        asked(running(), []).call("connection-status", ["now"])
