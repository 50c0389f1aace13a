"""ovn-ic-sbctl: the command line of the interconnection southbound database, which all availability zones share."""

from __future__ import annotations

from pyovn.cli.ctl.program import Program

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from pyovn.cli.client import Connect, Writer
    from pyovn.cli.ctl.rows import Key

FAMILIES = {
    "general": "init show",
    "ctl.connection": "get-connection del-connection set-connection",
    "ctl.ssl": "get-ssl del-ssl set-ssl",
    "ctl.database": "list find get set add remove clear create destroy wait-until comment",
}
"""The modules and their commands, in the order of --help."""

OPTIONS = "if-exists inactivity-probe= bootstrap columns= id= all"
"""The commands' options; `=` means that a value follows."""

KEYS: dict[str, tuple[Key, ...]] = {
    "Availability_Zone": (("Availability_Zone", "name", None, None),),
    "Datapath_Binding": (("Datapath_Binding", "transit_switch", None, None),),
    "Gateway": (("Gateway", "name", None, None),),
    "IC_SB_Global": (("IC_SB_Global", None, None, None),),
    "Port_Binding": (("Port_Binding", "logical_port", None, None),),
    "SSL": (("SSL", None, None, None),),
}
"""How the rows of each table can be named, besides by uuid."""


def default_remote(env: Mapping[str, str]) -> str:
    """The remote of the local interconnection southbound database."""
    return f"unix:{env.get('OVN_RUNDIR') or '/var/run/ovn'}/ovn_ic_sb_db.sock"


PROGRAM = Program(
    "ovn-ic-sbctl",
    "OVN interconnection southbound DB management utility",
    "OVN_IC_Southbound",
    families=FAMILIES,
    package="pyovn.cli.icsbctl",
    options=OPTIONS,
    global_options="leader-only no-leader-only",
    keys=KEYS,
    root="IC_SB_Global",
    default_remote=default_remote,
    database_variable="OVN_IC_SB_DB",
)


def run(argv: list[str], env: Mapping[str, str], *, out: Writer, err: Writer, connect: Connect) -> int:
    """Run one command line, without the program's name; returns the exit status."""
    from pyovn.cli.ctl.session import run as run_program

    return run_program(PROGRAM, argv, env, out=out, err=err, connect=connect)
