"""Adds members: `ovn-ctl invite --central`, `create-cluster`, and `join` with a central node's token.

    first node                                   new member
    invite --central    checks, prints a token
                                                 join: checks, keeps a new key, sends its request
    answers with the CAs, runs create-cluster
                                                 waits for the cluster's ports, writes its files, starts its daemons

The first node is a cluster of one until the new member's servers have the data, so an earlier failure costs it nothing.
"""

from __future__ import annotations

import json
import os
import shutil
import socket
import ssl
from contextlib import suppress
from hashlib import sha256
from pathlib import Path
from tempfile import NamedTemporaryFile

from pyovn.cli.services import ovn
from pyovn.cli.services.daemon import Daemon
from pyovn.cli.services.settings import Folders, Settings
from pyovn.packet.address_list import is_loopback
from pyovn.runtime import pki
from pyovn.runtime.io.folders import make_folders
from pyovn.services import central_node, commands, identity, invitation_server, invite, join, keys, service, systemd
from pyovn.services.authorities import CENTRAL, HOSTS, Authorities
from pyovn.services.cluster import removal, status
from pyovn.services.cluster.member import (
    CLIENT_PORTS,
    DATABASES,
    RAFT_PORTS,
    Member,
    need_member,
    read_member,
    write_member,
)
from pyovn.services.commands import ServiceError, say, warn
from pyovn.services.database_files import is_clustered, set_aside
from pyovn.services.exclusive import exclusive
from pyovn.services.invitation import MEMBER, MemberWelcome, Token
from pyovn.services.northbound_clients import ALL_HOSTS, NorthboundClients
from pyovn.services.southbound import ROLE, Database, Northbound, Southbound, bound_address, number_of
from pyovn.services.tunnel_endpoint import is_own, source_address

JOIN_S = 120
"""The default time for the first node's restart, and then for the copy of the databases."""


def invite_member(settings: Settings, folders: Folders) -> None:
    """Check that this node can have a cluster, and print a token for a new member."""
    name = invite.named_host(settings)
    member = read_member(folders)
    if member:
        need_member(folders)
        if not status.is_connected(Southbound(settings)):
            raise ServiceError("this member is cut off from its cluster; `ovn-ctl list-members` shows the others")
        invite.open_invitation(settings, folders, name, MEMBER)
        return
    server = need_upstream_server(settings)
    _check_first_node(settings, folders)
    options = [f"--cluster-server={server}", *central_node.daemon_options(settings)]
    if settings.is_on("force"):
        options.append("--force")
    for target, role in Southbound(settings).rows("Connection", "target,role"):
        if not role:
            warn(
                f"Warning: in the cluster, a relay will serve the southbound listener {target}. Clients that insist "
                "on the leader, such as ovn-ic or another ovn-northd, cannot use it then."
            )
    invite.open_invitation(settings, folders, name, MEMBER, options)


def need_upstream_server(settings: Settings) -> str:
    """The absolute path of `--cluster-server`; `ServiceError` unless that is upstream's ovsdb-server."""
    given = settings["cluster-server"]
    server = os.path.abspath(shutil.which(given) or given)
    advice = "install Debian's openvswitch-common or your system's openvswitch, or name it with --cluster-server=FILE"
    if not os.path.exists(server):
        raise ServiceError(f"clusters need Open vSwitch's own ovsdb-server, and {given} is missing; {advice}")
    version = commands.run(server, "--version")
    if "pyovn" in version or "(Open vSwitch)" not in version:
        raise ServiceError(f"clusters need Open vSwitch's own ovsdb-server, which {given} is not; {advice}")
    return server


def _check_first_node(settings: Settings, folders: Folders) -> None:
    """Refuse a single node that would lose something as a member."""
    authorities = Authorities.of(folders)
    northbound = Northbound(settings)
    southbound = Southbound(settings)
    for database in (northbound, southbound):
        if not service.pid_of(database.server):
            raise ServiceError(f"{database.server.name} is not running")
        if database.members:
            raise ServiceError(
                'this cluster is configured by options; see "Clusters that are configured by options" in the guide'
            )
        if "state: backup" in service.ask(database.server, "ovsdb-server/sync-status"):
            raise ServiceError(f"{database.server.name} is a backup server, and cannot begin a cluster")
    central_node.need_running_options(settings, folders)
    _need_own_daemons(settings, folders)
    usual = [*authorities.central_files, str(authorities.ca_cert(HOSTS))]
    if southbound.tls_files(authorities) not in ([], usual):
        raise ServiceError(f"a cluster needs the southbound database's TLS files at {', '.join(usual)}")
    if northbound.accepts_hosts(authorities) and not settings.is_on("force"):
        raise ServiceError(
            "the northbound database accepts every host's certificate, and a cluster could not revoke one there. "
            f"Give its clients their own with `ovn-ctl invite --northbound NAME`, and run `ovn-ctl remove-host "
            f"{ALL_HOSTS}`. Or add --force to keep that access"
        )


def _need_own_daemons(settings: Settings, folders: Folders) -> None:
    """Refuse a machine on which `start_northd` could not start all daemons of a member."""
    if service.pid_of(ovn.server("sb-relay", settings)) and not read_member(folders):
        raise ServiceError("a relay runs on this machine, but a member needs its own; stop and disable the relay")
    parameters = Path(folders.settings, "ovn-northd-db-params.conf")
    if parameters.exists() or not settings.is_on("ovn-manage-ovsdb"):
        raise ServiceError(f"a member cannot have {parameters} or --ovn-manage-ovsdb=no")


def _need_free_ports(address: str) -> None:
    for port in (*RAFT_PORTS.values(), *CLIENT_PORTS.values()):
        invitation_server.listen(address, port).close()


def create_cluster(settings: Settings, folders: Folders) -> None:
    """Restart this single node as a cluster of one. If that fails, it becomes a single node again."""
    address = central_node.only_argument(settings, "ADDRESS")
    # Two tokens may be used at the same time.
    with exclusive([Daemon("the cluster", (), f"{folders.run}/create-cluster", "")], settings):
        options = central_node.daemon_options(settings)
        if read_member(folders):
            central_node.ovn_ctl("start_northd", *options)
        else:
            _create_cluster(address, options, settings, folders)


def _create_cluster(address: str, options: list[str], settings: Settings, folders: Folders) -> None:
    server = need_upstream_server(settings)
    _check_first_node(settings, folders)
    _need_free_ports(address)
    authorities = Authorities.of(folders)
    authorities.need_keys()
    with authorities.locked():
        Northbound(settings).enable_tls(authorities)
    for database in (Northbound(settings), Southbound(settings)):
        _share_listeners(database, address)
    if systemd.supervising_unit(Southbound(settings).server, settings):
        systemd.update_units("ovn-central")
    write_member(folders, Member(identity.short_hostname(), address, server))
    try:
        central_node.ovn_ctl("restart_northd", *options)
    except ServiceError:
        removal.become_single(settings, folders, options)
        raise


def _share_listeners(database: Database, address: str) -> None:
    """Take this node's address out of the listeners with TLS, because all members open the same ones."""
    for (_, uuid), target in database.rows("Connection", "_uuid,target"):
        if target.startswith("pssl:") and bound_address(target) == address:
            shared = f"pssl:{target.split(':')[1]}" + (":[::]" if ":" in address else "")
            database.ctl("set", "Connection", uuid, f'target="{shared}"')


def join_cluster(token: Token, settings: Settings, folders: Folders) -> None:
    """Make this machine a member of the token's cluster."""
    timeout_s = number_of(settings, "timeout", 86399) if "timeout" in settings.given else JOIN_S
    options = central_node.daemon_options(settings)
    digest = sha256(token.secret.encode()).hexdigest()
    key = Path(folders.settings, "joining-privkey.pem")
    member = read_member(folders)
    if not member or member.has_left or member.invitation != digest:
        address = invite.given_address(settings) or source_address(token.address)
        member = Member(token.host, address, need_upstream_server(settings), (token.address,), digest)
        _check_new_member(member, settings, folders)
        welcome = _redeem(token, key, member, timeout_s)
        central_node.ovn_ctl("stop_northd", *options)
        _install(welcome, key, settings, folders)
        others = dict.fromkeys((token.address, *welcome.members.split()))
        write_member(folders, member._replace(others=tuple(others)))

    central_node.ovn_ctl("start_northd", *options, *(["--enable"] if settings.is_on("enable") else []))
    databases = [Database(settings, name) for name in DATABASES]
    if not service.wait_until(lambda: all(map(status.is_connected, databases)), timeout_s):
        if not any(map(status.is_joining, databases)):
            raise ServiceError("this member has no majority now; `ovn-ctl list-members` shows the others")
        _withdraw(settings, folders, options)
        raise ServiceError(
            f"this machine has not joined in {timeout_s} s, so its daemons were stopped. All members must reach each "
            f"other's ports {RAFT_PORTS['nb']} and {RAFT_PORTS['sb']}; see {databases[1].server.log}"
        )
    _await_relay(settings, member.address, timeout_s)
    key.unlink(missing_ok=True)
    addresses = status.addresses_in(status.status_of(databases[1]))
    say(f"{member.name} is a member of the cluster of {', '.join(addresses)}.")
    removal.warn_of_two(len(addresses))
    if systemd.is_running() and not systemd.supervising_unit(databases[1].server, settings):
        warn("Warning: this member will not start at boot; run `ovn-ctl --enable start_northd`.")


def _check_new_member(member: Member, settings: Settings, folders: Folders) -> None:
    """Find the reasons why this machine cannot join, before it changes or uses the token."""
    if is_loopback(member.address):
        raise ServiceError(f"other machines cannot reach a member at {member.address}; run this on the new machine")
    if not is_own(member.address):
        raise ServiceError(f"--db-sb-addr: {member.address} is not an address of this machine")
    if status.is_connected(Southbound(settings)):
        raise ServiceError("this machine is already a member of a cluster; remove it from that one first")
    _need_own_daemons(settings, folders)
    join.need_space(Path(folders.settings), Path(folders.databases))
    if read_member(folders):
        return
    _need_free_ports(member.address)
    if _has_network(settings["db-nb-file"]) and not settings.is_on("force"):
        raise ServiceError(
            f"this machine is a central node with a network of its own; --force sets {settings['db-nb-file']} aside"
        )


def _has_network(file: str) -> bool:
    """Whether a northbound database's file may have switches or routers."""
    if not os.path.exists(file):
        return False
    if is_clustered(file):
        return True
    tables = "Logical_Switch", "Logical_Router"
    selects = [{"op": "select", "table": table, "where": [], "columns": ["name"]} for table in tables]
    results = json.loads(commands.run("ovsdb-tool", "query", file, json.dumps(["OVN_Northbound", *selects])))
    return any(result["rows"] for result in results)


def _redeem(token: Token, key: Path, member: Member, timeout_s: int) -> MemberWelcome:
    """Get the member's certificate and the CAs, and wait until the inviting node serves its cluster.

    The key is stored first, because a token that has been used works again only with the same key.
    """
    with keys.readable_by_all():
        make_folders(str(key.parent))
    if not key.exists():
        pki.new_key(key, pki.BITS)
    welcome = join.apply_as(MemberWelcome, token, pki.request_for(key, token.host))
    if member.address in welcome.members.split():
        raise ServiceError(
            f"the cluster has a member at {member.address}; run `ovn-ctl remove-member {member.address}` on another "
            "one, and then this command again"
        )
    with NamedTemporaryFile("w") as certificate:
        certificate.write(welcome.certificate)
        certificate.flush()
        context = status.member_context(key, certificate.name, welcome.central_authority)
    say(f"Waiting for the cluster at {token.address}.")
    if not service.wait_until(lambda: not _obstacle(token.address, context), timeout_s):
        raise ServiceError(
            f"cannot use the cluster at {token.address} ({_obstacle(token.address, context)}). Check the firewall, "
            "the clocks, and ovn-invitations.log there, and run this command again"
        )
    return welcome


def _obstacle(address: str, context: ssl.SSLContext) -> str:
    """Why this machine could not join both databases of the member at an address; empty if it could."""
    for name in DATABASES:
        if reason := status.absence(address, name, context):
            return reason
        try:
            context.wrap_socket(socket.create_connection((address, RAFT_PORTS[name]), status.CONTACT_S)).close()
        except OSError as error:
            return f"port {RAFT_PORTS[name]}: {error.strerror or error}"
    return ""


def _install(welcome: MemberWelcome, key: Path, settings: Settings, folders: Folders) -> None:
    """Set the machine's databases aside, and write its certificates and the CAs."""
    for name in DATABASES:
        set_aside(settings[f"db-{name}-file"], say)
    authorities = Authorities.of(folders)
    own_key, certificate = map(Path, authorities.central_files)
    files = {
        own_key: key.read_text(),
        certificate: welcome.certificate,
        authorities.ca_key(HOSTS): welcome.host_key,
        authorities.ca_key(CENTRAL): welcome.central_key,
        authorities.ca_cert(HOSTS): welcome.host_authority,
        authorities.ca_cert(CENTRAL): welcome.central_authority,
    }
    with keys.readable_by_all(), authorities.locked():
        hosts_ca = authorities.ca_key(HOSTS)
        if hosts_ca.exists() and hosts_ca.read_text() != welcome.host_key:
            # The clients and revocations of another cloud must not reach this one.
            set_aside(str(authorities.folder), say)
        for kind in (HOSTS, CENTRAL):
            pki.make_layout(authorities.folder, kind)
        for file, text in files.items():
            central_node.replace_text(file, text)
        NorthboundClients(authorities).write_ca_cert()


def _await_relay(settings: Settings, address: str, timeout_s: int) -> None:
    southbound = Southbound(settings)
    if not (port := southbound.port_for_hosts(address)):
        return

    def is_open() -> bool:
        with suppress(OSError), socket.create_connection((address, port), status.CONTACT_S):
            return True
        return False

    if not service.wait_until(is_open, timeout_s):
        targets = ", ".join(southbound.tls_listeners(ROLE))
        raise ServiceError(f"this member does not listen for hosts at {targets}; `ovn-ctl status_northd` may say why")


def _withdraw(settings: Settings, folders: Folders, options: list[str]) -> None:
    """Leave the clusters that this machine has joined, which would otherwise need it for their majority."""
    for database in (Database(settings, name) for name in DATABASES):
        with suppress(ServiceError):
            if status.is_connected(database):
                removal.kick(database, status.status_of(database).address)
    central_node.ovn_ctl("stop_northd", *options)
    if member := read_member(folders):
        write_member(folders, member._replace(has_left=True))
