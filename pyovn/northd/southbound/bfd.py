"""Generates a southbound BFD row for each session.

The session's chassis reports the state there, and ovn-northd copies it to the northbound row.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator

from pyovn.northd import bfd
from pyovn.northd.allotted import PortKey, SessionPort
from pyovn.northd.bfd import Session
from pyovn.northd.router.policies import bfd_sessions, hops, router_of_policy
from pyovn.northd.router.static_routes import configured_route
from pyovn.northd.southbound.datapaths import KeyRequest
from pyovn.northd.southbound.ha_groups import gateway_members
from pyovn.northd.southbound.port_options import chassis_called, chassis_of
from pyovn.northd.southbound.wanted import Wanted, wanted
from pyovn.northd.topology import RouterPort, gateway_chassis, router_port, router_port_named
from pyovn.query import Engine, each, index
from pyovn.schemas import nb, sb

FIRST_PORT, LAST_PORT = 49152, 65535
"""UDP source ports of BFD sessions (RFC 5881 4)."""
DEFAULT_INTERVAL_MS = 1000
DEFAULT_DETECT_MULT = 5


def _of_routes(db: Engine, ref: str) -> Iterator[tuple[Session, str]]:
    found = configured_route(db, ref)
    if found is not None and found.session is not None:
        yield found.session, ref


def _of_policies(db: Engine, ref: str) -> Iterator[tuple[Session, str]]:
    row = db.get(nb.LogicalRouterPolicy, ref)
    router = router_of_policy(db, ref)
    if row is not None and router is not None and row.action == "reroute" and not row.nexthop:
        for _, watching in bfd_sessions(db, row, hops(db, row, router)):
            yield watching, ref


USERS = index((nb.LogicalRouterStaticRoute, _of_routes), (nb.LogicalRouterPolicy, _of_policies))
"""The UUIDs of the routes and policies that use a BFD session. An unused session is `admin_down`."""


def _is_placed(db: Engine, session: Session) -> bool:
    return _port(db, session) is not None and db.get(PortKey, session.logical_port) is not None


def _request(db: Engine, ref: str) -> Iterator[KeyRequest]:
    session = bfd.session(db, ref)
    if session is not None and _is_placed(db, session):
        yield KeyRequest("", owner(session), 0)


SESSION_PORTS = each((nb.BFD, _request))
"""Requests for UDP source ports, one for each session."""


def owner(session: Session) -> str:
    """The key of the `SessionPort` row that holds a BFD session's UDP source port."""
    return f"{session.logical_port} {session.dst_ip}"


def session_of(word: str) -> Session:
    """Convert a key that `owner` returned back to the BFD session."""
    port, _, address = word.rpartition(" ")
    return Session(port, address)


def northbound_state(db: Engine, session: Session) -> str | None:
    """The `status` for the northbound BFD row; None if the session's router port does not exist or has no
    tunnel key.
    """
    if not _is_placed(db, session):
        return None
    if not USERS(db, session):
        return "admin_down"
    found = bfd.state(db, session)
    return "down" if found == "admin_down" else found


def session_row(db: Engine, ref: str) -> Iterator[Wanted]:
    """The southbound BFD row of a session."""
    row = db.get(nb.BFD, ref)
    session = bfd.session(db, ref)
    allotted = db.get(SessionPort, owner(session)) if session else None
    if row is None or session is None or allotted is None:
        return
    # Keep the state that the chassis has reported, unless the session is or was administratively down, or that chassis
    # has left it.
    nb_state = northbound_state(db, session)
    state = {"status": nb_state} if nb_state == "admin_down" or bfd.state(db, session) == "admin_down" else {}
    if not state and is_abandoned(db, session):
        state = {"status": "down"}
    first = {"disc": discriminator(session), "src_port": FIRST_PORT - 1 + allotted.key}
    # With RBAC, only the chassis in `chassis_name` may update the status.
    chassis = _chassis_name(db, session)
    yield wanted(
        sb.BFD,
        tuple(session),
        first,
        logical_port=session.logical_port,
        dst_ip=session.dst_ip,
        min_tx=row.min_tx or DEFAULT_INTERVAL_MS,
        min_rx=DEFAULT_INTERVAL_MS if row.min_rx is None else row.min_rx,
        detect_mult=row.detect_mult or DEFAULT_DETECT_MULT,
        **state,
        **({"chassis_name": chassis} if chassis else {}),
    )


def discriminator(session: Session) -> int:
    """The session's discriminator: the same for every `ovn-northd` instance, and never 0 (RFC 5880 6.8.1)."""
    return 1 + int.from_bytes(hashlib.blake2b(owner(session).encode(), digest_size=4).digest()) % ((1 << 31) - 1)


def is_abandoned(db: Engine, session: Session) -> bool:
    """Whether a chassis has run the session, none runs it now, and none can take it over.

    During a failover the status stays, so that the routes are not withdrawn before the next chassis has heard from the
    next hop.
    """
    row = bfd.southbound_row(db, session)
    port = _port(db, session)
    if row is None or port is None or not row.chassis_name or _chassis_name(db, session):
        return False
    return not any(chassis_called(db, name) for name in _candidates(db, port))


def _candidates(db: Engine, port: RouterPort) -> list[str]:
    """The names of the chassis that may bind a router port."""
    only = gateway_chassis(db, port.router)
    return [only] if only else [member.chassis_name for member in gateway_members(db, port.uuid)]


def _chassis_name(db: Engine, session: Session) -> str | None:
    """The name of the chassis that runs a BFD session: the chassis that has bound the router port, or its
    chassis-redirect port.
    """
    port = _port(db, session)
    return chassis_of(db, port.redirect or port.name) if port else None


def _port(db: Engine, session: Session) -> RouterPort | None:
    ref = router_port_named(db, session.logical_port)
    return router_port(db, ref) if ref else None
