"""`pyovn why --probe` on another host of the path: waits for the sender's probes, and tells what this host does with
them.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from contextlib import closing
from dataclasses import replace

from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.model.network.addresses import text_of
from pyovn.diagnostics.model.network.errors import CannotCheck
from pyovn.diagnostics.tools.probe.host import Entrance, Pattern
from pyovn.diagnostics.tools.probe.local_path import LocalPath
from pyovn.diagnostics.tools.probe.locating import Locator
from pyovn.diagnostics.tools.probe.outcome import UNLOCATED, Outcome
from pyovn.diagnostics.tools.probe.session import Session, Sighting, Trial, patterns_for, sighting_of

PATIENCE_S = 30
"""The time that the user has to start the sender's command."""
QUIET_S = 2.5
"""The time without a probe after which the sender has finished."""
LONGEST_S = 15
"""The longest time that the probes of one command take."""
SMALL = 200
"""The size up to which a probe counts as small."""
MAX_SIGHTINGS = 20_000
"""The number of sightings after which a capture ends early, so that a flood cannot use up the memory."""


def wait_for_probe(session: Session, path: LocalPath, predicted: Answer, sender_host: str) -> Outcome:
    name = session.host.name
    probe = path.plan.probe

    def is_probe(sighting: Sighting) -> bool:
        return probe.is_request(sighting.packet) or probe.is_reply(sighting.packet)

    trials = _by_size(path, collect(session, path, patterns_for([probe]), is_probe, LONGEST_S))
    if not trials:
        session.steps.append(
            f"nothing arrived on {'/'.join(sorted(each.name for each in path.devices))} within {PATIENCE_S} s"
        )
        sentence = f"no probe has arrived on {name}; if {sender_host} has sent one, it is lost on its way here"
        return Outcome(
            UNLOCATED,
            sentence,
            advice=f"check the network between the hosts, or send the probe on {sender_host} in time",
        )
    session.steps.extend(described(path, trial) for trial in trials)
    locator = Locator(session, path, None, should_pass=predicted.reached)
    for trial in trials:
        if has_returned(path, trial):
            continue
        if trial is trials[0]:
            return locator.lost(trial)
        sentence = f"small probes are answered, but one of {trial.probe.size} bytes that arrives on {name} is not"
        return locator.too_large(trial) or Outcome(UNLOCATED, sentence, wait_on=path.later_hosts())
    sentence = f"the probe arrives on {name}, and its reply is sent back; only {sender_host} shows whether that returns"
    if not trials[0].requests:
        sentence = f"the reply to the probe passes {name}; only {sender_host} shows whether that returns"
    return Outcome(UNLOCATED, sentence, advice=f"if {sender_host} gets no reply, check the way back from {name}")


def collect(
    session: Session,
    path: LocalPath,
    patterns: Collection[Pattern],
    is_wanted: Callable[[Sighting], bool],
    longest_s: float,
    *,
    kept_bytes: int = 512,
) -> list[Sighting]:
    """The packets that have the patterns, until the wanted ones have stopped, or have gone on for `longest_s`."""
    host = session.host
    if not path.devices:
        raise CannotCheck(f"{host.name} has no kernel device on which the packets could be captured")
    found: list[Sighting] = []
    end = host.now() + PATIENCE_S
    last_end = None
    with closing(host.capture(path.all_devices, patterns)) as capture:
        while (left_s := end - host.now()) > 0 and len(found) < MAX_SIGHTINGS:
            host.keep_connections()
            for sighting in filter(None, map(sighting_of, capture.frames(min(left_s, QUIET_S)))):
                if is_wanted(sighting):
                    last_end = last_end or host.now() + longest_s
                    end = min(host.now() + QUIET_S, last_end)
                found.append(sighting.shortened(kept_bytes))
    return found


def _by_size(path: LocalPath, sightings: list[Sighting]) -> list[Trial]:
    """A trial for each size of probe that was seen, the smallest first. A reply belongs to the latest request."""
    probe = path.plan.probe
    trials: dict[int, Trial] = {}
    latest = None
    if not any(probe.is_request(each.packet) for each in sightings):
        replies = [each for each in sightings if probe.is_reply(each.packet)]
        return [Trial(probe, Entrance("", ""), (), replies=replies)] if replies else []
    for sighting in sightings:
        if probe.is_request(sighting.packet):
            size = sighting.packet.size
            latest = trials.setdefault(size, Trial(replace(probe, size=size), Entrance("", ""), ()))
        if latest:
            latest.take(sighting, has_checksum=False)
    return [trials[size] for size in sorted(trials)]


def has_returned(path: LocalPath, trial: Trial) -> bool:
    """Whether the reply has got to the sender, or has left this host towards it."""
    departures = [each for each in trial.replies if path.is_departure(each)]
    if path.sender:
        return any(path.vm_at(each) == path.sender for each in departures)
    return any(each.outer or path.uplink_at(each) for each in departures)


def described(path: LocalPath, trial: Trial, *, with_addresses: bool = False) -> str:
    """The sentence that says how far a request and its reply have got."""
    if not trial.requests:
        entry = path.entry(trial.replies)
        origin = f" arrived {path.where_from(entry)}, and" if entry else ""
        return f"the reply{origin} was {'passed on' if has_returned(path, trial) else 'not passed on'}"
    title = (trial.probe if trial.probe.size > SMALL else replace(trial.probe, size=0)).title
    entry = path.entry(trial.requests)
    if with_addresses and entry:
        packet = entry.packet
        title += f" from {text_of(packet.source, ipv6=packet.ipv6)} to {text_of(packet.destination, ipv6=packet.ipv6)}"
    departure = path.departure(trial.requests)
    events = [f"arrived {path.where_from(entry)}"] if entry else []
    if departure or not has_returned(path, trial):
        events.append(f"was {path.where_to(departure)}" if departure else "was not passed on")
    if has_returned(path, trial):
        events.append("was answered")
    elif trial.replies:
        events.append("got a reply that was not passed on")
    elif departure:
        events.append("got no reply")
    return f"{title} {', '.join(events[:-1])}, and {events[-1]}" if len(events) > 1 else f"{title} {events[0]}"
