"""Makes megaflows: runs a packet through the pipeline and records what the result depends on."""

from __future__ import annotations

from pyovn.core.coverage import counter
from pyovn.packet.flow import PacketFields
from pyovn.vswitch.datapath.actions import without_final_copy
from pyovn.vswitch.datapath.megaflow import Megaflow
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.model.bits import terms_of
from pyovn.vswitch.model.frozen_state import FROM_THE_START
from pyovn.vswitch.model.ofproto import Ofproto, received_by
from pyovn.vswitch.xlate import actions
from pyovn.vswitch.xlate.context import Excess, Xlate, depend
from pyovn.vswitch.xlate.ingress import is_discarded, to_protocol
from pyovn.vswitch.xlate.output import arrive
from pyovn.vswitch.xlate.pipeline import PERFORM, run
from pyovn.vswitch.xlate.sampling import observe
from pyovn.vswitch.xlate.tracking import note_if_new

assert actions.__name__ and PERFORM, "the actions are registered when their module is imported"

TRANSLATIONS = counter("xlate_actions")
DROPS = {
    None: counter("drop_action_of_pipeline"),
    Excess.DEPTH: counter("drop_action_recursion_too_deep"),
    Excess.RESUBMITS: counter("drop_action_too_many_resubmit"),
    Excess.STACK: counter("drop_action_stack_too_deep"),
}


def translate(ofproto: Ofproto, point: RecircPoint, flow: PacketFields, *, explain: bool = False) -> tuple[Megaflow, Xlate]:
    """The megaflow for a packet at a recirculation point, and the translation's final state. Nothing is learned or counted."""
    TRANSLATIONS.count += 1
    xlate = Xlate(ofproto, point.state, flow, explain=explain)
    xlate.origin = point.origin
    if not ofproto.has_wildcards:
        xlate.wildcards = [~known for known in xlate.known]
    port = None if point.recirc_id else point.origin
    if port is not None:
        depend(xlate, received_by(port))
    is_admitted = port is None or not (port.send_only or to_protocol(xlate, port) or is_discarded(xlate, port))
    if is_admitted:
        if point.state.todo is FROM_THE_START:
            arrive(xlate)
        if point.state.was_committed:
            note_if_new(xlate)
        run(xlate)
    drops = DROPS[xlate.failed] if xlate.failed or not xlate.actions else None
    if is_admitted and ofproto.observers.by_name and not explain:
        observe(xlate)
    megaflow = Megaflow(
        point,
        flow.copy(),
        terms_of(xlate.wildcards),
        () if xlate.failed else without_final_copy(xlate.actions),
        () if port is None else port.policers,
        xlate.is_slow,
        () if xlate.failed else tuple(xlate.learning),
        tuple(xlate.dependencies),
        tuple(xlate.rules),
        tuple(xlate.tallies),
        tuple(xlate.patches),
        tuple(xlate.partitions),
        tuple(xlate.missed),
        tuple(xlate.writes),
        ofproto.changes.version,
        drops,
    )
    return megaflow, xlate
