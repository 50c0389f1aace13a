"""`ovs-ctl`: starts, stops and reports the status of a host's ovs-vswitchd and ovsdb-server (ovs-ctl(8))."""

from __future__ import annotations

import os
import shutil
import sys
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from functools import partial
from pathlib import Path

from pyovn.cli.services import ovs
from pyovn.cli.services.daemon import Daemon
from pyovn.cli.services.settings import Folders, Settings, ovs_defaults
from pyovn.cli.version import OVS_VERSION, version_text
from pyovn.command_io.ending import entry_point
from pyovn.core.role import reach_packages
from pyovn.schemas.vswitch_settings import HostIds, SwitchSettings
from pyovn.services import commands, identity, service, standby, systemd
from pyovn.services.command_line import check_restart, folders, run_command, start, stop, unknown_command
from pyovn.services.commands import ServiceError, say, warn
from pyovn.services.exclusive import exclusive, uninterrupted
from pyovn.services.firewall import enable_protocol

NAME = "ovs-ctl"
WAIT = f"other_config:{SwitchSettings.flow_restore_wait}"
RESTORING = f"external_ids:{HostIds.ovs_ctl_restores_flows}"
VSCTL_TIMEOUT_S = 60
MAX_PROBLEMS = 10
COMMANDS = (
    "start", "stop", "restart", "status", "version", "includes", "save-flows", "delete-transient-ports",
    "record-hostname-if-not-set", "hand-over", "enable-protocol", "load-kmod", "remove-guard",
    *(f"{verb}-ovs-ipsec" for verb in ("start", "stop", "restart", "status", "includes")),
)  # fmt: skip

HELP = """\
ovs-ctl: starts, stops and watches the switch of a host and its database
usage: ovs-ctl [OPTIONS] COMMAND

Commands:
  start      start ovsdb-server and ovs-vswitchd, and record this host's system-id
  stop       stop both
  restart    stop and start both; flows, groups, meters and established connections stay
  status     whether they run, and why not
  version    their versions
  includes   for systemd units: exit with 0 if start would start a daemon
  save-flows [DIRECTORY]      save the flows of the running switch, also Open vSwitch's, for the next start or for DIRECTORY/restore
  hand-over                   before a gateway is stopped: leave its routers to a healthy standby, for at most 60 s
  remove-guard                before a return to Open vSwitch: remove the ports' guard, eBPF programs and IPsec blocks, once the switch has stopped
  delete-transient-ports      delete ports with other_config:transient=true
  record-hostname-if-not-set  record the host's name, unless external_ids:hostname is set
  start-ovs-ipsec             start ovs-monitor-ipsec; also stop-, restart- and status-ovs-ipsec. Tunnels stay encrypted meanwhile
  enable-protocol             let iptables accept --protocol=NAME (default: gre), optionally only --dport=PORT or --sport=PORT

Options:
  --system-id=ID             this host's chassis name (default: the last one, or else a random one)
  --external-id=KEY=VALUE    set an external id of the host, such as ovn-remote; may be repeated
  --delete-bridges           delete all bridges before the switch starts
  --no-ovsdb-server          do not start or stop ovsdb-server
  --no-ovs-vswitchd          do not start or stop ovs-vswitchd
  --no-monitor               do not restart a daemon that crashes
  --no-self-confinement      allow controllers' Unix sockets outside the run directory
  --supervised=DAEMON        for systemd units: only this daemon, without a monitor process
  --rotate[=SIZE[,FILES]]    begin a new log at this size, and keep this many old ones (default: 10M,5)
  --db-file=FILE, --db-sock=SOCKET, --ovs-user=USER[:GROUP], --ovsdb-server-options=..., --ovs-vswitchd-options=...
"""  # noqa: E501


class Control:
    """Carries out one `ovs-ctl` command line."""

    def __init__(self, settings: Settings, place: Folders) -> None:
        self.settings = settings
        self.place = place
        chosen = settings.chosen((ovs.server(settings, place), ovs.switch(settings, place)))
        named = {daemon.name: daemon for daemon in chosen if settings.is_on(daemon.name)}
        self.server = named.get("ovsdb-server")
        self.switch = named.get("ovs-vswitchd")
        self.daemons = list(named.values())
        self._saved = Path(place.run, "saved-flows")
        self._keeps_routers = False

    def _vsctl(self, *words: str, timeout_s: int = VSCTL_TIMEOUT_S) -> str:
        return commands.run(
            "ovs-vsctl", "--no-wait", f"--timeout={timeout_s}", f"--db=unix:{self.settings['db-sock']}", *words
        )

    def start(self) -> None:
        """Start ovsdb-server and ovs-vswitchd."""
        if self.server:
            self._start_server(self.server)
        if self.switch:
            self._start_switch(self.switch, is_restoring=self._prepare_restore(self.switch))

    def _start_server(self, server: Daemon) -> None:
        was_running = bool(service.pid_of(server))
        start(server, self.settings, self.place)
        self._identify(was_running=was_running)
        if self.settings.is_on("delete-bridges"):
            for bridge in self._vsctl("list-br").split():
                self._vsctl("del-br", bridge)
        if self.settings.is_on("delete-transient-ports"):
            self.delete_transient_ports()

    def _prepare_restore(self, switch: Daemon) -> bool:
        """Whether there are flows to restore, or a restore was interrupted."""
        with suppress(ServiceError):
            if self._saved.exists() and not service.pid_of(switch):
                return self._announce_restore()
            return self._is_restoring()
        return False

    def _announce_restore(self) -> bool:
        """Make the next ovs-vswitchd and ovn-controller wait for the saved flows.

        Returns False if the database does not answer.
        """
        try:
            self._vsctl("set", "Open_vSwitch", ".", f"{WAIT}=true", f"{RESTORING}=true")
        except ServiceError:
            return False
        return True

    def _start_switch(self, switch: Daemon, *, is_restoring: bool, preloaded: service.Preloaded | None = None) -> None:
        """Start ovs-vswitchd and, if `is_restoring`, restore the saved flows."""
        problems = []
        handover = None
        try:
            start(switch, self.settings, self.place, preloaded)
            if is_restoring and self._saved.exists():
                handover = standby.begin(switch, standby.load(self._saved))
                problems = self._restore_flows(switch)
        finally:
            if is_restoring:
                removals = (
                    word for key in (WAIT, RESTORING) for word in ("--", "remove", "Open_vSwitch", ".", *key.split(":"))
                )
                self._vsctl(*removals)
        for line in problems:
            warn(f"{NAME}: {line}")
        if handover:
            standby.confirm(switch, handover, self.settings["db-sock"])

    def _restore_flows(self, switch: Daemon) -> list[str]:
        """Restore the saved flows; returns warnings.

        Errors are only warnings, because a service manager would stop ovs-vswitchd if the start failed.
        """
        from pyovn.services import saved_flows

        say("Restoring saved flows.")
        problems = saved_flows.restore(self.place.run, self._saved)
        try:
            # Make the controllers reconnect and reinstall their flows. Upstream's ovn-controller does not wait
            # for the restore, which may have overwritten its flows.
            service.ask(switch, "bridge/reconnect", patience_s=saved_flows.PATIENCE_S)
        except ServiceError as error:
            problems.append(f"the flows of controllers ({error})")
        kept = self._saved.with_suffix(".failed")
        shutil.rmtree(kept, ignore_errors=True)
        if not problems:
            shutil.rmtree(self._saved)
            return []
        self._saved.rename(kept)
        return [
            *(f"could not restore {line}" for line in problems[:MAX_PROBLEMS]),
            f"{len(problems)} not restored; the files are in {kept}",
        ]

    def save_flows(self, directory: str = "") -> None:
        """Save the flows of the running ovs-vswitchd."""
        from pyovn.services import saved_flows

        if not self.switch or not service.pid_of(self.switch):
            raise ServiceError("ovs-vswitchd is not running")
        handover = None if directory or self._keeps_routers else standby.plan(self.switch, self.settings["db-sock"])
        say("Saving flows.")
        describe = partial(service.ask, self.switch, "bridge/dump-flows", patience_s=saved_flows.PATIENCE_S)
        saved_flows.save(self.place.run, Path(directory or self._saved), describe)
        if handover:
            standby.store(handover, self._saved)

    def hand_over(self) -> None:
        """Put a running gateway on standby.

        The flows that are saved afterwards do not compete with the gateway that takes over.
        """
        if not self.switch or not service.pid_of(self.switch):
            raise ServiceError("ovs-vswitchd is not running")
        outcome = standby.drain()
        if outcome is standby.Drain.REFUSED:
            return
        if outcome is standby.Drain.DONE:
            standby.say_how_long()
        elif handover := standby.begin(self.switch, standby.plan(self.switch, self.settings["db-sock"])):
            standby.confirm(self.switch, handover, self.settings["db-sock"])
        else:
            say("This host has no routers that a standby can take over.")

    def restart(self) -> None:
        """Stop and start the daemons, and keep the flows.

        If ovs-vswitchd does not answer, it is restarted without its flows.
        """
        check_restart(self.daemons, self.settings)
        self._external_ids()
        is_hung = False
        if self.switch and service.pid_of(self.switch) and not self.settings.is_on("delete-bridges"):
            if not (is_hung := not service.answers(self.switch, "version")):
                self._restart_with_flows(self.switch)
                return
            warn(f"{NAME}: {self.switch.name} does not answer, so its flows cannot be saved")
        with uninterrupted():
            self.stop(is_hung=is_hung)
            self.start()

    def _restart_with_flows(self, switch: Daemon) -> None:
        """No misses are handled from the stop of ovs-vswitchd until its flows are restored.

        So do everything else before that.
        """
        with ExitStack() as stack:
            preloaded = None
            # systemd must start the process itself, unless this command runs in the unit.
            if commands.is_ours(switch.name) and not systemd.supervising_unit(switch, self.settings):
                preloaded = stack.enter_context(
                    closing(service.Preloaded(switch, is_supervised=bool(self.settings["supervised"])))
                )
                preloaded.await_loaded()
            self._keeps_routers = stack.enter_context(standby.drained(switch)) is standby.Drain.REFUSED
            had_saved_flows = self._saved.exists()
            self._save_for_restart()
            with uninterrupted():
                if self.server:
                    self._restart_server(self.server, had_saved_flows=had_saved_flows)
                is_restoring = self._announce_restore()
                stop(switch, self.settings)
                self._start_switch(switch, is_restoring=is_restoring, preloaded=preloaded)

    def _restart_server(self, server: Daemon, *, had_saved_flows: bool) -> None:
        """Restart ovsdb-server while ovs-vswitchd runs. The flows are already saved, but may change meanwhile."""
        try:
            stop(server, self.settings)
            self._start_server(server)
        except ServiceError:
            # ovs-vswitchd keeps running, so a much later start would restore outdated flows.
            if not had_saved_flows:
                shutil.rmtree(self._saved, ignore_errors=True)
            raise
        with suppress(ServiceError):
            self._save_for_restart()

    def _save_for_restart(self) -> None:
        try:
            # After an interrupted restore, ovs-vswitchd lacks some of the saved flows. Keep the saved copy instead of
            # overwriting it.
            if self._saved.exists() and self._is_restoring():
                return
        except ServiceError as error:
            warn(f"{NAME}: {error}; keeping the flows in {self._saved}")
            return
        try:
            self.save_flows()
        except (ServiceError, OSError) as error:
            raise ServiceError(
                f"{error}; nothing was stopped. To restart without the flows, use stop and start"
            ) from None

    def _is_restoring(self) -> bool:
        return bool(self._vsctl("--if-exists", "get", "Open_vSwitch", ".", RESTORING).strip())

    def _identify(self, *, was_running: bool) -> None:
        """Record the host's names, unless the operator has set them, and the values of options.

        The columns that describe the installed software are refreshed only when the database server starts.
        """
        system_id = identity.SystemId(self.settings, self.place)
        present = self._vsctl("--if-exists", "get", "Open_vSwitch", ".", "external-ids:system-id").strip().strip('"')
        columns = [f'external-ids:system-id="{system_id.choose(present)}"']
        if not was_running:
            version = commands.run("ovsdb-tool", "db-version", self.settings["db-file"]).strip()
            columns += [
                f"ovs-version={OVS_VERSION}",
                f"db-version={version}",
                f'external-ids:rundir="{self.place.run}"',
            ]
        for option, default in identity.operating_system(self.place).items():
            if self.settings[option] or not was_running:
                columns.append(f'{option}="{self.settings[option] or default}"')
        hostname = ("--", *self._add_hostname()) if self.settings.is_on("record-hostname") else ()
        self._vsctl("set", "Open_vSwitch", ".", *columns, *self._external_ids(), *hostname)
        system_id.copy_file()

    def _external_ids(self) -> list[str]:
        """The columns that `--external-id` sets; `ServiceError` for a malformed one."""
        columns = []
        for pair in self.settings.given.get("external-id", ()):
            key, equals, value = pair.partition("=")
            if not equals:
                raise ServiceError(f"--external-id={pair}: not of the form KEY=VALUE")
            columns.append(f'external-ids:{key}="{value.strip(chr(34))}"')
        return columns

    def _add_hostname(self) -> tuple[str, ...]:
        """The command of ovs-vsctl that records the hostname. Unlike `set`, `add` keeps an existing value."""
        return "add", "Open_vSwitch", ".", "external-ids", f'hostname="{identity.hostname(self.settings)}"'

    def record_hostname(self) -> None:
        """Set external_ids:hostname, unless it is already set."""
        self._vsctl(*self._add_hostname())

    def remove_guard(self) -> None:
        """Let a running switch clean the kernel when it ends. Otherwise clean it now."""
        reach_packages()
        from pyovn.vswitch.host.departure import clean_kernel

        try:
            service.ask(ovs.switch(self.settings, self.place), "dpif/remove-guard-at-exit")
        except ServiceError:
            clean_kernel(self.place.run)

    def delete_transient_ports(self) -> None:
        """Delete the ports with `other_config:transient=true`, which should not outlive a restart."""
        for port in self._vsctl("--bare", "--columns=name", "find", "port", "other_config:transient=true").split():
            self._vsctl("del-port", port)

    def stop(self, *, is_hung: bool = False) -> None:
        """Stop ovs-vswitchd and ovsdb-server."""
        for daemon in reversed(self.daemons):
            stop(daemon, self.settings, is_hung=is_hung and daemon is self.switch)

    def ipsec(self, verb: str) -> int:
        """Start, stop, restart or report on ovs-monitor-ipsec; returns the exit status."""
        daemon = ovs.ipsec_monitor(self.settings, self.place)
        if verb in ("status", "includes"):
            return service.report([daemon], say) if verb == "status" else 0
        with exclusive([daemon], self.settings), uninterrupted():
            if verb == "restart":
                check_restart([daemon], self.settings)
            if verb != "start":
                stop(daemon, self.settings, "--no-cleanup")
            if verb != "stop":
                start(daemon, self.settings, self.place)
        return 0

    def status(self) -> int:
        """Print whether the daemons run."""
        status = service.report(self.daemons, say)
        if self.switch and service.pid_of(self.switch):
            with suppress(ServiceError):
                waits, restores = self._vsctl(
                    "--if-exists", "get", "Open_vSwitch", ".", WAIT, RESTORING, timeout_s=5
                ).splitlines()
                if restores:
                    say(
                        "  it handles no packets until its flows are restored; "
                        "`ovs-ctl start` completes an interrupted restore"
                    )
                elif waits.strip('"').lower() == "true":
                    say(f"  {WAIT} is set; a switch that starts with it handles no packets until it is removed")
        return status


@entry_point
def main() -> int:
    return run(sys.argv[1:], os.environ)


def run(arguments: Sequence[str], env: Mapping[str, str]) -> int:
    """Run a command line; returns the exit status."""
    place = folders(env)[1]

    def carry_out(settings: Settings) -> int:
        is_for_ipsec = any(word.endswith("-ovs-ipsec") for word in settings.words[:1])
        daemon = (ovs.ipsec_monitor if is_for_ipsec else ovs.server)(settings, place)
        return command(Control(systemd.with_unit_options(daemon, settings), place), settings.words)

    return run_command(NAME, HELP, arguments, ovs_defaults(place), carry_out)


def command(control: Control, words: Sequence[str]) -> int:
    """Dispatch on the command's name; returns the exit status."""
    if control.settings["supervised"] and tuple(words) in (("start",), ("start-ovs-ipsec",)):
        # Restart a daemon that was started outside its systemd unit, because it has its own monitor process and does
        # not report to systemd's watchdog.
        if words[0] != "start" or any(map(service.pid_of, control.daemons)):
            words = (f"re{words[0]}",)
    match words:
        case ("start",):
            with exclusive(control.daemons, control.settings), uninterrupted():
                control.start()
        case ("stop",):
            with exclusive(control.daemons, control.settings):
                control.stop()
        case ("restart",):
            with exclusive(control.daemons, control.settings):
                control.restart()
        case ("save-flows",) | ("save-flows", _):
            with exclusive(control.daemons, control.settings):
                control.save_flows(*words[1:])
        case ("hand-over",):
            with exclusive(control.daemons, control.settings):
                control.hand_over()
        case ("remove-guard",):
            control.remove_guard()
        case ("status",):
            return control.status()
        case ("includes",):
            return 0 if control.server or control.switch else 1
        case ("version",):
            sys.stdout.write(version_text("ovsdb-server") + version_text("ovs-vswitchd"))
        case ("delete-transient-ports",):
            control.delete_transient_ports()
        case ("record-hostname-if-not-set",):
            control.record_hostname()
        case (
            "start-ovs-ipsec"
            | "stop-ovs-ipsec"
            | "restart-ovs-ipsec"
            | "status-ovs-ipsec"
            | "includes-ovs-ipsec" as word,
        ):
            return control.ipsec(word.partition("-")[0])
        case ("enable-protocol",):
            say(enable_protocol(*(control.settings[name] for name in ("protocol", "sport", "dport"))))
        case ("load-kmod",):
            say("No kernel module is needed.")
        case ():
            raise ServiceError("missing command name (use --help for help)")
        case (word, *_) if word in COMMANDS:
            raise ServiceError(f"too many arguments for {word} (use --help for help)")
        case _:
            raise unknown_command(words[0], COMMANDS)
    return 0


if __name__ == "__main__":
    sys.exit(main())
