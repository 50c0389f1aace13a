"""The entry point of `ovn-controller`, which programs a host's integration bridge from the southbound database
(ovn-controller(8)).
"""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.command_io.ending import entry_point
from pyovn.controller.gateway import uplinks
from pyovn.ovsdb.bulk import gc_paused

# Collections would take a fifth of the imports' time, and find no garbage.
with gc_paused():
    from pyovn.controller import routing
    from pyovn.controller.copying.table import Table
    from pyovn.controller.evpn import neighbors
    from pyovn.controller.kernel.kernel_task import KernelTask, Tables
    from pyovn.daemons import ovn_controller
    from pyovn.daemons.real.program import Process, Program, run_program
    from pyovn.openflow.versions import OF15
    from pyovn.runtime.process.collector import Collector
    from pyovn.runtime.process.privileges import CAP_NET_ADMIN
    from pyovn.schemas import sb

KEPT = (CAP_NET_ADMIN,)
"""The capabilities kept with `--user`, to change the kernel's routes, neighbors and connections."""


def _route_tables() -> Tables[routing.Table]:
    from pyovn.controller.kernel.route_tables import RouteTables

    return RouteTables()


def _linux_bridges() -> Tables[str]:
    from pyovn.controller.kernel.linux_bridges import LinuxBridges

    return LinuxBridges()


def _neighbor_tables() -> Tables[neighbors.Table]:
    from pyovn.controller.kernel.neighbor_tables import NeighborTables

    return NeighborTables()


def _conntrack_table() -> Table:
    from pyovn.controller.kernel.conntrack_table import KernelTable

    return KernelTable()


def setup(process: Process) -> None:
    """Set up the daemon, and add the tasks that only a real process has: kernel routes and neighbors, and garbage
    collection.
    """
    with gc_paused():
        machine = ovn_controller.setup(process)
    machine.copier.open_kernel_table = _conntrack_table
    kernel_tasks = (
        KernelTask(process.loop, machine, routing.TABLES, routing.KernelTable, _route_tables),
        KernelTask(process.loop, machine, neighbors.TABLES, neighbors.Neighbor, _neighbor_tables),
        KernelTask(process.loop, machine, uplinks.CARD_NAMES, uplinks.DeadBridge, _linux_bridges),
    )
    for task in kernel_tasks:
        process.loop.add(task)
        process.at_exit.append(task.close)
    process.loop.add(Collector(lambda: machine.is_starting))


PROGRAM = Program(
    "ovn-controller",
    "the local agent of Open Virtual Network",
    setup,
    ovn_controller.OPTIONS,
    "[OVS-DATABASE]",
    1,
    capabilities=KEPT,
    versions=f"OpenFlow versions {OF15:#x}:{OF15:#x}\nSB DB Schema {sb.VERSION}\n",
)


@entry_point
def main(argv: Sequence[str] | None = None) -> int:
    return run_program(PROGRAM, argv)


if __name__ == "__main__":
    raise SystemExit(main())
