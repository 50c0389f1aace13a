"""The parts that `ovn-ctl` and `ovs-ctl` share: directories, output, and running a command line."""

from __future__ import annotations

import glob
import signal
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence

from pyovn.cli import without_effect
from pyovn.cli.services.daemon import Daemon
from pyovn.cli.services.settings import Folders, Settings, parse
from pyovn.cli.version import version_text
from pyovn.core.paths import ovn_paths, ovs_paths, switch_lock_file
from pyovn.runtime.io.folders import make_folders
from pyovn.runtime.pki import PkiError
from pyovn.services import commands, keys, service, successors, systemd
from pyovn.services.commands import ServiceError, say, warn
from pyovn.services.database_files import check_file, need_folder
from pyovn.services.listener_conflicts import refuse_shared_port

UNIT_FAILS = 255
"""The only exit status of `ExecCondition=` that fails a unit. After any other, systemd silently skips the unit."""


def folders(env: Mapping[str, str]) -> tuple[Folders, Folders]:
    """The directories of OVN and of Open vSwitch."""
    ovn_ = ovn_paths(env)
    ovs = ovs_paths(env)
    return (
        Folders(ovn_.rundir, ovn_.dbdir, env.get("OVN_LOGDIR") or "/var/log/ovn", f"{ovn_.sysconfdir}/ovn"),
        Folders(ovs.rundir, ovs.dbdir, ovs.logdir, f"{ovs.sysconfdir}/openvswitch"),
    )


def start(daemon: Daemon, settings: Settings, place: Folders, preloaded: service.Preloaded | None = None) -> None:
    """Start a daemon, after making its user the owner of the files that it needs."""
    own_files(daemon, place)
    if settings["supervised"]:
        service.start_supervised(daemon, say, preloaded)
    elif not systemd.start_unit(daemon, settings):
        service.start(daemon, say, preloaded)


def stop(daemon: Daemon, settings: Settings, *words: str, is_hung: bool = False) -> None:
    """Stop a daemon, with `words` as arguments of its `exit` command.

    If it runs in a systemd unit, stop the unit too.
    """
    unit = systemd.supervising_unit(daemon, settings)
    service.stop(daemon, say, *words, is_hung=is_hung)
    if unit:
        systemd.stop_unit(unit)


def check_restart(daemons: Sequence[Daemon], settings: Settings, *, keeps_files: bool = True) -> None:
    """Refuse a restart before anything is stopped, if a daemon could not start again with its options, database file
    and code.
    """
    systemd.check_restart(daemons, settings)
    check_start(daemons, settings, keeps_files=keeps_files)


def check_start(daemons: Sequence[Daemon], settings: Settings, *, keeps_files: bool = True) -> None:
    """Raise `ServiceError` if a daemon could not start with these options, its database file and its code."""
    for daemon in daemons:
        service.check_start(daemon)
        _check_options(daemon, settings)
        if daemon.file and keeps_files:
            check_file(daemon.file, daemon.control or daemon.name)
            refuse_shared_port(daemon)
    successors.check(daemons)


def _check_options(daemon: Daemon, settings: Settings) -> None:
    for word in daemon.command:
        if word.startswith("--remote=punix:"):
            need_folder(word.partition(":")[2])
        elif word.startswith("relay:") and word.endswith(":"):
            raise ServiceError("a relay needs its source: add --db-sb-relay-remote=REMOTES, and its other options")
    has_extra_options = settings.extra or any(name.endswith(("-options", "-log")) for name in settings.given)
    if has_extra_options and not commands.is_ours(daemon.command[0]):
        # Upstream's server parses all options before it prints its version.
        commands.run(*daemon.command, "--version")


def own_files(daemon: Daemon, place: Folders) -> None:
    """Make the daemon's user the owner of the standard run, log and database directories, of the switch's lock file,
    and of the key from an invitation. The operator must prepare any other directories and keys that options name.
    """
    if daemon.user:
        owned = (place.run, place.logs, *([place.databases] if daemon.file else []))
        make_folders(*owned)
        service.hand_over(daemon.user, *owned)
        if daemon.name == "ovs-vswitchd":
            service.hand_over(daemon.user, *glob.glob(switch_lock_file(glob.escape(place.run), "*")))
        keys.hand_over(daemon, place)


def unknown_command(word: str, known: Iterable[str]) -> ServiceError:
    """The error for a mistyped command, with the nearest of the `known` ones."""
    from difflib import get_close_matches

    near = get_close_matches(word, list(known), 1, 0.7)
    return ServiceError(
        f'unknown command "{word}"' + (f"; did you mean {near[0]}?" if near else " (use --help for help)")
    )


def run_command(
    name: str,
    help_text: str,
    arguments: Sequence[str],
    defaults: Mapping[str, str],
    carry_out: Callable[[Settings], int],
) -> int:
    """Parse a command line of ovn-ctl or ovs-ctl and carry it out; returns the exit status."""
    if {"-h", "--help", "help"} & set(arguments):
        sys.stdout.write(help_text)
        return 0
    if {"-V", "--version"} & set(arguments):
        sys.stdout.write(version_text(name))
        return 0
    idle = without_effect.options(name)
    settings = parse(
        arguments, {**defaults, **{option.name: "no" if option.argument == "no" else "" for option in idle}}
    )
    for option in idle:
        if option.name in settings.given:
            sys.stderr.write(f"{name}: --{option.name} {option.help}\n")
    for word in settings.unknown:
        sys.stderr.write(f'{name}: unknown option "{word}" (use --help for help)\n')
    try:
        return carry_out(systemd.checked_for_unit(settings))
    except (ServiceError, PkiError, OSError) as error:
        warn(f"{name}: {error}")
        return UNIT_FAILS if settings["supervised"] and "".join(settings.words[:1]).startswith("includes") else 1
    except KeyboardInterrupt:
        return 128 + signal.SIGINT
