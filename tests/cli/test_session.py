"""Complete runs of a ctl program: chained commands are one transaction, races are retried, and invalid commands change
nothing.
"""

from __future__ import annotations

import re
import shlex
from typing import Any

import pytest

from pyovn.cli.client import Unreachable
from tests.cli.beside import Bench
from tests.work import lines_run

WRONG = [
    "ls-add a -- ls-add a",
    "ls-add a -- ls-del nope",
    "ls-add a -- set logical_switch a nope=1",
    "ls-add a -- lsp-add a p -- lsp-set-addresses p nonsense",
    "ls-add a -- create acl priority=99999",
    "ls-add a -- list nope",
    "ls-add a -- add logical_switch a ports @nobody",
    "ls-add a -- lr-add r -- lr-nat-add r snat 1.2.3 10.0.0.0/8",
    "ls-add a -- acl-add a from-lport 70000 ip drop",
    "ls-add a -- nope",
]


@pytest.mark.parametrize("line", WRONG)
def test_invalid_command_prints_one_error_line_and_changes_nothing(line: str) -> None:
    bench = Bench()
    result = bench.run("ovn-nbctl", *line.split())
    errors = [text for text in result.err.splitlines() if "|WARN|" not in text]
    assert (result.status, result.out, len(errors)) == (1, "", 1)
    assert errors[0].startswith("ovn-nbctl: ")
    assert bench.run("ovn-nbctl", "ls-list").out == ""


def test_chained_command_sees_the_changes_of_earlier_commands_in_its_transaction() -> None:
    bench = Bench()
    made = "ls-add a -- lsp-add a p -- lsp-set-type p router -- lsp-get-type p"
    line = f"{made} -- lsp-del p -- lsp-list a -- set logical_switch a name=b -- show b"
    result = bench.run("ovn-nbctl", *line.split())
    assert (result.status, result.err) == (0, "")
    assert result.out.splitlines()[0] == "router"
    assert "(b)" in result.out.splitlines()[1]


def test_create_prints_the_uuid_that_the_server_gave() -> None:
    bench = Bench()
    made = bench.run("ovn-nbctl", "create", "address_set", "name=x").out.strip()
    assert bench.run("ovn-nbctl", "get", "address_set", "x", "_uuid").out.strip() == made


def test_ctl_command_is_retried_after_a_conflicting_commit_by_another_client() -> None:
    bench = Bench()
    bench.run("ovn-nbctl", "ls-add", "a")
    call = bench.client.call
    raced: list[str] = []

    def late(method: str, params: list[Any], /) -> Any:
        """Let another client add the same switch between this command's read and its commit."""
        if not raced and any(op.get("op") == "insert" for op in params[1:] if isinstance(op, dict)):
            raced.append("b")
            call("transact", ["OVN_Northbound", {"op": "insert", "table": "Logical_Switch", "row": {"name": "b"}}])
        return call(method, params)

    bench.client.call = late  # type: ignore[method-assign]
    result = bench.run("ovn-nbctl", "ls-add", "b")
    assert (raced, result.status, result.err) == (["b"], 1, "ovn-nbctl: b: a switch with this name already exists\n")


def test_dry_run_changes_nothing() -> None:
    bench = Bench()
    assert bench.run("ovn-nbctl", "--dry-run", "ls-add", "a").status == 0
    assert bench.run("ovn-nbctl", "ls-list").out == ""


def test_wait_option_increments_nb_cfg_only_if_the_command_changes_the_database() -> None:
    bench = Bench()
    bench.run("ovn-nbctl", "init")
    bench.run("ovn-nbctl", "set", "nb_global", ".", "sb_cfg=1")
    assert bench.run("ovn-nbctl", "--wait=sb", "ls-add", "a").status == 0
    assert bench.run("ovn-nbctl", "get", "nb_global", ".", "nb_cfg").out == "1\n"
    assert bench.run("ovn-nbctl", "--wait=sb", "ls-list").status == 0
    assert bench.run("ovn-nbctl", "get", "nb_global", ".", "nb_cfg").out == "1\n"


def test_print_wait_time_reports_the_delays() -> None:
    bench = Bench()
    bench.run("ovn-nbctl", "set", "nb_global", ".", "sb_cfg=1", "hv_cfg=1")
    result = bench.run("ovn-nbctl", "--wait=hv", "--print-wait-time", "ls-add", "a")
    assert re.sub(r"-\d+ms", "ms", result.out).splitlines() == [
        "Time spent on processing nb_cfg 1:",
        "\tovn-northd delay before processing:\tms",
        "\tovn-northd completion:\t\t\tms",
        "\tovn-controller(s) completion:\t\tms",
    ]


def test_command_on_one_row_does_not_fetch_the_table() -> None:
    bench = Bench()
    bench.run("ovn-nbctl", "ls-add", "a")
    bench.client.calls.clear()
    bench.run("ovn-nbctl", "lsp-add", "a", "p")
    assert bench.client.calls == ["get_schema", "transact", "transact", "transact", "transact"]


def test_missing_server_gets_one_error_line() -> None:
    bench = Bench()

    def connect(target: object) -> Any:
        raise Unreachable("unix:/nope", "No such file or directory")

    bench.connect = connect  # type: ignore[method-assign]
    result = bench.run("ovn-nbctl", "show")
    assert result == (1, "", "ovn-nbctl: unix:/nope: database connection failed (No such file or directory)\n")


def test_vsctl_add_port_reports_an_interface_that_ovs_vswitchd_cannot_open() -> None:
    bench = Bench()
    bench.run("ovs-vsctl", "--no-wait", "add-br", "br0", "--", "set", "open", ".", "cur_cfg=5")
    call = bench.client.call

    def failing(method: str, params: list[Any], /) -> Any:
        answer = call(method, params)
        for result in answer if isinstance(answer, list) else []:
            for row in result.get("rows", []):
                row |= {"ofport": -1, "error": "no device"} if "ofport" in row else {}
        return answer

    bench.client.call = failing  # type: ignore[method-assign]
    result = bench.run("ovs-vsctl", "add-port", "br0", "eth9")
    assert result.status == 65
    assert (
        result.err.splitlines()[0]
        == "ovs-vsctl: Error detected while setting up 'eth9': no device.  See ovs-vswitchd log for details."
    )


def test_static_route_can_coexist_with_a_learned_one() -> None:
    learned = (
        "--id=@r create logical_router_static_route ip_prefix=10.5.0.0/16 nexthop=169.254.0.1 "
        "external_ids:ic-learned-route=x"
    )
    for option in ((), ("--may-exist",)):
        bench = Bench()
        bench.run("ovn-nbctl", *f"lr-add r -- {learned} -- add logical_router r static_routes @r".split())
        assert bench.run("ovn-nbctl", *option, "lr-route-add", "r", "10.5.0.0/16", "10.2.0.9").status == 0
        routes = [line.split()[1:4] for line in bench.run("ovn-nbctl", "lr-route-list", "r").out.splitlines()[2:]]
        assert routes == [["10.2.0.9", "dst-ip", "ecmp"], ["169.254.0.1", "dst-ip", "(learned)"]]
        assert "duplicate prefix" in bench.run("ovn-nbctl", "lr-route-add", "r", "10.5.0.0/16", "10.2.0.8").err


def test_lsp_set_options_keeps_the_first_value_of_a_repeated_key() -> None:
    line = "ls-add a -- lsp-add a p -- lsp-set-options p k=1 j=3 k=2 -- lsp-get-options p"
    assert Bench().run("ovn-nbctl", *line.split()).out == "j=3\nk=1\n"


def test_a_column_is_never_narrower_than_its_heading() -> None:
    line = "-f table --max-column-width=2 ls-add abcdefg -- --columns=name list logical_switch"
    assert Bench().run("ovn-nbctl", *line.split()).out == "name\n----\nabcd\n"


IN_BULK = {
    "NAT": ("lr-nat-add r dnat_and_snat 172.16.{0} 10.0.{0}", "lr-nat-del r dnat_and_snat 172.16.{0}"),
    "SNAT": ("lr-nat-add r snat 172.16.0.1 10.0.{0}", "lr-nat-del r snat 10.0.{0}"),
    "route": ("lr-route-add r 10.{0}.0/24 10.0.0.1", "lr-route-del r 10.{0}.0/24"),
    "NAT match": (
        "--match=ip4.dst==10.0.{0} lr-nat-add r snat 172.16.0.1 10.0.0.0/24",
        "--match=ip4.dst==10.0.{0} lr-nat-del r snat 10.0.0.0/24",
    ),
    "route table": ("--route-table=t{0} lr-route-add r ::/0 fd00::1", "--route-table=t{0} lr-route-del r ::/0"),
    "ECMP route": ("--ecmp lr-route-add r 0.0.0.0/0 10.0.{0}", "lr-route-del r 0.0.0.0/0 10.0.{0}"),
    "policy": ("lr-policy-add r 100 ip4.src==10.0.{0} drop", "lr-policy-del r 100 ip4.src==10.0.{0}"),
    "ACL": ("acl-add s to-lport 100 ip4.src==10.0.{0} drop", "acl-del s to-lport 100 ip4.src==10.0.{0}"),
    "QoS": ("qos-add s to-lport 100 ip4.src==10.0.{0} dscp=1", "qos-del s to-lport 100 ip4.src==10.0.{0}"),
    "port": ("lsp-add s p{0} -- lsp-set-addresses p{0} '0:0:0:0:0:1 10.0.{0}'", "lsp-del p{0}"),
}


def words_of(*commands: str) -> list[str]:
    return shlex.split(" -- ".join(commands))


@pytest.mark.parametrize("kind", IN_BULK)
def test_cost_of_many_commands_in_one_call_is_proportional_to_their_number(kind: str) -> None:
    def cost(count: int) -> int:
        bench = Bench()
        bench.run("ovn-nbctl", *words_of("lr-add r", "ls-add s"))
        calls = [words_of(*(command.format(f"{count}.{n}") for n in range(count))) for command in IN_BULK[kind]]
        results = []
        lines = lines_run(lambda: results.extend(bench.run("ovn-nbctl", *words) for words in calls))
        assert results == [(0, "", "")] * 2
        return lines

    cost(1)
    few, some, many = map(cost, (10, 40, 70))
    assert many - some <= 1.1 * (some - few)


ROUTE = "lr-route-add r 10.0.0.0/24 10.0.0.1"


def test_route_that_becomes_a_discard_route_loses_its_port() -> None:
    bench = Bench()
    bench.run("ovn-nbctl", *words_of("lr-add r", "lrp-add r p 00:00:00:00:00:01 10.0.0.9/24", f"{ROUTE} p"))
    result = bench.run("ovn-nbctl", *words_of("--may-exist lr-route-add r 10.0.0.0/24 discard", "lr-route-list r"))
    assert result.out.split()[-3:] == ["10.0.0.0/24", "discard", "dst-ip"]


def test_empty_match_deletes_only_the_nat_rule_without_a_match() -> None:
    bench = Bench()
    addition = "lr-nat-add r snat 172.16.0.1 10.0.0.0/24"
    bench.run("ovn-nbctl", *words_of("lr-add r", addition, f"--match=tcp {addition}"))
    bench.run("ovn-nbctl", *words_of("--match= lr-nat-del r snat 10.0.0.0/24"))
    assert bench.run("ovn-nbctl", "--bare", "--columns=match", "list", "NAT").out == "tcp\n"


def test_match_without_a_type_deletes_no_nat_rule() -> None:
    bench = Bench()
    bench.run("ovn-nbctl", *words_of("lr-add r", "lr-nat-add r snat 172.16.0.1 10.0.0.0/24"))
    assert bench.run("ovn-nbctl", "--match=tcp", "lr-nat-del", "r") == (1, "", "ovn-nbctl: --match needs a TYPE\n")


@pytest.mark.parametrize(
    ("between", "is_duplicate"),
    [
        ("lr-route-add r 10.0.1.0/24 10.0.0.1", True),
        ("lr-route-del r 10.0.0.0/24", False),
        ("clear Logical_Router r static_routes", False),
        ("remove Logical_Router r static_routes {uuid}", False),
        ("set Logical_Router_Static_Route {uuid} ip_prefix=10.0.9.0/24", False),
        ("remove Logical_Router r static_routes {uuid} -- add Logical_Router r static_routes {uuid}", True),
    ],
)
def test_search_for_duplicates_sees_the_changes_of_earlier_commands(between: str, is_duplicate: bool) -> None:
    bench = Bench()
    bench.run("ovn-nbctl", *words_of("lr-add r", ROUTE))
    uuid = bench.run("ovn-nbctl", "get", "Logical_Router", "r", "static_routes").out.strip("[]\n")
    result = bench.run("ovn-nbctl", *words_of(f"--may-exist {ROUTE}", between.format(uuid=uuid), ROUTE))
    assert (result.status, "duplicate prefix" in result.err) == (is_duplicate, is_duplicate)
