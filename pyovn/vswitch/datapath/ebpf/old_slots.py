"""Converts the connection table of map layouts up to 6 (pyovn 26.3.4), whose entries had 128 bytes and no TCP windows.

A table can have millions of entries, so each field is converted for all entries at once.
"""

from __future__ import annotations

from operator import and_

from pyovn.ebpf.language import offsetof, sizeof
from pyovn.vswitch.datapath.ebpf.program import tcp
from pyovn.vswitch.datapath.ebpf.program.connections import Connection
from pyovn.vswitch.datapath.ebpf.program.stages import Stage

OLD_SIZE = 128
_SIZE = sizeof(Connection)
_ACKNOWLEDGED_AT = 112
"""The offset of the old field that the lock has replaced. All other fields have kept their offsets."""
_UNASSURED = {
    Stage.TCP_SYN_SENT,
    Stage.TCP_SYN_RECV,
    Stage.UDP_SINGLE,
    Stage.ICMP_FIRST,
    Stage.ICMP_REPLY,
    Stage.SCTP_FIRST,
    Stage.OTHER,
}
_ASSURES = bytes(stage not in _UNASSURED for stage in range(256))
_NEW_STAGES = bytes(Stage.TCP_ESTABLISHED if stage == Stage.TCP_UNACK else stage for stage in range(256))


def converted(old: bytes) -> bytes:
    """Convert an old connection table to the current layout."""
    count = len(old) // OLD_SIZE
    empty = Connection()
    tcp.take_over(empty.tcp)
    new = bytearray(bytes(empty)) * count
    old_words = memoryview(old).cast("q")
    new_words = memoryview(new).cast("q")
    for word in {*range(OLD_SIZE // 8)} - {_ACKNOWLEDGED_AT // 8}:
        new_words[word :: _SIZE // 8] = old_words[word :: OLD_SIZE // 8]
    # The stage is the lowest byte of the first word.
    stages = old[::OLD_SIZE]
    replied = old[offsetof(Connection, "is_replied") :: OLD_SIZE]
    new[::_SIZE] = stages.translate(_NEW_STAGES)
    new[offsetof(Connection, "is_assured") :: _SIZE] = bytes(map(and_, stages.translate(_ASSURES), replied))
    return bytes(new)
