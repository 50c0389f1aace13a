"""The locations of databases, sockets, pid files and logs, from the environment or the defaults of OVN and Open
vSwitch.
"""

from __future__ import annotations

from pyovn.core.value import Value

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

OVS_DBDIR = "/etc/openvswitch"
OVN_DBDIR = "/etc/ovn"
"""The default database directory. debian/rules changes these lines to Debian's directories."""


class Paths(Value, frozen=True):
    """The directories of Open vSwitch or OVN."""

    rundir: str
    dbdir: str
    logdir: str
    sysconfdir: str


def ovs_paths(env: Mapping[str, str]) -> Paths:
    """Open vSwitch's directories (ovs-vswitchd(8), ENVIRONMENT)."""
    sysconfdir = env.get("OVS_SYSCONFDIR")
    return Paths(
        rundir=env.get("OVS_RUNDIR") or "/var/run/openvswitch",
        dbdir=env.get("OVS_DBDIR") or (f"{sysconfdir}/openvswitch" if sysconfdir else OVS_DBDIR),
        logdir=env.get("OVS_LOGDIR") or "/var/log/openvswitch",
        sysconfdir=sysconfdir or "/etc",
    )


def ovn_paths(env: Mapping[str, str]) -> Paths:
    """OVN's directories. The log directory defaults to that of Open vSwitch."""
    sysconfdir = env.get("OVN_SYSCONFDIR")
    return Paths(
        rundir=env.get("OVN_RUNDIR") or "/var/run/ovn",
        dbdir=env.get("OVN_DBDIR") or (f"{sysconfdir}/ovn" if sysconfdir else OVN_DBDIR),
        logdir=env.get("OVS_LOGDIR") or env.get("OVN_LOGDIR") or "/var/log/openvswitch",
        sysconfdir=sysconfdir or "/etc",
    )


def paths_of(program: str, env: Mapping[str, str]) -> Paths:
    """The directories for the pid file, control socket and log of `program`."""
    return ovn_paths(env) if program.startswith("ovn-") else ovs_paths(env)


def is_file(source: str) -> bool:
    """Whether the source of a database, as in `--nb`, is on the disk and not a list of servers."""
    return not source.startswith(("unix:", "tcp:", "ssl:", "punix:", "ptcp:"))


def default_nb_db(env: Mapping[str, str]) -> str:
    """The default remote of the northbound database."""
    return env.get("OVN_NB_DB") or f"unix:{ovn_paths(env).rundir}/ovnnb_db.sock"


def default_sb_db(env: Mapping[str, str]) -> str:
    """The default remote of the southbound database."""
    return env.get("OVN_SB_DB") or f"unix:{ovn_paths(env).rundir}/ovnsb_db.sock"


def default_ic_nb_db(env: Mapping[str, str]) -> str:
    """The default remote of the interconnection northbound database."""
    return env.get("OVN_IC_NB_DB") or f"unix:{ovn_paths(env).rundir}/ovn_ic_nb_db.sock"


def default_ic_sb_db(env: Mapping[str, str]) -> str:
    """The default remote of the interconnection southbound database."""
    return env.get("OVN_IC_SB_DB") or f"unix:{ovn_paths(env).rundir}/ovn_ic_sb_db.sock"


def default_ovs_db(env: Mapping[str, str]) -> str:
    """The default remote of the host's Open_vSwitch database."""
    return f"unix:{ovs_paths(env).rundir}/db.sock"


def lock_file_of(path: str) -> str:
    """The file whose POSIX lock protects a database file, as Open vSwitch names it."""
    directory, slash, name = path.rpartition("/")
    return f"{directory}{slash}.{name}.~lock~"


def switch_lock_file(rundir: str, database: str) -> str:
    """The file that the active ovs-vswitchd locks. `database` is the uuid of its `Open_vSwitch` row."""
    return f"{rundir}/.ovs-vswitchd.{database}.lock"


def in_folder(folder: str, name: str) -> str:
    """Resolve `name` relative to the directory `folder`; an absolute name is returned unchanged."""
    return name if name.startswith("/") else f"{folder.rstrip('/')}/{name}"
