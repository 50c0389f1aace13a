"""Logical switches, routers and VMs. They are created with the command lines that an administrator would type, so simulated and real hosts
get the same configuration.
"""

from __future__ import annotations

import json
import re
import shlex
from collections import Counter
from collections.abc import Sequence
from itertools import combinations

from pyovn.lab.addressing import LabSwitch, mac_for, parse_address, parse_mac, parse_subnet
from pyovn.lab.guest.guest import Guest
from pyovn.lab.guest.packets import Address
from pyovn.lab.guest.routing import EVERYWHERE
from pyovn.lab.link import describe
from pyovn.lab.mistake import Mistake
from pyovn.lab.site import LabSite
from pyovn.lab.vm import Vm

NAME = re.compile(r"[A-Za-z][A-Za-z0-9_-]{0,12}")
"""Valid names of switches, routers and VMs. A VM's name is also the name of its network device, which Linux limits to 15 characters."""
OUTSIDE = "outside"
"""The name of the physical network that routers with an `outside` address connect to, and of the external machine on it."""
RESERVED = ("all", "default", "lo", "ens3", "eth0", "eth1", "br-int", "br-ex", "br-phy", OUTSIDE)
"""Names that the lab or the kernel reserves."""


def binding(device: str, port: str, *settings: str) -> str:
    """The command line that adds a device with these column settings to the integration bridge, as a logical port."""
    iface_id = f"external_ids:iface-id={json.dumps(port, ensure_ascii=False)}"
    return shlex.join(["ovs-vsctl", "add-port", "br-int", device, "--", "set", "interface", device, *settings, iface_id])


class Cloud(LabSite):
    """A `LabSite` that can create logical switches, routers and VMs, and keeps them by name."""

    bridge_settings = ""
    """Column settings that ovs-vsctl applies to every new bridge."""

    def __init__(self) -> None:
        super().__init__()
        self.switches: dict[str, LabSwitch] = {}
        self.routers: dict[str, str] = {}
        """For each router, the name of its gateway host, or "" if the router has no `outside` address."""
        self.vms: dict[str, Vm] = {}

    def device(self, name: str) -> Guest:
        """The simulated device of a VM, or a node's device on the underlay network."""
        raise Mistake(f"{name} is not simulated; run the system's tools there")

    def where(self, name: str, line: str) -> tuple[str, str]:
        """Translate a command line for a host or VM into the host to run it on, and the command line to run there."""
        vm = self.vms.get(name)
        return (vm.host, f"ip netns exec {name} sh -c {shlex.quote(line)}") if vm else (name, line)

    def why_not(self, source: str, destination: str, traffic: str = "icmp") -> str:
        """Explain why traffic from a VM to a VM or an address is blocked: a stopped host, a faulty cable, or the answer of `pyovn why`.
        Returns "" if no reason is found.
        """
        ends = [vm for vm in self.vms.values() if vm.name == source or destination in (vm.name, *map(str, vm.addresses))]
        hosts = sorted({vm.host for vm in ends})
        for host in self.stopped.intersection(hosts):
            return f"host {host} is off"
        switch = self.vms[source].switch
        if switch.covers(destination) and destination not in re.split(r'[\s"/]', self.nbctl("show")):
            return f"no port of switch {switch.name} has the address {destination}"
        cables = {name: self.cable(name) for name in (*(vm.name for vm in ends), *(hosts if len(hosts) > 1 else ()))}
        faults = [f"the cable of {name} is {describe(cable)}" for name, cable in cables.items() if not cable.up or cable.loss]
        asked = self.sh(self.hosts()[0], shlex.join(["pyovn", "why", "--json", source, destination, traffic]))
        answers = [json.loads(asked.out)] if asked.status and asked.out else []
        return "; ".join([*faults, *("unknown: " * (not each["certain"]) + each["sentence"] for each in answers)])

    def _check_name(self, name: str) -> None:
        if not NAME.fullmatch(name) or name in RESERVED:
            raise Mistake(f'"{name}" cannot be a name here; use up to 13 letters, digits, "-" and "_"')
        if any(name in taken for taken in (self.switches, self.routers, self.vms, self.addresses)):
            raise Mistake(f"{name} exists already; choose another name")

    def check_host(self, name: str) -> None:
        """Raise `Mistake` unless the node exists."""
        if name not in self.addresses:
            raise Mistake(f"there is no host {name}; the hosts are {', '.join(self.hosts())}")

    def switch(self, name: str, *subnets: str, dhcp: bool = False) -> LabSwitch:
        """Add a logical switch. Routers and VMs get addresses from its subnets. With `dhcp`, VMs obtain their IPv4 addresses by DHCP."""
        self._check_name(name)
        added = LabSwitch(name, tuple(map(parse_subnet, subnets)))
        if dhcp:
            added.dhcp = self._offer_dhcp(added)
        self.nbctl("ls-add", name)
        self.switches[name] = added
        return added

    def _offer_dhcp(self, switch: LabSwitch) -> str:
        subnet = next((subnet for subnet in switch.subnets if subnet.version == 4 and subnet.num_addresses > 2), None)
        if subnet is None:
            raise Mistake(f"switch {switch.name}: DHCP needs an IPv4 subnet; add one such as 10.0.0.0/24")
        options = {"server_id": subnet[1], "server_mac": mac_for([subnet[1]]), "router": subnet[1], "lease_time": 3600}
        return self.nbctl("create", "DHCP_Options", f"cidr={subnet}", *(f'options:{key}="{value}"' for key, value in options.items()))

    def find_switch(self, switch: LabSwitch | str) -> LabSwitch:
        """Look up a switch by name; a `LabSwitch` is accepted too."""
        name = switch if isinstance(switch, str) else switch.name
        if name not in self.switches:
            raise Mistake(f"there is no switch {name}; the switches are {', '.join(self.switches) or 'none yet'}")
        return self.switches[name]

    def acl(self, switch: LabSwitch | str, match: str, action: str, *, priority: int = 1000, direction: str = "to-lport") -> None:
        """Add an ACL to a switch."""
        self.nbctl("acl-add", self.find_switch(switch).name, direction, str(priority), match, action)

    def load_balancer(self, switch: LabSwitch | str, address: str, port: int, *backends: Vm) -> None:
        """Add a TCP load balancer to a switch. Connections to `address` and `port` go to the same port of the backend VMs."""
        version, name = parse_address(address).version, self.find_switch(switch).name
        own = (each for vm in backends for each in vm.addresses if each.version == version)
        vip, *ends = (f"[{each}]:{port}" if version == 6 else f"{each}:{port}" for each in (address, *own))
        self.nbctl("lb-add", f"{name}-{vip}", vip, ",".join(ends), "--", "ls-lb-add", name, f"{name}-{vip}")

    def vm(self, name: str, switch: LabSwitch | str, *, host: str = "", address: str = "", mac: str = "", image: str = "") -> Vm:
        """Start a VM on a new switch port of the same name.

        `host` defaults to the host with the fewest VMs, and `address` to the next free address of each subnet. With an `image`, a real
        network starts a container.
        """
        logical_switch = self.find_switch(switch)
        self._check_name(name)
        host = host or min(self.hosts(), key=Counter(vm.host for vm in self.vms.values()).__getitem__)
        self.check_host(host)
        addresses = (parse_address(address),) if address else logical_switch.free_addresses()
        fixed = [each for each in logical_switch.with_length(addresses) if not logical_switch.dhcp or ":" in each]
        mac = parse_mac(mac) if mac else mac_for(addresses, len(self.vms))
        logical_switch.give(name, *addresses, mac)
        options = ("--", "lsp-set-dhcpv4-options", name, logical_switch.dhcp) if logical_switch.dhcp else ()
        self.nbctl("lsp-add", logical_switch.name, name, "--", "lsp-set-addresses", name, " ".join([mac, *map(str, addresses)]), *options)
        self.add_namespace(host, name, image)
        self.plug(host, name, mac, fixed, port=name)
        vm = self.vms[name] = Vm(self, name, host, logical_switch, mac, addresses)
        if len(fixed) < len(addresses):
            self.sync()
            self.must(host, f"ip netns exec {name} dhclient {name}")
        self._route(vm)
        return vm

    def add_namespace(self, host: str, name: str, image: str = "") -> None:
        self.must(host, f"ip netns add {shlex.quote(name)}")

    def plug(self, host: str, name: str, mac: str, addresses: Sequence[str], *, port: str) -> None:
        """Create the device `name` in the namespace `name`, configure it, and bind it to the logical port `port`."""
        for line in self.new_device(name, port):
            self.must(host, line)
        settings = [["link", "set", "dev", "lo", "up"], ["link", "set", "dev", name, "address", mac, "up"]]
        settings += (["addr", "add", address, "dev", name, *["nodad"] * (":" in address)] for address in addresses)
        for words in settings:
            self.must(host, shlex.join(["ip", "-n", name, *words]))

    def new_device(self, name: str, port: str) -> Sequence[str]:
        """The command lines that create a VM's device and bind it to a logical port."""
        return binding(name, port, "type=internal"), shlex.join(["ip", "link", "set", "dev", name, "netns", name])

    def _route(self, vm: Vm) -> None:
        """Give the VM default routes through its switch's router, unless DHCP does."""
        for subnet, gateway in zip(vm.switch.subnets, vm.switch.gateways):
            if any(own in subnet for own in vm.addresses) and not (vm.switch.dhcp and gateway.version == 4):
                self.must(vm.host, f"ip -n {vm.name} route replace default via {gateway}")

    def router(self, name: str, *switches: LabSwitch | str, outside: str = "", gateway: str = "") -> None:
        """Add a router between switches.

        With an `outside` address, such as 172.16.0.10/24, the router also connects to the physical network `outside` through the host
        `gateway`, with SNAT. An external machine there has the network's first address.
        """
        self._check_name(name)
        connected = [self.find_switch(switch) for switch in switches]
        beyond = [self._outside(name, outside)] if outside else []
        self.check_host(gateway or self.hosts()[0])
        for switch in connected:
            if not switch.subnets:
                raise Mistake(f"switch {switch.name} has no subnet, so router {name} has no address there; give it one")
        for one, other in combinations([*connected, *beyond], 2):
            if any(a.version == b.version and (a[0] in b or b[0] in a) for a in one.subnets for b in other.subnets):
                raise Mistake(f"router {name} cannot tell {one.name} from {other.name}, whose subnets overlap; change one of them")
        self.nbctl("lr-add", name)
        for switch in connected:
            self._connect(name, switch, switch.free_addresses() if switch.gateways else switch.numbered(1))
        self.routers[name] = (gateway or self.hosts()[-1]) if outside else ""
        for physical in beyond:
            self._leave(name, connected, physical, parse_address(outside.partition("/")[0]))

    def _connect(self, router: str, switch: LabSwitch, addresses: tuple[Address, ...]) -> None:
        """Connect a switch to a router. The first router of a switch becomes the gateway of its VMs."""
        port, mac = f"{router}-{switch.name}", mac_for(addresses)
        switch.give(router, *addresses, mac)
        self.nbctl(
            "lrp-add", router, port, mac, *switch.with_length(addresses), "--", "lsp-add-router-port", switch.name,
            f"{switch.name}-{router}", port,
        )  # fmt: skip
        if not switch.gateways:
            switch.gateways = addresses
            for vm in self.vms.values():
                if vm.switch is switch:
                    self._route(vm)

    def _outside(self, router: str, address: str) -> LabSwitch:
        """The logical switch for the physical network `outside`: the existing one, or a new `LabSwitch` that is not in the northbound
        yet.
        """
        switch = self.switches.get(OUTSIDE) or LabSwitch(OUTSIDE, (parse_subnet(address, strict=False),))
        if parse_address(address.partition("/")[0]) in switch.numbered(1):
            raise Mistake(f"{switch.numbered(1)[0]} is the address of the external machine; give router {router} another one")
        return switch

    def _leave(self, router: str, switches: Sequence[LabSwitch], physical: LabSwitch, own: Address) -> None:
        """Connect a router to the physical network, with a gateway chassis, a default route and SNAT for its switches."""
        if OUTSIDE not in self.switches:
            self.connect_outside(physical.with_length(physical.numbered(1))[0])
            self.nbctl("ls-add", OUTSIDE, "--", "lsp-add-localnet-port", OUTSIDE, f"{OUTSIDE}-wire", OUTSIDE)
            self.switches[OUTSIDE] = physical
        self._connect(router, physical, (own,))
        self.nbctl("lrp-set-gateway-chassis", f"{router}-{OUTSIDE}", self.routers[router])
        self.nbctl("lr-route-add", router, str(EVERYWHERE[own.version]), str(physical.numbered(1)[0]))
        for subnet in (subnet for switch in switches for subnet in switch.subnets if subnet.version == own.version):
            self.nbctl("lr-nat-add", router, "snat", str(own), str(subnet))

    def connect_outside(self, address: str) -> None:
        """Connect every node to the physical network `outside` through a bridge br-ex, and add an external machine with `address` to
        that network.
        """
        self.machine(OUTSIDE)
        self.lan(OUTSIDE, (OUTSIDE, "eth0"), *((node, "eth1") for node in self.addresses))
        self.must(OUTSIDE, f"ip addr add {address} dev eth0")
        settings = self.bridge_settings and f" -- set bridge br-ex {self.bridge_settings}"
        for node in self.addresses:
            self.must(node, f"ovs-vsctl add-br br-ex{settings} -- add-port br-ex eth1")
            self.must(node, f"ovs-vsctl set open_vswitch . external_ids:ovn-bridge-mappings={OUTSIDE}:br-ex")
