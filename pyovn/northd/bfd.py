"""BFD sessions (RFC 5880) for routes and policies: a next hop is used while its session is up."""

from __future__ import annotations

from typing import NamedTuple

from pyovn.query import Engine, query
from pyovn.schemas import nb, sb

PORT = 3784
"""The UDP destination port of BFD."""

SILENT = ("admin_down", "down")
"""States in which the next hop is not used."""


class Session(NamedTuple):
    """A BFD session: a router port and a remote address."""

    logical_port: str
    dst_ip: str


def southbound_row(db: Engine, session: Session) -> sb.BFD | None:
    for ref in db.find(sb.BFD, "logical_port", session.logical_port):
        row = db.get(sb.BFD, ref)
        if row is not None and row.dst_ip == session.dst_ip:
            return row
    return None


@query
def state(db: Engine, session: Session) -> str:
    """The status of the session's southbound row; `admin_down` while it has none."""
    row = southbound_row(db, session)
    return row.status if row else "admin_down"


def answers(db: Engine, session: Session) -> bool:
    """Whether the BFD session's state allows its next hop to be used."""
    return state(db, session) not in SILENT


@query
def session(db: Engine, ref: str) -> Session | None:
    """The session of a northbound BFD row."""
    row = db.get(nb.BFD, ref)
    return Session(row.logical_port, row.dst_ip) if row else None


@query
def is_run(db: Engine, logical_port: str) -> bool:
    """Whether a router port has a BFD session."""
    return bool(db.find(nb.BFD, "logical_port", logical_port))
