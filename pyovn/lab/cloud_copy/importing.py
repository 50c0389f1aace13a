"""Turns a cloud's databases into a copy that runs."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from types import ModuleType
from zlib import crc32

from pyovn.catalogue.releases import upgrade_in_copy
from pyovn.core.mistake import Mistake
from pyovn.diagnostics.model.database.scratch import scratch
from pyovn.diagnostics.model.network.outside_model import Outside
from pyovn.diagnostics.model.outside.defaults import whole_outside
from pyovn.lab.cloud_copy.network import CENTRAL_ADDRESS, CloudCopy
from pyovn.lab.saved.file import FORMAT, VERSION, SavedCopy, SavedLab, SavedMachine
from pyovn.lab.saved.loading import seed_for, start_saved
from pyovn.lab.switches import rows_of
from pyovn.lab.world import LATEST_S
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.foreign import RECORD
from pyovn.ovsdb.operation import Insert, Named, Operation, Update, by_uuid
from pyovn.ovsdb.storage.record import snapshot
from pyovn.schemas import nb, sb

Progress = Callable[[str], None]

CENTRAL = "central"
TIME_COLUMNS = ("timestamp", "nb_cfg_timestamp", "sb_cfg_timestamp", "hv_cfg_timestamp")
INVENTED_HOSTS = ("node1", "node2")
"""The hosts for the ports whose host no row names, if there is no southbound database."""


def copy_cloud(
    northbound: Iterable[Change], southbound: Sequence[Change] | None, stated: Outside, progress: Progress
) -> CloudCopy:
    """Start the central node of a copy. The rows are insertions; without southbound rows, the hosts are derived from
    the northbound ones.

    The copy's ovn-northd compiles the logical flows again. Raises `Mistake`.
    """
    northbound = list(northbound)
    databases = {nb.SCHEMA: _file_of(nb, northbound)}
    if southbound is not None:
        databases[sb.SCHEMA] = _file_of(sb, (row for row in southbound if row.table is not sb.LogicalFlow))
    rows = [change.new for change in (*northbound, *(southbound or ()))]
    newest_s = max(_times_in(rows), default=0.0)
    name = _central_name(set(_host_names_in(rows)))
    central = SavedMachine(name, str(CENTRAL_ADDRESS), is_central=True, databases=databases, clock_offset_s=newest_s)
    lab = SavedLab(FORMAT, VERSION, [central], clock_offset_s=newest_s)

    progress("logical flows")
    try:
        copy = start_saved(lab, CloudCopy(stated, seed=seed_for(lab)))
    except Mistake as error:
        raise Mistake(f"the databases do not fit this release: {str(error).partition(': ')[2]}") from None
    if southbound is None:
        _invent_hosts(copy)
    copy.adopt(whole_outside(copy.read_databases()))
    copy.dormant_datapaths.update(rows_of(copy.southbound(), sb.DatapathBinding))
    copy.progress = progress
    copy.read_placement()
    copy.begin()
    return copy


def _times_in(rows: Iterable[object]) -> Iterator[float]:
    """The plausible Unix times in some rows."""
    for row in rows:
        if isinstance(row, nb.NBGlobal | sb.ChassisPrivate | sb.MACBinding | sb.FDB):
            times = (getattr(row, column, 0) / 1000 for column in TIME_COLUMNS)
            yield from (seconds for seconds in times if 0 < seconds < LATEST_S / 2)


def _host_names_in(rows: Iterable[object]) -> Iterator[str]:
    for row in rows:
        if isinstance(row, sb.Chassis):
            yield from (row.name, row.hostname)
        elif isinstance(row, nb.GatewayChassis | nb.HAChassis):
            yield row.chassis_name
        elif isinstance(row, nb.LogicalSwitchPort):
            yield from row.options.get("requested-chassis", "").split(",")
        elif isinstance(row, nb.LogicalRouter):
            yield row.options.get("chassis", "")


def _central_name(taken: set[str]) -> str:
    name = CENTRAL
    while name in taken:
        name += "-node"
    return name


def resume_copy(lab: SavedLab, progress: Progress) -> CloudCopy:
    """Start a copy that was saved."""
    assert lab.copy is not None
    copy = CloudCopy(lab.copy.outside, seed=seed_for(lab))
    copy.dormant_datapaths.update(lab.copy.dormant_datapaths)
    start_saved(lab, copy, progress)
    copy.progress = progress
    if lab.copy.homes is None:
        copy.read_placement()
    else:
        copy.homes = dict(lab.copy.homes)
        copy.dead_backends = set(lab.copy.dead_backends)
    copy.first_settings = dict(lab.copy.first_settings)
    copy.begin()
    return copy


def describe_copy(copy: CloudCopy) -> SavedCopy:
    saved = SavedCopy(copy.outside, sorted(copy.dormant_datapaths), dict(copy.homes), sorted(copy.dead_backends))
    saved.first_settings = dict(copy.first_settings)
    return saved


def _file_of(module: ModuleType, rows: Iterable[Change]) -> str:
    own_rows = (row for row in rows if row.table not in RECORD.values())
    store = scratch(module, own_rows)
    if module is sb:
        store.transact(upgrade_in_copy(store))
    return snapshot(store.database, 0, "copy of a cloud").decode()


def _invent_hosts(copy: CloudCopy) -> None:
    """Register the chassis that the northbound rows name, and bind every port.

    Each host reaches all physical networks.
    """
    northbound = copy.northbound()
    southbound = copy.southbound()
    ports = list(rows_of(southbound, sb.PortBinding).values())
    placement = {}
    for port in ports:
        requested = port.options.get("requested-chassis", "").partition(",")[0]
        if port.type == "l3gateway":
            placement[port.uuid] = port.options.get("l3gateway-chassis", "")
        elif port.type == "" and not port.parent_port:
            placement[port.uuid] = requested or INVENTED_HOSTS[crc32(port.logical_port.encode()) % len(INVENTED_HOSTS)]
    by_name = {port.logical_port: port for port in ports}
    for port in ports:
        if port.type == "" and port.parent_port in by_name:
            placement[port.uuid] = placement.get(by_name[port.parent_port].uuid, "")

    names = set(placement.values())
    names |= {row.chassis_name for row in rows_of(northbound, nb.GatewayChassis).values()}
    names |= {row.chassis_name for row in rows_of(northbound, nb.HAChassis).values()}
    networks = sorted({port.options.get("network_name", "") for port in ports if port.type == "localnet"} - {""})
    mappings = ",".join(f"{network}:br-ex{number or ''}" for number, network in enumerate(networks))

    operations: list[Operation] = []
    references = {}
    for number, name in enumerate(sorted(names - {""}), 1):
        references[name] = Named(f"chassis{number}")
        encap = Named(f"encap{number}")
        columns = {
            "name": name,
            "hostname": name,
            "encaps": (encap,),
            "other_config": {"ovn-bridge-mappings": mappings},
        }
        operations += [
            Insert(
                sb.Encap,
                {"type": "geneve", "ip": str(CENTRAL_ADDRESS + 256 + number), "chassis_name": name},
                uuid_name=encap,
            ),
            Insert(sb.Chassis, columns, uuid_name=references[name]),
            Insert(sb.ChassisPrivate, {"name": name, "chassis": references[name]}),
        ]
    for uuid, name in placement.items():
        if name:
            operations.append(Update(sb.PortBinding, by_uuid(uuid), {"chassis": references[name], "up": True}))
    southbound.transact(operations)
    copy.nodes[copy.hosts()[0]].servers[0].ring()
    copy.settle()
