"""Entry points of earlier releases, such as `pyovn.cli.nbctl:main`, which take the command-line arguments as a list."""

from __future__ import annotations

import sys
from functools import partial
from importlib import import_module


def _run(program: str, argv: list[str] | None = None) -> None:
    """Run the program's `main` with these arguments. It exits the process."""
    if argv is not None:
        sys.argv[1:] = argv
    import_module(f"pyovn.programs.{program}").main()


icnbctl = partial(_run, "ovn_ic_nbctl")
icsbctl = partial(_run, "ovn_ic_sbctl")
nbctl = partial(_run, "ovn_nbctl")
sbctl = partial(_run, "ovn_sbctl")
trace = partial(_run, "ovn_trace")
vsctl = partial(_run, "ovs_vsctl")
vtepctl = partial(_run, "vtep_ctl")
