"""`ovs-ctl restart` on a gateway whose standby cannot take over, or cannot take the connections."""

import contextlib
import os
import signal
from pathlib import Path

import pytest

from tests.clouds.probes import Download
from tests.clouds.site import UPLINK
from tests.integration.gateways import VM_ADDRESS, replace_controller, running_gateways
from tests.integration.needs import need
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]


@pytest.fixture
def net():
    """One router, with a VM behind SNAT."""
    need()
    with running_gateways() as net:
        (router,) = net.add_routers(1)
        snat = f"lr-nat-add {router.name} snat {router.public_address(64)} {VM_ADDRESS}"
        net.central.nbctl(f"lr-nat-del {router.name} -- {snat}")
        net.boot(router)
        net.central.nbctl("--wait=hv sync")
        net.await_sessions()
        net.await_claims_by(net.first)
        yield net


def download(net):
    (vm,) = net.vms.values()
    return contextlib.closing(Download(vm, net.outside, UPLINK))


def restart(gateway):
    return gateway.sh(f"ovs-ctl restart --system-id={gateway.chassis} 2>&1")


def test_gateway_keeps_its_router_while_the_standbys_controller_hangs(net):
    controller = int(net.standby.pid_of("ovn-controller"))
    os.kill(controller, signal.SIGSTOP)
    try:
        said = restart(net.first)
        assert f"keeps its routers: {net.standby.chassis} does not answer" in said
        assert "No other gateway has taken over" not in said
        net.await_claims_by(net.first)
    finally:
        os.kill(controller, signal.SIGCONT)


def test_gateway_keeps_its_router_and_the_connections_that_do_not_fit_the_standby(net):
    net.standby.sh("ovs-appctl dpctl/ct-set-maxconns 1")
    with download(net) as traffic:
        traffic.await_answer()
        eventually(lambda: net.first.gateway_status()["copying"]["missing"])
        said = restart(net.first)
        assert "keeps its routers: the standbys have no room for" in said
        assert "stays on standby" not in said
        eventually(lambda: not net.first.gateway_status()["is_yielding"])
        net.await_claims_by(net.first)
        for _ in range(2):
            traffic.await_answer()


@pytest.mark.reference
def test_only_the_switch_hands_over_to_upstreams_controller(net):
    replace_controller(net.standby, Path(os.environ["PYOVN_REFERENCE"], "bin"))
    eventually(lambda: "is-pyovn" not in net.central.sbctl(f"get Chassis {net.standby.chassis} other_config"))
    assert "stays on standby" in restart(net.first)
    net.await_claims_by(net.standby)
    net.first.sh("ovn-ctl restart_controller")
    net.await_claims_by(net.first)
    assert "until it has copies" not in net.first.log("ovn-controller.log")
