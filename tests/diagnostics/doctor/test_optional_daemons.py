"""`pyovn doctor` checks strongSwan and `ovn-ic` only where they should run. The databases are plain rows."""

import pytest

from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.report import examine
from pyovn.diagnostics.tools.doctor.system import CannotCheck, Crashed, NoAnswer
from tests.diagnostics.doctor.central_node import Central
from tests.diagnostics.doctor.lab_system import LabSystem
from tests.diagnostics.why.small_network import in_lab

STALE = Crashed('cannot read pidfile "x.pid" (No such process)')
HUNG = NoAnswer("no answer within 2 s")
OTHER_SOCKET = CannotCheck("No such file or directory")
UPSTREAM = CannotCheck('"tunnels/problems" is not a valid command')
STOPPED = (
    "tunnels cannot be encrypted until strongSwan accepts the configuration: swanctl --list-conns: Connection refused\n"
)


def result_of(check, system, daemon, reply):
    """The result of a check on a machine where `daemon` has a pid file and gives this reply; None if the check does not
    run.
    """
    ask = system.ask
    exists = system.exists

    def answer(asked, *words):
        if asked == daemon and isinstance(reply, Exception):
            raise reply
        return reply if asked == daemon else ask(asked, *words)

    system.ask, system.exists = answer, lambda path: path.endswith(f"/{daemon}.pid") or exists(path)
    found = next((each for each in examine(Node(system, {}, {}), probe=False) if each.check == check), None)
    return found and ([finding.sentence for finding in found.findings], found.not_checked)


@pytest.mark.parametrize(
    ("reply", "is_fault"), [(STALE, True), (HUNG, True), ("ovn-ic 26.03", False), (OTHER_SOCKET, False)]
)
def test_ovn_ic_that_has_crashed_or_hangs_is_reported_even_on_a_machine_of_its_own(reply, is_fault):
    system = Central({})
    system.exists = lambda path: False
    problem = (
        "ovn-ic does not answer; unless another node runs it, this availability zone exchanges no changes "
        "with the others"
    )
    assert result_of("ovn-ic", system, "ovn-ic", reply) == ([problem] * is_fault, "")


def test_ovn_ic_is_not_expected_without_its_pid_file():
    state = {"Chassis": [{"name": "far", "hostname": "", "encaps": [], "other_config": {"is-remote": "true"}}]}
    assert result_of("ovn-ic", Central(state), "ovn-northd", "Status: active") is None


@pytest.fixture(scope="module")
def encrypted():
    lab = in_lab()
    lab.must("node1", "ovn-nbctl --wait=hv set NB_Global . ipsec=true")
    return lab


@pytest.mark.parametrize(
    ("reply", "expected"),
    [
        (STOPPED, (["strongSwan is stopped, or refuses the configuration of the tunnels"], "")),
        ("tunnel t is blocked: /cert.pem: No such file or directory\n", (["some IPsec settings are invalid"], "")),
        (STALE, (["ovs-monitor-ipsec has crashed, so strongSwan does not follow the tunnels"], "")),
        (HUNG, ([], str(HUNG))),
        ("", ([], "")),
        (UPSTREAM, ([], "")),
        (OTHER_SOCKET, ([], "")),
    ],
)
def test_problems_of_the_ipsec_monitor_are_reported(encrypted, reply, expected):
    assert result_of("IPsec", LabSystem(encrypted), "ovs-monitor-ipsec", reply) == expected


def test_strongswan_is_not_needed_while_no_tunnel_asks_for_ipsec():
    assert result_of("IPsec", LabSystem(in_lab()), "ovs-monitor-ipsec", STOPPED) == ([], "")
