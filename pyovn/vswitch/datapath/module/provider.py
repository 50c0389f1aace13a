"""The provider for the kernel datapath `ovs-system`: creates it or takes it over, and manages its devices."""

from __future__ import annotations

import errno
import logging
import os
from collections.abc import Sequence
from contextlib import closing, suppress

from pyovn.core.budget import Steps
from pyovn.runtime.io.worker import Chore, in_worker
from pyovn.runtime.linux import netdev
from pyovn.runtime.linux.genetlink import is_bound
from pyovn.runtime.linux.netdev import LinkState
from pyovn.runtime.linux.netlink import ECHO, attribute
from pyovn.vswitch.datapath.interface import DatapathError
from pyovn.vswitch.datapath.module import uapi, vports
from pyovn.vswitch.datapath.module.datapath import ModuleDatapath
from pyovn.vswitch.datapath.module.encoding import u32
from pyovn.vswitch.datapath.module.families import U32, Families, datapath_of, number_in, parsed
from pyovn.vswitch.datapath.module.features import best_hash_algorithm, check_actions
from pyovn.vswitch.datapath.module.finisher import remove_guard
from pyovn.vswitch.datapath.module.guard import Guard
from pyovn.vswitch.datapath.module.shares import ShareWatch
from pyovn.vswitch.datapath.module.uapi import Cmd, Dp, Vport
from pyovn.vswitch.datapath.module.upcalls import UpcallSocket
from pyovn.vswitch.effects import Effect
from pyovn.vswitch.host.devices import open_tap
from pyovn.vswitch.host.old_filters import warn_of_offloaded_flows
from pyovn.vswitch.host.provider import ProviderContext
from pyovn.vswitch.host.takeover import Takeover
from pyovn.vswitch.host.tunnel_ports import TunnelPorts
from pyovn.vswitch.model.port import Kind

log = logging.getLogger("dpif_netlink")

NAME = "ovs-system"
CHECK_S = 1.0
"""The interval of checks that the datapath and its tunnel devices still exist."""
_NAMED = attribute(Dp.NAME, NAME.encode() + b"\0")
_BY_PORT = u32(Dp.USER_FEATURES, uapi.DP_F_UNALIGNED | uapi.DP_F_VPORT_PIDS)
_BY_CPU = u32(Dp.USER_FEATURES, uapi.DP_F_UNALIGNED | uapi.DP_F_DISPATCH_UPCALL_PER_CPU)
_TUNNEL_DEVICES = ("genev_sys_", "vxlan_sys_", "gre_sys", "ip6gre_sys")


def existing_ports(families: Families) -> list[str]:
    """The names of the vports of `ovs-system`, except its local port. Empty if the datapath does not exist."""
    try:
        families.ifindex = datapath_of(families.request(families.datapath, Cmd.GET, _NAMED))
    except OSError:
        return []
    return [name for found in families.dump(families.vport) if (name := _name_in(found)) != NAME]


def has_running_switch(families: Families) -> bool:
    """Whether a process listens for the upcalls of `ovs-system`. Call `existing_ports` first."""
    datapath = parsed(families.request(families.datapath, Cmd.GET, _NAMED))
    is_by_cpu = number_in(datapath[Dp.USER_FEATURES]) & uapi.DP_F_DISPATCH_UPCALL_PER_CPU
    pids = datapath.get(Dp.PER_CPU_PIDS, b"")
    pids += b"".join(found[Vport.UPCALL_PID] for found in families.dump(families.vport))
    if is_by_cpu and not any(pids):
        # Older kernels do not report the sockets of this mode, so they may exist.
        return True
    return any(is_bound(pid) for (pid,) in U32.iter_unpack(pids) if pid)


def delete_flows(families: Families) -> None:
    """Delete all flows of the datapath. Call `existing_ports` first."""
    families.request(families.flow, Cmd.DEL, b"")


def _name_in(vport: dict[int, bytes]) -> str:
    return os.fsdecode(vport[Vport.NAME].rstrip(b"\0"))


def delete_datapath(families: Families) -> None:
    """Delete the datapath with its flows, internal ports, tunnel devices and guard."""
    for name in existing_ports(families):
        if name.startswith(_TUNNEL_DEVICES):
            vports.delete_device(name)
    with suppress(OSError):
        families.request(families.datapath, Cmd.DEL, _NAMED)
    remove_guard()


class ModuleProvider:
    """The `Provider` for the openvswitch module. Raises `OSError` if the module cannot be used."""

    def __init__(self, families: Families, context: ProviderContext) -> None:
        body = _NAMED + u32(Dp.UPCALL_PID, 0) + _BY_PORT
        families.ifindex = 0
        try:
            reply = families.request(families.datapath, Cmd.NEW, body, ECHO)
        except FileExistsError:
            reply = families.request(families.datapath, Cmd.SET, body, ECHO)
        families.ifindex = datapath_of(reply)
        try:
            check_actions(families)
        except OSError:
            if not existing_ports(families):
                delete_datapath(families)
            raise
        self._for_flows, self._families = families, Families()
        """The sockets of the loop and of the worker. Two threads cannot share one, because each reads all waiting
        replies.
        """
        self._families.ifindex = families.ifindex
        self._tunnels = TunnelPorts(context, self._open_tunnel, self._close_tunnel)
        self.datapath = ModuleDatapath(families, context, best_hash_algorithm(families), self._tunnels)
        # Give the datapath's local port an upcall socket: packets that ovs-vswitchd generated arrive there if they miss
        # after a recirculation.
        families.request(
            families.vport, Cmd.SET, u32(Vport.PORT_NO, 0) + u32(Vport.UPCALL_PID, self.datapath.spare_pid)
        )
        # Open vSwitch's ovs-dpctl switches the datapath to per-CPU upcalls whenever it runs. Register a socket for that
        # mode too, so that upcalls still arrive until `_check` switches back.
        self._dispatch(_BY_CPU + u32(Dp.PER_CPU_PIDS, self.datapath.spare_pid))
        self._dispatch(_BY_PORT)
        self.guard = Guard(context)
        self._taps: set[str] = set()
        self._links: dict[str, LinkState] = {}
        inherited = self.datapath.inherited_flows if self.datapath.table.inherited else None
        self._takeover = Takeover(context, inherited, self._delete_inherited)
        self._old_filters = context.old_filters
        self._retry_at = 0.0
        self._renew = context.renew
        self._checking = Chore(context.worker, self._check, interval_s=CHECK_S)
        self._shares = ShareWatch(context, self._families)

    def _dispatch(self, how: bytes) -> None:
        with suppress(OSError):
            self._families.request(self._families.datapath, Cmd.SET, _NAMED + how)

    async def open_device(self, name: str, kind: str) -> str:
        netdev.name_field(name)
        if kind == "tap":
            await in_worker(_make_tap, name)
            self._taps.add(name)
        try:
            await self._attach(name, is_internal=kind == "internal")
        except OSError as error:
            raise netdev.refusal(error) from None
        return name

    async def _attach(self, name: str, *, is_internal: bool = False, is_shared: bool = False) -> None:
        port = await in_worker(self._make_vport, name, self.datapath.new_number(), is_internal=is_internal)
        self.datapath.add_vport(port, is_shared=is_shared)

    def _make_vport(self, name: str, number: int, *, is_internal: bool) -> vports.Port:
        """Create a vport for a device, or take over its existing vport. Raises `OSError`."""
        existing = vports.find(self._families, name)
        if existing is not None and number_in(existing[Vport.PORT_NO]) in self._numbers_in_use():
            # Refuse the device, because it is already in use as another port, under the name it had before a rename.
            raise OSError(errno.EBUSY, os.strerror(errno.EBUSY))
        upcalls = UpcallSocket()
        try:
            number, ifindex = vports.attach(self._families, name, upcalls.pid, number, is_internal=is_internal)
        except OSError:
            upcalls.close()
            raise
        # A new vport does not forward yet, because it has no flows, and nothing reads its upcalls.
        if not is_internal:
            self.guard.add(name, ifindex)
        return vports.Port(name, number, ifindex, is_internal, upcalls, awaits_guard=is_internal)

    def _numbers_in_use(self) -> set[int]:
        return {port.number for port in self.datapath.ports.values()}

    async def close_device(self, name: str, *, delete: bool) -> None:
        """Stop using a device. The vport of a device that is not internal is always removed, so that a renamed device
        returns to the host.
        """
        self._links.pop(name, None)
        if (port := self.datapath.ports.get(name)) is not None:
            self.datapath.release(name)
            if delete or not port.is_internal:
                await in_worker(vports.detach, self._families, port.number)
            await in_worker(self.guard.remove, name)
        if delete and name in self._taps:
            self._taps.remove(name)
            await in_worker(vports.delete_device, name)

    async def open_tunnels(self) -> None:
        await self._tunnels.open_existing()

    async def _open_tunnel(self, name: str, kind: Kind, udp_port: int) -> None:
        try:
            await in_worker(vports.make_tunnel_device, name, kind, udp_port)
            await self._attach(name, is_shared=True)
        except OSError as error:
            await in_worker(vports.delete_device, name)
            raise DatapathError(error.strerror) from None
        await self._old_filters.examine(name)

    async def _close_tunnel(self, name: str) -> None:
        await self.close_device(name, delete=True)
        await in_worker(vports.delete_device, name)

    async def link(self, name: str) -> LinkState | None:
        """The state of a port's device. An internal port in another namespace keeps its last known state, and counts as
        up.
        """
        port = self.datapath.ports.get(name)
        return None if port is None else await in_worker(self._read_link, name, port)

    def _read_link(self, name: str, port: vports.Port) -> LinkState | None:
        if port.is_internal:
            # The kernel announces a move to another namespace before it has finished it.
            netdev.wait_for_rtnl()
        attrs = None
        with netdev.unless_missing():
            attrs = parsed(self._families.request(self._families.vport, Cmd.GET, u32(Vport.PORT_NO, port.number)))
        if attrs is None:
            return None
        if not port.is_internal:
            state = (
                netdev.read_link(name) if _name_in(attrs) == name and vports.is_attached(self._families, name) else None
            )
            return state if state is not None and state.ifindex == port.ifindex else None
        index = number_in(attrs[Vport.IFINDEX])
        if Vport.NETNSID in attrs:
            self.guard.add_moved(name, attrs[Vport.NETNSID], index)
            port.awaits_guard = False
        elif (state := netdev.read_link(_name_in(attrs))) is not None:
            self.guard.remove(name)
            port.awaits_guard = not state.up
            self._links[name] = state
            return state
        old = self._links.get(name)
        return LinkState(name, index, old.mac if old else "00:00:00:00:00:00", old.mtu if old else 0, True, True)

    def carry_out(self, effects: list[Effect]) -> list[Effect]:
        self.datapath.flush()
        return effects

    async def release_stale_ports(self) -> None:
        self._takeover.configured()
        await in_worker(self._delete_stale_vports)
        await in_worker(self.guard.release_moved_devices)

    def _delete_stale_vports(self) -> None:
        wanted = {0, *self._numbers_in_use()}
        for found in list(self._families.dump(self._families.vport)):
            number = number_in(found[Vport.PORT_NO])
            name = _name_in(found)
            if number not in wanted:
                vports.detach(self._families, number)
                self.guard.release(number_in(found[Vport.IFINDEX]))
                if name.startswith(_TUNNEL_DEVICES):
                    vports.delete_device(name)
                warn_of_offloaded_flows(name)

    def turn(self, now: float) -> None:
        self._takeover.turn(now)
        self.datapath.flush()
        if now >= self._retry_at:
            self._retry_at = now + CHECK_S
            self.datapath.table.delete_again()
        self._tunnels.turn()

    def _delete_inherited(self) -> Steps:
        table = self.datapath.table
        self.datapath.flush()
        log.info("deleting the %d datapath flows of the previous process", len(table.inherited))
        yield from table.delete_inherited()
        for number in table.inherited_meters:
            self.datapath.meters.delete(number)
            yield

    async def _check(self) -> None:
        """Recreate the datapath if it or one of its tunnel devices was deleted."""
        if missing := await in_worker(self._find_missing, [NAME, *self._tunnels.users]):
            log.warning("%s was deleted; recreating it", missing[0])
            self._renew()

    def _find_missing(self, names: Sequence[str]) -> list[str]:
        self._dispatch(_BY_PORT)
        return [name for name in names if vports.find(self._families, name) is None]

    def due(self) -> float:
        return 0.0 if self._takeover.is_renewing() else self._retry_at

    def close(self, *, is_final: bool) -> None:
        self._takeover.close()
        self._checking.cancel()
        self._shares.close()
        self.guard.close()
        self._tunnels.close()
        self.datapath.flush()
        self.datapath.close()
        if is_final:
            delete_datapath(self._families)
            for name in self._taps:
                vports.delete_device(name)
        self._families.channel.close()
        self._for_flows.channel.close()


def _make_tap(name: str) -> None:
    with closing(open_tap(name)) as tap:
        tap.persist(True)
