"""Gateways and a compute host with real daemons, for the tests and the benchmark of gateways that yield."""

import contextlib
import os
import tempfile
from pathlib import Path
from typing import NamedTuple

from tests.clouds import probes
from tests.clouds.machines import INSTALLATION, Machine
from tests.clouds.ovn import Central, Host
from tests.clouds.site import UPLINK, UPLINK6, Site
from tests.waiting import eventually

FAILOVER = "ovn-uplink-failover"
PROBE = "ovn-uplink-probe"
DRAIN = "ovn-gateway-drain"
PYOVN = INSTALLATION / "bin/pyovn"
"""The command, also on a host whose other programs are upstream's."""
VM_ADDRESS = "10.0.0.5"
ROUTERS_IN_A_COMMIT = 25


class Router(NamedTuple):
    """A router with a switch, and a floating IP for the switch's only port."""

    number: int

    @property
    def name(self):
        return f"r{self.number}"

    @property
    def gateway_port(self):
        return f"cr-{self.name}-public"

    @property
    def floating_ip(self):
        return self.public_address(128)

    def public_address(self, block):
        return f"172.24.{block + self.number // 250}.{1 + self.number % 250}"

    def mac(self, kind):
        return f"02:00:00:{kind:02x}:{self.number >> 8:02x}:{self.number & 255:02x}"


class Gateways:
    """The routers prefer the gateway `first` to `standby`, unless they are spread. Their VMs are on the host `compute`.

    `upstream` is the directory of upstream's installation, if its daemons are to run instead of ours.
    """

    def __init__(self, site, upstream, *, on_module=False, gateways=2):
        self.site = site
        self.fabric = site.fabric
        self.outside = site.outside
        self.central = site.add(Central(site.directory, site.fabric, upstream))
        self.hosts = [
            site.add(Host(site.directory, site.fabric, number, upstream=upstream, on_module=on_module))
            for number in range(1, gateways + 2)
        ]
        self.first, self.standby, *_, self.compute = self.hosts
        self.gateways = tuple(self.hosts[:-1])
        self.vms = {}
        if upstream:
            self.outside.complete_checksums("public")
        self.outside.sh("ip route add 172.24.0.0/16 dev public")
        self.central.nbctl(
            "ls-add public -- lsp-add-localnet-port public uplink public "
            "-- set Logical_Switch public other_config:broadcast-arps-to-all-routers=false"
        )

    def add_routers(self, count, *, is_spread=False):
        """Spread routers prefer each gateway in turn."""
        routers = [Router(number) for number in range(count)]
        for start in range(0, count, ROUTERS_IN_A_COMMIT):
            commands = []
            for router in routers[start : start + ROUTERS_IN_A_COMMIT]:
                commands += self._commands_for(router, router.number if is_spread else 0)
            self.central.nbctl(" -- ".join(commands))
        return routers

    def _commands_for(self, router, shift):
        """The router has Neutron's options, without which each router would learn the addresses of all others."""
        name = router.name
        addresses = f"{router.public_address(64)}/16 2001:db8:4::1:{router.number}/64"
        options = "options:dynamic_neigh_routers=true options:always_learn_from_arp_request=false"
        priorities = {
            gateway.chassis: 10 * (len(self.gateways) - (place - shift) % len(self.gateways))
            for place, gateway in enumerate(self.gateways)
        }
        return [
            f"lr-add {name} -- set Logical_Router {name} {options}",
            f"lrp-add {name} {name}-public {router.mac(1)} {addresses}",
            f"lsp-add-router-port public public-{name} {name}-public",
            f"set Logical_Switch_Port public-{name} options:nat-addresses=router",
            *(f"lrp-set-gateway-chassis {name}-public {host} {priority}" for host, priority in priorities.items()),
            f"ls-add {name} -- lrp-add {name} {name}-inside {router.mac(2)} 10.0.0.1/24",
            f"lsp-add-router-port {name} inside-{name} {name}-inside",
            f"lsp-add {name} vm{router.number} -- lsp-set-addresses vm{router.number} '{router.mac(3)} {VM_ADDRESS}'",
            f"lr-route-add {name} 0.0.0.0/0 {UPLINK}",
            f"lr-nat-add {name} dnat_and_snat {router.floating_ip} {VM_ADDRESS}",
        ]

    def boot(self, router):
        name = f"vm{router.number}"
        vm = self.vms[router] = self.site.add(Machine(self.site.directory, name))
        self.compute.sh(
            f"ip link add {name} up type veth peer name eth0 mtu 1400 address {router.mac(3)} netns {vm.namespace}"
        )
        vm.sh(f"ip link set eth0 up; ip address add {VM_ADDRESS}/24 dev eth0; ip route add default via 10.0.0.1")
        if self.compute.upstream:
            vm.complete_checksums("eth0")
        self.compute.vsctl(f"add-port br-int {name} -- set Interface {name} external_ids:iface-id={name}")
        vm.serve()

    def tolerate_pauses(self):
        """A host then counts as dead after six seconds of silence. After the usual three, it may only lack a CPU."""
        self.central.nbctl("set NB_Global . options:bfd-min-rx=500 options:bfd-mult=12")

    def configure(self, key, value):
        for gateway in self.gateways:
            gateway.configure(key, value)

    def bring_back(self):
        """Let the first gateway return without waiting for its uplinks to prove stable."""
        self.configure(PROBE, None)
        self.configure(FAILOVER, "false")
        self.await_service_by(self.first)
        self.configure(FAILOVER, None)

    def await_sessions(self):
        """Until all BFD sessions are up, the gateway ports may change hands."""
        for host in self.hosts:
            eventually(lambda host=host: self.sessions_up(host) == len(self.gateways))

    def sessions_up(self, host):
        return host.vsctl("--bare --columns=bfd_status find Interface bfd:enable=true").split().count("state=up")

    def await_claims_by(self, gateway):
        wanted = self.central.sbctl(f"get Chassis {gateway.chassis} _uuid")
        command = "--format=csv --no-headings --columns=chassis find Port_Binding type=chassisredirect"
        eventually(lambda: set(self.central.sbctl(command).split()) == {wanted})

    def await_service_by(self, gateway):
        """Wait until the gateway has claimed all routers, and their traffic passes in both directions."""
        self.await_claims_by(gateway)
        for router, vm in self.vms.items():
            # The inbound traffic comes first, because outbound traffic would show the physical network the way.
            await_answer(self.outside, router.floating_ip)
            await_answer(vm, UPLINK)

    def claims(self):
        """How often the gateways have claimed a gateway port."""
        return sum(gateway.log("ovn-controller.log").count("-public: Claiming") for gateway in self.gateways)


def await_answer(machine, address):
    eventually(lambda: probes.probe(machine, address, "udp/5000", answer_s=0.5))


def next_hop(version):
    """The value of `ovn-uplink-probe` for the physical router."""
    return f"public:{UPLINK if version == 4 else UPLINK6}"


def yields_ports(gateway):
    status = gateway.gateway_status()
    return status["is_yielding"] or status["has_handed_over"]


def findings_of(gateway):
    return "\n".join(finding["sentence"] for finding in gateway.gateway_status()["findings"])


def replace_controller(host, programs=INSTALLATION / "bin"):
    """Run the ovn-controller in the directory `programs`, by default the tested one. The host's flows stay."""
    process = f"/proc/{host.pid_of('ovn-controller')}"
    host.sh("ovn-appctl -t ovn-controller exit --restart")
    eventually(lambda: not os.path.exists(process))
    host.sh(f"{programs}/ovn-controller unix:$OVS_RUNDIR/db.sock --detach --pidfile --log-file -vconsole:off")


@contextlib.contextmanager
def running_gateways(upstream=None, *, on_module=False, gateways=2):
    # The directory has a short path, for the sake of its Unix sockets.
    with (
        tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory,
        contextlib.closing(Site(Path(directory))) as site,
    ):
        yield Gateways(site, upstream, on_module=on_module, gateways=gateways)
