"""Tests how ovs-vswitchd writes the eBPF flow table."""

from contextlib import closing

import pytest

from pyovn.runtime.linux import bpf
from pyovn.runtime.linux.bpf_loader import Maps
from pyovn.vswitch.datapath.ebpf import action_table, kernel_flows, keys, slots
from pyovn.vswitch.datapath.ebpf.actions import Step
from pyovn.vswitch.datapath.ebpf.program.actions import ACTIONS, Kind
from pyovn.vswitch.datapath.ebpf.program.flow_table import FLOWS, MAX_MASKS


def masked(key, mask):
    key_mask = keys.KeyMask(keys.IN_PORT.bits | mask)
    return key_mask, key_mask.apply(keys.stored(key))


def test_failed_insert_into_a_full_flow_table_leaks_no_mask(monkeypatch):
    monkeypatch.setattr(slots, "REST_S", 0)
    with closing(Maps("test_", lengths={FLOWS: 2})) as maps:
        try:
            table = kernel_flows.FlowTable(maps, secret=1)
        except bpf.BpfError as error:
            pytest.skip(f"needs bpf(2): {error}")
        only = table.put(*masked(0, 1), 1, reserve=0)
        for mask in range(2, 2 + MAX_MASKS):
            with pytest.raises(slots.FullError):
                table.put(*masked(0, mask), 1, reserve=0)
        table.delete(only)
        assert table.read(table.put(*masked(0xFFFF, 0xF000), 7, reserve=0)) == (0xF000, 7)


@pytest.fixture
def maps():
    with closing(Maps("test_", lengths={ACTIONS: 64})) as made:
        try:
            made.array(ACTIONS)
        except bpf.BpfError as error:
            pytest.skip(f"needs bpf(2): {error}")
        yield made


def output(port):
    return Step(Kind.OUTPUT, None, port)


def test_larger_table_of_actions_has_the_earlier_actions(maps):
    table = action_table.ActionTable(maps)
    placed = table.place(output(7))
    maps.replace({ACTIONS: 256})
    table.add_map(maps)
    table.drop_old_map()
    assert table.slots == 256
    assert table.array[placed.first].number == 7


def test_full_table_of_actions_serves_single_packets_and_keeps_the_actions_of_waiting_upcalls(maps):
    table = action_table.ActionTable(maps)
    table.reserve_spare_slots()
    with pytest.raises(slots.FullError):
        for port in range(64):
            table.place(output(port))
    awaited = table.place_once(output(100), set).first
    for port in range(200, 300):
        placed = table.place_once(output(port), lambda: {awaited})
        assert table.array[placed.first].number == port
    assert table.array[awaited].number == 100
