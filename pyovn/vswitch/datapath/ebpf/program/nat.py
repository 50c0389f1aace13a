"""NAT: the choice of a new connection's reply tuple, and the translation of packets.

A tuple is allocated by claiming it in the index.
"""

from __future__ import annotations

from pyovn.ebpf.language import Struct, i64, random32, separate, u8, u16, u32
from pyovn.vswitch.datapath.ebpf.program.connections import (
    CLAIMED,
    CONNECTIONS,
    NOWHERE,
    ORIGINAL,
    REPLY,
    SECOND,
    Connection,
    claim,
    find_source,
)
from pyovn.vswitch.datapath.ebpf.program.host_sockets import has_socket
from pyovn.vswitch.datapath.ebpf.program.index import NUMBER, mix
from pyovn.vswitch.datapath.ebpf.program.key import Address, Branch, Tuple
from pyovn.vswitch.datapath.ebpf.program.settings import SETTINGS
from pyovn.vswitch.datapath.ebpf.program.skb import Skb
from pyovn.vswitch.datapath.ebpf.program.tuples import has_ports, invert, is_icmp

# Bits of `ct_state`.
SNAT = 0x40
DNAT = 0x80

AS_COMMITTED = 1

_ROWS = _COLUMNS = 256
"""A search tries up to `_ROWS` × `_COLUMNS` tuples, enough for any port range. For a second after a failed search,
searches try only one row, so that a flood does not occupy the CPU.
"""
_STEP = 1_000_003
"""A prime: steps of this size visit every number of a smaller range."""


class Nat(Struct):
    """The NAT arguments of a `ct` action."""

    address: Address
    addresses: u32
    """The number of addresses in the range that starts at `address`; 0 keeps the packet's address."""
    port: u16
    last_port: u16
    """The end of the port range; 0 keeps the packet's port, if that is free."""
    kind: u8
    """0, AS_COMMITTED, SNAT or DNAT."""
    is_random: u8


class _Search(Struct):
    slot: i64
    now: i64
    start: i64
    """The random offset at which the search through the ports begins."""
    tried: i64


def choose_reply(skb: Skb, slot: int, nat: Nat, now: int) -> bool:
    """Choose an unused reply tuple for a new connection and add it to the index.

    The caller must own `slot`. Returns False if no tuple is free.
    """
    connection = CONNECTIONS[slot]
    invert(connection.tuples[REPLY], connection.tuples[ORIGINAL])
    if not nat.kind & (SNAT | DNAT):
        return claim(connection.tuples[REPLY], 2 * slot + REPLY, now) == CLAIMED
    if keeps_mappings(nat) and _propose_mapping(connection, nat, now):
        if not _is_of_host(skb, connection) and claim(connection.tuples[REPLY], 2 * slot + REPLY, now) == CLAIMED:
            return True
        invert(connection.tuples[REPLY], connection.tuples[ORIGINAL])
    search = _Search(slot, now, random32())
    settings = SETTINGS[0]
    for _ in range(_ROWS):
        if _search_row(skb, search, nat):
            return True
        if now < settings.short_search_until:
            return False
    settings.short_search_until = now + SECOND
    return False


def keeps_mappings(nat: Nat) -> bool:
    """Whether a source address and port gets the same translation for all destinations (RFC 4787, REQ-1)."""
    return nat.kind == SNAT and nat.addresses != 0 and not nat.is_random


@separate
def _propose_mapping(connection: Connection, nat: Nat, now: int) -> bool:
    """Copy the translation of another connection from the same source, if there is one that `nat` allows."""
    original = connection.tuples[ORIGINAL]
    slot = find_source(original, now)
    if slot == NOWHERE or _allows(nat, original.src, original.sport):
        return False
    other = CONNECTIONS[slot].tuples[REPLY]
    # The other connection's slot may change meanwhile, so check the copy afterwards.
    address = Address(other.dst.high, other.dst.middle, other.dst.low)
    port = _source_port(other)
    if not _allows(nat, address, port):
        return False
    connection.tuples[REPLY].dst = address
    _set_source_port(connection.tuples[REPLY], port)
    return True


def _allows(nat: Nat, address: Address, port: int) -> bool:
    if (
        address.high != nat.address.high
        or address.middle != nat.address.middle
        or (address.low - nat.address.low) & NUMBER >= nat.addresses
    ):
        return False
    return not nat.last_port or nat.port <= port <= nat.last_port


def _source_port(reply: Tuple) -> int:
    return reply.sport if is_icmp(reply.protocol) else reply.dport


def has_new_source_port(connection: Connection) -> bool:
    """Whether NAT has changed the source port or, for a ping, the identifier."""
    return _source_port(connection.tuples[REPLY]) != connection.tuples[ORIGINAL].sport


@separate
def _search_row(skb: Skb, search: _Search, nat: Nat) -> bool:
    connection = CONNECTIONS[search.slot]
    for _ in range(_COLUMNS):
        _propose(connection, nat, search)
        if _is_of_host(skb, connection):
            continue
        if claim(connection.tuples[REPLY], 2 * search.slot + REPLY, search.now) == CLAIMED:
            return True
    return False


@separate
def _is_of_host(skb: Skb, connection: Connection) -> bool:
    """Whether a translated source would take the replies of one of the host's own sockets.

    In Linux, zone 0 also has the host's connections, and flows that masquerade to the host's address rely on that.
    """
    original = connection.tuples[ORIGINAL]
    reply = connection.tuples[REPLY]
    if original.zone or (reply.dst == original.src and reply.dport == original.sport):
        return False
    return has_socket(skb, reply)


@separate
def _propose(connection: Connection, nat: Nat, search: _Search) -> None:
    """Set the next reply tuple to try.

    The first attempt changes as few fields as possible. As in Linux, DNAT changes the source port if nothing else makes
    the tuple unique.
    """
    original = connection.tuples[ORIGINAL]
    reply = connection.tuples[REPLY]
    tried = search.tried
    search.tried += 1
    has_range = nat.last_port != 0 and (
        has_ports(original.protocol) or (nat.kind == SNAT and is_icmp(original.protocol))
    )
    size = nat.last_port - nat.port + 1 if has_range else 0
    own = original.sport if nat.kind == SNAT else original.dport
    scattered = search.start + tried * _STEP
    if size and (tried or nat.is_random or not nat.port <= own <= nat.last_port):
        own = nat.port + scattered % size
    if nat.kind == SNAT:
        if nat.addresses:
            reply.dst = nat.address
            reply.dst.low += _choose_address(original, nat, tried // max(size, 1))
        if size:
            _set_source_port(reply, own)
            return
    else:
        if nat.addresses:
            reply.src = nat.address
            reply.src.low += _choose_address(original, nat, tried // max(size, 1))
        if size:
            reply.sport = own
    if tried >= max(size, 1):
        _change_source_port(original, reply, scattered)


def _choose_address(original: Tuple, nat: Nat, attempt: int) -> int:
    """The address for an attempt. The first choice is the same for the same two hosts."""
    return ((mix(original.src.low, original.dst.low) & NUMBER) + attempt) % nat.addresses


def _change_source_port(original: Tuple, reply: Tuple, scattered: int) -> None:
    """Choose another source port. Privileged ports stay privileged."""
    port = original.sport
    if is_icmp(original.protocol):
        _set_source_port(reply, scattered)
    elif has_ports(original.protocol):
        _set_source_port(reply, _similar_port(port, scattered))


def _similar_port(port: int, scattered: int) -> int:
    """A port of the same class as `port`: below 512, below 1024, or unprivileged."""
    if port < 512:
        return 1 + scattered % 511
    if port < 1024:
        return 600 + scattered % 424
    return 1024 + scattered % 64512


def _set_source_port(reply: Tuple, port: int) -> None:
    """Set the translated source port or, for a ping, the identifier."""
    if is_icmp(reply.protocol):
        reply.sport = port
    else:
        reply.dport = port


def nat_bits(connection: Connection) -> int:
    """Compute `Connection.nat`: the SNAT and DNAT bits that the difference between the two tuples implies."""
    original = connection.tuples[ORIGINAL]
    reply = connection.tuples[REPLY]
    if is_icmp(original.protocol):
        return (original.src != reply.dst or original.sport != reply.sport) * SNAT | (original.dst != reply.src) * DNAT
    source = original.src != reply.dst or original.sport != reply.dport
    return source * SNAT | (original.dst != reply.src or original.dport != reply.sport) * DNAT


@separate
def translate(branch: Branch, connection: Connection, direction: int) -> None:
    """Apply NAT: rewrite the packet's tuple to the inverse of the other direction's tuple."""
    other = connection.tuples[1 - direction]
    headers = branch.key.headers
    bits = (connection.nat & SNAT) << 1 | (connection.nat & DNAT) >> 1 if direction else connection.nat
    branch.key.ct.state |= bits
    headers.ends.dst = other.src
    if branch.quote.family:
        # If the quoted packet's sender knows only the address before DNAT, the error must appear to come from that
        # address.
        if bits & SNAT:
            headers.ends.src = other.dst
        branch.quote = other
        branch.quote.zone = 0
        return
    headers.ends.src = other.dst
    if is_icmp(other.protocol):
        headers.identifier = other.sport
    elif has_ports(other.protocol):
        headers.ends.sport = other.dport
        headers.ends.dport = other.sport
