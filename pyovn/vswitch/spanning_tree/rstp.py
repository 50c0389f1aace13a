"""The Rapid Spanning Tree Protocol: runs the state machines of IEEE 802.1D-2004, clause 17."""

from __future__ import annotations

from collections.abc import Mapping

from pyovn.core.machine import NEVER
from pyovn.packet.bpdu import Bpdu, PriorityVector
from pyovn.vswitch.spanning_tree.rstp_information import (
    bridge_detection,
    port_information,
    port_protocol_migration,
    port_receive,
    port_role_selection,
)
from pyovn.vswitch.spanning_tree.rstp_transitions import port_role_transitions
from pyovn.vswitch.spanning_tree.rstp_transmit import port_transmit, set_tc_prop_tree, topology_change
from pyovn.vswitch.spanning_tree.rstp_variables import TIMERS, RstpBridge, RstpPort
from pyovn.vswitch.spanning_tree.tree import BridgeSettings, Flush, PortSettings, Role, Send

MACHINES = (port_protocol_migration, bridge_detection, port_role_transitions, topology_change)


class Rstp(RstpBridge):
    """The `SpanningTree` implementation for RSTP."""

    ageing_time = NEVER

    def __init__(self, settings: BridgeSettings, now: float) -> None:
        super().__init__(settings, root_priority=PriorityVector(settings.bridge_id, 0, settings.bridge_id))
        self._tick_at = now + 1

    def role(self, port: str) -> Role:
        return self.ports[port].role

    def configure(self, settings: BridgeSettings, ports: Mapping[str, PortSettings], now: float) -> None:
        """Apply new settings (17.13). If the protocol version changes, all ports are reinitialized."""
        before = self.ports if settings.rstp_version == self.settings.rstp_version else {}
        self.settings = settings
        self.ports = {}
        self.reselect = True
        for name, wanted in ports.items():
            port = self.ports[name] = before.get(name) or self._begin(name, wanted)
            port.mcheck |= wanted.mcheck and not port.settings.mcheck
            if wanted.admin_edge != port.settings.admin_edge:
                port.oper_edge = wanted.admin_edge and port.role is Role.DESIGNATED
            port.settings = wanted
        self._run()

    def _begin(self, name: str, wanted: PortSettings) -> RstpPort:
        return RstpPort(
            name, wanted, self.settings.rstp_version, wanted.admin_edge, fd_while=self.settings.times.max_age
        )

    def change_topology(self, now: float) -> None:
        set_tc_prop_tree(self, None)
        self._run()

    def receive(self, port: str, data: Bpdu, now: float) -> None:
        """Process a BPDU received on a port. The port's own BPDUs are discarded (9.3.4)."""
        by = self.ports[port]
        if by.settings.port_enabled and data.priority[2:] != (self.settings.bridge_id, by.settings.port_id):
            port_receive(by, data)
            self._run()

    def tick(self, now: float) -> None:
        """The Port Timers machine.

        Time in which the process was stalled does not count, because it could not receive BPDUs.
        """
        if now < self._tick_at:
            return
        self._tick_at = self._tick_at + 1 if now < self._tick_at + 1 else now + 1
        self.setback_while = max(self.setback_while - 1, 0)
        self.setbacks *= bool(self.setback_while)
        for port in self.ports.values():
            for timer in TIMERS:
                if left := getattr(port, timer):
                    setattr(port, timer, left - 1)
        self._run()

    def due(self) -> float:
        return self._tick_at if self.ports else NEVER

    def take(self) -> list[Send | Flush]:
        effects, self.effects = self.effects, []
        return effects

    def _run(self) -> None:
        """Run the state machines.

        Port Information settles first, so that the others see `selected && !updtInfo` on all ports.
        """
        ports = self.ports.values()
        while sum(port_information(self, port) for port in ports) or self.reselect:
            if self.reselect:
                port_role_selection(self)
        while sum(machine(self, port) for machine in MACHINES for port in ports):
            pass
        for port in ports:
            port_transmit(self, port)
