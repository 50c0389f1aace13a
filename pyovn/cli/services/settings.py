"""The options of ovn-ctl and ovs-ctl (ovn-ctl(8), ovs-ctl(8)): `--NAME=VALUE`, and `--NAME` and `--no-NAME` for yes and
no.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from pyovn.cli.services.daemon import Daemon

TLS = ("key", "cert", "ca-cert", "bootstrap-ca-cert", "protocols", "ciphers", "ciphersuites", "server-name")
"""The suffixes of the TLS options, as in `--ovn-controller-ssl-key`."""


@dataclass(frozen=True, slots=True)
class Folders:
    """The directories for sockets and pid files, databases, logs, and configuration files."""

    run: str
    databases: str
    logs: str
    settings: str


@dataclass(frozen=True, slots=True)
class Settings:
    """A parsed command line. Every option has a value."""

    options: Mapping[str, str]
    words: tuple[str, ...] = ()
    extra: tuple[str, ...] = ()
    """The arguments after `--`, which are passed on to the daemon."""
    unknown: tuple[str, ...] = ()
    given: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """All values of each option on the command line."""

    def __getitem__(self, name: str) -> str:
        return self.options[name]

    def is_on(self, name: str) -> bool:
        """Whether a yes-or-no option is on."""
        return self.options[name] != "no"

    @property
    def is_monitored(self) -> bool:
        """Whether daemons get a monitor process. Under systemd they do not, because systemd restarts them."""
        return self.is_on("monitor") and not self["supervised"]

    def chosen(self, daemons: Iterable[Daemon]) -> list[Daemon]:
        """The daemons that the command applies to: all of them, or with --supervised only the named one."""
        return [daemon for daemon in daemons if self["supervised"] in ("", daemon.name)]

    def rotation(self) -> list[str]:
        """The daemon's option for rotating its log."""
        return {"no": [], "yes": ["--rotate"]}.get(self["rotate"], [f"--rotate={self['rotate']}"])

    def tls(self, prefix: str, otherwise: Mapping[str, str] | None = None) -> Iterator[str]:
        """The daemon's TLS options, from the `--PREFIX-ssl-*` options. `otherwise` supplies values for those that are
        not given.
        """
        names = ("private-key", "certificate", "ca-cert", "bootstrap-ca-cert", *(f"ssl-{ending}" for ending in TLS[4:]))
        for ending, name in zip(TLS, names, strict=True):
            value = self.options.get(f"{prefix}-ssl-{ending}") or (otherwise or {}).get(name)
            if value:
                yield f"--{name}={value}"


def parse(arguments: Sequence[str], defaults: Mapping[str, str]) -> Settings:
    """Parse a command line. `defaults` has every known option; other options are collected in `unknown`."""
    options = dict(defaults)
    words = list[str]()
    unknown = list[str]()
    given: dict[str, tuple[str, ...]] = {}
    for at, argument in enumerate(arguments):
        if argument == "--":
            return Settings(options, tuple(words), tuple(arguments[at + 1 :]), tuple(unknown), given)
        if not argument.startswith("--"):
            words.append(argument)
            continue
        name, equals, value = argument[2:].partition("=")
        if not equals:
            value = "no" if name.startswith("no-") and name not in defaults else "yes"
            name = name if name in defaults else name.removeprefix("no-")
        if name not in defaults or (not equals and defaults[name] not in ("yes", "no")):
            unknown.append(argument)
        else:
            options[name] = value
            given[name] = (*given.get(name, ()), value)
    return Settings(options, tuple(words), (), tuple(unknown), given)


_SERVERS = {
    # For each option prefix: the base name of its files, the port for clients, and the port between cluster members.
    "nb": ("ovnnb_db", 6641, 6643),
    "sb": ("ovnsb_db", 6642, 6644),
    "ic-nb": ("ovn_ic_nb_db", 6645, 6647),
    "ic-sb": ("ovn_ic_sb_db", 6646, 6648),
    "sb-relay": ("ovnsb_relay_db", 6642, 6644),
}


SHARE = "/usr/share/pyovn"
"""The directory of the default schemas. Without such files the built-in schemas are used, whichever release of OVN is
installed.
"""


def ovn_defaults(ovn: Folders, ovs: Folders) -> dict[str, str]:
    """The options of ovn-ctl with their default values."""
    defaults = {
        "ovn-manage-ovsdb": "yes", "monitor": "yes", "ovn-user": "", "db-cluster-schema-upgrade": "yes",
        "db-sb-relay-remote": "", "db-sock": f"{ovs.run}/db.sock", "ovn-controller-system-id": "", "rotate": "no",
        "ovsdb-disable-file-column-diff": "no", "supervised": "", "cluster-server": "/usr/sbin/ovsdb-server",
    }  # fmt: skip
    for name, (file, port, between) in _SERVERS.items():
        defaults |= {
            f"db-{name}-sock": f"{ovn.run}/{file}.sock",
            f"db-{name}-pidfile": f"{ovn.run}/{file}.pid",
            f"db-{name}-ctrl-sock": f"{ovn.run}/{file}.ctl",
            f"db-{name}-file": f"{ovn.databases}/{file}.db",
            f"db-{name}-schema": f"{SHARE}/ovn-{name}.ovsschema",
            f"db-{name}-addr": "0.0.0.0",
            f"db-{name}-port": str(port),
            f"db-{name}-sync-from-proto": "tcp",
            f"db-{name}-sync-from-addr": "",
            f"db-{name}-sync-from-port": str(port),
            f"db-{name}-probe-interval-to-active": "60000",
            f"db-{name}-election-timer": "",
            f"db-{name}-config-file": "",
            f"db-{name}-create-insecure-remote": "no",
            f"db-{name}-use-remote-in-db": "yes",
            f"db-{name}-detach": "yes",
            f"db-{name}-cluster-local-addr": "",
            f"db-{name}-cluster-local-proto": "tcp",
            f"db-{name}-cluster-local-port": str(between),
            f"db-{name}-cluster-remote-addr": "",
            f"db-{name}-cluster-remote-proto": "tcp",
            f"db-{name}-cluster-remote-port": str(between),
            f"db-{name}-members-remote": "",
            f"ovn-{name}-log": "-vconsole:off -vfile:info",
            f"ovn-{name}-logfile": f"{ovn.logs}/ovsdb-server-{name}.log",
        }
        defaults |= {f"ovn-{name}-db-ssl-{ending}": "" for ending in TLS}
    defaults |= {f"ovn-sb-relay-source-ssl-{ending}": "" for ending in TLS[:3]}
    for daemon in ("northd", "ic", "controller"):
        defaults |= {f"ovn-{daemon}-{name}": "" for name in ("logfile", *(f"ssl-{ending}" for ending in TLS))}
        defaults |= {f"ovn-{daemon}-priority": "-10", f"ovn-{daemon}-log": "-vconsole:emer -vsyslog:err -vfile:info"}
    defaults |= {f"ovn-northd-{name}-db": f"unix:{defaults[f'db-{name}-sock']}" for name in ("nb", "sb")}
    defaults |= {f"ovn-ic-{name}-db": f"unix:{defaults[f'db-ic-{name}-sock']}" for name in ("nb", "sb")}
    return defaults


def ovs_defaults(ovs: Folders) -> dict[str, str]:
    """The options of ovs-ctl with their default values."""
    defaults = dict.fromkeys(
        (
            "system-id",
            "system-type",
            "system-version",
            "external-id",
            "ovs-user",
            "ovsdb-server-options",
            "ovs-vswitchd-options",
            "ovsdb-server-umask",
            "ovs-vswitchd-umask",
            "oom-score",
            "extra-dbs",
            "ovs-monitor-ipsec-options",
        ),
        "",
    )
    defaults |= dict.fromkeys(("full-hostname", "record-hostname", "monitor", "self-confinement"), "yes")
    defaults |= {
        "ovsdb-server": "yes",
        "ovs-vswitchd": "yes",
        "rotate": "no",
        "supervised": "",
        "ike-daemon": "strongswan",
    }
    defaults |= {"delete-bridges": "no", "delete-transient-ports": "no", "protocol": "gre", "sport": "", "dport": ""}
    defaults |= {"ovsdb-server-priority": "-10", "ovs-vswitchd-priority": "-10"}
    return defaults | {
        "db-file": f"{ovs.databases}/conf.db",
        "db-sock": f"{ovs.run}/db.sock",
        "db-schema": f"{SHARE}/vswitch.ovsschema",
    }
