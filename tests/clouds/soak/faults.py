"""The soak's faults.

Each is a context manager that takes the cloud, causes the fault, and repairs it after the block.
"""

import os
import signal
from collections.abc import Callable
from contextlib import contextmanager
from typing import NamedTuple

from tests.clouds.soak import installations
from tests.integration.gateways import yields_ports
from tests.waiting import eventually

HELD_S = 15
"""How long a fault lasts. A killed daemon is restarted after `RESTART_S`, as systemd would."""
RESTART_S = 2
COPIES = "ovn-copy-connections"
UNNOTICED_S, RESTARTED_S, FAILOVER_S, OUT_S = 3, 10, 15, 2 * HELD_S + 10
"""Bounds of an outage. TCP doubles its pause after each loss, so its outage can be twice as long as the network's."""
YIELDED_S, PROBED_S = 4, 10
"""The same for a gateway that yields, after a lost carrier and after missed probes."""


class Fault(NamedTuple):
    """A fault, with the longest outage that open connections, and new connections or DHCP, may suffer from it."""

    name: str
    cause: Callable
    held_s: float
    open_bound_s: float = UNNOTICED_S
    new_bound_s: float = UNNOTICED_S
    prepare: Callable | None = None
    """A function that changes the cloud beforehand. It may cause an outage of `OUT_S`, after which all traffic must
    flow again.
    """

    @property
    def may_move_routers(self):
        return self.name.startswith("Gateway")


def _kill(node, daemon):
    pid = node.pid_of(daemon)
    os.kill(pid, signal.SIGKILL)
    eventually(lambda: not os.path.exists(f"/proc/{pid}"))


@contextmanager
def _stopped(node, daemon):
    os.kill(pid := node.pid_of(daemon), signal.SIGSTOP)
    yield
    os.kill(pid, signal.SIGCONT)


@contextmanager
def _killed_on_host(host, daemon):
    _kill(host, daemon)
    yield
    host.start_controller() if daemon == "ovn-controller" else host.start_switch()


@contextmanager
def _servers_killed(cluster, members, *databases):
    for member in members:
        for database in databases:
            _kill(member, f"ovn{database}_db")
    yield
    for member in members:
        cluster.start(member)


def _leader_killed(cluster, database):
    return _servers_killed(cluster, [cluster.leader(database)], database)


def _majority_killed(cluster):
    return _servers_killed(cluster, cluster.members[1:], "nb", "sb")


@contextmanager
def _northd_failed(cluster, *, is_killed):
    """The second ovn-northd becomes the active one and fails, so that the first never restarts."""
    second = cluster.members[1]
    cluster.activate_northd(second)
    if is_killed:
        _kill(second, "ovn-northd")
        yield
        cluster.start(second)
    else:
        with _stopped(second, "ovn-northd"):
            yield


@contextmanager
def _upgraded(host):
    host.start_switch("restart")
    host.start_controller("restart")
    yield


@contextmanager
def _disk_full(cloud):
    filler = cloud.small_disk / "filler"
    cloud.host.run(f"cat /dev/zero >{filler}")
    yield
    filler.unlink()


@contextmanager
def _logs_rotated(cloud):
    for host in cloud.hosts:
        host.sh("""
            for log in log/ovs-vswitchd.log log/ovn-controller.log; do mv $log ${log%.log}-$(date +%s).log; done
            ovs-appctl vlog/reopen; ovn-appctl vlog/reopen
        """)
    yield


def _cut(cloud, machine, *segments):
    return cloud.site.fabric.cut_off(machine, *segments)


def _await_return(gateway):
    """Wait until the uplink has proved stable, so that the return counts as a part of the fault."""
    eventually(lambda: not yields_ports(gateway))


@contextmanager
def _uplink_cut(cloud):
    with _cut(cloud, cloud.gateway, "public"):
        yield
    _await_return(cloud.gateway)


@contextmanager
def _wrong_vlan(cloud):
    with cloud.site.fabric.wrong_vlan(cloud.gateway, "public"):
        yield
    _await_return(cloud.gateway)


@contextmanager
def _drained(cloud):
    cloud.gateway.sh("pyovn drain")
    yield
    cloud.gateway.sh("pyovn undrain")


FAULTS = (
    Fault("Southbound leader killed", lambda cloud: _leader_killed(cloud.cluster, "sb"), HELD_S),
    Fault("Northbound leader killed", lambda cloud: _leader_killed(cloud.cluster, "nb"), HELD_S),
    Fault("Southbound leader stopped", lambda cloud: _stopped(cloud.cluster.leader("sb"), "ovnsb_db"), HELD_S),
    Fault("Southbound leader cut off", lambda cloud: _cut(cloud, cloud.cluster.leader("sb")), HELD_S),
    Fault("Two of three members killed", lambda cloud: _majority_killed(cloud.cluster), HELD_S),
    Fault("Active `ovn-northd` killed", lambda cloud: _northd_failed(cloud.cluster, is_killed=True), HELD_S),
    Fault("Active `ovn-northd` stopped", lambda cloud: _northd_failed(cloud.cluster, is_killed=False), HELD_S),
    Fault("Host cut off from the databases", lambda cloud: _cut(cloud, cloud.host, "mgmt"), HELD_S),
    Fault("Host's tunnels cut", lambda cloud: _cut(cloud, cloud.host, "tunnel"), HELD_S, OUT_S, OUT_S),
    Fault("Host's disk full", _disk_full, HELD_S),
    Fault("Host's `ovsdb-server` killed", lambda cloud: _killed_on_host(cloud.host, "ovsdb-server"), RESTART_S),
    Fault("Host's `ovsdb-server` stopped", lambda cloud: _stopped(cloud.host, "ovsdb-server"), HELD_S),
    Fault(
        "Host's `ovn-controller` killed",
        lambda cloud: _killed_on_host(cloud.host, "ovn-controller"),
        RESTART_S,
        RESTARTED_S,
        RESTARTED_S,
    ),
    Fault(
        "Host's `ovn-controller` stopped", lambda cloud: _stopped(cloud.host, "ovn-controller"), HELD_S, OUT_S, OUT_S
    ),
    Fault(
        "Host's switch killed",
        lambda cloud: _killed_on_host(cloud.host, "ovs-vswitchd"),
        RESTART_S,
        FAILOVER_S,
        FAILOVER_S,
    ),
    Fault("Host's switch stopped", lambda cloud: _stopped(cloud.host, "ovs-vswitchd"), HELD_S, OUT_S, OUT_S),
    Fault("Host's daemons restarted", lambda cloud: _upgraded(cloud.host), 0, RESTARTED_S, RESTARTED_S),
    Fault("Gateway cut off", lambda cloud: _cut(cloud, cloud.gateway), HELD_S, FAILOVER_S, FAILOVER_S),
    Fault(
        "Gateway's `ovn-controller` killed",
        lambda cloud: _killed_on_host(cloud.gateway, "ovn-controller"),
        RESTART_S,
        *2 * [RESTARTED_S],
    ),
    Fault(
        "Gateway's switch killed",
        lambda cloud: _killed_on_host(cloud.gateway, "ovs-vswitchd"),
        RESTART_S,
        FAILOVER_S,
        FAILOVER_S,
    ),
    Fault(
        "Gateway's switch stopped",
        lambda cloud: _stopped(cloud.gateway, "ovs-vswitchd"),
        HELD_S,
        FAILOVER_S,
        FAILOVER_S,
    ),
    Fault("Gateway's daemons restarted", lambda cloud: _upgraded(cloud.gateway), 0, RESTARTED_S, RESTARTED_S),
    Fault("Logs rotated", _logs_rotated, 0),
)
FAULTS_OF_OURS = (
    Fault("Gateway's uplink cut", _uplink_cut, HELD_S, YIELDED_S, YIELDED_S),
    Fault("Gateway's uplink on a wrong VLAN", _wrong_vlan, HELD_S, PROBED_S, PROBED_S),
    Fault("Gateway drained", _drained, HELD_S),
)
FAULTS_OF_UPSTREAM = (
    Fault("Gateway's uplink cut", lambda cloud: _cut(cloud, cloud.gateway, "public"), HELD_S, OUT_S, OUT_S),
)
"""Upstream's gateway keeps its routers."""


def upgrade_from(previous, role):
    """The fault that upgrades the cloud's `host` or `gateway` from the release in the directory `previous`."""

    @contextmanager
    def upgraded(cloud):
        node = getattr(cloud, role)
        node.use_programs(None)
        with _upgraded(node):
            installations.assert_runs(node, None)
            node.configure(COPIES, None)
            yield

    def install(cloud):
        node = getattr(cloud, role)
        if node is cloud.gateway:
            # Without this setting, 26.3.12 would take the routers back without their connections.
            node.configure(COPIES, "true")
        installations.replace_release(node, previous)

    name = f"{role.capitalize()} upgraded from the previous release"
    return Fault(name, upgraded, 0, RESTARTED_S, RESTARTED_S, install)


def swap_with(upstream):
    """The fault that swaps a host to the daemons in the directory `upstream`, and back.

    Both directions stop its datapath.
    """

    @contextmanager
    def swapped_back(cloud):
        installations.leave_upstream(cloud.host, cloud.site.fabric)
        yield

    def swap(cloud):
        installations.change_to_upstream(cloud.host, cloud.site.fabric, upstream)

    return Fault("Host swapped to upstream's daemons and back", swapped_back, 0, OUT_S, OUT_S, swap)
