"""`pyovn sample`: prints the directory with the databases of a sample cloud."""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.cli.client import CommandError
from pyovn.commands.call import Call
from pyovn.commands.syntax import Syntax
from pyovn.samples import SAMPLES

USAGE = """\
usage: pyovn sample openstack|broken-openstack|kubernetes

Print the directory with the databases of a small real cloud, the one that the manual shows.
broken-openstack has the faults that the guide for OpenStack explains.
The other commands take the same names as --sample, for example:

  pyovn map --sample=broken-openstack
  pyovn lab --sample=openstack
  pyovn why --sample=kubernetes shop/client-n1 shop/web-n2 tcp/80
"""
SYNTAX = Syntax(USAGE)


def completions(call: Call) -> Iterable[str]:
    return () if call.words else SAMPLES


def run(call: Call) -> int:
    if len(call.words) != 1 or call.words[0] not in SAMPLES:
        raise CommandError(f"name one cloud: {', '.join(SAMPLES)}")
    call.out.write(f"{SAMPLES[call.words[0]]}\n")
    return 0
