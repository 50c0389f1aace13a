"""Gateways with real daemons yield their routers when an uplink fails, or when they are drained.

`tests/controller/gateway/` has the rarer situations and the time limits, in simulated time.
"""

import contextlib
import json
import os
import re
import signal
from pathlib import Path

import pytest

from tests.clouds.machines import Machine
from tests.clouds.site import UPLINK
from tests.integration.gateways import (
    DRAIN,
    PROBE,
    PYOVN,
    Router,
    await_answer,
    findings_of,
    next_hop,
    replace_controller,
    running_gateways,
    yields_ports,
)
from tests.integration.needs import need
from tests.integration.two_hosts import HERE
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

ROUTER = Router(0)
NETWORKD = Path("/lib/systemd/systemd-networkd")
NO_CARRIER = "the physical network public has no carrier"
HAS_YIELDED = "so this gateway has yielded its ports on that network"
needs_earlier_release = pytest.mark.skipif(
    "PYOVN_EARLIER" not in os.environ, reason="needs PYOVN_EARLIER, the directory of an earlier release's programs"
)


@contextlib.contextmanager
def one_router(upstream=None):
    need()
    with running_gateways(upstream) as net:
        net.tolerate_pauses()
        net.add_routers(1)
        net.boot(ROUTER)
        yield net


@contextlib.contextmanager
def healthy(net):
    """The first gateway serves before and after the block, whose settings are removed. No daemon may crash."""
    net.await_sessions()
    net.await_service_by(net.first)
    yield net
    # The report of a failed test shows this.
    for gateway in net.gateways:
        print(gateway, gateway.log("ovn-controller.log")[-3000:])
    net.configure(DRAIN, None)
    net.bring_back()
    assert [line for host in net.hosts for line in host.complaints() if "Traceback" in line] == []


@pytest.fixture(scope="module")
def our_daemons():
    with one_router() as net:
        yield net


@pytest.fixture
def net(our_daemons):
    with healthy(our_daemons):
        yield our_daemons


@pytest.fixture(scope="module")
def upstreams_daemons():
    """Only the gateways' ovn-controllers are ours."""
    with one_router(Path(os.environ["PYOVN_REFERENCE"])) as net:
        for gateway in net.gateways:
            replace_controller(gateway)
        yield net


@pytest.fixture
def mixed(upstreams_daemons):
    with healthy(upstreams_daemons):
        yield upstreams_daemons


@contextlib.contextmanager
def other_controller(host, programs):
    replace_controller(host, programs)
    try:
        yield
    finally:
        replace_controller(host)


@contextlib.contextmanager
def rewired(host, script, undo):
    """Take the card `public` out of br-ex, and let a script connect the two in another way."""
    host.sh(f"ovs-vsctl del-port public; {script}")
    try:
        yield
    finally:
        host.sh(f"{undo}; ovs-vsctl add-port br-ex public")


def assert_stays_on_first(net):
    """Assert that the first gateway loses no traffic for some seconds, and that no port moves."""
    net.await_service_by(net.first)
    claims = net.claims()
    net.outside.sh(f"sh {HERE}/pings.sh 30 -i 0.1 {ROUTER.floating_ip}")
    assert net.claims() == claims
    assert not yields_ports(net.first)


def assert_lost_carrier_moves_the_router(net):
    with net.fabric.cut_off(net.first, "public"):
        net.await_service_by(net.standby)
        assert f"{NO_CARRIER}, {HAS_YIELDED}" in findings_of(net.first)


def assert_wrong_vlan_moves_the_router(net, version):
    """The routers' default route is an IPv4 one, so only the other next hop needs a setting."""
    net.configure(PROBE, next_hop(6) if version == 6 else None)
    assert_stays_on_first(net)
    with net.fabric.wrong_vlan(net.first, "public"):
        net.await_service_by(net.standby)
        address = next_hop(version).partition(":")[2]
        finding = f"the next hop {address} on the physical network public does not answer, {HAS_YIELDED}"
        assert finding in findings_of(net.first)


def assert_drain_moves_the_router(net):
    assert net.first.sh(f"{PYOVN} drain").splitlines() == [
        f"moved to other gateways: {ROUTER.gateway_port}",
        "This gateway is drained. Run `pyovn undrain` when the maintenance is over.",
    ]
    assert net.central.hostname_of(ROUTER.gateway_port) == net.standby.hostname
    net.await_service_by(net.standby)
    assert net.first.sh(f"{PYOVN} undrain").endswith("This gateway is back in service.")
    net.await_service_by(net.first)


def assert_standby_is_not_yielded_to(net):
    net.await_service_by(net.first)
    claims = net.claims()
    drain = net.first.run(f"{PYOVN} drain")
    assert drain.returncode == 1
    assert f"still here: {ROUTER.gateway_port}, because {net.standby.chassis} does not answer" in drain.stdout
    assert_stays_on_first(net)
    net.first.sh(f"{PYOVN} undrain")

    with net.fabric.cut_off(net.first, "public"):
        eventually(lambda: f"{NO_CARRIER}, but this gateway cannot yield" in findings_of(net.first))
        # Traffic from a VM to a floating IP needs the gateway, but no uplink.
        await_answer(net.vms[ROUTER], ROUTER.floating_ip)
    assert net.claims() == claims


def problems_of(node):
    report = json.loads(node.run(f"{PYOVN} doctor --json 2>/dev/null").stdout)
    return "\n".join(fault["problem"] for check in report["checks"] for fault in check["faults"])


def raised_metrics(gateway):
    """Those of the metrics `ovn_gateway_*` that are 1."""
    values = dict(re.findall(r"(?m)^ovn_gateway_(drained|yielding|blocked) (.*)$", gateway.sh(f"{PYOVN} metrics")))
    assert len(values) == 3
    return {name for name, value in values.items() if float(value) == 1}


@pytest.mark.essential
def test_lost_carrier_moves_the_router(net):
    assert_lost_carrier_moves_the_router(net)


def test_lost_carrier_moves_the_router_over_vxlan():
    with one_router() as net:
        for host in net.hosts:
            host.configure("ovn-encap-type", "vxlan")
        command = "--bare --columns=type find Interface bfd:enable=true"
        for host in net.hosts:
            eventually(lambda host=host: host.vsctl(command).split() == ["vxlan", "vxlan"])
        with healthy(net):
            assert_lost_carrier_moves_the_router(net)


def test_gateway_returns_after_its_uplink_has_proved_stable(net):
    assert_lost_carrier_moves_the_router(net)
    eventually(lambda: "on the physical network public until that has proved stable" in findings_of(net.first))
    net.await_service_by(net.first)
    assert findings_of(net.first) == ""


def set_rp_filter(net, mode):
    """Restart the controllers too, because they keep to the kind of probe that the next hop has answered so far."""
    net.outside.sh(f"sysctl -qw net.ipv4.conf.public.rp_filter={mode}")
    for gateway in net.gateways:
        replace_controller(gateway)


def test_probe_is_answered_by_a_next_hop_with_a_strict_rp_filter(net):
    set_rp_filter(net, 1)
    try:
        assert_wrong_vlan_moves_the_router(net, 4)
    finally:
        set_rp_filter(net, 0)


@pytest.mark.skipif(not NETWORKD.exists(), reason="needs systemd-networkd")
def test_probed_next_hop_gets_its_address_after_a_check_for_duplicates(net):
    address = "172.24.4.2"
    router = net.site.add(Machine(net.site.directory, "router"))
    net.fabric.connect(router, "public")
    net.configure(PROBE, f"public:{address}")
    eventually(lambda: "does not answer" in findings_of(net.first))
    settings = f"[Match]\nName=public\n[Address]\nAddress={address}/24\nDuplicateAddressDetection=ipv4\n"
    # The service has mounts of its own. Without a writable /sys, systemd-networkd does not wait for udev.
    script = f"""
        mount -o remount,bind,ro /sys
        for d in /run /etc/systemd/network /usr/lib/systemd/network; do [ ! -d $d ] || mount -t tmpfs tmpfs $d; done
        mkdir -p /run/systemd/network; mkdir -m 777 /run/systemd/netif
        echo '{settings}' >/run/systemd/network/public.network
        SYSTEMD_LOG_TARGET=console exec {NETWORKD}
    """
    router.start("networkd", script)
    eventually(lambda: address in router.sh("ip -o address") or "conflict" in router.log("networkd.out").lower())
    assert address in router.sh("ip -o address")
    eventually(lambda: "does not answer" not in findings_of(net.first))
    router.stop("networkd")


@pytest.mark.parametrize("version", [4, 6])
def test_probe_finds_a_wrong_vlan(net, version):
    assert_wrong_vlan_moves_the_router(net, version)


def test_probe_is_tagged_like_the_routers_traffic(net):
    """The physical router also has a VLAN, which the first gateway's trunk loses."""
    tagged = net.site.add_vlan_machine("tagged", net.outside, "public", 120, "02:00:00:00:05:01")
    tagged.sh("ip address add 172.25.0.1/24 dev eth0")
    net.central.nbctl(
        "ls-add vlan -- lsp-add-localnet-port vlan trunk public -- set Logical_Switch_Port trunk tag_request=120 "
        "-- lr-add vlan -- lrp-add vlan vlan-public 02:00:00:00:05:02 172.25.0.2/24 "
        "-- lsp-add-router-port vlan vlan-router vlan-public "
        f"-- lrp-set-gateway-chassis vlan-public {net.first.chassis} 20 "
        f"-- lrp-set-gateway-chassis vlan-public {net.standby.chassis} 10"
    )
    net.configure(PROBE, "public:172.25.0.1")
    try:
        assert_stays_on_first(net)
        net.first.vsctl("set Port public trunks=0,121")
        net.await_service_by(net.standby)
        eventually(lambda: tagged.succeeds("ping -c 1 -W 1 172.25.0.2"))
    finally:
        net.first.vsctl("clear Port public trunks")
        net.central.nbctl("lr-del vlan -- ls-del vlan")


@pytest.mark.parametrize("version", [4, 6])
def test_probe_finds_a_dead_card_behind_a_linux_bridge(net, version):
    """Incus and LXD connect an uplink in this way. The veth keeps its carrier."""
    script = """
        ip link add native up type bridge mcast_snooping 0; ip link set public master native
        ip link add near up type veth peer name far; ip link set far up master native; ovs-vsctl add-port br-ex near
    """
    with rewired(net.first, script, "ovs-vsctl del-port near; ip link del near; ip link del native"):
        net.configure(PROBE, next_hop(version))
        assert_stays_on_first(net)
        with net.fabric.cut_off(net.first, "public"):
            net.await_service_by(net.standby)
            assert net.first.vsctl("get Interface near link_state") == "up"


def test_lost_carrier_behind_a_linux_bridge_moves_the_router(net):
    """A veth counts as a guest's port, so an `ifb` device stands for the NIC. It carries no traffic."""
    script = """
        ip link add native up type bridge mcast_snooping 0; ip link set public master native
        ip link add nic up master native type ifb
        ip link add near up type veth peer name far; ip link set far up master native; ovs-vsctl add-port br-ex near
    """
    with rewired(net.first, script, "ovs-vsctl del-port near; ip link del near; ip link del native; ip link del nic"):
        assert_stays_on_first(net)
        net.first.sh("ip link set nic down")
        net.await_service_by(net.standby)
        assert f"{NO_CARRIER}, {HAS_YIELDED}" in findings_of(net.first)
        net.first.sh("ip link set nic up")
        eventually(lambda: "has proved stable" in findings_of(net.first))


def assert_standby_takes_over_without_its_controller(net):
    controller = net.standby.pid_of("ovn-controller")
    os.kill(controller, signal.SIGSTOP)
    with net.fabric.cut_off(net.first):
        try:
            await_answer(net.vms[ROUTER], UPLINK)
        finally:
            os.kill(controller, signal.SIGCONT)
        net.await_service_by(net.standby)


def test_standby_takes_over_without_its_controller(net):
    assert_standby_takes_over_without_its_controller(net)


def test_linux_router_keeps_an_address_that_it_configures_while_it_is_probed(net):
    address = "2001:db8:4::2"
    net.configure(PROBE, f"public:{address}")
    claims = net.claims()
    for gateway in net.gateways:
        eventually(lambda gateway=gateway: f"the next hop {address} " in findings_of(gateway))

    # Duplicate address detection then takes five seconds, in which each gateway sends ten probes.
    net.outside.sh(f"sysctl -qw net.ipv6.conf.public.dad_transmits=5; ip address add {address}/64 dev public")
    show = f"ip -6 address show dev public to {address}"
    eventually(lambda: net.outside.sh(f"{show} -tentative; {show} dadfailed"))
    assert "dadfailed" not in net.outside.sh(show)
    for gateway in net.gateways:
        eventually(lambda gateway=gateway: findings_of(gateway) == "")
    assert net.claims() == claims


def test_ovs_bond_fails_only_with_its_last_member(net):
    first = net.first
    net.fabric.sh(f"ip link add h1-spare up master public type veth peer name spare netns {first.namespace}")
    script = "ip link set spare up; ovs-vsctl add-bond br-ex bond0 public spare"
    with rewired(first, script, "ovs-vsctl del-port bond0; ip link del spare"):
        eventually(lambda: first.sh("ovs-appctl bond/show").count(": enabled") == 2)
        first.sh("ovs-appctl bond/set-active-member bond0 public")
        claims = net.claims()
        with net.fabric.cut_off(first, "public"):
            eventually(lambda: first.vsctl("get Interface public link_state") == "down")
            assert_stays_on_first(net)
            assert (net.claims(), findings_of(first)) == (claims, "")
            with net.fabric.cut_off(first, "spare"):
                net.await_service_by(net.standby)


def test_drain_moves_the_router_and_undrain_brings_it_back(net):
    assert_drain_moves_the_router(net)


def test_doctor_and_metrics_report_a_gateway_that_yields_or_cannot(net):
    assert raised_metrics(net.first) == set()
    assert "yield" not in problems_of(net.first)

    with net.fabric.cut_off(net.first, "public"):
        net.await_service_by(net.standby)
        sentence = f"{NO_CARRIER}, {HAS_YIELDED}"
        assert raised_metrics(net.first) == {"yielding"}
        assert sentence in problems_of(net.first)
        eventually(lambda: sentence in problems_of(net.central))
        eventually(lambda: NO_CARRIER in net.central.run(f"{PYOVN} problems").stdout)

        drain = net.standby.run(f"{PYOVN} drain")
        assert drain.returncode == 1 and f"still here: {ROUTER.gateway_port}, because " in drain.stdout
        assert raised_metrics(net.standby) == {"drained", "blocked"}
        assert "this gateway is drained, but cannot yield its ports" in problems_of(net.standby)
        net.await_service_by(net.standby)


@needs_earlier_release
def test_standby_of_an_earlier_release_is_yielded_to(net):
    with other_controller(net.standby, os.environ["PYOVN_EARLIER"]):
        assert_drain_moves_the_router(net)


@needs_earlier_release
def test_standby_of_an_earlier_release_gets_no_handover(net):
    with other_controller(net.standby, os.environ["PYOVN_EARLIER"]):
        net.await_service_by(net.first)
        claims = net.claims()
        with net.fabric.cut_off(net.first, "public"):
            eventually(lambda: "runs pyovn 26.3.12" in findings_of(net.first))
            await_answer(net.vms[ROUTER], ROUTER.floating_ip)
        assert net.claims() == claims


@pytest.mark.reference
def test_lost_carrier_moves_the_router_among_upstreams_daemons(mixed):
    assert_lost_carrier_moves_the_router(mixed)


@pytest.mark.reference
@pytest.mark.parametrize("version", [4, 6])
def test_probe_finds_a_wrong_vlan_among_upstreams_daemons(mixed, version):
    assert_wrong_vlan_moves_the_router(mixed, version)


@pytest.mark.reference
def test_upstreams_switch_takes_over_without_the_controller(mixed):
    assert_standby_takes_over_without_its_controller(mixed)


@pytest.mark.reference
def test_drain_moves_the_router_among_upstreams_daemons(mixed):
    assert_drain_moves_the_router(mixed)


@pytest.mark.reference
def test_standby_with_upstreams_controller_is_not_yielded_to(mixed):
    with other_controller(mixed.standby, mixed.standby.upstream / "bin"):
        assert_standby_is_not_yielded_to(mixed)


@pytest.mark.reference
def test_gateway_returns_when_its_successor_is_rolled_back_to_upstreams_controller(mixed):
    mixed.first.sh(f"{PYOVN} drain")
    with other_controller(mixed.standby, mixed.standby.upstream / "bin"):
        eventually(lambda: "drained, but cannot yield" in findings_of(mixed.first))
        assert_stays_on_first(mixed)
    mixed.await_service_by(mixed.standby)
