"""Keeps a daemon under one supervisor: where systemd runs pyovn's units, ovn-ctl and ovs-ctl start and stop daemons
through them.
"""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import takewhile
from pathlib import Path

from pyovn.cli.services.daemon import Daemon
from pyovn.cli.services.settings import Settings, parse
from pyovn.cli.services.units import MEMBERS, has_appended_comment, options_file, options_in, units, with_options
from pyovn.core.paths import ovn_paths, ovs_paths
from pyovn.runtime.io.whole_files import write_whole
from pyovn.services import commands, service
from pyovn.services.commands import ServiceError, say, warn

UNIT_FOLDER = "/etc/systemd/system"
PACKAGED_UNITS = "/lib/systemd/system"
ALONE = "--job-mode=ignore-dependencies"
"""The systemctl option that starts or stops only the named unit. Without it, systemd would also start the wanted units,
and so take over daemons that the command does not name. And if the command itself runs in another unit, an ordering
between the two units would deadlock.
"""
NOT_FOR_DAEMONS = frozenset((
    "ovn-manage-ovsdb", "ovsdb-server", "ovs-vswitchd", "monitor", "enable", "encap-ip", "encap-type", "timeout",
    "system-id", "system-type", "system-version", "external-id", "record-hostname", "full-hostname", "delete-bridges",
    "delete-transient-ports",
))  # fmt: skip
"""Options that select daemons, or that ovn-ctl and ovs-ctl act on themselves. They are not passed to the daemon, so a
unit's options file need not have them.
"""
ONLY_FOR_THE_UNIT = frozenset(
    (
        "ovn-manage-ovsdb",
        "ovsdb-server",
        "ovs-vswitchd",
        "supervised",
        "enable",
        "external-id",
        "delete-bridges",
        "delete-transient-ports",
    )
)
"""Options that a command does not take from a unit's options file, because they select daemons or change the switch's
database.
"""
DATABASE_PATH = re.compile(r"db-(file|sock|[ns]b-(file|sock|ctrl-sock|pidfile))")
"""The options that say where a database and its server are."""
FILE_OPTION = re.compile(r".*-(file|schema|logfile|ssl-(key|cert|ca-cert|bootstrap-ca-cert))")
"""The options that name a file, relative to the working directory. Sockets and pid files are relative to the run
directory instead.
"""


def is_running() -> bool:
    """Whether systemd is this machine's service manager (sd_booted(3))."""
    return os.path.isdir("/run/systemd/system")


def need_systemd() -> None:
    """Refuse `--enable` where it cannot work."""
    if not is_running():
        raise ServiceError("--enable needs systemd, which is not running on this machine")


def _systemctl(*words: str) -> str:
    return commands.run("systemctl", *words)


def _show(unit: str, name: str) -> str:
    """A property of a unit; empty if systemd does not answer, as in a container that shares the host's /run."""
    try:
        return _systemctl("show", "--value", f"--property={name}", unit).strip()
    except ServiceError:
        return ""


def _is_ours(unit: Path) -> bool:
    return unit.is_file() and "ovn-ctl install-units" in unit.read_text()


def _unit_for(daemon: Daemon, settings: Settings) -> str:
    """The name of pyovn's systemd unit for a daemon.

    Empty if no such unit is installed, if the daemon has a pid file of its own outside the default run directory, or if
    a unit itself runs this command.
    """
    unit = next((name for name, member in MEMBERS.items() if member.daemon == daemon.name), "")
    if not unit or settings["supervised"] or not is_running():
        return ""
    rundirs = {os.path.realpath(paths({}).rundir) for paths in (ovn_paths, ovs_paths)}
    is_standard = os.path.realpath(os.path.dirname(daemon.pidfile)) in rundirs
    is_of_unit = is_standard or any(
        word.endswith(f"-pidfile={daemon.pidfile}") for word in options_of(MEMBERS[unit].group)
    )
    return unit if is_of_unit and _is_ours(Path(_show(unit, "FragmentPath"))) else ""


def supervising_unit(daemon: Daemon, settings: Settings) -> str:
    """The systemd unit that has the running daemon as its main process; empty if there is none."""
    unit = _unit_for(daemon, settings)
    pid = service.pid_of(daemon)
    return unit if unit and pid and _show(unit, "MainPID") == str(pid) else ""


def with_unit_options(daemon: Daemon, settings: Settings, *, only_paths: bool = False) -> Settings:
    """A command line, completed by the options of the daemon's unit, unless the unit's group is both disabled and
    inactive. With `only_paths`, the unit only supplies the defaults for the paths of databases.
    """
    if not (unit := _unit_for(daemon, settings)):
        return settings
    group = MEMBERS[unit].group
    if not options_of(group) or (
        _show(group, "UnitFileState") == "disabled" and _show(group, "ActiveState") != "active"
    ):
        return settings
    own = _unit_settings(unit, settings)
    added = {
        name: values
        for name, values in own.given.items()
        if name not in settings.given and name not in ONLY_FOR_THE_UNIT
    }
    options = {
        **settings.options,
        **{name: own[name] for name in added if not only_paths or DATABASE_PATH.fullmatch(name)},
    }
    if only_paths:
        return replace(settings, options=options)
    return replace(settings, options=options, given={**added, **settings.given}, extra=settings.extra or own.extra)


def _options_text(group: str) -> str:
    """The text of a group's options file. A user who cannot read it can still ask for the status."""
    try:
        return Path(options_file(group)).read_text()
    except FileNotFoundError, PermissionError:
        return ""


def options_of(group: str) -> list[str]:
    """The words in a group's options file."""
    return options_in(_options_text(group), group)


def _check_options_file(group: str) -> None:
    """Refuse an options file that systemd would misread.

    With a comment appended to its path, a database would start empty.
    """
    if has_appended_comment(_options_text(group), group):
        raise ServiceError(
            f"{options_file(group)}: move the comment to a line of its own, or systemd appends it to the last option"
        )


def checked_for_unit(settings: Settings) -> Settings:
    """Check a command line that a unit has built from its options file.

    Returns it without the words that are not options.
    """
    group = next((member.group for member in MEMBERS.values() if member.daemon == settings["supervised"]), "")
    if not group or not settings.words:
        return settings
    if not settings.words[0].startswith("stop"):
        _check_options_file(group)
    for word in settings.words[1:]:
        warn(f'{options_file(group)}: "{word}" is not an option, and is ignored')
    return replace(settings, words=settings.words[:1])


def option_for_unit(name: str, value: str) -> str:
    """An option as it must be stored for a unit, whose working directory is the root directory."""
    is_file = FILE_OPTION.fullmatch(name) and value not in ("", "none") and not value.startswith("db:")
    return f"--{name}={os.path.abspath(value) if is_file or (name == 'cluster-server' and '/' in value) else value}"


def _unit_settings(unit: str, settings: Settings) -> Settings:
    """The options in a unit's options file, with `settings` as their defaults."""
    return parse(options_of(MEMBERS[unit].group), settings.options)


def _lacking_options(unit: str, settings: Settings) -> list[str]:
    """The command line's options that affect the daemon but are missing from its unit's options file."""
    own = _unit_settings(unit, settings)
    differing = (
        name
        for name in settings.given
        if name not in NOT_FOR_DAEMONS and settings[name] not in own.given.get(name, ())[-1:]
    )
    return [
        *(f"--{name}={settings[name]}" for name in differing),
        *(word for word in settings.extra if word not in own.extra),
    ]


def replace_options(daemon: Daemon, settings: Settings, values: Mapping[str, str]) -> bool:
    """Set options in the options file of a daemon's unit, and remove those whose value is empty.

    This is done if the unit's group is active or enabled, or the file already has one of the options. Returns whether
    it was done.
    """
    if not (unit := _unit_for(daemon, settings)):
        return False
    group = MEMBERS[unit].group
    options = options_of(group)
    others = [word for word in options if not word.startswith(tuple(f"--{name}=" for name in values))]
    if others == options and _show(group, "ActiveState") != "active" and _show(group, "UnitFileState") != "enabled":
        return False
    if (wanted := [*(f"--{name}={value}" for name, value in values.items() if value), *others]) != options:
        _write_options(group, wanted)
    return True


def _write_options(group: str, options: Sequence[str]) -> None:
    """Replace the options in a group's options file.

    A full disk or a power failure leaves either the old or the new file.
    """
    file = Path(options_file(group))
    text = file.read_text() if file.exists() else ""
    is_private = file.exists() and not file.stat().st_mode & stat.S_IROTH
    write_whole(file.resolve(), with_options(text, group, options), is_private=is_private)
    say(f"Wrote {file}.")


def check_restart(daemons: Iterable[Daemon], settings: Settings) -> None:
    """Refuse a restart with options that a daemon's unit would not pass on."""
    for daemon in daemons:
        if not (unit := supervising_unit(daemon, settings)):
            continue
        _check_options_file(MEMBERS[unit].group)
        if lacking := _lacking_options(unit, settings):
            file = options_file(MEMBERS[unit].group)
            raise ServiceError(
                f"systemd runs {daemon.name} with the options in {file}; "
                f"add {' '.join(lacking)} there, and restart again"
            )


def start_unit(daemon: Daemon, settings: Settings) -> bool:
    """Start a stopped daemon through its systemd unit, if the unit's group is active and its options file has the
    command line's options. Returns whether the daemon now runs in the unit.
    """
    unit = "" if service.pid_of(daemon) else _unit_for(daemon, settings)
    if not unit or _show(MEMBERS[unit].group, "ActiveState") != "active":
        return False
    if lacking := _lacking_options(unit, settings):
        warn(
            f"{daemon.name} starts outside systemd, because {options_file(MEMBERS[unit].group)} lacks "
            f"{' '.join(lacking)}."
        )
        # Stop the unit, which would otherwise restart the daemon after a failure.
        stop_unit(unit)
        return False
    say(f"Starting {daemon.name}.")
    try:
        _systemctl("start", ALONE, unit)
    except ServiceError:
        raise ServiceError(f"{service.status(daemon)[1]}; see `journalctl -u {unit}`") from None
    # Check for the process: the unit can succeed without starting the daemon, if its options exclude that daemon.
    return bool(service.pid_of(daemon))


def stop_unit(unit: str) -> None:
    """Stop a unit, and wait for its stop command to end.

    Otherwise that command could stop a daemon that is started next.
    """
    _systemctl("stop", ALONE, unit)


def enable(group: str, options: Sequence[str], daemons: Sequence[Daemon]) -> None:
    """Let systemd start a group's daemons, now and at boot.

    Daemons that run outside systemd are restarted in their units. If `options` is empty, the group keeps its current
    options. Otherwise they are replaced, except for `_lasting_options`.
    """
    need_systemd()
    update_units(group)
    if options:
        _write_options(group, [*_lasting_options(group, options), *options])
    before = {daemon.name: arguments_of(daemon) for daemon in daemons}
    _systemctl("enable", group)
    if options and _show(group, "ActiveState") == "active":
        _systemctl("reload", group)
    # Start the group even if it is already active, because that starts its inactive member units.
    _systemctl("start", group)
    say(f"{group} will start at boot.")
    _warn_of_lost_options(daemons, before, Path(options_file(group)))


def update_units(group: str) -> None:
    """Give systemd this release's units for a group."""
    folder = Path(UNIT_FOLDER)
    # Do not write units if the Debian package provides them, because copies in this directory would hide its later
    # versions.
    if (folder / f"{group}.service").exists() or not _is_ours(Path(PACKAGED_UNITS, f"{group}.service")):
        # A relay may be added to a machine with upstream's units, which the other units would hide.
        install_units(folder, only_group=group if group == "ovn-relay" else "")
    _systemctl("daemon-reload")


def _lasting_options(group: str, new: Sequence[str]) -> list[str]:
    """The options of a group that stay unless `new` sets them.

    Without its path, a server would start with an empty database. The switch keeps all its options, because ovn-ctl
    cannot repeat those of ovs-ctl.
    """

    def name_of(word: str) -> str:
        return word.partition("=")[0].removeprefix("--").removeprefix("no-")

    others = (word for word in takewhile("--".__ne__, options_of(group)) if name_of(word) not in map(name_of, new))
    return [word for word in others if group == "openvswitch-switch" or DATABASE_PATH.fullmatch(name_of(word))]


def arguments_of(daemon: Daemon) -> set[str]:
    """The options with values that a running daemon was started with."""
    try:
        return {
            word
            for word in Path(f"/proc/{service.pid_of(daemon)}/cmdline").read_text().replace("\0", " ").split()
            if "=" in word
        }
    except OSError:
        return set()


def _warn_of_lost_options(daemons: Iterable[Daemon], before: Mapping[str, set[str]], file: Path) -> None:
    for daemon in daemons:
        if (now := arguments_of(daemon)) and (lost := before[daemon.name] - now):
            warn(f"Warning: {daemon.name} now runs without {' '.join(sorted(lost))}; its options are in {file}.")


def install_units(folder: Path, only_group: str = "") -> list[Path]:
    """Write the units for systemd, or those of one group; returns their files."""
    programs = os.path.dirname(commands.program("ovn-ctl"))
    texts = dict(units(programs))
    if only_group:
        names = [only_group, *(name for name, member in MEMBERS.items() if member.group == only_group)]
        texts = {f"{name}.service": texts[f"{name}.service"] for name in names}
    others = [name for name in texts if (folder / name).exists() and not _is_ours(folder / name)]
    if others:
        raise ServiceError(f"{folder / others[0]} was not written by ovn-ctl; remove it first")
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in texts.items():
        (folder / name).write_text(text)
    return [folder / name for name in texts]
