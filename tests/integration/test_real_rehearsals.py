"""The simulated lab and real daemons in namespaces agree on the outcome of a rehearsal.

Both get the same topology and the same lines. Across each rehearsal, every path has a TCP connection and a ping.
"""

from __future__ import annotations

import shlex
import sys
from contextlib import closing
from ipaddress import ip_address
from pathlib import Path

import pytest

from pyovn.lab import Network
from pyovn.lab.guest.echo import Ping
from pyovn.lab.prompt import Prompt
from pyovn.lab.real.real_network import RealNetwork
from pyovn.lab.topology_file import build, read
from tests.integration import needs
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

TOPOLOGY = """
hosts = 3
commands = ["node1 ovn-nbctl lrp-set-gateway-chassis r-outside node3 20 -- lrp-set-gateway-chassis r-outside node1 10"]
[switch.web]
subnet = "10.0.1.0/24"
[vm]
a = {switch = "web", host = "node1"}
b = {switch = "web", host = "node2"}
[router.r]
switches = ["web"]
outside = "172.16.0.10/24"
gateway = "node3"
"""
PATHS = {("a", "b"): "10.0.1.3", ("a", "outside"): "172.16.0.1", ("b", "outside"): "172.16.0.1"}
REHEARSALS = {
    "gateway fails": (["stop node3"], ["start node3"]),
    "host is drained": (["drain node2 node1", "stop node2"], ["start node2", "migrate b node2"]),
    "host reboots": (["stop node2", "wait 5", "start node2"], []),
}
"""The lines of each rehearsal, and those that undo it."""
PORT = 7000
INTERVAL_S = 0.1
RECOVERY_S = 10
TOLERANCE_S = 8
"""How much longer the real outage may be. Real daemons need seconds to stop and start, and any of them may pause."""
ECHO = f"{sys.executable} -S {Path(__file__).with_name('lasting_echo.py')}"


class SimulatedConnection:
    def __init__(self, network, client, server, address):
        network.find(server).guest.stack.tcp.servers[PORT] = self._echo
        self._network = network
        self._guest = network.find(client).guest
        self._socket = self._guest.open_tcp(ip_address(address), PORT)

    @staticmethod
    def _echo(connection, now):
        connection.send(bytes(connection.received), now)
        connection.received.clear()

    def works(self):
        self._socket.received.clear()
        self._socket.send(b"?", self._network.now)
        self._guest.wake()
        self._network.wait(3)
        return bool(self._socket.received)


class RealConnection:
    """A client that sends a byte whenever the file `ask` appears, and then writes the outcome to the file `answer`."""

    def __init__(self, network, client, server, address, directory):
        directory.mkdir()
        self._directory = directory
        network.must(server, f"{ECHO} serve {PORT} >/dev/null 2>&1 &")
        network.must(client, f"{ECHO} connect {address} {PORT} {shlex.quote(str(directory))} >/dev/null 2>&1 &")

    def works(self):
        answer = self._directory / "answer"
        answer.unlink(missing_ok=True)
        (self._directory / "ask").touch()
        return eventually(lambda: answer.exists() and answer.read_text()) == "yes"


def run(network, lines):
    prompt = Prompt(network, None)
    for line in lines:
        outcome = prompt.run(line)
        assert outcome.status == 0, outcome
    network.wait(RECOVERY_S)


def simulate(lines):
    """For each path, whether its connection has survived, and the seconds in which pings were lost."""
    network = Network()
    build(read(TOPOLOGY), network)
    network.settle()
    connections = {path: SimulatedConnection(network, *path, address) for path, address in PATHS.items()}
    assert all(connection.works() for connection in connections.values())
    pings = {path: Ping(ip_address(address), 10_000, INTERVAL_S) for path, address in PATHS.items()}
    for (client, _), ping in pings.items():
        network.find(client).guest.begin_ping(ping)
    run(network, lines)
    # The last requests are still on their way.
    network.wait(INTERVAL_S / 2)
    outages = {path: round((len(ping.sent) - ping.received) * INTERVAL_S, 1) for path, ping in pings.items()}
    return {path: (connections[path].works(), outages[path]) for path in PATHS}


@pytest.fixture(scope="module")
def real():
    needs.need("unshare", "nsenter", "ss", "ping")
    with closing(RealNetwork(uses_own=True)) as network:
        build(read(TOPOLOGY), network)
        yield network


def has_settled(network):
    bound = network.must("node1", "ovn-sbctl --bare --columns=chassis list Port_Binding cr-r-outside")
    preferred = network.must("node1", "ovn-sbctl --bare --columns=_uuid list Chassis node3")
    sessions = network.must("node1", "ovs-vsctl --bare --columns=bfd_status find Interface bfd:enable=true")
    is_up = "forwarding=true" in sessions and "forwarding=false" not in sessions
    reaches = all(not network.sh(client, f"ping -c 1 -W 1 {to}").status for (client, _), to in PATHS.items())
    return bound == preferred and is_up and reaches


def perform(network, lines, directory):
    """Like `simulate`, on real daemons."""
    eventually(lambda: has_settled(network))
    network.wait(RECOVERY_S / 2)
    connections = {
        path: RealConnection(network, *path, address, directory / "-".join(path)) for path, address in PATHS.items()
    }
    assert all(connection.works() for connection in connections.values())
    for path, address in PATHS.items():
        folder = shlex.quote(str(directory / "-".join(path)))
        network.must(path[0], f"{ECHO} ping {address} {INTERVAL_S} {folder} >/dev/null 2>&1 &")
        eventually((directory / "-".join(path) / "pinging").exists)
    run(network, lines)
    results = {}
    for path in PATHS:
        (directory / "-".join(path) / "pinging").unlink()
    for path in PATHS:
        report = directory / "-".join(path) / "outage"
        outage = float(eventually(lambda report=report: report.exists() and report.read_text()))
        results[path] = connections[path].works(), outage
    return results


@pytest.mark.parametrize("name", REHEARSALS)
def test_lab_and_real_daemons_agree_on_connections_and_outages(real, name, tmp_path):
    lines, undoing = REHEARSALS[name]
    simulated = simulate(lines)
    try:
        measured = perform(real, lines, tmp_path)
    finally:
        run(real, undoing)
    print(name, *(f"{path}: lab {simulated[path]}, real {measured[path]}" for path in PATHS), sep="\n")
    for path in PATHS:
        assert measured[path][0] == simulated[path][0], path
        assert simulated[path][1] - 1.5 <= measured[path][1] <= simulated[path][1] + TOLERANCE_S, path
