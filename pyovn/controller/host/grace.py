"""Postpones conntrack flushes for ports and datapaths that may be missing only briefly, because a flush cannot be
undone.

A conntrack zone outlives its user, the port or datapath that it is assigned to, in two cases:

- The user disappears while the host waits for southbound rows, which may bring it back. For example, a restore of the
  northbound database replaces every datapath. The zone is released when the wait ends, or after `GRACE_S`.
- The user is missing after the Chassis row was replaced, or after a reconnection to the southbound database, which may
  now be empty or an old backup. ovn-northd has yet to correct the rows, so the zone is kept for `GRACE_S`. That time
  does not run while `is_uncompiled` shows that ovn-northd has not acted yet.

The connections of load balancers, NAT rules and ACLs that disappear at the same time are kept too. Other flushes do not
wait.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from pyovn.controller.host.settings import chassis_name
from pyovn.controller.host.translations import Translation
from pyovn.controller.host.udp_backends import UdpBackend
from pyovn.controller.network import network_option
from pyovn.core.machine import NEVER
from pyovn.openflow.message import CtFlush
from pyovn.query import Engine, query
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import GlobalOptions, HAChassisIds

GRACE_S = 20.0
"""Seconds to postpone a flush: enough for ovn-northd's longest pause between connection attempts, plus one full run."""
Ended = CtFlush | UdpBackend | Translation
"""Connections to flush. Those of a UDP backend or a NAT rule are determined only when the flush is due."""


@query
def is_uncompiled(db: Engine) -> bool:
    """Whether ovn-northd has yet to fill the southbound database, or to add this host's new Chassis row to its HA
    chassis groups.
    """
    vacant = (db.get(sb.HAChassis, ref) for ref in db.find(sb.HAChassis, "chassis", None))
    is_ours = any(row and HAChassisIds.chassis_name(row.external_ids) == chassis_name(db) for row in vacant)
    return is_ours or network_option(db, GlobalOptions.northd_internal_version) is None


class Grace:
    """The conntrack zones and connections whose flush is postponed."""

    def __init__(self, db: Engine) -> None:
        self.zones: dict[str, int] = {}
        """The conntrack zones that are kept although their port or datapath is gone, by the name of that port or
        datapath.
        """
        self._db = db
        self._until: dict[str, float] = {}
        """For each entry of `zones`, the time until which it is kept while southbound rows are awaited."""
        self._suspects: dict[str, float] = {}
        """The ports and datapaths that had zones at the last call of `suspect`. If one of them disappears, its zone is
        kept until this time.
        """
        self._awaited_northd = False
        self._flushes: dict[Ended, frozenset[str]] = {}
        """For each postponed flush, the keys that `zones` had at that moment."""
        self._has_new_zones = False

    def suspect(self, users: Iterable[str], now: float) -> None:
        """Keep the conntrack zones of the ports and datapaths in `users` for `GRACE_S`, even if their rows disappear.

        Rows may be missing for a while after the Chassis row is recreated or the southbound database reconnects.
        A grace period that already keeps a zone is not extended, or frequent reconnections would keep it for ever.
        """
        running = {name: end for name, end in self._suspects.items() if name in self.zones}
        self._suspects = {name: running.get(name, now + GRACE_S) for name in users}

    def spare(self, unused: Mapping[str, int], now: float, *, is_loading: bool) -> None:
        """Choose the unused zones to keep, and store them in `zones`."""
        awaits_northd = bool(self._suspects) and is_uncompiled(self._db)
        if awaits_northd or self._awaited_northd:
            self._suspects = dict.fromkeys(self._suspects, now + GRACE_S)
        self._awaited_northd = awaits_northd
        self._suspects = {
            name: end for name, end in self._suspects.items() if now < end and (is_loading or name in unused)
        }

        until = {name: self._until.get(name, now + GRACE_S) for name in unused}
        zones = {
            name: number
            for name, number in unused.items()
            if name in self._suspects or (is_loading and now < until[name])
        }
        self._has_new_zones |= not zones.keys() <= self.zones.keys()
        self.zones, self._until = zones, {name: until[name] for name in zones}

    def postpone(self, flushes: Iterable[Ended]) -> None:
        """Have `flushes` return these connections after the present grace periods, unless they are allowed again."""
        self._flushes |= dict.fromkeys(flushes, frozenset(self.zones))

    def flushes(self, gained: Collection[Ended], lost: Collection[Ended]) -> list[Ended]:
        """Return the connections to flush now.

        `gained` and `lost` are the changes to the connections that load balancers, NAT rules and ACLs allow.
        """
        for flush in gained:
            self._flushes.pop(flush, None)
        due: list[Ended] = []
        if self._has_new_zones:
            self.postpone(lost)
        else:
            due += lost
        self._has_new_zones = False

        ended = {names for names in set(self._flushes.values()) if names.isdisjoint(self.zones)}
        if ended:
            due += [flush for flush, names in self._flushes.items() if names in ended]
            self._flushes = {flush: names for flush, names in self._flushes.items() if names not in ended}
        return due

    def due(self, now: float) -> float:
        """The next time at which the grace period of a kept zone ends."""
        times = (*self._suspects.values(), *self._until.values()) if self.zones else ()
        return min((at for at in times if at > now), default=NEVER)
