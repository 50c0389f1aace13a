"""`pyovn lab --nb=… --sb=…`: reads a cloud's databases as the other tools do, and starts their copy."""

from __future__ import annotations

import os
import sys

from pyovn.cli.client import CommandError
from pyovn.cli.options import Options
from pyovn.cli.why.invocation import QuestionRun
from pyovn.command_io.ctl import connect
from pyovn.core.listing import some_of
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.model.database.forks import fork_of
from pyovn.diagnostics.model.database.scratch import rows_without_flows
from pyovn.diagnostics.model.database.versions import newer_release_in
from pyovn.lab.cloud_copy.importing import copy_cloud
from pyovn.lab.cloud_copy.network import CloudCopy
from pyovn.lab.mistake import Mistake
from pyovn.programs.lab.terminal import progress
from pyovn.programs.subcommands.why import ThisHost

PASSED_ON = ("nb", "sb", "outside", "private-key", "certificate", "ca-cert")


def start_copy(options: Options) -> CloudCopy | None:
    """The copy, or None after an error has been printed."""
    copies: list[CloudCopy] = []

    def start(call: QuestionRun) -> int:
        call.bundle = [(name, value) for name in ("nb", "sb") for value in options.all(name)]
        try:
            copies.append(_copy(call))
        except Mistake as error:
            raise CommandError(str(error)) from None
        finally:
            progress()
        return 0

    words = [f"--{name}={value}" for name in PASSED_ON for value in options.all(name)]
    QuestionRun(os.environ, sys.stdout, sys.stderr, connect, ThisHost()).run("pyovn lab", "", words, start)
    return copies[0] if copies else None


def _copy(call: QuestionRun) -> CloudCopy:
    catalog = call.zones().catalog
    if len(catalog.zones) > 1:
        names = some_of([zone.northbound.name for zone in catalog.zones], 3)
        raise CommandError(f"the lab copies one zone; --nb=PATH#TEXT reads only the paths with TEXT. There are {names}")
    (zone,) = catalog.zones
    northbound, _ = zone.northbound.load()
    found = catalog.load_southbound(zone)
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
    return copy_cloud(rows_without_flows(northbound), southbound, call.outside(), progress)
