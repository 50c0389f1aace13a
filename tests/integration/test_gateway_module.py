"""A gateway's failover on the kernel module, with a VLAN device on a Linux bond as its uplink.

`make test-uplinks` runs this, in QEMU if necessary.
"""

import subprocess

import pytest

from tests.clouds.site import UPLINK, is_isolated
from tests.integration.gateways import Router, findings_of, running_gateways, yields_ports
from tests.integration.needs import need
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

VLAN = 120


@pytest.fixture
def net():
    need("modprobe")
    if not is_isolated() or subprocess.run(["modprobe", "-qa", "openvswitch", "bonding", "8021q"]).returncode:
        pytest.skip("needs tests/clouds/enter.sh, and the kernel modules openvswitch, bonding and 8021q")
    with running_gateways() as made:
        yield made


def connect_by_bond(net, gateway):
    net.fabric.sh(f"ip link add {gateway}-spare up master public type veth peer name spare netns {gateway.namespace}")
    gateway.sh(f"""
        ovs-vsctl del-port public
        ip link add uplink type bond mode active-backup miimon 100 primary public
        for card in public spare; do ip link set $card down; ip link set $card master uplink; done
        ip link set uplink up
        ip link add link uplink name tagged up type vlan id {VLAN}
        ovs-vsctl add-port br-ex tagged
    """)


def test_linux_bond_under_a_vlan_device_fails_only_with_its_last_member(net):
    net.outside.sh(f"""
        ip -4 address flush dev public
        ip link add link public name tagged up type vlan id {VLAN}
        ip address add {UPLINK}/16 dev tagged
    """)
    for gateway in net.gateways:
        assert "module" in gateway.sh("ovs-appctl dpif/show-provider").partition("(")[0]
        connect_by_bond(net, gateway)
    net.tolerate_pauses()
    net.add_routers(1)
    net.boot(Router(0))
    net.await_sessions()
    net.await_service_by(net.first)

    claims = net.claims()
    with net.fabric.cut_off(net.first, "public"):
        eventually(lambda: net.first.sh("cat /sys/class/net/uplink/bonding/active_slave") == "spare")
        net.await_service_by(net.first)
        assert not yields_ports(net.first) and net.claims() == claims

        with net.fabric.cut_off(net.first, "spare"):
            net.await_service_by(net.standby)
            assert "public has no carrier, so this gateway has yielded its ports" in findings_of(net.first)
