"""Prepares the file of a database server: creates it, converts it to the current schema, or converts it to a clustered
database.
"""

from __future__ import annotations

import contextlib
import os
import shutil
from collections.abc import Callable
from functools import partial
from hashlib import sha1
from itertools import chain, count

from pyovn.cli.services.daemon import File
from pyovn.core.number import whole_number
from pyovn.runtime.io.folders import make_folders, sync_folder
from pyovn.runtime.io.private_files import permissions_of
from pyovn.services.commands import ServiceError, run
from pyovn.services.first_member import refuse_second_cluster

CLUSTER_HEADER = b"OVSDB CLUSTER "
"""The first bytes of the file of a cluster member."""
CLUSTER_S = 30.0
"""The time that a cluster member may take to connect to its cluster."""


def prepare_file(file: File, say: Callable[[str], object]) -> None:
    """Create or convert a file so that its server can start.

    Before a conversion, a copy of the old file is kept beside it.
    """
    make_folders(os.path.dirname(file.path))
    if not is_clustered(file.path):
        refuse_second_cluster(file, say)
    if not os.path.exists(file.path):
        say(f"Creating {file.path}.")
        run("ovsdb-tool", *(file.cluster or ("create", file.path, file.schema)))
    elif not file.cluster:
        _refuse_clustered(file)
        _convert(file, say)
    elif not is_clustered(file.path):
        _make_clustered(file, say)


def need_folder(path: str) -> None:
    """Create the directory of a file; `ServiceError` if that fails."""
    make_folders(folder := os.path.dirname(os.path.abspath(path)))
    if not os.path.isdir(folder):
        raise ServiceError(f"{path}: its directory cannot be created")


def check_file(file: File, server: str) -> None:
    """Raise `ServiceError` if the database server would not start with this file or schema.

    Call this before stopping `server`, whose memory may hold the only intact copy of the rows.
    """
    need_folder(file.path)
    if not file.cluster:
        _refuse_clustered(file)
    if not os.path.exists(file.path) or is_clustered(file.path):
        run("ovsdb-tool", "schema-name", file.schema)
        return
    try:
        run("ovsdb-tool", "show-log", file.path)
    except ServiceError as error:
        raise ServiceError(
            f"{error}; if its server still runs, `ovs-appctl -t {server} ovsdb-server/compact` rewrites the file"
        ) from None
    _check_schema(file)


def _refuse_clustered(file: File) -> None:
    """Raise if the file belongs to a cluster member, because pyovn's own server cannot open it."""
    if is_clustered(file.path):
        raise ServiceError(
            f"{file.path} belongs to a cluster; give ovn-ctl this member's options, such as --db-...-cluster-local-addr"
        )


def _check_schema(file: File) -> None:
    """Raise if the file and the schema are of different databases, because a conversion would drop all rows."""
    wanted = run("ovsdb-tool", "schema-name", file.schema).strip()
    name = run("ovsdb-tool", "db-name", file.path).strip()
    if name != wanted:
        raise ServiceError(f"{file.path} holds the database {name}, but {file.schema} is the schema of {wanted}")


def check_backup(file: File, backup: str) -> None:
    """Refuse a backup that is damaged or of another database, or that would replace the file of a cluster's member."""
    if file.cluster or is_clustered(file.path):
        raise ServiceError(f"{file.path} belongs to a cluster; use `ovsdb-client restore` for a clustered database")
    wanted = run("ovsdb-tool", "schema-name", file.schema).strip()
    name = run("ovsdb-tool", "db-name", backup).strip()
    if name != wanted or is_clustered(backup):
        raise ServiceError(f"{backup} is not a standalone backup of {wanted}")
    # Verify each record's checksum. ovsdb-server would silently drop a truncated last record, and in a backup that
    # record holds all rows.
    records = 0
    with open(backup, "rb") as stream:
        for header in iter(stream.readline, b""):
            records += 1
            words = header.split()
            data = stream.read(whole_number(words[2].decode(errors="replace"))) if len(words) == 4 else b""
            if words[3:] != [sha1(data, usedforsecurity=False).hexdigest().encode()]:
                raise ServiceError(f"{backup} is cut off or damaged")
    if records < 2:
        raise ServiceError(f"{backup} ends after its schema, so it may be cut off")


def replace_file(file: File, backup: str, say: Callable[[str], object]) -> None:
    """Replace a database's file with a copy of a backup. The old file is kept beside it."""
    path = os.path.realpath(file.path)
    make_folders(os.path.dirname(path))
    copy = _unused(f"{path}.restoring")
    _copy(backup, copy)
    if os.path.exists(path):
        shutil.copymode(path, copy)
        keep_old(path, say)
    os.replace(copy, path)
    sync_folder(path)


def keep_old(path: str, say: Callable[[str], object]) -> None:
    """Give a file a second name, before it is replaced."""
    old = _unused(f"{path}.replaced")
    say(f"Replacing {path}; {old} keeps the old file.")
    os.link(path, old)


def set_aside(path: str, say: Callable[[str], object]) -> None:
    """Rename a file or directory, if it exists."""
    path = os.path.realpath(path)
    if os.path.exists(path):
        old = _unused(f"{path}.replaced")
        say(f"Moving {path} to {old}.")
        os.rename(path, old)
        sync_folder(path)


def make_standalone(path: str, say: Callable[[str], object]) -> None:
    """Convert the file of a stopped member to that of a single server. The old file is kept beside it."""
    path = os.path.realpath(path)
    if is_clustered(path):
        made = _unused(f"{path}.restoring")
        run("ovsdb-tool", "cluster-to-standalone", made, path)
        keep_old(path, say)
        os.replace(made, path)
        sync_folder(path)


def _copy(source: str, target: str) -> None:
    """Copy a database to a new file that survives a power failure. If that fails, no partial copy is left."""
    mode = 0o600 | permissions_of(source) & 0o040
    with open(source, "rb") as old, open(target, "xb", opener=partial(os.open, mode=mode)) as new:
        try:
            shutil.copyfileobj(old, new)
            new.flush()
            os.fsync(new.fileno())
            sync_folder(target)
        except OSError as error:
            os.unlink(target)
            raise OSError(error.errno, error.strerror, target) from None


def is_clustered(path: str) -> bool:
    """Whether the file belongs to a cluster member.

    An unreadable file counts as standalone; a later step reports the error.
    """
    try:
        with open(path, "rb") as stream:
            return stream.read(len(CLUSTER_HEADER)) == CLUSTER_HEADER
    except OSError:
        return False


def _convert(file: File, say: Callable[[str], object]) -> None:
    if run("ovsdb-tool", "needs-conversion", file.path, file.schema).strip() != "yes":
        return
    _check_schema(file)
    old = run("ovsdb-tool", "db-version", file.path).strip()
    new = run("ovsdb-tool", "schema-version", file.schema).strip()
    if _numbers(old) > _numbers(new):
        say(f"{file.path} has schema {old}, which is newer than {new}; it is not converted.")
        return
    backup = _unused(f"{file.path}.backup{old}")
    target = f"another variant of {new}" if new == old else new
    say(f"Converting {file.path} from schema {old} to {target}; {backup} keeps the old file.")
    original = os.stat(file.path)
    _copy(file.path, backup)
    shutil.copystat(file.path, backup)
    try:
        run("ovsdb-tool", "convert", file.path, file.schema)
    except ServiceError:
        # systemd repeats a failed start, and each attempt would add a copy.
        if os.path.samestat(original, os.stat(file.path)):
            os.unlink(backup)
        raise


def _numbers(version: str) -> list[int]:
    return [int(part) for part in version.split(".")]


def _unused(path: str) -> str:
    """`path` if no such file exists, or else `path.N` with the first free number, so that no backup is overwritten."""
    return next(name for name in chain([path], (f"{path}.{number}" for number in count(1))) if not os.path.exists(name))


def _make_clustered(file: File, say: Callable[[str], object]) -> None:
    """Convert a standalone file to a clustered one.

    A cluster's first member keeps its rows; a joining member gets the cluster's.
    """
    backup = _unused(f"{file.path}.standalone")
    made = _unused(f"{file.path}.clustered")
    names = {file.path: made, file.schema: file.path}
    rows = "its rows" if file.schema in file.cluster else "the cluster's rows"
    say(f"Converting {file.path} to a clustered database, with {rows}; {backup} keeps the old file.")
    run("ovsdb-tool", *(names.get(word, word) for word in file.cluster))
    os.link(file.path, backup)
    os.replace(made, file.path)


def upgrade_cluster(file: File, say: Callable[[str], object]) -> None:
    """Convert a cluster's database to the current schema, if it has an earlier one."""
    name, new = (run("ovsdb-tool", f"schema-{what}", file.schema).strip() for what in ("name", "version"))

    def client(command: str, *words: str) -> str:
        return run("ovsdb-client", f"--timeout={CLUSTER_S:.0f}", command, file.upgrade_at, *words).strip()

    def is_earlier() -> bool:
        return _numbers(client("get-schema-version", name)) < _numbers(new)

    # If the local copy already has the current schema, there is no need to wait for the cluster.
    with contextlib.suppress(ServiceError):
        if not is_earlier():
            return
    try:
        client("wait", name, "connected")
    except ServiceError:
        say(
            f"This server has not reached its cluster in {CLUSTER_S:.0f} s. It keeps trying; "
            f"the schema of {name} was not upgraded."
        )
        return
    if is_earlier():
        say(f"Converting the cluster's {name} to schema {new}.")
        client("convert", file.schema)
