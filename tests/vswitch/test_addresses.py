"""MAC addresses, datapath ids and other values that ovs-vswitchd derives from its ports.

The expected addresses are Open vSwitch's.
"""

from __future__ import annotations

import pytest

from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.operation import EVERY, Insert, Mutate, Mutation, Named, Update
from pyovn.packet.address import format_mac
from pyovn.schemas import vswitch as db
from pyovn.vswitch.config.addresses import default_mac
from pyovn.vswitch.config.wanted import mac_number
from pyovn.vswitch.effects import (
    Connect,
    DeviceChanged,
    DeviceFailed,
    DeviceOpened,
    Disconnect,
    OpenDevice,
    SetDevice,
    ShapeDevice,
)
from pyovn.vswitch.switch import Switch
from tests.vswitch.board import Board, bridge_operations, new_database

LOW = "3c:ec:ef:00:00:01"
HIGH = "3c:ec:ef:00:00:02"
OTHER = "02:00:00:00:00:07"


class Host(Board):
    """A `Board` whose devices keep their MAC addresses. `changes` lists the addresses that ovs-vswitchd has set."""

    def __init__(self, **cards):
        store = new_database()
        super().__init__(store, Switch(Local(store.database)))
        self.macs = {name: mac_number(mac) for name, mac in cards.items()}
        self.changes = []
        self.transact(
            *bridge_operations(
                "br0", [("br0", "internal", {}), ("in0", "internal", {}), *((name, "", {}) for name in cards)]
            )
        )

    def settle(self):
        others = []
        while (effects := self.switch.tick(self.now) or self.switch.take()) or self.switch.due() <= 0:
            for effect in effects:
                if not isinstance(effect, OpenDevice | SetDevice):
                    others.append(effect)
                    continue
                name = effect.interface
                if effect.mac not in (0, self.macs.setdefault(name, 0x0A0000000001)):
                    self.macs[name] = effect.mac
                    self.changes.append((name, format_mac(effect.mac)))
                is_new = isinstance(effect, OpenDevice)
                news = (
                    DeviceOpened(self.macs[name], 1500, 7)
                    if is_new
                    else DeviceChanged(self.macs[name], 1500, 7, True, True)
                )
                self.switch.receive(name, news, self.now)
        return others

    def row(self, table, name):
        return next(row for row in self.store.rows(table).values() if row.name == name)

    def mac(self, name="br0"):
        """The MAC address of a device, after checking that the database reports the same."""
        assert self.row(db.Interface, name).mac_in_use == format_mac(self.macs[name])
        assert name != "br0" or self.row(db.Bridge, name).datapath_id == f"{self.macs[name]:016x}"
        return format_mac(self.macs[name])

    @property
    def default(self):
        return format_mac(default_mac(self.row(db.Bridge, "br0").uuid))


def test_default_bridge_mac_is_derived_from_the_uuid():
    assert format_mac(default_mac("11223345-5566-4788-99aa-bbccddeeff00")) == "46:33:22:11:88:47"


@pytest.mark.parametrize("ignored", [OTHER, "00:23:20:80:00:01", "00:e0:2b:00:00:04"])
def test_bridge_takes_the_lowest_vendor_assigned_mac_of_its_ports(ignored):
    host = Host(a=HIGH, b=LOW, c=ignored)
    assert (host.mac(), host.changes) == (LOW, [("br0", LOW)])
    for name, expected in (("b", HIGH), ("a", host.default)):
        host.switch.receive(name, DeviceFailed("No such device"), 0.0)
        host.settle()
        assert host.mac() == expected


def test_restart_does_not_change_the_bridge_mac():
    host = Host(**{f"a{n}": OTHER for n in range(10)}, z=LOW)
    host.switch = Switch(Local(host.store.database))
    host.changes = []
    host.settle()
    assert (host.mac(), host.changes) == (LOW, [])


@pytest.mark.parametrize(
    ("hwaddr", "expected"), [(OTHER, OTHER), ("01:00:00:00:00:01", LOW), ("00:00:00:00:00:00", LOW), ("none", LOW)]
)
def test_valid_hwaddr_changes_the_mac_of_an_existing_bridge(hwaddr, expected):
    host = Host(a=LOW)
    host.set(db.Bridge, "br0", other_config={"hwaddr": hwaddr})
    assert host.mac() == expected
    host.set(db.Bridge, "br0", other_config={})
    assert host.mac() == LOW


def test_bridge_takes_the_mac_of_the_first_bond_member_or_of_the_port_mac_column():
    host = Host(a=HIGH, b=LOW)
    host.transact(Mutate(db.Bridge, EVERY, [Mutation("ports", "delete", (host.row(db.Port, "b").uuid,))]))
    bond = {"name": "b", "interfaces": (Named("b"), host.row(db.Interface, "a").uuid)}
    replaced = [
        Mutation("ports", "delete", (host.row(db.Port, "a").uuid,)),
        Mutation("ports", "insert", (Named("bond"),)),
    ]
    host.transact(
        Insert(db.Interface, {"name": "b"}, "b"), Insert(db.Port, bond, "bond"), Mutate(db.Bridge, EVERY, replaced)
    )
    assert host.mac() == HIGH
    host.switch.receive("a", DeviceFailed("No such device"), 0.0)
    host.settle()
    assert host.mac() == LOW
    host.set(db.Port, "b", mac="00:11:22:33:44:55")
    assert host.mac() == "00:11:22:33:44:55"


def test_bridge_does_not_take_the_mac_of_a_mirror_output_port():
    host = Host(a=LOW, b=HIGH)
    mirror = Insert(db.Mirror, {"name": "m", "select_all": True, "output_port": host.row(db.Port, "a").uuid}, "m")
    host.transact(mirror, Update(db.Bridge, EVERY, {"mirrors": (Named("m"),)}))
    assert host.mac() == HIGH


def test_fake_bridge_takes_its_mac_from_the_ports_with_its_vlan_tag():
    host = Host(a=LOW, b=HIGH)
    host.set(db.Port, "in0", fake_bridge=True, tag=5)
    assert host.mac("in0") == host.default
    host.set(db.Port, "b", tag=5)
    assert (host.mac(), host.mac("in0")) == (LOW, HIGH)


def test_interface_mac_column_applies_only_to_internal_ports_other_than_the_bridge_port():
    host = Host(a=LOW)
    host.transact(Update(db.Interface, EVERY, {"mac": OTHER}))
    assert (host.mac(), host.mac("a"), host.mac("in0")) == (LOW, LOW, OTHER)


def test_externally_changed_bridge_mac_is_restored():
    host = Host(a=LOW)
    host.macs["br0"] = mac_number(OTHER)
    host.switch.receive("br0", DeviceChanged(host.macs["br0"], 1500, 7, True, True), 0.0)
    host.settle()
    assert host.mac() == LOW


@pytest.mark.parametrize("change", [{"other_config": {"hwaddr": OTHER}}, {"protocols": ("OpenFlow13",)}])
def test_controllers_reconnect_for_a_new_datapath_id_or_protocol(change):
    host = Host(a=LOW)
    host.transact(
        Insert(db.Controller, {"target": "unix:c"}, "c"), Update(db.Bridge, EVERY, {"controller": (Named("c"),)})
    )
    host.other_effects.clear()
    host.set(db.Bridge, "br0", **change)
    assert host.other_effects == [Disconnect("br0", "unix:c"), Connect("br0", "unix:c", 5000)]


def test_externally_changed_mtu_is_restored():
    host = Host(a=LOW)
    host.set(db.Interface, "a", mtu_request=1500)
    for name, mtu, is_corrected in (("a", 1400, True), ("br0", 9000, True), ("in0", 1300, False)):
        host.switch.receive(name, DeviceChanged(host.macs[name], mtu, 7, True, True), 0.0)
        assert host.switch.take() == [SetDevice(name, mtu=1500, may_fail=True)] * is_corrected


def test_queues_are_reconfigured_when_the_mtu_changes_or_the_link_comes_up():
    host = Host(a=LOW)
    host.transact(Insert(db.QoS, {"type": "linux-htb"}, "q"), Update(db.Port, EVERY, {"qos": Named("q")}))
    for mtu, link_up, is_shaped in ((9000, True, True), (9000, False, False), (9000, True, True)):
        host.switch.receive("a", DeviceChanged(host.macs["a"], mtu, 7, True, link_up), 0.0)
        assert [type(effect) for effect in host.switch.take()] == [ShapeDevice] * is_shaped
