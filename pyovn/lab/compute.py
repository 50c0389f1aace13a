"""The life of a VM after its first start: it stops, starts again, migrates and is removed.

A live migration takes the steps of a cloud. The port requests both hosts, and the target plugs the interface of a
paused twin. Then the VM takes the twin's place, and its RARP activates the port there. At last the port requests only
the target, and the source unplugs its interface.
"""

from __future__ import annotations

import json
import shlex
from abc import abstractmethod
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress

from pyovn.core.arguments import text_of
from pyovn.core.listing import some_of
from pyovn.core.mistake import Mistake, Refused
from pyovn.lab.cloud import Cloud
from pyovn.lab.link import describe
from pyovn.lab.site import locked
from pyovn.lab.switches import rows_of, rows_with
from pyovn.lab.vm import Vm
from pyovn.schemas import nb

VM_ACTIONS = {
    "stop": "VM",
    "start": "VM",
    "remove": "VM",
    "migrate": "VM HOST [prepare]",
    "drain": "HOST [HOST] [--gateway]",
}
"""The commands of `run_vm_action`, with their arguments."""
REQUESTED_CHASSIS = "requested-chassis"
ACTIVATION_STRATEGY = "activation-strategy"


class Compute(Cloud):
    """A `Cloud` whose VMs can stop, start and move."""

    def __init__(self) -> None:
        super().__init__()
        self.leftovers: dict[str, list[str]] = {}
        """For each host that is off, the namespaces of the VMs that have left it since."""

    @abstractmethod
    def _stop_host(self, host: str, daemon: str) -> None: ...

    @abstractmethod
    def _start_host(self, host: str, daemon: str) -> None:
        """Start a host or daemon. For a whole host, call `_update_interfaces` before ovn-controller runs."""

    @abstractmethod
    def _check_movable(self, vms: Sequence[Vm]) -> None:
        """Raise `Mistake` unless `_hand_over` can move these VMs."""

    @abstractmethod
    def _hand_over(self, vms: Sequence[Vm]) -> None:
        """Exchange the first VM with its twin on the target, and send its RARP there. The others are nested in it."""

    def running_vms(self) -> list[Vm]:
        return [vm for vm in self.vms.values() if vm.is_running]

    def vms_on(self, host: str) -> list[Vm]:
        """The VMs of a host that are not stopped."""
        return [vm for vm in self.running_vms() if vm.host == host]

    def _find_vm(self, vm: Vm | str) -> Vm:
        name = vm.name if isinstance(vm, Vm) else text_of(vm, "a VM or its name")
        found = self.find(name)
        if not found.namespace:
            raise Mistake(f"{name} is not a VM")
        return found

    def _port_of(self, vm: Vm) -> nb.LogicalSwitchPort | None:
        return next(iter(rows_with(self.northbound(), nb.LogicalSwitchPort, "name", vm.port)), None)

    def _nested_in(self, parent: Vm) -> list[Vm]:
        ports = rows_of(self.northbound(), nb.LogicalSwitchPort).values()
        names = {port.name for port in ports if port.parent_name == parent.port}
        return [vm for vm in self.vms.values() if vm.port in names and vm.host == parent.host and vm is not parent]

    # Stopping and starting

    @locked
    def stop(self, host: Vm | str, daemon: str = "") -> None:
        """Stop a host or VM as by a power cut, or kill one of a host's daemons."""
        if isinstance(host, str) and (daemon or self.is_host(host) or not self.has(host)):
            self._stop_host(host, daemon)
        else:
            self._stop_vm(self._find_vm(host))

    @locked
    def start(self, host: Vm | str, daemon: str = "") -> None:
        """Start a stopped host, daemon or VM again."""
        if isinstance(host, str) and (daemon or self.is_host(host) or not self.has(host)):
            self._start_host(host, daemon)
        else:
            self._power_on(self._find_vm(host))

    @locked
    def remove(self, vm: Vm | str) -> None:
        """Stop a VM, and free its name. Its port is deleted only if the lab has created it for this VM."""
        vm = self._find_vm(vm)
        self._stop_vm(vm)
        del self.vms[vm.name]
        if vm.owns_port:
            self.nbctl("--if-exists", "lsp-del", vm.port)

    def _stop_vm(self, vm: Vm) -> None:
        vm._starts_with_parent = False
        if not vm.is_running:
            return
        self._cancel_migration(vm)
        for nested in self._nested_in(vm):
            if nested.is_running:
                self._power_off(nested)
                nested._starts_with_parent = True
        self._power_off(vm)

    def _power_off(self, vm: Vm) -> None:
        # The VM may have lost its device.
        with suppress(Mistake):
            state, *faults = describe(self.cable(vm.name)).split()
            # A host that is off has all its cables down.
            is_unplugged = state == "down" and vm.host not in self.stopped
            vm._cable = (state, *faults) if is_unplugged else tuple(faults)
        vm.is_running = False
        self._unplug(vm.host, vm.namespace)

    def _power_on(self, vm: Vm) -> None:
        """Boot a stopped VM on the host that its port requests, or else on its last host."""
        if vm.is_running and vm.host in self.stopped:
            raise Refused(f"host {vm.host} is off; start it, or drain it")
        if vm.is_running:
            return
        port = self.find_port(vm.port)
        requested = self.requested_hosts(port)
        must_move = bool(port.parent_name) or (bool(requested) and vm.host not in requested)
        waiting = [nested for nested in self._nested_in(vm) if nested._starts_with_parent]
        vm.host = self._host_for(port, "" if must_move else vm.host)
        vm.switch = self.switch_with(vm.port)
        vm._starts_with_parent = False
        try:
            self._boot(vm, vm.interfaces, vm.image)
        finally:
            # A VM runs even if DHCP has given it no address.
            if vm.is_running:
                for nested in waiting:
                    self._power_on(nested)

    def _unplug(self, host: str, namespace: str) -> None:
        if host in self.stopped:
            self.leftovers.setdefault(host, []).append(namespace)
        else:
            self._discard(host, namespace)

    def _discard(self, host: str, namespace: str) -> None:
        """Delete the port and the namespace of a VM or twin. The user may have deleted either already."""
        name = shlex.quote(namespace)
        wait = "--no-wait " if self.obstacle_on(host) else ""
        self.sh(host, f"ovs-vsctl {wait}--if-exists del-port {name}; ip netns del {name}")

    def _update_interfaces(self, host: str) -> None:
        """Catch up on the changes of VMs that a host has missed while it was off."""
        for namespace in self.leftovers.pop(host, ()):
            self._discard(host, namespace)

    # Migrating

    @locked
    def prepare_migration(self, vm: Vm | str, host: str) -> None:
        """Do the first phase of a live migration: the port gets a second interface on `host`, which passes nothing.

        If the port does not request that host already, the lab sets `requested-chassis` and `activation-strategy`.
        """
        vm = self._find_vm(vm)
        self.check_running(vm)
        self.check_host(host)
        port = self._movable_port(vm)
        if host == vm.host:
            raise Mistake(f"{vm.name} is on {host} already")
        for end in (vm.host, host):
            if obstacle := self.obstacle_on(end):
                raise Refused(f"{vm.name} cannot migrate, because of host {end}: {obstacle}")
        self._check_movable([vm, *(each for each in self._nested_in(vm) if each.is_running)])
        if host == vm.target:
            return

        self._cancel_migration(vm)
        port = self.find_port(vm.port)
        if host not in self.requested_hosts(port):
            vm.own_options = {key: port.options.get(key, "") for key in (REQUESTED_CHASSIS, ACTIVATION_STRATEGY)}
            both = f"{self._chassis_of(vm.host)},{self._chassis_of(host)}"
            self._set_options(vm, {REQUESTED_CHASSIS: both, ACTIVATION_STRATEGY: "rarp"})
        self.sync()
        self.add_namespace(host, vm.namespace)
        vm.target = host
        for line in self._device_for(vm, port):
            self.must(host, line)
        self.sync()

    @locked
    def migrate(self, vm: Vm | str, host: str) -> None:
        """Move a VM to another host. A running VM keeps its connections; a stopped one will start there.

        If another program has made the port request that host, the port's options are left to that program.
        """
        vm = self._find_vm(vm)
        if not vm.is_running:
            self._move_stopped(vm, host)
            return
        if host == vm.host and vm.target:
            self._cancel_migration(vm)
            return
        self.prepare_migration(vm, host)
        source = vm.host
        nested = self._nested_in(vm)
        self._hand_over([vm, *(each for each in nested if each.is_running)])
        for each in (vm, *nested):
            each.host = host
        vm.target = ""
        self.sync()
        if vm.own_options is not None:
            self._set_options(vm, {**vm.own_options, REQUESTED_CHASSIS: self._chassis_of(host)})
            self.sync()
        self._discard(source, vm.namespace)
        # A port that could be bound anywhere may be so again, now that the source has let go of it.
        if vm.own_options is not None and not vm.own_options[REQUESTED_CHASSIS]:
            self._set_options(vm, vm.own_options)
        vm.own_options = None
        self.sync()

    def _movable_port(self, vm: Vm) -> nb.LogicalSwitchPort:
        port = self.find_port(vm.port)
        if port.parent_name:
            raise Mistake(f"{vm.name} is nested in port {port.parent_name}, and moves only with that port's VM")
        if port.type:
            raise Mistake(f"{vm.name} is on a port of the type {port.type}, which does not migrate")
        return port

    def _move_stopped(self, vm: Vm, host: str) -> None:
        self.check_host(host)
        requested = self.requested_hosts(self._movable_port(vm))
        if requested and host not in requested:
            self._set_options(vm, {REQUESTED_CHASSIS: self._chassis_of(host)})
        for each in (*self._nested_in(vm), vm):
            each.host = host

    def _cancel_migration(self, vm: Vm) -> None:
        if vm.target:
            self._unplug(vm.target, vm.namespace)
            vm.target = ""
        if vm.own_options is not None and self._port_of(vm) is not None:
            self._set_options(vm, vm.own_options)
        vm.own_options = None

    def _chassis_of(self, host: str) -> str:
        return self.host_setting(host, "system-id") or host

    def _set_options(self, vm: Vm, options: dict[str, str]) -> None:
        """Change options of a VM's port in one transaction. An empty value removes its option."""
        uuid = self.find_port(vm.port).uuid
        words = []
        for key, value in options.items():
            if value:
                words += ["--", "set", "Logical_Switch_Port", uuid, f"options:{key}={json.dumps(value)}"]
            else:
                words += ["--", "remove", "Logical_Switch_Port", uuid, "options", key]
        self.nbctl(*words)

    @locked
    def drain(self, host: str, to: str = "", *, gateway: bool = False) -> list[Vm]:
        """Migrate all VMs of a host to `to`, or spread them over the other hosts. Returns the VMs that have moved.

        If the host is off, its VMs boot on their new hosts instead. VMs without a port, or on a `localport`, stay.
        With `gateway`, `pyovn drain` first moves the host's gateway ports. If one of them stays, so do the VMs.
        """
        self.check_host(host)
        if to:
            self.check_host(to)
        if to == host:
            raise Mistake(f"{host} cannot take its own VMs; name another host")
        ports = {vm: self._port_of(vm) for vm in self._residents_of(host)}
        names = {vm.name for vm in ports}
        vms = [vm for vm, port in ports.items() if port is not None and not port.type and not port.parent_name]
        candidates = [to] if to else [other for other in self.hosts_for_vms() if other != host]
        loads = self._loads()
        targets = {}
        for vm in vms:
            targets[vm] = self._target_for(vm, candidates, loads)
            loads[targets[vm]] += 1
        if gateway:
            self.must(host, "pyovn drain")
        for vm, target in targets.items():
            if host in self.stopped:
                self._evacuate(vm, target)
            else:
                self.migrate(vm, target)
        return [vm for vm in self.vms.values() if vm.host != host and vm.name in names]

    def _residents_of(self, host: str) -> list[Vm]:
        """All VMs of a host, including the stopped ones."""
        return [vm for vm in self.vms.values() if vm.host == host]

    def _target_for(self, vm: Vm, candidates: Sequence[str], loads: Counter[str]) -> str:
        if host := self._best_host(vm.switch, candidates, loads):
            return host
        network = vm.switch.physical_network
        needs = f" and reaches the physical network {network}" if network else ""
        raise Refused(f"{vm.name} needs another host that works{needs}; no VM was moved")

    def _evacuate(self, vm: Vm, host: str) -> None:
        was_running = vm.is_running
        self._stop_vm(vm)
        self._move_stopped(vm, host)
        if was_running:
            self._power_on(vm)

    # The commands

    def run_vm_action(self, action: str, words: Sequence[str]) -> str:
        """Carry out one of the `VM_ACTIONS`, from the prompt or a topology file. Returns a report for the user."""
        match action, words:
            case "stop", [name]:
                self._stop_vm(self._find_vm(name))
                return ""
            case "start", [name]:
                vm = self._find_vm(name)
                self._power_on(vm)
                return _placement(vm)
            case "remove", [name]:
                self.remove(name)
                return ""
            case "migrate", [name, host]:
                self.migrate(name, host)
                return _placement(self.find(name))
            case "migrate", [name, host, "prepare"]:
                self.prepare_migration(name, host)
                return f"{name} has a second interface on {host}; `migrate {name} {host}` moves it there\n"
            case "drain", [host, "--gateway"] | [host, _, "--gateway"]:
                return self._drain_with_report(host, *words[1:-1], gateway=True)
            case "drain", [host] | [host, _]:
                return self._drain_with_report(host, *words[1:])
        raise Mistake(f"usage: {action} {VM_ACTIONS[action]}")

    def _drain_with_report(self, host: str, to: str = "", *, gateway: bool = False) -> str:
        moved = self.drain(host, to, gateway=gateway)
        lines = [_placement(vm) for vm in moved] or [f"{host} has no VM that can move\n"]
        if staying := [vm.name for vm in self._residents_of(host)]:
            lines.append(f"{host} keeps the VMs without an ordinary port: {some_of(staying)}\n")
        if gateway:
            lines.append(f"{host} has no gateway port now; `{host} pyovn undrain` brings them back\n")
        elif routers := [self.shown_name(name) for name, preferred in self.routers.items() if preferred == host]:
            lines.append(f"{host} is still the preferred gateway of {some_of(routers)}\n")
        return "".join(lines)


def _placement(vm: Vm) -> str:
    return f"{vm.name} {'runs' if vm.is_running else 'will start'} on {vm.host}\n"
