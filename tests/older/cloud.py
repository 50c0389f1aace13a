"""Two hosts and a central node in network namespaces, whose daemons can come from any installation.

vm1 10.0.1.11 on hv1 ─ s1 ─ r ─ s2 ─ vm3 10.0.2.13 on hv2
vm2 10.0.1.12 on hv2 ─┘     │
                           pub ─ br-ex on hv1 ─ ext 198.51.100.9

The switches stay those of the first installation, because the userspace datapath cannot hand its connections over.
"""

import os
import shlex
import signal
import subprocess
import sys
from pathlib import Path

from tests.integration.needs import SYSTEM_PATH
from tests.leftovers import Processes
from tests.waiting import PATIENCE_S

OURS = Path(sys.executable).parents[1]
HOSTS = ("hv1", "hv2")
GUESTS = {
    "vm1": ("hv1", "br-int", "02:00:00:00:00:01", "10.0.1.11"),
    "vm2": ("hv2", "br-int", "02:00:00:00:00:02", "10.0.1.12"),
    "vm3": ("hv2", "br-int", "02:00:00:00:00:03", "10.0.2.13"),
    "ext": ("hv1", "br-ex", "02:00:00:00:00:09", "198.51.100.9"),
}
GROUP = "239.1.1.1"
QUERY_CYCLE_S = 2
"""The interval between IGMP queries, plus the time that a member may take to answer."""

ROUTER_PORTS = {"s1": "10.0.1.1", "s2": "10.0.2.1", "pub": "198.51.100.1"}
# The stateless ACLs are for the replies to a multicast ping, which belong to no connection.
NETWORK = """
lsp-add s1 vm1 -- lsp-set-addresses vm1 '02:00:00:00:00:01 10.0.1.11'
lsp-add s1 vm2 -- lsp-set-addresses vm2 '02:00:00:00:00:02 10.0.1.12'
lsp-add s2 vm3 -- lsp-set-addresses vm3 '02:00:00:00:00:03 10.0.2.13'
lsp-add pub uplink -- set Logical_Switch_Port uplink type=localnet addresses=unknown options:network_name=pub
lrp-set-gateway-chassis r-pub hv1
lr-nat-add r snat 198.51.100.1 10.0.0.0/16 -- lr-nat-add r dnat_and_snat 198.51.100.12 10.0.1.12
acl-add s1 from-lport 100 ip allow-related -- acl-add s1 to-lport 50 ip drop
acl-add s1 to-lport 100 'icmp4 || igmp || tcp.dst == 8080' allow-related
acl-add s1 from-lport 200 'icmp4 && ip4.src == 10.0.1.12 && ip4.dst == 10.0.1.11' allow-stateless
acl-add s1 to-lport 200 'icmp4 && ip4.src == 10.0.1.12 && ip4.dst == 10.0.1.11' allow-stateless
lb-add hairpin 10.0.9.1:80 10.0.1.11:8080 -- ls-lb-add s1 hairpin
lb-add sticky 10.0.9.2:80 10.0.1.12:8080,10.0.2.13:8080 -- ls-lb-add s1 sticky
set Load_Balancer sticky options:affinity_timeout=600
set Logical_Switch s1 other_config:mcast_snoop=true other_config:mcast_querier=true other_config:mcast_query_interval=1
set Logical_Switch s1 other_config:mcast_eth_src='"02:00:00:00:01:ff"' other_config:mcast_ip4_src=10.0.1.254
--id=@d create DHCP_Options cidr=10.0.1.0/24 options:server_id=10.0.1.1 options:lease_time=600 \
    options:server_mac='"02:00:00:00:01:00"' -- set Logical_Switch_Port vm1 dhcpv4_options=@d
"""
DETACH = "--detach --no-chdir -vconsole:off"


class Cloud:
    """An installation is a directory with `bin` and `share`. The tools are always those of the `first` one."""

    def __init__(self, folder, first):
        self.folder = folder
        self.first = first
        self.remotes = {name: f"unix:{folder}/central/ovn{name}_db.sock" for name in ("nb", "sb")}
        self._machines = []

    def namespace(self, machine):
        return f"pyovnolder{os.getpid()}{machine}"

    def spawn(self, machine, line, installation=None):
        root = installation or self.first
        directories = (f"{project}_{kind}DIR" for project in ("OVS", "OVN") for kind in ("RUN", "LOG", "DB", "SYSCONF"))
        environment = dict.fromkeys(directories, str(self.folder / machine))
        environment["PATH"] = f"{root}/bin:{root}/sbin:{SYSTEM_PATH}"
        words = ["ip", "netns", "exec", self.namespace(machine), *shlex.split(line)]
        return subprocess.Popen(
            words,
            env=environment,
            cwd=self.folder / machine,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def attempt(self, machine, line, installation=None):
        """Run a command, and return its exit status and its output."""
        process = self.spawn(machine, line, installation)
        output, _ = process.communicate(timeout=PATIENCE_S)
        return process.returncode, output

    def run(self, machine, line, installation=None):
        status, output = self.attempt(machine, line, installation)
        assert status == 0, f"{machine}# {line}\n{output}"
        return output

    def nbctl(self, line):
        return self.run("central", f"ovn-nbctl {line}")

    def start(self):
        for machine in ("central", *HOSTS, *GUESTS):
            (self.folder / machine).mkdir(parents=True)
            subprocess.run(["ip", "netns", "add", self.namespace(machine)], check=True)
            self._machines.append(machine)
            self.run(machine, "ip link set lo up")
        for name in self.remotes:
            self.run("central", f"ovsdb-tool create ovn{name}_db.db {self.first}/share/ovn/ovn-{name}.ovsschema")
            self._start_server(name, self.first)
        self.start_northd(self.first)
        self._configure_network()
        self.run("hv1", f"ip link add phy type veth peer name phy netns {self.namespace('hv2')}")
        for number, host in enumerate(HOSTS, 1):
            self._start_switch(host, f"192.0.2.{number}")
            self._start_controller(host, self.first)
        for guest, place in GUESTS.items():
            self._plug(guest, *place)
        self.run("vm2", "sysctl -w net.ipv4.icmp_echo_ignore_broadcasts=0")
        self.run("vm2", f"ip address add {GROUP}/32 dev eth0 autojoin")

    def close(self):
        for machine in self._machines:
            pids = subprocess.check_output(["ip", "netns", "pids", self.namespace(machine)]).split()
            with Processes(map(int, pids)) as processes:
                processes.kill()
            subprocess.run(["ip", "netns", "del", self.namespace(machine)], check=True)

    def _configure_network(self):
        self.nbctl("lr-add r")
        for number, (switch, address) in enumerate(ROUTER_PORTS.items()):
            self.nbctl(f"ls-add {switch} -- lrp-add r r-{switch} 02:00:00:00:01:0{number} {address}/24")
            columns = f"type=router addresses=router options:router-port=r-{switch}"
            self.nbctl(f"lsp-add {switch} {switch}-r -- set Logical_Switch_Port {switch}-r {columns}")
        for line in NETWORK.strip().splitlines():
            self.nbctl(f"-- {line}")

    def _start_switch(self, host, address):
        self.run(host, "ip link set phy up mtu 1600")
        self.run(host, "ethtool -K phy tx off")
        # The kernel sees the packets of a port of the userspace datapath too, and must not answer them.
        self.run(host, "sysctl -w net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.phy.rp_filter=1")
        self.run(host, f"ovsdb-tool create conf.db {self.first}/share/openvswitch/vswitch.ovsschema")
        self.run(host, f"ovsdb-server {DETACH} --pidfile --log-file --remote=punix:db.sock conf.db")
        self.run(host, "ovs-vsctl --no-wait init")
        self.run(host, f"ovs-vswitchd {DETACH} --pidfile --log-file")
        for bridge, mode in (("br-phy", "standalone"), ("br-ex", "standalone"), ("br-int", "secure")):
            self.run(host, f"ovs-vsctl add-br {bridge} -- set Bridge {bridge} datapath_type=netdev fail_mode={mode}")
        self.run(host, "ovs-vsctl add-port br-phy phy")
        self.run(host, f"ip address add {address}/24 dev br-phy")
        self.run(host, "ip link set br-phy up")
        self.set_on(host, f"system-id={host}", f"hostname={host}", f"ovn-remote={self.remotes['sb']}")
        self.set_on(host, "ovn-encap-type=geneve", f"ovn-encap-ip={address}", "ovn-bridge-mappings=pub:br-ex")

    def set_on(self, host, *settings):
        self.run(host, "ovs-vsctl set Open_vSwitch . " + " ".join(f"external_ids:{each}" for each in settings))

    def _plug(self, guest, host, bridge, mac, address):
        self.run(host, f"ip link add {guest} up type veth peer name eth0 netns {self.namespace(guest)}")
        self.run(guest, f"ip link set eth0 address {mac} mtu 1400 up")
        self.run(guest, "ethtool -K eth0 tx off")
        self.run(guest, f"ip address add {address}/24 dev eth0")
        self.run(guest, f"ip route add default via {address.rpartition('.')[0]}.1")
        self.run(host, f"ovs-vsctl add-port {bridge} {guest}")
        if bridge == "br-int":
            self.run(host, f"ovs-vsctl set Interface {guest} external_ids:iface-id={guest}")

    def _start_server(self, name, installation):
        base = self.folder / f"central/ovn{name}_db"
        files = f"--pidfile={base}.pid --log-file={base}.log --unixctl={base}.ctl"
        self.run("central", f"ovsdb-server {DETACH} {files} --remote=p{self.remotes[name]} {base}.db", installation)

    def _start_controller(self, host, installation):
        self.run(host, f"ovn-controller {DETACH} --pidfile --log-file", installation)

    def start_northd(self, installation, name="ovn-northd"):
        self.run("central", f"ovn-northd {DETACH} --pidfile={name}.pid --log-file={name}.log", installation)

    def stop(self, machine, name, command=None):
        """End a daemon by this management command, or else by a signal."""
        pid = int((self.folder / machine / f"{name}.pid").read_text())
        with Processes([pid]) as daemon:
            if command:
                self.run(machine, f"ovn-appctl -t {name} {command}")
            else:
                daemon.send(signal.SIGTERM)
            assert daemon.end_by_themselves()

    def replace_controller(self, host, installation):
        self.stop(host, "ovn-controller", "exit --restart")
        self._start_controller(host, installation)

    def replace_servers(self, installation):
        """Convert both databases to the installation's schemas, and serve them with its ovsdb-server."""
        for name in self.remotes:
            self.stop("central", f"ovn{name}_db")
            schema = f"{installation}/share/ovn/ovn-{name}.ovsschema"
            self.run("central", f"ovsdb-tool convert ovn{name}_db.db {schema}", installation)
            self._start_server(name, installation)

    def replace_central_node(self, installation):
        self.stop("central", "ovn-northd")
        self.replace_servers(installation)
        self.start_northd(installation)

    def northd_status(self):
        return self.run("central", "ovn-appctl -t ovn-northd status")
