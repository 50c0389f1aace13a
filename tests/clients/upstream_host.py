"""A machine with Debian 13's own OVN and two VMs, and the steps that exchange its daemons."""

import json
import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from tests.clients.machine import MAX_S

SUITE = "trixie"
PYOVN = "/opt/pyovn/bin/pyovn"
OVN_CTL = "/usr/share/ovn/scripts/ovn-ctl"
OVS_CTL = "/usr/share/openvswitch/scripts/ovs-ctl"
LOCAL_SOUTHBOUND = "unix:/run/ovn/ovnsb_db.sock"
NETWORK = """
ovn-nbctl lr-add r
for n in 1 2; do
    ovn-nbctl ls-add s$n -- lsp-add s$n vm$n -- lsp-set-addresses vm$n "02:00:00:00:00:0$n 10.0.$n.2" \
        -- lrp-add r r$n 02:00:00:00:01:0$n 10.0.$n.1/24 -- lsp-add s$n sr$n \
        -- set Logical_Switch_Port sr$n type=router addresses=router options:router-port=r$n
    ip netns add vm$n
    ip link add tap$n up type veth peer name eth0 address 02:00:00:00:00:0$n netns vm$n
    ip -n vm$n link set eth0 up
    ip -n vm$n address add 10.0.$n.2/24 dev eth0
    ip -n vm$n route add default via 10.0.$n.1
    ip netns exec vm$n ethtool -K eth0 tx off
    ovs-vsctl add-port br-int tap$n -- set Interface tap$n external_ids:iface-id=vm$n
done
ovn-nbctl lb-add ssh 10.0.9.9:22 10.0.2.2:22 -- ls-lb-add s1 ssh
ovn-nbctl acl-add s2 to-lport 2 'ip4.src == 10.0.1.2' allow-related -- acl-add s2 to-lport 1 ip4 drop
"""


def join(machine, datapath="netdev", remote=LOCAL_SOUTHBOUND, address="127.0.0.1"):
    machine.sh(
        f"ovs-vsctl set Open_vSwitch . external_ids:ovn-remote='\"{remote}\"' external_ids:ovn-encap-type=geneve "
        f"external_ids:ovn-encap-ip={address} external_ids:ovn-bridge-datapath-type={datapath}"
    )
    machine.until("ovs-ofctl show br-int")


def add_vms(machine):
    machine.sh(NETWORK)
    check_traffic(machine)


def check_traffic(machine):
    """Check that changes reach the host, and that the ACLs allow only one direction."""
    machine.until("ovn-nbctl --wait=hv --timeout=10 sync")
    machine.until("ip netns exec vm1 ping -c 1 -W 1 10.0.2.2")
    assert machine.run("ip netns exec vm2 ping -c 1 -W 0.3 10.0.1.2").returncode == 1


@contextmanager
def connection(machine, title):
    """A TCP connection that must survive the block."""
    shutil.copy(Path(__file__).with_name("connection.py"), machine.path("/root"))
    with ThreadPoolExecutor() as threads:
        result = threads.submit(machine.sh, "python3 connection.py", 3 * MAX_S)
        machine.until("test -e /run/connection")
        try:
            yield
            check_traffic(machine)
        finally:
            machine.sh("rm /run/connection")
        print(f"{title}: {result.result()}", end="", flush=True)


def take_step(machine, words):
    """Run `pyovn replace` or `pyovn restore`, and then the restarts that it prints. Returns its JSON."""
    plan = json.loads(machine.sh(f"{PYOVN} {words} --json"))
    for command in plan["restart"]:
        machine.sh(command)
    return plan


def runs_pyovn(machine, daemon):
    """Ask a daemon, or a server such as `ovnsb_db`."""
    target = f"/run/ovn/{daemon}.ctl" if daemon.endswith("_db") else daemon
    return "pyovn" in machine.until(f"{daemon[:3]}-appctl -t {target} version")


def check_status(machine):
    """Upstream's status commands, units and process names must work."""
    machine.sh(f"{OVS_CTL} status; {OVN_CTL} status_controller; {OVN_CTL} status_northd")
    assert machine.sh(f"{OVN_CTL} status_ovnnb; {OVN_CTL} status_ovnsb") == 2 * "running/active\n"
    for daemon in ("ovn-controller", "ovn-northd", "ovs-vswitchd", "ovsdb-server"):
        main_pid = machine.sh(f"systemctl is-active -q {daemon}; systemctl show --value -p MainPID {daemon}").strip()
        assert main_pid in machine.sh(f"pidof {daemon}").split()


def check_untouched(machine):
    """Nothing of a replacement is left."""
    packages = "openvswitch-common openvswitch-switch ovn-common ovn-central ovn-host"
    assert machine.sh(f"dpkg --verify {packages} | sed '/ c /d'; dpkg-divert --list '*pyovn*'") == ""
    assert not machine.path("/usr/lib/pyovn-replaced").exists()
