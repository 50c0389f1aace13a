"""What the log says about packets that had no megaflow."""

from __future__ import annotations

import logging
from dataclasses import dataclass

from pyovn.vswitch.model.ofproto import Datapath
from pyovn.vswitch.text.datapath_actions import Words
from pyovn.vswitch.text.explain import explain, flow_text
from pyovn.vswitch.text.megaflows import Megaflow, actions_text, match_text
from pyovn.vswitch.xlate.context import Excess, Walk

additions = logging.getLogger("dpif_netdev")
log, traces = logging.getLogger("ofproto_dpif_xlate"), logging.getLogger("ofproto_dpif_upcall")

WARNING_INTERVAL_S = 60.0


@dataclass(slots=True)
class _Addition:
    """A megaflow that is printed only if a destination of the log takes it."""

    datapath: Datapath
    megaflow: Megaflow

    def __str__(self) -> str:
        words, megaflow = Words(self.datapath), self.megaflow
        return f"ufid:{megaflow.ufid} {match_text(megaflow, words)}, actions:{actions_text(megaflow, words)}"


def log_upcall(datapath: Datapath, megaflow: Megaflow, walk: Walk, now: float) -> None:
    """Log a new megaflow for debugging, and warn of mistakes in its flows. A loop is shown by a trace."""
    if additions.isEnabledFor(logging.DEBUG):
        additions.debug("flow_add: %s", _Addition(datapath, megaflow))
    if not walk.warning or now < datapath.warn_at:
        return
    datapath.warn_at = now + WARNING_INTERVAL_S
    log.warning("%s while processing %s", walk.warning, flow_text(megaflow.flow))
    if walk.failed is Excess.DEPTH:
        traces.warning("%s", explain(datapath, megaflow.entrance.state, megaflow.flow))
