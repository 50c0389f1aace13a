"""`ovn-ctl remove-host HOST`: revokes a host's certificates, cancels its invitations and deletes its chassis."""

from __future__ import annotations

from pyovn.cli.services.settings import Folders, Settings
from pyovn.services.authorities import Authorities
from pyovn.services.cluster import shared_records
from pyovn.services.commands import ServiceError, say, warn
from pyovn.services.invitation import HOST_NAME
from pyovn.services.invite import named_host
from pyovn.services.listener_warnings import ovn_listener_warnings
from pyovn.services.northbound_clients import NorthboundClients
from pyovn.services.open_invitations import Invitations
from pyovn.services.southbound import Southbound


def remove_host(settings: Settings, folders: Folders) -> None:
    """Remove a host.

    Its certificates are revoked before its chassis is deleted, so that the host cannot register again. An interrupted
    command can be repeated.
    """
    host = named_host(settings)
    southbound = Southbound(settings)
    authorities = Authorities.of(folders)
    if southbound.is_member:
        shared_records.catch_up(southbound)
    hostnames = southbound.hostnames()
    chassis = [host] if host in hostnames else sorted(name for name, hostname in hostnames.items() if hostname == host)
    if len(chassis) > 1:
        raise ServiceError(f"several chassis have the hostname {host}; name one of them: {', '.join(chassis)}")
    # A real host can be unknown here: a stopped host has no chassis, and earlier releases did not record certificates.
    # --force revokes such a host anyway.
    clients = NorthboundClients(authorities)
    recorded = {each.name for each in authorities.issued()} | authorities.revocations().keys() | clients.names()
    is_known = chassis or host in recorded
    if not is_known and not settings.is_on("force"):
        raise ServiceError(f"there is no chassis or recorded certificate for {host}; --force revokes the name anyway")
    if not chassis:
        authorities.need_keys()
    name = "".join(chassis) or host
    if not HOST_NAME.match(name):
        raise ServiceError(f"no invitation can have the chassis name {name!r}; use `ovn-sbctl chassis-del`")
    gap = (
        southbound.revocation_gap(authorities)
        if authorities.can_sign
        else f"{authorities.folder} has no CAs, so nothing is revoked"
    )
    if authorities.can_sign:
        with authorities.locked():
            # A host's northbound certificate may have its hostname, although its chassis has another name.
            for each in {name} | ({host} & clients.names()):
                authorities.revoke(each)
                Invitations(authorities).cancel(each)
            if clients.ca_cert.exists():
                clients.write_ca_cert()
        if southbound.is_member:
            _share_revocation(southbound, authorities)
        say(f"Revoked the certificates of {name}.")
    if chassis:
        southbound.ctl("--if-exists", "chassis-del", name)
        say(f"Deleted the chassis {name}.")
    if gap:
        warn(f"Warning: {name} can come back: {gap}.")
    for line in ovn_listener_warnings(settings):
        warn(line)


def _share_revocation(southbound: Southbound, authorities: Authorities) -> None:
    try:
        shared_records.exchange(southbound, authorities)
    except ServiceError as error:
        raise ServiceError(
            f"{error}. The revocation is stored here, and reaches the other members when this one has a majority again"
        ) from None
