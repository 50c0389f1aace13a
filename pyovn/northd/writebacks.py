"""The columns that `ovn-northd` writes back into the northbound database.

Each query compares a row's value with the wanted one, and yields an update if they differ.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from pyovn.core.number import whole_number
from pyovn.northd import bfd, topology
from pyovn.northd.allotted import DynamicAddresses, Report
from pyovn.northd.backend_health import Probed, status
from pyovn.northd.corrections import STATUS_COLUMNS, corrections
from pyovn.northd.faults import Write, by_subject
from pyovn.northd.function_health import active
from pyovn.northd.ipam import is_dynamic
from pyovn.northd.key_positions import DATAPATHS, datapath_ids, holder_of, position_ids
from pyovn.northd.problems.hosts import REPORTED
from pyovn.northd.router.advertisements import leased_prefixes
from pyovn.northd.southbound.bfd import northbound_state
from pyovn.northd.southbound.global_rows import completed_options, southbound_cfg
from pyovn.northd.southbound.port_options import binding_state, chassis_of, is_remote
from pyovn.northd.tags import tag_of
from pyovn.ovsdb.operation import EVERY, Condition, Insert, Operation, Update, by_uuid
from pyovn.ovsdb.row import Table
from pyovn.query import Engine, each, index, query
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import GlobalIds

MAX_REPORTED = 100
"""The maximum number of refused rows that are listed in NB_Global."""


class WriteBack(NamedTuple):
    """A pending update of one column of a northbound row. A map value is stored as sorted pairs."""

    table: type[Table]
    row: str
    column: str
    value: Hashable


def _differing(row: Any, **columns: Any) -> Iterator[WriteBack]:
    for column, value in columns.items():
        if getattr(row, column) != value:
            assert column in STATUS_COLUMNS[row.__table__]
            yield WriteBack(
                type(row), row.uuid, column, tuple(sorted(value.items())) if isinstance(value, dict) else value
            )


def is_up(db: Engine, name: str) -> bool:
    """Whether a port is bound and up; a port on a remote chassis counts as up."""
    chassis, up = binding_state(db, name)
    return chassis is not None and (up or is_remote(db, chassis))


def switch_port(db: Engine, ref: str) -> Iterator[WriteBack]:
    """Updates a switch port's `up`, `dynamic_addresses` and `tag`."""
    row = db.get(nb.LogicalSwitchPort, ref)
    port = topology.switch_port(db, ref)
    if row is None or port is None:
        return
    allotted = db.get(DynamicAddresses, ref) if is_dynamic(row) else None
    up = port.type in ("router", "switch") or is_up(db, port.name)
    yield from _differing(row, up=up, dynamic_addresses=allotted.text if allotted else None, tag=tag_of(db, row))


def router_port(db: Engine, ref: str) -> Iterator[WriteBack]:
    """Updates a router port's `status:hosting-chassis` and `ipv6_prefix`."""
    row = db.get(nb.LogicalRouterPort, ref)
    port = topology.router_port(db, ref)
    if row is not None and port is not None:
        number, colon, prefix = leased_prefixes(db, port).partition(":")
        if whole_number(number, -1) >= 0 and colon:
            yield from _differing(row, ipv6_prefix=tuple(prefix.split()[:1]))
    if row is not None and port is not None and port.redirect:
        chassis = chassis_of(db, port.redirect)
        status = {name: value for name, value in row.status.items() if name != "hosting-chassis"}
        yield from _differing(row, status=status | ({"hosting-chassis": chassis} if chassis else {}))


def port_health(db: Engine, ref: str) -> Iterator[WriteBack]:
    """Copies the status of a port's health check from its Service_Monitor row."""
    row = db.get(nb.LogicalSwitchPortHealthCheck, ref)
    if row is None:
        return
    for holder in db.referrers(nb.LogicalSwitchPort, "health_checks", ref):
        port = topology.switch_port(db, holder)
        found = status(db, Probed(port.name, row.address, row.port, row.protocol)) if port else None
        if found is not None:
            yield from _differing(row, status=found)


def function_group(db: Engine, ref: str) -> Iterator[WriteBack]:
    """Updates a network function group's `network_function_active`."""
    row = db.get(nb.NetworkFunctionGroup, ref)
    if row is not None:
        yield from _differing(row, network_function_active=active(db, ref))


def global_options(db: Engine, ref: str) -> Iterator[WriteBack]:
    """Adds the generated options, such as `mac_prefix` and `max_tunid`, to NB_Global."""
    row = db.get(nb.NBGlobal, ref)
    if row is not None:
        yield from _differing(row, options=completed_options(db, ref))


def _local_chassis(db: Engine, ref: str) -> sb.ChassisPrivate | None:
    """A Chassis_Private row, unless its chassis belongs to another availability zone and so reports nothing."""
    row = db.get(sb.ChassisPrivate, ref)
    if row is None or any(is_remote(db, chassis) for chassis in db.find(sb.Chassis, "name", row.name)):
        return None
    return row


def _by_progress(db: Engine, ref: str) -> Iterator[tuple[str, int]]:
    row = _local_chassis(db, ref)
    if row is not None:
        yield ALL, row.nb_cfg


ALL = ""
"""The key of an index that is always read as a whole."""

_PROGRESS = index((sb.ChassisPrivate, _by_progress))
"""The distinct `nb_cfg` values that chassis report."""


@query
def chassis_cfg(db: Engine) -> int:
    """`hv_cfg`: the lowest `nb_cfg` that a chassis reports."""
    return min((*_PROGRESS(db, ALL), southbound_cfg(db)))


def reached_ms(db: Engine) -> int:
    """`hv_cfg_timestamp`: when the last chassis reached `hv_cfg`; 0 without chassis.

    Not for queries, as it reads all chassis.
    """
    rows = [row for ref in db.every(sb.ChassisPrivate) if (row := _local_chassis(db, ref)) is not None]
    lowest = min((row.nb_cfg for row in rows), default=0)
    return max((row.nb_cfg_timestamp for row in rows if row.nb_cfg == lowest), default=0)


def progress(db: Engine, ref: str) -> Iterator[WriteBack]:
    """Updates NB_Global's `sb_cfg` and `hv_cfg`."""
    row = db.get(nb.NBGlobal, ref)
    if row is not None:
        yield from _differing(row, sb_cfg=southbound_cfg(db), hv_cfg=chassis_cfg(db))


def _by_problem(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    row = db.get(sb.ChassisPrivate, ref)
    if row is not None:
        yield from ((ALL, f"{row.name}: {fact}") for fact in row.external_ids.get(REPORTED, "").splitlines())


COUNT = GlobalIds.ovn_problem_count
"""The key in `NB_Global.external_ids` for the number of northbound mistakes and refused rows. `ovn-nbctl show` reads it
to print a notice.
"""

LEFT_OUT = GlobalIds.ovn_left_out
"""The key in `NB_Global.external_ids` that lists the rows which a database has refused."""

_TROUBLES = index((sb.ChassisPrivate, _by_problem))
"""The problems that chassis report, each as "CHASSIS: PROBLEM", under the key `ALL`."""


def troubles(db: Engine, ref: str) -> Iterator[WriteBack]:
    """The write-back to `NB_Global.external_ids`: the problems, the refused rows, and the last tunnel key of a
    datapath.
    """
    row = db.get(nb.NBGlobal, ref)
    report = db.get(Report, ALL) or Report()
    if row is not None:
        count = report.mistakes + len(report.left_out)
        reported: dict[str, str] = {
            REPORTED: "\n".join(_TROUBLES(db, ALL)),
            COUNT: str(count or ""),
            LEFT_OUT: "\n".join(report.left_out[:MAX_REPORTED]),
            **position_ids(db, DATAPATHS),
        }
        yield from _differing(row, external_ids=_with_own_ids(row.external_ids, reported))


def tunnel_keys(db: Engine, ref: str) -> Iterator[WriteBack]:
    """Stores the tunnel key of a switch or router, and the last key of its ports, in its `external_ids`."""
    row = holder_of(db, ref)
    if row is not None and (ids := _with_own_ids(row.external_ids, datapath_ids(db, ref))) != row.external_ids:
        yield WriteBack(type(row), row.uuid, "external_ids", tuple(sorted(ids.items())))


def _with_own_ids(ids: dict[str, str], own: dict[str, str]) -> dict[str, str]:
    """Add the keys that ovn-northd writes to some `external_ids`. An empty value removes its key."""
    return {key: value for key, value in (ids | own).items() if value or key not in own}


def reported_mistakes(rows: Iterable[nb.NBGlobal]) -> int:
    """The number of northbound mistakes that NB_Global reports: its problem count minus the refused rows."""
    return sum(
        max(0, whole_number(row.external_ids.get(COUNT, "")) - len(row.external_ids.get(LEFT_OUT, "").splitlines()))
        for row in rows
    )


def session(db: Engine, ref: str) -> Iterator[WriteBack]:
    """Updates the `status` of a northbound BFD row."""
    row = db.get(nb.BFD, ref)
    found = bfd.session(db, ref)
    status = northbound_state(db, found) if found else None
    if row is not None and status is not None:
        yield from _differing(row, status=status)


WRITE_BACKS = each(
    (nb.LogicalSwitchPort, switch_port),
    (nb.LogicalRouterPort, router_port),
    (nb.BFD, session),
    (nb.LogicalSwitchPortHealthCheck, port_health),
    (nb.NetworkFunctionGroup, function_group),
    (nb.NBGlobal, global_options),
    (nb.NBGlobal, progress),
    (nb.NBGlobal, troubles),
    (nb.LogicalSwitch, tunnel_keys),
    (nb.LogicalRouter, tunnel_keys),
)
"""Every update that the northbound database is missing."""


def write_backs(db: Engine) -> list[Operation]:
    """The updates that the northbound database still needs."""
    if not db.every(nb.NBGlobal):
        return [Insert(nb.NBGlobal, {})]
    operations: list[Operation] = []
    for table, uuid, column, value in db.items(WRITE_BACKS):
        row = db.get(table, uuid)
        before = getattr(row, column)
        if isinstance(row, nb.LogicalSwitchPort) and column == "tag":
            # A tag that arrived after its request was cleared would look like a client's, and stay.
            unchanged = (Condition("tag", "==", before), Condition("tag_request", "==", row.tag_request))
            operations.append(Update(table, [*by_uuid(uuid), *unchanged], {"tag": value}))
            continue
        wanted = dict(value) if isinstance(before, dict) else value  # type: ignore[call-overload]
        operations += corrections(table, uuid, {column: before}, {column: wanted})
    return operations


def stamped(db: Engine, wall_ms: int, kept: list[Operation], left_out: Sequence[Write]) -> list[Operation]:
    """The final northbound transaction: `kept` plus the timestamps for `sb_cfg` and `hv_cfg`.

    If any operation is `left_out`, these two columns are not updated.
    """
    if left_out:
        return [
            operation
            for subject, operation in by_subject(kept).items()
            if subject.columns not in (("sb_cfg",), ("hv_cfg",))
        ]
    columns = {name for each in kept if isinstance(each, Update) and each.table is nb.NBGlobal for name in each.row}
    stamps = dict.fromkeys(("nb_cfg_timestamp", "sb_cfg_timestamp"), wall_ms) if "sb_cfg" in columns else {}
    if "hv_cfg" in columns:
        stamps["hv_cfg_timestamp"] = reached_ms(db) or wall_ms
    return [*kept, Update(nb.NBGlobal, EVERY, stamps)] if stamps else kept
