"""ovn-trace's interpreter of logical flows and the OpenFlow flows in the hosts' ovs-vswitchd treat every packet alike.

The comparison allows for two things that the interpreter cannot predict. First, ovn-controller chooses the source
address and TTL of neighbor solicitations and TCP resets. Second, ovn-controller buffers a packet whose next hop is
unknown until the neighbor has answered.
"""

from __future__ import annotations

import os
from collections import Counter
from random import Random

import pytest

from pyovn.cli.served_database import fetch_through
from pyovn.cli.trace import DATABASE
from pyovn.diagnostics.engine.trace import network as traced
from pyovn.diagnostics.engine.trace.request import fate
from pyovn.lab import Network
from pyovn.northd.northd import Northd
from pyovn.ovsdb.client.local import Local
from pyovn.packet import slot
from pyovn.packet.flow import PacketFields, parse_flow
from tests.lab.networks import NODES, Machine, Plan, bring_up, frame_of, plan_network

pytestmark = [pytest.mark.long, pytest.mark.essential]

PACKETS = 25
NETWORKS = int(os.environ.get("PYOVN_LAB_NETWORKS", "12"))
"""The number of random networks. Each comes from a fixed seed, so that a disagreement is reproducible."""

COMPARED = {
    "eth_src": slot.ETH_SRC, "eth_dst": slot.ETH_DST, "eth_type": slot.ETH_TYPE, "nw_src": slot.NW_SRC,
    "nw_dst": slot.NW_DST, "ipv6_src": slot.IPV6_SRC, "ipv6_dst": slot.IPV6_DST, "nw_proto": slot.NW_PROTO,
    "nw_ttl": slot.NW_TTL, "tp_src": slot.TP_SRC, "tp_dst": slot.TP_DST, "arp_sha": slot.ARP_SHA,
    "arp_tha": slot.ARP_THA, "nd_target": slot.ND_TARGET,
}  # fmt: skip
"""The fields of an output packet that are compared."""

type Fate = Counter[tuple[str, tuple[int, ...]]]
"""A packet's outputs: a count for each pair of port and compared fields."""

NEIGHBOR_SOLICITATION = 135
RESET = 4
AGENT_S_OWN = (slot.IPV6_SRC, slot.NW_TTL)
UNREACHABLE = ((1, 3), (58, 1))
"""The (IP protocol, ICMP type) of "destination unreachable" in IPv4 and IPv6."""
TO = list(COMPARED).index("eth_dst")


def seen(flow: PacketFields) -> tuple[int, ...]:
    """The compared fields of a packet, with zeros in the fields that ovn-trace cannot predict."""
    solicits = flow[slot.ND_TARGET] and flow[slot.TP_SRC] == NEIGHBOR_SOLICITATION
    hidden = AGENT_S_OWN if solicits or flow[slot.TCP_FLAGS] & RESET else ()
    if (flow[slot.NW_PROTO], flow[slot.TP_SRC]) in UNREACHABLE:
        # Ignore the ICMP code (host or port unreachable) of a rejection, because neither our ovn-trace nor upstream's
        # shows it.
        hidden = (*hidden, slot.TP_DST)
    return tuple(0 if at in hidden else flow[at] for at in COMPARED.values())


def unaddressed(packet: tuple[int, ...]) -> tuple[int, ...]:
    """A packet's fields with the destination MAC cleared, as before its next hop was resolved."""
    return (*packet[:TO], 0, *packet[TO + 1 :])


def told(network: Network, machine: Machine, frame: bytes, plugged: set[str]) -> tuple[Fate, Counter[tuple[int, ...]]]:
    """The outputs that ovn-trace predicts on the `plugged` ports, and the packets that it expects to be buffered for
    ARP or ND.
    """
    central = network.nodes[NODES[0]].central
    assert central is not None
    client = central.databases.connect("trace")
    trace = fate(traced.Network(fetch_through(client, DATABASE)), machine.name, parse_flow(frame), lambda text: None)
    client.close()
    # A packet without a destination MAC is not output: ovn-controller buffers it.
    left = Counter((port, seen(flow)) for port, flow in trace.departures if port in plugged and flow[slot.ETH_DST])
    return left, Counter(unaddressed(seen(flow)) for flow in trace.held)


def done(network: Network, machine: Machine, frame: bytes) -> Fate:
    """Inject a frame, and return the packets that the hosts' ovs-vswitchd actually output."""
    outputs: Fate = Counter()

    def tap(device: str, arrived: bytes) -> None:
        outputs[device, seen(parse_flow(arrived))] += 1

    for node in network.nodes.values():
        node.taps[:] = [tap]
    network.nodes[machine.node].inject(machine.name, frame)
    network.world.run(0.5)
    return outputs


def released(surplus: Fate, held: Counter[tuple[int, ...]]) -> Fate:
    """The outputs in `surplus` that are earlier buffered packets being released. They are removed from `held`."""
    late: Fate = Counter()
    for output in surplus:
        packet = unaddressed(output[1])
        late[output] = min(surplus[output], held[packet])
        held[packet] -= late[output]
    return late


def check(plan: Plan, packets: int = PACKETS) -> None:
    """Assert that random packets have the same outputs in ovn-trace and in ovs-vswitchd."""
    network = bring_up(plan)
    localports = {
        machine.name for machine in plan.machines if f"lsp-set-type {machine.name} localport" in plan.commands
    }
    held: Counter[tuple[int, ...]] = Counter()
    for _ in range(packets):
        machine = plan.random.choice(plan.machines)
        frame = frame_of(plan, machine)
        near = {other.name for other in plan.machines if other.node == machine.node or other.name not in localports}
        if machine.name in localports:
            continue
        expected, waiting = told(network, machine, frame, near)
        held += waiting
        actual = done(network, machine, frame)
        actual -= released(actual - expected, held)
        assert actual == expected, f"{machine}: {frame.hex()}\n{plan.commands}"


@pytest.mark.parametrize("seed", range(NETWORKS))
def test_packets_behave_as_ovn_trace_predicts(seed: int) -> None:
    check(plan_network(Random(seed)))


@pytest.mark.parametrize("seed", range(3))
def test_restarted_northd_writes_nothing(seed: int) -> None:
    """The southbound that incremental processing has reached, including removals, equals the result of a full
    recompute.
    """
    plan = plan_network(Random(100 + seed))
    network = bring_up(plan)
    central = network.nodes[NODES[0]].central
    assert central is not None
    for machine in plan.machines[::2]:
        network.must(NODES[0], f"ovn-nbctl lsp-del {machine.name}")
    network.must(NODES[0], "ovn-nbctl --wait=hv sync")
    written: list[object] = []
    central.sb.listeners.append(written.append)
    again = Northd(Local(central.nb), Local(central.sb))
    again.tick(network.world.now)
    assert written == []
