"""Two real hosts in namespaces that have no way out. `internet`, the DNS server and the metadata service are inside
them.

vm1, meta on n1 ─ web ─ r1 ─ db ─ vm2 on n2       p1 on n1, p2 on n2 ─ VLAN 100
vm3 on n2       ─┘      └─ outside (gateway n1) ─ 172.16.0.1, which also has 1.1.1.1 and the DNS server 172.16.0.53

`node` is the port of n1 itself on `web`, and `p3` on n1 is on the network `outside`, with a gateway that OVN does not
know.
"""

import json
import sys
import time
from pathlib import Path
from typing import NamedTuple

from pyovn.lab.real.real_network import RealNetwork

PYOVN = Path(sys.executable).with_name("pyovn")
GUEST = f"{sys.executable} -I -S {Path(__file__).with_name('guest.py')}"
WIRES = "the wires"
METADATA = "169.254.169.254"
DNS_SERVER = "172.16.0.53"
HOST_ROUTE = "10.0.2.0/24 via 10.0.1.1"
PATIENCE_S = 60
QUIET = ">/dev/null 2>&1 </dev/null"


class Vm(NamedTuple):
    host: str
    switch: str
    subnet: str
    number: int
    subnet6: str = ""

    @property
    def mac(self):
        return f"02:00:00:00:{self.subnet.split('.')[2]:0>2}:{self.number:02}"

    @property
    def addresses(self):
        return [f"{self.subnet}.{self.number}", *([f"{self.subnet6}::{self.number}"] if self.subnet6 else [])]


VMS = {
    "vm1": Vm("n1", "web", "10.0.1", 11, "fd00:1"),
    "vm2": Vm("n2", "db", "10.0.2", 12, "fd00:2"),
    "vm3": Vm("n2", "web", "10.0.1", 13, "fd00:1"),
    "late": Vm("n2", "web", "10.0.1", 14),
    "meta": Vm("n1", "web", "10.0.1", 99),
    "p1": Vm("n1", "vlan", "172.16.5", 21),
    "p2": Vm("n2", "vlan", "172.16.5", 22),
    "p3": Vm("n1", "flat", "172.16.0", 23),
    "node": Vm("n1", "web", "10.0.1", 50),
}


class Traffic(NamedTuple):
    """`kind` is `icmp`, `tcp/80`, `metadata`, or `dns` with the name as the `target`."""

    sender: str
    target: str
    kind: str

    @property
    def question(self):
        if self.kind == "dns":
            return f"{self.sender} dns {self.target}"
        return f"{self.sender} metadata" if self.kind == "metadata" else " ".join(self)


class Site:
    def __init__(self, *, uses_own, first_steps=()):
        """`first_steps` run before the hosts have exchanged any packet."""
        net = self.net = RealNetwork(uses_own=uses_own)
        for number in (1, 2):
            net.node(f"n{number}", f"192.168.0.{number}", central=number == 1)
        for host, line in first_steps:
            net.must(host, line)
        net.overlay()
        self.is_in_userspace = bool(net.bridge_settings)
        # A veth pair passes segments of any size, which no wire does. The userspace datapath also leaves checksums
        # open.
        self._offloads = "tx off" if self.is_in_userspace else "tso off gso off"
        net.switch("web", "10.0.1.0/24", "fd00:1::/64")
        net.switch("db", "10.0.2.0/24", "fd00:2::/64")
        net.switch("vlan", "172.16.5.0/24")
        net.nbctl("ls-add", "flat", "--", "lsp-add-localnet-port", "flat", "flat-wire", "outside")
        net.router("r1", "web", "db", outside="172.16.0.10/24", gateway="n1")
        self.run("outside", f"ip address add 1.1.1.1/32 dev lo && ip address add {DNS_SERVER}/24 dev eth0")
        # Like a router, it answers ARP only for the addresses of its own link.
        self.run("outside", "sysctl -w net.ipv4.conf.all.arp_ignore=1")
        self.run("outside", f"ethtool -K eth0 {self._offloads}")
        self._add_ports()
        for name, vm in VMS.items():
            self._start(name, vm)
        self.run("outside", f"{GUEST} echo {QUIET} &")
        self.run("outside", self.filled("START_DNS"))
        self.run("n1", f"ip -n meta address add {METADATA}/32 dev eth0 && ip -n vm1 route add {METADATA} via 10.0.1.99")
        self.run("n2", "ovs-vsctl remove Interface t-late external_ids iface-id")
        net.sync()
        # Traffic that goes on whatever happens to the replies.
        self.run("n2", f"ip -n vm3 neighbor replace 10.0.1.11 lladdr {VMS['vm1'].mac} dev eth0 nud permanent")
        self.run("n2", f"ip netns exec vm3 ping -q -w 3600 -i 0.3 10.0.1.11 {QUIET} &")

    def _add_ports(self):
        commands = ["lsp-add-localnet-port vlan vlan-wire outside", "set Logical_Switch_Port vlan-wire tag_request=100"]
        routes = f'"{{{METADATA}/32,10.0.1.99, 0.0.0.0/0,10.0.1.1}}"'
        options = f"""options:dns_server={DNS_SERVER} options:router=10.0.1.1 options:server_id=10.0.1.1 options:lease_time=3600 \
            'options:server_mac="02:00:00:00:01:01"' 'options:classless_static_route={routes}'"""  # noqa: E501
        commands.append(f"--id=@dhcp create DHCP_Options cidr=10.0.1.0/24 {options}")
        for name, vm in VMS.items():
            addresses = f"'{vm.mac} {' '.join(vm.addresses)}'"
            commands += f"lsp-add {vm.switch} {name}", f"lsp-set-addresses {name} {addresses}"
            if name == "meta":
                commands.append("lsp-set-type meta localport")
                continue
            commands.append(f"lsp-set-port-security {name} {addresses}")
            if vm.switch == "web":
                commands.append(f"set Logical_Switch_Port {name} dhcpv4_options=@dhcp")
        self.run("n1", "ovn-nbctl -- " + " -- ".join(commands))
        rules = [f"pg-add guests {' '.join(VMS.keys() - {'meta'})}"]
        rules.append("acl-add guests from-lport 20 'inport == @guests && ip' allow-related")
        rules.append("acl-add guests to-lport 20 'outport == @guests && (icmp || tcp.dst == 80)' allow-related")
        rules.append("acl-add guests to-lport 10 'outport == @guests && ip' drop")
        self.run("n1", "ovn-nbctl -- " + " -- ".join(rules))

    def _plug_host(self, name, vm):
        settings = f"""type=internal 'mac="{vm.mac}"' external_ids:iface-id={name}"""
        self.run(vm.host, f"ovs-vsctl add-port br-int ovn0 -- set Interface ovn0 {settings}")
        self.run(vm.host, f"ip link set ovn0 address {vm.mac} up && ip address add {vm.addresses[0]}/24 dev ovn0")
        self.run(vm.host, f"ip route add {HOST_ROUTE}")

    def _start(self, name, vm):
        if name == "node":
            self._plug_host(name, vm)
            return
        lines = [
            f"ip netns add {name}",
            f"ip link add t-{name} up type veth peer name eth0 address {vm.mac} netns {name}",
        ]
        lines += f"ip -n {name} link set lo up", f"ip -n {name} link set eth0 up"
        lines.append(f"ip -n {name} address add {vm.addresses[0]}/24 dev eth0")
        if vm.switch != "vlan":
            lines.append(f"ip -n {name} route add default via {vm.subnet}.1")
        if vm.subnet6:
            lines += (
                f"ip -n {name} address add {vm.addresses[1]}/64 dev eth0 nodad",
                f"ip -n {name} route add default via {vm.subnet6}::1",
            )
        lines.append(f"ip netns exec {name} ethtool -K eth0 {self._offloads}")
        lines.append(f"ovs-vsctl add-port br-int t-{name} -- set Interface t-{name} external_ids:iface-id={name}")
        self.run(vm.host, " && ".join(lines))
        self.run(vm.host, f"ip netns exec {name} {GUEST} echo {QUIET} & echo $! >/run/tmp/{name}.pid")

    def filled(self, line):
        """Replace the upper-case names of devices and commands."""
        wires = self.net._wires
        names = {
            "UNDERLAY1": wires["n1"][0],
            "UNDERLAY2": wires["n2"][0],
            "PROVIDER1": wires["n1"][1],
            "GATEWAY": wires["outside"][0],
        }
        names["ENDPOINT"] = "br-phy" if self.is_in_userspace else "ens3"
        names["START_DNS"] = f"{GUEST} dns {DNS_SERVER} {QUIET} & echo $! >/run/tmp/dns.pid"
        names["START_METADATA"] = f"ip netns exec meta {GUEST} echo {QUIET} & echo $! >/run/tmp/meta.pid"
        for name, device in (("CARD_MAC", "eth1"), ("BRIDGE_MAC", "br-ex")):
            if name in line:
                names[name] = self.run("n1", f"cat /sys/class/net/{device}/address").strip()
        for name, value in names.items():
            line = line.replace(name, value)
        return line

    def run(self, place, line):
        if place == WIRES:
            return self.net._wiring(line)
        return self.net.must(place, line)

    def run_all(self, steps, keys=""):
        """Run the command lines of a fault. `keys` is the directory of the TLS files."""
        for place, line in steps:
            self.run(place, self.filled(line).replace("KEYS", keys))

    def works(self, traffic):
        """Whether the VM's own packets get through, also those of full size."""
        sender, target, kind = traffic
        address = "1.1.1.1" if target == "internet" else target
        if kind == "icmp":
            line = f"ping -c 1 -W 2 -M do -s {1452 if ':' in address else 1472} {address}"
        elif kind == "dns":
            server = (
                self.run("n1", "ovn-nbctl --bare --columns=options list DHCP_Options")
                .partition("dns_server=")[2]
                .split()[0]
            )
            line = f"{GUEST} resolve {server} {target}"
        else:
            line = f"{GUEST} fetch {address}"
        if sender == "node":
            return not self.net.sh(VMS[sender].host, line).status
        forget = f"ip -n {sender} route flush cache; ip -6 -n {sender} route flush cache"
        return not self.net.sh(VMS[sender].host, f"{forget}; ip netns exec {sender} {line}").status

    def comes_to_work(self, traffic, patience_s=PATIENCE_S):
        end = time.monotonic() + patience_s
        while not self.works(traffic):
            if time.monotonic() > end:
                return False
            time.sleep(1)
        return True

    def ask(self, traffic):
        """The answer of `pyovn why` on the sender's host, without any packet."""
        done = self.net.sh(VMS[traffic.sender].host, f"{PYOVN} why --json {traffic.question}")
        return _answer(done.out, done.err)

    def probe(self, traffic):
        """The answer of `pyovn why --probe` on the sender's host, with its exit `status` and its `seconds`."""
        start = time.monotonic()
        done = self.net.sh(VMS[traffic.sender].host, f"{PYOVN} why --json --probe {traffic.question}")
        return _answer(done.out, done.err) | {"status": done.status, "seconds": round(time.monotonic() - start, 1)}

    def follow(self, traffic, host):
        """The answer of the same command on a host that waits while the probe is sent again."""
        return self._while_waiting(f"--probe {traffic.question}", host, lambda: self.probe(traffic))

    def capture(self, question, host, place, line):
        """The answer of `pyovn why --capture` on a host, while a command line runs in some place."""
        return self._while_waiting(f"--capture {question}", host, lambda: self.net.sh(place, line))

    def _while_waiting(self, words, host, send):
        line = f"{PYOVN} why --json {words} >/run/tmp/answer 2>/run/tmp/errors </dev/null; touch /run/tmp/ended"
        self.run(host, f"rm -f /run/tmp/errors /run/tmp/ended; ({line}) {QUIET} &")
        self._await(host, "grep -qs waiting /run/tmp/errors || [ -e /run/tmp/ended ]")
        send()
        self._await(host, "[ -e /run/tmp/ended ]")
        return _answer(self.run(host, "cat /run/tmp/answer"), self.run(host, "cat /run/tmp/errors"))

    def _await(self, host, condition):
        self.run(host, f"for _ in $(seq {PATIENCE_S * 4}); do if {condition}; then exit; fi; sleep 0.25; done; exit 1")

    def doctor(self, host):
        """The exit status of `pyovn doctor --probe`, its faults, and the reasons why checks could not run."""
        done = self.net.sh(host, f"{PYOVN} doctor --json --probe --timeout=10")
        checks = json.loads(done.out)["checks"]
        return (
            done.status,
            [fault for check in checks for fault in check["faults"]],
            [check["not_checked"] for check in checks],
        )


def _answer(output, errors):
    """A refusal counts as an unknown answer."""
    return json.loads(output) if output else {"sentence": errors.strip(), "reached": False, "certain": False}
