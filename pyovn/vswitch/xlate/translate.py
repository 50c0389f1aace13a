"""Makes megaflows: runs a packet through the pipeline and records what the result depends on."""

from __future__ import annotations

from pyovn.packet import slot
from pyovn.packet.flow import Flow
from pyovn.vswitch.datapath.actions import Megaflow, the_last_itself
from pyovn.vswitch.datapath.megaflow_cache import terms_of
from pyovn.vswitch.model.frozen_state import FROM_THE_START, FrozenState
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.xlate import actions
from pyovn.vswitch.xlate.context import Xlate, begin
from pyovn.vswitch.xlate.output import arrive
from pyovn.vswitch.xlate.pipeline import PERFORM, run

assert actions.__name__ and PERFORM, "the actions are registered when their module is imported"


def translate(
    ofproto: Ofproto, state: FrozenState, flow: Flow, origin: BridgePort | None = None, *, explain: bool = False
) -> tuple[Megaflow, Xlate]:
    """The megaflow for a packet that enters in `state`, and the walk with its dependencies. `origin`: the port that received it."""
    xlate = begin(ofproto, state, flow, explain=explain)
    xlate.origin = origin
    if not ofproto.has_wildcards:
        xlate.wildcards = [~known for known in xlate.known]
    if state.todo is FROM_THE_START:
        arrive(xlate)
    run(xlate)
    megaflow = Megaflow(
        () if xlate.failed else the_last_itself(xlate.ops), tuple(xlate.rules), tuple(xlate.dependencies), ofproto.changes.generation,
        terms_of(xlate.wildcards), first=flow[: slot.REG0], tallies=xlate.tallies, patches=tuple(xlate.patches),
    )  # fmt: skip
    return megaflow, xlate
