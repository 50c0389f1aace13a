"""`ovn-ctl backup FILE`: collects all that a running central node needs."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from pathlib import Path

from pyovn.cli.services.settings import Folders, Settings
from pyovn.schemas.vswitch_settings import HostIds, SwitchSettings
from pyovn.services import central_node, command_line, commands, invitation_server, service, systemd
from pyovn.services.authorities import Authorities
from pyovn.services.backup_file import Backup, Chassis, write_backup
from pyovn.services.cluster.member import DATABASES, read_member
from pyovn.services.commands import ServiceError, say, warn
from pyovn.services.join import CENTRAL_ADDRESS, vsctl
from pyovn.services.open_invitations import Invitations
from pyovn.services.southbound import Database, Southbound

DOWNLOAD_S = 600
OF_THE_RUNNING_SWITCH = (HostIds.rundir, SwitchSettings.flow_restore_wait, HostIds.ovs_ctl_restores_flows)
"""The keys that describe the present processes, and would be wrong on another machine."""


def back_up(settings: Settings, folders: Folders) -> None:
    file = Path(central_node.only_argument(settings, "FILE")).resolve()
    if not file.parent.is_dir() or (file.exists() and not file.is_file()):
        raise ServiceError(f"{settings.words[1]} must be a regular file in an existing directory")
    # The southbound database comes second, so that it has the tunnel keys of all northbound rows.
    databases = {name: _download(Database(settings, name)) for name in DATABASES}
    files = {}
    if os.path.isdir(folders.settings):
        with Authorities.of(folders).locked():
            files = dict(_texts(folders))
    chassis = _chassis(settings)
    member = read_member(folders)
    is_enabled = bool(systemd.supervising_unit(Southbound(settings).server, settings))
    options = systemd.options_of("ovn-central") if is_enabled else central_node.daemon_options(settings)
    invited_at = [address for address, _ in invitation_server.known_ends(Invitations(Authorities.of(folders)))]
    backup = Backup(
        databases,
        files,
        options=central_node.without_cluster(options),
        is_enabled=is_enabled,
        address=member.address if member else "".join(invited_at[:1]),
        other_members=list(member.others) if member else [],
        chassis=chassis,
    )
    write_backup(file, backup)
    for path in _tls_files(settings, chassis):
        if os.path.relpath(path, folders.settings) not in files:
            warn(f"Warning: the backup lacks {path}, which is outside {folders.settings}; keep a copy of it.")
    say(f"Wrote {file}. Keep it secret, because it has this node's private keys.")


def _download(database: Database) -> bytes:
    if not service.pid_of(database.server):
        raise ServiceError(f"{database.server.name} is not running")
    force = ["--force"] if database.settings.is_on("force") else []
    command = "ovsdb-client", f"--timeout={DOWNLOAD_S}", *force, "backup", database.remote, database.schema
    try:
        return commands.run(*command).encode()
    except ServiceError as error:
        raise ServiceError(str(error).removeprefix("ovsdb-client: ")) from None


def _texts(folders: Folders) -> Iterator[tuple[str, str]]:
    """The files of `invite` and `join`, and any other keys and certificates beside them. Invitations are left out."""
    folder = Path(folders.settings)
    invitations = folder / "pki/invitations"
    for path in sorted((*folder.glob("*.pem"), *folder.glob(CENTRAL_ADDRESS), *folder.glob("pki/**/*"))):
        if path.is_file() and path.parent != invitations and not path.name.startswith("."):
            try:
                yield str(path.relative_to(folder)), path.read_text()
            except UnicodeDecodeError:
                warn(f"Warning: the backup lacks {path}, which is not text.")


def _chassis(settings: Settings) -> Chassis | None:
    """This machine's settings as a host; None if it is none."""
    if not os.path.exists(settings["db-sock"]):
        if os.path.exists(Path(command_line.folders(os.environ)[1].databases, "conf.db")):
            warn("Warning: the switch is not running, so the backup lacks this machine's settings as a host.")
        return None

    def rows(table: str, columns: str) -> list[list[object]]:
        printed = vsctl(settings, "--timeout=30", "--format=json", f"--columns={columns}", "list", table)
        return list(json.loads(printed)["data"])

    def lasting(cell: object) -> dict[str, str]:
        assert isinstance(cell, list)
        return {key: value for key, value in cell[1] if key not in OF_THE_RUNNING_SWITCH}

    for ids, other_config in rows("Open_vSwitch", "external_ids,other_config"):
        if HostIds.ovn_remote(lasting(ids)):
            tls_files = [str(path) for row in rows("SSL", "private_key,certificate,ca_cert") for path in row]
            return Chassis(lasting(ids), lasting(other_config), tls_files)
    return None


def _tls_files(settings: Settings, chassis: Chassis | None) -> list[str]:
    """The files that the databases and the switch name."""
    rows = [
        row for name in DATABASES for row in Database(settings, name).rows("SSL", "private_key,certificate,ca_cert")
    ]
    named = {path for row in (*rows, chassis.tls_files if chassis else ()) for path in row}
    return sorted(filter(os.path.isfile, named))
