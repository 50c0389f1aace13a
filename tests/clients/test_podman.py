"""podman with the CNI plugin, and with ovs-docker."""

from tests.clients.podman import GET, PORTS, add_neighbor, follow, set_up
from tests.clients.podman import LAYER as PODMAN_LAYER

LAYER = PODMAN_LAYER
RUN = "podman run --rm --network net0 busybox"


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
