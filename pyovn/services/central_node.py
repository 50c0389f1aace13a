"""The steps that the commands which rebuild a central node share: `join`, `restore`, and those about clusters.

They start and stop the daemons by running `ovn-ctl` again, because that reads the files which they have just changed.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from pyovn.cli.services import ovn
from pyovn.cli.services.settings import Folders, Settings
from pyovn.runtime.io.whole_files import write_whole
from pyovn.services import commands, service, systemd
from pyovn.services.commands import ServiceError, say
from pyovn.services.database_files import keep_old
from pyovn.services.invite import OPTIONS as OF_INVITATIONS

OF_THIS_CALL = {"enable": "no", "encap-ip": "", "encap-type": "", "timeout": "30", "force": "no", **OF_INVITATIONS}
"""The options that apply only to one run of ovn-ctl and are not stored for systemd units, with their defaults."""
_OF_INVITED = ("cluster-server", "db-sb-addr", "db-sb-port", "db-nb-port")
"""The daemons' options that have another meaning for `invite` and `join`."""
_OF_CLUSTERS = re.compile(r"db-[ns]b-(cluster-.*|election-timer)|cluster-server|ovn-northd-([ns]b-db|ssl-.*)")


def only_argument(settings: Settings, what: str) -> str:
    """The argument of a command that takes exactly one."""
    if len(settings.words) != 2:
        raise ServiceError(f"usage: {settings.words[0]} {what}")
    return settings.words[1]


def ovn_ctl(*words: str) -> None:
    """Run ovn-ctl, and pass on its output."""
    try:
        printed = commands.run("ovn-ctl", *words)
    except ServiceError as error:
        raise ServiceError(str(error).removeprefix("ovn-ctl: ")) from None
    for line in printed.splitlines():
        say(line)


def daemon_options(settings: Settings) -> list[str]:
    """The options with which to restart the central node's daemons, apart from those of their unit.

    Without systemd, these are the command line's, and those for the running servers' listeners without TLS.
    """
    names = [name for name in settings.given if name not in OF_THIS_CALL and name not in _OF_INVITED]
    return [*(systemd.option_for_unit(name, settings[name]) for name in names), *_listener_options(settings)]


def _listener_options(settings: Settings) -> Iterator[str]:
    for name in ("nb", "sb"):
        server = ovn.server(name, settings)
        if systemd.supervising_unit(server, settings):
            continue
        with suppress(ServiceError):
            if found := re.search(r"^ptcp:(\d+):\[?([^]\s]+)", service.ask(server, "ovsdb-server/list-remotes"), re.M):
                yield f"--db-{name}-create-insecure-remote=yes"
                yield f"--db-{name}-port={found[1]}"
                yield f"--db-{name}-addr={found[2]}"


def need_running_options(settings: Settings, folders: Folders) -> None:
    """Refuse a command that would restart a daemon without some of the options with which it was started by hand."""
    for daemon in (ovn.server("nb", settings), ovn.server("sb", settings), ovn.northd(settings, folders)):
        if systemd.supervising_unit(daemon, settings):
            continue
        running = (word for word in systemd.arguments_of(daemon) if word.startswith("--"))
        lost = sorted(word for word in running if word not in daemon.command and not word.startswith("--remote=ptcp:"))
        if lost:
            raise ServiceError(
                f"{daemon.name} must restart, and would lose {' '.join(lost)}; "
                "add the options with which you have started it"
            )


def is_cluster_option(name: str) -> bool:
    """Whether an option of ovn-ctl is one by which an operator configures a cluster, or the way to it."""
    return bool(_OF_CLUSTERS.fullmatch(name))


def without_cluster(options: Sequence[str]) -> list[str]:
    return [word for word in options if not is_cluster_option(word.removeprefix("--").partition("=")[0])]


def replace_text(file: Path, text: str) -> None:
    """Write a file, and keep an old one with another text beside it. Only its owner can read a private key."""
    if file.exists():
        if file.read_text(errors="replace") == text:
            return
        keep_old(str(file), say)
    write_whole(file, text, is_private="PRIVATE KEY" in text)
