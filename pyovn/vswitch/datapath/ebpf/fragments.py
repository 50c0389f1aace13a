"""Access from ovs-vswitchd to the eBPF program's fragment reassembly."""

from __future__ import annotations

import time

from pyovn.ebpf.language import offsetof
from pyovn.runtime.linux.bpf_loader import Maps, fence
from pyovn.vswitch.conntrack.fragments import Fragments
from pyovn.vswitch.datapath.ebpf.program.fragments import (
    CONTENTS,
    DATAGRAMS,
    FATES,
    LOAN_NS,
    Contents,
    FragmentResult,
    tally_of,
)

_HEADER_AT = offsetof(Contents, "header")
_PAYLOAD_AT = offsetof(Contents, "payload")


class KernelFragments:
    """The eBPF program's reassembly buffers, each of which holds the fragments of one datagram."""

    def __init__(self, maps: Maps) -> None:
        self._datagrams = maps.array(DATAGRAMS)
        self._contents = maps.array(CONTENTS)
        self._fates = maps.array(FATES)

    def whole(self, frame: bytes, number: int, rest: int, sent_ns: int) -> bytes | None:
        """Complete an upcall's frame with the last `rest` bytes of reassembly buffer `number`, and release the buffer.

        Returns None if the buffer may have been reused. If the buffer holds the whole payload, only the frame's
        Ethernet header is used.
        """
        datagram = self._datagrams[number]
        memory = self._contents.memory
        at = number * self._contents.stride
        if rest == datagram.size:
            frame = frame[: datagram.link_size] + memory[at + _HEADER_AT : at + _HEADER_AT + datagram.header_size]
        end = at + _PAYLOAD_AT + datagram.size
        frame += memory[end - rest : end]
        fence()
        if time.monotonic_ns() - sent_ns > LOAN_NS // 2:
            return None
        datagram.returned += 1
        return frame

    def count(self, counters: Fragments) -> None:
        """Bring the counters of `dpctl/ipf-get-status` up to date."""
        increases = {
            (family, fate): self._fates[tally_of(family, fate)].take() for family in (4, 6) for fate in FragmentResult
        }
        counters.seen.update(
            {(family, fate.name.lower().replace("_", " ")): count for (family, fate), count in increases.items()}
        )
        if counters.in_kernel or any(increases.values()):
            datagrams = (self._datagrams[number] for number in range(self._datagrams.length))
            now_ns = time.monotonic_ns()
            counters.in_kernel = sum(each.waiting for each in datagrams if each.until > now_ns)
