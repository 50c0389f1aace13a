"""`pyovn export`: prints a topology file for the rows of the northbound database."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.options import Option
from pyovn.commands import databases
from pyovn.commands.call import Call
from pyovn.commands.databases import NORTHBOUND
from pyovn.commands.syntax import Syntax
from pyovn.core.mistake import Mistake
from pyovn.core.printable import printable
from pyovn.topology.export.content import exported
from pyovn.topology.formats import written
from pyovn.topology.rows import Snapshot

USAGE = """\
usage: pyovn export [OPTIONS] [NAME]

Print a topology file for the rows that were made by hand, or for those of the file NAME. If only one file has rows,
they are included by default. The rows of Neutron, Kubernetes, Incus and the CNI plugin are left out.
`pyovn apply --adopt` takes the rows over, and changes nothing but their labels.
"""
SYNTAX = Syntax(
    USAGE,
    (Option("yaml", help="print YAML instead of TOML"),),
    databases=databases.declare_options(sb="is not needed"),
    finds_installation=True,
)


def run(call: Call) -> int:
    if len(call.words) > 1:
        raise CommandError(f"unexpected argument {call.words[1]}; use --help for usage")
    call.databases.choose_only_zone("this command")
    live = Snapshot.read(call.databases.client(NORTHBOUND))
    try:
        content, notes = exported(live, call.words[0] if call.words else "")
    except Mistake as error:
        raise CommandError(str(error)) from None
    for note in notes:
        call.out.write(f"# {printable(note)}\n")
        if call.host.has_reader():
            call.note(note)
    call.out.write(written(content, as_yaml="yaml" in call.options).lstrip("\n"))
    return 0
