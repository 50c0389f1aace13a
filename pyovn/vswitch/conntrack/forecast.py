"""Determines the ct_state that a packet will get, without changing the tracker.

A packet may pass several zones, and the answers of all of them are needed before the first connection is changed. Only for TCP and UDP
without NAT.
"""

from __future__ import annotations

from typing import TypeAlias

from pyovn.packet.flow import TCP
from pyovn.vswitch.conntrack import tcp
from pyovn.vswitch.conntrack.entry import Conntrack, CtEntry, begin, catch_up, note_packet, remove, write_marks
from pyovn.vswitch.conntrack.key import Key
from pyovn.vswitch.conntrack.table import INVALID, NEW, TRACKED, told_of
from pyovn.vswitch.conntrack.tcp import Phase, Progress, Update
from pyovn.vswitch.datapath.actions import Ct

Answer: TypeAlias = tuple[int, int, int]
"""ct_state, ct_mark and ct_label."""


Forecast: TypeAlias = tuple[Answer, CtEntry | None, Progress | None, bool]
"""The answer, the connection if it exists, its next TCP state, and whether the packet is a reply. A plain tuple, because each packet needs
several and creating a named tuple takes five times as long."""

_UNKNOWN: Forecast = ((TRACKED | NEW, 0, 0), None, None, False)
_NO_BEGINNING: Forecast = ((TRACKED | INVALID, 0, 0), None, None, False)
_DELETED = tcp.progress(Phase.CLOSED, Phase.CLOSED)
"""The next state of a connection whose ports are used again."""


def foresee(tracker: Conntrack, key: Key, flags: int, now: float) -> Forecast | None:
    """The forecast for a packet with this key and these TCP flags; None if it must go through the pipeline."""
    if tracker.checks_sequence and key[2] == TCP:
        return None
    connection = tracker.by_key.get(key)
    if connection is None:
        zone, family, protocol, src, dst, sport, dport = key
        if (zone, family, protocol, dst, src, dport, sport) in tracker.by_key:
            # Another connection was translated to these addresses and ports, so this one will get others.
            return None
        return _UNKNOWN if protocol != TCP or tcp.may_begin(flags) else _NO_BEGINNING
    catch_up(tracker, connection)
    if connection.translated or connection.expires <= now:
        return None
    is_reply = key != connection.key
    progress, update = connection.progress, None
    if progress is not None:
        progress, update = tcp.advance(progress, flags, reply=is_reply)
        if update is Update.AGAIN:
            return _UNKNOWN[0], connection, _DELETED, False
        if update is Update.INVALID:
            return (TRACKED | INVALID, connection.mark, connection.label), None, None, False
    state = told_of(connection, update, reply=is_reply)
    return (TRACKED | state, connection.mark, connection.label), connection, progress, is_reply


def happen(tracker: Conntrack, forecast: Forecast, now: float) -> None:
    """Update the connection as forecast."""
    _, connection, progress, is_reply = forecast
    if connection is None:
        return
    if progress is _DELETED:
        remove(tracker, connection)
    else:
        note_packet(tracker, connection, progress, is_reply, now)


def commit(tracker: Conntrack, key: Key, flags: int, how: Ct, now: float) -> CtEntry | None:
    """Commit the packet's connection, without NAT, in a zone whose forecast has happened. Returns the connection if it is new;
    `CommitError` if there is no room for it."""
    connection, new = tracker.by_key.get(key), None
    if connection is None:
        connection = new = begin(tracker, key, flags, None, now=now) if key[2] != TCP or tcp.may_begin(flags) else None
    elif (forecast := foresee(tracker, key, flags, now)) is not None:
        happen(tracker, forecast, now)
    if connection is not None:
        write_marks(tracker, connection, how)
    return new
