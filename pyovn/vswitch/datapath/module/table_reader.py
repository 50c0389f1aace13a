"""Reads the kernel's own flows and counters, for `dpctl/dump-flows --kernel` and `dpctl/show`."""

from __future__ import annotations

import os
import struct
from collections.abc import Iterator

from pyovn.vswitch.datapath.interface import KernelCounters
from pyovn.vswitch.datapath.module.families import Families, number_in, parsed
from pyovn.vswitch.datapath.module.flow_text import actions_text, match_text
from pyovn.vswitch.datapath.module.uapi import Cmd, Dp, FlowAttr, Vport


class TableReader:
    """The `KernelTable` interface. It asks the kernel each time, and knows nothing of megaflows."""

    def __init__(self, families: Families) -> None:
        self._families = families

    def counters(self) -> KernelCounters:
        found = parsed(self._families.request(self._families.datapath, Cmd.GET, b""))
        packets = struct.unpack("=4Q", found[Dp.STATS])
        masks = struct.unpack_from("=QI", found[Dp.MEGAFLOW_STATS])
        return KernelCounters(*packets, *masks)

    def lines(self, now: float) -> Iterator[str]:
        """Ports are printed by name, because the kernel's numbers are not those of `dpctl/show`."""
        families = self._families
        ports = {
            number_in(found[Vport.PORT_NO]): os.fsdecode(found[Vport.NAME].rstrip(b"\0"))
            for found in families.dump(families.vport)
        }
        for found in families.dump(families.flow):
            match = match_text(found[FlowAttr.KEY], found[FlowAttr.MASK], ports)
            packets, length = struct.unpack("=QQ", found.get(FlowAttr.STATS, bytes(16)))
            (used_ms,) = struct.unpack("=Q", found.get(FlowAttr.USED, bytes(8)))
            used = f"{max(now - used_ms / 1000, 0):.3f}s" if used_ms else "never"
            # The kernel leaves out actions that do not fit into a message.
            actions = actions_text(found[FlowAttr.ACTIONS], ports) if FlowAttr.ACTIONS in found else "(too long)"
            yield f"{match}, packets:{packets}, bytes:{length}, used:{used}, actions:{actions}\n"
