"""Dynamic routing with FRR: BGP in a router's VRF, and EVPN with a Linux VTEP.

The host is set up by the commands of the guide.
"""

from types import SimpleNamespace

import pytest

from tests.clouds import probes
from tests.clouds.frr.daemons import Frr, is_installed
from tests.clouds.machines import Machine
from tests.clouds.ovn import Central, Host
from tests.clouds.site import UPLINK, WORLD
from tests.docs.pages import blocks
from tests.docs.steps import play
from tests.waiting import eventually

pytestmark = pytest.mark.skipif(not is_installed(), reason="needs tests/clouds/frr/install.sh")

GUIDE = "docs/guides/bgp.md"
GATEWAY = "172.24.4.10"
FLOATING_IP = "203.0.113.5"
VIP = "203.0.113.80"
VM = "10.0.0.5"
VM_MAC = "02:00:00:00:01:05"
SERVER = "10.0.0.200"
SERVER_MAC = "02:00:00:00:02:00"
HOST = "192.168.1.1"
VTEP = "192.168.1.100"
SESSION = (
    "no bgp ebgp-requires-policy\nno bgp network import-check\nneighbor {0} remote-as external\n"
    "neighbor {0} timers connect 2"
)


@pytest.fixture(scope="module")
def cloud(site):
    """One host with FRR, and a VM on the logical switch `net0`."""
    central = site.central = site.add(Central(site.directory, site.fabric))
    host = site.add(Host(site.directory, site.fabric, 1))
    vm = site.add(Machine(site.directory, "vm1"))
    vm.port = "vm1"
    central.nbctl(f"ls-add net0 -- lsp-add net0 vm1 -- lsp-set-addresses vm1 '{VM_MAC} {VM}'")
    host.sh(f"ip link add vm1 up type veth peer name eth0 address {VM_MAC} netns vm1")
    host.vsctl("wait-until Bridge br-int -- add-port br-int vm1 -- set Interface vm1 external_ids:iface-id=vm1")
    vm.sh(f"ip link set eth0 up; ip address add {VM}/24 dev eth0; ip route add default via 10.0.0.1")
    vm.serve()
    return SimpleNamespace(central=central, host=host, vm=vm, frr=Frr(host))


def follow_guide(cloud, heading):
    for block in blocks(GUIDE, heading):
        machine = cloud.host if block.startswith("# on the host") else cloud.central
        # Some kernels have no dummy devices.
        script = block.replace("type dummy", "type dummy || ip link add lo-10 up master br-10 type veth")
        machine.sh(script.replace("CHASSIS", cloud.host.chassis))
    cloud.frr.configure(*blocks(GUIDE, heading, language="text"))


@pytest.fixture(scope="module")
def uplink(site, cloud):
    """Add a gateway router without static routes, and a BGP session in its VRF.

    Returns the FRR of the physical router.
    """
    if not cloud.host.succeeds("ip link add probe type vrf table 99; ip link del probe"):
        pytest.skip("needs a kernel with VRFs")
    follow_guide(cloud, "Announce and learn routes")
    peer = Frr(site.outside)
    peer.configure(f"router bgp 65000\n{SESSION.format(GATEWAY)}\naddress-family ipv4 unicast\nnetwork 198.51.100.0/24")
    return peer


def learned(cloud):
    return cloud.central.sbctl("--bare --columns=ip_prefix,nexthop list Learned_Route").split()


def test_nat_and_load_balancer_are_announced_and_the_way_out_is_learned(site, cloud, uplink):
    eventually(lambda: learned(cloud) == ["198.51.100.0/24", UPLINK])
    play(lambda step: cloud.central.sh(step.command), GUIDE, "Check the result")
    site.reaches(site.outside, FLOATING_IP, "tcp/22", cloud.vm, source=WORLD, seen_as=WORLD)
    site.reaches(site.outside, VIP, "tcp/80", cloud.vm)
    site.reaches(cloud.vm, WORLD, "tcp/22", site.outside, seen_as=FLOATING_IP)
    assert [line for node in (cloud.central, cloud.host) for line in node.complaints()] == []


def test_withdrawals_take_effect_in_both_directions(site, cloud, uplink):
    cloud.central.nbctl("lr-lb-del gw web")
    eventually(lambda: not site.outside.sh(f"ip route show {VIP}"))
    for verb, expected in (("no ", []), ("", ["198.51.100.0/24", UPLINK])):
        uplink.configure(f"router bgp 65000\naddress-family ipv4 unicast\n{verb}network 198.51.100.0/24")
        eventually(lambda expected=expected: learned(cloud) == expected)
        (site.reaches if expected else site.blocks)(cloud.vm, WORLD, "tcp/22")


@pytest.mark.parametrize("command", ["ovn-ctl restart_controller", "ovs-ctl restart"])
def test_session_and_connections_survive_a_restart(site, cloud, uplink, command):
    with probes.lasting_traffic([(cloud.vm, WORLD)]):
        cloud.host.sh(command)
        cloud.central.sync()
    site.reaches(site.outside, FLOATING_IP, "tcp/22", cloud.vm)
    assert uplink.show(f"bgp neighbors {GATEWAY}")[GATEWAY]["connectionsDropped"] == 0


def test_logical_switch_shares_a_vni_with_a_linux_vtep(site, cloud):
    vtep, server = (site.add(Machine(site.directory, name)) for name in ("vtep", "server"))
    site.fabric.connect(vtep, "tunnel", f"{VTEP}/24")
    vtep.sh("ip link add br-10 up type bridge")
    vtep.sh(f"ip link add vxlan-10 up master br-10 type vxlan id 10 dstport 4789 local {VTEP} nolearning")
    vtep.sh(f"ip link add server up master br-10 type veth peer name eth0 address {SERVER_MAC} netns server")
    server.sh(f"ip link set eth0 up; ip address add {SERVER}/24 dev eth0")
    server.serve()
    follow_guide(cloud, "Join an Ethernet VPN")
    evpn = f"address-family l2vpn evpn\nneighbor {HOST} activate\nadvertise-all-vni"
    Frr(vtep).configure(f"router bgp 65002\nbgp router-id {VTEP}\n{SESSION.format(HOST)}\n{evpn}")
    eventually(lambda: f"{VM_MAC} dev vxlan-10 dst {HOST}" in vtep.sh("bridge fdb"))
    site.reaches(cloud.vm, SERVER, "tcp/22", server, seen_as=VM)
    site.reaches(server, VM, "tcp/22", cloud.vm, seen_as=SERVER)
    eventually(lambda: SERVER_MAC in cloud.host.sh("ovn-appctl -t ovn-controller evpn/vtep-fdb-list"))
    cloud.central.nbctl("lsp-del vm1")
    eventually(lambda: f"{VM_MAC} dev vxlan-10 dst" not in vtep.sh("bridge fdb"))
