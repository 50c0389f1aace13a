"""Makes megaflows: runs a packet through the pipeline and records what the result depends on.

A translation reads the packet through a `Fields` object, which notes each bit that is read. These bits become the
megaflow's mask: any packet that agrees in them takes the same path. `ListFields` works everywhere. A compiled
installation first tries the faster `WordFields`, and starts again if a value does not fit its machine words.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import Final

from pyovn.core.coverage import counter
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, PacketFields
from pyovn.vswitch.datapath.actions import without_final_copy
from pyovn.vswitch.datapath.megaflow import Megaflow
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.model.bits import Unrepresentable
from pyovn.vswitch.model.frozen_state import FROM_THE_START, FrozenState, is_by_packet_out
from pyovn.vswitch.model.ofproto import Ofproto, received_by
from pyovn.vswitch.xlate import actions
from pyovn.vswitch.xlate.context import Excess, Xlate, depend
from pyovn.vswitch.xlate.fields import Fields
from pyovn.vswitch.xlate.ingress import is_discarded, to_protocol
from pyovn.vswitch.xlate.list_fields import ListFields
from pyovn.vswitch.xlate.output import arrive
from pyovn.vswitch.xlate.pipeline import PERFORM, run
from pyovn.vswitch.xlate.sampling import observe, sample_for_ipfix, sample_for_sflow
from pyovn.vswitch.xlate.steps import prepare
from pyovn.vswitch.xlate.tracking import note_if_new

assert actions.__name__ and PERFORM, "the actions are registered when their module is imported"

TRANSLATIONS: Final = counter("xlate_actions")
FALLBACKS = counter("xlate_without_words")
DROPS: Final = {
    None: counter("drop_action_of_pipeline"),
    Excess.DEPTH: counter("drop_action_recursion_too_deep"),
    Excess.RESUBMITS: counter("drop_action_too_many_resubmit"),
    Excess.STACK: counter("drop_action_stack_too_deep"),
}


def translate(
    ofproto: Ofproto, point: RecircPoint, flow: PacketFields, *, explain: bool = False
) -> tuple[Megaflow, Xlate]:
    """The megaflow for a packet at a recirculation point, and the translation's final state.

    Nothing is learned or counted. `flow` is not changed, and becomes the megaflow's key.
    """
    TRANSLATIONS.count += 1
    state = point.state
    if explain:
        xlate = Xlate(ofproto, state, ListFields(state, flow, is_plain=True), None)
        return _translate(xlate, point, flow)

    if ofproto.uses_words:
        word_fields = _word_fields()
        try:
            xlate = Xlate(ofproto, state, word_fields(state, flow), prepare)
            return _translate(xlate, point, flow)
        except Unrepresentable:
            FALLBACKS.count += 1

    xlate = Xlate(ofproto, state, ListFields(state, flow), prepare)
    return _translate(xlate, point, flow)


@cache
def _word_fields() -> Callable[[FrozenState, PacketFields], Fields]:
    """Import `words/` on first use, because only compiled installations have the library that it needs."""
    from pyovn.vswitch.words.fields import WordFields

    return WordFields


def _translate(xlate: Xlate, point: RecircPoint, flow: PacketFields) -> tuple[Megaflow, Xlate]:
    """Admit the packet, run the pipeline, add the sampling actions, and build the megaflow."""
    ofproto = xlate.ofproto
    xlate.origin = point.origin
    _consult_always(xlate)

    # The input port's checks and policers apply only before the first recirculation.
    port = None if point.recirc_id else point.origin
    is_admitted = True
    if port is not None:
        depend(xlate, received_by(port))
        is_admitted = not (port.send_only or to_protocol(xlate, port) or is_discarded(xlate, port))

    is_entering = is_admitted and point.state.todo is FROM_THE_START
    if is_admitted:
        if is_entering:
            if ofproto.exporters:
                sample_for_ipfix(xlate, None)
            arrive(xlate)
        elif xlate.bridge.mirrors and not point.recirc_id and is_by_packet_out(point.state.todo):
            arrive(xlate)
        if point.state.was_committed:
            note_if_new(xlate)
        run(xlate)

    # Choose the drop counter first, because the samplers add actions to a dropped packet too.
    drops = None
    if xlate.failed or not xlate.actions:
        drops = DROPS[xlate.failed]
    if is_entering and ofproto.agents:
        sample_for_sflow(xlate, point.state)
    if is_admitted and ofproto.observers.by_name and xlate.events is None:
        observe(xlate)

    dp_actions = () if xlate.failed else without_final_copy(xlate.actions)
    megaflow = Megaflow(point, flow, xlate.flow.mask(), dp_actions)
    megaflow.policers = () if port is None else port.policers
    megaflow.is_slow = xlate.is_slow
    megaflow.learning = () if xlate.failed else tuple(xlate.learning)
    megaflow.dependencies = tuple(xlate.dependencies)
    megaflow.rules = tuple(xlate.rules)
    megaflow.tallies = tuple(xlate.tallies)
    megaflow.patches = tuple(xlate.patches)
    megaflow.partitions = tuple(xlate.partitions)
    megaflow.missed = tuple(xlate.missed)
    megaflow.writes = tuple(xlate.flow.writes)
    megaflow.version = ofproto.changes.version
    megaflow.drops = drops
    return megaflow, xlate


def _consult_always(xlate: Xlate) -> None:
    """Read the bits that every megaflow matches, because the meaning of other fields depends on them."""
    flow = xlate.flow
    flow.consult(slot.ETH_TYPE, 0xFFFF)
    if flow[slot.ETH_TYPE] in (ETH_IPV4, ETH_IPV6):
        flow.consult(slot.NW_FRAG, -1)
    if not xlate.ofproto.has_wildcards:
        for at in range(slot.SLOTS):
            flow.consult(at, -1)
