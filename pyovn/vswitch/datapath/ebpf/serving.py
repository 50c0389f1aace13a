"""Moves the eBPF program's upcalls into the scheduler's queues, and from there to the switch."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import final

from pyovn.core.failure import log_skipped
from pyovn.vswitch.datapath.ebpf.datapath import EbpfDatapath
from pyovn.vswitch.datapath.ebpf.program.upcall import cost_of
from pyovn.vswitch.datapath.ebpf.upcalls import Upcall, Upcalls
from pyovn.vswitch.host.provider import ProviderContext
from pyovn.vswitch.host.rx import URGENT, Serve


@final
class UpcallServer:
    """Serves the upcalls of a datapath. It calls `grow` when they have crowded one of its tables."""

    def __init__(
        self, context: ProviderContext, datapath: EbpfDatapath, upcalls: Upcalls, grow: Callable[[], None]
    ) -> None:
        self._intake = context.intake
        self._ofproto = context.switch.ofproto
        self._receive = context.switch.receive
        self._datapath = datapath
        self._upcalls = upcalls
        self._grow = grow

    def read(self) -> None:
        """Queue the upcalls that wait on the TAP device. Raises `NetdevError` if that device was deleted."""
        serve: Serve = self._serve
        for upcall in self._upcalls.read():
            self._intake.put(_queue_of(upcall), upcall.destination, upcall, serve)

    def _serve(self, upcall: Upcall, now: float) -> None:
        """Pass an upcall's packets to the switch. After the last one, return its cost to its budget in the kernel."""
        lost_before = self._ofproto.lost
        upcalls = self._upcalls
        try:
            for packet in self._datapath.take(upcall, now):
                self._receive(packet.port or None, packet, now)
        except Exception as error:
            log_skipped("a packet from the kernel", error)
        if upcall.has_more:
            self._intake.put_back(_queue_of(upcall), upcall.destination, upcall)
        else:
            upcalls.refund(upcall, upcall.cost)
            upcalls.note_served(upcall)
        if self._datapath.is_crowded():
            self._grow()

        # The switch had no room for some packets. Withhold their cost for a while, to slow the sender down.
        if self._ofproto.lost != lost_before:
            withheld = cost_of(0, self._ofproto.lost - lost_before)
            upcalls.refund(upcall, -withheld)
            self._intake.hold(partial(upcalls.refund, upcall, withheld))


def _queue_of(upcall: Upcall) -> int:
    return URGENT if upcall.is_urgent else upcall.port
