"""Checks whether the other implementation of `ovn-northd`, of its schemas or of `ovsdb-server` can take over."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from pyovn.catalogue.releases import (
    CONVERTED_DATABASES,
    OWN_RELEASE,
    UNPIN_ADVICE,
    ControllerAge,
    Release,
    frozen_by_takeover,
    hosts_of_age,
    northd_release,
    outdated_controllers,
    outdated_schema,
)
from pyovn.core.listing import some_of
from pyovn.diagnostics.model.database.forks import fork_of
from pyovn.diagnostics.model.database.versions import newer_release_of, note_on
from pyovn.diagnostics.tools.doctor.node import NORTHBOUND, SOUTHBOUND
from pyovn.diagnostics.tools.doctor.replaced import SCHEMAS
from pyovn.diagnostics.tools.doctor.system import CannotCheck, failure_of
from pyovn.ovsdb.foreign import Misfit, Origin
from pyovn.replacement import packages
from pyovn.replacement.clustered import database_files
from pyovn.replacement.databases import StoredDatabase, is_older, schema_in
from pyovn.replacement.installation import Installation, copy_of
from pyovn.replacement.results import Concern, Obstacle
from pyovn.replacement.room import shortages
from pyovn.schemas import declared_schema, nb, sb
from pyovn.schemas.nb_settings import GlobalOptions

_KEEP_NORTHD = "keep upstream's ovn-northd and schemas"


def hosts(installation: Installation) -> Iterator[Concern]:
    node = installation.central
    roots = node.rows(sb.SBGlobal, "options")
    if problem := frozen_by_takeover(roots, node.all_chassis):
        yield Concern(problem, UNPIN_ADVICE)
    northd = northd_release(roots)
    if northd is None or northd >= OWN_RELEASE:
        return
    if names := hosts_of_age(ControllerAge.TOO_OLD, node.all_chassis):
        problem = outdated_controllers(some_of(names))
        override = GlobalOptions.ignore_old_chassis
        if any(override(root.options) for root in node.rows(nb.NBGlobal, "options")):
            yield Concern(problem, f"{override} is set, so make sure that these hosts are dead or pinned")
        else:
            otherwise = f"only if all are dead or pinned, run `ovn-nbctl set NB_Global . options:{override}=true`"
            yield Obstacle(problem, f"replace and restart it there first; {otherwise}")
    if names := hosts_of_age(ControllerAge.UNKNOWN, node.all_chassis):
        problem = f"ovn-controller on {some_of(names)} is of OVN {ControllerAge.UNKNOWN.value}"
        yield Concern(problem, "ask it with `ovn-appctl -t ovn-controller version`")
    yield Concern(f"this upgrades the cloud from OVN {northd} to {OWN_RELEASE}")


def northbound_features(installation: Installation) -> Iterator[Concern]:
    node = installation.central
    fetch = node.fetch_of(NORTHBOUND)
    if fork := fork_of(copy_of(node, nb, (nb.NBGlobal, nb.LogicalSwitch))):
        yield Obstacle(f"this is the patched OVN of {fork}, and pyovn lacks its patches", _KEEP_NORTHD)
    misfits = fetch(Misfit, [[]], ("_uuid", "table", "phrases"))[0]
    if unknown := sorted({f"{phrase} ({row.table})" for row in misfits for phrase in row.phrases}):
        yield Obstacle(f"the northbound database uses what pyovn lacks: {some_of(unknown)}", _KEEP_NORTHD)
    if release := newer_release_of(NORTHBOUND, fetch):
        yield Obstacle(note_on(release), _KEEP_NORTHD)


def southbound_schema(installation: Installation) -> Iterator[Concern]:
    (origin,) = installation.central.fetch_of(SOUTHBOUND)(Origin, [[]], Origin.__columns__)[0]
    is_converted_here = installation.files(SCHEMAS) and any(
        server.instance == "ovnsb_db" for server in installation.running(SCHEMAS)
    )
    if (problem := outdated_schema(origin.schema_version)) and not is_converted_here:
        yield Obstacle(problem, "run `pyovn replace schemas` where the databases are, and restart them first")


def original_northd(installation: Installation) -> Iterator[Concern]:
    northd = northd_release(installation.central.rows(sb.SBGlobal, "options"))
    original = installation.original_release("ovn-northd")
    if northd and original < northd:
        problem = f"upstream's ovn-northd is of OVN {original}, but the databases are now of {northd}"
        yield Obstacle(problem, f"upgrade its package to {northd}, use --keep-changes, or return to the backups first")


def _local_databases(installation: Installation) -> list[StoredDatabase]:
    if not installation.databases:
        raise CannotCheck("found no file of a northbound or southbound database here")
    return installation.databases


def earlier_backups(installation: Installation) -> Iterator[Concern]:
    """Name the backups of databases that an earlier step has converted, because they may be old."""
    for database in installation.databases:
        if database.backup.exists() and not is_older(database.schema, database.own_schema):
            yield Concern(f"{database.path} is already converted, so its backup remains {database.backup_text}")


def conversion(installation: Installation) -> Iterator[Concern]:
    """Try what upstream's `ovn-ctl` does at each start. If that fails, it begins with an empty database."""
    advice = "" if installation.databases else "back them up yourself"
    yield Concern("the databases are converted at their next start, and no longer suit the older release", advice)
    for database in _local_databases(installation):
        if is_older(database.own_schema, database.schema):
            problem = f"{database.path} has the schema {database.schema.version}, which is newer than pyovn's"
            yield Obstacle(problem, _KEEP_NORTHD)
        elif is_older(database.schema, database.own_schema) and (failure := database.conversion_failure()):
            problem = f"{database.path} cannot be converted, so ovn-ctl would start with an empty database: {failure}"
            yield Obstacle(problem, "correct or remove that row")


def disk_space(installation: Installation) -> Iterator[Concern]:
    """`ovn-ctl` makes a copy of each file, and needs room for another to convert it. The backup is a third."""
    copies = {database: 3 if database.lacks_backup else 2 for database in installation.unconverted}
    for shortage in shortages(installation, copies):
        problem = f"the backup and the conversion need {shortage}, so ovn-ctl would start with an empty database"
        yield Obstacle(problem, "free some space on that file system")


def converted_release(installation: Installation) -> Iterator[Concern]:
    """The schemas do not name their release, but ovn-northd has recorded its own in the southbound database."""
    try:
        northd = northd_release(installation.central.rows(sb.SBGlobal, "options"))
    except CannotCheck:
        # Without a server, the installed ovn-northd is the best evidence.
        northd = _installed_northd(installation)
    if problem := CONVERTED_DATABASES.problem_with(str(northd or "")):
        yield Concern(problem, "rehearse this step on a test machine")


def _installed_northd(installation: Installation) -> Release | None:
    try:
        return installation.original_release("ovn-northd") if installation.files("ovn-northd") else None
    except CannotCheck:
        return None


def leftover_override(installation: Installation) -> Iterator[Concern]:
    key = GlobalOptions.ignore_old_chassis
    if any(database.without_override for database in installation.unconverted):
        problem = f"{key} is still set, so the next upgrade would not wait for the old hosts"
        yield Concern(problem, f"once the servers run: ovn-nbctl remove NB_Global . options {key}")


def schema_protection(installation: Installation) -> Iterator[Concern]:
    paths = [file.path for file in installation.files(SCHEMAS)]
    if not all(packages.is_of_dpkg(path) or packages.is_of_rpm(path) for path in paths):
        problem = "neither dpkg nor rpm owns the schema files, so nothing keeps an upgrade of OVN from overwriting them"
        yield Concern(problem, "after each upgrade, run `pyovn replace schemas` before the databases restart")
    exposed = [str(path) for path in paths if packages.is_of_rpm(path)]
    skipped = packages.skipped_by_rpm() if exposed else set()
    if skipped and not skipped.issuperset(exposed):
        problem = "%_netsharedpath is already defined, and the step fails if that definition overrides pyovn's"
        yield Concern(problem, f"add {':'.join(exposed)} to it")


def original_schemas(installation: Installation) -> Iterator[Concern]:
    files = [file for file in installation.files(SCHEMAS) if file.original.exists()]
    if any(packages.is_hidden_from_rpm(file.path) for file in files):
        problem = "the kept schemas are those from before the replacement"
        advice = f"if their package is now of {OWN_RELEASE}, use --force, and reinstall it before the databases restart"
        yield Concern(problem, advice)
    originals = {schema.name: schema for schema in (schema_in(file.original) for file in files)}
    try:
        databases = _local_databases(installation)
    except CannotCheck:
        if any(is_older(schema, declared_schema(name)) for name, schema in originals.items()):
            problem = "the databases may have been converted, and ovn-ctl may then empty them with the older schemas"
            yield Obstacle(problem, "if you know that no converted database starts from here, use --force")
        raise
    for database in databases:
        original = originals.get(database.schema.name)
        if original and is_older(original, database.schema):
            problem = (
                f"{database.path} has been converted to the schema {database.schema.version}; "
                f"with upstream's {original.version}, ovn-ctl may start with an empty database"
            )
            advice = f"stop the servers, and then use --keep-changes or return to {database.backup_text}"
            yield Obstacle(problem, advice)


def served_files(installation: Installation) -> Iterator[Concern]:
    for server in installation.running("ovsdb-server"):
        if server.is_cluster_member:
            yield Concern(f"{server.instance} is a cluster member, so it stays upstream's server")
            continue
        for path in database_files(server.arguments):
            if failure := failure_of(StoredDatabase(Path(path)).load):
                yield Obstacle(failure, "have its server rewrite it, with the command ovsdb-server/compact")
