"""Sets up podman with the CNI plugin, by the commands of the containers guide."""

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
