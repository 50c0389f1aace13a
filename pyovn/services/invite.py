"""`ovn-ctl invite HOST`: enables TLS and RBAC on the southbound database, and creates a one-time token with which HOST
gets a certificate. Northbound clients and new members get theirs in the same way.

Also `list-invitations` and `cancel-invitation`.
"""

from __future__ import annotations

import os
import shlex
import time
from collections.abc import Sequence
from contextlib import suppress
from ipaddress import ip_address

from pyovn.cli.services.settings import Folders, Settings
from pyovn.core.tls_settings import format_time
from pyovn.packet.address_list import parse_ip
from pyovn.runtime import pki
from pyovn.runtime.certificates import read_certificate
from pyovn.runtime.io.folders import make_folders
from pyovn.services import invitation_server, keys
from pyovn.services.authorities import CENTRAL, HOSTS, Authorities
from pyovn.services.cluster import shared_records
from pyovn.services.cluster.member import tls_remote
from pyovn.services.commands import ServiceError, say, warn
from pyovn.services.invitation import CLIENT, HOST, HOST_NAME, MEMBER, PORT, Token, fingerprint_of, format_token
from pyovn.services.invitation_server import Record
from pyovn.services.listener_warnings import ovn_listener_warnings, switch_listener_warnings
from pyovn.services.northbound_clients import ALL_HOSTS
from pyovn.services.open_invitations import Invitation, Invitations
from pyovn.services.southbound import ROLE, Northbound, Southbound, bound_address, number_of
from pyovn.services.tunnel_endpoint import ANY_OTHER_HOSTS, check_options, hosts_in, is_own, source_address

OPTIONS = {
    "valid-for": "3600",
    "invite-port": str(PORT),
    "invite-remote": "",
    "replace": "no",
    "central": "no",
    "northbound": "no",
}
"""The options of `ovn-ctl invite`, with their defaults."""
MAX_VALID_S = 366 * 86400


def named_host(settings: Settings) -> str:
    """The HOST argument of a command, validated."""
    if len(settings.words) != 2 or not HOST_NAME.match(settings.words[1]):
        raise ServiceError(f"{settings.words[0]} needs the host's name: up to 64 letters, digits, dots and dashes")
    return settings.words[1]


def invite(settings: Settings, folders: Folders) -> None:
    """Invite a host or a northbound client."""
    name = named_host(settings)
    if name == ALL_HOSTS:
        raise ServiceError(f"the name {ALL_HOSTS} is reserved")
    open_invitation(settings, folders, name, CLIENT if settings.is_on("northbound") else HOST)


def open_invitation(
    settings: Settings, folders: Folders, host: str, kind: str, cluster_options: Sequence[str] = ()
) -> None:
    """Enable TLS if necessary, open an invitation, and print its token.

    With `cluster_options`, using the token runs `ovn-ctl create-cluster` with them.
    """
    seconds = number_of(settings, "valid-for", MAX_VALID_S)
    port = number_of(settings, "invite-port", 65535)
    check_options(settings["invite-remote"], "", "")
    given = given_address(settings)
    southbound = Southbound(settings)
    database = Northbound(settings) if kind == CLIENT else southbound
    authorities = Authorities.of(folders)
    invitations = Invitations(authorities)
    if southbound.is_member:
        shared_records.catch_up(southbound)
    hostnames = southbound.hostnames()
    if kind == CLIENT and database.members and not database.is_member:
        raise ServiceError("--northbound does not work in a cluster that is configured by options")
    with keys.readable_by_all():
        make_folders(folders.settings, folders.logs)
    with authorities.locked():
        if authorities.ca_cert(HOSTS).exists():
            authorities.need_keys()
        names = _names(host, hostnames) if kind == HOST else [host]
        use = _use_of(names, hostnames, authorities) if kind == HOST else ""
        listeners = database.tls_listeners(database.role)
        members = hosts_in(",".join(southbound.members), "tcp", "ssl")
        servers = hosts_in(settings["invite-remote"], "ssl") or members
        address = given or southbound.member_address or address_for_hosts(southbound.tls_listeners(ROLE), servers)
        listening_port = database.listening_port(listeners, address)
        db_port = listening_port or database.free_port(address, listeners)
        if port == db_port:
            raise ServiceError(
                f"the ports of the database (--db-{database.name}-port) and of invitations (--invite-port) must "
                f"differ; both are {port}"
            )
        invitation_server.check_available(invitations, (address, port))
        replaces_ca = authorities.ca_cert(CENTRAL).exists() and not authorities.ca_cert(HOSTS).exists()
        key, certificate = southbound.enable_tls(authorities)
        if read_certificate(certificate).ends < time.time():
            raise ServiceError(f"{certificate} has expired; run `ovn-ctl renew-central` first")
        if isinstance(database, Northbound):
            database.enable_tls(authorities)
        if not listening_port:
            database.listen(address, db_port, listeners)
        invitation_server.start(invitations, (address, port), Record(key, certificate), folders.logs)
        servers = sorted(members) if address in members else [address]
        remote = settings["invite-remote"] or ",".join(tls_remote(server, db_port) for server in servers)
        command = shlex.join(("create-cluster", address, *cluster_options)) if cluster_options else ""
        expires = time.time() + seconds
        secret = invitations.add(Invitation(" ".join(names), remote, expires, settings.is_on("replace"), kind, command))
        fingerprint = fingerprint_of(pki.der_of(certificate))
    for target in southbound.tls_listeners(""):
        warn(f"Warning: {target} has no RBAC role, so a host that connects there can write every row.")
    if len(members) > len(servers) and not settings["invite-remote"] and kind != MEMBER:
        warn(
            f"Warning: {host} will use only this member, because the cluster knows the others' addresses only on "
            "another network. For failover, invite it again with all members in --invite-remote."
        )
    if kind == HOST:
        _warn_of_unserved(southbound, host, remote, address)
    if isinstance(database, Northbound) and database.accepts_hosts(authorities):
        warn(
            "Warning: the northbound database still accepts every host's certificate. "
            f"When all its clients have their own, run `ovn-ctl remove-host {ALL_HOSTS}`."
        )
    for line in (*ovn_listener_warnings(settings), *switch_listener_warnings(settings)):
        warn(line)
    if replaces_ca:
        warn(
            "Warning: the hosts' CA was missing, so a new one was created. "
            "It refuses earlier certificates, so invite all hosts again."
        )
    if use and not settings.is_on("replace"):
        warn(
            f"Warning: the name is in use: {use}. Its certificates stay valid. "
            "To revoke them, invite it with --replace instead."
        )
    if settings.is_on("replace") and (gap := southbound.revocation_gap(authorities)):
        warn(f"Warning: earlier certificates of {host} remain valid: {gap}.")
    if kind == MEMBER:
        warn(f"Within {seconds} s, run `ovn-ctl --enable join TOKEN` on {host}. The token gives away the CAs' keys.")
    else:
        warn(
            f"Within {seconds} s, run `ovn-ctl join TOKEN` on {host}. "
            f"It connects to port {port} of {address}, and then to {remote}."
        )
    say(format_token(Token(host, address, port, fingerprint, secret, kind)))


def _warn_of_unserved(southbound: Southbound, host: str, remote: str, address: str) -> None:
    if unserved := southbound.unserved(remote, address):
        warn(
            f"Warning: the southbound database does not listen for hosts at {', '.join(unserved)}. Unless relays or "
            f"proxies do, {host} cannot connect there. "
            f"The database listens at {', '.join(southbound.tls_listeners(ROLE))}."
        )


def _names(host: str, hostnames: dict[str, str]) -> list[str]:
    """The names for which the token's holder may get a certificate.

    These are `host` and, if exactly one chassis has `host` as its hostname, that chassis's name, because an existing
    host keeps its chassis name.
    """
    named = (
        []
        if host in hostnames
        else [name for name, hostname in hostnames.items() if hostname == host and HOST_NAME.match(name)]
    )
    return [host, *named[: len(named) == 1]]


def _use_of(names: list[str], hostnames: dict[str, str], authorities: Authorities) -> str:
    """How one of an invitation's names is already in use; empty if none is."""
    host = names[0]
    certified = authorities.certified_names()
    if host in hostnames:
        return f"the chassis {host} exists, with the hostname {hostnames[host] or '(none)'}"
    return next((f"{name} has a valid certificate" for name in names if name in certified), "")


def given_address(settings: Settings) -> str:
    """The address in `--db-sb-addr`; empty if it is the wildcard address."""
    try:
        given = ip_address(settings["db-sb-addr"].strip("[]"))
    except ValueError:
        raise ServiceError(f"--db-sb-addr: {settings['db-sb-addr']} is not an IP address") from None
    return "" if given.is_unspecified else str(given)


def address_for_hosts(listeners: list[str], servers: Sequence[str] = ()) -> str:
    """The address at which hosts reach the central node: the address that the first TLS listener is bound to, or else
    the source address of the default route, or else this node's address among `servers`.
    """
    if listeners and not ip_address(bound := bound_address(listeners[0])).is_unspecified:
        return bound
    try:
        return source_address(ANY_OTHER_HOSTS[0])
    except ServiceError:
        if own := [host for host in servers if parse_ip(host) is not None and is_own(host)]:
            return own[0]
        raise ServiceError("give the address at which hosts reach this node with --db-sb-addr=IP") from None


def list_invitations(settings: Settings, folders: Folders) -> None:
    """Print the unused invitations, and until when hosts can renew their certificates."""
    invitations = _readable(folders)
    for invitation in sorted(invitations.unused().values()):
        purpose = "a member" if invitation.kind == MEMBER else invitation.remote
        say(f"{' or '.join(invitation.names)}: valid until {format_time(invitation.expires)}, for {purpose}")
    if end := invitations.renewals_end():
        say(f"Hosts can renew their certificates until {format_time(end)}.")


def cancel_invitation(settings: Settings, folders: Folders) -> None:
    """Make the unused tokens for a host invalid."""
    host = named_host(settings)
    invitations = _readable(folders)
    count = 0
    if invitations.folder.exists():
        with invitations.authorities.locked():
            count = invitations.cancel(host)
    if not count:
        raise ServiceError(f"there is no unused invitation for {host}")
    noun = "invitations" if count > 1 else "invitation"
    say(f"Cancelled {count} {noun} for {host}.")


def _readable(folders: Folders) -> Invitations:
    """The invitations.

    Raises `PermissionError` if their directory is unreadable, where a glob would silently find nothing.
    """
    invitations = Invitations(Authorities.of(folders))
    with suppress(FileNotFoundError):
        os.listdir(invitations.folder)
    return invitations
