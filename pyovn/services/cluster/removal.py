"""Lists and removes members: `ovn-ctl list-members`, `remove-member` and `recover-cluster`."""

from __future__ import annotations

import os
import ssl
from contextlib import suppress

from pyovn.cli.services.settings import Folders, Settings
from pyovn.schemas.sb_settings import GlobalIds
from pyovn.services import central_node, commands, service, systemd
from pyovn.services.authorities import CENTRAL, Authorities
from pyovn.services.cluster import shared_records, status
from pyovn.services.cluster.member import DATABASES, RAFT_PORTS, member_file, need_member, read_member, tls_remote
from pyovn.services.cluster.shared_records import MEMBER, read_records, with_prefix, write_records
from pyovn.services.commands import ServiceError, say, warn
from pyovn.services.database_files import is_clustered, make_standalone
from pyovn.services.southbound import Database, Southbound

REMOVAL_S = 60.0


def _context(folders: Folders) -> ssl.SSLContext:
    authorities = Authorities.of(folders)
    return status.member_context(*authorities.central_files, authorities.ca_cert(CENTRAL).read_text())


def _names(settings: Settings) -> dict[str, str]:
    """The members' names by address. A member that has never reached the cluster has none."""
    return with_prefix(read_records(Southbound(settings)), MEMBER)


def _databases(settings: Settings) -> list[Database]:
    """The local servers that are in their clusters. After an interrupted removal, that is only one."""
    return [database for name in DATABASES if not status.has_left(database := Database(settings, name))]


def _addresses(settings: Settings) -> list[str]:
    """The addresses that count in either database."""
    return sorted({address for database in _databases(settings) for address in _addresses_of(database)})


def _addresses_of(database: Database) -> list[str]:
    return status.addresses_in(status.status_of(database))


def list_members(settings: Settings, folders: Folders) -> None:
    """Print each member's name and address, and whether it serves both databases."""
    need_member(folders)
    context = _context(folders)
    names = _names(settings)
    addresses = _addresses(settings)
    for address in addresses:
        reasons = (status.absence(address, name, context) for name in DATABASES)
        reason = next(filter(None, reasons), "")
        say(f"{names.get(address, '?')} {address}: {f'absent ({reason})' if reason else 'present'}")
    warn_of_two(len(addresses))


def warn_of_two(count: int) -> None:
    if count == 2:
        warn(
            "Warning: two members are less safe than one, because all changes stop if either fails. "
            "Add a third with `ovn-ctl invite --central NAME`."
        )


def remove_member(settings: Settings, folders: Folders) -> None:
    """Take a member out of both databases' clusters, unless the others would have no majority."""
    wanted = central_node.only_argument(settings, "MEMBER")
    member = need_member(folders)
    databases = _databases(settings)
    if not service.wait_until(lambda: all(map(status.is_connected, databases)), service.CONNECT_S):
        raise ServiceError(
            "this member has no majority, which a removal needs. Bring other members back, "
            "or run `ovn-ctl recover-cluster` if they are lost"
        )
    names = _names(settings)
    addresses = _addresses(settings)
    matches = [address for address in addresses if wanted in (address, names.get(address))]
    if len(matches) != 1:
        listed = ", ".join(f"{names.get(address, '?')} ({address})" for address in addresses)
        raise ServiceError(f"{wanted} is not the name or address of exactly one member: {listed}")
    (address,) = matches

    context = _context(folders)
    for database in databases:
        others = [other for other in _addresses_of(database) if other != address]
        if not others:
            raise ServiceError(f"{wanted} is the only member")
        absent = [other for other in others if status.absence(other, database.name, context)]
        if 2 * len(absent) >= len(others):
            raise ServiceError(
                f"without {wanted}, the cluster would have no majority; first repair or remove {', '.join(absent)}"
            )
    for database in databases:
        kick(database, tls_remote(address, RAFT_PORTS[database.name]))
    if address == member.address:
        service.wait_until(lambda: not service.pid_of(databases[0].server), REMOVAL_S)
    say(f"Removed {wanted} from the cluster. It still has the CAs' keys, so erase its {folders.settings}.")
    warn_of_two(len(addresses) - 1)


def kick(database: Database, raft_address: str) -> None:
    """Remove a server from a database's cluster, and wait until that is done."""
    is_own = raft_address == status.status_of(database).address

    def is_gone() -> bool:
        if is_own:
            try:
                return status.has_left(database)
            except ServiceError:
                return not service.pid_of(database.server)
        return all(each.address != raft_address for each in status.status_of(database).members)

    def request() -> bool:
        if is_gone():
            return True
        # A request is lost if the leader changes, as it does when it is the one to be removed.
        with suppress(ServiceError):
            service.ask(database.server, "cluster/kick", database.schema, raft_address)
        return service.wait_until(is_gone, service.EXIT_S)

    if not service.wait_until(request, REMOVAL_S):
        raise ServiceError(f"{raft_address} has not left {database.schema} in {REMOVAL_S:.0f} s; run this again")


def recover_cluster(settings: Settings, folders: Folders) -> None:
    """Make this member of a cluster without a majority a single central node, with the rows that it has."""
    member = read_member(folders)
    files = [settings[f"db-{name}-file"] for name in DATABASES]
    if member and member.has_left:
        raise ServiceError("this machine has been removed from its cluster; run this on a member")
    if not all(map(os.path.exists, files)):
        raise ServiceError(f"{' or '.join(files)} is missing; run this on a member that has its databases")
    if not member and not any(map(is_clustered, files)) and service.pid_of(Southbound(settings).server):
        raise ServiceError("this central node is not in a cluster")
    if member and not settings.is_on("force"):
        refuse_living_cluster(member.others, _context(folders))
    if not settings.is_on("force") and all(status.is_connected(Database(settings, name)) for name in DATABASES):
        raise ServiceError("the cluster has a majority; use `ovn-ctl remove-member`, or --force to leave it anyway")
    become_single(settings, folders, central_node.daemon_options(settings))
    say("This machine is now the only central node. Add members again with `ovn-ctl invite --central NAME`.")
    warn("Warning: do not start the lost members with their old databases, because two of them could form a majority.")


def refuse_living_cluster(addresses: tuple[str, ...], context: ssl.SSLContext) -> None:
    """Refuse to make a second central node beside a cluster that works, because the hosts would split between them."""
    for address in addresses:
        if not any(status.absence(address, name, context) for name in DATABASES):
            raise ServiceError(
                f"the cluster still has a majority at {address}. Replace this member with `ovn-ctl remove-member` and "
                "`ovn-ctl invite --central` there, or add --force to make it a separate central node"
            )


def become_single(settings: Settings, folders: Folders, options: list[str]) -> None:
    """Restart a member as a single node. Without the member's file, no server starts on a clustered database, so an
    interruption loses nothing.
    """
    member = read_member(folders)
    central_node.ovn_ctl("stop_northd", *options)
    end_membership(settings, folders)
    for name in DATABASES:
        make_standalone(settings[f"db-{name}-file"], say)
    central_node.ovn_ctl("start_northd", *central_node.without_cluster(options))
    forget_cluster(settings, member.address if member else "")


def end_membership(settings: Settings, folders: Folders) -> None:
    """Delete what makes the stopped daemons start as a member: the member's file, or the options of their unit."""
    member_file(folders).unlink(missing_ok=True)
    removed = dict.fromkeys(filter(central_node.is_cluster_option, settings.options), "")
    systemd.replace_options(Southbound(settings).server, settings, removed)


def forget_cluster(settings: Settings, address: str) -> None:
    """Delete the shared records of a former cluster, and direct the hosts to the single node at `address`."""
    southbound = Southbound(settings)
    of_certificates = shared_records.REVOKED, shared_records.ISSUED, shared_records.CLIENT
    kinds = *of_certificates, shared_records.CONTACT, MEMBER, GlobalIds.ovn_remotes
    records = [key for key in read_records(southbound) if key.startswith(kinds)]
    port = southbound.port_for_hosts(address) if address else 0
    write_records(southbound, {GlobalIds.ovn_remotes: tls_remote(address, port)} if port else {}, records)
    # A host on this machine has seen the cluster's index, and would refuse the lower one of a later cluster.
    with suppress(ServiceError):
        commands.run("ovn-appctl", "--timeout=5", "-t", "ovn-controller", "sb-cluster-state-reset")
