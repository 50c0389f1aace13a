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
    database, table, client = SCHEMAS[name]
    get = {
        key.removeprefix(f"db-{name}-"): value
        for key, value in settings.options.items()
        if key.startswith(f"db-{name}-")
    }
    is_relay = name == "sb-relay"
    is_cluster, is_backup = (bool(get[option]) and not is_relay for option in ("cluster-local-addr", "sync-from-addr"))
    command = [settings["cluster-server"] if is_cluster else "ovsdb-server", *settings[f"ovn-{name}-log"].split()]
    command += [
        f"--log-file={settings[f'ovn-{name}-logfile']}",
        f"--pidfile={get['pidfile']}",
        f"--unixctl={get['ctrl-sock']}",
    ]
    command += [f"--config-file={get['config-file']}"] if get["config-file"] else [f"--remote=punix:{get['sock']}"]
    if settings["ovn-user"]:
        command.append(f"--user={settings['ovn-user']}")
    if not is_cluster:
        command += settings.rotation()
    if name == "sb" and not is_cluster:
        command.append("--keep-history")
    if settings.is_on("ovsdb-disable-file-column-diff"):
        command.append("--disable-file-column-diff")
    if get["detach"] != "no":
        command += ["--detach", *(["--monitor"] if settings.is_monitored else [])]
    if get["use-remote-in-db"] != "no" and not get["config-file"]:
        command.append(f"--remote=db:{database},{table},connections")
    columns = {option: f"db:{database},SSL,{column}" for option, column in FROM_DATABASE.items()}
    if is_cluster:
        # Omit --ssl-ciphersuites: clustered databases are served by upstream's ovsdb-server, and its older releases
        # lack that option.
        del columns["ssl-ciphersuites"]
    command += settings.tls(f"ovn-{name}-db", columns)
    if get["create-insecure-remote"] == "yes":
        command.append(f"--remote=ptcp:{get['port']}:{bracketed(get['addr'])}")
    if is_backup:
        command.append(f"--sync-from={_address(get, 'sync-from')}")
    command += settings.extra
    if not get["config-file"]:
        command.append(f"relay:{database}:{settings['db-sb-relay-remote']}" if is_relay else get["file"])
    joins = is_cluster and bool(get["cluster-remote-addr"])
    upgrade_at = f"unix:{get['sock']}" if is_cluster and settings.is_on("db-cluster-schema-upgrade") else ""
    remotes = tuple(re.findall(r"(?:tcp|ssl):[^,\s]+", settings.options.get(f"ovn-northd-{name}-db", "")))
    creation = tuple(_cluster(get, database)) if is_cluster else ()
    return Daemon(
        f"ovsdb-server-{name}",
        tuple(command),
        get["pidfile"],
        settings[f"ovn-{name}-logfile"],
        get["ctrl-sock"],
        user=settings["ovn-user"],
        file=None
        if is_relay
        else File(get["file"], get["schema"], creation, upgrade_at, remotes, tuple(settings.tls("ovn-northd"))),
        init=() if is_relay or joins or is_backup else (client, "--no-leader-only", f"--db=unix:{get['sock']}", "init"),
    )


def _address(get: dict[str, str], prefix: str) -> str:
    return ":".join((get[f"{prefix}-proto"], bracketed(get[f"{prefix}-addr"]), get[f"{prefix}-port"]))


def _cluster(get: dict[str, str], database: str) -> Iterator[str]:
    """The ovsdb-tool command that creates a cluster member's database file."""
    if get["cluster-remote-addr"]:
        yield from (
            "join-cluster",
            get["file"],
            database,
            _address(get, "cluster-local"),
            _address(get, "cluster-remote"),
        )
        return
    if get["election-timer"]:
        yield f"--election-timer={get['election-timer']}"
    yield from ("create-cluster", get["file"], get["schema"], _address(get, "cluster-local"))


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
    name = settings["ovn-controller-system-id"]
    return _program("ovn-controller", settings, folders, f"unix:{settings['db-sock']}", *(["-n", name] if name else []))
