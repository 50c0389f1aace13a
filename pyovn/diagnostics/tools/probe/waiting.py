"""`pyovn why --probe` on another host of the path: waits for the sender's probes, and tells what this host does with
them.
"""

from __future__ import annotations

from contextlib import closing
from dataclasses import replace

from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.model.network.errors import CannotCheck
from pyovn.diagnostics.tools.probe.host import Entrance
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


def wait_for_probe(session: Session, path: LocalPath, predicted: Answer, sender_host: str) -> Outcome:
    name = session.host.name
    if not path.devices:
        raise CannotCheck(f"{name} has no kernel device on which the probe could be captured")
    trials = _by_size(path, _sightings(session, path))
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
    session.steps.extend(_described(path, trial) for trial in trials)
    locator = Locator(session, path, None, should_pass=predicted.reached)
    for trial in trials:
        if _has_returned(path, trial):
            continue
        if trial is trials[0]:
            return locator.lost(trial)
        sentence = f"small probes are answered, but one of {trial.probe.size} bytes that arrives on {name} is not"
        return locator.too_large(trial) or Outcome(UNLOCATED, sentence, wait_on=path.later_hosts())
    sentence = f"the probe arrives on {name}, and its reply is sent back; only {sender_host} shows whether that returns"
    return Outcome(UNLOCATED, sentence, advice=f"if {sender_host} gets no reply, check the way back from {name}")


def _sightings(session: Session, path: LocalPath) -> list[Sighting]:
    """The packets with the probe's mark, until the sender has finished or the time is over."""
    host = session.host
    probe = path.plan.probe
    found = []
    end = host.now() + PATIENCE_S
    last_end = None
    with closing(host.capture(path.devices, patterns_for([probe]))) as capture:
        while (left_s := end - host.now()) > 0:
            host.keep_connections()
            for sighting in filter(None, map(sighting_of, capture.frames(min(left_s, QUIET_S)))):
                if probe.is_request(sighting.packet):
                    last_end = last_end or host.now() + LONGEST_S
                    end = min(host.now() + QUIET_S, last_end)
                if last_end:
                    found.append(sighting)
    return found


def _by_size(path: LocalPath, sightings: list[Sighting]) -> list[Trial]:
    """A trial for each size of probe that was seen, the smallest first. A reply belongs to the latest request."""
    probe = path.plan.probe
    trials: dict[int, Trial] = {}
    latest = None
    for sighting in sightings:
        if probe.is_request(sighting.packet):
            size = sighting.packet.size
            latest = trials.setdefault(size, Trial(replace(probe, size=size), Entrance("", ""), ()))
        if latest:
            latest.take(sighting, has_checksum=False)
    return [trials[size] for size in sorted(trials)]


def _has_returned(path: LocalPath, trial: Trial) -> bool:
    """Whether the reply has left this host towards the sender."""
    return any(path.is_departure(each) and not path.receiver_at(each) for each in trial.replies)


def _described(path: LocalPath, trial: Trial) -> str:
    probe = trial.probe if trial.probe.size > SMALL else replace(trial.probe, size=0)
    arrival = path.arrival(trial.requests)
    departure = path.departure(trial.requests)
    events = [f"arrived {path.where_from(arrival)}"] if arrival else []
    events.append(f"was {path.where_to(departure)}" if departure else "was not passed on")
    if _has_returned(path, trial):
        events.append("was answered")
    elif trial.replies:
        events.append("got a reply that did not leave this host")
    elif departure:
        events.append("got no reply")
    return (
        f"{probe.title} {', '.join(events[:-1])}, and {events[-1]}" if len(events) > 1 else f"{probe.title} {events[0]}"
    )
