"""The work of `ovn-member`, the daemon that keeps a member in step with its cluster.

Each round compares the wanted state with the present one, so a round that fails needs no repair.
"""

from __future__ import annotations

import logging
import os
import time
from contextlib import suppress

from pyovn.cli.services import ovn
from pyovn.cli.services.daemon import Daemon
from pyovn.cli.services.settings import Folders, Settings
from pyovn.cli.services.units import UPKEEP
from pyovn.core.management import SET_REMOTES
from pyovn.core.number import whole_number
from pyovn.ovsdb.client.cluster_status import ClusterStatus
from pyovn.runtime.certificates import Revocation, read_certificate
from pyovn.schemas.sb_settings import GlobalIds
from pyovn.services import commands, renewal, service
from pyovn.services.authorities import CENTRAL, HOSTS, Authorities
from pyovn.services.cluster import daemons, shared_records
from pyovn.services.cluster.member import CLIENT_PORTS, DATABASES, Member, need_member, write_member
from pyovn.services.cluster.shared_records import MEMBER, RENEWED, read_records, with_prefix, write_records
from pyovn.services.cluster.status import addresses_in, has_left, status_of
from pyovn.services.northbound_clients import NorthboundClients
from pyovn.services.open_invitations import Invitations
from pyovn.services.southbound import Database, Southbound

RENEWAL_S = 90 * 86400
"""A member renews its certificates this long before one expires, which is before `pyovn doctor` warns."""
PATIENCE_S = 1.0

log = logging.getLogger("member")


class Upkeep:
    """Remembers what the last rounds have done, so that an idle round is cheap."""

    def __init__(self, settings: Settings, folders: Folders) -> None:
        self._settings = settings
        self._folders = folders
        self._southbound = Southbound(settings)
        self._authorities = Authorities.of(folders)
        self._clients = NorthboundClients(self._authorities)
        self._exchanged: object = None
        self._disconnected: set[str] = set()
        self._told_northd: object = None

    def run_round(self) -> None:
        member = need_member(self._folders)
        try:
            status = status_of(self._southbound)
        except commands.ServiceError:
            if not has_left(self._southbound):
                raise
            self._retire(member)
            return
        if status.fault or not status.leader:
            self._renew({})
            return
        missing = self._missing_remotes()
        if missing:
            shared_records.catch_up(self._southbound)
        records = read_records(self._southbound)
        self._exchange(records)
        for server, remote in missing:
            # A server refuses until it has its database.
            with suppress(commands.ServiceError):
                service.ask(server, "ovsdb-server/add-remote", remote, patience_s=PATIENCE_S)
        member = self._follow_members(member, status)
        self._publish(member, status, records)
        self._renew(records)
        self._tell_northd(member)

    def _retire(self, member: Member) -> None:
        log.info("this member has been removed from its cluster, so its daemons stop")
        write_member(self._folders, member._replace(has_left=True))
        paths = [f"--{name}={self._settings[name]}" for name in self._settings.given]
        commands.run_apart("ovn-ctl", "stop_northd", *paths, log=f"{self._folders.logs}/{UPKEEP}.log")

    def _missing_remotes(self) -> list[tuple[Daemon, str]]:
        """The servers for clients and hosts that do not listen yet, each with the remote that it lacks.

        They start like that, because certificates may have been revoked while this member was down.
        """
        wanted = (
            (Database(self._settings, "nb").server, "db:OVN_Northbound,NB_Global,connections"),
            (daemons.relay(self._settings, self._folders), "db:OVN_Southbound,SB_Global,connections"),
        )
        missing = []
        for server, remote in wanted:
            # A server that is stopped or busy must not hold up the rest of the round.
            with suppress(commands.ServiceError):
                if remote not in service.ask(server, "ovsdb-server/list-remotes", patience_s=PATIENCE_S).split():
                    missing.append((server, remote))
        return missing

    def _exchange(self, records: dict[str, str]) -> None:
        authorities = self._authorities
        files = authorities.revocation_file, authorities.issued_folder, self._clients.folder
        state = records, [os.stat(file).st_mtime_ns for file in files if os.path.exists(file)]
        if state == self._exchanged:
            return
        is_new_member = self._exchanged is None and not os.path.exists(authorities.revocation_file)
        revocations = shared_records.exchange(self._southbound, authorities)
        if revocations and not is_new_member:
            self._complete_removals(revocations)
        # Upstream's server verifies a client only when it connects.
        revoked = self._clients.texts().keys() - self._clients.valid().keys()
        if revoked - self._disconnected:
            service.ask(Database(self._settings, "nb").server, "ovsdb-server/reconnect")
        self._disconnected = revoked
        self._exchanged = state

    def _complete_removals(self, revocations: dict[str, Revocation]) -> None:
        """Do what `remove-host` on another member could not do here."""
        with self._authorities.locked():
            for name, entry in revocations.items():
                log.info("certificates of %s have been revoked", name)
                Invitations(self._authorities).cancel(name, made_before=entry.until)
        # A host that was connected to this member may have registered again before its revocation arrived.
        removed = revocations.keys() - self._authorities.certified_names()
        for name in removed & self._southbound.hostnames().keys():
            self._southbound.ctl("--if-exists", "chassis-del", name)

    def _follow_members(self, member: Member, status: ClusterStatus) -> Member:
        others = tuple(address for address in addresses_in(status) if address != member.address)
        if others != member.others:
            member = member._replace(others=others)
            write_member(self._folders, member)
            log.info("the members are now %s", ", ".join(member.addresses))
        return member

    def _publish(self, member: Member, status: ClusterStatus, records: dict[str, str]) -> None:
        """Publish this member's name. The leader, whose list of members is the latest, also publishes that."""
        wanted = {MEMBER + member.address: member.name}
        gone = []
        if status.leader == status.address:
            gone = [MEMBER + address for address in with_prefix(records, MEMBER) if address not in member.addresses]
            if port := self._southbound.port_for_hosts(member.address):
                wanted[GlobalIds.ovn_remotes] = member.remotes(port)
        write_records(self._southbound, {key: each for key, each in wanted.items() if records.get(key) != each}, gone)

    def _renew(self, records: dict[str, str]) -> None:
        """Renew the member's certificates if one expires soon, or if another member has run `renew-central`."""
        authorities = self._authorities
        key, certificate = authorities.central_files
        files = certificate, authorities.ca_cert(CENTRAL), authorities.ca_cert(HOSTS)
        present = [read_certificate(file) for file in files]
        now = time.time()
        renewed_at = whole_number(records.get(RENEWED, ""))
        if not any(each.ends < now + RENEWAL_S or each.begins < renewed_at <= now for each in present):
            return
        with authorities.locked():
            # A token names the present certificate.
            if not Invitations(authorities).unused():
                renewal.renew_own(authorities, key, certificate, log.info)

    def _tell_northd(self, member: Member) -> None:
        northd = ovn.northd(self._settings, self._folders)
        state = service.pid_of(northd), member.addresses
        if state != self._told_northd:
            # If it is stopped, busy or upstream's, try again in the next round. It gets the list at its start too.
            with suppress(commands.ServiceError):
                remotes = (member.remotes(CLIENT_PORTS[name]) for name in DATABASES)
                service.ask(northd, SET_REMOTES, *remotes, patience_s=PATIENCE_S)
                self._told_northd = state
