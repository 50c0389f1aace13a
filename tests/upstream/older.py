"""Adapts the tests of an older OVN release to a newer ovn-controller, which is the only program that is replaced.

Those tests were written for their own controller. So a check that fails with upstream's newer controller too says
nothing about pyovn's.
"""

import re
import shlex
from dataclasses import replace
from functools import cache

from pyovn.catalogue.releases import OWN_RELEASE, release_of
from pyovn.controller.tables import OFTable

CONTROLLER = "ovn-controller"
MOVED_TABLES = {
    "OUTPUT_LARGE_PKT_DETECT": OFTable.OUTPUT_LARGE_PACKET_DETECT,
    "OUTPUT_LARGE_PKT_PROCESS": OFTable.OUTPUT_LARGE_PACKET_PROCESS,
    "REMOTE_OUTPUT": OFTable.REMOTE_OUTPUT,
    "REMOTE_VTEP_OUTPUT": OFTable.REMOTE_VTEP_OUTPUT,
    "LOCAL_OUTPUT": OFTable.LOCAL_OUTPUT,
    "CHECK_LOOPBACK": OFTable.CHECK_LOOPBACK,
}
"""The OpenFlow tables between the two logical pipelines, which move whenever the ingress pipeline grows."""
TABLE_NUMBER = re.compile(r"(table[= ]|resubmit\(,)(\d+)\b")
LOG_FILTER = "/reset by peer/d\n"
"""A line of the sed script that removes the harmless warnings from a log."""
HARMLESS_WARNINGS = "/database lacks/d\n/OFPBAC_BAD_VENDOR_TYPE/d\n/ofp_actions.*unknown/d\n"
"""A newer controller warns about the older schemas, and the older switch about the trial of a newer action."""


def older_release(tree):
    """The release of a built tree of OVN if it is older than pyovn's, or else None."""
    if tree is None or not (tree / "config.h").exists():
        return None
    version = re.search(r'#define PACKAGE_VERSION "(.*)"', (tree / "config.h").read_text())[1]
    release = release_of(version)
    return release if release < OWN_RELEASE else None


def with_only_the_controller(file):
    return replace(file, programs=(CONTROLLER,))


@cache
def new_table_numbers(tree):
    header = (tree / "controller/lflow.h").read_text()
    old = {name: int(number) for name, number in re.findall(r"#define OFTABLE_(\w+) +(\d+)", header)}
    numbers = {old[name]: int(table) for name, table in MOVED_TABLES.items() if name in old}
    for stage in range(OFTable.SAVE_INPORT - OFTable.EGRESS):
        numbers[old["LOG_EGRESS_PIPELINE"] + stage] = OFTable.EGRESS + stage
    return numbers


def adapted(script, tree):
    """The text of a `testsuite` script, with the new table numbers and without failures for harmless warnings."""
    numbers = new_table_numbers(tree)
    renumbered = TABLE_NUMBER.sub(lambda found: f"{found[1]}{numbers.get(int(found[2]), found[2])}", script)
    return renumbered.replace(LOG_FILTER, LOG_FILTER + HARMLESS_WARNINGS)


def write_debug_wrapper(directory, tree):
    """Renumber the tables that tests get from ovn-debug too."""
    substitutions = "".join(f"s/^{old}$/{new}/;t;" for old, new in new_table_numbers(tree).items())
    program = shlex.quote(str(tree / "utilities/ovn-debug"))
    wrapper = directory / "ovn-debug"
    wrapper.write_text(f"#!/bin/sh\n{program} \"$@\" | sed '{substitutions}'\n")
    wrapper.chmod(0o755)


def fails_alike(ours, theirs):
    """Whether upstream's controller fails each check that ours fails."""
    return theirs is not None and theirs.outcome.is_failure and set(ours.mismatches) <= set(theirs.mismatches)
