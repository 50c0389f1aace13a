"""The kernels' keys, masks and requests are read and written word by word. Big integers and `struct` are the oracle.

`PYOVN_SEEDS=500` runs more seeds. `make fuzz-compiled` runs this file on compiled code under AddressSanitizer.
"""

from __future__ import annotations

import os
import struct
from contextlib import suppress
from functools import reduce
from random import Random

import pytest
from librt import strings

from pyovn.core import binary, plain_binary
from pyovn.ebpf.language import offsetof
from pyovn.packet import slot
from pyovn.packet.flow import ETH_ARP, ETH_IPV4, ETH_IPV6
from pyovn.runtime.linux import netlink
from pyovn.vswitch.datapath.ebpf import kernel_flows, keys
from pyovn.vswitch.datapath.ebpf.program import flow_table, index
from pyovn.vswitch.datapath.ebpf.program.key import Branch
from pyovn.vswitch.datapath.ebpf.program.upcall import Ticket
from pyovn.vswitch.datapath.ebpf.upcalls import Upcall
from pyovn.vswitch.datapath.key_fields import KeyField, read_fields
from pyovn.vswitch.datapath.module import encoding
from pyovn.vswitch.datapath.module.key_shapes import kernel_mask, shape_of
from pyovn.vswitch.tunnel.encap import TunnelError
from tests.vswitch.module_keys import key_of

SEEDS = range(int(os.environ.get("PYOVN_SEEDS", "2")))
OUTSIDE_THE_DATA = (IndexError, struct.error)
KEY_AT = offsetof(Ticket, "branch") + offsetof(Branch, "key")


def random_bytes(random, size):
    """Bytes with many extreme values. Compiled code also uses 239 and -113 to signal errors."""
    return bytes(random.choice((0, 0, 0x8F, 0xEF, 0xFF, random.randrange(256))) for _ in range(size))


@pytest.mark.parametrize("name", [name for name in binary.__all__ if name.startswith("write_")])
def test_uncompiled_integers_have_the_same_bytes_as_compiled_ones(name):
    written = []
    for module in (strings, plain_binary):
        writer = module.BytesWriter()
        writer.append(7)
        writer.write(b"ab")
        getattr(module, name)(writer, 0xFE01)
        written.append(writer.getvalue())
        read = getattr(module, name.replace("write", "read"))
        assert read(written[-1], 3) == 0xFE01
        with pytest.raises(OUTSIDE_THE_DATA):
            read(written[-1], 4)
    assert written[0] == written[1]


@pytest.mark.parametrize("seed", SEEDS)
def test_field_of_any_size_and_byte_order_is_read_whole(seed):
    random = Random(seed)
    for _ in range(200):
        key = random_bytes(random, 40)
        size = random.choice((1, 2, 3, 4, 6, 8, 16))
        start = random.randint(0, len(key) - size)
        order = random.choice(("big", "little"))
        flow = read_fields(key, [KeyField(slot.CT_LABEL, start, size, order == "little")])
        assert flow.pop(slot.CT_LABEL) == int.from_bytes(key[start : start + size], order)
        assert not any(flow)


@pytest.mark.parametrize("seed", SEEDS)
def test_ebpf_key_gives_its_fields_and_its_masked_words(seed):
    random = Random(seed)
    for eth_type in (ETH_IPV4, ETH_IPV6, ETH_ARP) * 10:
        key = keys.ETH_TYPE.replaced(random_bytes(random, keys.SIZE), eth_type)
        number = int.from_bytes(key)
        fields = keys.fields_for(eth_type)
        assert keys.flow_of(key) == [fields[at].of(number) if at in fields else 0 for at in range(slot.SLOTS)]

        terms = tuple((at, random.getrandbits(128)) for at in random.sample(sorted(fields), 5))
        mask = keys.mask_of(terms, eth_type, False, False)
        pairs = zip(keys.words_of(number), keys.words_of(mask.bits))
        assert mask.apply(key) == b"".join(struct.pack("=q", word & bits) for word, bits in pairs if bits)


@pytest.mark.parametrize("seed", SEEDS)
def test_daemon_hashes_a_flow_as_the_ebpf_program_does(seed):
    random = Random(seed)
    for _ in range(100):
        values = random_bytes(random, 8 * random.randint(1, 6))
        words = memoryview(values).cast("q").tolist()
        secret = random.getrandbits(63)
        expected = reduce(index.mix, words, secret)
        digest = kernel_flows.digest_of(secret, values)
        assert digest == expected % 2**64
        assert kernel_flows.scaled(digest, 1 << 20) == index.scaled(expected, 1 << 20)
        assert kernel_flows.entry_of(digest, 77) == index.entry_of(expected, 77) % 2**64
        assert kernel_flows.list_of(values) == flow_table.list_of(words[0])


def test_upcall_reads_the_ticket_that_the_ebpf_program_writes():
    ticket = Ticket()
    ticket.taken.value = 1 << 62
    ticket.reason = 2
    ticket.datagram = 3
    ticket.rest = 4
    ticket.destination = 5
    ticket.branch.action = 6
    ticket.branch.mru = 7
    stored = bytes(ticket)[:KEY_AT] + keys.stored(8 << keys.IN_PORT.shift)
    upcall = Upcall(stored)
    numbers = (upcall.reason, upcall.datagram, upcall.rest, upcall.destination, upcall.action, upcall.mru, upcall.port)
    assert (upcall.sent_ns, *numbers) == (1 << 62, 2, 3, 4, 5, 6, 7, 8)


@pytest.mark.parametrize("seed", SEEDS)
def test_damaged_ebpf_tickets_raise_only_ordinary_exceptions(seed):
    random = Random(seed)
    whole = KEY_AT + keys.SIZE
    served = 0
    for _ in range(100):
        ticket = random_bytes(random, random.choice((whole, random.randrange(whole))))
        with suppress(*OUTSIDE_THE_DATA, TunnelError):
            key = Upcall(ticket).key
            keys.flow_of(key)
            kernel_flows.digest_of(1, keys.EXACT.apply(key))
            assert len(ticket) == whole
            served += 1
            keys.tunnel_of(key)
    assert served > 20


def test_mask_of_the_module_refuses_a_key_that_is_too_short():
    key = key_of()
    mask = kernel_mask(shape_of(key, 1), ((slot.TP_DST, 0xFFFF),), True)
    for size in range(len(key)):
        with pytest.raises(OUTSIDE_THE_DATA):
            mask.digest(key[:size])


@pytest.mark.parametrize("size", [0, 1, 2, 3, 4, 255, 257, 5000])
def test_attributes_are_those_of_the_netlink_library(size):
    data = Random(size).randbytes(size)
    assert encoding.attribute(0x8003, data) == netlink.attribute(0x8003, data)
    assert encoding.u32(5, size << 19) == netlink.attribute(5, struct.pack("=I", size << 19))
