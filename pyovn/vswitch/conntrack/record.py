"""Decodes the established connections that the eBPF fast path of pyovn 26.3.0 has left in a BPF map, so that they
survive an upgrade.
"""

from __future__ import annotations

from struct import Struct

from pyovn.packet.flow import TCP
from pyovn.vswitch.conntrack.entry import TIMEOUTS, CtEntry, new_conversation
from pyovn.vswitch.conntrack.key import Key
from pyovn.vswitch.datapath.ebpf.program import stages, tcp

MAP_NAME = "ovs_connections"
RECORD = Struct("=HBB36s36sI16s")
_ENDS = Struct("=16s16sHH")


def read_record(record: bytes, now: float) -> CtEntry:
    """Decode a stored connection. Its idle timeout restarts at `now`."""
    zone, family, protocol, *ends, mark, label = RECORD.unpack(record)
    key, answer = (_read_ends(zone, family, protocol, part) for part in ends)
    first = stages.first_stage(protocol, stages.ACK, key.dport)
    stage = stages.next_datagram_stage(first, True, True, True)
    is_assured = protocol == TCP or stages.is_lasting(stage)
    conversation = new_conversation() if protocol == TCP else None
    if conversation is not None:
        tcp.take_over(conversation)
    connection = CtEntry(key, answer, stage, now, now + TIMEOUTS[stage])
    connection.replied = True
    connection.assured = bool(is_assured)
    connection.tcp = conversation
    connection.mark, connection.label = mark, int.from_bytes(label)
    return connection


def _read_ends(zone: int, family: int, protocol: int, part: bytes) -> Key:
    src, dst, sport, dport = _ENDS.unpack(part)
    return Key(zone, family, protocol, int.from_bytes(src), int.from_bytes(dst), sport, dport)
