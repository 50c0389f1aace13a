"""Makes megaflows: runs a packet through the pipeline and records what the result depends on."""

from __future__ import annotations

from pyovn.packet import slot
from pyovn.packet.flow import Flow
from pyovn.vswitch.datapath.actions import Verdict, the_last_itself
from pyovn.vswitch.datapath.megaflow_cache import terms_of
from pyovn.vswitch.model.frozen_state import FROM_THE_START, State
from pyovn.vswitch.model.ofproto import Datapath
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.xlate import actions
from pyovn.vswitch.xlate.context import Walk, begin
from pyovn.vswitch.xlate.output import arrive
from pyovn.vswitch.xlate.pipeline import PERFORM, run

assert actions.__name__ and PERFORM, "the actions are registered when their module is imported"


def translate(
    datapath: Datapath, state: State, flow: Flow, origin: BridgePort | None = None, *, explain: bool = False
) -> tuple[Verdict, Walk]:
    """The megaflow for a packet that enters in `state`, and the walk with its dependencies. `origin`: the port that received it."""
    walk = begin(datapath, state, flow, explain=explain)
    walk.origin = origin
    if not datapath.has_wildcards:
        walk.consulted = [~known for known in walk.known]
    if state.todo is FROM_THE_START:
        arrive(walk)
    run(walk)
    verdict = Verdict(
        () if walk.failed else the_last_itself(walk.ops), tuple(walk.rules), tuple(walk.dependencies), datapath.changes.generation,
        terms_of(walk.consulted), first=flow[: slot.REG0], tallies=walk.tallies, patches=tuple(walk.patches),
    )  # fmt: skip
    return verdict, walk
