"""Keeps megaflows consistent with the tables.

After a change, a *sweep* visits the megaflows that may depend on it, one slice in each event loop iteration. It skips those that the
changed flows cannot affect (`overlap.py`), and translates the others again. A megaflow stays if its mask still covers all bits that the
translation reads, so its packets never miss. Changes that arrive during a sweep are collected for the next one.

Until a sweep ends, a kernel datapath forwards some packets by outdated megaflows, as with Open vSwitch. So a barrier is answered only
afterwards (`sessions/dispatch.py`). The slow path never uses an outdated megaflow, because `find` checks it first.

*Obsolete* megaflows, such as those of a deleted port, are deleted in slices before a sweep continues. No port is added until they are gone
(`config/bridges.py`), because it could get the datapath port number of a deleted one.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, islice

from pyovn.core.coverage import counter
from pyovn.packet.flow import PacketFields
from pyovn.vswitch.datapath import megaflow_cache
from pyovn.vswitch.datapath.actions import Controller
from pyovn.vswitch.datapath.counters import credit_flows, settle
from pyovn.vswitch.datapath.interface import Usage
from pyovn.vswitch.datapath.learning import learn, needs_room
from pyovn.vswitch.datapath.megaflow import Megaflow, hit
from pyovn.vswitch.datapath.overlap import may_affect
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.model.changes import Changes, FlowChanges, follow, invalidate_all, routes_through, unfollow
from pyovn.vswitch.model.classifier import taken
from pyovn.vswitch.model.ofproto import Ofproto, forget_id
from pyovn.vswitch.xlate.translate import translate

SLICE = 3000
"""The work budget of one event loop iteration, in units of about one table look-up."""
CHECK_COST, DELETE_COST, TRANSLATION_COST = 3, 15, 40
"""Costs in the units of `SLICE`. A translation also costs its look-ups."""
MAX_SWEEP_S = 2.0
"""Once a sweep has run this long, it deletes affected megaflows instead of translating them, so that a change takes effect soon."""
MAX_RULES = 250
"""An affected megaflow that matched more OpenFlow flows than this is deleted instead of translated. Such a megaflow floods to many
ports, and translating it would delay every change.
"""
PORT_SHARE = 4
"""A port may have this many megaflows for each free entry below the flow limit, so one port can use at most 80 % of the limit."""

CHECKED, REMOVED = counter("megaflow_revalidated"), counter("megaflow_invalidated")
MODIFIED = counter("megaflow_modified", "dpif_flow_put")
INSTALLED, DELETED = counter("dpif_flow_put"), counter("dpif_flow_del")


def install(ofproto: Ofproto, megaflow: Megaflow, now: float) -> bool:
    """Add a new megaflow to the cache. Returns False if the flow limit, or its input port's share of that limit, is reached."""
    rounds = ofproto.rounds
    room = rounds.limit - len(ofproto.changes.every)
    if rounds.by_port.get(megaflow.point.origin, 0) >= PORT_SHARE * room:
        return False
    _keep(ofproto, megaflow)
    INSTALLED.count += not megaflow.point.is_packet_out
    rounds.schedule(now + rounds.interval_s)
    return True


def _keep(ofproto: Ofproto, megaflow: Megaflow) -> None:
    origin, by_port = megaflow.point.origin, ofproto.rounds.by_port
    megaflow.mask = megaflow_cache.keep(megaflow.point.cache, megaflow.key, megaflow.mask, megaflow)
    megaflow.partitions = follow(ofproto.changes, megaflow, megaflow.dependencies, megaflow.partitions).partitions
    megaflow.origin, by_port[origin] = origin, by_port.get(origin, 0) + 1
    if ofproto.rounds.new_megaflows is not None:
        ofproto.rounds.new_megaflows.append(megaflow)


def _forget(ofproto: Ofproto, megaflow: Megaflow) -> None:
    point, by_port = megaflow.point, ofproto.rounds.by_port
    megaflow_cache.drop(point.cache, megaflow.key, megaflow.mask)
    unfollow(ofproto.changes, megaflow, megaflow.dependencies, megaflow.partitions)
    by_port[megaflow.origin] -= 1
    if not by_port[megaflow.origin]:
        del by_port[megaflow.origin]
    if point.is_packet_out and not point.cache.count:
        ofproto.packet_out_points.pop(point.state, None)


def remove(ofproto: Ofproto, megaflows: Sequence[Megaflow]) -> None:
    """Delete megaflows from the cache and from the datapath."""
    for megaflow in megaflows:
        _forget(ofproto, megaflow)
    _delete(ofproto, megaflows)
    _credit_last_packets(ofproto, megaflows)


def _delete(ofproto: Ofproto, megaflows: Sequence[Megaflow]) -> None:
    DELETED.count += sum(not megaflow.point.is_packet_out for megaflow in megaflows)
    credit(ofproto, ofproto.datapath.delete(megaflows))


def _credit_last_packets(ofproto: Ofproto, gone: Iterable[Megaflow]) -> None:
    settle(ofproto)
    credit_flows(ofproto, gone)


def remove_obsolete(ofproto: Ofproto) -> bool:
    """Delete one batch of the obsolete megaflows, such as those of a deleted port. Returns whether any are left."""
    if some := list(islice(ofproto.changes.obsolete, SLICE // DELETE_COST)):
        REMOVED.count += len(some)
        remove(ofproto, some)
    return bool(ofproto.changes.obsolete)


def purge(ofproto: Ofproto) -> None:
    """Delete all megaflows without a pause."""
    invalidate_all(ofproto.changes, removes=True)
    revalidate(ofproto)


def forget_points(ofproto: Ofproto, bridge: str | None = None) -> None:
    """Remove all megaflows at the next revalidation, and drop the recirculation and userdata ids of one bridge, or of all bridges."""
    invalidate_all(ofproto.changes, removes=True)
    for number, target in list(ofproto.by_id.items()):
        if bridge is None or (isinstance(target, RecircPoint | Controller) and target.state.bridge == bridge):
            forget_id(ofproto, number)


def find(ofproto: Ofproto, point: RecircPoint, flow: PacketFields) -> Megaflow | None:
    """The megaflow for a packet, if there is one that agrees with the tables."""
    changes = ofproto.changes
    if changes.revalidated == changes.version:
        return megaflow_cache.find(point.cache, flow)
    while (megaflow := megaflow_cache.find(point.cache, flow)) is not None and _is_affected(changes, megaflow):
        _update(ofproto, iter((megaflow,)), translates=True)
    return megaflow


def revalidate(ofproto: Ofproto) -> None:
    """Apply all pending changes to the megaflows, without pausing."""
    while ofproto.changes.revalidated != ofproto.changes.version:
        advance(ofproto, ofproto.rounds.sweep_began)


def advance(ofproto: Ofproto, now: float) -> None:
    """Revalidate one batch of megaflows, if there are pending changes."""
    changes, rounds = ofproto.changes, ofproto.rounds
    if changes.revalidated == changes.version or remove_obsolete(ofproto):
        return
    if rounds.sweep is None:
        while changes.causes:
            changes.causes.pop().count += 1
        flows = changes.flows[0]
        changes.flows.append(FlowChanges())
        followers = (taken(list(route.followers)) for route in routes_through(changes, flows))
        rounds.sweep = chain(taken(list(changes.invalidated)), chain.from_iterable(followers))
        rounds.sweep_version, rounds.sweep_began = changes.version, now
    if _update(ofproto, rounds.sweep, translates=now - rounds.sweep_began < MAX_SWEEP_S):
        del changes.flows[0]
        rounds.sweep, changes.revalidated = None, rounds.sweep_version


def _is_affected(changes: Changes[Megaflow], megaflow: Megaflow) -> bool:
    if megaflow in changes.invalidated or megaflow in changes.obsolete:
        return True
    for flows in changes.flows:
        if megaflow.version < flows.version and may_affect(flows, megaflow):
            return True
    megaflow.version = changes.version
    return False


def _update(ofproto: Ofproto, suspects: Iterator[Megaflow], *, translates: bool) -> bool:
    """Revalidate one slice of `suspects`, keeping, modifying or deleting each. Returns whether the iterator is exhausted."""
    changes, work = ofproto.changes, 0
    modified: list[tuple[Megaflow, Megaflow]] = []
    deleted: list[Megaflow] = []
    while work < SLICE and (old := next(suspects, None)) is not None:
        work += CHECK_COST
        if old not in changes.every or not _is_affected(changes, old):
            continue
        may_stay = translates and old not in changes.obsolete and _is_worth_keeping(old)
        new = translate(ofproto, old.point, old.key)[0] if may_stay else None
        work += DELETE_COST if new is None else TRANSLATION_COST + len(new.partitions)
        is_unchanged = new is not None and old not in changes.invalidated and _has_same_effect(old, new)
        _forget(ofproto, old)
        # Delete a megaflow whose `learn` action would add a flow under a limit, so that its next miss decides. Otherwise several
        # megaflows would count on the same free entry.
        if new is None or not _reads_no_more(new, old) or needs_room(new):
            deleted.append(old)
        elif is_unchanged:
            CHECKED.count += 1
            old.dependencies, old.partitions, old.writes, old.version = new.dependencies, new.partitions, new.writes, new.version
            _keep(ofproto, old)
        else:
            new.mask = old.mask
            _keep(ofproto, new)
            modified.append((old, new))
    _update_datapath(ofproto, modified, deleted)
    return work < SLICE


def _update_datapath(ofproto: Ofproto, modified: list[tuple[Megaflow, Megaflow]], deleted: list[Megaflow]) -> None:
    MODIFIED.count += len(modified)
    REMOVED.count += len(deleted)
    if deleted:
        _delete(ofproto, deleted)
    if modified:
        credit(ofproto, ofproto.datapath.modify(modified))
    if deleted or modified:
        _credit_last_packets(ofproto, (*deleted, *(old for old, _ in modified)))
    for old, new in modified:
        new.settled_packets, new.settled_bytes = old.settled_packets, old.settled_bytes
        new.used, new.first_bytes = old.used, old.first_bytes


def _is_worth_keeping(megaflow: Megaflow) -> bool:
    """Whether to translate an affected megaflow again instead of deleting it.

    Packet-out megaflows and large floods are deleted. So is a megaflow that has only dropped its first packet, because translating it
    again could turn a new port's first multicast into a needless flood.
    """
    is_stray = not megaflow.actions and megaflow.settled_packets + megaflow.packets <= 1
    return not (is_stray or megaflow.point.is_packet_out or len(megaflow.rules) > MAX_RULES)


def _reads_no_more(new: Megaflow, old: Megaflow) -> bool:
    """Whether the new translation reads only bits that the old mask matches, and so is valid for all packets of the old megaflow."""
    matched = dict(old.mask)
    return all(not bits & ~matched.get(at, 0) for at, bits in new.mask)


def _has_same_effect(old: Megaflow, new: Megaflow) -> bool:
    counted = (old.rules, old.missed, old.tallies, old.patches, old.drops) == (new.rules, new.missed, new.tallies, new.patches, new.drops)
    return counted and (old.actions, old.policers, old.is_slow, old.learning) == (new.actions, new.policers, new.is_slow, new.learning)


def credit(ofproto: Ofproto, usages: Iterable[Usage]) -> None:
    """Count packets that the datapath has forwarded."""
    for megaflow, packets, length, used in usages:
        ofproto.hits += packets
        hit(ofproto.unsettled, megaflow, packets, length, used)
        if megaflow.learning and is_current(ofproto, megaflow):
            learn(ofproto, megaflow, used)


def is_current(ofproto: Ofproto, megaflow: Megaflow) -> bool:
    """Whether a megaflow is installed and agrees with the tables. Outdated megaflows must not cause learning."""
    changes = ofproto.changes
    return megaflow in changes.every and not _is_affected(changes, megaflow)
