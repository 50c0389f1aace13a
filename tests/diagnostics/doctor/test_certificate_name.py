"""`pyovn doctor` on a host whose certificate has another name than its chassis. The databases are plain rows."""

import pytest

from pyovn.diagnostics.tools.doctor.daemons import controller
from tests.diagnostics.doctor.plain_nodes import node_with

LOG = "tail -n 200 -- /host.log"
REFUSAL = (
    '1970-01-01T00:00:00.000Z|00022|ovsdb_idl|WARN|transaction error: {"details":"RBAC rules for client \\"other\\" '
    'role \\"ovn-controller\\" prohibit modification of table \\"Port_Binding\\".","error":"permission error"}'
)
WITH_ROLE = {"Connection": [{"target": "pssl:6642", "role": "ovn-controller"}]}
BEHIND = {"Chassis_Private": [{"name": "host1", "nb_cfg": 4}]}
UNREGISTERED = {"Chassis": [], "Chassis_Private": []}
WRONG_NAME = "the southbound database refuses the writes of ovn-controller, because its certificate is not for host1"


def named(name):
    return {"common name of /host.pem": name}


def problems(state, remote="ssl:192.0.2.9:6642"):
    healthy = {
        "connection-status": "connected",
        "debug/status": "running",
        "SB_Global": [{"nb_cfg": 5, "options": {}}],
        "Chassis_Private": [{"name": "host1", "nb_cfg": 5}],
    }
    node = node_with(
        healthy | state,
        settings={"system-id": "host1", "ovn-remote": remote},
        is_host=True,
        has_northbound_server=False,
    )
    node.system.command_line = lambda daemon: ["ovn-controller", "--certificate=/host.pem", "--log-file=/host.log"]
    node.system.common_name = lambda path: node.system.run("common name of", path)
    node.system.sleep = lambda seconds: None
    return [finding.sentence for finding in controller(node)]


@pytest.mark.parametrize("state", [{LOG: REFUSAL}, WITH_ROLE | BEHIND, WITH_ROLE | UNREGISTERED])
@pytest.mark.parametrize("name", ["other", "host1 id:1234", "host1.example", "Host1"])
def test_certificate_for_another_name_is_reported_if_rbac_refuses_the_writes(state, name):
    logged = {LOG: REFUSAL.replace("other", name)} if LOG in state else {}
    assert problems(state | logged | named(name)) == [WRONG_NAME]


@pytest.mark.parametrize(
    "state",
    [
        pytest.param(named("other"), id="one certificate for all hosts, without RBAC"),
        pytest.param(named("other") | WITH_ROLE, id="a relay or proxy in front of the listener with the role"),
        pytest.param(named("host1") | WITH_ROLE | {LOG: REFUSAL}, id="just corrected"),
        pytest.param(WITH_ROLE | {LOG: REFUSAL}, id="certificate in a container"),
    ],
)
def test_host_whose_writes_succeed_passes(state):
    assert problems(state) == []


@pytest.mark.parametrize(
    ("state", "remote"),
    [
        (named("other") | WITH_ROLE, "tcp:192.0.2.9:6642"),
        (named("other") | WITH_ROLE, "ssl:192.0.2.9:6653"),
        (named("other") | {"Connection": [{"target": "pssl:6642", "role": ""}]}, "ssl:192.0.2.9:6642"),
        (named("host1") | WITH_ROLE, "ssl:192.0.2.9:6642"),
    ],
)
def test_certificate_is_not_blamed_for_a_host_that_is_behind_for_another_reason(state, remote):
    assert problems(state | BEHIND, remote) == ["ovn-controller on host1.example has not applied the latest changes"]
