"""`pyovn restore --keep-changes`: converts the databases to upstream's older schemas, instead of using the backups.

The southbound database keeps its listeners, chassis, bindings and tunnel keys, but not the rows that are compiled
from the northbound ones. Upstream's `ovn-northd` writes those anew on a private server, before the files change. So no
host ever sees a database without logical flows, and a failure changes nothing.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from pyovn.core.listing import counted, some_of
from pyovn.diagnostics.tools.doctor.node import NORTHBOUND, SOUTHBOUND
from pyovn.diagnostics.tools.doctor.replaced import SCHEMAS
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.engine.tabledata import TableData
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Mutate, Mutation
from pyovn.ovsdb.storage.database_file import converted, lock_file
from pyovn.replacement import ReplacementError
from pyovn.replacement.databases import WORLD, StoredDatabase, end_override, file_of, is_older, schema_in
from pyovn.replacement.installation import Installation
from pyovn.replacement.older_release import OlderRelease, private_folder
from pyovn.replacement.results import Concern, Obstacle
from pyovn.replacement.room import shortages
from pyovn.replacement.writing import copy_file, set_aside, write_file
from pyovn.schemas import nb, sb

_KEPT = {
    table.__table__
    for table in (
        sb.SBGlobal, sb.Connection, sb.SSL, sb.RBACRole, sb.RBACPermission,
        sb.Chassis, sb.ChassisPrivate, sb.Encap, sb.HAChassis, sb.HAChassisGroup, sb.GatewayChassis,
        sb.DatapathBinding, sb.PortBinding, sb.MulticastGroup, sb.ACLID,
        sb.MACBinding, sb.FDB, sb.IGMPGroup, sb.BFD,
    )
}  # fmt: skip
"""The southbound tables with settings, hosts, assigned numbers and learned state. The daemons write the others anew."""
_OF_NORTHD = {(nb.LogicalRouterPort.__table__, "status")}
"""The newer northbound columns that hold no configuration."""


class Downgrade:
    """The conversion of this machine's two databases."""

    def __init__(self, installation: Installation) -> None:
        self._installation = installation
        originals = [schema_in(file.original) for file in installation.files(SCHEMAS)]
        self._schemas = {schema.name: schema for schema in originals}
        self._databases = _one_of_each(installation.databases, self._schemas)
        self._release = OlderRelease(installation)

    @property
    def is_needed(self) -> bool:
        return bool(self._newer)

    @property
    def _newer(self) -> list[StoredDatabase]:
        return [each for name, each in self._databases.items() if is_older(self._schemas[name], each.schema)]

    def concerns(self) -> Iterator[Concern]:
        if not self.is_needed:
            return
        schema = self._schemas[NORTHBOUND]
        northbound = self._databases[NORTHBOUND].load()
        older = Database(schema, WORLD.classes(schema), WORLD.new_uuid)
        for loss in _losses(northbound, older):
            yield Obstacle(f"the schema {schema.version} lacks {loss}", "to lose that, use --force")
        misfits = list(_misfits(northbound, older))
        for misfit in misfits:
            yield Obstacle(f"the schema {schema.version} refuses {misfit}", "change or remove those rows")
        if not misfits:
            yield from self._trial()
        # Each file needs its copy from before, and its new contents beside it.
        for shortage in shortages(self._installation, dict.fromkeys(self._databases.values(), 2)):
            yield Obstacle(f"the conversion needs {shortage}", "free some space on that file system")
        for database in self._databases.values():
            if database.is_clustered:
                problem = f"{database.path} is of a cluster member, and would become a standalone file"
                yield Obstacle(problem, "follow the steps for a cluster in `pyovn help restore`")
        yield Concern("newer keys of `options` stay in the rows, but the older release ignores them")
        yield Concern("clients may still use the newer columns", "restart the cloud's software afterwards")

    def _trial(self) -> Iterator[Concern]:
        try:
            with private_folder() as folder:
                warnings = self._write_older_files(folder)
        except ReplacementError as error:
            yield Obstacle(str(error), "correct that, or return to the backups")
            return
        for warning in warnings:
            yield Obstacle(f"the older release warns: {warning}", "change that row, or use --force to accept it")
        if not self._release.can_read_flows:
            problem = "the matches of ACLs and policies were not tried, because upstream's ovn-trace is missing"
            yield Concern(problem, "make sure that they use no newer field, or the older hosts ignore them")

    def run(self) -> list[str]:
        """Convert both files; returns the paths of their copies from before."""
        if not self.is_needed:
            return []
        with ExitStack() as stack:
            for database in self._databases.values():
                stack.enter_context(_locked(database))
            folder = stack.enter_context(private_folder())
            self._write_older_files(folder)

            # After an interrupted run, one file may be converted already. Its copy from before must stay.
            copies = [_keep_copy(database.path) for database in self._newer]
            for name, database in self._databases.items():
                write_file(database.path, (folder / name).read_bytes(), like=database.path)
        return copies

    def _write_older_files(self, folder: Path) -> list[str]:
        """Put both databases into the folder, converted and compiled; returns the older release's warnings."""
        northbound = self._converted(NORTHBOUND)
        end_override(northbound)
        awaited = _raise_sequence_number(northbound)
        (folder / NORTHBOUND).write_bytes(file_of(northbound))
        (folder / SOUTHBOUND).write_bytes(file_of(self._converted(SOUTHBOUND)))
        return self._release.compile(folder, awaited)

    def _converted(self, name: str) -> Database:
        # The file is read again, because its server may have run during the checks.
        stored = StoredDatabase(self._databases[name].path)
        database = stored.load()
        if name == SOUTHBOUND:
            for table in database.tables.keys() - _KEPT:
                del database.tables[table]
        schema = self._schemas[name]
        try:
            return converted(database, schema, WORLD)
        except OvsdbError as error:
            raise ReplacementError(f"{stored.path} does not fit the schema {schema.version}: {error}") from None


def _one_of_each(databases: list[StoredDatabase], names: Collection[str]) -> dict[str, StoredDatabase]:
    by_name = {each.schema.name: each for each in databases}
    if len(databases) == 2 and by_name.keys() == set(names):
        return by_name
    problem = "--keep-changes needs one northbound and one southbound database on this machine"
    if len(databases) > len(by_name):
        paths = ", ".join(str(each.path) for each in databases)
        problem += f"; move the unused ones of these away: {paths}"
    raise ReplacementError(problem)


def _losses(database: Database, older: Database) -> Iterator[str]:
    """The tables and columns that are in use, and that the older schema lacks."""
    for name, data in sorted(database.tables.items()):
        if name not in older.tables:
            if data.rows:
                yield f"the table {name}, with {_rows_text(data, list(data.rows))}"
            continue
        for column in sorted(data.readers.keys() - older.tables[name].readers.keys()):
            uuids = [uuid for uuid, row in data.rows.items() if getattr(row, column) != data.defaults[column]]
            if uuids and (name, column) not in _OF_NORTHD:
                yield f"the column {column} of {name}, which is set in {_rows_text(data, uuids)}"


def _misfits(database: Database, older: Database) -> Iterator[str]:
    """The columns that the older schema has, but with a type that cannot hold their values."""
    for name in sorted(database.tables.keys() & older.tables.keys()):
        data, target = database.tables[name], older.tables[name]
        for column in sorted(data.readers.keys() & target.readers.keys()):
            uuids = []
            for uuid, row in data.rows.items():
                try:
                    target.readers[column](data.writers[column](getattr(row, column)), None)
                except OvsdbError:
                    uuids.append(uuid)
            if uuids:
                yield f"the value of {column} of {name} in {_rows_text(data, uuids)}"


def _rows_text(data: TableData, uuids: list[str]) -> str:
    """Some rows for a message, each by its name if that is unique."""
    names = {uuid: getattr(row, "name", "") for uuid, row in data.rows.items()}
    uses = Counter(names.values())
    titles = sorted(names[uuid] if names[uuid] and uses[names[uuid]] == 1 else uuid[:8] for uuid in uuids)
    return f"{counted(len(uuids), 'row')} ({some_of(titles)})"


def _raise_sequence_number(northbound: Database) -> int:
    """Do the first half of `ovn-nbctl --wait=sb sync`; returns the new `nb_cfg`."""
    data = northbound.tables[nb.NBGlobal.__table__]
    northbound.transact([Mutate(data.table, (), [Mutation("nb_cfg", "+=", 1)])])
    return sum(getattr(row, "nb_cfg", 0) for row in data.rows.values())


@contextmanager
def _locked(database: StoredDatabase) -> Iterator[None]:
    try:
        unlock = lock_file(WORLD.storage, str(database.path))
    except OvsdbError:
        raise ReplacementError(f"{database.path} is in use; stop ovn-northd and both servers first") from None
    try:
        yield
    finally:
        unlock()


def _keep_copy(path: Path) -> str:
    copy = Path(f"{path}.before-restore")
    set_aside(copy)
    copy_file(path, copy)
    return str(copy)


def concerns_of_downgrade(installation: Installation) -> Iterator[Concern]:
    return Downgrade(installation).concerns()
