"""Tests how ovs-vswitchd writes the eBPF flow table."""

from contextlib import closing

import pytest

from pyovn.runtime.linux import bpf
from pyovn.runtime.linux.bpf_loader import Maps
from pyovn.vswitch.datapath.ebpf import keys, tables
from pyovn.vswitch.datapath.ebpf.program.flow_table import FLOWS, MAX_MASKS


def masked(key, mask):
    return tables.masked(keys.stored(key), keys.IN_PORT.bits | mask)


def test_failed_insert_into_a_full_flow_table_leaks_no_mask(monkeypatch):
    monkeypatch.setattr(tables, "REST_S", 0)
    with closing(Maps("test_", lengths={FLOWS: 2})) as maps:
        try:
            table = tables.FlowTable(maps, secret=1)
        except bpf.BpfError as error:
            pytest.skip(f"needs bpf(2): {error}")
        only = table.put(masked(0, 1), 1, reserve=0)
        for mask in range(2, 2 + MAX_MASKS):
            with pytest.raises(tables.FullError):
                table.put(masked(0, mask), 1, reserve=0)
        table.delete(only)
        assert table.read(table.put(masked(0xFFFF, 0xF000), 7, reserve=0)) == (0xF000, 7)
