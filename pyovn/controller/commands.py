"""The management commands of ovn-controller (ovn-controller(8), Runtime Management Commands)."""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from functools import partial

from pyovn.catalogue import gateway_state
from pyovn.controller import dumps
from pyovn.controller.controller import Controller
from pyovn.controller.evpn import dumps as evpn_dumps
from pyovn.controller.gateway import report
from pyovn.controller.host.settings import is_on
from pyovn.controller.ofctrl.desired import every_flow
from pyovn.controller.registration import chassis_status
from pyovn.core.management import (
    CHASSIS_STATUS,
    FLOW_COUNTS,
    FLOWS_INSTALLED,
    FLOWS_STATUS,
    GATEWAY_STATUS,
    HAND_OVER,
    CommandError,
    Commands,
)
from pyovn.core.number import whole_number
from pyovn.logical.actions.groups import group_text
from pyovn.query import Engine
from pyovn.schemas.vswitch_settings import HostIds

log = logging.getLogger("main")

MAX_HAND_OVER_S = 3600

DUMPS: dict[str, Callable[[Engine], str]] = {
    "debug/dump-local-bindings": dumps.local_bindings,
    "debug/dump-local-datapaths": dumps.datapaths,
    "debug/dump-local-template-vars": dumps.template_variables,
    "debug/dump-mac-bindings": dumps.mac_bindings,
    "debug/dump-peer-ports": dumps.peer_ports,
    "debug/dump-related-ports": dumps.related_ports,
    "evpn/remote-vtep-list": evpn_dumps.remote_vteps,
    "evpn/vtep-binding-list": evpn_dumps.vtep_bindings,
    "evpn/vtep-multicast-group-list": evpn_dumps.multicast_groups,
    "evpn/vtep-fdb-list": evpn_dumps.macs,
    "evpn/vtep-arp-list": evpn_dumps.ips,
}


def register(
    commands: Commands, machine: Controller, is_connected: Callable[[], bool], stop: Callable[[], None]
) -> None:
    """Register all commands; `stop` ends the program."""
    offer = commands.register
    offer("exit", lambda words: _exit(machine, stop, words), usage="[--restart]", max_args=1)
    offer("connection-status", lambda _: "connected\n" if is_connected() else "not connected\n")
    offer(CHASSIS_STATUS, lambda _: f"{chassis_status(machine, is_connected=is_connected())}\n")
    offer(FLOWS_STATUS, lambda _: f"{FLOWS_INSTALLED if machine.has_installed_flows else 'waiting'}\n")
    offer(GATEWAY_STATUS, lambda _: _gateway_status(machine))
    offer(HAND_OVER, lambda words: _hand_over(machine, words), usage="SECONDS", min_args=1, max_args=1)
    offer(FLOW_COUNTS, lambda _: _flow_counts(machine))
    offer("ct-zone-list", lambda _: "".join(f"{name} {zone}\n" for name, zone in machine.zones.of.items()))
    offer(
        "group-table-list",
        lambda _: _numbers({group_text(spec): number for spec, number in machine.allocators.groups.of.items()}),
    )
    offer("meter-table-list", lambda _: _numbers(machine.allocators.meters.of))
    for name in ("recompute", "inc-engine/recompute"):
        offer(name, lambda _: _recompute(machine))
    offer("debug/pause", lambda _: _pause(machine, True))
    offer("debug/resume", lambda _: _pause(machine, False))
    offer("debug/status", lambda _: "paused\n" if machine.paused else "running\n")
    offer("debug/delay-nb-cfg-report", lambda words: _delay(machine, words), usage="SECONDS", min_args=1, max_args=1)
    for name, dump in DUMPS.items():
        offer(name, partial(_dump, machine, dump))
    offer("debug/dump-lflow-conj-ids", lambda _: dumps.conjunctions(machine.db, every_flow(machine.switch.desired)))
    offer("lflow-cache/show-stats", lambda _: "Enabled: false\n")
    offer("debug/packets", lambda _: _packets(machine))


def _exit(machine: Controller, stop: Callable[[], None], words: Sequence[str]) -> str:
    """Handle `exit`. Without `--restart`, remove the host from the network, unless its settings disable that.

    A gateway in maintenance comes back, and a cloud would reschedule its routers if its Chassis row disappeared.
    """
    restart = "--restart" in words or machine.is_in_maintenance or not is_on(machine.db, HostIds.ovn_cleanup_on_exit)
    log.info("Exiting ovn-controller, resource cleanup: %s", "False (--restart)" if restart else "True")
    if restart:
        stop()
    else:
        machine.leave()
    return ""


def _dump(machine: Controller, dump: Callable[[Engine], str], _: Sequence[str]) -> str:
    return dump(machine.db)


def _numbers(given: Mapping[str, int]) -> str:
    return "".join(f"{name}: {given[name]}\n" for name in sorted(given))


def _flow_counts(machine: Controller) -> str:
    if not machine.has_installed_flows:
        return ""
    counts = Counter(key.table for key in machine.switch.desired.rules)
    return "".join(f"{table} {count}\n" for table, count in sorted(counts.items()))


def _gateway_status(machine: Controller) -> str:
    has_database = machine.sb.store.connected
    state = report.gateway_state(
        machine.db, machine.copier.state(), has_database=has_database, has_flows=machine.has_installed_flows
    )
    return gateway_state.encode(state)


def _hand_over(machine: Controller, words: Sequence[str]) -> str:
    seconds = whole_number(words[0], -1)
    if seconds not in range(MAX_HAND_OVER_S + 1):
        raise CommandError(f"{words[0]}: not a number of seconds from 0 to {MAX_HAND_OVER_S}")
    if seconds and not machine.gateway.can_hand_over:
        raise CommandError("this host has no gateway that it can yield to, or one that would not follow")
    machine.hand_over(seconds)
    return ""


def _recompute(machine: Controller) -> str:
    machine.switch.repeat()
    return ""


def _pause(machine: Controller, paused: bool) -> str:
    machine.paused = paused
    return ""


def _delay(machine: Controller, words: Sequence[str]) -> str:
    seconds = whole_number(words[0], -1)
    if seconds < 0:
        raise CommandError("unsigned integer required")
    machine.progress.delay_s = float(seconds)
    return f"delay nb_cfg report for {seconds} seconds.\n" if seconds else "no delay for nb_cfg report.\n"


def _packets(machine: Controller) -> str:
    """`debug/packets`: for each packet-in service, such as DHCP, the number of packets served and dropped."""
    counters = machine.pinctrl.counters
    names = sorted({*counters.served, *counters.dropped})
    return "".join(f"{name}: served {counters.served[name]}, dropped {counters.dropped[name]}\n" for name in names)
