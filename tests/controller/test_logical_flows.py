"""Tests how the names of ports and port groups in logical flows are resolved on a host."""

from __future__ import annotations

import pytest

from pyovn.controller.lflow.logical_flows import tunnel_port
from pyovn.controller.lflow.names import is_resident, needs_flows_for, scope_of
from pyovn.schemas import sb, vswitch
from tests.controller.rows import BRIDGE, OURS, chassis, feed, host, tunnel, uuid

GROUPS = [
    ({}, ()),
    ({"7_web": ("vm",)}, ("vm",)),
    ({"7_web": ("vm", "elsewhere")}, ("vm",)),
    ({"7_web": ("elsewhere",)}, ()),
    ({"7_web": ("elsewhere",), "web": ("vm",)}, ()),
    ({"web": ("vm",)}, ("vm",)),
]


@pytest.mark.parametrize(("groups", "members"), GROUPS)
def test_port_group_in_a_match_expands_to_its_local_ports_only(
    groups: dict[str, tuple[str, ...]], members: tuple[str, ...]
) -> None:
    db = host()
    feed(db, sb.DatapathBinding, uuid(0x50), tunnel_key=7)
    feed(db, sb.PortBinding, uuid(0x51), logical_port="vm", datapath=uuid(0x50), tunnel_key=1, chassis=OURS)
    feed(db, sb.PortBinding, uuid(0x52), logical_port="elsewhere", datapath=uuid(0x50), tunnel_key=2)
    feed(db, vswitch.Interface, uuid(0x60), name="tap", ofport=8, external_ids={"iface-id": "vm"})
    feed(db, vswitch.Port, uuid(0x61), name="tap", interfaces=(uuid(0x60),))
    feed(db, vswitch.Bridge, BRIDGE, name="br-int", datapath_type="system", ports=(uuid(0x61),))
    for number, (name, ports) in enumerate(groups.items()):
        feed(db, sb.PortGroup, uuid(0x70 + number), name=name, ports=ports)
    assert scope_of(db, "outport == @web && ip4", uuid(0x50)).port_groups.get("web") == members


def test_tunnel_port_is_found_only_for_a_port_on_another_chassis():
    db = host()
    other = chassis(db, 0x10, "hv2", "192.0.2.2")
    tunnel(db, 0x20, "hv2", "192.0.2.2", 5)
    for number, (name, where) in enumerate({"there": other, "here": OURS, "nowhere": None}.items(), 0x30):
        feed(db, sb.PortBinding, uuid(number), logical_port=name, datapath=uuid(0x40), tunnel_key=number, chassis=where)
    assert [tunnel_port(db, name) for name in ("there", "here", "nowhere", "nothing")] == [5, None, None, None]


def test_standby_host_of_an_external_port_has_its_drop_flows():
    db = host()
    feed(db, sb.HAChassis, uuid(0x20), chassis=OURS, priority=1)
    feed(db, sb.HAChassis, uuid(0x21), chassis=chassis(db, 0x10, "hv2", "192.0.2.2"), priority=2)
    feed(db, sb.HAChassisGroup, uuid(0x22), name="g", ha_chassis=(uuid(0x20), uuid(0x21)))
    feed(
        db,
        sb.PortBinding,
        uuid(0x30),
        logical_port="ext",
        type="external",
        datapath=uuid(0x40),
        ha_chassis_group=uuid(0x22),
    )
    assert (needs_flows_for(db, "ext"), is_resident(db, "ext")) == (True, False)
