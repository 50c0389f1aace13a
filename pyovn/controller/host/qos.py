"""Implements the QoS options of logical ports (`qos_min_rate`, `qos_max_rate`, `qos_burst`) as queues on the interface
that connects their physical network. ovn-northd assigns the queue numbers, and its logical flows select the queue.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.binding.local_datapaths import is_local
from pyovn.controller.binding.ports import is_here
from pyovn.controller.host.patch import bridge_of
from pyovn.core.number import whole_number
from pyovn.ovsdb.operation import Delete, Insert, Mutate, Mutation, Named, Operation, Update, by_uuid
from pyovn.query import Engine, each, index, query, some
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import PortOptions
from pyovn.schemas.vswitch_settings import InterfaceIds, QoSConfig, QoSIds, QueueConfig, QueueIds

TYPE = "linux-htb"
OWNED = {QoSIds.ovn_qos: "true"}
NUMBER = PortOptions.qdisc_queue_id
LIMITS = {
    QueueConfig.burst: PortOptions.qos_burst,
    QueueConfig.max_rate: PortOptions.qos_max_rate,
    QueueConfig.min_rate: PortOptions.qos_min_rate,
}
"""Maps each key of `Queue.other_config` to the Port_Binding option that sets it."""
MAX_RATE = 34_359_738_360
"""The rate, in bit/s, that is assumed for a device of unknown speed: 2^32 - 1 bytes per second."""


class Wanted(NamedTuple):
    """The queue of a logical port."""

    number: int
    logical_port: str
    limits: tuple[tuple[str, str], ...]

    @property
    def columns(self) -> dict[str, dict[str, str]]:
        return {"other_config": dict(self.limits), "external_ids": {QueueIds.ovn_port: self.logical_port}}


@query
def egress_port(db: Engine, network: str) -> str | None:
    """The port through which a physical network leaves the host: the first port of its bridge that has a NIC or
    `ovn-egress-iface`.
    """
    bridge_ref = bridge_of(db, network)
    bridge = db.get(vswitch.Bridge, bridge_ref) if bridge_ref else None
    return next((ref for ref in bridge.ports if any(map(_leaves, _interfaces(db, ref)))), None) if bridge else None


def _interfaces(db: Engine, port: str) -> list[vswitch.Interface]:
    row = db.get(vswitch.Port, port)
    return [found for found in (db.get(vswitch.Interface, ref) for ref in row.interfaces) if found] if row else []


def _leaves(row: vswitch.Interface) -> bool:
    """Whether the interface leads to the physical network, rather than to a VM."""
    is_card = row.type in ("", "system") or InterfaceIds.ovn_egress_iface(row.external_ids)
    return is_card and InterfaceIds.iface_id not in row.external_ids


def _has_queue(row: sb.PortBinding) -> bool:
    return whole_number(row.options.get(NUMBER, "")) > 0


def _queue(db: Engine, ref: str) -> Iterator[tuple[str, Wanted]]:
    row = db.get(sb.PortBinding, ref)
    if row is None or not (is_local(db, row.datapath) if row.type == "localnet" else is_here(db, ref)):
        return
    limits = {name: whole_number(row.options.get(option, "")) for name, option in LIMITS.items()}
    network = row.options.get(PortOptions.qos_physical_network)
    port = egress_port(db, network) if network and any(limits.values()) else None
    if port is not None:
        settings = tuple((name, str(limit)) for name, limit in limits.items())
        yield port, Wanted(whole_number(row.options[NUMBER]), row.logical_port, settings)


QUEUES = index((some(sb.PortBinding, _has_queue), _queue))
"""The desired queues of each egress port, keyed by the Port row's UUID."""


class Edit(NamedTuple):
    """A queue to add, change or remove, possibly with a new QoS row."""

    port: str
    qos: str | None
    """The port's QoS row; None if it has none yet."""
    queue: str | None = None
    wanted: Wanted | None = None
    number: int = 0


def _unshaped(db: Engine, ref: str) -> Iterator[Edit]:
    """The edit for a port that has no QoS row. QoS that an administrator has configured is not changed."""
    port = db.get(vswitch.Port, ref)
    if port and port.qos is None:
        for wanted in QUEUES(db, ref):
            yield Edit(ref, None, None, wanted)


UNSHAPED = each((QUEUES, _unshaped))


def _is_ours(row: vswitch.QoS) -> bool:
    return QoSIds.ovn_qos(row.external_ids)


def _outdated(db: Engine, ref: str) -> Iterator[Edit]:
    """The queues of ovn-controller's QoS rows that are missing, changed or not needed."""
    row = db.get(vswitch.QoS, ref)
    port = next(iter(db.find(vswitch.Port, "qos", ref)), "")
    if row is None:
        return
    missing = {wanted.number: wanted for wanted in QUEUES(db, port)}
    for number, held in row.queues.items():
        queue = db.get(vswitch.Queue, held)
        wanted = missing.pop(number, None)
        if queue and wanted is None and QueueIds.ovn_port in queue.external_ids:
            yield Edit(port, ref, held, None, number)
        elif (
            queue
            and wanted
            and {"other_config": queue.other_config, "external_ids": queue.external_ids} != wanted.columns
        ):
            yield Edit(port, ref, held, wanted, number)
    for wanted in missing.values():
        yield Edit(port, ref, None, wanted, wanted.number)


OUTDATED = each((some(vswitch.QoS, _is_ours), _outdated))


def qos_operations(db: Engine) -> Iterator[Operation]:
    """The operations that create, change and delete queues."""
    yield from _new(db)
    queue_counts: dict[tuple[str, str], int] = {}
    for position, (port, qos, queue, wanted, number) in enumerate(sorted(db.items(OUTDATED), key=repr)):
        row = db.get(vswitch.QoS, qos) if qos else None
        assert row is not None
        queue_counts.setdefault((port, row.uuid), len(row.queues))
        if queue is not None and wanted is not None:
            yield Update(vswitch.Queue, by_uuid(queue), wanted.columns)
        elif wanted is not None:
            queue_counts[port, row.uuid] += 1
            yield Insert(vswitch.Queue, wanted.columns, uuid_name=f"queue{position}")
            yield Mutate(
                vswitch.QoS, by_uuid(row.uuid), [Mutation("queues", "insert", {number: Named(f"queue{position}")})]
            )
        elif queue is not None:
            queue_counts[port, row.uuid] -= 1
            yield Mutate(vswitch.QoS, by_uuid(row.uuid), [Mutation("queues", "delete", (number,))])
            yield Delete(vswitch.Queue, by_uuid(queue))
    for port, empty in [key for key, count in queue_counts.items() if not count]:
        if port:
            yield Update(vswitch.Port, by_uuid(port), {"qos": None})
        yield Delete(vswitch.QoS, by_uuid(empty))


def _new(db: Engine) -> Iterator[Operation]:
    """The operations that create a QoS row, with its queues, for each egress port that has none."""
    queues: dict[str, list[Wanted]] = {}
    for edit in sorted(db.items(UNSHAPED), key=repr):
        if edit.wanted is not None:
            queues.setdefault(edit.port, []).append(edit.wanted)
    for position, (port, port_queues) in enumerate(queues.items()):
        queue_refs = {}
        for wanted in port_queues:
            queue_refs[wanted.number] = Named(f"newqueue{position}n{wanted.number}")
            yield Insert(vswitch.Queue, wanted.columns, uuid_name=queue_refs[wanted.number])
        columns = {
            "type": TYPE,
            "queues": queue_refs,
            "other_config": {QoSConfig.max_rate: str(_rate(db, port))},
            "external_ids": OWNED,
        }
        yield Insert(vswitch.QoS, columns, uuid_name=f"qos{position}")
        yield Update(vswitch.Port, by_uuid(port), {"qos": Named(f"qos{position}")})


def _rate(db: Engine, ref: str) -> int:
    """The speed of a port's device, in bit/s."""
    cards = [row for row in _interfaces(db, ref) if row.status.get("driver_name") not in ("veth", "tap", "tun")]
    speeds = [row.link_speed for row in cards if row.link_speed]
    return speeds[0] if speeds else MAX_RATE
