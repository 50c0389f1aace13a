"""One host of a twin: the state machines of `ovn-controller` and `ovs-vswitchd`, with the host's database
between them.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from zlib import crc32

from pyovn.catalogue.hosts import title_of
from pyovn.controller.controller import Controller
from pyovn.controller.facts import Process
from pyovn.diagnostics.engine.twin.rows import empty_database
from pyovn.diagnostics.model.network.view import bridge_mappings
from pyovn.openflow.channel import LocalChannel
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.operation import Insert, Named
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import ChassisConfig, PortOptions
from pyovn.schemas.vswitch_settings import HostIds, InterfaceIds
from pyovn.vswitch.effects import DeviceOpened, DeviceSet, OpenDevice, SetDevice, Transmit, Udp
from pyovn.vswitch.switch import Switch

_BRIDGE = "br-int"
_MTU = 9000
_ECHOED = (ChassisConfig.ovn_bridge_mappings, ChassisConfig.ovn_chassis_mac_mappings, ChassisConfig.ovn_cms_options)
"""The settings that a host copies to its Chassis row, and that affect its flows."""


class TwinHost:
    """The host of a Chassis row. `interfaces` has the external ids of each device of the integration bridge."""

    def __init__(
        self,
        southbound: Database,
        chassis: sb.Chassis,
        interfaces: Mapping[str, dict[str, str]],
        clock: Callable[[], float],
    ) -> None:
        self.name = title_of(chassis)
        store = Local(southbound)
        self.encaps = [store.rows(sb.Encap)[uuid] for uuid in chassis.encaps]
        self.uplinks: dict[str, str] = {}
        """The physical network of each device of the provider bridges. A bridge is cabled to the first of its networks
        that is in use.
        """
        used = {PortOptions.network_name(port.options) for port in store.rows(sb.PortBinding).values()}
        bridges = {_BRIDGE: interfaces}
        mappings = bridge_mappings(chassis)
        for network, bridge in sorted(mappings.items(), key=lambda mapping: mapping[0] not in used):
            if bridge not in bridges:
                device = f"uplink{len(self.uplinks)}"
                self.uplinks[device] = network
                bridges[bridge] = {device: {}}
        database = empty_database(vswitch)
        database.transact(_configuration(self._settings(chassis), bridges))
        self.switch = Switch(Local(database))
        self._channel = LocalChannel()
        self._channel.close()
        process = Process(chassis.name, self.name, 0, "02:00:00:00:00:01")
        self._controller = Controller(store, Local(database), self._channel, process, lambda: int(clock() * 1000))

    def _settings(self, chassis: sb.Chassis) -> dict[str, str]:
        settings: dict[str, str] = {key: chassis.other_config.get(key, "") for key in _ECHOED}
        settings[HostIds.ovn_encap_type] = ",".join(sorted({encap.type for encap in self.encaps}))
        settings[HostIds.ovn_encap_ip] = ",".join(sorted({encap.ip for encap in self.encaps}))
        settings[HostIds.ovn_transport_zones] = ",".join(chassis.transport_zones)
        settings[HostIds.ovn_is_interconn] = chassis.other_config.get(ChassisConfig.is_interconn, "")
        # The copy has few rows, and all of them are in memory.
        settings[HostIds.ovn_monitor_all] = "true"
        return {key: value for key, value in sorted(settings.items()) if value}

    def turn(self, now: float) -> tuple[bool, list[Transmit | Udp]]:
        """Run both daemons once. Returns whether they have done anything, and the packets that the switch sends."""
        activity = self._controller.activity_count
        self._controller.tick(now)
        self.switch.tick(now)
        effects = self.switch.take()
        has_output = self.switch.has_output
        self.switch.has_output = False
        packets = []
        for effect in effects:
            if isinstance(effect, Transmit | Udp):
                packets.append(effect)
            elif isinstance(effect, OpenDevice):
                number = crc32(f"{self.name} {effect.interface}".encode())
                self.switch.receive(
                    effect.interface, DeviceOpened(effect.mac or 0x0200_0000_0000 | number, _MTU, number >> 1), now
                )
            elif isinstance(effect, SetDevice) and not effect.may_fail:
                self.switch.receive(effect.interface, DeviceSet(), now)
        is_connecting = self._connect()
        return bool(effects) or has_output or is_connecting or activity != self._controller.activity_count, packets

    def _connect(self) -> bool:
        """Open the OpenFlow session once the bridge exists. Returns whether that has happened now."""
        bridge = self.switch.applied.bridges.get(_BRIDGE)
        if self._channel.connected or bridge is None or not bridge.is_offered:
            return False
        self._channel.join(far := LocalChannel())
        self.switch.attach(_BRIDGE, far)
        return True

    def due(self) -> float:
        return min(self._controller.due(), self.switch.due())

    @property
    def is_ready(self) -> bool:
        return self._controller.has_installed_flows and self.switch.is_settled


def interface_ids(port: sb.PortBinding) -> dict[str, str]:
    """The external ids with which a host claims a port."""
    ids: dict[str, str] = {InterfaceIds.iface_id: port.logical_port}
    if version := port.options.get(InterfaceIds.iface_id_ver):
        ids[InterfaceIds.iface_id_ver] = version
    return ids


def _configuration(settings: dict[str, str], bridges: Mapping[str, Mapping[str, dict[str, str]]]) -> list[Insert]:
    """The operations that fill a host's database."""
    operations: list[Insert] = []

    def insert(table: type[vswitch.Bridge | vswitch.Port | vswitch.Interface], **columns: object) -> Named:
        name = Named(f"row{len(operations)}")
        operations.append(Insert(table, columns, uuid_name=name))
        return name

    rows = []
    for bridge, devices in bridges.items():
        interfaces = {bridge: insert(vswitch.Interface, name=bridge, type="internal")}
        interfaces |= {
            device: insert(vswitch.Interface, name=device, external_ids=ids) for device, ids in devices.items()
        }
        ports = tuple(
            insert(vswitch.Port, name=name, interfaces=(interface,)) for name, interface in interfaces.items()
        )
        rows.append(insert(vswitch.Bridge, name=bridge, ports=ports, fail_mode="secure" if bridge == _BRIDGE else None))
    return [*operations, Insert(vswitch.OpenvSwitch, {"bridges": tuple(rows), "external_ids": settings})]
