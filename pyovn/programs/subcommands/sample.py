"""`pyovn sample`: prints the directory with the databases of a sample cloud."""

from __future__ import annotations

import sys
from collections.abc import Sequence

from pyovn.samples import SAMPLES

USAGE = """\
usage: pyovn sample openstack|broken-openstack|kubernetes

Print the directory with the databases of a small real cloud, the one that the manual shows.
broken-openstack has the faults that the guide for OpenStack explains.
Pass the directory as --nb to the other commands, for example:

  pyovn map --nb="$(pyovn sample broken-openstack)"
  pyovn lab --nb="$(pyovn sample openstack)"
  pyovn why --nb="$(pyovn sample kubernetes)" shop/client-n1 shop/web-n2 tcp/80

  -h, --help  display this help message
"""
WRONG = 2


def main(words: Sequence[str]) -> int:
    """Run the command line `pyovn sample WORDS…`; returns the exit status."""
    if set(words) & {"-h", "--help"}:
        sys.stdout.write(USAGE)
        return 0
    if len(words) != 1 or words[0] not in SAMPLES:
        sys.stderr.write(f"pyovn sample: name one cloud: {', '.join(SAMPLES)}\n")
        return WRONG
    sys.stdout.write(f"{SAMPLES[words[0]]}\n")
    return 0
