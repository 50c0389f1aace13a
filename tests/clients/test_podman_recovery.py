"""podman after a power cut, when it calls neither DEL nor GC, and after a DEL that has failed."""

from tests.clients.podman import GET, PORTS, add_neighbor, follow, set_up
from tests.clients.podman import LAYER as PODMAN_LAYER

LAYER = PODMAN_LAYER


def test_addresses_are_reclaimed_and_published_ports_work_after_a_power_cut_or_failed_cni_del(machine):
    machine.join()
    set_up(machine)
    follow(machine, "Publish ports and reach the outside")
    run_fixed = "podman run -d --name fixed --network net0 --ip 10.5.0.200 -p 8081:80 busybox httpd -f -h /www"
    machine.sh(run_fixed)
    follow(machine, "Reclaim addresses")
    machine.cut_power()
    machine.boot()
    add_neighbor(machine)
    machine.sh(f"podman rm --all; {run_fixed}")
    assert machine.until(f"ip netns exec outside {GET} http://198.51.100.1:8081/") == "hello\n"
    assert machine.until(f"podman exec fixed {GET} http://far.example/") == "hello\n"
    machine.until(f"! ({PORTS}) | grep site")
    machine.sh(
        "systemctl stop ovn-ovsdb-server-nb; podman rm --force --time=0 fixed || true; "
        "systemctl start ovn-ovsdb-server-nb"
    )
    assert "cni-name=fixed" in machine.until(f"({PORTS})")
    machine.sh("ip link del gw-net0")
    machine.until(f'systemctl start ovn-cni-reclaim && test -z "$({PORTS})"')
