"""Compares the eBPF program's choice of a select group's bucket, run under CPython, with the choice of the
slow path.
"""

from __future__ import annotations

from random import Random
from zlib import crc32

import pytest

from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6
from pyovn.vswitch.datapath.actions import Choice, Recirc
from pyovn.vswitch.datapath.ebpf import keys
from pyovn.vswitch.datapath.ebpf.actions import encode, in_order
from pyovn.vswitch.datapath.ebpf.program import choice
from pyovn.vswitch.datapath.ebpf.program.actions import Kind
from pyovn.vswitch.datapath.ebpf.program.key import Key
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.model.frozen_state import FrozenState
from pyovn.vswitch.model.rendezvous import score

COMMON = slot.ETH_SRC, slot.NW_PROTO, slot.TP_SRC, slot.TP_DST
SLOTS = {ETH_IPV4: (slot.NW_SRC, slot.NW_DST, *COMMON), ETH_IPV6: (slot.IPV6_SRC, slot.IPV6_DST, *COMMON)}


@pytest.mark.parametrize("seed", range(20))
def test_ebpf_program_and_daemon_select_the_same_bucket(seed):
    random = Random(seed)
    eth_type = random.choice(list(SLOTS))
    fields = keys.fields_for(eth_type)
    slots = random.sample(SLOTS[eth_type], random.randint(0, 6))
    values = [random.choice((0, fields[at].ones, random.randint(0, fields[at].ones))) for at in slots]
    ids = random.sample([*range(40), 0xFFFFFF00], random.choice((2, 3, 30)))
    wanted = Choice(random.choice((0, 2**64 - 1)), tuple(slots), tuple(ids))
    key = Key.from_buffer_copy(sum(value << fields[at].shift for at, value in zip(slots, values)).to_bytes(keys.SIZE))
    scratch = choice.Scratch()
    recirc = Recirc(RecircPoint(FrozenState("br0", (), (), ()), 1), None, wanted)
    for step in in_order(encode([recirc], eth_type, {}))[:-1]:
        run, arguments = (
            (choice.draw, choice.Buckets) if step.kind == Kind.DRAW else (choice.hash_fields, choice.Fields)
        )
        run(scratch, key, arguments.from_buffer_copy(step.arguments.ljust(100, b"\0")), step.number)
    basis = crc32(repr((wanted.seed, values)).encode())
    assert key.dp_hash - 1 == max(ids, key=lambda each: score(basis, each, 100))
