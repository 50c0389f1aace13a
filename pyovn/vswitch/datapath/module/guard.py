"""Keeps the offloads of guests from changing the headers that the module's flows have judged.

A device that is a port gets the program `ebpf.program.guard` at its ingress. The program stays when the process ends,
and the next process replaces it.

An internal port has no such place: its frames enter the module as they are sent, and a packet socket can skip the
egress hook (PACKET_QDISC_BYPASS). So an internal port that was moved to another namespace loses its transmit offloads
instead, and the kernel finishes each frame before the module gets it.

A port that cannot be guarded forwards all the same, and is listed in `Guard.unguarded`.
"""

from __future__ import annotations

import errno
import logging
import os
import socket
from contextlib import closing, suppress
from itertools import islice

from pyovn.core.coverage import counter
from pyovn.runtime.io.worker import Chore, in_worker
from pyovn.runtime.linux import bpf, ingress_programs, links, netdev
from pyovn.runtime.linux.bpf_loader import Maps
from pyovn.runtime.linux.namespaces import within_id
from pyovn.runtime.linux.netdev import NetdevError
from pyovn.runtime.linux.netlink import LINKS, TRAFFIC_CONTROL, Watch
from pyovn.vswitch.datapath.ebpf.compiled_programs import compiled
from pyovn.vswitch.datapath.ebpf.kernel import require_supported_machine
from pyovn.vswitch.datapath.ebpf.program.guard import SHARED, guard
from pyovn.vswitch.datapath.ebpf.program.settings import SETTINGS
from pyovn.vswitch.datapath.module.finisher import FAR_END, NEAR_END, make_finisher
from pyovn.vswitch.host.provider import ProviderContext

log = logging.getLogger("dpif_netlink")

RESTORE_AFTER_S = 0.5
"""The wait before a deleted filter is put back. A tool that deletes a port's qdisc usually adds its own next, which
would fail if the guard's were there again.
"""
POLL_S = 1.0
POLLED_AT_ONCE = 10
"""The number of ports that each poll examines, because tcx attachments send no notifications."""
DROPPED = counter("module_drop_offload", "datapath_drop_rx_invalid_packet")
_MAX_TAGS = 2


class _Program:
    """The loaded program with its finisher. Raises `OSError` or `NetdevError` if the kernel cannot run it."""

    def __init__(self, rundir: str) -> None:
        require_supported_machine()
        with closing(Maps(ingress_programs.GUARD, _inherited_maps())) as maps:
            self._settings = maps.array(SETTINGS)[0]
            self.shared = maps.array(SHARED)[0]
            self.descriptor = maps.load(compiled(guard, rundir))
        self._settings.vlan_limit = _MAX_TAGS

    def is_finisher_intact(self) -> bool:
        ends = {NEAR_END: (self._settings.upcall_tap, bpf.EGRESS), FAR_END: (self.shared.far_end, bpf.INGRESS)}
        for name, (ifindex, hook) in ends.items():
            link = netdev.read_link(name)
            if link is None or not link.up or not ingress_programs.is_first(self.descriptor, ifindex, hook):
                return False
        return True

    def set_up_finisher(self) -> None:
        near, far = make_finisher()
        self._settings.upcall_tap = near
        self.shared.far_end = far
        ingress_programs.attach(self.descriptor, near, bpf.EGRESS)
        ingress_programs.attach(self.descriptor, far)
        netdev.set_up(NEAR_END)
        netdev.set_up(FAR_END)


def _inherited_maps() -> dict[str, bpf.Map]:
    """The map `SHARED` of the previous guard. It identifies that guard on devices that have left this namespace."""
    far_end = netdev.read_link(FAR_END)
    maps = ingress_programs.maps_at(far_end.ifindex) if far_end else {}
    for name in maps.keys() - {ingress_programs.GUARD + SHARED.name}:
        os.close(maps.pop(name).descriptor)
    return maps


class Guard:
    """The guard on the ports of the module's datapath. Its methods are for the worker."""

    def __init__(self, context: ProviderContext) -> None:
        self.unguarded: dict[str, str] = {}
        """The reason for each port that lacks the guard, by name."""
        self._rundir = context.rundir
        self._now = context.loop.now
        self._devices: dict[str, int] = {}
        """The ifindex of each port that needs the program. The least recently examined port is first."""
        self._attached: set[int] = set()
        """Those ifindexes, and the ones of ports that were removed since notifications were last read."""
        self._moved: set[str] = set()
        """The internal ports in other namespaces that have lost their offloads."""
        self._changed: set[int] = set()
        """The ifindexes of the devices whose tc filters have changed, and must be examined."""
        self._program: _Program | None = None
        self._failure = ""
        """The reason why there is no program."""
        self._watch = Watch(LINKS | TRAFFIC_CONTROL)
        self._load()
        self._following = Chore(context.worker, self._follow, [self._watch.fileno()])
        self._restoring = Chore(context.worker, self._restore)
        self._polling = Chore(context.worker, self._poll, interval_s=POLL_S)

    def _load(self) -> None:
        try:
            self._program = _Program(self._rundir)
            self._program.set_up_finisher()
        except (OSError, NetdevError) as error:
            self._unload()
            failure = f"the kernel cannot run the guard: {_reason(error)}"
            if failure != self._failure:
                log.error("%s; guests can pass ACLs and port security with crafted offloads", failure)
            self._failure = failure

    def _unload(self) -> None:
        if self._program is not None:
            os.close(self._program.descriptor)
        self._program = None

    def add(self, name: str, ifindex: int) -> None:
        """Guard a device, in place of the previous process's guard."""
        self._devices.pop(name, None)
        self._devices[name] = ifindex
        self._attached.add(ifindex)
        if self._program is None:
            self.unguarded[name] = self._failure
        else:
            self._note(name, _attach(self._program.descriptor, ifindex))

    def add_moved(self, name: str, namespace_id: bytes, ifindex: int) -> None:
        """Guard an internal port that is in another namespace."""
        if name in self._moved:
            return
        try:
            with within_id(namespace_id):
                netdev.disable_transmit_offloads(socket.if_indextoname(ifindex))
        except OSError as error:
            self._note(name, f"its offloads cannot be turned off in its namespace: {_reason(error)}")
        else:
            self._moved.add(name)
            self._note(name, "")

    def _note(self, name: str, failure: str) -> None:
        if not failure:
            self.unguarded.pop(name, None)
        elif failure != self.unguarded.get(name):
            log.error("%s is not guarded against crafted offloads, which can pass ACLs (%s)", name, failure)
            self.unguarded[name] = failure

    def remove(self, name: str) -> None:
        """Stop guarding a port."""
        self.unguarded.pop(name, None)
        self._moved.discard(name)
        if name in self._devices:
            self.release(self._devices.pop(name))

    def release(self, ifindex: int) -> None:
        """Detach the program from a former port's device, unless another port has its ifindex by now."""
        if ifindex not in self._devices.values():
            with suppress(OSError):
                ingress_programs.detach(ifindex, names=ingress_programs.GUARD)

    def release_moved_devices(self) -> None:
        """Detach the program from devices in other namespaces, where the finisher's ifindexes mean other devices."""
        if self._program is not None:
            # The kernel announces a move before it has finished it.
            netdev.wait_for_rtnl()
            ingress_programs.detach_elsewhere(self._program.descriptor)

    async def _follow(self) -> None:
        if await in_worker(self._read_notifications):
            self._restoring.request(self._now() + RESTORE_AFTER_S)

    def _read_notifications(self) -> bool:
        """Follow the devices that have left this namespace. Returns whether a port may have lost its filter."""
        news = self._watch.news()
        if news is None:
            self._changed.update(self._devices.values())
            self.release_moved_devices()
            return True

        has_moved = False
        for reply in news:
            link = links.parse(reply.body)
            if link.ifindex not in self._attached or reply.kind == links.RTM_NEWLINK:
                continue
            if reply.kind != links.RTM_DELLINK:
                self._changed.add(link.ifindex)
            elif links.IFLA_NEW_IFINDEX in link.attributes:
                has_moved = True
        if has_moved:
            self.release_moved_devices()
        self._attached = set(self._devices.values())
        return bool(self._changed)

    async def _restore(self) -> None:
        changed, self._changed = self._changed, set()
        await in_worker(self._attach_again, changed)

    def _attach_again(self, ifindexes: set[int]) -> None:
        for name, ifindex in list(self._devices.items()):
            if ifindex in ifindexes:
                self.add(name, ifindex)

    async def _poll(self) -> None:
        await in_worker(self._examine)
        if self._program is not None:
            DROPPED.count += self._program.shared.dropped.take()

    def _examine(self) -> None:
        """Retry a load that has failed for lack of memory, and put back what other tools have removed."""
        everything = set(self._devices.values())
        if self._program is None:
            if netdev.is_shortage(self._failure):
                self._load()
                self._attach_again(everything)
        elif not self._program.is_finisher_intact():
            log.warning("%s was deleted or changed; setting it up again", NEAR_END)
            self._program.set_up_finisher()
            self._attach_again(everything)
        else:
            self._attach_again(set(islice(self._devices.values(), POLLED_AT_ONCE)) - self._changed)

    def close(self) -> None:
        """The program stays attached."""
        for chore in (self._following, self._restoring, self._polling):
            chore.cancel()
        self._watch.close()
        self._unload()


def _attach(program: int, ifindex: int) -> str:
    """Attach the program ahead of all other filters. Returns the reason if that fails."""
    try:
        if not ingress_programs.attach_early(program, ifindex):
            return "another tc filter has the priority 1, and may let frames skip the guard"
    except OSError as error:
        # A deleted device is about to be closed.
        if error.errno != errno.ENODEV:
            return f"the guard cannot be attached: {_reason(error)}"
    return ""


def _reason(error: Exception) -> str:
    """The error in one line. A verifier's log begins with the source line."""
    text = error.strerror if isinstance(error, OSError) and error.strerror else str(error)
    return text.partition("\n")[0]
