"""Chooses the bucket of a select group from packet fields, exactly as ovs-vswitchd does (`xlate.hashing.fields_hash`,
`model.rendezvous`).

Hosts with different datapaths and releases must send a connection to the same backend, so the computation is bit-exact:
a CRC-32 of the text `(SEED, [VALUE, …])`, then for each bucket six bytes of the BLAKE2b (RFC 7693) of the text
`CRC BUCKET`. The bucket with the highest value wins.
"""

from __future__ import annotations

from typing import Annotated

from pyovn.ebpf.language import PerCpu, Struct, clear, i64, separate, sizeof, u8, u32, view, wrap
from pyovn.vswitch.datapath.ebpf.program.index import NUMBER
from pyovn.vswitch.datapath.ebpf.program.key import Key

MAX_FIELDS = 16
BUCKETS_A_STEP = 24

_MAX_DIGITS = 39
_LIMBS = 4
_DIGEST_SIZE = 6

_ZERO, _SPACE, _COMMA, _BRACKET, _PARENTHESIS = b"0 ,])"
_POLYNOMIAL = 0xEDB88320
_IV0, _IV1, _IV2, _IV3, _IV4, _IV5, _IV6, _IV7 = map(
    wrap,
    (
        0x6A09E667F3BCC908,
        0xBB67AE8584CAA73B,
        0x3C6EF372FE94F82B,
        0xA54FF53A5F1D36F1,
        0x510E527FADE682D1,
        0x9B05688C2B3E6C1F,
        0x1F83D9ABFB41BD6B,
        0x5BE0CD19137E2179,
    ),
)
_H0 = _IV0 ^ 0x01010000 ^ _DIGEST_SIZE
_S0, _S1, _S2, _S3, _S4, _S5, _S6, _S7, _S8, _S9 = map(wrap, (
    0x0123456789ABCDEF, 0xEA489FD61C02B753, 0xB8C052FDAE367194, 0x7931DCBE265A40F8, 0x905724AFE1BC683D,
    0x2C6A0B834D75FE19, 0xC51FED4A0763928B, 0xDB7EC13950F4862A, 0x6FE9B308C2D714A5, 0xA2847615FB9E3CD0,
))  # fmt: skip
"""The message schedule of BLAKE2b (SIGMA in RFC 7693): for each round, the order of the message words as hexadecimal
digits.
"""


class Place(Struct):
    """A byte range of the flow key, at most 16 bytes long."""

    offset: u8
    size: u8


class Fields(Struct):
    """The arguments of HASH_FIELDS."""

    crc: u32
    """The CRC of the text before the first value."""
    at: Annotated[list[Place], MAX_FIELDS]


class Buckets(Struct):
    """The arguments of DRAW."""

    ids: Annotated[list[u32], BUCKETS_A_STEP]


class _KeyBytes(Struct):
    at: Annotated[list[u8], sizeof(Key)]


class _Block(Struct):
    words: Annotated[list[i64], 16]


class Scratch(Struct):
    """The per-CPU working memory for choosing a bucket."""

    crc: i64
    best: i64
    """The highest rendezvous hash so far."""
    limbs: Annotated[list[u32], _LIMBS]
    """A 128-bit number, least significant word first."""
    digits: Annotated[list[u8], _MAX_DIGITS]
    """The decimal digits of `limbs`, least significant first."""
    length: i64
    message: _Block
    state: _Block


SCRATCH = PerCpu("choice", Scratch, 1)


@separate
def hash_fields(scratch: Scratch, key: Key, fields: Fields, count: int) -> None:
    """Hash the selected fields of the key, as the first step of choosing a bucket."""
    scratch.crc = fields.crc ^ NUMBER
    for position in range(MAX_FIELDS):
        if position >= count:
            break
        if position:
            _add_to_crc(scratch, _COMMA)
            _add_to_crc(scratch, _SPACE)
        _add_field(scratch, key, fields.at[position].offset, fields.at[position].size)
    _add_to_crc(scratch, _BRACKET)
    _add_to_crc(scratch, _PARENTHESIS)
    scratch.crc ^= NUMBER
    scratch.best = -1


@separate
def _add_field(scratch: Scratch, key: Key, offset: int, size: int) -> None:
    _load(scratch, 0)
    for position in range(4 * _LIMBS):
        if position >= size:
            break
        scratch.limbs[position >> 2] |= view(key, _KeyBytes).at[offset + size - 1 - position] << 8 * (position & 3)
    count = _to_decimal(scratch)
    for position in range(_MAX_DIGITS):
        if position >= count:
            break
        _add_to_crc(scratch, scratch.digits[count - 1 - position])


def _load(scratch: Scratch, number: int) -> None:
    scratch.limbs[0] = number
    scratch.limbs[1] = 0
    scratch.limbs[2] = 0
    scratch.limbs[3] = 0


@separate
def _to_decimal(scratch: Scratch) -> int:
    """Convert `limbs` to `digits`. Returns the number of digits."""
    limbs = scratch.limbs
    for position in range(_MAX_DIGITS):
        scratch.digits[position] = _ZERO + _divide_by_ten(scratch)
        if not limbs[0] | limbs[1] | limbs[2] | limbs[3]:
            return position + 1
    return _MAX_DIGITS


@separate
def _divide_by_ten(scratch: Scratch) -> int:
    rest = 0
    for position in range(_LIMBS):
        part = rest << 32 | scratch.limbs[_LIMBS - 1 - position]
        scratch.limbs[_LIMBS - 1 - position] = part // 10
        rest = part % 10
    return rest


@separate
def _add_to_crc(scratch: Scratch, byte: int) -> None:
    crc = scratch.crc ^ byte
    for _ in range(8):
        crc = crc >> 1 ^ (crc & 1) * _POLYNOMIAL
    scratch.crc = crc


@separate
def draw(scratch: Scratch, key: Key, buckets: Buckets, count: int) -> None:
    """Compute the rendezvous hash of the first `count` buckets.

    `dp_hash` becomes the id of the best bucket so far, plus one.
    """
    for position in range(BUCKETS_A_STEP):
        if position >= count:
            break
        _draw_one(scratch, key, buckets.ids[position])


@separate
def _draw_one(scratch: Scratch, key: Key, bucket: int) -> None:
    clear(scratch.message)
    scratch.length = 0
    _append_number(scratch, scratch.crc)
    _append(scratch, _SPACE)
    _append_number(scratch, bucket)
    drawn = _blake2b(scratch)
    if drawn > scratch.best:
        scratch.best = drawn
        key.dp_hash = bucket + 1


def _append(scratch: Scratch, byte: int) -> None:
    scratch.message.words[scratch.length >> 3] |= byte << 8 * (scratch.length & 7)
    scratch.length += 1


@separate
def _append_number(scratch: Scratch, number: int) -> None:
    _load(scratch, number)
    count = _to_decimal(scratch)
    for position in range(10):
        if position >= count:
            break
        _append(scratch, scratch.digits[count - 1 - position])


@separate
def _blake2b(scratch: Scratch) -> int:
    """The digest of a message of one block, as a big-endian number."""
    state = scratch.state
    _set_column(state, 0, _H0, _IV4, _IV0)
    _set_column(state, 1, _IV1, _IV5, _IV1)
    _set_column(state, 2, _IV2, _IV6, _IV2)
    _set_column(state, 3, _IV3, _IV7, _IV3)
    state.words[12] ^= scratch.length
    state.words[14] ^= -1
    _four_rounds(scratch, _S0, _S1, _S2, _S3)
    _four_rounds(scratch, _S4, _S5, _S6, _S7)
    _four_rounds(scratch, _S8, _S9, _S0, _S1)
    first = _H0 ^ state.words[0] ^ state.words[8]
    digest = 0
    for position in range(_DIGEST_SIZE):
        digest = digest << 8 | first >> 8 * position & 0xFF
    return digest


def _set_column(state: _Block, column: int, first: int, second: int, third: int) -> None:
    state.words[column] = first
    state.words[column + 4] = second
    state.words[column + 8] = third
    state.words[column + 12] = second


def _four_rounds(scratch: Scratch, first: int, second: int, third: int, fourth: int) -> None:
    _round(scratch, first)
    _round(scratch, second)
    _round(scratch, third)
    _round(scratch, fourth)


@separate
def _round(scratch: Scratch, order: int) -> None:
    _mix(scratch, 0x048C, order >> 56)
    _mix(scratch, 0x159D, order >> 48)
    _mix(scratch, 0x26AE, order >> 40)
    _mix(scratch, 0x37BF, order >> 32)
    _mix(scratch, 0x05AF, order >> 24)
    _mix(scratch, 0x16BC, order >> 16)
    _mix(scratch, 0x278D, order >> 8)
    _mix(scratch, 0x349E, order)


def _mix(scratch: Scratch, places: int, words: int) -> None:
    """The mixing function G of RFC 7693.

    Each hexadecimal digit of `places` is the index of a state word, and the last two digits of `words` index the
    message.
    """
    state = scratch.state.words
    a = wrap(state[places >> 12] + state[places >> 8 & 15] + scratch.message.words[words >> 4 & 15])
    d = _rotated(state[places & 15] ^ a, 32)
    c = wrap(state[places >> 4 & 15] + d)
    b = _rotated(state[places >> 8 & 15] ^ c, 24)
    state[places >> 12] = wrap(a + b + scratch.message.words[words & 15])
    state[places & 15] = _rotated(d ^ state[places >> 12], 16)
    state[places >> 4 & 15] = wrap(c + state[places & 15])
    state[places >> 8 & 15] = _rotated(b ^ state[places >> 4 & 15], 63)


def _rotated(word: int, bits: int) -> int:
    return word >> bits & (1 << 64 - bits) - 1 | wrap(word << 64 - bits)
