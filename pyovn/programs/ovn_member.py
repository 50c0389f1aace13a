"""`ovn-member`: keeps a member of a cluster in step with the others. Only `ovn-ctl start_northd` starts it."""

from __future__ import annotations

import logging
import os
import sys

from pyovn.cli.services.settings import ovn_defaults, parse
from pyovn.cli.services.units import UPKEEP
from pyovn.command_io.ending import entry_point
from pyovn.daemons.real.program import MANY, Process, Program, run_program
from pyovn.runtime.pki import PkiError
from pyovn.services.cluster.upkeep import Upkeep
from pyovn.services.command_line import folders
from pyovn.services.commands import ServiceError

ROUND_S = 0.5
"""The time between rounds, which bounds the delay of a revocation."""

log = logging.getLogger("member")


class Rounds:
    """The task that runs the rounds, and logs each failure once."""

    def __init__(self, upkeep: Upkeep) -> None:
        self._upkeep = upkeep
        self._next_at = 0.0
        self._failure = ""

    def turn(self, now: float) -> bool:
        if now < self._next_at:
            return False
        self._next_at = now + ROUND_S
        try:
            self._upkeep.run_round()
        except (ServiceError, PkiError, OSError) as error:
            if str(error) != self._failure:
                log.warning("%s; trying again", error)
            self._failure = str(error)
        else:
            self._failure = ""
        return False

    def due(self) -> float:
        return self._next_at


def setup(process: Process) -> None:
    ovn, ovs = folders(os.environ)
    settings = parse([f"--{word}" for word in process.options.operands], ovn_defaults(ovn, ovs))
    process.loop.add(Rounds(Upkeep(settings, ovn)))


PROGRAM = Program(UPKEEP, "keeps a member of a cluster in step", setup, (), "[OVN-CTL-OPTION=VALUE...]", MANY)


@entry_point
def main() -> int:
    return run_program(PROGRAM)


if __name__ == "__main__":
    sys.exit(main())
