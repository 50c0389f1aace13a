"""Tests that the first of two machines with one chassis name keeps the name, and that a chassis whose machine does not
answer is taken over.
"""

import pytest

from pyovn.catalogue.reports import decode
from pyovn.controller.host.ownership import ELECTION_S, KEY_PREFIX, VACANCY_S
from pyovn.controller.registration import chassis_status
from pyovn.ovsdb.operation import Delete, Insert, Named, Update
from pyovn.schemas import sb, vswitch
from tests.controller.host import STARTUP_MS, Host

FIRST = "192.0.2.1"
SECOND = "192.0.2.2"


def run(seconds, *hosts):
    for _ in range(int(seconds * 2)):
        for host in hosts:
            host.run(0.5)


def status(host):
    return chassis_status(host.agent, is_connected=True)


def ips(host):
    return [row.ip for row in host.sb.rows(sb.Encap).values()]


def is_bound(host):
    return [bool(row.chassis and row.up) for row in host.sb.rows(sb.PortBinding).values()] == [True]


def keys(host):
    return [
        key
        for row in host.sb.rows(sb.ChassisPrivate).values()
        for key in row.external_ids
        if key.startswith(KEY_PREFIX)
    ]


def reports(host):
    return [report.text for row in host.sb.rows(sb.ChassisPrivate).values() for report in decode(row.external_ids)]


@pytest.fixture
def first():
    host = Host()
    host.run()
    host.network(
        Insert(sb.DatapathBinding, {"tunnel_key": 1}, uuid_name="d"),
        Insert(sb.PortBinding, {"logical_port": "vm1", "tunnel_key": 1, "datapath": Named("d")}),
    )
    host.plug("tap1", "vm1", 1)
    run(1, host)
    assert is_bound(host)
    return host


def twin_of(first, ip, started_ms=1):
    twin = Host(southbound=first.southbound, ip=ip)
    twin.start(STARTUP_MS + started_ms)
    return twin


@pytest.mark.parametrize(
    ("ip", "started_ms"), [(SECOND, 1), (SECOND, -1), (FIRST, 1)], ids=["other", "other, earlier clock", "clone"]
)
def test_second_host_with_the_same_chassis_name_stops_and_reports_the_conflict(first, ip, started_ms, caplog):
    second = twin_of(first, ip, started_ms)
    run(2 * ELECTION_S, second, first)
    reason = f"another machine uses the chassis name hv1 (host.example at {FIRST})"
    assert reason in status(second) and sum(reason in line for line in caplog.messages) == 1
    assert (status(first), ips(first), is_bound(first), keys(first)) == ("ready", [FIRST], True, [])
    assert ip == FIRST or "Releasing" not in caplog.text

    written = first.agent.written, second.agent.written
    run(2 * ELECTION_S, second, first)
    assert (first.agent.written, second.agent.written) == written
    first.start(STARTUP_MS + 2)
    run(2 * ELECTION_S, second, first)
    second.agent.leave()
    run(1, second)
    assert second.agent.left and is_bound(first) and status(first) == "ready"


def test_first_host_reports_the_second_until_that_has_its_own_name(first):
    second = twin_of(first, SECOND)
    run(2 * ELECTION_S, second, first)
    assert reports(first) == [f"another machine has tried to use the chassis name hv1: host.example at {SECOND}"]
    settings = {"system-id": "hv2", "ovn-encap-type": "geneve", "ovn-encap-ip": SECOND}
    second.configure(Update(vswitch.OpenvSwitch, [], {"external_ids": settings}))
    run(2, second, first)
    assert reports(first) == []


def test_second_host_takes_over_a_chassis_name_if_the_first_does_not_answer_the_election(first):
    second = twin_of(first, SECOND)
    run(ELECTION_S - 1, second)
    assert status(second).startswith("waiting: ") and ips(second) == [FIRST] and is_bound(second)
    run(2, second)
    assert (status(second), ips(second), keys(second)) == ("ready", [SECOND], [])


def test_host_that_was_disconnected_regains_its_chassis_name_from_the_second_host(first):
    second = twin_of(first, SECOND)
    run(3 * ELECTION_S, second)
    run(2 * ELECTION_S, first, second)
    assert status(second).startswith("failed: ") and (status(first), ips(first), is_bound(first)) == (
        "ready",
        [FIRST],
        True,
    )


def test_election_key_of_a_dead_controller_is_ignored(first):
    first.network(Update(sb.ChassisPrivate, [], {"external_ids": {"ovn-candidate-1": "0-0 gone"}}))
    run(2 * ELECTION_S, first)
    assert (status(first), keys(first)) == ("ready", [])


def test_controller_without_election_support_keeps_its_chassis(first):
    second = twin_of(first, SECOND)
    run(ELECTION_S + 1, second)
    first.network(Update(sb.Encap, [], {"ip": FIRST}))
    run(1, second)
    assert status(second).startswith("failed: ") and ips(second) == [FIRST]


@pytest.mark.parametrize("remedy", ["new name", "first is removed"])
def test_second_host_registers_its_chassis_when_the_name_conflict_ends(first, remedy):
    second = twin_of(first, SECOND)
    run(2, second, first)
    assert status(second).startswith("failed: ")
    if remedy == "new name":
        settings = {"system-id": "hv2", "ovn-encap-type": "geneve", "ovn-encap-ip": SECOND}
        second.configure(Update(vswitch.OpenvSwitch, [], {"external_ids": settings}))
    else:
        first.network(Delete(sb.Chassis, []), Delete(sb.ChassisPrivate, []))
        run(1, second)
        second.run(VACANCY_S)
    run(1, second)
    assert status(second) == "ready" and SECOND in ips(second)


def test_first_machine_keeps_its_name_across_a_reboot(first):
    second = twin_of(first, SECOND)
    run(2, second, first)
    first.network(Delete(sb.Chassis, []), Delete(sb.ChassisPrivate, []))
    run(60, second)
    first.start(STARTUP_MS + 2)
    run(2 * ELECTION_S, first, second)
    second.run(VACANCY_S)
    assert status(second).startswith("failed: ") and (status(first), ips(first), is_bound(first)) == (
        "ready",
        [FIRST],
        True,
    )
