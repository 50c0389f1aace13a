"""Carries out the effects of a switch: opens devices, moves frames and datagrams, maintains OpenFlow sessions."""

from __future__ import annotations

import errno
import logging
import os
from collections import defaultdict
from collections.abc import Callable
from functools import partial

from pyovn.machine import NEVER
from pyovn.runtime.daemon.program import Process
from pyovn.runtime.linux import netdev, netlink
from pyovn.runtime.linux.devices import Device, PacketPort, Tap, open_packet, open_tap, transmit
from pyovn.runtime.linux.ingress_drop import Barrier
from pyovn.runtime.linux.internal import InternalPorts, near_end
from pyovn.runtime.linux.netdev import LinkState, NetdevError
from pyovn.runtime.linux.shaping import shape
from pyovn.runtime.switch.bridge_sessions import Sessions
from pyovn.runtime.switch.dummy import Dummies
from pyovn.runtime.switch.fastpath import UPLINK, FastPath
from pyovn.runtime.switch.host_claim import RETRY_S, HostClaim
from pyovn.runtime.switch.netdev_status import Survey
from pyovn.runtime.switch.rx import Intake
from pyovn.runtime.switch.tunnel_sockets import TunnelSockets
from pyovn.schemas.vswitch import OpenvSwitch
from pyovn.vswitch.config.wanted import mac_number, mac_text
from pyovn.vswitch.conntrack.entry import flush
from pyovn.vswitch.effects import (
    CloseBridge,
    CloseDevice,
    CloseUdp,
    Connect,
    DeviceChanged,
    DeviceFailed,
    DeviceOpened,
    DevicesChanged,
    DeviceSet,
    DeviceShaped,
    Disconnect,
    Effect,
    OpenBridge,
    OpenDevice,
    OpenUdp,
    SetDevice,
    ShapeDevice,
    Transmit,
    Udp,
    Unsent,
    UseFastPath,
)
from pyovn.vswitch.model.qos import Qos
from pyovn.vswitch.switch import Switch

log = logging.getLogger("bridge")


class SwitchTask:
    """A task that runs a switch."""

    def __init__(self, process: Process, switch: Switch, dummies: Dummies | None = None) -> None:
        """Devices are the kernel's, or `dummies` if given."""
        self.switch = switch
        self._dummies = dummies
        self._process = process
        self._fast: FastPath | None = None
        self._devices: dict[str, Device] = {}
        self._tunnels = TunnelSockets()
        self._intake = Intake(process.loop, switch, self._carry_out)
        self._claim = HostClaim(process.paths.rundir)
        self._states: dict[str, LinkState] = {}
        self._refusals: dict[str, str] = {}
        """Why devices could not be opened, by name."""
        self._sessions = Sessions(process, switch)
        self._barrier = Barrier()
        self._survey = Survey(switch)
        if dummies is None:
            process.loop.add(self._survey)
        self._has_begun = False
        self.is_final = False
        """Whether the kernel fast path must end with this process."""
        self._internal = InternalPorts()
        self._watch = netlink.Watch(netlink.LINKS)
        process.loop.watch_read(self._watch.fileno(), self._links_changed)
        process.at_exit.append(self.close)

    def turn(self, now: float) -> bool:
        """See `Task`."""
        store = self.switch.store
        if self._dummies is None and not self.switch.leads:
            self.switch.may_lead = not (store.synced and store.has_lock) or self._claim.take("".join(store.rows(OpenvSwitch)))
        self._intake.turn(now)
        self.switch.tick(now)
        said, self.switch.said = self.switch.said, False
        has_news = self._carry_out() or said
        if self._fast is not None and now >= self._fast.due():
            self._fast.turn(now)
        if self._claim.is_held and not self.switch.leads:
            self._barrier.end(is_final=False)
            self._barrier, self._has_begun = Barrier(), False
            self._claim.release()
        if not self._has_begun and self.switch.is_settled and self._dummies is None:
            # By now the configured ports exist.
            self._has_begun = True
            if self._fast is not None:
                self._fast.forget_strangers()
            # Only one switch of a network namespace can have either, so the other pairs are not a neighbor's.
            if self._barrier.open_others() or self._fast is not None:
                for name in set(self._internal.names()) - set(self._devices):
                    self._internal.remove(name)
        return has_news

    def due(self) -> float:
        """See `Task`."""
        if self.switch.ofproto.effects:
            return 0.0
        if not self.switch.may_lead:
            return self._process.loop.now() + RETRY_S
        return min(self.switch.due(), self._intake.due(), NEVER if self._fast is None else self._fast.due())

    def close(self) -> None:
        """Close everything. Created devices stay for the next process, with their addresses, unless the exit is final."""
        for name, device in self._devices.items():
            if self.is_final:
                self._delete(name)
            device.close()
        self._internal.close()
        self._tunnels.close()
        self._intake.close()
        self._sessions.close()
        self._watch.close()
        self._survey.close()
        self._barrier.end(is_final=self.is_final)
        if self._fast is not None:
            self._fast.close(self._process.loop.now(), is_final=self.is_final)
        self._claim.release()

    def _use_fast_path(self, wanted: bool) -> None:
        """Enable or disable the kernel fast path; existing ports are moved to or from it."""
        self.switch.ofproto.shortcuts.alone = ""
        # Programs of a previous process are taken over even if they are not wanted, to remove them.
        if self._fast is None and self._dummies is None and self.switch.leads and (wanted or netdev.read_link(UPLINK)):
            self._begin_fast_path()
        if not wanted:
            self._end_fast_path()
        # The eBPF program cannot forward datagrams merged by GRO.
        self._tunnels.join_datagrams(self._fast is None)
        if not self.switch.leads:
            return
        if not wanted:
            self.switch.ofproto.shortcuts.alone = "other_config:fast-path=false"
        for name, device in list(self._devices.items()):
            if isinstance(device, PacketPort):
                self._close_device(name)
                self._open(OpenDevice(name, "system" if device.name == name else "internal", 0))

    def _begin_fast_path(self) -> None:
        ofproto = self.switch.ofproto
        try:
            self._fast = FastPath(ofproto, self._process.loop.now())
        except (OSError, NetdevError) as error:
            ofproto.shortcuts.alone = f"the kernel takes no programs ({error})"
            log.info("this process forwards every packet itself: %s", ofproto.shortcuts.alone)
            return
        self._intake.use_uplink(self._fast)
        for descriptor in self._fast.host_filenos():
            self._process.loop.watch_read(descriptor, self._fast.follow_host)

    def _end_fast_path(self) -> None:
        """Remove the eBPF programs or, if another switch has the lock now, leave them and the connections to that switch."""
        if self._fast is None:
            return
        for device in self._devices.values():
            if isinstance(device, PacketPort) and self.switch.leads:
                self._barrier.close_at(device.name)
        self._intake.use_uplink(None)
        for descriptor in self._fast.host_filenos():
            self._process.loop.forget(descriptor)
        self._fast.close(self._process.loop.now(), is_final=self.switch.leads)
        self._fast = None
        if not self.switch.leads:
            flush(self.switch.ofproto.conntrack, lambda connection: True)

    def _carry_out(self) -> bool:
        if self._fast is not None and self.switch.leads:
            # Install kernel entries before a SYN is sent, because its reply arrives immediately.
            self._fast.entries.follow(self._process.loop.now())
        effects = self.switch.take()
        frames: dict[str, list[Transmit]] = defaultdict(list)
        datagrams = []
        for effect in effects:
            if type(effect) is Transmit and self._dummies is None:
                frames[effect.interface].append(effect)
            elif type(effect) is Udp and self._dummies is None:
                datagrams.append(effect)
            else:
                self._carry(effect)
        unsent = self._tunnels.send(datagrams) if datagrams else []
        for name, some in frames.items():
            unsent += map(Unsent, transmit(self._devices[name], some) if name in self._devices else some)
        for each in unsent:
            self.switch.receive(None, each, self._process.loop.now())
        return bool(effects)

    def _carry(self, effect: Effect) -> None:
        if self._dummies is not None and self._dummies.carry(effect):
            return
        match effect:
            case UseFastPath(wanted):
                self._use_fast_path(wanted)
            case OpenDevice():
                self._open(effect)
            case SetDevice(name):
                error = _set(effect)
                if not effect.may_fail:
                    self.switch.receive(name, DeviceSet(error), self._process.loop.now())
            case ShapeDevice(name, qos):
                self._shape(name, qos)
            case CloseDevice(name) if not self.switch.leads:
                # The port is another switch's now.
                self._close_device(name)
            case CloseDevice(name):
                self._delete(name)
                self._barrier.open_at(self._close_device(name))
            case OpenUdp(port):
                for receiver in self._tunnels.open(port):
                    self._intake.add(receiver)
            case CloseUdp(port):
                self._tunnels.close_port(port, self._intake.remove)
            case OpenBridge(bridge):
                self._sessions.offer(bridge)
            case CloseBridge(bridge):
                self._sessions.withdraw(bridge)
            case Connect():
                self._sessions.connect(effect)
            case Disconnect(bridge, target):
                self._sessions.disconnect(bridge, target)
            case _:
                raise AssertionError(f"{effect!r} is for nobody")

    # Devices

    def _open(self, wanted: OpenDevice) -> None:
        name, now = wanted.interface, self._process.loop.now()
        if name in self._devices:
            return
        try:
            device = self._device(name, wanted.kind)
        except NetdevError as error:
            self._fail(name, str(error), now)
            return
        self._devices[name] = device
        self._intake.add(device, name, partial(self._lose, name))
        state = self._state(name)
        refused = "" if state is None else _set(_missing(state, wanted))
        state = self._state(name) if state is not None else None
        if state is None:
            self._close_device(name)
            self._fail(name, os.strerror(errno.ENODEV), now)
            return
        self._states[name] = state
        self._refusals.pop(name, None)
        if isinstance(device, PacketPort):
            # With the fast path, kernel programs keep packets away from the host.
            (self._barrier.close_at if self._fast is None else self._barrier.open_at)(device.name)
        self._survey.look(name)
        self.switch.receive(name, DeviceOpened(mac_number(state.mac), state.mtu, state.ifindex, state.up), now)
        if refused:
            self.switch.receive(name, DeviceSet(refused), now)

    def _device(self, name: str, kind: str) -> Device:
        """Open the device of a port. An internal port is a veth pair, unless Open vSwitch's userspace datapath has left a TAP device."""
        if kind == "tap" or (kind == "internal" and netdev.is_tap(name)):
            tap = open_tap(name)
            tap.persist(True)
            return tap
        if kind == "internal":
            self._internal.make(name)
        near = near_end(name) if kind == "internal" else name
        return open_packet(near) if self._fast is None else self._fast.open(name, near)

    def _delete(self, name: str) -> None:
        """Delete a port's device, if it is of a kind that the switch creates; a TAP device goes when it is closed."""
        if isinstance(device := self._devices.get(name), Tap):
            device.persist(False)
        self._internal.remove(name)

    def _state(self, name: str) -> LinkState | None:
        """The kernel's state of a port's device; None if it disappeared."""
        is_pair = name in self._devices and self._devices[name].name != name
        return self._internal.state(name) if is_pair else netdev.read_link(name)

    def _fail(self, name: str, reason: str, now: float) -> None:
        """A device cannot be opened; repeated failures are logged once."""
        if self._refusals.get(name) != reason:
            log.warning("could not open network device %s (%s)", name, reason)
        self._refusals[name] = reason
        self._barrier.open_at(name)
        self.switch.receive(name, DeviceFailed(reason), now)

    def _shape(self, name: str, qos: Qos | None) -> None:
        device, state = self._devices.get(name), self._states.get(name)
        refused = "" if device is None or state is None else shape(device.name, qos, state.mtu)
        if refused:
            log.warning("%s", refused)
        self.switch.receive(name, DeviceShaped(refused), self._process.loop.now())

    def _lose(self, name: str, reason: str) -> None:
        """A device disappeared; another one with its name may exist, or it may be created again."""
        now = self._process.loop.now()
        self._close_device(name)
        self._fail(name, reason, now)
        self.switch.receive(None, DevicesChanged(), now)

    def _close_device(self, name: str) -> str:
        """Close a port's device; returns its name."""
        device = self._devices.pop(name, None)
        self._states.pop(name, None)
        if device is not None:
            self._intake.remove(device)
            device.close()
            if self._fast is not None:
                self._fast.forget(name)
        return name if device is None else device.name

    def _links_changed(self) -> None:
        if not self._watch.changed():
            return
        now = self._process.loop.now()
        for name, old in list(self._states.items()):
            link = self._state(name)
            if isinstance(self._devices[name], PacketPort) and (link is None or link.ifindex != old.ifindex):
                self._lose(name, os.strerror(errno.ENODEV))
                continue
            # A created device that was moved to another namespace is invisible here, though its frames still arrive.
            new = link or LinkState(name, old.ifindex, old.mac, old.mtu, False, False)
            if new != old:
                self._states[name] = new
                self._survey.look(name)
                changed = DeviceChanged(mac_number(new.mac), new.mtu, new.ifindex, new.up, new.running)
                self.switch.receive(name, changed, now)
        self.switch.receive(None, DevicesChanged(), now)


def _missing(state: LinkState, wanted: OpenDevice) -> SetDevice:
    """The settings that a device does not have yet. A device in another namespace can no longer be changed from here."""
    mac = wanted.mac if wanted.mac != mac_number(state.mac) else 0
    return SetDevice(wanted.interface, mac, wanted.mtu if wanted.mtu != state.mtu else 0)


def _set(wanted: SetDevice) -> str:
    """Apply settings to a device; returns what failed."""
    name, mac, mtu, up, may_fail = wanted
    steps: list[tuple[str, Callable[[], None]]] = []
    if mac:
        steps.append((f"address {mac_text(mac)}", lambda: netdev.set_mac(name, mac_text(mac))))
    if mtu:
        steps.append((f"MTU {mtu}", lambda: netdev.set_mtu(name, mtu)))
    if up is not None:
        steps.append(("up" if up else "down", lambda: netdev.set_up(name, up)))
    refused = []
    for what, step in steps:
        try:
            step()
        except NetdevError as error:
            refused.append(f"could not set network device {name} to {what} ({error})")
            log.log(logging.DEBUG if may_fail else logging.WARNING, refused[-1])
    return "; ".join(refused)
