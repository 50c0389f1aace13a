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
        return (
            Role.ROOT
            if port == self.root_port
            else Role.DESIGNATED
            if self._is_designated(self.ports[port])
            else Role.ALTERNATE
        )

    def configure(self, settings: BridgeSettings, ports: Mapping[str, PortSettings], now: float) -> None:
        """Apply new bridge and port settings (8.8)."""
        self._now = now
        designated = [port for port in self.ports.values() if self._is_designated(port)]
        was_active = [port for port in self.ports.values() if port.state in (State.LEARNING, State.FORWARDING)]
        self.settings, before, self.ports = settings, self.ports, {}
        for name, wanted in ports.items():
            port = before.get(name)
            if port is None or not wanted.port_enabled or port.state is State.DISABLED:
                port = StpPort(
                    name, wanted, PriorityVector(), State.BLOCKING if wanted.port_enabled else State.DISABLED
                )
                designated.append(port)
            port.settings = wanted
            self.ports[name] = port
        for port in designated:
            self._become_designated_port(port)
        self._update()
        if any(self.ports.get(port.name) is not port for port in was_active):
            self._topology_change_detection()

    def change_topology(self, now: float) -> None:
        self._now = now
        self._topology_change_detection()

    def receive(self, port: str, data: Bpdu, now: float) -> None:
        """Process a BPDU (8.7.1, 8.7.2).

        RST BPDUs are ignored, because an RSTP neighbor falls back to STP on receiving STP BPDUs.
        """
        self._now, by = now, self.ports[port]
        if by.state is State.DISABLED:
            return
        if data.type == bpdu.CONFIGURATION:
            self._received_config_bpdu(by, data)
        elif data.type == bpdu.TCN and self._is_designated(by):
            self._topology_change_detection()
            by.topology_change_acknowledge = True
            self._transmit_config(by)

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
            held = port.held_until if port.config_pending else NEVER
            due = min(due, held, port.originated + times.max_age, port.forward_delay_timer + times.forward_delay)
        return due

    def take(self) -> list[Send | Flush]:
        effects, self._effects = self._effects, []
        return effects

    def _received_config_bpdu(self, port: StpPort, config: Bpdu) -> None:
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
        held = port.port_priority
        return offer <= held or (offer[:3] == held[:3] and offer.bridge != self.settings.bridge_id)

    def _is_designated(self, port: StpPort) -> bool:
        return port.port_priority[2:] == (self.settings.bridge_id, port.settings.port_id)

    def _offer(self, port: StpPort) -> PriorityVector:
        return PriorityVector(
            self.root_priority.root, self.root_priority.cost, self.settings.bridge_id, port.settings.port_id
        )

    def _become_designated_port(self, port: StpPort) -> None:
        port.port_priority = self._offer(port)
        port.originated = NEVER

    def _update(self) -> None:
        """The procedures Configuration Update and Port State Selection, and the timer changes for a bridge that becomes
        the root or stops being the root.
        """
        was_root = self.root_port is None
        self._root_selection()
        for port in self.ports.values():
            is_other_root = port.port_priority.root != self.root_priority.root
            if self._is_designated(port) or is_other_root or self._offer(port) <= port.port_priority:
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
        own = self.settings.bridge_id
        paths = [
            (
                port.port_priority._replace(cost=port.port_priority.cost + port.settings.path_cost),
                port.settings.port_id,
                port.name,
            )
            for port in self.ports.values()
            if not self._is_designated(port) and port.port_priority.root < own and port.port_priority.bridge != own
        ]
        self.root_priority, _, self.root_port = min(paths) if paths else (PriorityVector(own, 0, own), 0, None)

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
        port.config_pending = self._now < port.held_until
        age = (
            0.0 if self.root_port is None else self._now - self.ports[self.root_port].originated + MESSAGE_AGE_INCREMENT
        )
        if port.config_pending or age + bpdu.TIME_UNIT_S >= self.root_times.max_age:
            return
        flags = (
            bpdu.TOPOLOGY_CHANGE * self._topology_change | bpdu.TOPOLOGY_CHANGE_ACK * port.topology_change_acknowledge
        )
        self._effects.append(
            Send(
                port.name, Bpdu(bpdu.CONFIGURATION, flags, self._offer(port), self.root_times._replace(message_age=age))
            )
        )
        port.topology_change_acknowledge = False
        port.held_until = self._now + HOLD_TIME

    def _transmit_tcn(self) -> None:
        assert self.root_port is not None
        self._effects.append(Send(self.root_port, Bpdu(bpdu.TCN)))
        self._tcn_timer = self._now + self.settings.times.hello_time
