"""Keeps a probe from blaming a hop for the packets that a QoS rule or ingress policing has dropped.

A rate limit loses large packets more often than small ones, as a small MTU does. So a loss on a path with such a rule
counts against another cause only if the rule's meter is on this host, and has dropped nothing during the probe.
"""

from __future__ import annotations

from contextlib import suppress

from pyovn.catalogue.fault import Row
from pyovn.catalogue.fix import Guess, nbctl
from pyovn.diagnostics.engine.explain.rate_limits import RateLimit, rate_limits
from pyovn.diagnostics.model.network.errors import CannotCheck
from pyovn.diagnostics.tools.probe.host import ProbeHost
from pyovn.diagnostics.tools.probe.outcome import LOCATED, UNLOCATED, Outcome
from pyovn.diagnostics.tools.probe.plan import Plan

ETHERNET_HEADER = 14


class RateLimits:
    """The rate limits of a probe's path. Create it before the first packet is sent.

    A packet that `is_injected` enters the switch behind the policing of its sender.
    """

    def __init__(self, host: ProbeHost, plan: Plan, *, is_injected: bool) -> None:
        self._host = host
        limits = []
        for attempt in plan.attempts:
            for leg in attempt.legs:
                is_policed = not is_injected or leg is not attempt.there
                limits += [limit for limit in rate_limits(attempt, leg) if is_policed or not limit.interface]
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
        if loss.fate not in (LOCATED, UNLOCATED):
            return loss
        unread = None
        for limit, before in self._dropped_before.items():
            after = self._dropped_by(limit)
            if before is not None and after == before:
                continue
            if size and 0 < limit.burst_kb * 1000 < 8 * (size + ETHERNET_HEADER):
                return _small_burst(limit, size)
            if before is not None and after is not None:
                sentence = f"{limit.title} has dropped {after - before} packets during the probe"
                advice = "ask again when there is less traffic, or raise that rate"
                return Outcome(UNLOCATED, sentence, advice=advice, row=_row(limit))
            unread = unread or limit
        if unread and (size or unread.interface):
            return loss._replace(fate=UNLOCATED, sentence=f"{loss.sentence}, or else {unread.title} drops the packets")
        return loss


def _row(limit: RateLimit) -> Row | None:
    return Row("QoS", limit.row.match, "bandwidth", limit.row.uuid) if limit.row else None


def _small_burst(limit: RateLimit, size: int) -> Outcome:
    sentence = f"{limit.title} drops all packets of {size} bytes, because its burst of {limit.burst_kb} kbit is smaller"
    if limit.interface:
        return Outcome(LOCATED, sentence, advice=f"raise ingress_policing_burst of the interface {limit.interface}")
    if limit.row is None:
        return Outcome(LOCATED, sentence, advice="raise the rule's burst")
    burst = max(limit.rate_kbps // 10, 80 * (size + ETHERNET_HEADER) // 1000)
    guess = Guess(str(burst), "KBIT", "it holds ten packets, or a tenth of a second")
    return Outcome(LOCATED, sentence, nbctl("set", "QoS", limit.row.uuid, "bandwidth:burst=" + guess), row=_row(limit))
