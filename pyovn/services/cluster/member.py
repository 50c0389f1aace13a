"""The file that makes a central node a member of a cluster. `ovn-ctl` derives the daemons' options from it."""

from __future__ import annotations

import json
from pathlib import Path
from typing import NamedTuple

from pyovn.cli.services.settings import Folders
from pyovn.core.remote import bracketed
from pyovn.runtime.io.whole_files import write_whole
from pyovn.services.commands import ServiceError

VERSION = 1
DATABASES = ("nb", "sb")
RAFT_PORTS = {"nb": 6643, "sb": 6644}
CLIENT_PORTS = {"nb": 16643, "sb": 16644}
"""The ports at which a member serves the other members' ovn-northd and commands."""


class Member(NamedTuple):
    """What a machine must know about its cluster before its database servers run."""

    name: str
    address: str
    server: str
    """The path of upstream's ovsdb-server."""
    others: tuple[str, ...] = ()
    """The other members' addresses. A server without a file joins the first, or else creates the cluster."""
    invitation: str = ""
    """The digest of the secret with which this member has joined, by which `join` knows that it runs again."""
    has_left: bool = False
    """Whether the member has been removed. Its daemons must not start, because they would serve empty databases."""

    @property
    def addresses(self) -> list[str]:
        """The addresses of all members."""
        return sorted((self.address, *self.others))

    def remotes(self, port: int) -> str:
        """The remotes of all members at a port with TLS."""
        return ",".join(tls_remote(address, port) for address in self.addresses)


def tls_remote(address: str, port: int) -> str:
    return f"ssl:{bracketed(address)}:{port}"


def member_file(folders: Folders) -> Path:
    return Path(folders.settings, "cluster-member.json").absolute()


def read_member(folders: Folders) -> Member | None:
    """This machine as a member; None if it is none, or if this user may not read the directory."""
    file = member_file(folders)
    try:
        fields = json.loads(file.read_text())
        version = fields.pop("version")
        if version != VERSION:
            raise ServiceError(f"{file} has format {version}, which is that of a later release")
        return Member(**fields | {"others": tuple(fields["others"])})
    except FileNotFoundError, NotADirectoryError, PermissionError:
        return None
    except ValueError, TypeError, KeyError, AttributeError:
        raise ServiceError(f"{file} is damaged; delete it, and replace this member") from None


def write_member(folders: Folders, member: Member) -> None:
    text = json.dumps({"version": VERSION, **member._asdict()}, indent=2)
    write_whole(member_file(folders), f"{text}\n", is_private=False)


def need_member(folders: Folders) -> Member:
    """This machine as a member; `ServiceError` if it is none, or has left."""
    member = read_member(folders)
    if member is None or member.has_left:
        raise ServiceError("this machine is not a member of a cluster that `ovn-ctl invite --central` has built")
    return member
