"""Warnings about this machine's database servers that listen without TLS, each with instructions for
closing the port.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterator

from pyovn.cli.services import ovn, ovs
from pyovn.cli.services.daemon import Daemon
from pyovn.cli.services.settings import Settings, ovs_defaults
from pyovn.services import service
from pyovn.services.command_line import folders
from pyovn.services.commands import ServiceError
from pyovn.services.invitation import TIMEOUT_S
from pyovn.services.join import vsctl
from pyovn.services.southbound import Database

Listeners = Iterator[tuple[str, str]]
"""The targets at which a server may listen, each with instructions for closing it."""


def ovn_listener_warnings(settings: Settings) -> Iterator[str]:
    """A line for each listener without TLS of OVN's databases."""
    for database in (Database(settings, name) for name in ovn.SCHEMAS):
        yield from _warnings(database.schema, database.server, _ovn_listeners(database))


def switch_listener_warnings(settings: Settings) -> Iterator[str]:
    """A line for each listener without TLS of the switch's database."""
    _, directories = folders(os.environ)
    server = ovs.server(Settings(ovs_defaults(directories)), directories)
    return _warnings("Open_vSwitch", server, _switch_listeners(settings, server))


def _warnings(schema: str, server: Daemon, listeners: Listeners) -> Iterator[str]:
    try:
        if not service.pid_of(server):
            return
        for target, remedy in listeners:
            if target.startswith("ptcp:"):
                yield f"Warning: {schema} accepts anybody at {target}, without TLS. To close that port, {remedy}"
    except ServiceError as error:
        yield f"Warning: the listeners of {schema} could not be checked: {error}"


def _ovn_listeners(database: Database) -> Listeners:
    remotes = service.ask(database.server, "ovsdb-server/list-remotes").split()
    for remote in remotes:
        yield remote, f"restart the server without --db-{database.name}-create-insecure-remote or --remote"
    if database.is_member or any(remote.startswith("db:") for remote in remotes):
        for (_, uuid), target in database.rows("Connection", "_uuid,target"):
            yield target, f"run: {database.client} remove {database.global_table} . connections {uuid}"
    for address in database.members[:1]:
        if address.startswith("tcp:"):
            host, _, port = address.removeprefix("tcp:").rpartition(":")
            yield f"ptcp:{port}:{host}", "let the firewall admit only the cluster's members, which need it"


def _switch_listeners(settings: Settings, server: Daemon) -> Listeners:
    remotes = service.ask(server, "ovsdb-server/list-remotes").split()
    for remote in remotes:
        yield remote, f"run: ovs-appctl -t ovsdb-server ovsdb-server/remove-remote {remote}"
    if any(remote.startswith("db:") for remote in remotes):
        managers = vsctl(
            settings, f"--timeout={TIMEOUT_S:.0f}", "--format=json", "--columns=_uuid,target", "list", "Manager"
        )
        for (_, uuid), target in json.loads(managers)["data"]:
            yield target, f"run: ovs-vsctl --no-wait remove Open_vSwitch . manager_options {uuid}"
