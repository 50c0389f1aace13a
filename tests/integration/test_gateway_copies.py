"""Real connections survive each kind of move, because the gateways copy them (`ovn-copy-connections`).

The tests run on the host's datapath. `make test-uplinks` runs them on the kernel module, in QEMU if necessary.
"""

import contextlib
import os
import re
import select
import socket
import struct
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.clouds.machines import Machine
from tests.clouds.site import UPLINK, UPLINK6
from tests.integration.gateways import DRAIN, FAILOVER, PYOVN, Router, findings_of, replace_controller, running_gateways
from tests.integration.needs import need
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

COPY = "ovn-copy-connections"
ROUTER = Router(0)
PORT = 7000
CHUNK = 1 << 15
HOUR_S = 3600


class Addresses(NamedTuple):
    family: socket.AddressFamily
    vms: tuple[str, str]
    outside: str
    snat: str
    vip: str
    forward: str

    def with_port(self, address):
        return f"[{address}]:{PORT}" if self.family == socket.AF_INET6 else f"{address}:{PORT}"


FAMILIES = (
    Addresses(socket.AF_INET, ("10.0.0.11", "10.0.0.12"), UPLINK, "172.24.64.1", "172.24.9.1", "172.24.9.2"),
    Addresses(
        socket.AF_INET6, ("fd00::11", "fd00::12"), UPLINK6, "2001:db8:4::1:0", "2001:db8:4::9:1", "2001:db8:4::9:2"
    ),
)


class Connection(NamedTuple):
    kind: str
    client: socket.socket
    server: socket.socket


def configure(net):
    """Give the router two VMs behind SNAT, a VIP and a port forward, for both families and protocols."""
    net.add_routers(1)
    commands = [
        "lr-nat-del r0",
        """add Logical_Router_Port r0-inside networks '"fd00::1/64"'""",
        "lr-nat-add r0 snat 172.24.64.1 10.0.0.0/24",
        "lr-nat-add r0 snat 2001:db8:4::1:0 fd00::/64",
    ]
    for protocol in ("tcp", "udp"):
        for addresses in FAMILIES:
            backends = [addresses.with_port(vm) for vm in addresses.vms]
            for vip, chosen in ((addresses.vip, backends), (addresses.forward, backends[:1])):
                commands.append(
                    f"--may-exist lb-add {protocol} {addresses.with_port(vip)} {','.join(chosen)} {protocol}"
                )
        commands.append(f"lr-lb-add r0 {protocol}")
    for command in commands:
        net.central.nbctl(command)
    return [boot(net, number) for number in (1, 2)]


def boot(net, number):
    name = f"guest{number}"
    mac = f"02:00:00:00:09:0{number}"
    ipv4, ipv6 = (addresses.vms[number - 1] for addresses in FAMILIES)
    net.central.nbctl(f"lsp-add r0 {name} -- lsp-set-addresses {name} '{mac} {ipv4} {ipv6}'")
    vm = net.site.add(Machine(net.site.directory, name))
    net.compute.sh(f"ip link add {name} up type veth peer name eth0 mtu 1400 address {mac} netns {vm.namespace}")
    vm.sh(f"""
        ip link set eth0 up
        ip address add {ipv4}/24 dev eth0; ip route add default via 10.0.0.1
        ip address add {ipv6}/64 dev eth0 nodad; ip -6 route add default via fd00::1
    """)
    net.compute.vsctl(f"add-port br-int {name} -- set Interface {name} external_ids:iface-id={name}")
    return vm


class Traffic:
    """Opens connections of all kinds, and owns both their ends."""

    def __init__(self, outside, vms, stack):
        self._outside = outside
        self._vms = vms
        self._stack = stack
        self._source_port = 30000
        self._listeners = {}
        for machine in (outside, *vms):
            for addresses in FAMILIES:
                listener = self._socket(machine, addresses.family, socket.SOCK_STREAM, PORT)
                listener.listen()
                self._listeners[machine, addresses.family, socket.SOCK_STREAM] = listener
                datagrams = self._socket(machine, addresses.family, socket.SOCK_DGRAM, PORT)
                self._listeners[machine, addresses.family, socket.SOCK_DGRAM] = datagrams

    def _socket(self, machine, family, kind, port):
        made = self._stack.enter_context(machine.socket(family, kind))
        made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if family == socket.AF_INET6:
            made.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        made.settimeout(PATIENCE_S)
        made.bind(("", port))
        return made

    def open(self):
        """Both VMs use the same source port, so SNAT must change one."""
        opened = []
        for addresses in FAMILIES:
            for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
                self._source_port += 3
                ways = {
                    "SNAT": (self._vms[0], self._source_port, addresses.outside),
                    "SNAT with a changed port": (self._vms[1], self._source_port, addresses.outside),
                    "VIP": (self._outside, self._source_port + 1, addresses.vip),
                    "port forward": (self._outside, self._source_port + 2, addresses.forward),
                }
                for way, (machine, port, address) in ways.items():
                    client = self._socket(machine, addresses.family, kind, port)
                    client.connect((address, PORT))
                    opened.append(
                        Connection(f"{way}, {addresses.family.name}, {kind.name}", client, self._accept(client))
                    )
        return opened

    def _accept(self, client):
        listeners = {
            listener: machine
            for (machine, family, kind), listener in self._listeners.items()
            if (family, kind) == (client.family, client.type)
        }

        def ready():
            if client.type == socket.SOCK_DGRAM:
                client.send(b"hello")
            return select.select(list(listeners), [], [], 1)[0]

        listener, *_ = eventually(ready)
        if client.type == socket.SOCK_STREAM:
            return self._stack.enter_context(listener.accept()[0])
        # A repeated greeting of an earlier client goes to that client's connected socket.
        _, peer = listener.recvfrom(100)
        server = self._socket(listeners[listener], client.family, client.type, PORT)
        server.connect(peer)
        discard(listener)
        return server


def discard(sock):
    while select.select([sock], [], [], 0)[0] and sock.recv(1000):
        pass


def unheard(connections):
    """The kinds of the connections on which the server's words have not arrived. The clients say nothing."""
    for each in connections:
        each.server.send(b".")
    clients = [each.client for each in connections]
    ready = select.select(clients, [], [], 0.5)[0]
    return [each.kind for each in connections if each.client not in ready]


def assert_alive(connections):
    for each in connections:
        discard(each.client)
    with contextlib.suppress(AssertionError):
        eventually(lambda: not unheard(connections))
    assert unheard(connections) == []
    assert all(each.client.recv(1000).startswith(b".") for each in connections)


def await_copies(gateway, connections):
    """Keep the UDP streams going until the gateway has a copy of each connection."""
    streams = [each for each in connections if each.client.type == socket.SOCK_DGRAM]

    def has_all():
        unheard(streams)
        copying = gateway.gateway_status()["copying"]
        return copying and copying["copies"] >= len(connections) and not copying["zones_to_receive"]

    eventually(has_all)


def with_our_controllers(net):
    for gateway in net.gateways:
        if gateway.upstream:
            replace_controller(gateway)
    return net


@pytest.fixture(scope="module", params=["our switch", pytest.param("upstream's switch", marks=pytest.mark.reference)])
def cloud(request):
    need()
    upstream = None
    if request.param == "upstream's switch":
        upstream = Path(os.environ["PYOVN_REFERENCE"])
        if not Path("/sys/module/openvswitch").exists():
            pytest.skip("needs the kernel module")
    with running_gateways(upstream, on_module=True) as net, contextlib.ExitStack() as stack:
        with_our_controllers(net)
        net.tolerate_pauses()
        net.configure(FAILOVER, "true")
        vms = configure(net)
        net.await_sessions()
        net.await_claims_by(net.first)
        traffic = Traffic(net.outside, vms, stack)
        yield net, traffic.open(), traffic
        assert [line for host in net.hosts for line in host.complaints() if "Traceback" in line] == []


@pytest.fixture
def ready(cloud):
    net, connections, _ = cloud
    net.await_claims_by(net.first)
    await_copies(net.standby, connections)
    return net, connections


@pytest.fixture
def traffic(cloud):
    return cloud[-1]


@pytest.mark.essential
def test_connections_survive_a_drain_and_its_end(ready):
    net, connections = ready
    net.first.sh(f"{PYOVN} drain")
    assert_alive(connections)
    net.first.sh(f"{PYOVN} undrain")
    net.await_claims_by(net.first)
    assert_alive(connections)


def test_young_connections_survive_a_drain(ready, traffic):
    net, _ = ready
    young = traffic.open()
    # A UDP connection is established by its first reply.
    assert_alive(young)
    net.first.sh(f"ovs-vsctl --no-wait set Open_vSwitch . external_ids:{DRAIN}=true")
    net.await_claims_by(net.standby)
    assert_alive(young)
    net.first.sh(f"{PYOVN} undrain")


def download(connections, size):
    for each in connections:
        discard(each.client)
        for _ in range(size // CHUNK):
            each.server.sendall(bytes(CHUNK))
            left = CHUNK
            while left > 0:
                left -= len(each.client.recv(left))


def shortest_timeout_s(gateway, connections):
    # A zone that sees only one direction has further entries, which are never assured.
    entries = [line for line in gateway.sh("ovs-appctl dpctl/dump-conntrack -m -s").splitlines() if "ASSURED" in line]
    ports = {f"sport={each.client.getsockname()[1]}," for each in connections}
    own = [line for line in entries if line.startswith("tcp") and any(port in line for port in ports)]
    assert len(own) >= len(connections)
    return min(int(re.search(r"timeout=(\d+)", line)[1]) for line in own)


def await_same_timeouts(gateway, moved, unmoved):
    eventually(lambda: shortest_timeout_s(gateway, unmoved) > HOUR_S)
    eventually(lambda: abs(shortest_timeout_s(gateway, moved) - shortest_timeout_s(gateway, unmoved)) < HOUR_S)


def test_timeouts_and_resets_survive_a_move_and_the_way_back(ready, traffic):
    """Each gateway in turn misses more data than the windows allow."""
    net, _ = ready
    moved = [each for each in traffic.open() if each.client.type == socket.SOCK_STREAM]
    for command, gateway in (("drain", net.standby), ("undrain", net.first)):
        net.first.sh(f"{PYOVN} {command}")
        unmoved = [each for each in traffic.open() if each.client.type == socket.SOCK_STREAM]
        download(moved + unmoved, 8 * CHUNK)
        await_same_timeouts(gateway, moved, unmoved)

    for each in moved:
        each.server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        each.server.close()
        with pytest.raises(ConnectionResetError):
            each.client.recv(1)


def test_connections_survive_a_dead_uplink_and_its_repair(ready):
    net, connections = ready
    with net.fabric.cut_off(net.first, "public"):
        net.await_claims_by(net.standby)
        assert_alive(connections)
    net.await_claims_by(net.first)
    assert_alive(connections)


def test_connections_survive_a_power_loss_and_the_return(ready):
    net, connections = ready
    with net.fabric.cut_off(net.first):
        net.await_claims_by(net.standby)
        assert_alive(connections)
        replace_controller(net.first)
        net.first.sh("ovs-appctl dpctl/flush-conntrack")
        assert f"dport={PORT}" not in net.first.sh("ovs-appctl dpctl/dump-conntrack")
    net.await_claims_by(net.first)
    assert_alive(connections)


@pytest.mark.skipif("PYOVN_EARLIER" not in os.environ, reason="needs the previous release; see `make test-previous`")
def test_connections_survive_the_upgrade_from_an_earlier_release():
    """Each gateway is drained in turn, and gets the checkout's ovn-controller."""
    need()
    with running_gateways() as net, contextlib.ExitStack() as stack:
        net.tolerate_pauses()
        net.configure(COPY, "true")
        for gateway in net.gateways:
            replace_controller(gateway, Path(os.environ["PYOVN_EARLIER"]))
        vms = configure(net)
        net.await_sessions()
        net.await_claims_by(net.first)
        connections = Traffic(net.outside, vms, stack).open()
        for gateway, other in (net.gateways, net.gateways[::-1]):
            await_copies(net.standby, connections)
            gateway.sh(f"{PYOVN} drain")
            net.await_claims_by(other)
            assert_alive(connections)
            replace_controller(gateway)
            gateway.sh(f"{PYOVN} undrain")
            net.await_claims_by(net.first)
            assert_alive(connections)


@pytest.mark.reference
def test_upstreams_userspace_datapath_is_reported_as_unsupported():
    need()
    with running_gateways(Path(os.environ["PYOVN_REFERENCE"])) as net:
        with_our_controllers(net).configure(COPY, "true")
        net.add_routers(1)
        eventually(lambda: f"{COPY} has no effect, because the switch refuses" in findings_of(net.first))
        assert f"{COPY} has no effect" in net.first.run(f"{PYOVN} doctor").stdout
        assert "unknown vendor" not in net.first.log("ovs-vswitchd.log")
