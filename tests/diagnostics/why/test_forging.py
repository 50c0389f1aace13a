"""Tests `never` lines against forged frames: no frame arrives where a line holds, and every counterexample packet does
arrive.

`PYOVN_FORGED_SEEDS=0:100` runs more random networks.
"""

from __future__ import annotations

import os
from itertools import permutations, product
from operator import attrgetter

import pytest

from pyovn.diagnostics.engine.explain.traffic_lines import lines
from pyovn.diagnostics.engine.reach.forging import OUTSIDE_ROUTER, Attack
from pyovn.diagnostics.engine.reach.space import SENDER, members
from pyovn.diagnostics.engine.reach.traffic import ALL
from pyovn.diagnostics.engine.reach.values import number_in
from pyovn.diagnostics.model.endpoints.groups import ends_in, find_group
from pyovn.diagnostics.model.network.ranges import RangeSet
from pyovn.diagnostics.tools.policy.expectations import check, parse_expectations
from pyovn.diagnostics.tools.policy.exposure import ExposureTerms, arrivals
from pyovn.diagnostics.tools.policy.witness import Exposed
from pyovn.lab import load
from pyovn.packet import slot
from tests.diagnostics.reach.clouds import bring_up, plan_cloud
from tests.diagnostics.reach.networks import read
from tests.diagnostics.why.forgers import NETWORK, OUTSIDE, Site, packet_in, protocol_of

pytestmark = pytest.mark.long

FIRST, _, END = os.environ.get("PYOVN_FORGED_SEEDS", "0:1").partition(":")
SEEDS = range(int(FIRST), int(END))
BOXES = attrgetter("boxes")
PAIRS, FRAMES = 8, 25
"""The number of VM pairs per network, and of frames per sender."""


def is_foreseen(arrival, packet) -> bool:
    """Whether a packet is among those that `arrival` predicts."""
    six = "ip6.src" in packet
    protocol = protocol_of(packet)
    get = lambda *fields: next((packet[field] for field in fields if field in packet), 0)  # noqa: E731
    values = [
        protocol,
        get("tcp.src", "udp.src", "icmp4.type", "icmp6.type"),
        get("tcp.dst", "udp.dst"),
        get("eth.src"),
        get("eth.dst"),
        get("vlan.tci"),
        get("ip4.src", "ip6.src"),
        get("ip4.dst", "ip6.dst"),
        get("ip6.label"),
        get("ip.dscp") << 2 | get("ip.ecn"),
        get("ip.ttl"),
        get("tcp.flags"),
    ]
    for box in arrival.packets.boxes if arrival.packets.ipv6 == six else ():
        fits = all(
            each.has(value) if isinstance(each, RangeSet) else each >> value & 1 for each, value in zip(box[2:], values)
        )
        for element in members(box[SENDER]) if fits and box[-2] & (~1 if get("ip.frag") else 1) else ():
            fields = arrival.attack.fields_of(arrival.attack.spoofers[element])
            sent = [
                number_in(fields[at], (element, 0, *values))
                for at in (slot.ETH_SRC, slot.IPV6_SRC if six else slot.NW_SRC)
            ]
            if sent == [values[3], values[6]]:
                return True
    return False


@pytest.mark.essential
@pytest.mark.parametrize("seed", SEEDS)
def test_never_expectation_agrees_with_spoofed_frames_and_its_counterexamples_are_delivered(seed, record_property):
    site = Site(seed)
    counts = dict.fromkeys(("frames", "arrivals", "ok", "failed", "unclear", "shown"), 0)
    context = f"seed {seed}: {site.commands}"
    pairs = site.random.sample(list(permutations(sorted(site.guests), 2)), PAIRS)
    for sender in sorted({sender for sender, _ in pairs}):
        deliveries = [
            (packet, site.receivers(sender, packet)) for packet in (site.random_packet(sender) for _ in range(FRAMES))
        ]
        counts["frames"] += FRAMES
        # Read the databases only now: b1's second address is only in MAC_Binding, and only after these frames were
        # sent.
        network = read(site.lab)
        for target in sorted({name for _, names in deliveries for name in names}):
            ends = (ends_in(find_group(network, name, True)) for name in (sender, target))
            found = list(arrivals(network, *ends, ExposureTerms(ALL)))
            for packet in (packet for packet, names in deliveries if target in names):
                assert any(is_foreseen(each, packet) for each in found), (sender, target, packet, context)
                counts["arrivals"] += 1
        for target in (target for start, target in pairs if start == sender):
            traffic = site.random.choice(("all", "tcp", "udp", "icmp", "tcp/22"))
            result = check(network, parse_expectations("", f"never {sender} {target} {traffic}")[0], True)
            counts[result.result] += 1
            asked = [packet for packet, names in deliveries if target in names and is_of(packet, traffic)]
            assert result.result != "ok" or not asked, (sender, target, traffic, asked, context)
            counts["shown"] += is_shown(site, sender, target, result, context)
    record_property("counts", counts)
    assert counts["frames"]


def is_of(packet, traffic: str) -> bool:
    name, _, port = traffic.partition("/")
    return name == "all" or (
        any(field.startswith(name) for field in packet) and (not port or packet[f"{name}.dst"] == int(port))
    )


def is_shown(site, sender, target, result, context) -> bool:
    """Send the counterexample of a failed line, and assert that it arrives.

    Returns False if the lab lacks the sender or the VLAN that it needs.
    """
    example = result.example
    if result.result != "failed" or not example.packet or any("behind" in line for line in example.depends):
        return False
    if OUTSIDE in (sender, target) and "b-wire" in example.packet + str(example.way):
        return False
    assert target in site.receivers(sender, packet_in(example.packet)), (sender, target, example, context)
    return True


def test_never_expectation_fails_if_a_link_local_address_is_reachable_through_a_router():
    lab = load(NETWORK)
    lab.nbctl("lsp-set-port-security", "b2", "02:00:0a:00:02:03")
    lab.nbctl("acl-add", "b", "to-lport", "1", 'outport == "b1" && ip', "drop")
    lab.nbctl("--wait=sb", "acl-add", "b", "to-lport", "2", 'inport == "b-r1" && ip6.dst == fe80::/10', "allow")
    result = check(read(lab), parse_expectations("", "never b2 b1")[0], True)
    assert result.result == "failed" and "ip6.dst == fe80::aff:fe00:202" in result.example.packet


@pytest.fixture(scope="module")
def tenants():
    """Four gateway routers with SNAT, each with one VM and its own switch on the same physical network.

    `v1` has a floating IP.
    """
    lab = load("hosts: 1")
    commands = []
    for n in range(1, 5):
        commands += [
            f"lr-add r{n} -- set Logical_Router r{n} options:chassis=node1 -- ls-add s{n} -- ls-add e{n}",
            f"lrp-add r{n} in{n} 02:00:00:00:01:0{n} 10.0.{n}.1/24 -- lsp-add-router-port s{n} s{n}-r in{n}",
            f"lrp-add r{n} out{n} 02:00:00:00:02:0{n} 172.16.0.1{n}/24 -- lsp-add-router-port e{n} e{n}-r out{n}",
            f"lsp-add-localnet-port e{n} wire{n} outside -- lr-route-add r{n} 0.0.0.0/0 172.16.0.1",
            f"lr-nat-add r{n} snat 172.16.0.1{n} 10.0.{n}.0/24",
            # Packets to any address may reach a VM with `unknown` addresses, so all of them are followed.
            f"lsp-add s{n} v{n} -- lsp-set-addresses v{n} '02:00:00:00:03:0{n} 10.0.{n}.2' unknown",
        ]
    commands += [
        "lr-nat-add r1 dnat_and_snat 8.8.8.8 10.0.1.2",
        """acl-add s1 to-lport 1 'outport == "v1" && ip' drop""",
        "acl-add s1 to-lport 2 'ip4.src == 172.16.0.13 && tcp.dst == 22' allow",
        "lsp-set-port-security v3 '02:00:00:00:03:03 10.0.3.2'",
    ]
    lab.must("node1", f"ovn-nbctl --wait=hv {' -- '.join(commands)}")
    return lab


def test_analysis_of_many_routers_on_one_provider_network_takes_a_bounded_number_of_steps(tenants):
    network = read(tenants)
    assert check(network, parse_expectations("", "never internet v1 tcp/80")[0], False).result == "ok"
    assert network.steps < 6_000


@pytest.mark.parametrize("seed", range(4 * int(FIRST), 4 * int(END)))
def test_skipping_detours_from_outside_hides_no_traffic(seed, monkeypatch):
    def arriving():
        network = read(lab)
        found = []
        for sender, well_behaved in product(
            ("internet", "physical", "203.0.113.64/28", "198.51.100.0/24"), (False, True)
        ):
            ends = (ends_in(find_group(network, name, True)) for name in (sender, target))
            arrived = list(arrivals(network, *ends, ExposureTerms(ALL, well_behaved)))
            for some in (arrived, [each for each in arrived if not each.doubt]):
                found.append(
                    {
                        (each.senders, each.targets, each.traffic)
                        for each in lines(network, [Exposed(network, some)], BOXES)
                    }
                )
        return found

    cloud = plan_cloud(seed)
    lab, target = bring_up(cloud), cloud.random.choice(cloud.machines).name
    quick = arriving()
    monkeypatch.setattr(Attack, "_able_to_send", lambda self, packets: {})
    assert quick == arriving()


def test_never_expectation_is_unclear_for_a_snat_path_through_an_external_router(tenants):
    result = check(read(tenants), parse_expectations("", "never v3 v1 tcp/22")[0], False)
    assert (result.result, result.error) == ("unclear", OUTSIDE_ROUTER)
    assert "ip4.src == 10.0.3.2 && ip4.dst == 8.8.8.8" in result.example.packet and "r3" in str(result.example.way)
