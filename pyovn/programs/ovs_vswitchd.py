"""`ovs-vswitchd`: the switch daemon, driven by an Open_vSwitch database."""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING

from pyovn import __version__
from pyovn.cli.version import OVS_VERSION
from pyovn.command_io.ending import entry_point
from pyovn.replacement import ORIGINAL

if TYPE_CHECKING:
    from pyovn.daemons.real.program import Process, Program
    from pyovn.vswitch.host.dummy.devices import Dummies
    from pyovn.vswitch.switch import Switch


@entry_point
def main(argv: Sequence[str] | None = None) -> int:
    if ORIGINAL in os.environ and sys.argv[1:] == ["--version"]:
        # Upstream's ovs-ctl copies the last word of the first line to the column `ovs_version`.
        sys.stdout.write(f"ovs-vswitchd (Open vSwitch) {OVS_VERSION}\npyovn {__version__}\n")
        return 0

    from pyovn.daemons.real.program import run_program
    from pyovn.runtime.process.preload import await_start

    return run_program(program(), argv) if await_start(_preload) else 1


def import_switch() -> None:
    """Import the modules without which the switch cannot work, including those that it would import only for its first
    flow.
    """
    from pyovn.core.compiled import IS_COMPILED
    from pyovn.daemons import ovs_vswitchd  # noqa: F401
    from pyovn.daemons.real import program  # noqa: F401
    from pyovn.vswitch.host import qos_commands, task  # noqa: F401

    if IS_COMPILED:
        from pyovn.vswitch.words import fields, index  # noqa: F401


def _preload() -> None:
    """Do the part of the start that needs nothing from the previous ovs-vswitchd, which still handles packets."""
    from pyovn.core.paths import ovs_paths
    from pyovn.runtime.linux.netdev import read_link
    from pyovn.vswitch.datapath.ebpf.compiled_programs import compiled
    from pyovn.vswitch.datapath.ebpf.kernel import PROGRAMS, UPCALL_TAP_NAME
    from pyovn.vswitch.datapath.ebpf.program.guard import guard
    from pyovn.vswitch.datapath.module.provider import NAME as MODULE_DATAPATH

    import_switch()
    # After an upgrade, the cached eBPF programs are outdated. With --user, the daemon would refuse new ones that root
    # has written.
    if any(word.startswith("--user") for word in sys.argv):
        return
    rundir = str(ovs_paths(os.environ).rundir)
    if read_link(UPCALL_TAP_NAME):
        for each in PROGRAMS:
            compiled(each, rundir)
    if read_link(MODULE_DATAPATH):
        compiled(guard, rundir)


def program() -> Program:
    """The program's options and setup."""
    from pyovn.cli.options import Option
    from pyovn.daemons.real.program import Program
    from pyovn.runtime.process.privileges import CAP_NET_ADMIN, CAP_NET_BIND_SERVICE, CAP_NET_RAW, CAP_SYS_ADMIN

    options = (
        Option("enable-dummy", "optional", help="simulate all network devices, for tests without root privileges"),
        Option("disable-system", help="do not use Linux's openvswitch module"),
        Option("disable-system-route", help="do not use the host's routes; only with --enable-dummy, which implies it"),
    )
    # Keep CAP_SYS_ADMIN, which is needed to look up the eBPF programs of an earlier ovs-vswitchd by their ids.
    kept = (CAP_NET_BIND_SERVICE, CAP_NET_ADMIN, CAP_NET_RAW, CAP_SYS_ADMIN)
    return Program(
        "ovs-vswitchd",
        "the switch",
        _set_up,
        options,
        "[DATABASE]",
        1,
        ready_after_setup=False,
        forwards_packets=True,
        capabilities=kept,
    )


def _set_up(process: Process) -> None:
    """Set up the daemon, and attach the `Switch` state machine to real or dummy network devices and to sockets."""
    import logging

    from pyovn.core.compiled import IS_COMPILED
    from pyovn.core.management import CommandError
    from pyovn.daemons import ovs_vswitchd
    from pyovn.vswitch.host.qos_commands import offer_qos
    from pyovn.vswitch.host.task import SwitchTask

    def attach(switch: Switch) -> SwitchTask:
        task = SwitchTask(process, switch, _dummies(process, switch) if "enable-dummy" in process.options else None)

        def leave(words: list[str]) -> str:
            task.is_final = "--cleanup" in words
            return process.leave(words)

        def remove_guard_at_exit(words: list[str]) -> str:
            try:
                task.prepare_departure()
            except OSError as error:
                raise CommandError(f"cannot start a process ({error.strerror})") from None
            return ""

        def show_unguarded(words: list[str]) -> str:
            return "".join(f"{name}: {reason}\n" for name, reason in sorted(task.unguarded_ports().items()))

        process.commands.register("exit", leave, usage="[--cleanup]", max_args=1)
        process.commands.register("dpif/remove-guard-at-exit", remove_guard_at_exit)
        process.commands.register("dpif/show-unguarded", show_unguarded)
        offer_qos(process.commands, switch, task.worker)
        process.commands.register("upcall/show-compiled", lambda _: "true\n" if IS_COMPILED else "false\n")
        return task

    if "disable-system-route" in process.options and "enable-dummy" not in process.options:
        logging.getLogger("main").warning("--disable-system-route has no effect without --enable-dummy")
    ovs_vswitchd.setup(process, attach)


def _dummies(process: Process, switch: Switch) -> Dummies:
    """Replace all devices by dummy ones, and register the commands for tests."""
    from pyovn.daemons.real.timewarp import offer_time
    from pyovn.vswitch.host.dummy.commands import offer_dummies
    from pyovn.vswitch.host.dummy.devices import Dummies

    dummies = Dummies(process, switch)
    # Enable strict TCP sequence checks, because tests rely on them. With real devices they are off by default for
    # established connections, as in the kernel module.
    switch.userspace.conntrack.checks_sequence = True
    offer_dummies(process.commands, dummies)
    offer_time(process.commands, process.loop)
    return dummies


if __name__ == "__main__":
    raise SystemExit(main())
