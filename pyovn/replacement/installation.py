"""An upstream installation on this machine: its files, directories, processes and databases."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from itertools import pairwise
from pathlib import Path
from types import ModuleType

from pyovn.catalogue.releases import Release, release_of
from pyovn.command_io.local_system import LocalSystem
from pyovn.core.paths import default_nb_db, default_sb_db, ovn_paths, ovs_paths
from pyovn.diagnostics.model.database.scratch import unchecked
from pyovn.diagnostics.tools.doctor.node import NORTHBOUND, SERVERS, SOUTHBOUND, Node
from pyovn.diagnostics.tools.doctor.replaced import DAEMONS, SCHEMA_FILES, SCHEMAS
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.row import Table
from pyovn.ovsdb.store import Store
from pyovn.replacement import ReplacementError
from pyovn.replacement.clustered import database_files
from pyovn.replacement.databases import StoredDatabase, is_older, schema_in
from pyovn.replacement.directories import directories_in, use_directories
from pyovn.replacement.files import InstalledFile, State, find_file
from pyovn.replacement.packages import output_of
from pyovn.replacement.processes import Running, running_in
from pyovn.schemas import declared_schema

DATABASES = "databases"
"""The file in a schema's record that lists the database files, which may be unknown once their servers have stopped."""


class Installation:
    def __init__(self, prefixes: Sequence[str], timeout_s: int) -> None:
        """This also puts the installation's directories into the environment, where `LocalSystem` looks for them."""
        self.prefixes = prefixes
        self._system = LocalSystem(timeout_s)
        self._files = {name: file for name in (*DAEMONS, *SCHEMA_FILES) if (file := find_file(prefixes, name))}
        self.directories = directories_in(prefixes)
        use_directories(self.directories)
        for variable, directory in self.directories.items():
            if variable.endswith("_RUNDIR"):
                _require_same_daemons(variable, directory)

    def files(self, program: str) -> list[InstalledFile]:
        """The installed files of a daemon, or of `schemas`."""
        names = SCHEMA_FILES if program == SCHEMAS else (program,)
        return [self._files[name] for name in names if name in self._files]

    def state(self, program: str) -> State:
        states = {file.state for file in self.files(program)}
        return states.pop() if len(states) == 1 else State.UNDONE

    @cached_property
    def needs_schemas(self) -> bool:
        """Whether the schema files are older than pyovn's, or have been replaced."""
        if any(file.state is State.REPLACED for file in self.files(SCHEMAS)):
            return True
        schemas = (schema_in(file.path) for file in self.files(SCHEMAS))
        return any(is_older(schema, declared_schema(schema.name)) for schema in schemas)

    def original_version(self, program: str) -> str:
        """The last word in the first line of upstream's `--version`."""
        try:
            output = output_of(self._files[program].original, "--version")
        except ReplacementError as error:
            raise CannotCheck(str(error)) from None
        return output.partition("\n")[0].rpartition(" ")[2]

    def original_release(self, program: str) -> Release:
        if (release := release_of(self.original_version(program))) is None:
            raise CannotCheck(f"upstream's {program} does not state its release")
        return release

    @cached_property
    def _running(self) -> list[Running]:
        return running_in((ovs_paths(os.environ).rundir, ovn_paths(os.environ).rundir))

    @property
    def is_stopped(self) -> bool:
        return not self._running

    @property
    def uses_kernel_module(self) -> bool:
        return "ovs-system:" in self._system.read("/proc/net/dev").split()

    def running(self, program: str) -> list[Running]:
        """The processes of a daemon. For `schemas`, those are the northbound and southbound servers."""
        if program == SCHEMAS:
            return [each for each in self._running if each.instance in SERVERS.values()]
        return [each for each in self._running if each.program == program]

    @cached_property
    def _database_names(self) -> list[Path]:
        """The paths by which the servers and their scripts know their files. Some may be links."""
        paths = [self.host.database_file(database) for database in SERVERS]
        paths += _files_in_service_options()
        for server in self.running("ovsdb-server"):
            paths += database_files(server.arguments)
        for file in self.files(SCHEMAS):
            if (file.record / DATABASES).exists():
                paths += (file.record / DATABASES).read_text().splitlines()
        return [Path(path) for path in paths if os.path.exists(path)]

    @cached_property
    def databases(self) -> list[StoredDatabase]:
        """The northbound and southbound files on this machine."""
        distinct = sorted({name.resolve() for name in self._database_names})
        return [each for each in map(StoredDatabase, distinct) if each.schema.name in (NORTHBOUND, SOUTHBOUND)]

    def folders_of(self, database: StoredDatabase) -> list[Path]:
        """The directories of the links to a file, and then its own."""
        names = [name for name in self._database_names if name.resolve() == database.path]
        return [path.parent for path in (*names, database.path)]

    @property
    def unconverted(self) -> list[StoredDatabase]:
        """Those of `databases` whose schemas are older than pyovn's."""
        return [each for each in self.databases if is_older(each.schema, each.own_schema)]

    @cached_property
    def host(self) -> Node:
        """The databases as this machine's ovn-controller reaches them."""
        return Node(self._system, os.environ, {})

    @cached_property
    def central(self) -> Node:
        """The databases as this machine's ovn-northd reaches them."""
        given = _long_options([word for each in self.running("ovn-northd") for word in each.arguments])
        remotes = {
            "nb": given.get("ovnnb-db") or default_nb_db(os.environ),
            "sb": given.get("ovnsb-db") or default_sb_db(os.environ),
        }
        return Node(self._system, os.environ, remotes | self.host.tls_options("ovn-northd"))


def _require_same_daemons(variable: str, own: str) -> None:
    """A variable that is left from a lab would let the checks judge this machine's files by other daemons."""
    given = os.environ[variable]
    if os.path.realpath(given) != os.path.realpath(own) and running_in([own]):
        raise ReplacementError(f"this machine's daemons run in {own}, but {variable} names {given}; use a new shell")


def copy_of(node: Node, module: ModuleType, tables: Iterable[type[Table]]) -> Store:
    """Some tables of a database, for the code that the daemons use on their replicas."""
    rows = [row for table in tables for row in node.rows(table, " ".join(table.__columns__))]
    return unchecked(module, [Change(type(row), row.uuid, None, row) for row in rows])


def _files_in_service_options() -> list[str]:
    """The database files that the units of Debian or RHEL pass to `ovn-ctl`."""
    etc = Path(ovn_paths(os.environ).sysconfdir)
    files = [file for file in (*etc.glob("default/ovn*"), *etc.glob("sysconfig/ovn*")) if file.is_file()]
    text = "\n".join(file.read_text(errors="replace") for file in files)
    return re.findall(r"""--db-[ns]b-file=["']?([^\s"'\\]+)""", text)


def _long_options(arguments: Sequence[str]) -> Mapping[str, str]:
    found = {}
    for word, following in pairwise([*arguments, ""]):
        if word.startswith("--"):
            name, _, value = word[2:].partition("=")
            found[name] = value or following
    return found
