"""`ovn-debug`: translates between names of stages, numbers of tables, and cookies (ovn-debug(8))."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TextIO
from uuid import UUID

from pyovn.cli.version import version_text
from pyovn.logical.tables import Table
from pyovn.northd.pipeline import Stage

NAME = "ovn-debug"

USAGE = """\
ovn-debug: translates between names of stages, numbers of tables, and cookies
usage: ovn-debug COMMAND ARG

  lflow-stage-to-ltable STAGE    the logical flow table of a stage such as ls_in_acl_eval
  lflow-stage-to-oftable STAGE   its OpenFlow table on hosts
  uuid-to-cookie UUID            the cookie of the OpenFlow flows for a southbound row
"""


def logical_table(name: str) -> int:
    """The table of a stage in its pipeline."""
    return _stage(name).number


def openflow_table(name: str) -> int:
    """The OpenFlow table of a stage."""
    stage = _stage(name)
    return stage.number + (Table.INGRESS if stage.pipeline == "ingress" else Table.EGRESS)


def _stage(name: str) -> Stage:
    found = next((stage for stage in Stage if stage.stage_name == name), None)
    if found is None:
        raise ValueError(f'Couldn\'t find OVN logical flow stage with name "{name}"')
    return found


def cookie(text: str) -> str:
    """The first 32 bits of a uuid."""
    try:
        return f"{UUID(text).int >> 96:#x}"
    except ValueError:
        raise ValueError(f'Couldn\'t convert UUID string "{text}" to UUID') from None


COMMANDS: Mapping[str, Callable[[str], object]] = {
    "lflow-stage-to-ltable": logical_table,
    "lflow-stage-to-oftable": openflow_table,
    "uuid-to-cookie": cookie,
}


def run(words: Sequence[str], out: TextIO, err: TextIO) -> int:
    """Run a command line; returns the exit status."""
    if {"-h", "--help", "help"} & set(words):
        out.write(USAGE)
        return 0
    if {"-V", "--version"} & set(words):
        out.write(version_text(NAME))
        return 0
    try:
        if len(words) != 2 or words[0] not in COMMANDS:
            raise ValueError("expected a command and its argument; use --help for help")
        print(COMMANDS[words[0]](words[1]), file=out)
    except ValueError as error:
        err.write(f"{NAME}: {error}\n")
        return 1
    return 0
