"""Several test machines with systemd on one Ethernet, and a check that their VMs and containers reach each other."""

import re
import shutil
import subprocess
from itertools import permutations
from typing import NamedTuple

from tests.clients.machine import Machine
from tests.docs.pages import blocks

VM = """
ip netns add vm{0}
ip link add vm{0} up type veth peer name eth0 address 02:00:00:00:00:0{0} netns vm{0}
ip -n vm{0} address add 10.0.0.{0}/24 dev eth0
ip -n vm{0} link set eth0 up
ip -n vm{0} route add default via 10.0.0.254
ovs-vsctl --may-exist add-port br-int vm{0} -- set Interface vm{0} external_ids:iface-id=vm{0}
"""


class Workload(NamedTuple):
    """A VM or container that must reach all others."""

    host: str
    enter: str
    """The command prefix that runs a command inside the workload."""
    address: str
    start: str
    """The commands that start the workload, both initially and after a reboot."""


class Deployment:
    """The machines host1, host2 and so on.

    Each has eth0 with the address 192.0.2.N and eth1 without an address, all on one Ethernet.
    """

    def __init__(self, lower, folder, package, count):
        self.machines = {
            f"host{n}": Machine(lower, folder / f"host{n}", package, f"host{n}") for n in range(1, count + 1)
        }
        self.workloads = {}
        self.token = ""
        """The latest invitation token in the output of `follow`."""
        for name in self.machines:
            (folder / name).mkdir()
        # The network namespace with the Ethernet bridge exists until `close` closes this process's standard input.
        script = "ip link add lan up type bridge; ip address add 198.51.100.1/24 dev lan; echo; exec cat"
        self._lan = subprocess.Popen(
            ["unshare", "--net", "sh", "-ec", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )
        assert self._lan.stdout.readline()

    def __getitem__(self, name):
        return self.machines[name]

    def close(self):
        for machine in self.machines.values():
            machine.close()
        self._lan.communicate()

    def on_lan(self, script):
        """Run commands at 198.51.100.1, a machine outside the deployment."""
        return subprocess.run(
            ["nsenter", f"--target={self._lan.pid}", "--net", "sh", "-ec", script], capture_output=True, text=True
        )

    def boot(self, name):
        """Start a machine, and connect its two NICs to the Ethernet."""
        machine = self[name]
        number = name.removeprefix("host")
        machine.boot()
        for nic in (0, 1):
            peer = f"name eth{nic} address 02:00:00:01:0{nic}:0{number} netns {machine.pid}"
            done = self.on_lan(f"ip link add p{machine.pid}-{nic} master lan up type veth peer {peer}")
            assert done.returncode == 0, done.stderr
        machine.sh(f"ip address add 192.0.2.{number}/24 dev eth0; ip link set eth0 up; ip link set eth1 up")

    def provide(self, name, package):
        """Copy a package to /root/dist on a machine, where `make deb` would put it."""
        self[name].sh("rm -rf dist; mkdir dist")
        shutil.copy(package, self[name].path("/root/dist"))

    def add(self, name, workload):
        self[workload.host].sh(workload.start)
        self.workloads[name] = workload

    def add_container(self, n):
        """A container on host N, on the network net0 of the containers guide."""
        run = (
            f"podman run -d --replace --stop-timeout=0 --name web{n} --cap-add NET_RAW --network net0 --ip "
            f"10.5.0.20{n} busybox sleep 1d"
        )
        self.add(f"web{n}", Workload(f"host{n}", f"podman exec web{n}", f"10.5.0.20{n}", run))

    def add_vm(self, n):
        """A VM on host N, on the logical switch sw0."""
        self["host1"].sh(f"ovn-nbctl lsp-add sw0 vm{n} -- lsp-set-addresses vm{n} '02:00:00:00:00:0{n} 10.0.0.{n}'")
        self.add(f"vm{n}", Workload(f"host{n}", f"ip netns exec vm{n}", f"10.0.0.{n}", VM.format(n)))

    def forget(self, host):
        """Stop checking the traffic of a host's workloads."""
        self.workloads = {name: workload for name, workload in self.workloads.items() if workload.host != host}

    def follow(self, page, *headings, on=""):
        """Run the code blocks under these headings of a guide; returns their output.

        Each block runs on the machine `on`, or by default on the host that its `# on HOST` line names.
        """
        printed = ""
        for block in blocks(page, *headings):
            block = block.replace("ovn-ctl join TOKEN", "ovn-ctl --enable join TOKEN").replace("TOKEN", self.token)
            printed += self[on or re.match(r"# on (\w+)", block)[1]].sh(block)
            self.token = [self.token, *re.findall(r"^ovn1\.\S+", printed, re.M)][-1]
        return printed

    def check_traffic(self):
        """Check that all hosts apply northbound changes, and that each workload can ping every other."""
        if self.workloads:
            self["host1"].until("ovn-nbctl --wait=hv --timeout=10 sync")
        for source, target in permutations(self.workloads.values(), 2):
            self[source.host].until(f"{source.enter} ping -c 1 -W 1 {target.address}")
