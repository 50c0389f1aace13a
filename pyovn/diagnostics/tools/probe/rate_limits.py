"""Keeps a probe from blaming a hop for the packets that a QoS rule or ingress policing has dropped.

A rate limit loses large packets more often than small ones, as a small MTU does. So a loss on a path with such a rule
counts against another cause only if the rule's meter is on this host, and has dropped nothing during the probe.
"""

from __future__ import annotations

from contextlib import suppress

from pyovn.catalogue.fix import Guess, nbctl
from pyovn.diagnostics.engine.explain.rate_limits import ETHERNET_HEADER, RateLimit, rate_limits
from pyovn.diagnostics.model.network.errors import CannotCheck
from pyovn.diagnostics.tools.probe.host import ProbeHost
from pyovn.diagnostics.tools.probe.outcome import LOCATED, UNLOCATED, Outcome
from pyovn.diagnostics.tools.probe.plan import Plan


class RateLimits:
    """The rate limits of a probe's path. Create it before the first packet is sent.

    A packet that `is_injected` enters the switch behind the policing of its sender.
    """

    def __init__(self, host: ProbeHost, plan: Plan, *, is_injected: bool) -> None:
        self._host = host
        limits = []
        self._bypassed = []
        for attempt in plan.attempts:
            for leg in attempt.legs:
                is_policed = not is_injected or leg is not attempt.there
                for limit in rate_limits(attempt, leg):
                    if is_policed or not limit.interface:
                        limits.append(limit)
                    else:
                        self._bypassed.append(limit)
        self._dropped_before = {limit: self._dropped_by(limit) for limit in dict.fromkeys(limits)}

    def _dropped_by(self, limit: RateLimit) -> int | None:
        """The count of a rule's meter; None if the rule applies on another host, or the switch does not tell."""
        with suppress(CannotCheck):
            if limit.interface:
                return self._host.policer_drops(limit.interface)
            if limit.host in ("", self._host.name):
                return self._host.meter_drops(limit.cookie)
        return None

    def explain(self, loss: Outcome, size: int) -> Outcome:
        """The outcome of a probe, with regard to the limits. `size` is that of its largest packet, or 0 if all were
        small.
        """
        for limit in self._bypassed:
            if size and limit.lacks_room_for(size):
                return _small_burst(limit, size)
        if loss.fate not in (LOCATED, UNLOCATED):
            return loss
        unread = None
        for limit, before in self._dropped_before.items():
            after = self._dropped_by(limit)
            if before is not None and after == before:
                continue
            if size and limit.lacks_room_for(size):
                return _small_burst(limit, size)
            if before is not None and after is not None:
                sentence = f"{limit.title} has dropped {after - before} packets during the probe"
                advice = "ask again when there is less traffic, or raise that rate"
                return Outcome(UNLOCATED, sentence, advice=advice, row=limit.culprit, stop=limit.stop)
            unread = unread or limit
        if unread and (size or unread.interface):
            return loss._replace(fate=UNLOCATED, sentence=f"{loss.sentence}, or else {unread.title} drops the packets")
        return loss


def _small_burst(limit: RateLimit, size: int) -> Outcome:
    outcome = Outcome(LOCATED, limit.lacks_room_for(size), row=limit.culprit, stop=limit.stop)
    if limit.interface:
        return outcome._replace(advice=f"raise ingress_policing_burst of the interface {limit.interface}")
    if limit.row is None:
        return outcome._replace(advice="raise the rule's burst")
    burst = max(limit.rate_kbps // 10, 80 * (size + ETHERNET_HEADER) // 1000)
    guess = Guess(str(burst), "KBIT", "it holds ten packets, or a tenth of a second")
    return outcome._replace(fix=nbctl("set", "QoS", limit.row.uuid, "bandwidth:burst=" + guess))
