"""Replaces and restores Debian 13's ovs-vswitchd on the kernel module. test_replace.py runs this in QEMU.

The argument is the machine's root, with the bundle.
"""

import subprocess
import sys
import tempfile
from contextlib import closing
from pathlib import Path

from tests.clients import upstream_host as host
from tests.clients.machine import Machine

PREPARE = "mount -t cgroup2 cgroup2 /sys/fs/cgroup; modprobe -a openvswitch veth geneve"
BRIDGE = "ovs-vsctl add-br br-ex; ip address add 192.0.2.1/24 dev br-ex; ovs-ofctl add-flow br-ex udp,actions=drop"
STATE = "ip -o -4 address show br-ex; ovs-ofctl --no-stats --sort dump-flows br-ex"


def exchange_switch(machine):
    machine.boot()
    host.join(machine, "system")
    host.add_vms(machine)
    machine.sh(BRIDGE)
    before = machine.sh(STATE)

    def check(is_ours):
        assert host.runs_pyovn(machine, "ovs-vswitchd") == is_ours
        assert "tap1" in machine.sh("ovs-dpctl show")
        assert machine.sh(STATE) == before
        host.check_status(machine)

    with host.connection(machine, "replace ovs-vswitchd"):
        host.take_step(machine, "replace ovs-vswitchd")
    check(True)

    with host.connection(machine, "reload openvswitch-switch"):
        machine.sh("systemctl reload openvswitch-switch")
    check(True)
    assert machine.sh("ovs-vsctl get Open_vSwitch . ovs_version") == '"3.7.0"\n'

    with host.connection(machine, "restore ovs-vswitchd"):
        host.take_step(machine, "restore ovs-vswitchd")
    check(False)
    host.check_untouched(machine)


if __name__ == "__main__":
    subprocess.run(["sh", "-ec", PREPARE], check=True)
    with closing(Machine(sys.argv[1], Path(tempfile.mkdtemp()), None)) as made:
        exchange_switch(made)
