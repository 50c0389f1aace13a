"""A daemon that ovn-ctl or ovs-ctl starts."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class File:
    """A database file that must exist with this schema before its ovsdb-server starts."""

    path: str
    schema: str
    cluster: tuple[str, ...] = ()
    """For a member of a cluster: the ovsdb-tool command that creates its file."""
    upgrade_at: str = ""
    """For a member that should upgrade its cluster's schema: the remote at which the member listens."""
    northd_remotes: tuple[str, ...] = ()
    """The servers of this database that ovn-northd reaches over the network. In a cluster, these are its members."""
    northd_tls: tuple[str, ...] = ()
    """The TLS options for `northd_remotes`."""


@dataclass(frozen=True, slots=True)
class Daemon:
    """How to start a daemon, and where to find it when it runs."""

    name: str
    command: tuple[str, ...]
    pidfile: str
    log: str
    control: str = ""
    """The path of the daemon's control socket, if it is not named after the program and its process id."""
    priority: str = ""
    user: str = ""
    """`USER[:GROUP]`; empty to run as the user who starts it."""
    umask: str = ""
    oom_score: str = ""
    file: File | None = None
    init: tuple[str, ...] = ()
    """A command to run as soon as the daemon accepts connections."""
    peers: tuple[tuple[str, str], ...] = ()
    """The databases that the daemon needs, as (name, unixctl command). The command prints "connected" while the daemon
    is connected to that database.
    """
