"""`pyovn lab --nb=… --sb=…`: reads a cloud's databases as the other tools do, and starts their copy."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.commands.call import Call
from pyovn.core.mistake import Mistake
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.model.database.forks import fork_of
from pyovn.diagnostics.model.database.scratch import rows_without_flows
from pyovn.diagnostics.model.database.versions import newer_release_in
from pyovn.lab.cloud_copy.importing import copy_cloud
from pyovn.lab.cloud_copy.network import CloudCopy
from pyovn.programs.lab.terminal import progress


def start_copy(call: Call) -> CloudCopy:
    """Raises one of the errors that end a command."""
    try:
        return _copy(call)
    except Mistake as error:
        raise CommandError(str(error)) from None
    finally:
        call.close()
        progress()


def _copy(call: Call) -> CloudCopy:
    source, found = call.databases.only_zone("a copy")
    northbound, _ = source.load()
    southbound = None if found is None else rows_without_flows(found[0])
    if southbound is None:
        call.note(
            "without a southbound database, the VMs' hosts come from requested-chassis or are invented; "
            "add --sb for the real ones"
        )
    if release := newer_release_in([fetch_in(northbound)]):
        call.note(f"the databases are of {release}, and the copy lacks the features that OVN 26.03 does not have")
    if fork := fork_of(northbound):
        call.note(
            f"{fork} patches ovn-northd, and the copy compiles the flows by upstream's rules, so packets may "
            "fare differently"
        )
    return copy_cloud(rows_without_flows(northbound), southbound, call.databases.outside(), progress)
