"""Finds and reads the northbound database's log for `pyovn why --history`."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

import msgspec

from pyovn.cli.client import CommandError, Unreachable
from pyovn.cli.copies import without_flows
from pyovn.commands.call import Call
from pyovn.commands.databases import NORTHBOUND
from pyovn.core.paths import is_file, ovn_paths
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.diagnostics.tools.history.rows import Rows
from pyovn.diagnostics.tools.history.timeline import Log, Timeline, state_of, timeline_of
from pyovn.ovsdb.storage.undo import past_commits
from pyovn.schemas import nb

FILE = "ovnnb_db.db"
USUAL_FOLDERS = ("/var/lib/ovn", "/etc/ovn", "/var/lib/openvswitch", "/etc/openvswitch")
SERVERS = ("ovnnb_db", "ovn-central")
"""The names of the pid files of the daemons that may serve the northbound database."""


def default_file(call: Call) -> str:
    return f"{ovn_paths(call.env).dbdir}/{FILE}"


def find_log(call: Call) -> Log:
    """The log that the options name, or else that of the server. It ends with the server's present rows. Raises
    `CommandError`.
    """
    named = call.options.get("history", "")
    remote = call.databases.remote(NORTHBOUND)
    if is_file(remote):
        if named not in ("", remote):
            raise CommandError("--history and --nb name different files; give an older one by --backup")
        return _read(call, remote)
    try:
        served = state_of(without_flows(call.databases.open(NORTHBOUND).client, nb))
    except Unreachable as error:
        if not named:
            raise CommandError(
                f"{remote}: database connection failed ({error}); to search a file, name it by --nb=FILE"
            ) from None
        log = _read(call, named)
        return log._replace(
            notes=(*log.notes, f"{remote} does not answer, so the end of the file counts as the present")
        )
    if named:
        return _continued(_read(call, named), served, remote)
    reasons = []
    for file in dict.fromkeys(_usual_files(call)):
        try:
            return _continued(_read(call, file), served, remote)
        except CommandError as error:
            reasons.append(str(error))
    reason = next((each for each in reasons if "No such file" not in each), reasons[0])
    if "backup" in call.options:
        return Log(Timeline(served, ()), notes=(f"no log was searched ({reason})",))
    raise CommandError(
        f"cannot read the log of {remote} ({reason}); run this on a central node as a user who may read {FILE}, "
        "or copy that file from there and name it by --history=FILE. A backup has no log: name it by --backup=FILE"
    )


def usual_log(call: Call) -> Log | None:
    """Like `find_log` without options. It returns None if there is no log, and then has not read the server's rows."""
    remote = call.databases.remote(NORTHBOUND)
    for file in [remote] if is_file(remote) else dict.fromkeys(_usual_files(call)):
        with suppress(CommandError, Unreachable):
            log = _read(call, file)
            return (
                log
                if is_file(remote)
                else _continued(log, state_of(without_flows(call.databases.open(NORTHBOUND).client, nb)), remote)
            )
    return None


def _usual_files(call: Call) -> Iterator[str]:
    """The files on the command lines of the local servers, and then the usual places."""
    if call.host.can_be_examined():
        system = call.host.system()
        for server in SERVERS:
            with suppress(CannotCheck):
                words = [word.rpartition("=")[2] for word in system.command_line(server)]
                yield from (word for word in words if word.endswith(".db") and "sb" not in word.rpartition("/")[2])
        system.close()
    yield default_file(call)
    if not call.env.keys() & {"OVN_DBDIR", "OVN_SYSCONFDIR"}:
        yield from (f"{folder}/{FILE}" for folder in USUAL_FOLDERS)


def _read(call: Call, file: str) -> Log:
    call.host.progress(f"reading {file}")
    database, contents = call.databases.records(file)
    commits = past_commits(database, contents)
    # A conversion in a clustered file has no time of its own, and the reader gives it the present one.
    first = msgspec.json.decode(contents.records[1].get("_date", b"0")) if len(contents.records) > 1 else 0
    dates = [
        date for date in (first, *(commit.date_ms for commit in commits[:1])) if isinstance(date, int) and date > 0
    ]
    notes = (f"{contents.warning}; the latest changes may be missing",) if contents.warning else ()
    return Log(timeline_of(database, commits), file, database, tuple(commits), min(dates, default=0), notes)


def _continued(log: Log, served: Rows, remote: str) -> Log:
    """Add the server's changes that the file lacks. Raises `CommandError` if the file is of another database."""
    if served and not served.keys() & log.timeline.present.keys():
        raise CommandError(f"{log.file} is of another database than {remote}; --nb=FILE searches a file alone")
    timeline = log.timeline.continued(served)
    if timeline is log.timeline:
        return log
    return log._replace(
        timeline=timeline,
        notes=(*log.notes, "the server has changes that the file lacks; they count as one transaction"),
    )
