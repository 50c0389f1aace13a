"""The bits by which a gateway's switch decides for itself which routers it serves (`hot_standby.py`).

There is a bit for each *role*: a gateway and a set of physical networks. It says that the gateway does not keep this
host from serving ports on those networks. For example, a router prefers gw1 to gw2, and gw2 to gw3. Its flows on gw3
need the bits of gw1 and gw2, which are set while these are down or have handed over to gw3. They also need gw3's own
bit, which is set unless gw3 yields or claims to be down. A thousand routers on five gateways thus need five bits.

The bits are in the unused halves of the two registers for conntrack zones. A table that needs them loads them if they
are missing. They are cleared before each recirculation, because its id stands for all registers: a takeover would
otherwise make the traffic of all other routers miss the datapath's cache.

Nothing here depends on a single port. So `load_rule` and `served_among` need not wait until the engine has
followed a takeover.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import islice
from typing import NamedTuple

from pyovn.controller.binding.duties import ALL_PARTNERS
from pyovn.controller.binding.ha import ALL_PEERS, claims_to_be_down, interfaces_to, is_available, is_yielding
from pyovn.controller.binding.leader import hands_over
from pyovn.controller.facts import GATEWAY
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.host.settings import is_gateway, may_yield
from pyovn.controller.rule import Rule, bits, move, put, resubmit
from pyovn.controller.tables import DNAT_ZONE, SNAT_ZONE, OFTable
from pyovn.logical.compile import Term
from pyovn.openflow.action import Action, Actions, Bundle, Clone, Ct, Group, Pop, Push
from pyovn.openflow.fields import FIELDS, Subfield
from pyovn.openflow.match import Match
from pyovn.query import Engine, query
from pyovn.schemas import sb

HALF = 16
UPPER_HALF = 0xFFFF0000
POSITIONS = 2 * HALF
LOADED = 0
ISOLATED = 1
"""The positions of the bits that say that all bits are loaded, and that no witness is in reach."""
FIRST_ROLE = 2
MAX_WITNESSES = 64
"""The number of BFD sessions by which the switch judges whether this host is isolated."""
LOAD_PRIORITY = 65534
"""The priority of the flows that load the bits. Only flows below it can match on them."""

_SCRATCH = bits("reg0", 0, 16)
_NONE_IS_LIVE = bits("reg0", 15, 1)
"""Without a live member, `bundle_load` writes 0xffff. The numbers of tunnel ports are below 0x8000."""
_CLEAR = (put(DNAT_ZONE, 0, UPPER_HALF), put(SNAT_ZONE, 0, UPPER_HALF))
_MAY_RECIRCULATE = frozenset({Ct, Group, Clone})


def _place(position: int) -> Subfield:
    register = DNAT_ZONE if position < HALF else SNAT_ZONE
    return bits(register, HALF + position % HALF, 1)


def _set_bit(position: int) -> Action:
    place = _place(position)
    return put(place.field.name, 1 << place.offset, 1 << place.offset)


class Condition(NamedTuple):
    """The values that some of the bits must have."""

    value: int
    mask: int

    @property
    def terms(self) -> tuple[Term, ...]:
        halves = ((DNAT_ZONE, self.value << HALF, self.mask << HALF), (SNAT_ZONE, self.value, self.mask))
        terms = [(FIELDS[register].slot, value & UPPER_HALF, mask & UPPER_HALF) for register, value, mask in halves]
        return tuple((slot, value, mask) for slot, value, mask in terms if mask)

    def opposites(self) -> Iterator[Condition]:
        """Conditions of which exactly one holds if this one does not."""
        earlier = 0
        for position in range(POSITIONS):
            bit = 1 << position
            if self.mask & bit:
                yield Condition((self.value & earlier) | (~self.value & bit), earlier | bit)
                earlier |= bit

    def restrict(self, match: Match) -> Match:
        return Match(tuple(sorted(match.terms + self.terms)))


@query
def is_hot(db: Engine) -> bool:
    return may_yield(db) and is_gateway(db)


class Role(NamedTuple):
    gateway: str
    """The chassis name, which outlasts the Chassis row. Empty for this host."""
    networks: tuple[str, ...]


class Layout(NamedTuple):
    """The fact that lists the roles with the positions of their bits. Keyed by `GATEWAY`."""

    roles: tuple[tuple[int, Role], ...] = ()


@query
def _witnesses(db: Engine) -> tuple[str, ...]:
    return tuple(islice(dict.fromkeys((*ALL_PARTNERS(db, ""), *ALL_PEERS(db, ""))), MAX_WITNESSES))


@query
def _rivals(db: Engine, role: Role) -> tuple[str, ...] | None:
    """The chassis of which any clears a role's bit by being available. None if the bit is clear in any case."""
    ours = chassis_ref(db) or ""
    networks = frozenset(role.networks)
    if role.gateway:
        preferred = db.find(sb.Chassis, "name", role.gateway)
        return tuple(chassis for chassis in preferred if not hands_over(db, chassis, ours, networks))
    if is_yielding(db) or any(claims_to_be_down(db, chassis) for chassis in _witnesses(db)):
        return None
    return tuple(chassis for chassis in ALL_PARTNERS(db, "") if hands_over(db, ours, chassis, networks))


@query
def is_served(db: Engine, roles: tuple[Role, ...]) -> bool:
    """Whether the switch, by its last report of BFD, serves the ports with these roles."""
    for role in roles:
        rivals = _rivals(db, role)
        if rivals is None or any(is_available(db, chassis) for chassis in rivals):
            return False
    return any(is_available(db, chassis) for chassis in _witnesses(db))


@query
def _watched_ports(db: Engine, chassis: str) -> tuple[int, ...]:
    """The tunnels with BFD. Any other would always count as live."""
    return tuple(row.ofport for row in interfaces_to(db, chassis) if row.bfd and row.ofport)


def _set_unless_available(db: Engine, position: int, chassis: Iterable[str]) -> Actions:
    members = tuple(port for ref in chassis for port in _watched_ports(db, ref))
    if not members:
        return (_set_bit(position),)
    return Bundle("eth_src", 0, "active_backup", members, _SCRATCH), move(_NONE_IS_LIVE, _place(position))


@query
def _load_rule(db: Engine) -> Rule | None:
    layout = db.get(Layout, GATEWAY)
    if layout is None:
        return None
    actions = [*_CLEAR, _set_bit(LOADED), Push(_SCRATCH), *_set_unless_available(db, ISOLATED, _witnesses(db))]
    for position, role in layout.roles:
        rivals = _rivals(db, role)
        if rivals is not None:
            actions += _set_unless_available(db, position, rivals)
    return Rule(OFTable.LOAD_RESIDENCE, 0, Match.of({}), (*actions, Pop(_SCRATCH)))


def load_rule(db: Engine) -> Rule | None:
    """The one flow that computes the bits. A drain or a handover changes only this one."""
    return db.answer_early(ALL_PARTNERS, _load_rule)


def served_among(db: Engine, candidates: Iterable[tuple[Role, ...]]) -> set[tuple[Role, ...]]:
    return db.answer_early(ALL_PARTNERS, lambda db: {roles for roles in candidates if is_served(db, roles)})


def reload_rules(_: Engine, table: int) -> Iterator[Rule]:
    """The flow that loads the bits for a packet that enters a table without them."""
    is_missing = Condition(0, 1 << LOADED).restrict(Match.of({}))
    yield Rule(table, LOAD_PRIORITY, is_missing, (resubmit(OFTable.LOAD_RESIDENCE), resubmit(table)))


def without_bits(db: Engine, actions: Actions) -> Actions:
    """The actions of a logical flow, which first clear the bits if they may recirculate the packet."""
    if _MAY_RECIRCULATE.isdisjoint(map(type, actions)) or not is_hot(db):
        return actions
    return (*_CLEAR, *actions)
