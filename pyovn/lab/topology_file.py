"""Builds the network of a topology file in the lab: the hosts, VMs and cables around the rows of `pyovn.topology`."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from pathlib import Path

from pyovn.core.mistake import Mistake
from pyovn.lab.compute import VM_ACTIONS, Compute
from pyovn.lab.dry_run import DryRun
from pyovn.lab.names import SHORT_NAME
from pyovn.lab.network import Network
from pyovn.lab.page.encoding import decode
from pyovn.schemas import nb
from pyovn.topology.addressing import parse_interface
from pyovn.topology.file import Topology, each_of, read_topology
from pyovn.topology.formats import at
from pyovn.topology.layout import Layout, Router, Switch
from pyovn.topology.names import OUTSIDE
from pyovn.topology.script import Script, dhcp_options
from pyovn.topology.steps import Step

SUFFIXES = (".toml", ".yaml", ".yml")
IMAGE = re.compile(r"(?:\w[\w./:@-]*)?", re.ASCII)
MAX_HOSTS = 250
MAX_PHYSICAL_NETWORKS = 16
MAX_PARTS = 1000
"""The maximum number of switches, of routers, and of VMs in a topology."""
SMALL = """\
hosts = 2

[switch.web]
subnet = "10.0.1.0/24"
vms = ["vm1", "vm2"]

[switch.db]
subnet = "10.0.2.0/24"
vms = ["db1", "db2"]

[router.r1]
switches = ["web", "db"]
outside = "172.16.0.10/24"
"""
"""The default topology, used when no file is given."""

Progress = Callable[[str], None]


def load(topology: str | Path) -> Network:
    """Build the simulated network of a topology file, given as its text or path.

    Raises `TopologyFileError`, with the line number, if the file is invalid.
    """
    if isinstance(topology, Path) or ("\n" not in topology and topology.lower().endswith(SUFFIXES)):
        topology = decode(Path(topology).read_bytes())
    return simulated(read(topology))


def simulated(topology: Topology) -> Network:
    """Build the network in this process."""
    network = Network()
    build(topology, network)
    return network


def read(text: str) -> Topology:
    """Parse a topology file, and check with a dry run that the network can be built.

    Raises `TopologyFileError` with the line number and a remedy.
    """
    topology = read_topology(text)
    _check_hosts(topology)
    _check_size(topology)
    build(topology, DryRun())
    return topology


def _check_hosts(topology: Topology) -> None:
    names = topology.hosts
    with at(topology.lines, "hosts"):
        if not 1 <= len(names) <= MAX_HOSTS:
            raise Mistake(f"a network has 1 to {MAX_HOSTS} hosts")
        for name in names:
            if not SHORT_NAME.fullmatch(name) or name == OUTSIDE or names.count(name) > 1:
                raise Mistake(
                    f'"{name}" cannot be a name here; each host needs its own, of up to 13 letters, digits, "-" and "_"'
                )


def _check_size(topology: Topology) -> None:
    with at(topology.lines, "physical"):
        if len(topology.physical_networks) > MAX_PHYSICAL_NETWORKS:
            raise Mistake(f"a network has at most {MAX_PHYSICAL_NETWORKS} physical networks")
    vms = {*topology.vms, *(name for switch in topology.switches.values() for name in switch.vms)}
    for what, count in (("switches", len(topology.switches)), ("routers", len(topology.routers)), ("VMs", len(vms))):
        with at(topology.lines, "router" if what == "routers" else "switch"):
            if count > MAX_PARTS:
                raise Mistake(f"a network has at most {MAX_PARTS:,} {what}, not {count:,}")


def build(
    topology: Topology,
    cloud: Compute,
    progress: Progress = lambda text: None,
    warn: Callable[[str], None] = lambda text: None,
) -> None:
    """Create the topology's hosts, switches, VMs and routers, run its commands, and set its cables."""
    lines = topology.lines
    # The lab's tunnels have room for the VMs' usual MTU, and its chassis have the names of their hosts.
    script = Script(Layout(topology), tunnel_mtu=0, real_chassis=False)
    _add_hosts(topology, cloud, progress)
    builder = _Builder(script, cloud)
    for switch in script.layout.switches.values():
        if not switch.is_implied:
            builder.add_switch(switch)
    for number, name in enumerate(script.vms, 1):
        progress(f"VM {name} ({number} of {len(script.vms)})")
        builder.add_vm(name)
    for router in script.layout.routers.values():
        progress(f"router {router.name}")
        builder.add_router(router)
    builder.run(script.services)
    for line in topology.commands:
        name, _, command = line.partition(" ")
        with at(lines, "commands"):
            if name == "ovn-nbctl" and not cloud.has(name):
                name, command = cloud.hosts()[0], line
            if name == "vm" and not cloud.has(name):
                cloud.run_vm_command(command.split())
                continue
            if name in VM_ACTIONS and not cloud.has(name):
                cloud.run_vm_action(name, command.split())
                continue
            if not cloud.has(name):
                raise Mistake(f'"{line}" does not begin with a host or VM; the hosts are {", ".join(cloud.hosts())}')
            cloud.sync()
            if warnings := cloud.replay(name, command):
                warn(f"{name}# {command}: {warnings.strip()}")
    cloud.sync()
    if isinstance(cloud, Network):
        cloud.await_elections()
    for name, settings in topology.cables.items():
        with at(lines, "cable", name):
            cloud.cable(name, *settings.split())


def _add_hosts(topology: Topology, cloud: Compute, progress: Progress) -> None:
    lines = topology.lines
    for number, name in enumerate(topology.hosts, 1):
        progress(f"host {name} ({number} of {len(topology.hosts)})")
        cloud.node(name, f"192.168.0.{number}", central=number == 1)
    progress("tunnels")
    cloud.overlay()
    for name, physical in topology.physical_networks.items():
        with at(lines, "physical", name, "hosts"):
            if physical.hosts == []:
                raise Mistake(f"physical network {name} has no hosts; name some, or leave the key out for all")
        with at(lines, "physical", name):
            has_switch = any(switch.physical == name for switch in topology.switches.values())
            cloud.physical_network(name, *(physical.hosts or ()), router=physical.router, machine=has_switch)
    for name, host in topology.host_parts.items():
        with at(lines, "host", name):
            cloud.configure_host(name, {key: _setting_text(value) for key, value in host.external_ids.items()})


def _setting_text(value: str | int | bool) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


class _Builder:
    """Runs the steps of a script, and adds the machines that they need."""

    def __init__(self, script: Script, cloud: Compute) -> None:
        self._script = script
        self._topology = script.layout.topology
        self._lines = self._topology.lines
        self._cloud = cloud
        self._uuids: dict[str, str] = {}
        self._physical_networks = set(self._topology.physical_networks)

    def run(self, steps: Iterable[Step]) -> None:
        for step in steps:
            with at(self._lines, *step.key):
                printed = self._cloud.nbctl(*step.resolved(self._uuids))
            if step.makes:
                self._uuids[step.makes] = printed

    def add_switch(self, switch: Switch) -> None:
        with at(self._lines, *switch.key):
            if not switch.part.physical or switch.name != OUTSIDE:
                self._cloud.check_new_name(switch.name, nb.LogicalSwitch)
            if switch.part.physical:
                self._add_provider_network(switch)
            self.run(self._script.switches[switch.name])
            built = self._cloud.note_switch(switch.name, switch.subnets)
        built.dhcp = self._uuids.get(dhcp_options(switch.name, 4), "")
        if switch.part.physical or switch.gateway_port:
            built.planned_gateways = switch.gateways

    def _has_derived_router(self, switch: Switch) -> bool:
        """Whether the lab gives the addresses of a provider network's router to the machine on it."""
        stated = self._topology.physical_networks.get(switch.part.physical)
        return stated is None or not stated.router

    def _add_provider_network(self, switch: Switch) -> None:
        network = switch.part.physical
        if network not in self._physical_networks:
            self._physical_networks.add(network)
            self._cloud.physical_network(network, machine=True)
        if self._has_derived_router(switch):
            addresses = [f"{each}/{switch.subnet_of(each).prefixlen}" for each in switch.gateways]
            self._cloud.add_physical_router(network, addresses, switch.part.vlan or 0)

    def add_vm(self, name: str) -> None:
        cloud = self._cloud
        vm = self._script.layout.vms[name]
        with at(self._lines, "vm", name, "image"):
            if not IMAGE.fullmatch(vm.part.image):
                raise Mistake(f'"{vm.part.image}" is not the name of an image, such as docker.io/library/alpine')
        with at(self._lines, *vm.key):
            switch = cloud.find_switch(vm.switch.name)
            host = cloud.host_for_new_vm(name, switch, vm.part.host)
            self.run([self._script.vms[name]])
            cloud.boot_on_own_port(name, switch, host, image=vm.part.image)

    def add_router(self, router: Router) -> None:
        cloud = self._cloud
        outside = router.outside
        with at(self._lines, "router", router.name):
            cloud.check_new_name(router.name, nb.LogicalRouter)
            for host in filter(None, _gateway_hosts(router)):
                cloud.check_host(host)
            if outside is not None:
                self._check_outside(router)
        steps = self._script.routers[router.name]
        inner_steps = 1 + len(router.inner_ports)
        self.run(steps[:inner_steps])
        if outside is not None and outside.switch.key[:2] == ("router", router.name):
            self.add_switch(outside.switch)
        self.run(steps[inner_steps:])
        cloud.registry.own_routers.add(router.name)
        with at(self._lines, "router", router.name):
            for port in router.inner_ports:
                if port is port.switch.gateway_port:
                    cloud.route_vms_of(cloud.find_switch(port.switch.name))
            if outside is not None and not outside.switch.is_implied and self._has_derived_router(outside.switch):
                self._route_back(router)

    def _check_outside(self, router: Router) -> None:
        """A router's default route leads to the first address of the network `outside`, where a machine must be."""
        assert router.outside is not None
        switch = router.outside.switch
        physical_networks = self._topology.physical_networks
        if switch.is_implied and OUTSIDE in physical_networks:
            next_hop = switch.gateway_in(switch.subnets[0])
            stated = physical_networks[OUTSIDE].router
            if not stated or parse_interface(stated)[0] != next_hop:
                wanted = f"{next_hop}/{switch.subnets[0].prefixlen}"
                raise Mistake(
                    f'router {router.name} routes via {next_hop}; give [physical.{OUTSIDE}] router = "{wanted}"'
                )
        for name, physical in physical_networks.items():
            if not physical.router or (name != switch.part.physical and not switch.is_implied):
                continue
            address, _ = parse_interface(physical.router)
            if address in router.outside.addresses:
                raise Mistake(
                    f"{address} is the address of the external machine; give router {router.name} another one"
                )

    def _route_back(self, router: Router) -> None:
        """Give the external machine the routes that a real one needs for the subnets without SNAT."""
        assert router.outside is not None
        machine = router.outside.switch.part.physical
        translated = {step.words[-1] for step in self._script.routers[router.name] if step.key[-1] == "snat"}
        for subnet in (subnet for port in router.inner_ports for subnet in port.switch.subnets):
            via = router.outside.address_in(subnet.version)
            if via is not None and str(subnet) not in translated:
                self._cloud.must(machine, f"ip route replace {subnet} via {via}")


def _gateway_hosts(router: Router) -> list[str]:
    stated = router.part.gateway
    return list(stated) if isinstance(stated, dict) else each_of(stated)
