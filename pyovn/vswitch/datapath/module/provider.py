"""The provider for the kernel datapath `ovs-system`: creates it or takes it over, and manages its devices."""

from __future__ import annotations

import logging
import os
from collections.abc import Sequence
from contextlib import closing, suppress

from pyovn.runtime.linux import netdev
from pyovn.runtime.linux.netdev import LinkState
from pyovn.runtime.linux.netlink import ECHO, attribute
from pyovn.vswitch.datapath.module import uapi, vports
from pyovn.vswitch.datapath.module.datapath import ModuleDatapath
from pyovn.vswitch.datapath.module.encoding import u32
from pyovn.vswitch.datapath.module.families import Families, datapath_of, number_in, parsed
from pyovn.vswitch.datapath.module.features import best_hash_algorithm, check_actions
from pyovn.vswitch.datapath.module.uapi import Cmd, Dp, Vport
from pyovn.vswitch.effects import Effect
from pyovn.vswitch.host.devices import open_tap
from pyovn.vswitch.host.provider import ProviderContext
from pyovn.vswitch.host.takeover import Takeover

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


def _name_in(vport: dict[int, bytes]) -> str:
    return os.fsdecode(vport[Vport.NAME].rstrip(b"\0"))


def delete_datapath(families: Families) -> None:
    """Delete the datapath with its flows, internal ports and tunnel devices."""
    for name in existing_ports(families):
        if name.startswith(_TUNNEL_DEVICES):
            vports.delete_device(name)
    with suppress(OSError):
        families.request(families.datapath, Cmd.DEL, _NAMED)


class ModuleProvider:
    """The `Provider` for the openvswitch module. Raises `OSError` if the module cannot be used."""

    def __init__(self, families: Families, context: ProviderContext) -> None:
        self._families, self._switch = families, context.switch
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
        self.datapath = ModuleDatapath(families, context, best_hash_algorithm(families))
        # Give the datapath's local port an upcall socket: packets that ovs-vswitchd generated arrive there if they miss after a
        # recirculation.
        families.request(families.vport, Cmd.SET, u32(Vport.PORT_NO, 0) + u32(Vport.UPCALL_PID, self.datapath.spare_pid))
        # Open vSwitch's ovs-dpctl switches the datapath to per-CPU upcalls whenever it runs. Register a socket for that mode too, so that
        # upcalls still arrive until `_check` switches back.
        self._dispatch(_BY_CPU + u32(Dp.PER_CPU_PIDS, self.datapath.spare_pid))
        self._dispatch(_BY_PORT)
        self._taps: set[str] = set()
        self._links: dict[str, LinkState] = {}
        inherited = self.datapath.inherited_flows if self.datapath.table.inherited else None
        self._takeover = Takeover(context.switch.ofproto, context.loop.now(), inherited)
        self._check_at = 0.0
        self._renew = context.renew

    def _dispatch(self, how: bytes) -> None:
        with suppress(OSError):
            self._families.request(self._families.datapath, Cmd.SET, _NAMED + how)

    def open_device(self, name: str, kind: str) -> str:
        if kind == "tap":
            with closing(open_tap(name)) as tap:
                tap.persist(True)
            self._taps.add(name)
        try:
            netdev.name_field(name)
            self.datapath.attach(name, is_internal=kind == "internal")
        except OSError as error:
            raise netdev.refusal(error) from None
        return name

    def close_device(self, name: str, *, delete: bool) -> None:
        """Stop using a device. The vport of a device that is not internal is always removed, so that a renamed device returns to the
        host.
        """
        port = self.datapath.ports.get(name)
        self.datapath.release(name, delete=delete or (port is not None and not port.is_internal))
        self._links.pop(name, None)
        if delete and name in self._taps:
            self._taps.remove(name)
            vports.delete_device(name)

    def link(self, name: str) -> LinkState | None:
        """The state of a port's device. An internal port in another namespace keeps its last known state, and counts as up."""
        if (port := self.datapath.ports.get(name)) is None:
            return None
        try:
            attrs = parsed(self._families.request(self._families.vport, Cmd.GET, u32(Vport.PORT_NO, port.number)))
        except OSError:
            return None
        if not port.is_internal:
            state = netdev.read_link(name) if _name_in(attrs) == name and vports.is_attached(self._families, name) else None
            return state if state is not None and state.ifindex == port.ifindex else None
        index = number_in(attrs[Vport.IFINDEX])
        if Vport.NETNSID not in attrs and (state := netdev.read_link(_name_in(attrs))) is not None:
            self._links[name] = state
            return state
        old = self._links.get(name)
        return LinkState(name, index, old.mac if old else "00:00:00:00:00:00", old.mtu if old else 0, True, True)

    def carry_out(self, effects: list[Effect]) -> list[Effect]:
        self.datapath.flush()
        return effects

    def release_stale_ports(self) -> None:
        self._takeover.configured()
        for found in list(self._families.dump(self._families.vport)):
            number, name = number_in(found[Vport.PORT_NO]), _name_in(found)
            if number and all(port.number != number for port in self.datapath.ports.values()):
                vports.detach(self._families, number)
                if name.startswith(_TUNNEL_DEVICES):
                    vports.delete_device(name)

    def turn(self, now: float) -> None:
        table = self.datapath.table
        has_renewed = self._takeover.turn(now)
        self.datapath.flush()
        if has_renewed:
            log.info("deleting the %d datapath flows of the previous process", len(table.inherited))
            table.delete_inherited()
            for number in table.inherited_meters:
                self.datapath.meters.delete(number)
        if now >= self._check_at:
            self._check_at = now + CHECK_S
            table.delete_again()
            self._check([port for port in self.datapath.ports.values() if port.name not in self._switch.ofproto.by_device])

    def _check(self, others: Sequence[vports.Port]) -> None:
        """Delete tunnel devices without users, and recreate the datapath if it or one of its tunnel devices was deleted."""
        self._dispatch(_BY_PORT)
        tunnels = [port for port in others if port.name.startswith(_TUNNEL_DEVICES)]
        for port in tunnels:
            if not port.users:
                self.datapath.release(port.name, delete=True)
                vports.delete_device(port.name)
        missing = [name for name in (NAME, *(port.name for port in tunnels if port.users)) if vports.find(self._families, name) is None]
        if missing:
            log.warning("%s was deleted; recreating it", missing[0])
            self._renew()

    def due(self) -> float:
        return 0.0 if self._takeover.is_renewing() else self._check_at

    def close(self, *, is_final: bool) -> None:
        self._takeover.close()
        self.datapath.flush()
        self.datapath.close()
        if is_final:
            delete_datapath(self._families)
            for name in self._taps:
                vports.delete_device(name)
        self._families.channel.close()
