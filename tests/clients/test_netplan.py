"""netplan, whose systemd units configure Open vSwitch at boot, before the network is up."""

from tests.clients.machine import blocks
from tests.clients.roots import APT, Layer

LAYER = Layer("netplan", f"{APT} netplan.io")


def test_netplan_bridges_exist_after_a_boot(machine):
    machine.install()
    machine.write("/etc/netplan/bridges.yaml", blocks("netplan", "yaml")[0])
    machine.follow("netplan")
    machine.reboot()
    assert machine.sh("systemctl list-units --failed --no-legend 'netplan*' 'ov*'") == ""
    assert "ordering cycle" not in machine.sh("journalctl --boot")
    assert machine.sh("ovs-vsctl list-ports br0 -- list-ports br1 -- get Bridge br0 rstp_enable").split() == [
        "to-br1",
        "to-br0",
        "true",
    ]
    machine.until("ip address show br0 | grep 192.0.2.1/24")
    machine.sh(
        "ip netns add peer; ovs-vsctl add-port br1 peer -- set Interface peer type=internal; "
        "ip link set peer netns peer up"
    )
    machine.sh("ip -n peer address add 192.0.2.2/24 dev peer")
    machine.until("ping -c 1 -W 1 192.0.2.2")
