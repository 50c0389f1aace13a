"""The invitations that have not been used yet, and the answers to hosts' certificate requests.

An invitation is a file named after the digest of its secret. Using the invitation deletes the file, so it works only
once. A member's invitation stays instead, and works again for the same key, so that an interrupted `join` can go on.

The file `renewal` has the same format. Until it expires, hosts can renew their certificates, and authenticate
with their current certificate instead of a secret.
"""

from __future__ import annotations

import math
import os
import secrets
import shlex
import time
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple

from pyovn.runtime import pki
from pyovn.runtime.certificates import Certificate, is_revoked
from pyovn.runtime.io.whole_files import write_whole
from pyovn.services import command_line, commands
from pyovn.services.authorities import CENTRAL, HOSTS, Authorities
from pyovn.services.cluster.member import read_member
from pyovn.services.commands import ServiceError
from pyovn.services.invitation import CLIENT, HOST, MEMBER, Application, MemberWelcome, Refusal, Welcome, decode, encode
from pyovn.services.northbound_clients import NorthboundClients

LOG = "ovn-invitations.log"
UNKNOWN = "the invitation is unknown, has been used, has been cancelled, or has expired"
NO_RENEWAL = "the central node accepts no renewals now; run `ovn-ctl renew-central` there first"


class Invitation(NamedTuple):
    host: str
    """The host name in the token. If that is the hostname of an existing chassis, a space and the chassis
    name follow.
    """
    remote: str
    expires: float
    replaces: bool = False
    """Whether using the invitation revokes the earlier certificates for the name."""
    kind: str = HOST
    command: str = ""
    """For the first member that a single node invites: the arguments with which `ovn-ctl` creates the cluster, as shell
    words.
    """
    holder: str = ""
    """For a member that has used the invitation: the digest of its request."""

    @property
    def names(self) -> list[str]:
        """The names that the host may request its certificate for."""
        return self.host.split()


class _EarlierInvitation(NamedTuple):
    """The format of earlier releases.

    Their invitations always replace, because those for a name in use needed --replace.
    """

    host: str
    remote: str
    expires: float


@dataclass(frozen=True, slots=True)
class Invitations:
    """The open invitations of a central node. Callers that change them hold the lock of the CAs."""

    authorities: Authorities

    @property
    def folder(self) -> Path:
        """The directory of the invitations."""
        return self.authorities.folder / "invitations"

    @property
    def _renewal(self) -> Path:
        return self.folder / "renewal"

    def add(self, invitation: Invitation) -> str:
        """Open an invitation; returns its secret."""
        secret = secrets.token_urlsafe(24)
        write_whole(self._file(secret), encode(invitation).decode(), is_private=True)
        return secret

    def allow_renewals(self, until: float) -> None:
        """Until the Unix time `until`, let every host with a valid certificate get a new one."""
        write_whole(self._renewal, encode(Invitation("", "", until)).decode(), is_private=True)

    def renewals_end(self) -> float | None:
        """The time until which hosts can renew; None if they cannot."""
        return renewal.expires if (renewal := _read(self._renewal)) else None

    def unused(self) -> dict[Path, Invitation]:
        """The invitations that have neither expired nor been used, by file."""
        return {file: invitation for file, invitation in self._open().items() if not invitation.holder}

    def _open(self) -> dict[Path, Invitation]:
        return {file: invitation for file in self.folder.glob("*.json") if (invitation := _read(file))}

    def cancel(self, name: str, made_before: float = math.inf) -> int:
        """Delete the invitations for a name, or those from before a Unix time; returns their number."""
        named = (file for file, invitation in self._open().items() if name in invitation.names)
        files = [file for file in named if file.stat().st_mtime < made_before]
        for file in files:
            file.unlink(missing_ok=True)
        return len(files)

    def expire(self) -> bool:
        """Delete expired invitations; returns whether any invitation, or the renewal period, is still open."""
        files = {*self.folder.glob("*.json"), self._renewal}
        expired = {file for file in files if _read(file) is None}
        for file in expired:
            file.unlink(missing_ok=True)
        return files != expired

    def answer(self, application: Application, shown: Certificate | None = None) -> Welcome | MemberWelcome | Refusal:
        """Sign a request that has a valid secret, or that comes from a host whose TLS certificate (`shown`) is valid.

        A refusal changes nothing.
        """
        try:
            return self._admit(application) if application.secret else self._renew(application.request, shown)
        except (pki.PkiError, ServiceError) as error:
            return Refusal(str(error))
        except OSError as error:
            return Refusal(f"the central node cannot issue the certificate: {error.strerror or error}")

    def _admit(self, application: Application) -> Welcome | MemberWelcome:
        if (invitation := _read(self._file(application.secret))) is None:
            raise ServiceError(UNKNOWN)
        if (name := pki.requested_name(application.request)) not in invitation.names:
            raise ServiceError(f"the request is not for {' or '.join(invitation.names)}")
        if invitation.kind == MEMBER:
            return self._admit_member(application, invitation)
        issuer = self._clients if invitation.kind == CLIENT else self.authorities
        certificate = issuer.certify(application.request, name, replaces=invitation.replaces)
        if invitation.replaces and self._clients.ca_cert.exists():
            self._clients.write_ca_cert()
        # Cancel the like tokens for this name, because using another one could revoke the new certificate.
        for file, other in self.unused().items():
            if name in other.names and other.kind == invitation.kind:
                file.unlink(missing_ok=True)
        return self._welcome(certificate, invitation.remote)

    @property
    def _clients(self) -> NorthboundClients:
        return NorthboundClients(self.authorities)

    def _admit_member(self, application: Application, invitation: Invitation) -> MemberWelcome:
        holder = sha256(application.request.encode()).hexdigest()
        if invitation.holder not in ("", holder):
            raise ServiceError(UNKNOWN)
        folders, _ = command_line.folders(os.environ)
        member = read_member(folders)
        if (member and member.has_left) or not (member or invitation.command):
            raise ServiceError("the node that made this token has left its cluster since")
        authorities = self.authorities
        certificate, _ = pki.certify(application.request, invitation.host, authorities.folder, CENTRAL)
        used = invitation._replace(holder=holder)
        write_whole(self._file(application.secret), encode(used).decode(), is_private=True)
        if invitation.command:
            commands.run_apart("ovn-ctl", *shlex.split(invitation.command), log=f"{folders.logs}/{LOG}")
        return MemberWelcome(
            certificate,
            host_authority=authorities.ca_cert(HOSTS).read_text(),
            central_authority=authorities.ca_cert(CENTRAL).read_text(),
            host_key=authorities.ca_key(HOSTS).read_text(),
            central_key=authorities.ca_key(CENTRAL).read_text(),
            members=" ".join(member.addresses if member else ()),
        )

    def _renew(self, request: str, shown: Certificate | None) -> Welcome:
        if self.renewals_end() is None:
            raise ServiceError(NO_RENEWAL)
        if shown is None:
            raise ServiceError(UNKNOWN)
        if is_revoked(shown, self.authorities.revocations()):
            raise ServiceError(f"the certificate of {shown.name} has been revoked")
        # Do not revoke the old certificate, because the host may not receive this answer.
        return self._welcome(self.authorities.certify(request, shown.name, replaces=False), "")

    def _welcome(self, certificate: str, remote: str) -> Welcome:
        hosts, central = (self.authorities.ca_cert(kind).read_text() for kind in (HOSTS, CENTRAL))
        return Welcome(certificate, hosts, central, remote)

    def _file(self, secret: str) -> Path:
        return self.folder / f"{sha256(secret.encode()).hexdigest()}.json"


def _read(file: Path) -> Invitation | None:
    try:
        data = file.read_bytes()
    except FileNotFoundError:
        return None
    earlier = decode(data, _EarlierInvitation)
    invitation = Invitation(*earlier, replaces=True) if earlier else decode(data, Invitation)
    return invitation if invitation and time.time() < invitation.expires else None
