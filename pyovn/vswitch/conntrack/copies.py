"""Converts between conntrack entries and the records in which gateways copy them."""

from __future__ import annotations

from pyovn.packet import connection_record
from pyovn.packet.connection_record import Ends, Fields, Progress
from pyovn.packet.flow import TCP
from pyovn.vswitch.conntrack.entry import CtEntry, new_conversation
from pyovn.vswitch.conntrack.key import Key
from pyovn.vswitch.datapath.ebpf.program.stages import Stage, is_open
from pyovn.vswitch.datapath.ebpf.program.tcp import take_over

LASTING_STAGES = tuple(map(int, (Stage.TCP_ESTABLISHED, Stage.TCP_FIN_WAIT, Stage.TCP_CLOSE_WAIT, Stage.UDP_MULTIPLE)))
"""The stages of the connections that are copied. These must also be assured."""


def record_of(entry: CtEntry) -> bytes:
    fields = Fields(_ends(entry.original), _ends(entry.reply), entry.label.to_bytes(16), entry.mark.to_bytes(4))
    return connection_record.build(fields)


def progress_of(stage: int, *, is_replied: bool, is_assured: bool) -> Progress:
    if not is_replied or stage in (Stage.TCP_SYN_SENT, Stage.TCP_SYN_SENT2):
        return Progress.UNANSWERED
    if is_assured and stage in LASTING_STAGES:
        return Progress.LASTING
    return Progress.ANSWERED if is_open(stage) else Progress.CLOSED


def entry_of(record: bytes, now: float, timeout_s: int) -> CtEntry:
    """An established connection. It has no sequence numbers, and takes them from its next packets."""
    fields = connection_record.parse(record)
    is_tcp = fields.original.protocol == TCP
    stage = Stage.TCP_ESTABLISHED if is_tcp else Stage.UDP_MULTIPLE
    entry = CtEntry(_key(fields.original), _key(fields.reply), int(stage), now, now + timeout_s)
    entry.replied = True
    entry.assured = True
    entry.mark = int.from_bytes(fields.mark)
    entry.label = int.from_bytes(fields.label)
    if is_tcp:
        entry.tcp = new_conversation()
        take_over(entry.tcp)
    return entry


def encode_key(key: Key) -> bytes:
    return connection_record.build_key(_ends(key))


def decode_key(key: bytes) -> Key:
    return _key(connection_record.parse_key(key))


def _key(ends: Ends) -> Key:
    src = int.from_bytes(ends.src)
    dst = int.from_bytes(ends.dst)
    return Key(ends.zone, ends.family, ends.protocol, src, dst, ends.sport, ends.dport)


def _ends(key: Key) -> Ends:
    return Ends(key.src.to_bytes(16), key.dst.to_bytes(16), key.sport, key.dport, key.protocol, key.family, key.zone)
