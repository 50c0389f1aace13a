"""One machine as the checks of `pyovn doctor` see it: its roles, database rows and devices.

About thirty checks need the same few things, and doctor runs when something is broken, so any source may hang or be
gone. If each check read for itself, a dead server would cost each of them a time-out, and two checks could report
different moments. So a `Node` reads a table when a check first asks for it, and keeps the rows, or the failure.

For example, the southbound server hangs. The check of the tunnels asks for `node.all_chassis`, which waits for the
time-out and raises `CannotCheck`. The check of the port bindings then gets the same error at once. Both are reported as
not checked, while the check of the switch, which needs only local rows, passes.

Invariant: a failure to read rows is an exception, and never an empty list, which would look like a healthy host. A
check that needs to see a change uses `current_rows`, `counter` or `afresh`, because the other rows do not change during
a run. Hints such as a daemon's arguments or its log are not kept, and are empty if they cannot be read.
"""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, NamedTuple

from pyovn.catalogue.fix import Guess
from pyovn.catalogue.hosts import Host, as_machines, hosts_of
from pyovn.core.listing import some_of
from pyovn.core.paths import default_nb_db, default_sb_db, is_file, ovs_paths, paths_of
from pyovn.diagnostics.model.database.fetch import Fetch, typed
from pyovn.diagnostics.model.database.rows import FetchedRows
from pyovn.diagnostics.model.database.sessions import Sessions
from pyovn.diagnostics.tools.doctor.local_addresses import LocalAddress, addresses_of
from pyovn.diagnostics.tools.doctor.system import THIS_HOST, CannotCheck, Device, IpObject, Refused, System
from pyovn.logical.hosts import listed
from pyovn.ovsdb.client.cluster_status import ClusterStatus, parse_cluster_status
from pyovn.ovsdb.row import Table
from pyovn.packet.address_list import canonical_ip
from pyovn.schemas import nb, sb, vswitch
from pyovn.schemas import server as server_schema
from pyovn.schemas.sb_settings import GlobalOptions, PortOptions
from pyovn.schemas.vswitch_settings import HostIds, InterfaceIds

if TYPE_CHECKING:
    from pyovn.diagnostics.tools.probe.tunnel import TunnelResult

SWITCH = "Open_vSwitch"
NORTHBOUND = "OVN_Northbound"
SOUTHBOUND = "OVN_Southbound"
SERVERS, RELAY = {NORTHBOUND: "ovnnb_db", SOUTHBOUND: "ovnsb_db"}, "ovnsb_relay_db"
"""The names of the database servers' files in OVN's run directory."""
RECOVERY_S = 10
"""How long an election, or a restart of a server and the reconnection to it, may take before it is reported."""
RECENT_S = 60
RECENT_LINES = 200
FEW_DATAPATHS = 8
"""The number of datapaths whose flows are read one by one. Upstream's server scans all flows for each of them."""
CONTROLLER_PROTOCOL = "OpenFlow15"
UNREGISTERED = "this host has no Chassis row"
TLS_OPTIONS = {"private-key": "private_key", "certificate": "certificate", "ca-cert": "ca_cert"}
"""Maps each TLS command-line option to its column in the SSL table."""
_CLUSTER_FILE = "OVSDB CLUSTER"
"""The beginning of a cluster member's database file."""
_SHORT_TLS_OPTIONS = {"-p": "private-key", "-c": "certificate", "-C": "ca-cert"}
_DATABASES = {schema.__name__: schema.SCHEMA for schema in (nb, sb, server_schema, vswitch)} | {
    Sessions.__module__: sb.SCHEMA
}
ROOTS: dict[str, type[Table]] = {SWITCH: vswitch.OpenvSwitch, NORTHBOUND: nb.NBGlobal, SOUTHBOUND: sb.SBGlobal}
"""The table of each database that has one row."""
_SSL: dict[str, type[Table]] = {SWITCH: vswitch.SSL, NORTHBOUND: nb.SSL, SOUTHBOUND: sb.SSL}
_BINDING = (
    "logical_port type datapath tunnel_key chassis additional_chassis ha_chassis_group options mac nat_addresses tag "
    "up parent_port"
)
_INTERFACE = "name type ofport error admin_state link_state mtu mtu_request options external_ids bfd_status"


def _select[T: Table](rows: FetchedRows, table: type[T], columns: str, column: str, values: Iterable[Any]) -> list[T]:
    return rows.among(table, column, list(values) if column else [""], columns=columns)


def _time_of(line: str) -> float:
    """The Unix time of a line of a log; 0 if it has none."""
    try:
        return datetime.fromisoformat(line.partition("|")[0]).timestamp()
    except ValueError:
        return 0


class Access(NamedTuple):
    """The ways to the databases, beyond the options of a command line."""

    tls: Mapping[str, str] = {}
    """The user's usual TLS files, and further settings such as `ssl-protocols`."""
    files: Mapping[tuple[str, str], Fetch] = {}
    """The readers of the databases that are files, by the file's name and the database's."""


ONLY_SERVERS = Access()


def local_node(
    system: System,
    env: Mapping[str, str],
    options: Mapping[str, str],
    access: Access = ONLY_SERVERS,
    prepare: Callable[[Node], None] | None = None,
) -> Node:
    """This machine.

    A central node ignores the variables that name servers on the network, such as all members of its cluster. `prepare`
    is called before any daemon is asked.
    """
    local = {
        name: value
        for name, value in env.items()
        if name not in ("OVN_NB_DB", "OVN_SB_DB") or value.startswith("unix:")
    }
    node = Node(system, local, options, access)
    if prepare:
        prepare(node)
    return node if local == env or node.has_northbound_server else Node(system, env, options, access)


class Node:
    """A host, a central node, or both. `options` may name the databases (`nb`, `sb`), TLS files and a `prefix`."""

    def __init__(
        self, system: System, env: Mapping[str, str], options: Mapping[str, str], access: Access = ONLY_SERVERS
    ) -> None:
        self.system = system
        self._access = access
        self._env = env
        self._options = options
        self.remotes = {
            SWITCH: f"unix:{ovs_paths(env).rundir}/db.sock",
            NORTHBOUND: options.get("nb") or default_nb_db(env),
        }
        self._default_southbound = default_sb_db(env)
        self._rundir = ovs_paths(env).rundir
        self._ovn_rundir = str(paths_of("ovn-", env).rundir).rstrip("/")
        self.ovn_directory = f"{paths_of('ovn-', env).sysconfdir}/ovn"
        self._database_directory = paths_of("ovn-", env).dbdir
        self.prefix = options.get("prefix", "")
        """The place of the upstream installation, if the user has named it."""
        self._connections: dict[tuple[str, str], Fetch | CannotCheck] = dict(access.files)
        self._sequence_numbers: dict[str, tuple[int, float]] = {}
        self._outputs: dict[tuple[str, ...], str | CannotCheck] = {}
        self._rows = FetchedRows(self.fetch, {})
        self.port_of: dict[str, vswitch.Port] = {}
        """The Port row of each interface of `bridges`, by the interface's name."""
        self._other_ends: dict[str, Device | CannotCheck | None] = {}
        self.tunnel_results: dict[str, TunnelResult] | None = None
        """The result of each tunnel's probe, by the name of its interface, once they have been sent."""

    def afresh(self) -> Node:
        """The same machine, with the same connections and an empty cache."""
        node = Node(self.system, self._env, self._options, self._access)
        node._connections = self._connections
        return node

    @cached_property
    def has_switch(self) -> bool:
        """Whether Open vSwitch runs here, has crashed, or has been stopped on a central node that is a host too."""
        has_run = any(self.system.exists(f"{self._rundir}/{name}") for name in ("db.sock", "ovs-vswitchd.pid"))
        return has_run or self._has_stopped_switch()

    def _has_stopped_switch(self) -> bool:
        """Whether the switch's database file has an `ovn-remote`. A stopped switch leaves no socket.

        Only a central node needs to know: its other checks would pass, and so hide that the host's have not run.
        """
        if not all(map(self.system.exists, (self.database_file(NORTHBOUND), self._switch_database_file))):
            return False
        select = {"op": "select", "table": SWITCH, "where": [], "columns": ["external_ids"]}
        try:
            reply = self.system.run("ovsdb-tool", "query", self._switch_database_file, json.dumps([SWITCH, select]))
        except CannotCheck:
            return False
        rows = json.loads(reply)[0].get("rows", ())
        return any(HostIds.ovn_remote(dict(row["external_ids"][1])) for row in rows)

    @cached_property
    def has_ipsec_monitor(self) -> bool:
        """Whether ovs-monitor-ipsec runs here, or has crashed."""
        return self.system.exists(f"{self._rundir}/ovs-monitor-ipsec.pid")

    @cached_property
    def has_interconnection_daemon(self) -> bool:
        """Whether ovn-ic runs here, or has crashed.

        Remote chassis are no sign of it, because ovn-kubernetes adds them itself.
        """
        return self.system.exists(f"{self._ovn_rundir}/ovn-ic.pid")

    @cached_property
    def is_host(self) -> bool:
        """Whether the local Open vSwitch is configured for OVN (`ovn-remote`), or has an `ovn-controller`.

        Assumed to be true if its database does not answer.
        """
        try:
            return self.has_switch and (bool(HostIds.ovn_remote(self.settings)) or self._has_idle_controller())
        except CannotCheck:
            return True

    def _has_idle_controller(self) -> bool:
        """Whether `ovn-controller` runs, and should have work. Packages start it on a central node too."""
        should_work = not self.system.exists(self.remotes[NORTHBOUND].removeprefix("unix:")) or bool(self.plugged)
        return should_work and bool(self.reply("ovn-controller", "version"))

    @cached_property
    def has_northbound_server(self) -> bool:
        """Whether the northbound database is served by this machine, or should be."""
        remote = self.remotes[NORTHBOUND]
        return remote.startswith("unix:") and (
            self.system.exists(remote.removeprefix("unix:")) or self._has_stopped_northbound_server()
        )

    def _has_stopped_northbound_server(self) -> bool:
        """Whether this machine has the northbound database's file, and still runs or uses a local southbound server.

        A stopped server leaves no socket, and the file alone may be left from a former central node.
        """
        if self._options.get("nb") or not self.system.exists(self.database_file(NORTHBOUND)):
            return False
        if self.system.exists(self._default_southbound.removeprefix("unix:")):
            return True
        try:
            return self.has_switch and HostIds.ovn_remote(self.settings) == self._default_southbound
        except CannotCheck:
            return False

    @property
    def expects_northd(self) -> bool:
        """Whether `ovn-northd` should run on this machine: the northbound socket is in OVN's run directory.

        A socket elsewhere may belong to a container.
        """
        directory = self.remotes[NORTHBOUND].removeprefix("unix:").rpartition("/")[0].rstrip("/")
        # Ignore a leading /var, because /var/run is a link to /run.
        is_in_run_directory = directory.removeprefix("/var") == self._ovn_rundir.removeprefix("/var")
        return self.has_northbound_server and is_in_run_directory and not self.is_backup

    @cached_property
    def northd(self) -> str:
        """The name of the local process that runs `ovn-northd`."""
        if self.system.exists(f"{self._ovn_rundir}/ovn-northd.pid"):
            return "ovn-northd"
        return "ovn-central" if self.system.exists(f"{self._ovn_rundir}/ovn-central.pid") else "ovn-northd"

    @cached_property
    def relies_on_other_northd(self) -> bool:
        """Whether this is a cluster member on which `ovn-northd` neither runs nor has crashed.

        A cluster needs it on only some members.
        """
        if NORTHBOUND not in self.servers or self.system.exists(f"{self._ovn_rundir}/ovn-northd.pid"):
            return False
        if NORTHBOUND in self.clusters():
            return True
        # The server may be a member that does not answer.
        file = self.database_file(NORTHBOUND)
        with suppress(CannotCheck):
            return (
                self.system.exists(file)
                and self.system.run("head", "-c", str(len(_CLUSTER_FILE)), file) == _CLUSTER_FILE
            )
        return False

    @property
    def has_southbound_server(self) -> bool:
        """Whether the southbound server that is checked runs on this machine, with its control socket in OVN's run
        directory.
        """
        return self.expects_northd and self.remote(SOUTHBOUND).startswith("unix:") and SOUTHBOUND in self.servers

    @property
    def is_central(self) -> bool:
        """Whether to check the whole network: the active northbound database is on this machine, or `--nb` names it."""
        return (self.has_northbound_server and not self.is_backup) or bool(self._options.get("nb"))

    @property
    def reads_northbound_file(self) -> bool:
        """Whether `--nb` names a copy of the database, which shows nothing about the daemons."""
        given = self._options.get("nb", "")
        return bool(given) and is_file(given)

    @property
    def names_southbound(self) -> bool:
        return bool(self._options.get("sb"))

    # The local database servers

    def control_socket(self, server: str) -> str:
        return f"{self._ovn_rundir}/{server}.ctl"

    def database_file(self, database: str) -> str:
        return self._file_of(SERVERS[database], f"{self._database_directory}/{SERVERS[database]}.db")

    @property
    def _switch_database_file(self) -> str:
        return self._file_of("ovsdb-server", f"{ovs_paths(self._env).dbdir}/conf.db")

    def _file_of(self, server: str, default: str) -> str:
        """The database file on a server's command line, or the default if the server does not run."""
        return next((word for word in self.arguments(server) if word.startswith("/") and word.endswith(".db")), default)

    @cached_property
    def servers(self) -> dict[str, str]:
        """Those of `SERVERS` that run here, or have crashed."""
        return {
            database: server for database, server in SERVERS.items() if self.system.exists(self.control_socket(server))
        }

    @cached_property
    def is_backup(self) -> bool:
        """Whether the local northbound server is a backup server.

        An `ovn-northd` beside it cannot write until it is promoted.
        """
        return NORTHBOUND in self.servers and "state: backup" in self.reply(
            SERVERS[NORTHBOUND], "ovsdb-server/sync-status"
        )

    @property
    def expected_servers(self) -> dict[str, str]:
        """Those of `SERVERS` that should run here. A machine may have a backup server for only one database."""
        if self.is_backup:
            return {
                name: server
                for name, server in SERVERS.items()
                if name in self.servers or self.system.exists(self.database_file(name))
            }
        return SERVERS if self.has_northbound_server else self.servers

    @cached_property
    def database_files(self) -> list[str]:
        """The files of the local database servers."""
        files = [self.database_file(database) for database in self.servers]
        if self.has_switch:
            files.append(self._switch_database_file)
        return [file for file in files if self.system.exists(file)]

    @cached_property
    def has_relay(self) -> bool:
        """Whether a relay of the southbound database runs here, or has crashed."""
        return self.system.exists(self.control_socket(RELAY))

    @cached_property
    def is_invited_member(self) -> bool:
        """Whether this machine belongs to a cluster that `ovn-ctl invite --central` has built."""
        return SOUTHBOUND in self.servers and self.system.exists(f"{self.ovn_directory}/cluster-member.json")

    def relay_rows[T: Table](
        self, table: type[T], columns: str, column: str = "", values: Iterable[Any] = ()
    ) -> list[T]:
        """Like `current_rows`, from the local relay."""
        fetch = partial(self.fetch, remote=f"unix:{self._ovn_rundir}/{RELAY}.sock")
        return _select(FetchedRows(fetch, {}), table, columns, column, values)

    def is_relay_connected(self) -> bool:
        return any(row.connected for row in self.relay_rows(server_schema.Database, "connected", "name", [SOUTHBOUND]))

    def clusters(self) -> dict[str, ClusterStatus]:
        """The current status of each local server that is a cluster member and answers, keyed by its database."""
        found = {}
        for database, server in self.servers.items():
            with suppress(CannotCheck):
                found[database] = parse_cluster_status(self.system.ask(server, "cluster/status", database))
        return found

    @cached_property
    def settled_clusters(self) -> dict[str, ClusterStatus]:
        """Like `clusters`, after waiting for an election to end and for absent members to return."""

        def is_complete(status: ClusterStatus) -> bool:
            return bool(status.leader) and not status.fault and not any(member.absence for member in status.members)

        return self.settled(self.clusters, lambda found: all(map(is_complete, found.values())))

    def settled[State](
        self,
        read: Callable[[], State],
        is_healthy: Callable[[State], bool],
        seconds: float = RECOVERY_S,
        step_s: float = 0.5,
    ) -> State:
        """Read a state until it is healthy, for at most `seconds`; returns the last one."""
        state = read()
        for _ in range(round(seconds / step_s)):
            if is_healthy(state):
                break
            self.system.sleep(step_s)
            state = read()
        return state

    # The command lines and logs of the local daemons

    def arguments(self, daemon: str) -> Sequence[str]:
        """A daemon's command line; empty if it does not run."""
        try:
            return self.system.command_line(daemon)
        except CannotCheck:
            return ()

    def reply(self, daemon: str, *words: str) -> str:
        """A daemon's reply to a management command; empty if it does not answer, or lacks the command."""
        try:
            return self.system.ask(daemon, *words).strip()
        except CannotCheck:
            return ""

    def recent_log(self, daemon: str) -> str:
        """The last lines that a daemon has logged within `RECENT_S`; empty unless its command line names a log file
        that can be read.
        """
        files = [word.partition("=")[2] for word in self.arguments(daemon) if word.startswith("--log-file=")]
        try:
            lines = self.system.run("tail", "-n", str(RECENT_LINES), "--", files[-1]).splitlines() if files else []
        except CannotCheck:
            return ""
        return "\n".join(line for line in lines if _time_of(line) > self.system.now() - RECENT_S)

    def output(self, *words: str) -> str:
        """Like `System.run`, but the program runs only once for these arguments."""
        return self._once(self.system.run, *words)

    def _once(self, call: Callable[..., str], *words: str) -> str:
        """The result of a call, or its error, which is kept for later calls with these arguments."""
        if words not in self._outputs:
            try:
                self._outputs[words] = call(*words)
            except CannotCheck as error:
                self._outputs[words] = error
        if isinstance(output := self._outputs[words], CannotCheck):
            raise output
        return output

    # Access to the three databases

    def remote(self, database: str) -> str:
        """The remote of a database. A host uses the same southbound server as its `ovn-controller`."""
        if database != SOUTHBOUND:
            return self.remotes[database]
        if given := self._options.get("sb"):
            return given
        is_remote = self.is_host and not self.has_northbound_server
        own = HostIds.ovn_remote(self.settings) if is_remote else ""
        return own or self._default_southbound

    def rows[T: Table](self, table: type[T], columns: str, column: str = "", values: Iterable[Any] = ()) -> list[T]:
        """All rows of a table, or those that have one of the values in `column`."""
        return _select(self._rows, table, columns, column, values)

    def current_rows[T: Table](
        self, table: type[T], columns: str, column: str = "", values: Iterable[Any] = ()
    ) -> list[T]:
        """Like `rows`, but read again on each call."""
        return _select(FetchedRows(self.fetch, {}), table, columns, column, values)

    def with_uuids[T: Table](self, table: type[T], columns: str, uuids: Iterable[str | None]) -> list[T]:
        return self.rows(table, columns, "_uuid", sorted(set(filter(None, uuids))))

    def first_requests(self) -> list[Callable[[], object]]:
        """One request to each socket that a daemon of this machine can have, and to each database that an
        option names.
        """
        daemons = (
            "ovsdb-server",
            "ovs-vswitchd",
            "ovs-monitor-ipsec",
            "ovn-controller",
            "ovn-northd",
            *SERVERS.values(),
            RELAY,
        )
        requests: list[Callable[[], object]] = [partial(self.system.ask, daemon, "version") for daemon in daemons]
        requests += [partial(self.current_rows, vswitch.OpenvSwitch, ""), partial(self.current_rows, nb.NBGlobal, "")]
        requests.append(partial(self.try_southbound, self._options.get("sb") or self._default_southbound))
        return [*requests, self.is_relay_connected]

    def try_southbound(self, remote: str) -> None:
        """Raise `CannotCheck` if the southbound database does not answer at `remote`."""
        self.fetch(sb.SBGlobal, [[]], ["_uuid"], remote)

    def fetch[T: Table](
        self, table: type[T], conditions: Sequence[list[Any]], columns: Sequence[str], remote: str = ""
    ) -> list[list[T]]:
        """A `Fetch` for the tables of all databases. A server that has failed is not asked again."""
        return self._fetch(_DATABASES[table.__module__], remote, table, conditions, columns)

    def fetch_of(self, database: str) -> Fetch:
        """Like `fetch`, for one database. It also serves the tables that belong to no schema."""
        return partial(self._fetch, database, "")

    def _fetch[T: Table](
        self, database: str, remote: str, table: type[T], conditions: Sequence[list[Any]], columns: Sequence[str]
    ) -> list[list[T]]:
        remote = remote or self.remote(database)
        if (key := (remote, database)) not in self._connections:
            try:
                tls = {**self._access.tls, **self.client_tls_files(database)} if "ssl:" in remote else {}
                self._connections[key] = typed(self.system.database(database, remote, tls))
            except CannotCheck as error:
                self._connections[key] = error
        if isinstance(fetch := self._connections[key], CannotCheck):
            raise fetch
        try:
            return fetch(table, conditions, columns)
        except Refused:
            raise
        except CannotCheck as error:
            self._connections[key] = error
            raise

    def counter(self, database: str, column: str) -> int:
        """The current value of a sequence number, such as `cur_cfg`."""
        return sum(getattr(row, column) for row in self.current_rows(ROOTS[database], column))

    def sequence_number(self, database: str) -> tuple[int, float]:
        """The database's `nb_cfg` or `next_cfg`, which its daemons must catch up with, and the time at which it was
        read.
        """
        if database not in self._sequence_numbers:
            column = "next_cfg" if database == SWITCH else "nb_cfg"
            self._sequence_numbers[database] = self.counter(database, column), self.system.now()
        return self._sequence_numbers[database]

    def client_tls_files(self, database: str = SOUTHBOUND) -> dict[str, str]:
        """The TLS files for a database: those of the options, the user's usual ones, or those of `ovn-controller`.

        For its own server, those of `ovn-controller` come before the usual ones, which would hide their faults.
        """
        given = {name: self._options[name] for name in TLS_OPTIONS if name in self._options}
        usual = {name: self._access.tls[name] for name in TLS_OPTIONS if name in self._access.tls}
        if database != SOUTHBOUND or self.names_southbound:
            given = usual | given
        if len(given) == len(TLS_OPTIONS):
            return given
        return usual | self.tls_files("ovn-controller", SWITCH) | given

    def tls_files(self, daemon: str, database: str) -> dict[str, str]:
        """The TLS files in a database's table SSL, and those on a daemon's command line, which take precedence."""
        rows = (
            self.rows(_SSL[database], " ".join(TLS_OPTIONS.values())) if database != SWITCH or self.has_switch else []
        )
        files = {
            option: getattr(row, column)
            for row in rows
            for option, column in TLS_OPTIONS.items()
            if getattr(row, column)
        }
        return files | self.tls_options(daemon)

    def tls_options(self, daemon: str, prefix: str = "") -> dict[str, str]:
        """The TLS files on a daemon's command line; empty if it does not run.

        With a `prefix`, those of the options whose names begin with it.
        """
        words = self.arguments(daemon)
        files = {}
        for word, following in zip(words, [*words[1:], ""]):
            name, _, value = (
                word[2:].partition("=")
                if word.startswith("--")
                else (_SHORT_TLS_OPTIONS.get(word[:2], ""), "", word[2:])
            )
            if name.startswith(prefix):
                files[name.removeprefix(prefix)] = value or following
        return {name: path for name, path in files.items() if name in TLS_OPTIONS and not path.startswith("db:")}

    # Cached state of the local Open vSwitch

    @property
    def switch_version(self) -> str:
        """The version of ovs-vswitchd. Raises `CannotCheck` if it does not answer."""
        return self._once(self.system.ask, "ovs-vswitchd", "version")

    @cached_property
    def settings(self) -> dict[str, str]:
        """The `external_ids` of the Open_vSwitch row."""
        return next((row.external_ids for row in self.rows(vswitch.OpenvSwitch, "external_ids")), {})

    @cached_property
    def bridges(self) -> dict[str, list[vswitch.Interface]]:
        """The interfaces of each bridge."""
        interfaces = {row.uuid: row for row in self.rows(vswitch.Interface, _INTERFACE)}
        members = {}
        for port in self.rows(vswitch.Port, "name interfaces tag trunks vlan_mode"):
            members[port.uuid] = [interfaces[uuid] for uuid in port.interfaces if uuid in interfaces]
            self.port_of.update((row.name, port) for row in members[port.uuid])
        bridges = {}
        for bridge in self.rows(vswitch.Bridge, "name ports"):
            bridges[bridge.name] = [row for uuid in bridge.ports for row in members.get(uuid, ())]
        return bridges

    @property
    def is_restart_unfinished(self) -> bool:
        """Whether `ovs-ctl` has begun to restore the switch's flows, and has not finished."""
        with suppress(CannotCheck):
            return self.has_switch and HostIds.ovs_ctl_restores_flows(self.settings)
        return False

    @property
    def integration_bridge(self) -> str:
        return HostIds.ovn_bridge(self.settings) or "br-int"

    @cached_property
    def protocols(self) -> dict[str, list[str]]:
        """The OpenFlow versions to which each bridge is restricted; empty if it is not."""
        return {row.name: sorted(row.protocols) for row in self.rows(vswitch.Bridge, "name protocols")}

    def speaks(self, bridge: str, version: str) -> bool:
        """Whether a bridge accepts connections with an OpenFlow version."""
        return version in (self.protocols.get(bridge) or [version])

    @property
    def locks_out_controller(self) -> bool:
        """Whether the integration bridge refuses the only OpenFlow version that `ovn-controller` speaks."""
        return not self.speaks(self.integration_bridge, CONTROLLER_PROTOCOL)

    def ofctl(self, bridge: str) -> tuple[str, ...]:
        """The beginning of an `ovs-ofctl` command that the bridge accepts."""
        return ("ovs-ofctl",) if self.speaks(bridge, "OpenFlow10") else ("ovs-ofctl", "-O", self.protocols[bridge][-1])

    @cached_property
    def plugged(self) -> dict[str, vswitch.Interface]:
        """The interfaces of the integration bridge, keyed by `iface-id`."""
        interfaces = self.bridges.get(self.integration_bridge, ())
        return {name: row for row in interfaces if (name := InterfaceIds.iface_id(row.external_ids))}

    @cached_property
    def devices(self) -> dict[str, IpObject]:
        """The kernel's network devices, as `ip -j address` describes them."""
        if self._is_outside_switch_namespace:
            raise CannotCheck("ovs-vswitchd runs in another network namespace; run pyovn doctor there")
        return {row["ifname"]: row for row in json.loads(self.system.run("ip", "-j", "address"))}

    @cached_property
    def addresses(self) -> list[LocalAddress]:
        """All IP addresses of this machine."""
        return list(addresses_of(self.devices))

    @cached_property
    def _is_outside_switch_namespace(self) -> bool:
        """Whether ovs-vswitchd answers, although the kernel lists its control socket in another network namespace."""
        with suppress(CannotCheck):
            if self.has_switch and "ovs-vswitchd." not in self.system.read("/proc/net/unix"):
                return bool(self.switch_version)
        return False

    def other_end(self, device: str) -> Device | CannotCheck | None:
        """The other end of a veth pair, or the reason why it cannot be read. None for other devices."""
        if device not in self._other_ends:
            try:
                is_pair = self.devices.get(device, {}).keys() & {"link", "link_netnsid"}
                self._other_ends[device] = self.system.other_end(device) if is_pair else None
            except CannotCheck as error:
                self._other_ends[device] = error
        return self._other_ends[device]

    # Cached rows of the southbound database

    @cached_property
    def all_chassis(self) -> list[Host]:
        return hosts_of(
            self.rows(sb.Chassis, "name hostname encaps other_config transport_zones"), self.rows(sb.Encap, "ip type")
        )

    def titles(self, names: Iterable[str]) -> str:
        """Some chassis as a list for a message.

        Their names may be UUIDs, so each is called by its host name, if that is unique.
        """
        uses = Counter(host.title for host in self.all_chassis)
        titles = {host.name: host.title for host in self.all_chassis if uses[host.title] == 1}
        return some_of(sorted(titles.get(name, name) for name in names))

    def machines(self, titles: str) -> str:
        """The result of `titles` as the `host` of a fix that changes those hosts."""
        try:
            return as_machines(titles, self.all_chassis) if titles else ""
        except CannotCheck:
            return Guess(titles, "HOST", "hosts state their own hostnames")

    @cached_property
    def chassis(self) -> Host:
        """This host's `Chassis` row."""
        name = HostIds.system_id(self.settings)
        if (row := next((row for row in self.all_chassis if row.name == name), None)) is None:
            raise CannotCheck(UNREGISTERED)
        return row

    @property
    def configured(self) -> Host:
        """This host according to its own settings. It needs no Chassis row."""
        ips = frozenset(map(canonical_ip, listed(HostIds.ovn_encap_ip(self.settings))))
        types, zones = (listed(self.settings.get(key)) for key in (HostIds.ovn_encap_type, HostIds.ovn_transport_zones))
        name = HostIds.system_id(self.settings)
        return Host("", name, THIS_HOST, self.settings, zones, ips, frozenset(types), description=THIS_HOST)

    @property
    def is_unregistered(self) -> bool:
        """Whether this machine is a host that has no `Chassis` row."""
        return self.is_host and all(row.name != HostIds.system_id(self.settings) for row in self.all_chassis)

    @property
    def has_empty_southbound(self) -> bool:
        """Whether the southbound database has no `SB_Global` row, which ovn-northd writes with all others."""
        return not self.rows(sb.SBGlobal, "options")

    def require_filled_southbound(self) -> None:
        """Raise `CannotCheck` if a row may be missing only because the whole southbound database is empty."""
        if self.has_empty_southbound:
            raise CannotCheck("the southbound database is empty")

    def bindings(self, column: str, values: Iterable[Any]) -> list[sb.PortBinding]:
        """The port bindings that have one of the values in a column."""
        return self.rows(sb.PortBinding, _BINDING, column, values)

    def ports_on(self, datapaths: Iterable[str]) -> list[sb.PortBinding]:
        """The port bindings of the switches or routers with these datapath UUIDs."""
        return self.bindings("datapath", sorted(set(datapaths)))

    def flows(self, stage: str, columns: str, datapaths: Collection[str]) -> list[sb.LogicalFlow]:
        """Logical flows that include those of a stage which belong to only one of these datapaths."""
        if len(datapaths) > FEW_DATAPATHS:
            return self.rows(sb.LogicalFlow, columns, "external_ids", [("stage-name", stage)])
        return self.rows(sb.LogicalFlow, columns, "logical_datapath", sorted(datapaths))

    @cached_property
    def always_tunnels(self) -> bool:
        return any(GlobalOptions.always_tunnel(row.options) for row in self.rows(sb.SBGlobal, "options"))

    @cached_property
    def bound_ports(self) -> list[sb.PortBinding]:
        """The port bindings of this host."""
        return self.bindings("chassis", [self.chassis.uuid])

    @cached_property
    def localnets(self) -> dict[str, list[sb.PortBinding]]:
        """The localnet ports, keyed by the UUID of their logical switch's datapath."""
        found: dict[str, list[sb.PortBinding]] = {}
        for row in self.bindings("type", ["localnet"]):
            found.setdefault(row.datapath, []).append(row)
        return found

    @cached_property
    def unbound_ports(self) -> list[sb.PortBinding]:
        """The VM ports that no host has bound."""
        rows = self.rows(sb.PortBinding, "logical_port type parent_port options mac", "chassis", [None])
        return [row for row in rows if not row.type]

    def is_elsewhere(self, port: sb.PortBinding) -> bool:
        """Whether another host has bound a port."""
        return port.chassis not in (None, self.chassis.uuid)

    @cached_property
    def gateway_ports(self) -> list[tuple[sb.PortBinding, list[sb.PortBinding]]]:
        """The router ports on physical networks for which this host is the gateway, each with the localnet ports of its
        peer switch.
        """
        return self._on_physical_networks(self.bound_ports)

    @cached_property
    def standby_ports(self) -> list[tuple[sb.PortBinding, list[sb.PortBinding]]]:
        """Like `gateway_ports`, for the ports whose HA chassis group has this host."""
        own = {row.uuid for row in self.rows(sb.HAChassis, "chassis", "chassis", [self.chassis.uuid])}
        groups = self.rows(sb.HAChassisGroup, "ha_chassis") if own else []
        asked = (row.uuid for row in groups if not own.isdisjoint(row.ha_chassis))
        return self._on_physical_networks(self.bindings("ha_chassis_group", asked))

    def _on_physical_networks(
        self, bindings: list[sb.PortBinding]
    ) -> list[tuple[sb.PortBinding, list[sb.PortBinding]]]:
        redirected = (PortOptions.distributed_port(row.options) for row in bindings if row.type == "chassisredirect")
        ports = [*self.bindings("logical_port", redirected), *(row for row in bindings if row.type == "l3gateway")]
        peers = self.bindings("logical_port", (PortOptions.peer(row.options) for row in ports))
        switches = {row.logical_port: row.datapath for row in peers}
        return [
            (row, found)
            for row in ports
            if (found := self.localnets.get(switches.get(PortOptions.peer(row.options), "")))
        ]
