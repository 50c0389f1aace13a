"""podman with the CNI plugin, and with ovs-docker."""

from tests.clients.machine import BUSYBOX
from tests.clients.roots import APT, Layer
from tests.docs import pages

LAYER = Layer("podman", f"{APT} podman runc containernetworking-plugins")

WITHIN_A_CONTAINER = """
printf '[storage]\\ndriver="vfs"\\nrunroot="/run/storage"\\ngraphroot="/var/lib/storage"\\n' >/etc/containers/storage.conf
printf '[containers]\\ndefault_ulimits=[]\\npids_limit=0\\n[engine]\\ncgroup_manager="cgroupfs"\\n' >/etc/containers/containers.conf
"""  # noqa: E501
"""podman's configuration for the test machine, which has no cgroup controllers, and whose overlay root cannot hold
another overlay.
"""
PORTS = (
    "ovn-nbctl --bare --columns=external_ids find Logical_Switch_Port type!=router; ovn-nbctl list DNS; "
    "ovs-vsctl list-ports br-int"
)
NAME_SERVER = r"""
import socket
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind(("198.51.100.2", 53))
while True:
    query, client = server.recvfrom(512)
    is_known = query[12:] == b"\3far\7example\0\0\1\0\1"
    record = bytes.fromhex("c00c 0001 0001 00000000 0004 c6336402") * is_known
    server.sendto(query[:2] + bytes((0x81, 0x80, 0, 1, 0, is_known, 0, 0, 0, 0)) + query[12:] + record, client)
"""
"""A DNS server that resolves only far.example, to 198.51.100.2."""
OUTSIDE = """
ip netns add outside; ip link add up0 up type veth peer name eth0 netns outside; ip address add 198.51.100.1/24 dev up0
ip -n outside address add 198.51.100.2/24 dev eth0; ip -n outside link set eth0 up
echo nameserver 198.51.100.2 >/etc/resolv.conf
systemd-run ip netns exec outside busybox httpd -f -h /root/rootfs/www
systemd-run ip netns exec outside python3 /root/name_server.py
"""
"""A script that creates a neighbor with a web server and a name server, and without a route to the containers."""
RUN = "podman run --rm --network net0 busybox"
GET = "timeout 10 busybox wget -q -O -"


def follow(machine, heading):
    """Run the commands in a section of the containers guide; returns their output."""
    return "".join(machine.sh(block) for block in pages.blocks("docs/guides/containers.md", heading))


def set_up(machine):
    """On a host that is also the central node, create the network `net0` and podman's image `busybox`."""
    follow(machine, "Create a network")
    set_up_podman(machine)


def set_up_podman(machine):
    # Without a name server, podman gives containers public ones.
    machine.sh("[ -s /etc/resolv.conf ] || echo nameserver 198.51.100.1 >/etc/resolv.conf")
    machine.sh(f"{WITHIN_A_CONTAINER}{BUSYBOX}")
    follow(machine, "Select podman's CNI back end")
    machine.sh("tar -C rootfs -c . | podman import --change ENV=PATH=/bin - busybox")


def add_neighbor(machine):
    machine.write("/root/name_server.py", NAME_SERVER)
    machine.sh(OUTSIDE)


def test_containers_guide_and_ovs_docker_work(machine):
    machine.join()
    set_up(machine)
    add_neighbor(machine)
    check_isolated_network(machine)
    check_ovs_docker(machine)
    check_host_gateway(machine)
    check_pod_and_network_reload(machine)


def check_isolated_network(machine):
    output = follow(machine, "Run containers")
    assert " 0% packet loss" in output and "(aka web)" in output
    fixed = "--mac-address 02:00:00:00:00:80 --ip 10.5.0.200 --ip6 fd05::80 --network-alias www"
    machine.sh(f"podman run -d --name fixed --network net0 {fixed} busybox httpd -f -h /www")
    targets = "10.5.0.2 10.5.0.200 [fd05::80] www fixed.net0.internal"
    assert machine.until(f"{RUN} sh -ec 'for each in {targets}; do {GET} http://$each/; done'") == 5 * "hello\n"
    link = machine.sh("podman exec fixed ip link show eth0")
    assert "mtu 1442" in link and "02:00:00:00:00:80" in link


def check_ovs_docker(machine):
    machine.sh("podman run -d --name other --network none busybox sleep 1d")
    for number, name in enumerate(("web", "other"), 1):
        machine.sh(f"ovs-docker add-port br0 eth1 {name} --ipaddress=192.0.2.{number}/24")
    machine.until(f"podman exec other {GET} http://192.0.2.1/")
    machine.sh("ovs-docker del-port br0 eth1 web; ovs-docker del-ports br0 other; podman rm --force --time=0 --all")
    assert (
        machine.sh(f"{PORTS}; ovs-vsctl list-ports br0; ip -br link show type veth | grep -E '^cni|_l@' || true") == ""
    )


def check_host_gateway(machine):
    follow(machine, "Publish ports and reach the outside")
    for client, address in (
        ("ip netns exec outside", "198.51.100.1"),
        ("", "198.51.100.1"),
        ("", "localhost"),
        (RUN, "198.51.100.1"),
    ):
        assert machine.until(f"{client} {GET} http://{address}:8080/") == "hello\n"
    assert machine.until(f"podman exec site {GET} http://far.example/") == "hello\n"


def check_pod_and_network_reload(machine):
    # The test machine has no cgroup controllers for a pod's own cgroup, and no catatonit for the default infra
    # container.
    infra = "--share-parent=false --infra-image busybox --infra-command '/bin/sleep 1d'"
    machine.sh(f"podman pod create {infra} --name shop --network net0 --ip 10.5.0.210 -p 8081:80")
    machine.sh("podman run -d --pod shop busybox httpd -f -h /www")
    for step in ("true", "podman network reload --all"):
        machine.sh(step)
        for client, address in ((RUN, "shop"), (RUN, "10.5.0.210"), ("ip netns exec outside", "198.51.100.1:8081")):
            assert machine.until(f"{client} {GET} http://{address}/") == "hello\n"
