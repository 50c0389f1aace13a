"""The command lines of a member's daemons."""

from __future__ import annotations

import sys
from dataclasses import replace

from pyovn.cli.services import ovn
from pyovn.cli.services.daemon import Daemon
from pyovn.cli.services.settings import Folders, Settings
from pyovn.cli.services.units import MEMBER_RELAY, UPKEEP
from pyovn.core.remote import bracketed
from pyovn.services.authorities import CENTRAL, HOSTS, Authorities
from pyovn.services.cluster.member import CLIENT_PORTS, DATABASES, RAFT_PORTS, Member
from pyovn.services.northbound_clients import NorthboundClients
from pyovn.services.systemd import DATABASE_PATH

ELECTION_TIMER_MS = 4000
"""Upstream's default of one second replaces a leader that is merely busy with a large transaction."""


def _tls(prefix: str, authorities: Authorities, ca_cert: object) -> dict[str, str]:
    key, certificate = authorities.central_files
    return {f"{prefix}-ssl-key": key, f"{prefix}-ssl-cert": certificate, f"{prefix}-ssl-ca-cert": str(ca_cert)}


def server_settings(settings: Settings, folders: Folders, member: Member) -> Settings:
    """A command line, with the options that make both database servers members of the cluster."""
    authorities = Authorities.of(folders)
    options = {
        "cluster-server": settings["cluster-server"] if "cluster-server" in settings.given else member.server,
        # `ovn-member` opens the listeners of the tables Connection, and the southbound ones only in the relay.
        "db-nb-use-remote-in-db": "no",
        "db-sb-use-remote-in-db": "no",
        **_tls("ovn-nb-db", authorities, NorthboundClients(authorities).ca_cert),
        **_tls("ovn-sb-db", authorities, authorities.ca_cert(CENTRAL)),
    }
    for name in DATABASES:
        options |= {
            f"db-{name}-cluster-local-proto": "ssl",
            f"db-{name}-cluster-local-addr": member.address,
            f"db-{name}-cluster-local-port": str(RAFT_PORTS[name]),
            f"db-{name}-cluster-remote-proto": "ssl",
            f"db-{name}-cluster-remote-addr": "".join(member.others[:1]),
            f"db-{name}-cluster-remote-port": str(RAFT_PORTS[name]),
            f"db-{name}-election-timer": settings[f"db-{name}-election-timer"] or str(ELECTION_TIMER_MS),
            f"db-{name}-members-remote": f"pssl:{CLIENT_PORTS[name]}:{bracketed(member.address)}",
        }
    return _with(settings, options)


def _with(settings: Settings, options: dict[str, str]) -> Settings:
    return replace(settings, options={**settings.options, **options})


def relay(settings: Settings, folders: Folders) -> Daemon:
    """The relay that serves the hosts. It has the files of any other relay, but belongs to the central node's unit."""
    authorities = Authorities.of(folders)
    options = {
        "db-sb-relay-use-remote-in-db": "no",
        "db-sb-relay-remote": f"unix:{settings['db-sb-sock']}",
        **_tls("ovn-sb-relay-db", authorities, authorities.ca_cert(HOSTS)),
    }
    own = replace(_with(settings, options), extra=("--all-connections",))
    return replace(ovn.server("sb-relay", own), name=MEMBER_RELAY)


def northd(settings: Settings, folders: Folders, member: Member) -> Daemon:
    """ovn-northd, which follows the leaders of both databases."""
    authorities = Authorities.of(folders)
    options = {f"ovn-northd-{name}-db": member.remotes(CLIENT_PORTS[name]) for name in DATABASES}
    options |= _tls("ovn-northd", authorities, authorities.ca_cert(CENTRAL))
    return ovn.northd(_with(settings, options), folders)


def upkeep(settings: Settings, folders: Folders) -> Daemon:
    """ovn-member. It keeps running as root, because it writes the CAs' files."""
    pidfile = f"{folders.run}/{UPKEEP}.pid"
    log = f"{folders.logs}/{UPKEEP}.log"
    command = [sys.executable, "-P", "-m", "pyovn.programs.ovn_member", "-vconsole:off", *settings.rotation()]
    command += ["--no-chdir", f"--log-file={log}", f"--pidfile={pidfile}", "--detach"]
    if settings.is_monitored:
        command.append("--monitor")
    command += [f"{name}={value}" for name, value in settings.options.items() if DATABASE_PATH.fullmatch(name)]
    return Daemon(UPKEEP, tuple(command), pidfile, log)
