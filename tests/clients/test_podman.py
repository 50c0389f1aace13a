"""podman with the CNI plugin, and with ovs-docker."""

from tests.clients.machine import BUSYBOX, blocks
from tests.clients.roots import APT, Layer

LAYER = Layer("podman", f"{APT} podman runc containernetworking-plugins")

WITHIN_A_CONTAINER = """
printf '[storage]\\ndriver="vfs"\\nrunroot="/run/storage"\\ngraphroot="/var/lib/storage"\\n' >/etc/containers/storage.conf
printf '[containers]\\ndefault_ulimits=[]\\npids_limit=0\\n[engine]\\ncgroup_manager="cgroupfs"\\n' >/etc/containers/containers.conf
"""
"""The machine has no controllers of cgroups, and overlayfs cannot write to an overlay."""
PORTS = "ovn-nbctl --bare --columns=external_ids find Logical_Switch_Port type!=router; ovs-vsctl list-ports br-int"


def test_containers_are_on_a_logical_switch_or_a_bridge(machine):
    machine.join()
    machine.sh(f"{WITHIN_A_CONTAINER}{BUSYBOX}")
    machine.follow("Containers")
    choose_cni, run = blocks("podman")
    machine.sh(f"{choose_cni} tar -C rootfs -c . | podman import --change ENV=PATH=/bin - busybox")
    assert " 0% packet loss" in machine.sh(run)
    machine.sh("podman run -d --name web --network net0 --mac-address 02:00:00:00:00:80 busybox httpd -f -h /www")
    assert "cni-name=web" in machine.sh(PORTS)
    for address in ("10.5.0.2", "[fd05::ff:fe00:80]"):
        assert machine.until(f"podman run --rm --network net0 busybox wget -q -O - http://{address}/") == "hello\n"
    assert "mtu 1442" in machine.sh("podman exec web ip link show eth0")

    machine.sh("podman run -d --name other --network none busybox sleep 1d")
    for number, name in enumerate(("web", "other"), 1):
        machine.sh(f"ovs-docker add-port br0 eth1 {name} --ipaddress=192.0.2.{number}/24")
    machine.until("podman exec other wget -q -O - http://192.0.2.1/")
    machine.sh("ovs-docker del-port br0 eth1 web; ovs-docker del-ports br0 other; podman rm --force --time=0 web other")
    assert machine.sh(f"{PORTS}; ovs-vsctl list-ports br0; ip -br link show type veth | grep -E '^cni|_l@' || true") == ""
