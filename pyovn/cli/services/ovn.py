"""The command lines of OVN's daemons: the database servers, ovn-northd, ovn-ic and ovn-controller."""

from __future__ import annotations

import re
from collections.abc import Iterator

from pyovn.cli.services.daemon import Daemon, File
from pyovn.cli.services.settings import Folders, Settings
from pyovn.core.remote import bracketed

SCHEMAS = {
    "nb": ("OVN_Northbound", "NB_Global", "ovn-nbctl"),
    "sb": ("OVN_Southbound", "SB_Global", "ovn-sbctl"),
    "ic-nb": ("OVN_IC_Northbound", "IC_NB_Global", "ovn-ic-nbctl"),
    "ic-sb": ("OVN_IC_Southbound", "IC_SB_Global", "ovn-ic-sbctl"),
    "sb-relay": ("OVN_Southbound", "SB_Global", "ovn-sbctl"),
}
"""For each ovsdb-server, by its option prefix: the database name, the table whose `connections` column lists the
remotes, and the ctl program that initializes the database.
"""

FROM_DATABASE = {
    "private-key": "private_key",
    "certificate": "certificate",
    "ca-cert": "ca_cert",
    "ssl-protocols": "ssl_protocols",
    "ssl-ciphers": "ssl_ciphers",
    "ssl-ciphersuites": "ssl_ciphersuites",
}
"""For each TLS option, the column of table SSL that supplies its value if the option is not given."""

NORTHBOUND = ("northbound", "nb-connection-status")
SOUTHBOUND = ("southbound", "sb-connection-status")
PEERS = {
    "ovn-northd": (NORTHBOUND, SOUTHBOUND),
    "ovn-ic": (
        NORTHBOUND,
        SOUTHBOUND,
        ("IC northbound", "ic-nb-connection-status"),
        ("IC southbound", "ic-sb-connection-status"),
    ),
    "ovn-controller": (("southbound", "connection-status"),),
    "ovn-controller-vtep": (SOUTHBOUND, ("VTEP", "vtep-connection-status")),
}
"""The databases that each daemon needs (`Daemon.peers`)."""


def server(name: str, settings: Settings) -> Daemon:
    """The ovsdb-server for one of `SCHEMAS`, such as "nb"."""
    _, _, client = SCHEMAS[name]
    prefix = f"db-{name}-"
    options = {key.removeprefix(prefix): value for key, value in settings.options.items() if key.startswith(prefix)}
    is_relay = name == "sb-relay"
    is_cluster = bool(options["cluster-local-addr"]) and not is_relay
    is_backup = bool(options["sync-from-addr"]) and not is_relay

    command = tuple(_server_command(name, settings, options, is_cluster=is_cluster, is_backup=is_backup))
    file = None if is_relay else _database_file(name, settings, options, is_cluster=is_cluster)

    # A server that gets its data from another one must not initialize the database.
    joins_cluster = is_cluster and bool(options["cluster-remote-addr"])
    init: tuple[str, ...] = ()
    if not (is_relay or is_backup or joins_cluster):
        init = (client, "--no-leader-only", f"--db=unix:{options['sock']}", "init")

    return Daemon(
        f"ovsdb-server-{name}",
        command,
        options["pidfile"],
        settings[f"ovn-{name}-logfile"],
        options["ctrl-sock"],
        user=settings["ovn-user"],
        file=file,
        init=init,
    )


def _server_command(
    name: str, settings: Settings, options: dict[str, str], *, is_cluster: bool, is_backup: bool
) -> Iterator[str]:
    """The words of a server's command line. `options` are its `--db-NAME-*` options, without that prefix."""
    database, table, _ = SCHEMAS[name]
    config_file = options["config-file"]
    yield settings["cluster-server"] if is_cluster else "ovsdb-server"
    yield from settings[f"ovn-{name}-log"].split()
    yield "--log-file=" + settings[f"ovn-{name}-logfile"]
    yield f"--pidfile={options['pidfile']}"
    yield f"--unixctl={options['ctrl-sock']}"
    yield f"--config-file={config_file}" if config_file else f"--remote=punix:{options['sock']}"

    if settings["ovn-user"]:
        yield f"--user={settings['ovn-user']}"
    if not is_cluster:
        yield from settings.rotation()
    if name == "sb" and not is_cluster:
        yield "--keep-history"
    if settings.is_on("ovsdb-disable-file-column-diff"):
        yield "--disable-file-column-diff"
    if options["detach"] != "no":
        yield "--detach"
        if settings.is_monitored:
            yield "--monitor"

    if options["use-remote-in-db"] != "no" and not config_file:
        yield f"--remote=db:{database},{table},connections"
    columns = {option: f"db:{database},SSL,{column}" for option, column in FROM_DATABASE.items()}
    if is_cluster:
        # Omit --ssl-ciphersuites: clustered databases are served by upstream's ovsdb-server, and its older releases
        # lack that option.
        del columns["ssl-ciphersuites"]
    yield from settings.tls(f"ovn-{name}-db", columns)
    if name == "sb-relay":
        for option in settings.tls("ovn-sb-relay-source"):
            yield "--outgoing-" + option.removeprefix("--")
    if options["create-insecure-remote"] == "yes":
        yield f"--remote=ptcp:{options['port']}:{bracketed(options['addr'])}"
    if options["members-remote"]:
        yield f"--remote={options['members-remote']}"
    if is_backup:
        yield f"--sync-from={_address(options, 'sync-from')}"

    yield from settings.extra
    if not config_file:
        yield f"relay:{database}:{settings['db-sb-relay-remote']}" if name == "sb-relay" else options["file"]


def _database_file(name: str, settings: Settings, options: dict[str, str], *, is_cluster: bool) -> File:
    """A server's database file, with the settings for creating and upgrading it."""
    database, _, _ = SCHEMAS[name]
    creation = tuple(_cluster(options, database)) if is_cluster else ()
    upgrades_online = is_cluster and settings.is_on("db-cluster-schema-upgrade")
    upgrade_at = f"unix:{options['sock']}" if upgrades_online else ""
    northd_remotes = settings.options.get(f"ovn-northd-{name}-db", "")
    remotes = tuple(re.findall(r"(?:tcp|ssl):[^,\s]+", northd_remotes))
    return File(options["file"], options["schema"], creation, upgrade_at, remotes, tuple(settings.tls("ovn-northd")))


def _address(options: dict[str, str], prefix: str) -> str:
    return ":".join((options[f"{prefix}-proto"], bracketed(options[f"{prefix}-addr"]), options[f"{prefix}-port"]))


def _cluster(options: dict[str, str], database: str) -> list[str]:
    """The ovsdb-tool command that creates a cluster member's database file."""
    local = _address(options, "cluster-local")
    if options["cluster-remote-addr"]:
        return ["join-cluster", options["file"], database, local, _address(options, "cluster-remote")]
    command = ["create-cluster", options["file"], options["schema"], local]
    if options["election-timer"]:
        command.insert(0, f"--election-timer={options['election-timer']}")
    return command


def _program(name: str, settings: Settings, folders: Folders, *arguments: str, prefix: str = "") -> Daemon:
    """An OVN daemon other than a database server. It is configured by the ovn-ctl options that begin with `prefix`, by
    default with its name.
    """
    prefix = prefix or name
    log = settings.options.get(f"{name}-logfile") or f"{folders.logs}/{name}.log"
    pidfile = f"{folders.run}/{name}.pid"
    command = [name, *arguments, *settings[f"{prefix}-log"].split(), *settings.rotation(), *settings.tls(prefix)]
    if settings["ovn-user"]:
        command.append(f"--user={settings['ovn-user']}")
    command += [*settings.extra, "--no-chdir", f"--log-file={log}", f"--pidfile={pidfile}", "--detach"]
    if settings.is_monitored:
        command.append("--monitor")
    return Daemon(
        name,
        tuple(command),
        pidfile,
        log,
        priority=settings[f"{prefix}-priority"],
        user=settings["ovn-user"],
        peers=PEERS[name],
    )


def northd(settings: Settings, folders: Folders, databases: str = "") -> Daemon:
    """ovn-northd. `databases` holds the options from `ovn-northd-db-params.conf`, if that file exists."""
    remotes = databases.split() or [
        f"--ovnnb-db={settings['ovn-northd-nb-db']}",
        f"--ovnsb-db={settings['ovn-northd-sb-db']}",
    ]
    return _program("ovn-northd", settings, folders, *remotes)


def interconnect(settings: Settings, folders: Folders, databases: str = "") -> Daemon:
    """ovn-ic, which connects availability zones. `databases` holds the options from `ovn-ic-db-params.conf`."""
    names = {
        "ovnnb-db": "ovn-northd-nb-db",
        "ovnsb-db": "ovn-northd-sb-db",
        "ic-nb-db": "ovn-ic-nb-db",
        "ic-sb-db": "ovn-ic-sb-db",
    }
    remotes = databases.split() or [f"--{option}={settings[name]}" for option, name in names.items()]
    return _program("ovn-ic", settings, folders, *remotes)


def controller_vtep(settings: Settings, folders: Folders) -> Daemon:
    """ovn-controller-vtep, which connects a hardware VTEP. It uses the `--ovn-controller-*` options of ovn-ctl."""
    remotes = (f"--vtep-db=unix:{settings['db-sock']}", f"--ovnsb-db={settings['ovn-northd-sb-db']}")
    return _program("ovn-controller-vtep", settings, folders, *remotes, prefix="ovn-controller")


def controller(settings: Settings, folders: Folders) -> Daemon:
    arguments = [f"unix:{settings['db-sock']}"]
    if system_id := settings["ovn-controller-system-id"]:
        arguments += ["-n", system_id]
    return _program("ovn-controller", settings, folders, *arguments)
