"""A lab network of real daemons. Each host has its own namespaces, so that files and devices have their usual names."""

from __future__ import annotations

import os
import re
import sys
import sysconfig
import time
from collections.abc import Sequence
from dataclasses import replace
from itertools import count
from pathlib import Path
from shlex import quote

from pyovn.core.mistake import Failed, Mistake
from pyovn.lab.cloud import binding
from pyovn.lab.compute import Compute
from pyovn.lab.files import FileError
from pyovn.lab.link import Link, change, describe
from pyovn.lab.prompt_words import changes
from pyovn.lab.real.namespaces import GuestContainer, KernelHost, Launched, check_machine, end_processes_in, run_watched
from pyovn.lab.real.real_shell import RealShell
from pyovn.lab.saved.topology import Configuration, configuration_of
from pyovn.lab.site import SYNC_S
from pyovn.lab.underlay import JUMBO, UPLINK
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.vm import Vm
from pyovn.lab.world import World
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.foreign import RECORD, fill_unchecked, rows_in_database
from pyovn.ovsdb.row import schema_of, tables_of
from pyovn.ovsdb.storage.cluster_file import database_in
from pyovn.runtime.io.storage import disk_world
from pyovn.schemas import classes_for, nb

SERVICES = {
    "ovn-northd": ("ovn-ctl start_northd", "ovn-appctl -t ovn-northd exit"),
    "ovs-vswitchd": ("ovs-ctl start --system-id=$(hostname)", "ovs-appctl -t ovs-vswitchd exit"),
    "ovn-controller": ("ovn-ctl start_controller", "ovn-appctl -t ovn-controller exit --restart"),
}
"""For each daemon, the command that starts it (with its database server) and the command that stops it."""
PREPARE = """
mount -t tmpfs tmpfs /run
mount -t sysfs sysfs /sys && mount -t bpf bpf /sys/fs/bpf || true
mkdir -p /run/netns /run/openvswitch/openvswitch /run/ovn/ovn /run/etc /run/tmp
echo "127.0.0.1 localhost" > /run/etc/hosts
touch /run/etc/resolv.conf
for file in resolv.conf hosts; do [ ! -f /etc/$file ] || mount --bind /run/etc/$file /etc/$file; done
[ ! -d /var/lib/dhcp ] || mount -t tmpfs tmpfs /var/lib/dhcp
hostname "$1"
ip link set lo up
"""
"""The setup script of a real host. It puts the daemons' files on a tmpfs that is private to the host, so that they
vanish with the host.
"""
READ_ONLY = """
mount -o remount,bind,ro /
for folder in $(cut -d ' ' -f 2 /proc/mounts | grep -v '^/proc$'); do mount -o remount,bind,ro "$(printf %b "$folder")" || true; done
"""  # noqa: E501
FOLDERS = {
    f"{program}_{kind}DIR": f"/run/{folder}"
    for program, folder in (("OVS", "openvswitch"), ("OVN", "ovn"))
    for kind in ("RUN", "DB", "LOG", "SYSCONF")
}
OUTWARD = re.compile(r"OV[NS]_|(?i:.*_proxy$)")
"""Environment variables that would point programs outside the lab, such as OVN_NB_DB."""
UNDERLAY = "underlay"
ETHERNET_MTU = 1500
SETTLING_S = 1.0
BACKUP_S = 60
HAND_OVER = Path(__file__).with_name("hand_over.py")


def search_path(*, uses_own: bool) -> str:
    """The PATH of the real hosts.

    With `uses_own`, pyovn's programs come first. The directories of `ovs-ctl` and `ovn-ctl` that belong to each PATH
    entry are included.
    """
    own = Path(sysconfig.get_path("scripts"))
    own = own if (own / "ovn-ctl").exists() else Path(sys.executable).parent
    if uses_own and not (own / "ovn-ctl").exists():
        raise Failed(
            f"{own}: pyovn's programs are not installed there; install pyovn, or use --real=path for those on PATH"
        )
    folders = [*([str(own)] if uses_own else []), *os.get_exec_path(), "/usr/sbin", "/sbin"]
    return ":".join(
        f"{directory}{beside}"
        for directory in folders
        for beside in ("", "/../share/openvswitch/scripts", "/../share/ovn/scripts")
    )


class RealNetwork(Compute):
    """A lab network of real daemons; `LabSite` documents the methods.

    With `read_only`, the hosts cannot change the files of this machine.
    """

    def __init__(self, *, uses_own: bool, read_only: bool = False) -> None:
        super().__init__()
        check_machine()
        inherited = {name: value for name, value in os.environ.items() if not OUTWARD.match(name)}
        self._environment = {**inherited, **FOLDERS, "TMPDIR": "/run/tmp", "PATH": search_path(uses_own=uses_own)}
        self._script = READ_ONLY * read_only + PREPARE
        self._hosts: dict[str, KernelHost] = {}
        self._containers: dict[str, GuestContainer] = {}
        self._shells: dict[str, RealShell] = {}
        self._central: list[str] = []
        self._halted: set[tuple[str, str]] = set()
        """The (host, daemon) pairs that were stopped."""
        self._cables: dict[str, Link] = {}
        self._wires: dict[str, list[str]] = {}
        """For each host, the veth peers of its devices, which are in the namespace with the Linux bridges. The underlay
        device's peer comes first.
        """
        self._numbers = count(1)
        self._northbound: Database | None = None
        """A copy of the northbound database, until the next command."""
        self._applied: Configuration | None = None
        """The northbound rows at the time of the last wait for the hosts; None if a host has been changed since."""
        self._room = KernelHost("the wires")
        self._wiring(f"ip link add {UNDERLAY} up type bridge")

    def close(self) -> None:
        """Remove all namespaces and processes. This also happens when this process ends."""
        for kept in (*self._hosts.values(), *self._containers.values(), self._room):
            kept.close()

    def machine(self, name: str) -> None:
        self._hosts[name] = KernelHost(name, self._script)
        self._shells[name] = RealShell(name, self._hosts[name], self._environment)

    def node(self, name: str, address: str, *, central: bool = False, uplink: str = UPLINK) -> None:
        self.machine(name)
        self._wire(name, uplink, UNDERLAY, JUMBO)
        self.must(name, f"ip addr add {address}/24 dev {quote(uplink)}")
        self.addresses[name] = address
        for other, at in self.addresses.items():
            self.must(name, f"echo {at} {quote(other)} >> /run/etc/hosts")
            if other != name:
                self.must(other, f"echo {address} {quote(name)} >> /run/etc/hosts")
        if central:
            self._central.append(name)
        for daemon in self._services(name, ""):
            self.must(name, SERVICES[daemon][0])

    def lan(self, name: str, *ends: tuple[str, str]) -> None:
        bridge = f"lan{next(self._numbers)}"
        self._wiring(f"ip link add {bridge} up type bridge")
        for host, device in ends:
            self._wire(host, device, bridge, ETHERNET_MTU)

    def _wire(self, host: str, device: str, bridge: str, mtu: int) -> None:
        far = f"wire{next(self._numbers)}"
        near = f"name {quote(device)} mtu {mtu} netns {self._hosts[host].pid}"
        self._wiring(f"ip link add {far} mtu {mtu} master {bridge} up type veth peer {near}")
        self._wires.setdefault(host, []).append(far)
        self.must(host, f"ip link set dev {quote(device)} up")
        if self.bridge_settings:
            # Turn off checksum offload, because Open vSwitch's `netdev` datapath does not complete the checksums that
            # the kernel leaves to the device.
            self.sh(host, f"ethtool -K {quote(device)} tx off")

    def _beside_wires(self, line: str) -> Outcome:
        """Run a command line in the network namespace whose Linux bridges connect the hosts."""
        return Launched(["nsenter", "-t", str(self._room.pid), "-n", "sh", "-ec", line], self._environment).outcome()

    def _wiring(self, line: str) -> None:
        outcome = self._beside_wires(line)
        if outcome.status:
            raise Failed(f"{line}: {outcome.err.strip()}")

    def join(self, host: str, chassis: str = "") -> None:
        """Make a node a chassis.

        If the switch cannot create br-int on its default datapath, fall back to the `netdev` datapath, and add the
        underlay bridge that its tunnels need.
        """
        self.must(host, "ovs-vsctl --no-wait --may-exist add-br br-int -- set bridge br-int fail-mode=secure")
        self.sh(host, f"ovs-vsctl --timeout={SYNC_S} set bridge br-int external_ids:lab=true")
        if self.sh(host, "ip link show br-int").status:
            self.bridge_settings, address = "datapath_type=netdev", f"{self.addresses[host]}/24"
            uplink = quote(self.must(host, f"ip -o addr show to {self.addresses[host]}").split()[1])
            self.must(
                host,
                "ovs-vsctl set bridge br-int datapath_type=netdev -- set open . "
                "external_ids:ovn-bridge-datapath-type=netdev",
            )
            self.must(
                host, f"ovs-vsctl add-br br-phy -- set bridge br-phy datapath_type=netdev -- add-port br-phy {uplink}"
            )
            self.must(host, f"ip addr flush {uplink} && ip link set {uplink} arp off")
            self.must(host, f"ip addr add {address} dev br-phy && ip link set br-phy up")
        super().join(host, chassis)

    def northbound(self) -> Database:
        if self._northbound is None:
            line = f"ovsdb-client --timeout={BACKUP_S} backup unix:/run/ovn/ovnnb_db.sock {nb.SCHEMA}"
            backup = self.must(self.hosts()[0], line)
            found = database_in(disk_world(classes_for), backup.encode(), nb.SCHEMA)
            # Other programs on PATH may have the schema of another release.
            self._northbound = Database(schema_of(nb), {**tables_of(nb), **RECORD}, found.new_uuid)
            fill_unchecked(self._northbound, rows_in_database(tables_of(nb), found))
        return self._northbound

    def hosts(self) -> Sequence[str]:
        return sorted(self.addresses, key=lambda name: name not in self._central)

    def shells(self) -> Sequence[str]:
        return list(dict.fromkeys([*self.hosts(), *self._hosts]))

    def add_namespace(self, host: str, name: str, image: str = "") -> None:
        if not image:
            super().add_namespace(host, name)
            return
        container = self._containers[name] = GuestContainer(name, image)
        with open(f"/proc/{container.pid}/ns/net") as namespace:
            self._mount_namespace(host, name, namespace.fileno())

    def _mount_namespace(self, host: str, name: str, descriptor: int) -> None:
        """Name a network namespace on a host. It comes as an open file, because the host sees no other processes."""
        file = quote(f"/run/netns/{name}")
        line = f"touch {file} && mount --no-canonicalize --bind /proc/self/fd/{descriptor} {file}"
        outcome = Launched(self._command(host, line), self._environment, fds=[descriptor]).outcome()
        if outcome.status:
            raise Failed(f"the namespace {name} could not be connected: {outcome.err}")

    def new_device(self, name: str, port: str) -> Sequence[str]:
        """With the `netdev` datapath, use a veth pair, because after a restart that datapath cannot find internal ports
        that were moved to other namespaces.
        """
        if not self.bridge_settings:
            return super().new_device(name, port)
        device = quote(name)
        return (
            f"ip link add name {device} up type veth peer name {device} netns {device}",
            f"ip netns exec {device} ethtool -K {device} tx off",
            binding(name, port),
        )

    def sh(self, host: str, line: str) -> Outcome:
        return Launched(self._command(host, line), self._environment).outcome()

    def show(self, host: str, line: str) -> Outcome:
        return Outcome(status=run_watched(self._command(host, line, terminal=sys.stdin.isatty()), self._environment))

    def play(self, host: str, line: str) -> Outcome:
        self._northbound = None
        return self._shells[host].shell.run(line)

    def _command(self, name: str, line: str, *, terminal: bool = False) -> list[str]:
        self._northbound = None
        if changes(line):
            self._applied = None
        if name in self.vms and (container := self._containers.get(self.vms[name].namespace)):
            return container.inside("sh", "-c", line, terminal=terminal)
        host, line = self.where(name, line)
        return self._hosts[host].inside("sh", "-c", line)

    def read_file(self, host: str, path: str) -> bytes:
        outcome = self.sh(host, f"cat -- {quote(path)}")
        if outcome.status:
            raise FileError(outcome.err.rpartition(": ")[2].strip())
        return outcome.out.encode(errors="surrogateescape")

    def share_databases(self, host: str) -> None:
        self._shells[host].central = self._hosts[self.hosts()[0]]

    def wait(self, seconds: float) -> None:
        time.sleep(seconds)

    def sync(self) -> bool:
        """Wait for the hosts to catch up.

        If a daemon is stopped or a node is cut off, wait only briefly and return False.
        """
        if self._halted or any(not cable.up for name, cable in self._cables.items() if name in self.addresses):
            self.wait(SETTLING_S)
            return False
        return super().sync()

    def catch_up(self) -> None:
        """Call `sync` if anything has changed since the last time. Real daemons can confirm a change only by a row."""
        try:
            configuration = configuration_of(self.northbound())
        except Failed:
            # No host can catch up while the northbound database is stopped.
            return
        if configuration != self._applied:
            self.sync()
            self._applied = configuration

    def _stop_host(self, host: str, daemon: str) -> None:
        names = [name for name in self._services(host, daemon) if (host, name) not in self._halted]
        if not daemon:
            self._wiring("; ".join(f"ip link set {wire} down" for wire in self._wires[host]))
            self.stopped.add(host)
            for vm in self.vms_on(host):
                # Not every kernel can close the sockets of other processes.
                self.sh(host, f"ip netns exec {quote(vm.namespace)} ss -Kt state connected")
        for name in reversed(names):
            self.must(host, SERVICES[name][1])
            self._halted.add((host, name))
        self.wait(SETTLING_S)

    def _start_host(self, host: str, daemon: str) -> None:
        names = self._services(host, daemon)
        if not daemon:
            self._wiring("; ".join(f"ip link set {wire} up" for wire in self._wires[host]))
            self.stopped.discard(host)
        for name in names:
            if name == "ovn-controller" and not daemon:
                self._update_interfaces(host)
            self.must(host, SERVICES[name][0])
            self._halted.discard((host, name))
        self._applied = None

    def _power_off(self, vm: Vm) -> None:
        super()._power_off(vm)
        self._cables.pop(vm.name, None)

    def obstacle_on(self, host: str) -> str:
        if host in self.stopped:
            return "it is off"
        if host in self._cables and not self._cables[host].up:
            return "it does not reach the southbound database"
        halted = (name for name in ("ovs-vswitchd", "ovn-controller") if (host, name) in self._halted)
        return next((f"its {name} does not run" for name in halted), "")

    def _discard(self, host: str, namespace: str) -> None:
        is_twin = any(vm.namespace == namespace and vm.host != host for vm in self.vms.values())
        if not is_twin and (container := self._containers.pop(namespace, None)):
            container.close()
        end_processes_in(self._namespace_file(host, namespace))
        super()._discard(host, namespace)
        self.sh(host, f"ip link del dev {quote(namespace)}")

    def _check_movable(self, vms: Sequence[Vm]) -> None:
        if len(vms) > 1 or (vms[0].name in self._cables and describe(self._cables[vms[0].name]) != "up"):
            raise Mistake(f"on real daemons, {vms[0].name} can migrate only without nested VMs and cable faults")

    def _hand_over(self, vms: Sequence[Vm]) -> None:
        """Move the twin's device into the VM's namespace, and exchange the two namespaces between the hosts."""
        (vm,) = vms
        with (
            open(self._namespace_file(vm.host, vm.namespace)) as own,
            open(self._namespace_file(vm.target, vm.namespace)) as twin,
        ):
            fds = [own.fileno(), twin.fileno()]
            command = [sys.executable, "-IS", str(HAND_OVER), vm.device, *map(str, fds)]
            outcome = Launched(command, self._environment, fds=fds).outcome()
            if outcome.status:
                raise Failed(f"{vm.name} could not move to {vm.target}: {outcome.err.strip()}")
            for host, namespace in ((vm.target, own), (vm.host, twin)):
                self.must(host, f"ip netns del {quote(vm.namespace)}")
                self._mount_namespace(host, vm.namespace, namespace.fileno())

    def _namespace_file(self, host: str, name: str) -> str:
        return f"/proc/{self._hosts[host].pid}/root/run/netns/{name}"

    def _services(self, host: str, daemon: str) -> list[str]:
        """The names of one or all daemons of a host, in the order in which they start."""
        self.check_host(host)
        names = [name for name in SERVICES if name != "ovn-northd" or host in self._central]
        if daemon and daemon not in names:
            raise Mistake(f"{daemon}: not a daemon of {host}; there are {', '.join(names)}")
        return [daemon] if daemon else names

    def cable(self, name: str, *settings: str) -> Link:
        cable = change(replace(self._cables.get(name) or Link(World(), name)), settings)
        if settings and name in self.vms:
            _check_shaped(self.sh(*self.where(name, _shaping(self.vms[name].device, cable, ETHERNET_MTU))))
        elif settings:
            _check_shaped(self._beside_wires(_shaping(self._wires[name][0], cable, JUMBO)))
        self._cables[name] = cable
        if settings:
            self._applied = None
        return cable


def _shaping(device: str, cable: Link, mtu: int) -> str:
    """The command line that applies a cable's faults to a device.

    Ingress traffic is redirected through an ifb device, because qdiscs shape only egress.
    """
    second = f"i-{device}"
    redirect = f"tc filter add dev {device} ingress u32 match u32 0 0 action mirred egress redirect dev {second}"
    return " && ".join(
        [
            f"tc qdisc replace dev {device} root {_queue(cable)}",
            (
                f"(ip link show {second} > /dev/null 2>&1 || (ip link add {second} up type ifb "
                f"&& tc qdisc add dev {device} clsact && {redirect}))"
            ),
            f"tc qdisc replace dev {second} root {_queue(cable)}",
            f"ip link set dev {device} mtu {cable.mtu or mtu}",
        ]
    )


def _queue(cable: Link) -> str:
    """The qdisc for a cable's faults. Many kernels lack netem, so it is used only if no other qdisc suffices."""
    if not cable.up:
        return "pfifo limit 0"
    if cable.loss or cable.delay or cable.jitter:
        return (
            f"netem delay {cable.delay + cable.jitter / 2:f}s {cable.jitter / 2:f}s loss {cable.loss:%} rate "
            f"{cable.rate:.0f}bit"
        )
    return (
        f"tbf rate {cable.rate:.0f}bit burst {max(2 * JUMBO, cable.rate / 800):.0f} latency 100ms"
        if cable.rate
        else "pfifo limit 1000"
    )


def _check_shaped(outcome: Outcome) -> None:
    if outcome.status:
        raise Failed(
            f"tc: {outcome.err.strip()} Link settings need the kernel modules ifb, sch_tbf (rate) and sch_netem "
            "(loss, delay)."
        )
