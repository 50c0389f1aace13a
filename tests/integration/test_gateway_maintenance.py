"""Three gateways are maintained in turn under downloads and short requests, and no connection breaks.

`PYOVN_ROUTERS=1000` gives the size of a large cloud. `PYOVN_SWITCH=upstream` runs upstream's daemons from
`PYOVN_REFERENCE`, apart from the gateways' ovn-controllers. That needs the kernel module.
"""

import contextlib
import os
import re
import time
from pathlib import Path

import pytest

from tests.clouds.probes import Download, Pulse, open_socket
from tests.clouds.site import UPLINK
from tests.integration.gateways import PYOVN, VM_ADDRESS, replace_controller, running_gateways
from tests.integration.needs import need
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

ROUTERS = int(os.environ.get("PYOVN_ROUTERS", "6"))
UPSTREAM = Path(os.environ["PYOVN_REFERENCE"]) if os.environ.get("PYOVN_SWITCH") == "upstream" else None
GATEWAYS = 3
COMMAND_S = PATIENCE_S + ROUTERS // 2
"""The time for a command that moves or compiles all routers."""
THINKING_S = 0.2
"""A server answers after this time, so that most moves meet a young connection on which the client is silent."""
BALANCED_THINKING_S = 0.02
"""A backend answers so soon that its connection has no copy yet."""
VIP_PORT, BACKEND_PORT = 80, 7080
_OF_MOVES = re.compile("yield|Claiming lport|Changing chassis|BFD state|opened log")


class Requests(Pulse):
    """One short TCP connection after the other."""

    def __init__(self, client, listener, target, thinking_s):
        self._client = client
        self._listener = listener
        self._target = target
        self._thinking_s = thinking_s
        super().__init__(f"the requests of {client.name} to {target[0]}", self._request, 0.01)

    def _request(self):
        with open_socket(self._client, self._target[0], "tcp") as near:
            near.settimeout(PATIENCE_S)
            near.connect(self._target)
            near.sendall(b"?")
            with self._listener.accept()[0] as far:
                far.settimeout(PATIENCE_S)
                question = far.recv(1)
                time.sleep(self._thinking_s)
                far.sendall(b"!")
                if (question, near.recv(1)) != (b"?", b"!"):
                    raise ConnectionError("a request has got no answer")
        return True

    def close(self):
        super().close()
        self._listener.close()


def listen(server, address, port=0):
    listener = open_socket(server, address, "tcp")
    listener.settimeout(PATIENCE_S)
    listener.bind((address, port))
    listener.listen()
    return listener


def vip_of(router):
    return router.public_address(192)


def start_traffic(net, router, vm):
    """Yields a download and requests through SNAT, and requests through the load balancer."""
    yield Download(vm, net.outside, UPLINK)
    listener = listen(net.outside, UPLINK)
    yield Requests(vm, listener, listener.getsockname(), THINKING_S)
    backend = listen(vm, VM_ADDRESS, BACKEND_PORT)
    yield Requests(net.outside, backend, (vip_of(router), VIP_PORT), BALANCED_THINKING_S)


@pytest.fixture(scope="module")
def cloud():
    """The first and the last routers of each gateway have a VM behind SNAT and a load balancer."""
    need()
    with running_gateways(UPSTREAM, on_module=True, gateways=GATEWAYS) as net, contextlib.ExitStack() as stack:
        for gateway in net.gateways if UPSTREAM else ():
            replace_controller(gateway)
        net.tolerate_pauses()
        routers = net.add_routers(ROUTERS, is_spread=True)
        for router in sorted({*routers[:GATEWAYS], *routers[-GATEWAYS:]}):
            snat = f"lr-nat-add {router.name} snat {router.public_address(64)} {VM_ADDRESS}"
            net.central.nbctl(f"lr-nat-del {router.name} -- {snat}")
            balancer = f"lb-add {router.name} {vip_of(router)}:{VIP_PORT} {VM_ADDRESS}:{BACKEND_PORT}"
            net.central.nbctl(f"{balancer} -- lr-lb-add {router.name} {router.name}")
            net.boot(router)
        net.central.sh("ovn-nbctl --wait=hv sync", COMMAND_S)
        net.await_sessions()
        await_preferred_gateways(net)

        traffic = []
        for router, vm in net.vms.items():
            for each in start_traffic(net, router, vm):
                traffic.append(stack.enter_context(contextlib.closing(each)))
        yield net, traffic
        assert [line for host in net.hosts for line in host.complaints() if "Traceback" in line] == []


def own_routers(net, gateway):
    return len(range(net.gateways.index(gateway), ROUTERS, GATEWAYS))


def await_preferred_gateways(net):
    def is_settled(gateway):
        state = gateway.gateway_status()
        return len(state["ports"]) == own_routers(net, gateway) and state["has_flows"] and not state["moving_ports"]

    eventually(lambda: all(map(is_settled, net.gateways)))


def assert_alive(traffic):
    """Two answers, because the first may be from before a move."""
    for each in traffic * 2:
        each.await_answer()


def moves_of(net):
    """The gateways' latest log lines about their ports and sessions, in the order of time."""
    lines = []
    for gateway in net.gateways:
        text = gateway.log("ovn-controller.log") + gateway.log("ovs-vswitchd.log")
        lines += [f"{line[11:200]} ({gateway})" for line in text.splitlines() if _OF_MOVES.search(line)]
    return "\n".join(sorted(lines)[-100:])


@contextlib.contextmanager
def moving_only_there_and_back(net, gateway, traffic):
    assert_alive(traffic)
    claims = net.claims()
    yield
    await_preferred_gateways(net)
    assert_alive(traffic)
    assert net.claims() == claims + 2 * own_routers(net, gateway), moves_of(net)


def start_controller(gateway):
    gateway.use_programs(None)
    gateway.sh("ovn-ctl start_controller", COMMAND_S)
    gateway.use_programs(gateway.upstream)


def reboot(net, gateway):
    gateway.sh("ovn-ctl stop_controller; ovs-appctl dpctl/flush-conntrack; ovs-appctl exit --cleanup; ovs-ctl stop")
    with net.fabric.cut_off(gateway):
        for other in set(net.gateways) - {gateway}:
            eventually(lambda other=other: net.sessions_up(other) < GATEWAYS)
    gateway.start_switch()
    start_controller(gateway)


def test_no_connection_breaks_when_each_gateway_is_drained_and_rebooted(cloud):
    net, traffic = cloud
    for gateway in net.gateways:
        chassis = net.central.sbctl(f"get Chassis {gateway.chassis} _uuid")
        with moving_only_there_and_back(net, gateway, traffic):
            gateway.sh(f"{PYOVN} drain --timeout={COMMAND_S}", 2 * COMMAND_S)
            assert_alive(traffic)
            reboot(net, gateway)
            assert_alive(traffic)
            gateway.sh(f"{PYOVN} undrain --timeout={COMMAND_S}", 2 * COMMAND_S)
        assert net.central.sbctl(f"get Chassis {gateway.chassis} _uuid") == chassis


@pytest.mark.skipif(UPSTREAM is not None, reason="needs our ovs-ctl")
def test_no_connection_breaks_when_each_gateway_restarts_its_daemons(cloud):
    net, traffic = cloud
    for gateway in net.gateways:
        with moving_only_there_and_back(net, gateway, traffic):
            gateway.sh(f"ovs-ctl restart --system-id={gateway.chassis}", 2 * COMMAND_S)
            assert gateway.gateway_status()["is_yielding"]
            assert gateway.sh("ovs-appctl bfd/standby") == "not on standby"
            gateway.sh("ovn-ctl restart_controller", 2 * COMMAND_S)
            assert not gateway.gateway_status()["is_yielding"]
