"""The file of `ovn-ctl backup`: a ZIP archive, whose checksums reveal damage.

manifest.json    the format's version, the names of the other entries, and the fields of `Backup` that are no files
nb.db, sb.db     the databases, as `ovsdb-client backup` writes them
etc/…            the keys, certificates and lists from OVN's configuration directory
"""

from __future__ import annotations

import json
import os
import zipfile
import zlib
from pathlib import Path, PurePosixPath
from tempfile import NamedTemporaryFile
from typing import NamedTuple

from pyovn.runtime.io.folders import sync_folder
from pyovn.services.commands import ServiceError

VERSION = 1
_MANIFEST = "manifest.json"
_ETC = "etc/"


class Chassis(NamedTuple):
    """The settings of a central node that is also a host, from the switch's database."""

    external_ids: dict[str, str]
    other_config: dict[str, str]
    tls_files: list[str]
    """The arguments of `ovs-vsctl set-ssl`; empty without TLS."""


class Backup(NamedTuple):
    """All that a central node needs."""

    databases: dict[str, bytes]
    """By their prefixes in ovn-ctl's options."""
    files: dict[str, str]
    """By their paths in the configuration directory."""
    options: list[str]
    """The options of `ovn-ctl start_northd`."""
    is_enabled: bool
    """Whether systemd ran the daemons."""
    address: str
    """The address at which hosts were invited; empty if none was."""
    other_members: list[str]
    chassis: Chassis | None


def write_backup(file: Path, backup: Backup) -> None:
    """Write a file that only its owner can read. A failure leaves an earlier file of that name as it was."""
    entries = {f"{name}.db": data for name, data in backup.databases.items()}
    entries |= {_ETC + path: text.encode() for path, text in backup.files.items()}
    manifest = {
        "version": VERSION,
        "entries": sorted(entries),
        "options": backup.options,
        "is_enabled": backup.is_enabled,
        "address": backup.address,
        "other_members": backup.other_members,
        "chassis": backup.chassis._asdict() if backup.chassis else None,
    }
    with NamedTemporaryFile(dir=file.parent, prefix=".", delete=False) as new:
        try:
            with zipfile.ZipFile(new, "w", zipfile.ZIP_DEFLATED) as archive:
                archive.writestr(_MANIFEST, json.dumps(manifest, indent=2))
                for name, data in entries.items():
                    archive.writestr(name, data)
            new.flush()
            os.fsync(new.fileno())
            os.replace(new.name, file)
        finally:
            Path(new.name).unlink(missing_ok=True)
    sync_folder(str(file))


def read_backup(file: Path) -> Backup:
    """Read and verify a whole file; `ServiceError` if it is damaged, or has a later format."""
    with file.open("rb") as stream:
        try:
            with zipfile.ZipFile(stream) as archive:
                return _read(archive, file)
        except zipfile.BadZipFile, zlib.error, EOFError, OSError, RuntimeError, KeyError, TypeError, ValueError:
            raise ServiceError(f"{file} is damaged, or is not from `ovn-ctl backup`; nothing was restored") from None


def _read(archive: zipfile.ZipFile, file: Path) -> Backup:
    manifest = json.loads(archive.read(_MANIFEST))
    if manifest["version"] != VERSION:
        raise ServiceError(f"{file} has format {manifest['version']}, which needs a later release of pyovn")
    paths = [str(name).removeprefix(_ETC) for name in manifest["entries"] if str(name).startswith(_ETC)]
    if any(PurePosixPath(path).is_absolute() or ".." in PurePosixPath(path).parts for path in paths):
        raise ValueError("a path leaves the configuration directory")
    return Backup(
        databases={name: archive.read(f"{name}.db") for name in ("nb", "sb")},
        files={path: archive.read(_ETC + path).decode() for path in paths},
        options=[str(word) for word in manifest["options"]],
        is_enabled=bool(manifest["is_enabled"]),
        address=str(manifest["address"]),
        other_members=[str(address) for address in manifest["other_members"]],
        chassis=Chassis(**manifest["chassis"]) if manifest["chassis"] else None,
    )
