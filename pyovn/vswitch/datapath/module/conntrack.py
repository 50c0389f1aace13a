"""Linux's connection tracking, by ctnetlink (linux/netfilter/nfnetlink_conntrack.h and nfnetlink_cttimeout.h) and
ovs_ct_limit.
"""

from __future__ import annotations

import logging
import socket
import struct
from collections.abc import Generator, Iterator, Mapping, Sequence
from contextlib import closing
from itertools import starmap

from pyovn.openflow.message import CtFlush
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ICMP, ICMPV6, TCP, UDP, PacketFields
from pyovn.runtime.linux.genetlink import Channel, Request
from pyovn.runtime.linux.netlink import CREATE, REPLACE, attribute, attributes
from pyovn.vswitch.conntrack.key import Key
from pyovn.vswitch.conntrack.selection import matches
from pyovn.vswitch.datapath.interface import Connection, Status, ZoneLimit
from pyovn.vswitch.datapath.module import uapi
from pyovn.vswitch.datapath.module.encoding import u32
from pyovn.vswitch.datapath.module.families import Families, parsed

log = logging.getLogger("dpif_netlink")

_NETLINK_NETFILTER = 12
_NESTED = 0x8000
_CT_GET = 0x101
_CT_DELETE = 0x102
_TIMEOUT_NEW = 0x800
_TIMEOUT_DELETE = 0x802
_TUPLE_ORIG = 1
_TUPLE_REPLY = 2
_STATUS = 3
_PROTOINFO = 4
_HELP = 5
_TIMEOUT = 7
_MARK = 8
_ID = 12
_ZONE = 18
_LABELS = 22
_TUPLE_IP = 1
_TUPLE_PROTO = 2
_PROTO_NUM = 1
_PROTOINFO_TCP = 1
_TCP_STATE = 1
_HELP_NAME = 1
_IP_V4_SRC = 1
_IP_V6_SRC = 3
_CT_STATISTICS = 0x105
_STATISTICS_ENTRIES = 1
_STATISTICS_MAX_ENTRIES = 2
_MARK_MASK = 21
_FILTER = 25
_IP_FLAGS, _PROTO_FLAGS = {1: 1 << 0, 2: 1 << 1}, {1: 1 << 3, 2: 1 << 4, 3: 1 << 5}
"""The flag in `_FILTER` that enables the comparison of each address or protocol attribute."""
_ENDS = {ICMP: (4, 5), ICMPV6: (7, 8)}
"""The netlink attributes for the ICMP identifier and type. The code's attribute follows the type's. Ports use
attributes 2 and 3.
"""
_TIMEOUT_NAME, _TIMEOUT_L3PROTO, _TIMEOUT_L4PROTO, _TIMEOUT_DATA = range(1, 5)
_TCP_STATES = (
    "CLOSED",
    "SYN_SENT",
    "SYN_RECV",
    "ESTABLISHED",
    "FIN_WAIT_1",
    "CLOSE_WAIT",
    "LAST_ACK",
    "TIME_WAIT",
    "CLOSING",
    "SYN_SENT",
)
_TCP_TIMEOUTS = "syn_sent syn_recv established fin_wait close_wait last_ack time_wait close syn_sent2 retransmit unack"
_TIMEOUT_KEYS = {
    TCP: tuple(f"tcp_{state}" for state in _TCP_TIMEOUTS.split()),
    UDP: ("udp_single", "udp_multiple"),
    ICMP: ("icmp_first",),
    ICMPV6: ("icmp_first",),
}
"""For each protocol, the keys of `CT_Timeout_Policy.timeouts` in the order of the kernel's attributes."""
_KINDS = ((4, TCP), (4, UDP), (4, ICMP), (6, TCP), (6, UDP), (6, ICMPV6))
_LIMIT = struct.Struct("=iII")


def _head(family: int) -> bytes:
    """The netfilter message header (struct nfgenmsg) for an IP version."""
    return bytes(({4: socket.AF_INET, 6: socket.AF_INET6}.get(family, 0), 0, 0, 0))


def _be(data: bytes) -> int:
    return int.from_bytes(data, "big")


def _key(zone: int, data: bytes) -> Key:
    found = dict(attributes(data))
    (_, source), (_, target) = sorted(attributes(found[_TUPLE_IP]))
    proto = dict(attributes(found[_TUPLE_PROTO]))
    protocol = proto[_PROTO_NUM][0]
    ends = (_be(proto.get(kind, b"")) for kind in _ENDS.get(protocol, (2, 3)))
    return Key(zone, 4 if len(source) == 4 else 6, protocol, _be(source), _be(target), *ends)


def _tuple(key: Key) -> bytes:
    size, first = (4, _IP_V4_SRC) if key.family == 4 else (16, _IP_V6_SRC)
    addresses = attribute(first, key.src.to_bytes(size, "big")) + attribute(first + 1, key.dst.to_bytes(size, "big"))
    source, target = _ENDS.get(key.protocol, (2, 3))
    proto = attribute(_PROTO_NUM, bytes((key.protocol,))) + attribute(source, key.sport.to_bytes(2, "big"))
    if key.protocol in _ENDS:
        proto += attribute(target, bytes((key.dport,))) + attribute(target + 1, b"\0")
    else:
        proto += attribute(target, key.dport.to_bytes(2, "big"))
    return attribute(_TUPLE_IP | _NESTED, addresses) + attribute(_TUPLE_PROTO | _NESTED, proto)


def _naming(key: Key) -> bytes:
    """The body of a request for one connection."""
    zone = attribute(_ZONE, key.zone.to_bytes(2, "big"))
    return _head(key.family) + attribute(_TUPLE_ORIG | _NESTED, _tuple(key)) + zone


def _connection(attrs: Mapping[int, bytes]) -> Connection:
    zone = _be(attrs.get(_ZONE, b""))
    tcp = dict(attributes(dict(attributes(attrs.get(_PROTOINFO, b""))).get(_PROTOINFO_TCP, b"")))
    return Connection(
        _key(zone, attrs[_TUPLE_ORIG]),
        _key(zone, attrs[_TUPLE_REPLY]),
        _be(attrs.get(_MARK, b"")),
        int.from_bytes(attrs.get(_LABELS, b""), "little"),
        _be(attrs.get(_TIMEOUT, b"")),
        Status(_be(attrs.get(_STATUS, b""))),
        (_TCP_STATES[tcp[_TCP_STATE][0]],) * 3 if tcp else (),
        dict(attributes(attrs.get(_HELP, b""))).get(_HELP_NAME, b"").rstrip(b"\0").decode(errors="replace"),
    )


def _filter(wanted: CtFlush) -> bytes:
    """The attributes that make the kernel filter a dump by IPv4 addresses, protocol, ports and mark.

    Linux before 5.8 ignores them.
    """
    tuples = b""
    flags = b""
    for kind, ends in ((_TUPLE_ORIG, wanted.original), (_TUPLE_REPLY, wanted.reply)):
        addresses = {_IP_V4_SRC: ends.src, _IP_V4_SRC + 1: ends.dst} if wanted.family == 4 else {}
        ports = {2: ends.src_port, 3: ends.dst_port} if wanted.protocol in (TCP, UDP) else {}
        ip = {at: each.to_bytes(4, "big") for at, each in addresses.items() if each is not None}
        proto = {_PROTO_NUM: bytes((wanted.protocol,))} if wanted.protocol else {}
        proto |= {at: each.to_bytes(2, "big") for at, each in ports.items() if each is not None}
        if ip or proto:
            tuples += _nest(
                kind,
                {part | _NESTED: _joined(found) for part, found in ((_TUPLE_IP, ip), (_TUPLE_PROTO, proto)) if found},
            )
            flags += u32(kind, sum(_IP_FLAGS[at] for at in ip) + sum(_PROTO_FLAGS[at] for at in proto))
    mark = {} if wanted.mark is None else {_MARK: wanted.mark[0] & wanted.mark[1], _MARK_MASK: wanted.mark[1]}
    return (
        tuples
        + (flags and attribute(_FILTER | _NESTED, flags))
        + _joined({kind: each.to_bytes(4, "big") for kind, each in mark.items()})
    )


def _joined(values: Mapping[int, bytes]) -> bytes:
    return b"".join(starmap(attribute, values.items()))


def _nest(kind: int, values: Mapping[int, bytes]) -> bytes:
    return attribute(kind | _NESTED, _joined(values))


def _deletion(found: Mapping[int, bytes]) -> Request:
    family = 4 if _IP_V4_SRC in dict(attributes(dict(attributes(found[_TUPLE_ORIG]))[_TUPLE_IP])) else 6
    rest = _joined({kind: found[kind] for kind in (_ZONE, _ID) if kind in found})
    return _CT_DELETE, 0, _head(family) + attribute(_TUPLE_ORIG | _NESTED, found[_TUPLE_ORIG]) + rest


class KernelConnections:
    """The `Connections` interface for Linux's connection tracking. Zone 0 is shared with the host."""

    records = None

    def __init__(self, families: Families) -> None:
        self._families = families
        self._netfilter = Channel(_NETLINK_NETFILTER)
        self._policies: dict[tuple[int, int, int], bytes] = {}
        """The names of timeout policies by zone, family and protocol."""
        self._written: dict[bytes, bytes] = {}
        """The encoded timeouts of each of these policies, by its name."""

    def _entries(self, wanted: CtFlush) -> Iterator[list[dict[int, bytes]]]:
        """Yield conntrack entries in batches: all that match `wanted`, and possibly others of the same zone.

        The zone is checked here, because kernels before 6.8 ignore it in a dump, and a flush would then affect all
        zones.
        """
        zone = attribute(_ZONE, wanted.zone.to_bytes(2, "big")) if wanted.zone else b""
        for family in (wanted.family,) if wanted.family or not wanted.protocol else (4, 6):
            for replies in self._netfilter.dump_in_background(_CT_GET, _head(family) + zone + _filter(wanted), zone):
                entries = (dict(attributes(reply[4:])) for reply in replies)
                yield [found for found in entries if wanted.zone in (None, _be(found.get(_ZONE, b"")))]

    def dump(self, zone: int | None, now: float) -> Iterator[Connection | None]:
        for entries in self._entries(CtFlush(zone=zone)):
            yield from map(_connection, entries)
            yield None

    def count(self, now: float) -> Iterator[int]:
        """Yield the kernel's connection count, which includes expired connections until they are garbage-collected."""
        yield self.usage()[0]

    def usage(self) -> tuple[int, int]:
        """The number of connections, and the most that the table takes. That is 0 if there is no limit."""
        found = dict(attributes(self._netfilter.request(_CT_STATISTICS, 0, _head(0))[4:]))
        return _be(found[_STATISTICS_ENTRIES]), _be(found[_STATISTICS_MAX_ENTRIES])

    def walk(self) -> Generator[Connection]:
        """The connections in the order of the kernel's hash table, which is random. This blocks."""
        with closing(self._netfilter.dump(_CT_GET, _head(0))) as replies:
            for reply in replies:
                yield _connection(dict(attributes(reply[4:])))

    def delete(self, keys: Sequence[Key]) -> None:
        """Delete the connections with these original tuples."""
        self._netfilter.send([(_CT_DELETE, 0, _naming(key)) for key in keys])

    def has(self, key: Key, now: float) -> bool:
        return isinstance(self._netfilter.send([(_CT_GET, 0, _naming(key))]).get(0), bytes)

    def flush(self, request: CtFlush) -> Iterator[None]:
        takes_all = request == CtFlush(zone=request.zone)
        for entries in self._entries(request):
            self._netfilter.send(
                [_deletion(found) for found in entries if takes_all or matches(request, *_connection(found)[:4])]
            )
            yield

    def _limit(self, command: int, zones: Sequence[int], limit: int = 0) -> bytes:
        listed = (
            attribute(uapi.CT_LIMIT_ATTR_ZONE_LIMIT, b"".join(_LIMIT.pack(zone, limit, 0) for zone in zones))
            if zones
            else b""
        )
        return self._families.request(self._families.channel.family("ovs_ct_limit"), command, listed)

    def limits(self, zones: Sequence[int]) -> tuple[int, list[ZoneLimit]]:
        reply = self._limit(uapi.CT_LIMIT_CMD_GET, [uapi.ZONE_LIMIT_DEFAULT_ZONE, *zones] if zones else [])
        default, *found = (
            ZoneLimit(*each) for each in _LIMIT.iter_unpack(parsed(reply)[uapi.CT_LIMIT_ATTR_ZONE_LIMIT])
        )
        return default.limit, found if zones else sorted(found)

    def set_limit(self, zone: int | None, limit: int | None) -> None:
        command = uapi.CT_LIMIT_CMD_DEL if limit is None else uapi.CT_LIMIT_CMD_SET
        try:
            self._limit(command, [uapi.ZONE_LIMIT_DEFAULT_ZONE if zone is None else zone], limit or 0)
        except OSError as error:
            log.warning(
                "the kernel refuses the limit of conntrack zone %s (%s)",
                "default" if zone is None else zone,
                error.strerror,
            )

    def set_timeouts(self, policies: Mapping[int, Mapping[str, int]]) -> None:
        """Replace the kernel's timeout policies. A policy that connections still use cannot be deleted, and stays."""
        old, self._policies = self._policies, {}
        for zone, policy in policies.items():
            seconds = {"udp_single": policy.get("udp_first"), **policy}
            for family, protocol in _KINDS:
                self._set_timeouts((zone, family, protocol), [seconds.get(key) for key in _TIMEOUT_KEYS[protocol]])
        unused = [old[kind] for kind in old.keys() - self._policies.keys()]
        for name in unused:
            del self._written[name]
        self._netfilter.send(
            [(_TIMEOUT_DELETE, 0, _head(0) + attribute(_TIMEOUT_NAME, name + b"\0")) for name in unused]
        )

    def _set_timeouts(self, kind: tuple[int, int, int], seconds: Sequence[int | None]) -> None:
        data = b"".join(
            attribute(at, struct.pack(">I", each)) for at, each in enumerate(seconds, 1) if each is not None
        )
        if not data:
            return
        name = b"pyovn_%d_%d_%d" % kind
        if self._written.get(name) == data:
            self._policies[kind] = name
            return
        zone, family, protocol = kind
        body = attribute(_TIMEOUT_NAME, name + b"\0") + attribute(_TIMEOUT_L3PROTO, b"\0" + _head(family)[:1])
        body += attribute(_TIMEOUT_L4PROTO, bytes((protocol,))) + attribute(_TIMEOUT_DATA | _NESTED, data)
        try:
            self._netfilter.request(_TIMEOUT_NEW, CREATE | REPLACE, _head(0) + body)
            self._policies[kind] = name
            self._written[name] = data
        except OSError as error:
            log.warning("the kernel refuses the timeout policy of conntrack zone %d (%s)", zone, error.strerror)

    def timeout_policy(self, zone: int, flow: PacketFields) -> bytes | None:
        """The name of the timeout policy for a packet: empty if its protocol has none, and None if the zone has no
        policy at all.
        """
        if not self._policies or not any((zone, *kind) in self._policies for kind in _KINDS):
            return None
        return self._policies.get((zone, 4 if flow[slot.ETH_TYPE] == ETH_IPV4 else 6, flow[slot.NW_PROTO]), b"")

    def close(self) -> None:
        self._netfilter.close()
