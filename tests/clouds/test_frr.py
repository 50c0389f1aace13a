"""Dynamic routing with FRR: BGP in a router's VRF, and EVPN with a Linux VTEP."""

from types import SimpleNamespace

import pytest

from tests.clouds import probes
from tests.clouds.frr.daemons import Frr, is_installed
from tests.clouds.machines import Machine
from tests.clouds.ovn import Central, Host
from tests.clouds.site import UPLINK, WORLD
from tests.waiting import eventually

pytestmark = pytest.mark.skipif(not is_installed(), reason="needs tests/clouds/frr/install.sh")

GATEWAY, GATEWAY_MAC, FLOATING_IP, VIP = "172.24.4.10", "02:00:00:00:00:10", "203.0.113.5", "203.0.113.80"
VM, VM_MAC, SERVER, SERVER_MAC = "10.0.0.5", "02:00:00:00:01:05", "10.0.0.200", "02:00:00:00:02:00"
HOST, VTEP = "192.168.1.1", "192.168.1.100"
SESSION = "no bgp ebgp-requires-policy\nno bgp network import-check\nneighbor {0} remote-as external\nneighbor {0} timers connect 2"


@pytest.fixture(scope="module")
def cloud(site):
    """One host with FRR, and a VM on the logical switch `net0`."""
    central = site.central = site.add(Central(site.directory, site.fabric))
    host, vm = site.add(Host(site.directory, site.fabric, 1)), site.add(Machine(site.directory, "vm1"))
    vm.port = "vm1"
    central.nbctl(f"ls-add net0 -- lsp-add net0 vm1 -- lsp-set-addresses vm1 '{VM_MAC} {VM}'")
    host.sh(f"ip link add vm1 up type veth peer name eth0 address {VM_MAC} netns vm1")
    host.vsctl("wait-until Bridge br-int -- add-port br-int vm1 -- set Interface vm1 external_ids:iface-id=vm1")
    vm.sh(f"ip link set eth0 up; ip address add {VM}/24 dev eth0; ip route add default via 10.0.0.1")
    vm.serve()
    return SimpleNamespace(central=central, host=host, vm=vm, frr=Frr(host))


@pytest.fixture(scope="module")
def uplink(site, cloud):
    """Add a gateway router without static routes, and a BGP session in its VRF. Returns the FRR of the physical router."""
    if not cloud.host.succeeds("ip link add probe type vrf table 99; ip link del probe"):
        pytest.skip("needs a kernel with VRFs")
    router = f"options:chassis={cloud.host.chassis} options:dynamic-routing=true options:dynamic-routing-vrf-id=10"
    port = "options:dynamic-routing-maintain-vrf=true options:dynamic-routing-redistribute=nat,lb options:dynamic-routing-port-name=bgp"
    for command in (
        f"lr-add gw -- set Logical_Router gw {router}",
        "lrp-add gw gw-net0 02:00:00:00:01:01 10.0.0.1/24 -- lsp-add-router-port net0 net0-gw gw-net0",
        "ls-add public -- lsp-add-localnet-port public uplink public -- lsp-add public bgp -- lsp-set-addresses bgp unknown",
        f"lrp-add gw gw-public {GATEWAY_MAC} {GATEWAY}/24 -- lsp-add-router-port public public-gw gw-public",
        f"set Logical_Router_Port gw-public {port} options:routing-protocols=BGP options:routing-protocol-redirect=bgp",
        f"lr-nat-add gw dnat_and_snat {FLOATING_IP} {VM} -- lb-add web {VIP}:80 {VM}:80 -- lr-lb-add gw web",
    ):
        cloud.central.nbctl(command)
    cloud.host.vsctl(f"add-port br-int bgp -- set Interface bgp type=internal external_ids:iface-id=bgp mac='\"{GATEWAY_MAC}\"'")
    eventually(lambda: cloud.host.succeeds("ip link set bgp master ovnvrf10 up"))
    cloud.host.sh(f"ip address add {GATEWAY}/24 dev bgp")
    cloud.frr.configure(f"router bgp 65001 vrf ovnvrf10\n{SESSION.format(UPLINK)}\naddress-family ipv4 unicast\nredistribute kernel")
    peer = Frr(site.outside)
    peer.configure(f"router bgp 65000\n{SESSION.format(GATEWAY)}\naddress-family ipv4 unicast\nnetwork 198.51.100.0/24")
    return peer


def learned(cloud):
    return cloud.central.sbctl("--bare --columns=ip_prefix,nexthop list Learned_Route").split()


def test_nat_and_load_balancer_are_announced_and_the_way_out_is_learned(site, cloud, uplink):
    eventually(lambda: learned(cloud) == ["198.51.100.0/24", UPLINK])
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


def add_vni(machine, address, udp_port):
    machine.sh(f"""
        ip link add br-10 up type bridge
        ip link add vxlan-10 up master br-10 type vxlan id 10 dstport {udp_port} local {address} nolearning
    """)


def test_logical_switch_shares_a_vni_with_a_linux_vtep(site, cloud):
    vtep, server = (site.add(Machine(site.directory, name)) for name in ("vtep", "server"))
    site.fabric.connect(vtep, "tunnel", f"{VTEP}/24")
    add_vni(vtep, VTEP, 4789)
    vtep.sh(f"ip link add server up master br-10 type veth peer name eth0 address {SERVER_MAC} netns server")
    server.sh(f"ip link set eth0 up; ip address add {SERVER}/24 dev eth0")
    server.serve()
    add_vni(cloud.host, HOST, 60010)
    cloud.host.sh("ip link add lo-10 up master br-10 type dummy || ip link add lo-10 up master br-10 type veth; ip link set lo-10 up")
    cloud.host.vsctl(f"set Open_vSwitch . external_ids:ovn-evpn-vxlan-ports=4789 external_ids:ovn-evpn-local-ip={HOST}")
    settings = {"vni": 10, "redistribute": "fdb,ip", "bridge-ifname": "br-10", "vxlan-ifname": "vxlan-10", "advertise-ifname": "lo-10"}
    cloud.central.nbctl(
        "set Logical_Switch net0 " + " ".join(f"other_config:dynamic-routing-{key}={value}" for key, value in settings.items())
    )
    peer = Frr(vtep)
    for frr, number, own, other in ((cloud.frr, 65001, HOST, VTEP), (peer, 65002, VTEP, HOST)):
        evpn = f"address-family l2vpn evpn\nneighbor {other} activate\nadvertise-all-vni"
        frr.configure(f"router bgp {number}\nbgp router-id {own}\n{SESSION.format(other)}\n{evpn}")
    eventually(lambda: f"{VM_MAC} dev vxlan-10 dst {HOST}" in vtep.sh("bridge fdb"))
    site.reaches(cloud.vm, SERVER, "tcp/22", server, seen_as=VM)
    site.reaches(server, VM, "tcp/22", cloud.vm, seen_as=SERVER)
    eventually(lambda: SERVER_MAC in cloud.host.sh("ovn-appctl -t ovn-controller evpn/vtep-fdb-list"))
    cloud.central.nbctl("lsp-del vm1")
    eventually(lambda: f"{VM_MAC} dev vxlan-10 dst" not in vtep.sh("bridge fdb"))
