"""`dpctl/show` counts every packet that arrives at a port or tunnel: either as received, or as lost on its way to the
daemon.
"""

from __future__ import annotations

import re
import socket
from contextlib import ExitStack, closing

import pytest

from pyovn.vswitch.datapath.ebpf.program.upcall import BUDGET, MAX_TICKETS
from pyovn.vswitch.host.devices import open_packet
from tests.integration.traffic import inside
from tests.integration.two_switches import FRAME, appctl, need_fast_path, silent_port, tunnel
from tests.integration.veths import stalled
from tests.integration.veths import veths as veths
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

FLOOD = 12_000
"""More frames than a socket buffer holds."""


def counted(veths):
    """The lost, received and dropped packet counts of `dpctl/show -s`."""
    shown = appctl(veths, "a", "dpctl/show", "-s")
    return [
        sum(map(int, re.findall(pattern, shown)))
        for pattern in (r"lost:(\d+)", r"RX packets:(\d+)", r"RX .* dropped:(\d+)")
    ]


@pytest.mark.parametrize(
    ("fast", "ports", "frames"),
    [("true", 1, FLOOD), ("true", MAX_TICKETS // BUDGET + 1, BUDGET), ("false", 1, FLOOD)],
    ids=["a port's budget", "all tickets", "a packet socket"],
)
def test_lost_frames_of_ports_are_counted(veths, fast, ports, frames):
    need_fast_path(veths)
    veths.vsctl("a", "set", "open_vswitch", ".", f"other_config:fast-path={fast}")
    veths.program("ovs_ofctl", "add-flow", "br0", "actions=drop", host="a")
    with ExitStack() as stack:
        ends = []
        for number in range(ports):
            silent_port(veths, f"p{number}", "--no-wait")
            with inside(f"{veths.name}-a"):
                ends.append(stack.enter_context(closing(open_packet(f"p{number}-peer", send_only=True))))
        veths.vsctl("a", "set", "bridge", "br0", "external_ids:ports=added")
        with stalled(veths):
            sent = sum(end.write(FRAME) for end in ends for _ in range(frames))
    eventually(lambda: sum(counted(veths)[:2]) == sent)
    lost, received, dropped = counted(veths)
    assert lost > 0 < received
    assert dropped == lost
    assert fast == "false" or received == min(ports * BUDGET, MAX_TICKETS)


def test_lost_tunnel_datagrams_are_counted(veths):
    tunnel(veths, "a", "127.0.0.1")
    with inside(f"{veths.name}-a"), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as peer, stalled(veths):
        for _ in range(FLOOD):
            peer.sendto(bytes.fromhex("0800000000000500") + FRAME, ("127.0.0.1", 4789))
    eventually(lambda: sum(counted(veths)[:2]) == FLOOD)
    assert counted(veths)[0] > 0
