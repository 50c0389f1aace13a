"""Opens, changes and monitors the devices of ports, in jobs of the worker, and reports the results to the `Switch` as
events.
"""

from __future__ import annotations

import errno
import logging
import os
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from pyovn.core.coverage import counter
from pyovn.core.failure import LeftOut, log_skipped
from pyovn.packet.address import format_mac
from pyovn.runtime.io.worker import RETRY_S, Chore, Job, Worker, in_worker, together
from pyovn.runtime.linux import netdev, netlink
from pyovn.runtime.linux.netdev import LinkState, NetdevError
from pyovn.vswitch.config.wanted import mac_number
from pyovn.vswitch.effects import (
    CloseDevice,
    DeviceChanged,
    DeviceFailed,
    DeviceOpened,
    DevicesChanged,
    DeviceSet,
    DeviceShaped,
    OpenDevice,
    SetDevice,
    ShapeDevice,
)
from pyovn.vswitch.host.netdev_status import Survey
from pyovn.vswitch.host.old_filters import OldFilters
from pyovn.vswitch.host.provider import Provider
from pyovn.vswitch.host.qdisc_watch import QdiscWatch
from pyovn.vswitch.host.shaping import failure_to_shape, has_lost_queues, shape
from pyovn.vswitch.model.port import Kind
from pyovn.vswitch.model.qos import NOOP, Qos
from pyovn.vswitch.switch import Switch

ALL_PORTS_CHECKED = counter("ofproto_reinit_ports")

log = logging.getLogger("bridge")

AT_ONCE = 32
"""The number of devices that are opened, shaped or checked in one batch. The results of a batch are processed in one
iteration.
"""

type Request = OpenDevice | SetDevice | ShapeDevice | CloseDevice


@dataclass(slots=True, eq=False)
class _Device:
    """The open device of a port."""

    kind: str
    queued: str
    """The name of the device that has the port's QoS queues."""
    link: LinkState
    qos: Qos | None = None
    has_queues: bool = False
    """Whether `qos` has given the device a qdisc."""
    is_unread: bool = False
    """Whether the last attempt to read `link` has failed."""
    is_unshaped: bool = False
    """Whether a shortage has prevented the last attempt to apply `qos`."""
    unset: SetDevice | None = None
    """The MAC address and MTU that a shortage has kept from the device."""


class PortDevices:
    """The open devices of a switch's ports."""

    def __init__(self, switch: Switch, worker: Worker) -> None:
        self._switch = switch
        self._worker = worker
        self._now = worker.loop.now
        self.provider: Provider | None = None
        self.open: dict[str, _Device] = {}
        self._refusals: dict[str, str] = {}
        """The last error of each device that could not be opened, by name."""
        self._closing: Counter[str] = Counter()
        """The number of queued `CloseDevice` requests for each name."""
        self._link_requests = 0
        """The number of unfinished requests to set a device up or down."""
        self._batch: dict[str, Any] = {}
        """The requests of the last queued change, by name, as long as it can take more. They are all of one type."""
        self._batch_change: Callable[[], Job] | None = None
        self.old_filters = OldFilters(worker)
        self._survey = Survey(switch, worker)
        self._watch = netlink.Watch(netlink.LINKS)
        self._retrying = Chore(worker, self._retry)
        self._qdiscs: QdiscWatch | None = None
        """Exists once a port has had queues."""

    def follow_host(self) -> None:
        """Start following the host's notifications, and polling what it does not announce."""
        Chore(self._worker, self._links_changed, [self._watch.fileno()])
        self._survey.start()

    def submit(self, request: Request) -> None:
        """Queue a request of the `Switch`."""
        match request:
            case OpenDevice():
                self._add_to_batch(request, self._open_all)
            case ShapeDevice():
                self._add_to_batch(request, self._shape_all)
            case SetDevice():
                self._link_requests += _sets_link(request)
                self._worker.submit(partial(self._change, request))
            case CloseDevice(name):
                self._closing[name] += 1
                self._worker.submit(partial(self._close, name))

    def end_group(self) -> None:
        """Allow a batch to end here.

        The members of a bond are requested in one group, and must join their bridge together.
        """
        if len(self._batch) >= AT_ONCE:
            self._batch = {}

    def _add_to_batch(self, request: OpenDevice | ShapeDevice, carry: Callable[[list[Any]], Job]) -> None:
        is_last = bool(self._batch) and self._worker.changes[-1] is self._batch_change
        if (
            not is_last
            or request.interface in self._batch
            or type(next(iter(self._batch.values()))) is not type(request)
        ):
            self._batch = {}
            self._batch_change = partial(self._carry_batch, self._batch, carry)
            self._worker.submit(self._batch_change)
        self._batch[request.interface] = request

    async def _carry_batch(self, batch: dict[str, Any], carry: Callable[[list[Any]], Job]) -> None:
        if batch is self._batch:
            self._batch = {}
        await carry(list(batch.values()))

    def is_setting_links(self) -> bool:
        """See `Ofproto.is_setting_links`."""
        return bool(self._link_requests) or any(map(_sets_link, self._switch.ofproto.effects))

    def lose(self, name: str, reason: str) -> None:
        """Queue the removal of a device that has disappeared."""
        self._worker.submit(partial(self._lose_if_open, name, self.open.get(name), reason))

    async def move_to(self, provider: Provider) -> None:
        """Open the devices in a new provider. A move to or from the kernel module recreates an internal device, without
        its IP addresses.
        """
        devices, self.open, self.provider = self.open, {}, provider
        for name, device in devices.items():
            link = device.link
            await self._open_all([OpenDevice(name, device.kind, mac_number(link.mac), link.mtu)])
            if name in self.open:
                await in_worker(_set, SetDevice(name, up=link.up, may_fail=True))
                await self._shape(name, device.qos)
                self._report_link(name, self.open[name].link)

    def close(self) -> None:
        self._watch.close()
        self._survey.close()
        if self._qdiscs is not None:
            self._qdiscs.close()

    def _tell(self, name: str, event: object) -> None:
        """Pass an event about a device to the `Switch`, unless that has closed the device.

        A new port may have its name by now.
        """
        if name not in self._closing:
            self._switch.receive(name, event, self._now())

    async def _open_all(self, requests: Sequence[OpenDevice]) -> None:
        """Open devices. The `Switch` hears of them in the order of its requests, which decides their port numbers."""
        if (provider := self.provider) is None:
            for wanted in requests:
                self._tell(wanted.interface, DeviceFailed("there is no datapath"))
            return
        requests = [wanted for wanted in requests if wanted.interface not in self.open]
        failed = set()
        results = await together(_open(provider, self.old_filters, wanted) for wanted in requests)
        for wanted, (device, error) in zip(requests, results):
            if device is not None:
                self._opened(wanted.interface, device, error)
                continue
            self._fail(wanted.interface, error)
            if error != os.strerror(errno.ENODEV):
                failed.add(wanted.interface)
        await together(self._examine(wanted.interface) for wanted in requests if wanted.interface in self.open)
        if failed:
            await self._links_changed(failed)

    def _opened(self, name: str, device: _Device, refused: str) -> None:
        self.open[name] = device
        link = device.link
        self._refusals.pop(name, None)
        self._tell(name, DeviceOpened(mac_number(link.mac), link.mtu, link.ifindex, link.up, link.running))
        if refused:
            self._tell(name, DeviceSet(refused))

    def _fail(self, name: str, reason: str) -> None:
        """Report to the `Switch` that a device cannot be opened.

        Repeated failures with the same reason are logged only once.
        """
        if self._refusals.get(name) != reason:
            log.warning("could not open network device %s (%s)", name, reason)
        self._refusals[name] = reason
        self._tell(name, DeviceFailed(reason))
        if netdev.is_shortage(reason):
            self._retry_later()

    def _retry_later(self) -> None:
        self._retrying.request(self._now() + RETRY_S)

    async def _retry(self) -> None:
        """Repeat the work that has failed for a reason whose end no notification announces."""
        await self._check([name for name, device in self.open.items() if device.is_unread])
        await together([self._shape(name, device.qos) for name, device in self.open.items() if device.is_unshaped])
        await together([self._change(SetDevice(name)) for name, device in self.open.items() if device.unset])
        if any(map(netdev.is_shortage, self._refusals.values())):
            self._switch.receive(None, DevicesChanged(), self._now())

    async def _change(self, wanted: SetDevice) -> None:
        try:
            name, error = wanted.interface, await self._set(wanted)
            if not wanted.may_fail:
                self._tell(name, DeviceSet(error))
            await self._check([name] if name in self.open else [])
            if (device := self.open.get(name)) and wanted.up not in (None, device.link.up):
                self._report_link(name, device.link)
        finally:
            self._link_requests -= _sets_link(wanted)

    async def _set(self, wanted: SetDevice) -> str:
        """Apply settings, together with those that a shortage has delayed. Returns the errors."""
        device = None if wanted.may_fail else self.open.get(wanted.interface)
        if device is None:
            return await in_worker(_set, wanted)
        if device.unset:
            wanted = wanted._replace(mac=wanted.mac or device.unset.mac, mtu=wanted.mtu or device.unset.mtu)
        error = await in_worker(_set, wanted)
        device.unset = wanted if netdev.is_shortage(error) else None
        if device.unset:
            self._retry_later()
        return error

    async def _close(self, name: str) -> None:
        self._refusals.pop(name, None)
        try:
            await self._release(name, delete=True)
        finally:
            self._closing[name] -= 1
            if not self._closing[name]:
                del self._closing[name]

    async def _shape_all(self, requests: Sequence[ShapeDevice]) -> None:
        await together(self._shape(*request) for request in requests)

    async def _shape(self, name: str, qos: Qos | None) -> None:
        refused = ""
        if (device := self.open.get(name)) is not None:
            device.qos = qos
            refused = await self._set_queues(device, qos)
            if refused and not device.is_unshaped:
                log.warning("%s", refused)
            device.has_queues = not refused and qos is not None and qos.kind != NOOP
            device.is_unshaped = netdev.is_shortage(refused)
            if device.is_unshaped:
                self._retry_later()
        self._tell(name, DeviceShaped(refused))

    async def _set_queues(self, device: _Device, qos: Qos | None) -> str:
        """Returns the error, if any."""
        if qos is not None and self._qdiscs is None:
            try:
                self._qdiscs = QdiscWatch(self._worker, self._restore_queues)
            except OSError as error:
                return failure_to_shape(device.queued, qos, error)
        return await in_worker(shape, device.queued, qos, device.link.mtu)

    async def _restore_queues(self, ifindexes: Collection[int] | None) -> None:
        for name, device in list(self.open.items()):
            may_have_changed = ifindexes is None or device.link.ifindex in ifindexes or device.queued != name
            if device.has_queues and may_have_changed and await in_worker(has_lost_queues, device.queued):
                log.warning("%s: another program has replaced the queues of its QoS; setting them up again", name)
                await in_worker(shape, device.queued, None)
                await self._shape(name, device.qos)

    async def _lose_if_open(self, name: str, device: _Device | None, reason: str) -> None:
        if name in self.open and device in (None, self.open[name]):
            await self._lose(name, reason)

    async def _lose(self, name: str, reason: str) -> None:
        """Handle the disappearance of a device, and schedule a retry, because a device with its name may
        exist again.
        """
        self._refusals.pop(name, None)
        self._fail(name, reason)
        await self._release(name, delete=False)
        self._retry_ports({name})

    def _retry_ports(self, changed: Collection[int | str] | None) -> None:
        """Have the `Switch` retry its ports after a change of these devices, or of any if None.

        A device that did not exist is worth another attempt only if it is among them.
        """
        absent: set[str] = set()
        if changed is not None:
            no_device = os.strerror(errno.ENODEV)
            absent = {name for name, reason in self._refusals.items() if reason == no_device and name not in changed}
        self._switch.receive(None, DevicesChanged(absent), self._now())

    async def _release(self, name: str, *, delete: bool) -> None:
        self.open.pop(name, None)
        if self.provider is not None:
            await self.provider.close_device(name, delete=delete)

    async def _links_changed(self, failed: Collection[str] = ()) -> None:
        """Check the changed devices, and retry the ports whose device is not open.

        An attempt to open a device changes it, for example to promiscuous mode and back. So right after failed attempts
        for the ports in `failed`, only changes to another port's device cause a retry. Otherwise each failure would
        cause the next, without end.
        """
        messages = self._watch.news()
        if messages == [] or self.provider is None:
            return
        ALL_PORTS_CHECKED.count += messages is None
        # Use names and ifindexes only to select the ports to check. Both can be reused, so the provider decides whether
        # a device is still the same.
        keys = {key for reply in messages or () for key in netdev.index_and_names(reply.body)}
        names = [
            name
            for name, device in self.open.items()
            if messages is None or keys & {name, device.queued, device.link.ifindex}
        ]
        for at in range(0, len(names), AT_ONCE):
            await self._check(names[at : at + AT_ONCE])
        if not failed or messages is None or any(key in self._refusals for key in keys.difference(failed)):
            self._retry_ports(None if messages is None else keys)

    async def _check(self, names: Sequence[str]) -> None:
        """Report the changes of open devices."""
        if self.provider is None:
            return
        changed = []
        for name, link in zip(names, await together(map(self._link, names))):
            if link is None:
                await self._lose(name, os.strerror(errno.ENODEV))
            elif link != self.open[name].link:
                self.open[name].link = link
                self._report_link(name, link)
                changed.append(name)
        await together(map(self._examine, changed))

    async def _link(self, name: str) -> LinkState | None:
        """The state of an open device, or None if it is gone. If it cannot be read, it keeps its last state until a
        later attempt.
        """
        assert self.provider is not None
        device = self.open[name]
        try:
            link = await self.provider.link(name)
        except (NetdevError, OSError) as error:
            if not device.is_unread:
                log.warning("could not read network device %s (%s)", name, netdev.refusal(error))
            device.is_unread = True
            self._retry_later()
            return device.link
        device.is_unread = False
        return link

    def _report_link(self, name: str, link: LinkState) -> None:
        self._tell(name, DeviceChanged(mac_number(link.mac), link.mtu, link.ifindex, link.up, link.running))

    async def _examine(self, name: str) -> None:
        assert self.provider is not None
        if (
            examined := await self._survey.examine(name, Kind(self.open[name].kind), self.provider.datapath)
        ) is not None:
            self._tell(name, examined)


async def _open(provider: Provider, old_filters: OldFilters, wanted: OpenDevice) -> tuple[_Device | None, str]:
    """The opened device and the settings that it has refused, or None and the reason."""
    name = wanted.interface
    try:
        # This comes first, because before Linux 6.6 the eBPF program needs the tc priority of the old policer.
        await old_filters.examine(name)
        queued = await provider.open_device(name, wanted.kind)
        link = await provider.link(name)
        refused = ""
        if link is not None and (missing := _missing(link, wanted)) != SetDevice(name):
            refused = await in_worker(_set, missing)
            link = await provider.link(name)
        if link is not None:
            return _Device(wanted.kind, queued, link), refused
        reason = os.strerror(errno.ENODEV)
    except Exception as error:
        # The `Switch` needs an answer in any case, because it does not report the configuration as applied before.
        if not isinstance(error, NetdevError | OSError):
            log_skipped(f"the device {name}", error)
        reason = str(netdev.refusal(error))
    # A device that cannot be opened may belong to another switch.
    old_filters.with_flows.discard(name)
    with LeftOut(lambda: f"the release of the device {name}"):
        await provider.close_device(name, delete=False)
    return None, reason


def _sets_link(effect: object) -> bool:
    return type(effect) is SetDevice and effect.up is not None


def _missing(state: LinkState, wanted: OpenDevice) -> SetDevice:
    """The requested settings that a device does not have yet.

    Settings that already hold are omitted, because a device in another namespace cannot be changed.
    """
    mac = wanted.mac if wanted.mac != mac_number(state.mac) else 0
    return SetDevice(wanted.interface, mac, wanted.mtu if wanted.mtu != state.mtu else 0)


def _set(wanted: SetDevice) -> str:
    """Apply settings to a device; returns the errors."""
    name, mac, mtu, up, may_fail = wanted
    steps: list[tuple[str, Callable[[], None]]] = []
    if mac:
        steps.append((f"address {format_mac(mac)}", lambda: netdev.set_mac(name, format_mac(mac))))
    if mtu:
        steps.append((f"MTU {mtu}", lambda: netdev.set_mtu(name, mtu)))
    if up is not None:
        steps.append(("up" if up else "down", lambda: netdev.set_up(name, up)))
    refused = []
    for setting, step in steps:
        try:
            step()
        except NetdevError as error:
            refused.append(f"could not set network device {name} to {setting} ({error})")
            log.log(logging.DEBUG if may_fail else logging.WARNING, refused[-1])
    return "; ".join(refused)
