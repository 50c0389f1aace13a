"""`ovn-ctl restore FILE`: makes this machine the central node of a backup. A member's backup gives a single node.

Every step replaces whole files, so running the command again finishes an interrupted one. The southbound database comes
last: it has the listeners, and the hosts must not connect while the northbound database is still empty.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

from pyovn.cli.services import ovn
from pyovn.cli.services.settings import Folders, Settings, parse
from pyovn.runtime import pki
from pyovn.runtime.certificates import merged_revocations, parse_revocations
from pyovn.runtime.io.folders import make_folders
from pyovn.schemas.vswitch_settings import HostIds
from pyovn.services import central_node, command_line, commands, keys, systemd
from pyovn.services.authorities import CENTRAL, HOSTS, Authorities
from pyovn.services.backup_file import Backup, Chassis, read_backup
from pyovn.services.cluster import removal, status
from pyovn.services.cluster.member import DATABASES
from pyovn.services.commands import ServiceError, say, warn
from pyovn.services.database_files import replace_file
from pyovn.services.join import external_id, need_space, vsctl
from pyovn.services.northbound_clients import NorthboundClients
from pyovn.services.southbound import Southbound
from pyovn.services.tunnel_endpoint import is_own


def restore(settings: Settings, folders: Folders) -> None:
    backup = read_backup(Path(central_node.only_argument(settings, "FILE")))
    if settings.is_on("enable"):
        systemd.need_systemd()
    enable = ["--enable"] if settings.is_on("enable") or (backup.is_enabled and systemd.is_running()) else []
    present_options = central_node.daemon_options(settings)
    options = [*central_node.without_cluster(present_options), *backup.options]
    restored = parse(options, settings.options)
    if not settings.is_on("force"):
        _refuse_living_cluster(backup, settings)
    need_space(Path(folders.settings), Path(folders.databases))

    central_node.ovn_ctl("stop_northd", *present_options)
    removal.end_membership(settings, folders)
    _restore_files(backup, folders)
    with TemporaryDirectory() as scratch:
        for name in DATABASES:
            copy = Path(scratch, name)
            copy.write_bytes(backup.databases[name])
            file = ovn.server(name, restored).file
            assert file is not None
            replace_file(file, str(copy), say)
    central_node.ovn_ctl(*enable, "start_northd", *options)
    is_reachable = not backup.address or is_own(backup.address)
    removal.forget_cluster(restored, backup.address if backup.other_members and is_reachable else "")
    if backup.chassis:
        _restore_chassis(backup.chassis, restored, enable)

    if not is_reachable:
        warn(f"Warning: the hosts look for this node at {backup.address}; give this machine that address.")
    if backup.other_members:
        say("This machine is now the only central node. Add members again with `ovn-ctl invite --central NAME`.")
    if Authorities.of(folders).can_sign:
        say("If you have removed hosts since the backup, run `ovn-ctl remove-host` for them again.")


def _refuse_living_cluster(backup: Backup, settings: Settings) -> None:
    if status.is_connected(Southbound(settings)):
        raise ServiceError(
            "this machine is a member of a cluster that works. Use `ovsdb-client restore` to restore its rows, "
            "or add --force to make this machine a separate central node"
        )
    if not backup.other_members:
        return
    with TemporaryDirectory() as scratch:
        files = [Path(scratch, f"central-{part}.pem") for part in ("privkey", "cert")]
        for file in files:
            file.write_text(backup.files[file.name])
        context = status.member_context(files[0], files[1], backup.files["pki/controllerca/cacert.pem"])
    removal.refuse_living_cluster(tuple(backup.other_members), context)


@keys.readable_by_all()
def _restore_files(backup: Backup, folders: Folders) -> None:
    """Write the keys, certificates and lists. Revocations that only this machine knows stay in force."""
    authorities = Authorities.of(folders)
    make_folders(folders.settings)
    with authorities.locked():
        known = authorities.revocations() if os.path.exists(authorities.revocation_file) else {}
        for kind in (HOSTS, CENTRAL):
            if os.path.relpath(authorities.ca_key(kind), folders.settings) in backup.files:
                pki.make_layout(authorities.folder, kind)
        for path, text in backup.files.items():
            file = Path(folders.settings, path)
            make_folders(str(file.parent))
            if not known or str(file.absolute()) != authorities.revocation_file:
                central_node.replace_text(file, text)
        if known:
            _merge_revocations(backup, folders)
        if (clients := NorthboundClients(authorities)).ca_cert.exists():
            clients.write_ca_cert()


def _merge_revocations(backup: Backup, folders: Folders) -> None:
    authorities = Authorities.of(folders)
    text = backup.files.get(os.path.relpath(authorities.revocation_file, folders.settings), "")
    authorities.store(merged_revocations(authorities.revocations(), parse_revocations(text, "the backup")))


def _restore_chassis(chassis: Chassis, settings: Settings, enable: list[str]) -> None:
    """Make this machine the backup's host. It joins only if it has the bridges of its provider networks."""
    ids = dict(chassis.external_ids)
    remote = ids.pop(HostIds.ovn_remote)
    name = ids[HostIds.system_id]
    _, switch = command_line.folders(os.environ)
    if _present_name(settings) != name:
        # Without `ovn-remote`, a controller that starts at boot stays out of the network.
        central_node.ovn_ctl("stop_controller")
        make_folders(switch.settings)
        central_node.replace_text(Path(switch.settings, "system-id.conf"), f"{name}\n")
    commands.run("ovs-ctl", "start", f"--system-id={name}")
    if lacking := list(_lacking_bridges(settings, HostIds.ovn_bridge_mappings(ids))):
        vsctl(settings, "remove", "Open_vSwitch", ".", "external_ids", HostIds.ovn_remote)
    else:
        ids[HostIds.ovn_remote] = remote
    maps = {"external_ids": ids, "other_config": chassis.other_config}
    cells = [
        f"{column}:{_quoted(key)}={_quoted(value)}" for column, each in maps.items() for key, value in each.items()
    ]
    if chassis.tls_files:
        vsctl(settings, "set-ssl", *chassis.tls_files)
    vsctl(settings, "set", "Open_vSwitch", ".", *cells)

    command = " ".join(("ovn-ctl", *enable, "join", remote))
    if lacking:
        warn(
            f"Warning: the host {name} has not joined, because it could not serve its routers. "
            f"Create {' and '.join(lacking)} with the uplink, and then run: {command}"
        )
    elif not all(map(is_own, HostIds.ovn_encap_ip(ids).replace(",", " ").split())):
        warn(f"Warning: the host {name} needs the address {HostIds.ovn_encap_ip(ids)}; add it, and run: {command}")
    else:
        central_node.ovn_ctl(*enable, "join")


def _quoted(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)


def _present_name(settings: Settings) -> str:
    try:
        return external_id(settings, HostIds.system_id)
    except ServiceError:
        return ""


def _lacking_bridges(settings: Settings, mappings: str) -> Iterator[str]:
    """The mapped bridges that do not exist, or have no port but OVN's patch ports."""
    bridges = vsctl(settings, "list-br").split()
    for mapping in mappings.replace(",", " ").split():
        bridge = mapping.partition(":")[2]
        ports = vsctl(settings, "list-ports", bridge).split() if bridge in bridges else []
        if all(port.startswith("patch-") for port in ports):
            yield bridge
