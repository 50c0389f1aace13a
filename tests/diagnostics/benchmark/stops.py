"""Compares the place at which a *no* says that the traffic stops with the place at which real frames are seen last.

Captures at the VMs and on the physical network show whether the request and the reply arrive. The megaflows that a
frame has caused show which logical switches and routers it has entered.

    python -m tests.diagnostics.benchmark.stops FIRST:END [MISTAKES_FOR_EACH_SEED]
"""

from __future__ import annotations

import json
import logging
import sys
from collections.abc import Iterator
from random import Random
from typing import NamedTuple

from pyovn.packet import slot
from pyovn.packet.flow import ICMP, parse_flow
from pyovn.schemas import sb
from tests.diagnostics.benchmark import sites, tools
from tests.diagnostics.benchmark.forks import in_fork
from tests.diagnostics.benchmark.generate import Mistake
from tests.diagnostics.benchmark.site import Probe, Site
from tests.diagnostics.benchmark.trial import NEAR, Trial
from tests.diagnostics.reach.wires import Packet, packet_in
from tests.lab.networks import Machine

AGREES = "agrees"
NOT_COMPARED = "not compared"


class Seen(NamedTuple):
    """The places at which one packet has been seen."""

    places: set[str]
    """The northbound UUIDs of the switches and routers."""
    machines: set[Machine]
    """The machines that have captured it, whether or not they have accepted it."""
    arrival: tuple[Machine, Packet] | None


def _follow(site: Site, sender: Machine, packet: Packet, receiver: Machine | None) -> Seen:
    site.forget_megaflows()
    captured: set[Machine] = set()

    def is_ours(flow) -> bool:
        found = packet_in(flow, is_reply=packet.is_reply)
        if found is None or found.protocol != packet.protocol:
            return False
        return found.protocol == ICMP or found.port == packet.port or found.source_port == packet.source_port

    def capture(device: str, frame: bytes) -> None:
        if device in site.wires.machines and is_ours(parse_flow(frame)):
            captured.add(site.wires.machines[device])

    for node in site.lab.nodes.values():
        node.taps.append(capture)
    arrival = site.wires.carry(sender, packet, receiver)

    places = set()
    for name, node in site.lab.nodes.items():
        node.taps.remove(capture)
        if not node.vswitchd.running:
            continue
        megaflows = [each for each in node.vswitchd.switch.ofproto.changes.every if is_ours(each.key)]
        keys = {rule.match.at(slot.METADATA) for each in megaflows for rule in each.rules}
        for row in site.rows(site.centrals[name], sb.SCHEMA)["Datapath_Binding"].values():
            if row.tunnel_key in keys:
                places.add(row.nb_uuid)
    return Seen(places, captured, arrival)


def compare(site: Site, probe: Probe, answer: dict) -> str:
    """`AGREES`, `NOT_COMPARED`, or the difference between the stop of a *no* and the frames of its connection."""
    stop = answer.get("stop")
    if stop is None:
        return "the answer has no stop"
    if stop["hop"] is None or stop["is_after_handshake"]:
        return NOT_COMPARED
    for name, node in site.lab.nodes.items():
        if node.vswitchd.running:
            site.lab.must(name, "ovs-appctl dpctl/flush-conntrack")
    hops, last = answer["way"], stop["hop"]
    seen = _follow(site, probe.sender, probe.packet, probe.receiver)
    if last >= len(hops):
        if seen.arrival is None:
            return "the request does not arrive"
        hops, last = answer["back"], last - len(hops)
        receiver, request = seen.arrival
        seen = _follow(site, receiver, request.turned(), probe.sender)

    claimed = {hop["uuid"] for hop in hops[: last + 1]} - {""}
    beyond = {hop["uuid"] for hop in hops[last + 1 :]} - claimed
    end = hops[-1]
    is_at_end = last == len(hops) - 1 and last > 0 and end["kind"] in ("port", "outside")
    if passed := [hop["name"] for hop in hops if hop["uuid"] in beyond & seen.places]:
        return f"the packet gets to {passed[-1]}"
    if seen.arrival and not is_at_end:
        return f"the packet gets to {seen.arrival[0].name}"
    # If the question for the next hop's MAC address is lost in the first switch, the packet itself is never sent.
    is_unsent = last == 1 and not seen.places
    if not is_unsent and (missed := [hop["name"] for hop in hops if hop["uuid"] in claimed - seen.places]):
        return f"the packet does not get to {missed[0]}"
    if is_at_end and end["kind"] == "port" and not seen.machines and not seen.arrival:
        return f"the packet does not get to {end['name']}"
    return AGREES


def _case(trial: Trial, number: int, mistake: Mistake) -> tuple[str, str] | None:
    """The result for one mistake, with its description. None unless it breaks a connection, and the answer is *no*."""
    site = trial.site
    if not trial.make(mistake):
        return None
    nearest = trial.nearest(mistake, Random(f"{trial.seed} {number}"))
    probe = next((each for each in nearest[:NEAR] if not site.works(each)), None)
    if probe is None:
        return None
    answer = tools.why(site, probe, on_hosts=True)
    if answer["verdict"] != "no":
        return None
    question = site.question(probe, site.centrals[answer["host"]])
    path = " → ".join(hop["name"] for hop in (*answer.get("way", ()), *answer.get("back", ())))
    description = f"{mistake.host}# {mistake.command}; {question}: {answer['sentence']}; {path}; {answer.get('stop')}"
    return compare(site, probe, answer), description


def results(seed: int, count: int) -> Iterator[tuple[str, str]]:
    """The results for up to `count` mistakes in the network of a seed. Each kind of mistake gets its turn."""
    trial = Trial(sites.build(seed), seed)
    trial.prepare()
    kinds = trial.generator.kinds() if trial.working else []
    kinds = trial.random.sample(kinds, len(kinds))
    mistakes = filter(None, map(trial.generator.draw, kinds * 4))
    for number, mistake in enumerate(mistakes):
        if result := in_fork(_case, trial, number, mistake):
            yield result
            count -= 1
            if not count:
                return


def main(seeds: str, count: str = "16") -> None:
    logging.getLogger().addHandler(logging.NullHandler())
    totals = dict.fromkeys((AGREES, "differs", NOT_COMPARED), 0)
    for seed in range(*map(int, seeds.split(":"))):
        for result, description in results(seed, int(count)):
            totals[result if result in (AGREES, NOT_COMPARED) else "differs"] += 1
            if result != AGREES:
                print(f"seed {seed}: {result}: {description}", flush=True)
    print(json.dumps(totals))


if __name__ == "__main__":
    main(*sys.argv[1:])
