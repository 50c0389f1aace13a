"""The Spanning Tree Protocol: the procedures of IEEE 802.1D-1998, 8.6 to 8.8.

A timer is stored as its deadline, or as `NEVER` while it is stopped.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from pyovn.core.machine import NEVER
from pyovn.packet import bpdu
from pyovn.packet.bpdu import Bpdu, PriorityVector
from pyovn.vswitch.spanning_tree.tree import BridgeSettings, Flush, PortSettings, Role, Send, State

HOLD_TIME = 1.0
MESSAGE_AGE_INCREMENT = bpdu.TIME_UNIT_S


@dataclass(slots=True, eq=False)
class StpPort:
    """The parameters and timers of a port (8.5.5, 8.5.6)."""

    name: str
    settings: PortSettings
    port_priority: PriorityVector
    """The designated root, cost, bridge and port."""
    state: State = State.DISABLED
    topology_change_acknowledge: bool = False
    config_pending: bool = False
    originated: float = NEVER
    """The Message Age Timer: when the root sent the information that this port holds."""
    forward_delay_timer: float = NEVER
    """When the port entered the listening or learning state. The deadline is computed from the root's current forward
    delay.
    """
    held_until: float = -NEVER
    """The Hold Timer: the port sends no configuration BPDU before this time."""


class Stp:
    """The `SpanningTree` implementation for STP."""

    def __init__(self, settings: BridgeSettings, now: float) -> None:
        self.settings = settings
        self.ports: dict[str, StpPort] = {}
        self.root_priority = PriorityVector(settings.bridge_id, 0, settings.bridge_id)
        self.root_times = settings.times
        self.root_port: str | None = None
        self._topology_change_detected = self._topology_change = False
        self._hello_timer = now
        self._tcn_timer = self._topology_change_timer = NEVER
        self._now = now
        self._effects: list[Send | Flush] = []

    @property
    def ageing_time(self) -> float:
        """The MAC aging limit: the forward delay during a topology change (8.3.5), otherwise none."""
        return self.root_times.forward_delay if self._topology_change else NEVER

    def role(self, port: str) -> Role:
        if self.ports[port].state is State.DISABLED:
            return Role.DISABLED
        if port == self.root_port:
            return Role.ROOT
        if self._is_designated(self.ports[port]):
            return Role.DESIGNATED
        return Role.ALTERNATE

    def configure(self, settings: BridgeSettings, ports: Mapping[str, PortSettings], now: float) -> None:
        """Apply new bridge and port settings (8.8)."""
        self._now = now
        designated = [port for port in self.ports.values() if self._is_designated(port)]
        was_active = [port for port in self.ports.values() if port.state in (State.LEARNING, State.FORWARDING)]

        old_ports = self.ports
        self.settings = settings
        self.ports = {}
        for name, port_settings in ports.items():
            port = old_ports.get(name)
            if port is None or not port_settings.port_enabled or port.state is State.DISABLED:
                state = State.BLOCKING if port_settings.port_enabled else State.DISABLED
                port = StpPort(name, port_settings, PriorityVector(), state)
                designated.append(port)
            port.settings = port_settings
            self.ports[name] = port

        for port in designated:
            self._become_designated_port(port)
        self._update()

        has_lost_port = any(self.ports.get(port.name) is not port for port in was_active)
        if has_lost_port:
            self._topology_change_detection()

    def change_topology(self, now: float) -> None:
        self._now = now
        self._topology_change_detection()

    def receive(self, port: str, data: Bpdu, now: float) -> None:
        """Process a BPDU (8.7.1, 8.7.2).

        RST BPDUs are ignored, because an RSTP neighbor falls back to STP on receiving STP BPDUs.
        """
        self._now = now
        in_port = self.ports[port]
        if in_port.state is State.DISABLED:
            return
        if data.type == bpdu.CONFIGURATION:
            self._received_config_bpdu(in_port, data)
        elif data.type == bpdu.TCN and self._is_designated(in_port):
            self._topology_change_detection()
            in_port.topology_change_acknowledge = True
            self._transmit_config(in_port)

    def tick(self, now: float) -> None:
        """Handle the timers that have expired (8.7.3 to 8.7.8)."""
        self._now = now
        if now >= self._topology_change_timer:
            self._topology_change_timer = NEVER
            self._topology_change_detected = False
            self._topology_change = False
        if now >= self._hello_timer:
            self._hello()
        if now >= self._tcn_timer:
            self._transmit_tcn()

        for port in self.ports.values():
            if now >= port.originated + self.root_times.max_age:
                self._become_designated_port(port)
                self._update()
        for port in self.ports.values():
            if now >= port.forward_delay_timer + self.root_times.forward_delay:
                self._forward_delay_timer_expiry(port)
            if port.config_pending:
                self._transmit_config(port)

    def due(self) -> float:
        due = min(self._hello_timer, self._tcn_timer, self._topology_change_timer)
        times = self.root_times
        for port in self.ports.values():
            due = min(due, port.originated + times.max_age, port.forward_delay_timer + times.forward_delay)
            if port.config_pending:
                due = min(due, port.held_until)
        return due

    def take(self) -> list[Send | Flush]:
        effects, self._effects = self._effects, []
        return effects

    def _received_config_bpdu(self, port: StpPort, config: Bpdu) -> None:
        """Record a superior configuration BPDU and relay it, or answer an inferior one (8.7.1)."""
        if not self._supersedes_port_info(port, config.priority):
            if self._is_designated(port):
                self._transmit_config(port)
            return

        port.port_priority = config.priority
        port.originated = self._now - config.times.message_age
        self._update()
        if port.name == self.root_port:
            self.root_times = config.times
            self._topology_change = bool(config.flags & bpdu.TOPOLOGY_CHANGE)
            self._config_bpdu_generation()
            if config.flags & bpdu.TOPOLOGY_CHANGE_ACK:
                self._topology_change_detected = False
                self._tcn_timer = NEVER

    def _supersedes_port_info(self, port: StpPort, offer: PriorityVector) -> bool:
        """Whether a received priority vector replaces the one that the port has stored."""
        stored = port.port_priority
        if offer <= stored:
            return True
        # The designated bridge may move to a worse port of its own.
        is_same_path = (offer.root, offer.cost, offer.bridge) == (stored.root, stored.cost, stored.bridge)
        return is_same_path and offer.bridge != self.settings.bridge_id

    def _is_designated(self, port: StpPort) -> bool:
        designated = port.port_priority
        return designated.bridge == self.settings.bridge_id and designated.port == port.settings.port_id

    def _designated_priority(self, port: StpPort) -> PriorityVector:
        """The priority vector that this bridge would send on a port."""
        best = self.root_priority
        return PriorityVector(best.root, best.cost, self.settings.bridge_id, port.settings.port_id)

    def _become_designated_port(self, port: StpPort) -> None:
        port.port_priority = self._designated_priority(port)
        port.originated = NEVER

    def _update(self) -> None:
        """Run the procedures Configuration Update and Port State Selection.

        In between, change the timers if the bridge has become the root, or has stopped being the root.
        """
        was_root = self.root_port is None
        self._root_selection()
        for port in self.ports.values():
            is_other_root = port.port_priority.root != self.root_priority.root
            if self._is_designated(port) or is_other_root or self._designated_priority(port) <= port.port_priority:
                self._become_designated_port(port)

        if self.root_port is None:
            self.root_times = self.settings.times
        if was_root and self.root_port is not None:
            self._hello_timer = self._topology_change_timer = NEVER
            if self._topology_change_detected:
                self._transmit_tcn()
        elif not was_root and self.root_port is None:
            self._tcn_timer = NEVER
            self._topology_change_detection()
            self._hello()

        self._port_state_selection()

    def _root_selection(self) -> None:
        """Choose the port with the best path to the root. Without such a path, this bridge is the root."""
        bridge_id = self.settings.bridge_id
        paths = []
        for port in self.ports.values():
            received = port.port_priority
            if not self._is_designated(port) and received.root < bridge_id and received.bridge != bridge_id:
                priority = received._replace(cost=received.cost + port.settings.path_cost)
                paths.append((priority, port.settings.port_id, port.name))

        if paths:
            self.root_priority, _, self.root_port = min(paths)
        else:
            self.root_priority = PriorityVector(bridge_id, 0, bridge_id)
            self.root_port = None

    def _port_state_selection(self) -> None:
        for port in self.ports.values():
            if not self._is_designated(port):
                port.config_pending = port.topology_change_acknowledge = False
            if port.name != self.root_port and not self._is_designated(port):
                self._make_blocking(port)
            elif port.state is State.BLOCKING:
                port.state = State.LISTENING
                port.forward_delay_timer = self._now

    def _make_blocking(self, port: StpPort) -> None:
        if port.state in (State.LEARNING, State.FORWARDING):
            self._topology_change_detection()
        port.state = State.BLOCKING
        port.forward_delay_timer = NEVER

    def _forward_delay_timer_expiry(self, port: StpPort) -> None:
        if port.state is State.LISTENING:
            port.state = State.LEARNING
            port.forward_delay_timer = self._now
            return
        port.state = State.FORWARDING
        port.forward_delay_timer = NEVER
        if any(self.role(name) is Role.DESIGNATED for name in self.ports):
            self._topology_change_detection()

    def _topology_change_detection(self) -> None:
        if self.root_port is None:
            self._topology_change = True
            self._topology_change_timer = self._now + self.settings.times.max_age + self.settings.times.forward_delay
        elif not self._topology_change_detected:
            self._transmit_tcn()
        self._topology_change_detected = True

    def _hello(self) -> None:
        self._config_bpdu_generation()
        self._hello_timer = self._now + self.settings.times.hello_time

    def _config_bpdu_generation(self) -> None:
        for name, port in self.ports.items():
            if self.role(name) is Role.DESIGNATED:
                self._transmit_config(port)

    def _transmit_config(self, port: StpPort) -> None:
        """Send a configuration BPDU, unless the hold timer postpones it or the root's information is too old."""
        port.config_pending = self._now < port.held_until
        if port.config_pending:
            return

        age = 0.0
        if self.root_port is not None:
            age = self._now - self.ports[self.root_port].originated + MESSAGE_AGE_INCREMENT
        if age + bpdu.TIME_UNIT_S >= self.root_times.max_age:
            return

        flags = 0
        if self._topology_change:
            flags |= bpdu.TOPOLOGY_CHANGE
        if port.topology_change_acknowledge:
            flags |= bpdu.TOPOLOGY_CHANGE_ACK
        times = self.root_times._replace(message_age=age)
        config = Bpdu(bpdu.CONFIGURATION, flags, self._designated_priority(port), times)
        self._effects.append(Send(port.name, config))

        port.topology_change_acknowledge = False
        port.held_until = self._now + HOLD_TIME

    def _transmit_tcn(self) -> None:
        assert self.root_port is not None
        self._effects.append(Send(self.root_port, Bpdu(bpdu.TCN)))
        self._tcn_timer = self._now + self.settings.times.hello_time
