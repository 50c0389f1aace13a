"""`ovn-ctl`: starts, stops and watches the daemons of a central node or host (ovn-ctl(8))."""

from __future__ import annotations

import contextlib
import os
import re
import sys
from collections.abc import Callable, Container, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from pyovn.cli.services import ovn, ovs
from pyovn.cli.services.daemon import Daemon
from pyovn.cli.services.settings import Folders, Settings, ovn_defaults, ovs_defaults
from pyovn.command_io.ending import entry_point
from pyovn.core.number import whole_number
from pyovn.core.remote import bracketed
from pyovn.runtime.io.folders import make_folders
from pyovn.schemas.vswitch_settings import HostIds
from pyovn.services import commands, identity, invitation_server, invite, keys, renewal, service, standby, systemd
from pyovn.services.backup import back_up
from pyovn.services.central_node import OF_THIS_CALL
from pyovn.services.cluster import daemons as of_members
from pyovn.services.cluster import growth, removal
from pyovn.services.cluster.member import Member, member_file, read_member
from pyovn.services.command_line import (
    check_restart,
    check_start,
    folders,
    own_files,
    run_command,
    start,
    stop,
    unknown_command,
)
from pyovn.services.commands import ServiceError, say, warn
from pyovn.services.database_files import check_backup, replace_file
from pyovn.services.exclusive import exclusive, uninterrupted
from pyovn.services.invitation import HOST, HOST_NAME, MEMBER, Token, parse_token, read_token
from pyovn.services.join import Membership, external_id, is_free_name, need_space, redeem, redeem_as_client, vsctl
from pyovn.services.listener_conflicts import refuse_shared_port
from pyovn.services.listener_warnings import switch_listener_warnings
from pyovn.services.remove_host import remove_host
from pyovn.services.restore import restore
from pyovn.services.southbound import Database
from pyovn.services.tunnel_endpoint import LOOPBACK, check_options, check_own, choose_endpoint

NAME = "ovn-ctl"

HELP = """\
ovn-ctl: starts, stops and watches the daemons of a central node or host
usage: ovn-ctl [OPTIONS] COMMAND [-- DAEMON-OPTIONS]

Commands: start_X, stop_X, restart_X and status_X, where X is
  northd              ovn-northd and the servers of both its databases
  controller          ovn-controller; controller_vtep: ovn-controller-vtep
  ovsdb               the servers of both databases; nb_ovsdb, sb_ovsdb: one of them
  sb_relay_ovsdb      a relay of the southbound database
  ic, ic_ovsdb        the same for interconnection; ic_nb_ovsdb, ic_sb_ovsdb

Other commands:
  run_X               run one server in the foreground, for containers
  includes_X          for systemd units: exit with 0 if start_X would start a daemon
  restore_X FILE      replace one server's database file with a backup, and restart it; the old file is kept
  join [REMOTE]       make this machine a host: start the switch and ovn-controller, connect to the southbound
                      database at REMOTE, and wait until the host is registered there
  status_ovnnb        show whether a server is active or a backup; also status_ovnsb, status_ic_nb, status_ic_sb
  promote_ovnnb       make a backup active; demote_ovnnb: the reverse; also ..._ovnsb, ..._ic_nb, ..._ic_sb
  install-units [DIR] write units for systemd (default: /etc/systemd/system)

Certificates and hosts, on the central node:
  invite HOST         enable TLS and RBAC for hosts, and print a one-time token for HOST
  invite --northbound NAME
                      the same for a client of the northbound database, such as the CNI plugin
  list-invitations    print the unused invitations
  cancel-invitation HOST
                      make the unused tokens for HOST invalid
  remove-host HOST    revoke the certificates of a chassis, and delete it; HOST is its name or its hostname
  list-certificates   print when the certificates of the CAs, this node and the hosts expire
  renew-central       renew the certificates of the CAs and this node, and let hosts renew theirs

Clusters and backups, on a central node:
  invite --central NAME
                      print a token for another central node; the first one that is used makes this node a cluster
  list-members        print the cluster's members, and whether they are present
  remove-member NAME  take a living or dead member out of the cluster; NAME can also be its address
  recover-cluster     make this member the only central node, when the majority is lost for good
  create-cluster IP   restart this node as a cluster of one; the first token of invite --central runs this
  backup FILE         write the databases, certificates and settings of this node into one file
  restore FILE        make this machine the central node of that backup; the files that it replaces are kept

On an invited machine:
  join TOKEN          join as what the token is for, with a new key and certificate; - reads it from standard input
  renew-host          renew this host's certificates, after renew-central; --db-sb-addr=IP names the central node

Options:
  --enable                            start_northd, start_controller, start_sb_relay_ovsdb, join, restore: start it
                                      under systemd, now and at every boot
  --db-sb-create-insecure-remote=yes  let hosts connect by TCP without TLS (port 6642); also --db-nb-... (port 6641)
  --db-nb-addr=IP, --db-nb-port=PORT  the address and port on which the server then listens; also --db-sb-...
  --db-nb-sync-from-addr=IP           run as a backup of the server at this address; also --db-sb-...
  --db-nb-cluster-local-addr=IP       run as a cluster member with this address; needs Open vSwitch's own ovsdb-server
  --db-nb-cluster-remote-addr=IP      the address of an existing member; also --db-sb-...
  --cluster-server=FILE               Open vSwitch's ovsdb-server (default: /usr/sbin/ovsdb-server)
  --no-db-cluster-schema-upgrade      do not upgrade the schema of the cluster
  --db-sb-relay-remote=REMOTES        the servers that a relay copies from
  --db-sb-relay-config-file=FILE      the relay's sources and listeners instead, as for ovsdb-server --config-file
  --ovn-manage-ovsdb=no               start_northd and stop_northd do not touch the database servers
  --ovn-northd-nb-db=REMOTES          the northbound database for ovn-northd; also --ovn-northd-sb-db
  --ovn-controller-ssl-key=FILE       the private key; also ...-ssl-cert and ...-ssl-ca-cert, and the same
                                      with --ovn-northd-..., --ovn-nb-db-... and --ovn-sb-relay-db-...
  --ovn-sb-relay-source-ssl-key=FILE  another key for a relay's connection to its source; also ...-cert and ...-ca-cert
  --encap-ip=IP, --encap-type=TYPE    join: this host's tunnel endpoint, and the tunnel type (default: geneve)
  --timeout=SECONDS                   join: how long to wait for the registration (default: 30); 0 does not wait;
                                      for a new member, how long to wait for the cluster (default: 120)
  --ovn-controller-system-id=NAME     the chassis name; join stores it
  --valid-for=SECONDS                 invite, renew-central: how long hosts have time (default: 3600)
  --invite-port=PORT                  invite, renew-central, renew-host: the port for getting certificates (default: 6649)
  --replace                           invite: using the token revokes the earlier certificates for that name
  --force                             remove-host: revoke a name that has neither a chassis nor a recorded certificate;
                                      backup: accept a member that is cut off; others: go on despite their refusal
  --invite-remote=REMOTES             invite: the southbound servers that the host will use (default: this one, or its cluster)
  --rotate[=SIZE[,FILES]]             begin a new log at this size, and keep this many old ones (default: 10M,5)
  --no-monitor                        do not restart a daemon that crashes
  --ovn-user=USER[:GROUP]             run the daemons as this user, who becomes the owner of their files
  --supervised=DAEMON                 for systemd units: only this daemon, without a monitor process
"""  # noqa: E501

SERVERS = {
    "nb_ovsdb": "nb",
    "sb_ovsdb": "sb",
    "ic_nb_ovsdb": "ic-nb",
    "ic_sb_ovsdb": "ic-sb",
    "sb_relay_ovsdb": "sb-relay",
}
GROUPS = {"ovsdb": ("nb_ovsdb", "sb_ovsdb"), "ic_ovsdb": ("ic_nb_ovsdb", "ic_sb_ovsdb")}
ROLES = {"ovnnb": "nb", "ovnsb": "sb", "ic_nb": "ic-nb", "ic_sb": "ic-sb"}
OF_A_MEMBER = ("northd", "ovsdb", "nb_ovsdb", "sb_ovsdb", "sb_relay_ovsdb")
SOUTHBOUND_SERVER = "ovsdb-server-sb"
"""The daemon with which the invitation server (`ovn-ctl invite`) is started and stopped."""
UNITS = {"northd": "ovn-central", "controller": "ovn-host", "sb_relay_ovsdb": "ovn-relay"}
FOR_THE_SWITCH = ("db-sock", "monitor", "rotate")
"""Options that `join` passes on to ovs-ctl."""
_BETWEEN_REMOTES = re.compile(r"\s*,\s*|\s+(?=(?:tcp|ssl|unix|cid):)")
"""A comma, or the space before another remote. A socket's path may have spaces too."""


@dataclass
class Control:
    """Carries out one `ovn-ctl` command line."""

    settings: Settings
    ovn: Folders
    ovs: Folders
    member: Member | None = None
    """This machine as a member of a cluster that invitations have built."""

    def daemons(self, what: str) -> list[Daemon]:
        """The daemons that a command's suffix (such as `northd`) covers, in the order in which they start."""
        return self.settings.chosen(self._all(what))

    def with_unit_options(self, command: str) -> Control:
        """This command line, completed by the options of the systemd unit that the command concerns.

        Commands that start no daemon take only its paths, because options such as --db-sb-port have another meaning for
        them.
        """
        verb, _, what = command.partition("_")
        if command in ("join", "renew-host") or what == "controller":
            daemon = ovn.controller(self.settings, self.ovn)
        elif command in CENTRAL_COMMANDS:
            daemon = ovn.server("sb", self.settings)
        elif what in ROLES:
            daemon = ovn.server(ROLES[what], self.settings)
        elif verb != "run" and what in (*UNITS, "ovsdb", "nb_ovsdb", "sb_ovsdb") and (daemons := self.daemons(what)):
            daemon = daemons[0]
        else:
            return self
        only_paths = verb not in ("start", "restart", "restore") or not what or self.settings.is_on("enable")
        return replace(self, settings=systemd.with_unit_options(daemon, self.settings, only_paths=only_paths))

    def as_member(self) -> Control:
        """This command line, with the options of this machine as a member of a cluster, if it is one."""
        if (member := read_member(self.ovn)) is None:
            return self
        return replace(self, settings=of_members.server_settings(self.settings, self.ovn, member), member=member)

    def includes(self, what: str) -> int:
        """`includes_X`: exit status 0 if `start_X` would start any daemon."""
        return 0 if self.daemons(what) and not self._has_left(what) else 1

    def _has_left(self, what: str) -> bool:
        """Whether the command is about the daemons of a member that has been removed."""
        return bool(self.member and self.member.has_left) and what in OF_A_MEMBER

    def _all(self, what: str) -> list[Daemon]:
        if self.member and what == "sb_relay_ovsdb":
            return [of_members.relay(self.settings, self.ovn)]
        if self.member and what == "northd":
            own = [*self._all("ovsdb"), of_members.upkeep(self.settings, self.ovn), *self._all("sb_relay_ovsdb")]
            northd = of_members.northd(self.settings, self.ovn, self.member)
            return [*own, northd] if self.settings.is_on("ovn-manage-ovsdb") else [northd]
        if what in SERVERS:
            return [ovn.server(SERVERS[what], self.settings)]
        if what in GROUPS:
            return [daemon for each in GROUPS[what] for daemon in self.daemons(each)]
        if what == "northd":
            databases = self._file("ovn-northd-db-params.conf")
            own = self.daemons("ovsdb") if self.settings.is_on("ovn-manage-ovsdb") and not databases else []
            return [*own, ovn.northd(self.settings, self.ovn, databases)]
        if what == "ic":
            return [ovn.interconnect(self.settings, self.ovn, self._file("ovn-ic-db-params.conf"))]
        if what == "controller":
            return [ovn.controller(self.settings, self.ovn)]
        if what == "controller_vtep":
            return [ovn.controller_vtep(self.settings, self.ovn)]
        raise unknown_command(self.settings.words[0], _all_commands())

    def _file(self, name: str) -> str:
        path = Path(self.ovn.settings, name)
        return path.read_text() if path.exists() else ""

    def _given(self, names: Container[str]) -> list[str]:
        """The options among `names` that are on the command line, with absolute paths."""
        return [systemd.option_for_unit(name, self.settings[name]) for name in self.settings.given if name in names]

    def start(self, what: str) -> int:
        """`start_X`: start the daemons, directly or, with --enable, as systemd units."""
        if self._has_left(what):
            raise ServiceError(
                "this machine is no longer a member of its cluster. Join with a new token, "
                f"or delete {member_file(self.ovn)} and the databases to begin as an empty central node"
            )
        if self.settings.is_on("enable"):
            if what == "controller":
                self._need_switch_access()
            extra = ("--", *self.settings.extra) if self.settings.extra else ()
            if options := [*self._given(self.settings.given.keys() - OF_THIS_CALL.keys()), *extra]:
                check_start(self.daemons(what), self.settings)
            systemd.enable(UNITS[what], options, self.daemons(what))
            service.await_connections(self.daemons(what))
            return service.report(self.daemons(what), say)
        for daemon in self.daemons(what):
            if not service.pid_of(daemon):
                refuse_shared_port(daemon)
        if self.settings["supervised"]:
            # First stop a daemon that was started outside its systemd unit, because it has its own monitor process and
            # does not report to systemd's watchdog.
            self._stop_for_restart(what)
        for daemon in self.daemons(what):
            is_new_controller = what == "controller" and not service.pid_of(daemon)
            with standby.until_ready(self._switch(), daemon) if is_new_controller else contextlib.nullcontext():
                start(daemon, self.settings, self.ovn)
            if daemon.name == SOUTHBOUND_SERVER:
                invitation_server.resume(self.ovn)
            if daemon.name.startswith("ovsdb-server"):
                for line in service.revocation_faults(daemon):
                    warn(f"Warning: {daemon.name}: {line}")
        return 0

    def _switch(self) -> Daemon:
        return ovs.switch(Settings(ovs_defaults(self.ovs)), self.ovs)

    def _need_switch_access(self) -> None:
        for daemon in self.daemons("controller"):
            service.check_start(daemon)
            keys.need_switch_access(daemon, self.settings["db-sock"])

    def stop(self, what: str, *words: str) -> int:
        """`stop_X`: stop the daemons in reverse order. `words` are arguments for their `exit` command."""
        for daemon in reversed(self.daemons(what)):
            if daemon.name == SOUTHBOUND_SERVER:
                invitation_server.stop(self.ovn)
            stop(daemon, self.settings, *words)
        return 0

    def _stop_for_restart(self, what: str) -> None:
        """Stop daemons for a restart: `ovn-controller` leaves its chassis, flows and tunnels in place."""
        self.stop(what, *(["--restart"] if what == "controller" else []))

    def restart(self, what: str) -> int:
        """`restart_X`: check that the daemons can start, then stop and start them."""
        check_restart(self.daemons(what), self.settings)
        with uninterrupted():
            self._stop_for_restart(what)
            return self.start(what)

    def restore(self, what: str) -> int:
        """`restore_X FILE`: replace a server's file with a backup, and restart the server.

        Unlike `ovsdb-client restore`, this keeps the rows' uuids.
        """
        server = ovn.server(SERVERS[what], self.settings) if what in SERVERS else None
        if server is None or server.file is None or len(self.settings.words) != 2:
            raise ServiceError(
                "usage: restore_nb_ovsdb FILE; also restore_sb_ovsdb, restore_ic_nb_ovsdb and restore_ic_sb_ovsdb"
            )
        check_backup(server.file, self.settings.words[1])
        check_restart([server], self.settings, keeps_files=False)
        with uninterrupted():
            self.stop(what)
            try:
                replace_file(server.file, self.settings.words[1], say)
            finally:
                self.start(what)
        return 0

    def run(self, what: str) -> int:
        """Replace this process by a database server."""
        if what not in SERVERS:
            raise ServiceError(
                f"run_{what}: unknown command; the run commands are {', '.join(f'run_{name}' for name in SERVERS)}"
            )
        options = {**self.settings.options, f"db-{SERVERS[what]}-detach": "no"}
        server = ovn.server(SERVERS[what], Settings(options, extra=self.settings.extra))
        refuse_shared_port(server)
        own_files(server, self.ovn)
        if server.name == SOUTHBOUND_SERVER:
            invitation_server.resume(self.ovn)
        service.become(server, say)
        return 0

    def status(self, what: str) -> int:
        """Print whether daemons run."""
        if what in ROLES:
            daemon = ovn.server(ROLES[what], self.settings)
            say(f"running/{role_of(daemon)}" if service.pid_of(daemon) else "not-running")
            return 0
        if what != "northd":
            return service.report(self.daemons(what), say)
        # The exit status covers only `ovn-northd`, because health checks use it and the databases may be on another
        # machine.
        *servers, northd = self._all(what)
        status = service.report([northd], say)
        for server in servers:
            is_running, text = service.status(server)
            is_expected = self.member or (server.file and os.path.exists(server.file.path))
            if is_expected and (not is_running or "\n" in text):
                sys.stderr.write(f"{text}\n")
        if sys.stderr.isatty():
            sys.stderr.write(self._pointer())
        return status

    def _pointer(self) -> str:
        """A hint to run `ovn-nbctl problems`, if ovn-northd has found configuration errors."""
        try:
            found = service.ask(self.daemons("northd")[-1], "debug/problems").splitlines()
        except ServiceError:
            # ovn-northd is not running, or is upstream's, which lacks this command.
            return ""
        if not found:
            return ""
        noun = "problems" if len(found) > 1 else "problem"
        return f"{len(found)} {noun}: `ovn-nbctl problems` lists them\n"

    def _store_source(self, name: str, *, is_backup: bool) -> None:
        """Make a running server keep its new role when it starts again.

        Call this before the role changes, so that a failure in between cannot make a server that has accepted writes a
        backup again.
        """
        daemon = ovn.server(name, self.settings)
        prefix = f"db-{name}-sync-from"
        changes_role = (role_of(daemon) == "backup") != is_backup
        options = (f"{prefix}-{part}" for part in ("proto", "addr", "port"))
        values = {
            option: self.settings[option] if is_backup and option in self.settings.given else "" for option in options
        }
        if not systemd.replace_options(daemon, self.settings, values) and changes_role:
            outcome = "accept writes again" if is_backup else "become a backup again, and can lose its changes"
            say(
                f"From now on, start {daemon.name} {'with' if is_backup else 'without'} --{prefix}-addr. "
                f"Otherwise it will {outcome}."
            )

    def promote(self, what: str) -> int:
        """`promote_X`: make a backup database server active."""
        self._store_source(ROLES[what], is_backup=False)
        service.ask(ovn.server(ROLES[what], self.settings), "ovsdb-server/disconnect-active-ovsdb-server")
        return 0

    def demote(self, what: str) -> int:
        """`demote_X`: make an active database server a backup."""
        name = ROLES[what]
        proto, host, port = (self.settings[f"db-{name}-sync-from-{part}"] for part in ("proto", "addr", "port"))
        if not host:
            raise ServiceError(f"--db-{name}-sync-from-addr is missing")
        if Database(self.settings, name).members:
            raise ServiceError("a member of a cluster cannot be a backup server")
        self._store_source(name, is_backup=True)
        daemon = ovn.server(name, self.settings)
        service.ask(daemon, "ovsdb-server/set-active-ovsdb-server", f"{proto}:{bracketed(host)}:{port}")
        service.ask(daemon, "ovsdb-server/connect-active-ovsdb-server")
        interval = self.settings[f"db-{name}-probe-interval-to-active"]
        service.ask(daemon, "ovsdb-server/set-active-ovsdb-server-probe-interval", interval)
        return 0

    def join(self) -> int:
        """`join`: make this machine an OVN chassis, or change its settings.

        Starts Open vSwitch and ovn-controller, and waits until the chassis is registered.
        """
        remote = ",".join(part for word in self.settings.words[1:] for part in _BETWEEN_REMOTES.split(word) if part)
        tls_files = tuple[str, ...]()
        is_token = bool(remote) and ":" not in remote
        check_options("" if is_token else remote, self.settings["encap-ip"], self.settings["encap-type"])
        if (timeout_s := whole_number(self.settings["timeout"], -1)) not in range(86400):
            raise ServiceError("--timeout must be a number of seconds, less than a day")
        if not (name := self.settings["ovn-controller-system-id"]).isprintable() or {*name} & {*'"\\'}:
            raise ServiceError(
                "--ovn-controller-system-id: a name cannot have quotes, backslashes or control characters"
            )
        if self.settings.is_on("enable"):
            systemd.need_systemd()
        token = None
        if is_token:
            token = read_token(sys.stdin) if remote == "-" else parse_token(remote)
            if token.kind != HOST:
                return self._join_as_other(token)
        self._need_switch_access()
        if token:
            name, (remote, tls_files) = self._redeem(token, name)
        if name:
            self._take_name(name)
        if self.settings.is_on("enable"):
            defaults = Settings(ovs_defaults(self.ovs))
            daemons = ovs.server(defaults, self.ovs), ovs.switch(defaults, self.ovs)
            systemd.enable("openvswitch-switch", self._given(FOR_THE_SWITCH), daemons)
        commands.run("ovs-ctl", "start", *self._given(FOR_THE_SWITCH), *([f"--system-id={name}"] if name else []))
        if tls_files:
            vsctl(self.settings, "set-ssl", *tls_files)
            for line in switch_listener_warnings(self.settings):
                warn(line)
        self._name_after_hostname(remote)
        self._note_origin(remote, is_invited=is_token)
        address = self._store_connection(remote)
        with exclusive(self.daemons("controller"), self.settings):
            self.start("controller")
        if timeout_s:
            bridge = external_id(self.settings, "ovn-bridge") or "br-int"
            service.await_chassis(ovn.controller(self.settings, self.ovn), timeout_s)
            check_own(address)
            vsctl(self.settings, f"--timeout={timeout_s}", "wait-until", "bridge", bridge)
            say(f"VMs can be added to {bridge}.")
        return 0

    def _join_as_other(self, token: Token) -> int:
        """`join` with the token of a member or of a northbound client."""
        if token.kind == MEMBER:
            server = ovn.server("sb", self.settings)
            growth.join_cluster(token, systemd.with_unit_options(server, self.settings, only_paths=True), self.ovn)
            return 0
        remote, (key, certificate, ca_cert) = redeem_as_client(token, Path(self.ovn.settings).absolute())
        say("This machine can now use the northbound database, as in:")
        say(f"ovn-nbctl --db={remote} -p {key} -c {certificate} -C {ca_cert} show")
        return 0

    def _name_after_hostname(self, remote: str) -> None:
        """Replace a chassis name that ovs-ctl has made up and that was never used, if no chassis has the hostname.

        With TLS the name stays, because RBAC ties it to the certificate.
        """
        system_id = identity.SystemId(Settings(ovs_defaults(self.ovs)), self.ovs)
        present = partial(external_id, self.settings)
        hostname = identity.short_hostname()
        remote = remote or self.settings["ovn-northd-sb-db"]
        is_new = system_id.is_provisional(present("system-id")) and not present("ovn-remote")
        if is_new and HOST_NAME.match(hostname) and hostname != "localhost" and is_free_name(hostname, remote):
            self._take_name(hostname)
            commands.run("ovs-ctl", "start", *self._given(FOR_THE_SWITCH), f"--system-id={hostname}")
        system_id.settle()

    def _note_origin(self, remote: str, *, is_invited: bool) -> None:
        """Let the remotes of an invitation follow the cluster's members, and keep those that the operator gives."""
        key = HostIds.ovn_learned_remote
        if is_invited:
            vsctl(self.settings, "remove", "Open_vSwitch", ".", "external_ids", key)
        elif "ssl:" in remote and remote != external_id(self.settings, key):
            vsctl(self.settings, "set", "Open_vSwitch", ".", f"external_ids:{key}=none")

    def _store_connection(self, remote: str) -> str:
        """Store the southbound remote and the tunnel settings; returns the tunnel endpoint.

        What the command line leaves open is kept.
        """
        before = partial(external_id, self.settings)
        remote = remote or before("ovn-remote") or self.settings["ovn-northd-sb-db"]
        stored = before("ovn-encap-ip")
        if stored == LOOPBACK and before(HostIds.ovn_ctl_chose_loopback):
            stored = ""
        address = self.settings["encap-ip"] or choose_endpoint(remote, before("ovn-remote"), stored)
        kind = self.settings["encap-type"] or before("ovn-encap-type") or "geneve"
        ids = {"ovn-remote": remote, "ovn-encap-type": kind, "ovn-encap-ip": address}
        words = [
            "remove",
            "Open_vSwitch",
            ".",
            "external_ids",
            HostIds.ovn_ctl_chose_loopback,
            "--",
            "set",
            "Open_vSwitch",
            ".",
        ]
        words += [f'external_ids:{key}="{value}"' for key, value in ids.items()]
        if is_last_resort := address == LOOPBACK and LOOPBACK not in (stored, self.settings["encap-ip"]):
            words.append(f"external_ids:{HostIds.ovn_ctl_chose_loopback}=true")
        vsctl(self.settings, *words)
        self._remove_switch_options(*(f"external-id={key}" for key in ids))
        say(f"This host uses the southbound database {remote}. Its tunnel endpoint is {address}.")
        if is_last_resort:
            say("This host has no default route. Before other hosts join, name its address: ovn-ctl join --encap-ip=IP")
        return address

    def _take_name(self, name: str) -> None:
        """Store the chassis name for ovs-ctl and systemd.

        If ovn-controller runs under another name, stop it first, so that it deletes its old chassis.
        """
        controller = self.daemons("controller")
        if any(map(service.pid_of, controller)) and external_id(self.settings, "system-id") != name:
            with exclusive(controller, self.settings):
                self.stop("controller")
        make_folders(self.ovs.settings)
        Path(self.ovs.settings, "system-id.conf").write_text(f"{name}\n")
        self._remove_switch_options("system-id", "external-id=system-id")
        if (given := self.settings["ovn-controller-system-id"]) and not self.settings.is_on("enable"):
            systemd.replace_options(
                ovn.controller(self.settings, self.ovn), self.settings, {"ovn-controller-system-id": given}
            )

    def _remove_switch_options(self, *names: str) -> None:
        """Remove options from the switch's unit, which would otherwise undo the settings of `join` when it starts
        again.
        """
        switch = Settings(ovs_defaults(self.ovs))
        systemd.replace_options(ovs.server(switch, self.ovs), switch, dict.fromkeys(names, ""))

    def _redeem(self, token: Token, name: str) -> tuple[str, Membership]:
        """Exchange an invitation token for a certificate; returns the chassis name and the `Membership` (southbound
        remote and TLS files). RBAC requires the certificate to carry the chassis name. An existing host keeps its
        chassis name, and a new one takes the name in the token.
        """
        with contextlib.suppress(ServiceError):
            name = name or (external_id(self.settings, "ovn-remote") and external_id(self.settings, "system-id"))
        name = name or token.host
        controller = ovn.controller(self.settings, self.ovn)
        # Find the reasons why the rest of `join` would fail now, because the token works only once.
        service.check_start(controller)
        need_space(Path(self.ovn.settings), Path(self.ovs.settings), Path(self.ovs.databases))
        try:
            membership = redeem(token, Path(self.ovn.settings).absolute(), name, keys.owner_for(controller))
        except ServiceError as error:
            if name == token.host:
                raise
            advice = f"to rename this host, add --ovn-controller-system-id={token.host}"
            raise ServiceError(
                f"the token is for {token.host}, and this host is the chassis {name} ({advice}): {error}"
            ) from None
        return name, membership


def role_of(server: Daemon) -> str:
    """Whether a running server is `active` or a `backup`."""
    return "backup" if "state: backup" in service.ask(server, "ovsdb-server/sync-status").splitlines() else "active"


@entry_point
def main() -> int:
    return run(sys.argv[1:], os.environ)


def run(arguments: Sequence[str], env: Mapping[str, str]) -> int:
    """Run a command line; returns the exit status."""
    ovn_, ovs_ = folders(env)
    defaults = ovn_defaults(ovn_, ovs_) | OF_THIS_CALL
    return run_command(
        NAME, HELP, arguments, defaults, lambda settings: command(Control(settings, ovn_, ovs_), settings.words)
    )


def _invite(settings: Settings, place: Folders) -> None:
    if not settings.is_on("central"):
        invite.invite(settings, place)
    elif others := sorted({"northbound", "replace", "invite-remote"} & settings.given.keys()):
        raise ServiceError(f"--central cannot be combined with --{others[0]}")
    else:
        growth.invite_member(settings, place)


CENTRAL_COMMANDS: dict[str, Callable[[Settings, Folders], None]] = {
    "invite": _invite,
    "list-invitations": invite.list_invitations,
    "cancel-invitation": invite.cancel_invitation,
    "remove-host": remove_host,
    "list-certificates": renewal.list_certificates,
    "renew-central": renewal.renew_central,
    "renew-host": renewal.renew_host,
    "create-cluster": growth.create_cluster,
    "list-members": removal.list_members,
    "remove-member": removal.remove_member,
    "recover-cluster": removal.recover_cluster,
    "backup": back_up,
    "restore": restore,
}


def _all_commands() -> list[str]:
    services = (*SERVERS, *GROUPS, "northd", "ic", "controller", "controller_vtep")
    suffixes = dict.fromkeys(("start", "stop", "restart", "includes"), services)
    suffixes |= {
        "status": (*services, *ROLES),
        "run": (*SERVERS,),
        "restore": (*SERVERS,),
        "promote": (*ROLES,),
        "demote": (*ROLES,),
    }
    return [
        "join",
        "install-units",
        *CENTRAL_COMMANDS,
        *(f"{verb}_{what}" for verb, names in suffixes.items() for what in names),
    ]


def _central_command(control: Control, words: Sequence[str]) -> int:
    if control.settings.unknown and words[0] != "invite":
        # The unknown option has already been reported, so just fail. Commands that upstream also has continue instead,
        # as upstream's do.
        return 1
    if len(words) > 1 and words[0].startswith(("list-", "renew-", "recover-")):
        raise ServiceError(f"{words[0]} takes no arguments")
    CENTRAL_COMMANDS[words[0]](control.settings, control.ovn)
    return 0


def command(control: Control, words: Sequence[str]) -> int:
    """Dispatch on the command's name; returns the exit status."""
    if not words:
        raise ServiceError("missing command name (use --help for help)")
    if control.settings.is_on("enable") and words[0] not in ("join", "restore", *(f"start_{what}" for what in UNITS)):
        raise ServiceError("--enable is for start_northd, start_controller, start_sb_relay_ovsdb, join and restore")
    control = control.with_unit_options(words[0])
    if not words[0].endswith("_controller"):
        control = control.as_member()
    if words[0] == "join":
        return control.join()
    if words[0] in CENTRAL_COMMANDS:
        return _central_command(control, words)
    if words[0] == "install-units":
        for file in systemd.install_units(Path(words[1] if len(words) > 1 else systemd.UNIT_FOLDER)):
            say(f"Wrote {file}.")
        say("Next: systemctl daemon-reload; systemctl enable --now ovn-central on a central node, ovn-host on a host.")
        return 0
    verb, _, what = words[0].partition("_")
    verbs: dict[str, Callable[[str], int]] = {
        "start": control.start, "stop": control.stop, "restart": control.restart, "run": control.run,
        "status": control.status, "promote": control.promote, "demote": control.demote, "includes": control.includes,
        "restore": control.restore,
    }  # fmt: skip
    if verb not in verbs or (verb in ("promote", "demote") and what not in ROLES):
        raise unknown_command(words[0], _all_commands())
    with exclusive(control.daemons(what) if verb in ("start", "stop", "restart", "restore") else (), control.settings):
        return verbs[verb](what)


if __name__ == "__main__":
    sys.exit(main())
