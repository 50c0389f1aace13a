"""Renewal of certificates: `ovn-ctl renew-central`, `renew-host` and `list-certificates`.

A renewed certificate has the same key and name as the old one. So a CA's old and new certificates verify the same
peers, machines can renew in any order, and each file can be replaced on its own.
"""

from __future__ import annotations

import os
import ssl
import time
from collections.abc import Callable
from pathlib import Path

from pyovn.cli.services.settings import Folders, Settings
from pyovn.core.tls_settings import EXPIRY_WARNING_S, format_time
from pyovn.runtime import pki
from pyovn.runtime.certificates import Certificate, is_revoked, read_certificate
from pyovn.runtime.io.folders import make_folders
from pyovn.runtime.io.whole_files import write_whole
from pyovn.services import invitation_server, join
from pyovn.services.authorities import CENTRAL, HOSTS, Authorities
from pyovn.services.cluster.shared_records import RENEWED, catch_up, write_records
from pyovn.services.commands import ServiceError, say
from pyovn.services.invitation import Application, Welcome
from pyovn.services.invitation_server import Record
from pyovn.services.invite import MAX_VALID_S, address_for_hosts, given_address
from pyovn.services.northbound_clients import NorthboundClients
from pyovn.services.open_invitations import NO_RENEWAL, Invitations
from pyovn.services.southbound import ROLE, Southbound, number_of
from pyovn.services.tunnel_endpoint import hosts_in, is_own


def renew_central(settings: Settings, folders: Folders) -> None:
    """Renew the certificates of both CAs and of the central node, and let hosts renew theirs for
    `--valid-for` seconds.
    """
    seconds = number_of(settings, "valid-for", MAX_VALID_S)
    port = number_of(settings, "invite-port", 65535)
    address = given_address(settings)
    southbound = Southbound(settings)
    authorities = Authorities.of(folders)
    invitations = Invitations(authorities)
    authorities.need_keys()
    if southbound.is_member:
        catch_up(southbound)
    with authorities.locked():
        if names := sorted({invitation.names[0] for invitation in invitations.unused().values()}):
            raise ServiceError(
                f"the tokens for {', '.join(names)} need the current certificate; use or cancel them first"
            )
        if not (files := southbound.tls_files(authorities)):
            raise ServiceError("the southbound database does not use TLS; `ovn-ctl invite` enables it")
        key, certificate, trusted = files
        # Listen at the addresses of earlier invitations, because hosts look for the renewal server at the address of
        # their southbound remote. If this node has none of them any more, hosts use its new address.
        known = sorted({known for known, _ in invitation_server.known_ends(invitations)})
        if not address and not any(map(is_own, known)):
            known.append(southbound.member_address or address_for_hosts(southbound.tls_listeners(ROLE)))
        make_folders(folders.logs)
        for each in [address] if address else known:
            invitation_server.start(
                invitations, (each, port), Record(key, certificate), folders.logs, is_resumed=not address
            )
        before = authorities.ca_cert(HOSTS).read_text()
        renewed_at = int(time.time())
        renew_own(authorities, key, certificate, say)
        if before in (text := Path(trusted).read_text()):
            _replace(Path(trusted), text.replace(before, authorities.ca_cert(HOSTS).read_text()))
        invitations.allow_renewals(time.time() + seconds)
    if southbound.is_member:
        write_records(southbound, {RENEWED: str(renewed_at)})
    say(f"Within {seconds} s, run `ovn-ctl renew-host` on every host. It connects to port {port} of this node.")


def renew_own(authorities: Authorities, key: str, certificate: str, report: Callable[[str], object]) -> None:
    """Renew the certificates of both CAs and of this node. The caller holds the CAs' lock."""
    for kind in (CENTRAL, HOSTS):
        _replace(authorities.ca_cert(kind), pki.renewed_authority(authorities.folder, kind), report=report)
    if (clients := NorthboundClients(authorities)).ca_cert.exists():
        clients.write_ca_cert()
    _replace(Path(certificate), pki.renewed(certificate, key, authorities.folder, CENTRAL), key, report)


def renew_host(settings: Settings, folders: Folders) -> None:
    """Renew this host's certificate and fetch the current CA certificates, from the central node that has the CAs'
    keys. That is the node in `--db-sb-addr`, or else one of the host's southbound servers or the node that issued its
    last certificate.
    """
    port = number_of(settings, "invite-port", 65535)
    given = given_address(settings)
    key, certificate, central_ca, host_ca = join.tls_files(Path(folders.settings).absolute())
    record = certificate.with_name(join.CENTRAL_ADDRESS)
    recorded = record.read_text().split() if record.exists() else []
    if not certificate.exists() or not (servers := [given] if given else _southbound_servers(settings) + recorded):
        raise ServiceError("this host has not joined by an invitation")
    if not os.access(certificate.parent, os.W_OK):
        raise ServiceError(f"{certificate.parent}: Permission denied")
    own = read_certificate(certificate)
    if min(own.ends, read_certificate(central_ca).ends) < time.time():
        raise ServiceError(
            f"the certificates have expired; run `ovn-ctl invite --replace {own.name}` on the central node"
        )
    context = join.client_context()
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_verify_locations(central_ca)
    context.load_cert_chain(certificate, key)
    server, welcome = _ask_any(
        list(dict.fromkeys(servers)), port, context, Application("", pki.request_for(key, own.name))
    )
    _replace(central_ca, welcome.central_authority)
    _replace(host_ca, welcome.host_authority)
    _replace(certificate, welcome.certificate, key)
    if [server] != recorded:
        write_whole(record, f"{server}\n", is_private=False)


def _southbound_servers(settings: Settings) -> list[str]:
    return hosts_in(join.external_id(settings, "ovn-remote"), "ssl")


def _ask_any(servers: list[str], port: int, context: ssl.SSLContext, application: Application) -> tuple[str, Welcome]:
    """Try each server until one renews the certificate, because only one has the CAs; returns that server and its
    answer.
    """
    failures = []
    for server in servers:
        try:
            return server, join.exchange(Welcome, (server, port), context, application)
        except ConnectionRefusedError:
            continue
        except ServiceError as error:
            failures.append(str(error))
    hint = (
        f"This host asked {', '.join(servers)}; if the CAs are on another node, give its address with --db-sb-addr=IP"
    )
    raise ServiceError("; ".join(failures) or f"{NO_RENEWAL}. {hint}")


def _replace(file: Path, certificate: str, key: str | Path = "", report: Callable[[str], object] = say) -> None:
    """Write a renewed certificate, and touch its key, because upstream's daemons reload a certificate only when the key
    has changed too.
    """
    write_whole(file.resolve(), certificate, is_private=False)
    if key:
        os.utime(key)
    report(f"{file} is now valid until {format_time(read_certificate(file).ends)}.")


def list_certificates(settings: Settings, folders: Folders) -> None:
    """Print when the certificates expire: those of the CAs and the central node, and the latest certificate of each
    host.
    """
    authorities = Authorities.of(folders)
    authorities.need_keys()
    southbound = Southbound(settings)
    revocations = authorities.revocations()
    own = (*map(authorities.ca_cert, (CENTRAL, HOSTS)), *map(Path, southbound.tls_files(authorities)[1:2]))
    lines = {str(file): _validity(read_certificate(file)) for file in own}
    hosts = dict.fromkeys(southbound.hostnames(), "no certificate is recorded")
    hosts |= dict.fromkeys(revocations, "revoked")
    hosts |= {each.name: _validity(each) for each in authorities.issued() if not is_revoked(each, revocations)}
    clients = NorthboundClients(authorities).valid().values()
    for each in sorted(clients, key=lambda client: client.ends):
        hosts[f"{each.name} (northbound)"] = _validity(each)
    for name, state in (*lines.items(), *sorted(hosts.items())):
        say(f"{name}: {state}")


def _validity(certificate: Certificate) -> str:
    left_s = certificate.ends - time.time()
    end = format_time(certificate.ends)
    if left_s < 0:
        return f"expired at {end}"
    if left_s < EXPIRY_WARNING_S:
        return f"valid until {end}, which is soon"
    return f"valid until {end}"
