"""Carries out the effects (I/O requests) of a `Switch`: opens devices, moves frames and datagrams, and maintains OpenFlow sessions."""

from __future__ import annotations

import errno
import logging
import os
import time
from collections.abc import Callable
from dataclasses import dataclass

from pyovn.core.coverage import counter
from pyovn.core.failure import LeftOut
from pyovn.core.machine import NEVER
from pyovn.daemons.real.program import Process
from pyovn.packet.address import format_mac
from pyovn.runtime.linux import netdev, netlink
from pyovn.runtime.linux.netdev import LinkState, NetdevError
from pyovn.schemas.vswitch import OpenvSwitch
from pyovn.vswitch.config.wanted import mac_number
from pyovn.vswitch.effects import (
    CloseBridge,
    CloseDevice,
    Connect,
    DeviceChanged,
    DeviceFailed,
    DeviceOpened,
    DevicesChanged,
    DeviceSet,
    DeviceShaped,
    Disconnect,
    DisconnectClients,
    Effect,
    Export,
    OpenBridge,
    OpenDevice,
    SetDevice,
    ShapeDevice,
    UseDatapath,
)
from pyovn.vswitch.host.bridge_sessions import Sessions
from pyovn.vswitch.host.choice import has_leftovers, open_provider
from pyovn.vswitch.host.collectors import Collectors
from pyovn.vswitch.host.dummy.devices import Dummies
from pyovn.vswitch.host.host_claim import RETRY_S, HostClaim
from pyovn.vswitch.host.link_worker import LinkWorker
from pyovn.vswitch.host.netdev_status import Survey
from pyovn.vswitch.host.provider import Provider, ProviderContext
from pyovn.vswitch.host.rx import Intake
from pyovn.vswitch.host.shaping import remove_policer, shape
from pyovn.vswitch.model.qos import Qos
from pyovn.vswitch.switch import Switch

ALL_PORTS_CHECKED = counter("ofproto_reinit_ports")

log = logging.getLogger("bridge")


@dataclass(slots=True)
class _Device:
    """The open device of a port."""

    kind: str
    queued: str
    """The name of the device that has the port's QoS queues."""
    link: LinkState
    qos: Qos | None = None


class SwitchTask:
    """The event loop task that runs a switch and connects it to the host."""

    def __init__(self, process: Process, switch: Switch, dummies: Dummies | None = None) -> None:
        """The switch uses the kernel's devices, or the dummy devices in `dummies` if given."""
        self.switch = switch
        # A replay must divide the work as its recording did, so both keep the budget's deterministic clock.
        if process.loop.recorder is None and process.loop.player is None:
            switch.ofproto.budget.clock = time.monotonic_ns
        self._dummies = dummies
        self._now = process.loop.now
        self._intake = Intake(process.loop, switch, self._carry_out)
        self._intake.serve_without_tasks(self.due)
        is_real = dummies is None and process.loop.player is None and process.loop.recorder is None
        self._links = LinkWorker(process.loop, switch, is_enabled=is_real)
        self._around = ProviderContext(process.loop, switch, self._intake, self._lose, self._renew, self._links, process.paths.rundir)
        self._provider: Provider | None = None
        self._chosen = UseDatapath("")
        self._against_module = "--disable-system" if "disable-system" in process.options else ""
        self._claim = HostClaim(process.paths.rundir)
        self._devices: dict[str, _Device] = {}
        self._refusals: dict[str, str] = {}
        """The last error of each device that could not be opened, by name."""
        self._sessions = Sessions(process, switch)
        self._survey = Survey(switch)
        self._collectors = Collectors()
        if dummies is None:
            process.loop.add(self._survey)
        self._has_begun = False
        """Whether the current provider has released the stale ports of a previous process."""
        self.is_final = False
        """Whether to delete the kernel's datapath when this process exits."""
        self._watch = netlink.Watch(netlink.LINKS)
        process.loop.watch_read(self._watch.fileno(), self._links_changed)
        process.at_exit.append(self.close)

    def turn(self, now: float) -> bool:
        store = self.switch.store
        if self._dummies is None and not self.switch.leads:
            self.switch.may_lead = not (store.synced and store.has_lock) or self._claim.take("".join(store.rows(OpenvSwitch)))
        self._intake.turn(now)
        self.switch.tick(now)
        self._links.turn(now)
        has_output, self.switch.has_output = self.switch.has_output, False
        has_news = self._carry_out() or has_output
        if self._claim.is_held and not self.switch.leads:
            self._claim.release()
        if self._provider is not None:
            with LeftOut(lambda: "the upkeep of the datapath"):
                if not self._has_begun and self.switch.is_settled:
                    self._has_begun = True
                    self._provider.release_stale_ports()
                self._provider.turn(now)
        return has_news

    def due(self) -> float:
        if self.switch.ofproto.effects:
            return 0.0
        if not self.switch.may_lead:
            return self._now() + RETRY_S
        provider_due = NEVER if self._provider is None else self._provider.due()
        return min(self.switch.due(), self._intake.due(), self._sessions.due(), self._links.due(), provider_due)

    def close(self) -> None:
        """Close the provider and all sockets. Unless the exit is final, created devices and their addresses stay for the next process."""
        self._links.close()
        if self._provider is not None:
            self._provider.close(is_final=self.is_final)
        self._intake.close()
        self._sessions.close()
        self._watch.close()
        self._survey.close()
        self._collectors.close()
        self._claim.release()

    def _carry_out(self) -> bool:
        effects = self.switch.take()
        others = self._for_provider(effects)
        if wanted := [effect for effect in others if isinstance(effect, UseDatapath)]:
            self._use_datapath(wanted[-1])
            others = self._for_provider(others)
        for effect in others:
            if self._dummies is None or not self._dummies.carry(effect):
                self._carry(effect)
        return bool(effects)

    def _for_provider(self, effects: list[Effect]) -> list[Effect]:
        return effects if self._provider is None else self._provider.carry_out(effects)

    def _carry(self, effect: Effect) -> None:
        match effect:
            case OpenDevice():
                self._open(effect)
            case SetDevice(name):
                error = _set(effect)
                if not effect.may_fail:
                    self.switch.receive(name, DeviceSet(error), self._now())
                self._check_device(name)
                if (device := self._devices.get(name)) and effect.up not in (None, device.link.up):
                    self._report_link(name, device.link)
            case ShapeDevice(name, qos):
                self._shape(name, qos)
            case CloseDevice(name):
                self._close_device(name, delete=True)
            case Export():
                self._collectors.send(effect)
            case OpenBridge(bridge):
                self._sessions.offer(bridge)
            case CloseBridge(bridge):
                self._sessions.withdraw(bridge)
            case Connect():
                self._sessions.connect(effect)
            case Disconnect(bridge, target):
                self._sessions.disconnect(bridge, target)
            case DisconnectClients(bridge):
                self._sessions.disconnect_clients(bridge)

    # Choosing and replacing the datapath provider

    def _use_datapath(self, wanted: UseDatapath) -> None:
        """Choose a provider when the first bridge appears, and again when `datapath-provider` changes.

        Without a bridge, a provider is needed only to stop the forwarding that a previous process has left running.
        """
        if self._dummies is not None or (wanted.provider and self._devices and wanted.provider == self._chosen.provider):
            return
        if wanted.provider and not wanted.bridges and (self._provider is not None or not has_leftovers(self._now())):
            return
        self._chosen = wanted._replace(reason=wanted.reason or self._against_module)
        if wanted.provider:
            self._choose(self._devices)
        else:
            self._end(False)

    def _choose(self, devices: dict[str, _Device]) -> None:
        """Open the best provider. If it replaces another, move `devices` to it."""
        old = self._provider
        new = self._provider = open_provider(self._chosen, self._around, old, self._end)
        if new is not old:
            for name, device in devices.items():
                self._move(name, device)
            self.switch.use_datapath(new.datapath)
        log.info("datapath provider: %s", new.datapath.description)

    def _renew(self) -> None:
        devices = self._devices
        self._end(False)
        self._choose(devices)

    def _end(self, is_final: bool) -> None:
        """Close the provider, and fall back to the Python datapath that is built into the `Switch`."""
        self._devices, self._has_begun = {}, False
        if self._provider is not None:
            self.switch.use_datapath(self.switch.userspace)
            self._provider.close(is_final=is_final)
        self._provider = None

    def _move(self, name: str, device: _Device) -> None:
        """Move a port's device to the new provider. A move to or from the kernel module recreates an internal device, without its IP
        addresses.
        """
        link = device.link
        self._open(OpenDevice(name, device.kind, mac_number(link.mac), link.mtu))
        if name in self._devices:
            _set(SetDevice(name, up=link.up, may_fail=True))
            self._shape(name, device.qos)
            self._report_link(name, self._devices[name].link)

    # Opening and monitoring devices

    def _open(self, wanted: OpenDevice) -> None:
        name, provider = wanted.interface, self._provider
        if name in self._devices or provider is None:
            return
        try:
            remove_policer(name)
            queued = provider.open_device(name, wanted.kind)
        except (NetdevError, OSError) as error:
            provider.close_device(name, delete=False)
            self._fail(name, str(netdev.refusal(error) if isinstance(error, OSError) else error))
            if self._refusals[name] != os.strerror(errno.ENODEV):
                self._links_changed(failed=name)
            return
        link = provider.link(name)
        refused = "" if link is None else _set(_missing(link, wanted))
        if link is None or (link := provider.link(name)) is None:
            provider.close_device(name, delete=False)
            self._fail(name, os.strerror(errno.ENODEV))
            return
        self._devices[name] = _Device(wanted.kind, queued, link)
        self._refusals.pop(name, None)
        self._survey.look(name)
        self.switch.receive(name, DeviceOpened(mac_number(link.mac), link.mtu, link.ifindex, link.up), self._now())
        if refused:
            self.switch.receive(name, DeviceSet(refused), self._now())

    def _fail(self, name: str, reason: str) -> None:
        """Report to the `Switch` that a device cannot be opened. Repeated failures with the same reason are logged only once."""
        if self._refusals.get(name) != reason:
            log.warning("could not open network device %s (%s)", name, reason)
        self._refusals[name] = reason
        self.switch.receive(name, DeviceFailed(reason), self._now())

    def _shape(self, name: str, qos: Qos | None) -> None:
        refused = ""
        if (device := self._devices.get(name)) is not None:
            device.qos, refused = qos, shape(device.queued, qos, device.link.mtu)
        if refused:
            log.warning("%s", refused)
        self.switch.receive(name, DeviceShaped(refused), self._now())

    def _lose(self, name: str, reason: str) -> None:
        """Handle the disappearance of a device, and schedule a retry, because a device with its name may exist again."""
        self._close_device(name, delete=False)
        self._fail(name, reason)
        self.switch.receive(None, DevicesChanged(), self._now())

    def _close_device(self, name: str, *, delete: bool) -> None:
        self._refusals.pop(name, None)
        self._devices.pop(name, None)
        if self._provider is not None:
            self._provider.close_device(name, delete=delete)

    def _links_changed(self, failed: str = "") -> None:
        """Check the changed devices, and retry the ports whose device is not open.

        An attempt to open a device changes it, for example to promiscuous mode and back. So right after a failed attempt for the
        port `failed`, only changes to another port's device cause a retry. Otherwise each failure would cause the next, without end.
        """
        messages = self._watch.news()
        if messages == [] or self._provider is None:
            return
        ALL_PORTS_CHECKED.count += messages is None
        # Use names and ifindexes only to select the ports to check. Both can be reused, so the provider decides whether a device is
        # still the same.
        keys = {key for reply in messages or () for key in netdev.index_and_name(reply.body)}
        for name, device in list(self._devices.items()):
            if messages is None or name in keys or device.queued in keys or device.link.ifindex in keys:
                self._check_device(name)
        if not failed or messages is None or not self._refusals.keys().isdisjoint(keys - {failed}):
            self.switch.receive(None, DevicesChanged(), self._now())

    def _check_device(self, name: str) -> None:
        if self._provider is None or (device := self._devices.get(name)) is None:
            return
        if (link := self._provider.link(name)) is None:
            self._lose(name, os.strerror(errno.ENODEV))
        elif link != device.link:
            device.link = link
            self._report_link(name, link)

    def _report_link(self, name: str, link: LinkState) -> None:
        self._survey.look(name)
        self.switch.receive(name, DeviceChanged(mac_number(link.mac), link.mtu, link.ifindex, link.up, link.running), self._now())


def _missing(state: LinkState, wanted: OpenDevice) -> SetDevice:
    """The requested settings that a device does not have yet. Settings that already hold are omitted, because a device in another
    namespace cannot be changed.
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
