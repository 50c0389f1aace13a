"""The kernel module's flow keys are parsed and masked through a cache of their attribute layouts (`KeyShape`)."""

import random

import pytest

from pyovn.packet import slot
from pyovn.runtime.linux.netlink import attribute
from pyovn.vswitch.datapath.module import key_shapes
from pyovn.vswitch.datapath.module.key_shapes import ParsedKey
from pyovn.vswitch.datapath.module.uapi import Key, Tunnel
from tests.vswitch.module_keys import key_of, masked, tunnel_of


def test_keys_of_equal_length_with_different_attributes_are_parsed_correctly():
    chance = random.Random(1)
    for _ in range(200):
        port, source, target_port, remote = (chance.randrange(1, 1 << 16) for _ in range(4))
        transport = chance.choice((Key.TCP, Key.UDP))
        flag = chance.choice((Tunnel.OAM, Tunnel.CSUM))
        key = key_of(
            port=port, source=source, target_port=target_port, transport=transport, tunnel=tunnel_of(remote, flag)
        )
        found = ParsedKey(key, 1)
        flow = found.flow
        in_port = found.in_port
        recirc_id = found.recirc_id
        tunnel = found.tunnel
        assert (in_port, recirc_id, flow[slot.NW_SRC], flow[slot.TP_DST], flow[slot.ETH_TYPE]) == (
            port,
            7,
            source,
            target_port,
            0x800,
        )
        assert (tunnel.remote, tunnel.oam) == (remote, flag == Tunnel.OAM)


@pytest.mark.parametrize(
    ("tags", "limit", "expected"),
    [
        ((0x1005,), 1, (0x1005, 0, 0x800, 80)),
        ((0x1005, 0x1006), 2, (0x1005, 0x1006, 0x800, 80)),
        ((0x1005, 0x1006), 1, (0x1005, 0, 0x8100, 0)),
        ((0,), 1, (0, 0, 0x8100, 0)),
    ],
)
def test_vlan_tags_are_parsed_up_to_the_vlan_limit(tags, limit, expected):
    flow = ParsedKey(key_of(tags=tags), limit).flow
    assert (flow[slot.VLAN_TCI], flow[slot.VLAN_TCI1], flow[slot.ETH_TYPE], flow[slot.TP_DST]) == expected


@pytest.mark.parametrize("tags", [(), (0x1005,)])
def test_masked_flow_keys_are_equal_if_they_differ_only_in_wildcarded_bits(tags):
    bits = {slot.NW_SRC: 0xFFFFFF00}
    first = masked(key_of(source=0x101, tags=tags), bits)
    assert masked(key_of(source=0x1FE, target_port=81, tags=tags), bits) == first
    assert masked(key_of(source=0x201, tags=tags), bits) != first
    assert masked(key_of(source=0x101, port=4, tags=tags), bits) != first


def test_tunnel_fields_are_part_of_the_masked_key_only_before_recirculation():
    plain, data, control = (
        key_of(tunnel=tunnel) for tunnel in (None, tunnel_of(5, Tunnel.CSUM), tunnel_of(5, Tunnel.OAM))
    )
    assert masked(data, {}) != masked(control, {})
    assert masked(data, {}, is_first_pass=False) == masked(plain, {}, is_first_pass=False)


def test_cache_of_key_layouts_is_bounded():
    keys = [attribute(100 + number, b"") + key_of(port=number) for number in range(3 * key_shapes.MAX_SHAPES)]
    assert [ParsedKey(key, 1).in_port for key in keys] == list(range(len(keys)))
    assert len(key_shapes._shapes[len(keys[0]), 1]) == key_shapes.MAX_SHAPES
