"""Logs new megaflows, and the warnings that translation raises on a miss."""

from __future__ import annotations

import logging
from dataclasses import dataclass

from pyovn.vswitch.datapath.megaflow import Megaflow
from pyovn.vswitch.model.frozen_state import thaw
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.text.datapath_actions import Words
from pyovn.vswitch.text.explain import explain, flow_text
from pyovn.vswitch.text.megaflows import actions_text, match_text, ufid
from pyovn.vswitch.xlate.context import Excess, Xlate

additions = logging.getLogger("dpif_netdev")
log = logging.getLogger("ofproto_dpif_xlate")
traces = logging.getLogger("ofproto_dpif_upcall")

WARNING_INTERVAL_S = 60.0


@dataclass(slots=True)
class _Addition:
    """A megaflow that is formatted only if the log level requires it."""

    ofproto: Ofproto
    megaflow: Megaflow

    def __str__(self) -> str:
        words = Words(self.ofproto)
        megaflow = self.megaflow
        return f"ufid:{ufid(megaflow)} {match_text(megaflow, words)}, actions:{actions_text(megaflow, words)}"


def log_upcall(ofproto: Ofproto, megaflow: Megaflow, xlate: Xlate, now: float) -> None:
    """Log a new megaflow at debug level, and any translation warning at a limited rate.

    For a resubmit loop, also log a trace.
    """
    if additions.isEnabledFor(logging.DEBUG):
        additions.debug("flow_add: %s", _Addition(ofproto, megaflow))
    if not xlate.warning or now < ofproto.warn_at:
        return
    ofproto.warn_at = now + WARNING_INTERVAL_S
    flow = megaflow.key.copy()
    thaw(flow, megaflow.point.state)
    log.warning("%s while processing %s", xlate.warning, flow_text(flow))
    if xlate.failed is Excess.DEPTH:
        traces.warning("%s", explain(ofproto, megaflow.point.state, megaflow.key))
