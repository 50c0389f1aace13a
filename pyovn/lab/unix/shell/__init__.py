"""The shell of the lab's hosts: a subset of sh and bash that runs in simulated time.

A script is split by `tokens.py`, parsed by `parser.py` and run by `interpreter.py`. It can reach only the simulated
host's files and programs. Output and loops have limits; a script that exceeds one ends with `TooMuch`.
"""

from pyovn.lab.unix.shell.builtins import Shell
from pyovn.lab.unix.shell.interpreter import NO_SUCH_PROGRAM
from pyovn.lab.unix.shell.outcome import Outcome, Program, TooMuch

__all__ = ["NO_SUCH_PROGRAM", "Outcome", "Program", "Shell", "TooMuch"]
