"""Keeps the handovers of this gateway and of its partners as facts, and in the integration bridge's row.

A handover lasts until its giver says otherwise or claims the ports, also while either ovn-controller restarts. The key
`ovn-handovers` has a JSON object, which maps each giver's chassis name to a list of `Handover` pairs.
"""

from __future__ import annotations

import msgspec

from pyovn.controller.facts import Handover, Handovers, store
from pyovn.controller.host.chassis import set_keys
from pyovn.controller.host.settings import integration_bridge
from pyovn.ovsdb.operation import Mutate, Mutation, Operation, by_uuid
from pyovn.query import Engine
from pyovn.schemas import vswitch
from pyovn.schemas.vswitch_settings import BridgeIds

ByGiver = dict[str, frozenset[Handover]]


class HandoverStore:
    def __init__(self, db: Engine) -> None:
        self._db = db
        self.by_giver: ByGiver = {}
        self._is_restored = False

    def restore(self) -> None:
        """Read what the previous process has left. An invalid value counts as none, because the partners repeat it."""
        self._is_restored = True
        bridge = self._db.get(vswitch.Bridge, integration_bridge(self._db) or "")
        text = BridgeIds.ovn_handovers(bridge.external_ids) if bridge else ""
        try:
            self.replace(msgspec.json.decode(text, type=ByGiver))
        except msgspec.DecodeError:
            return

    def replace(self, by_giver: ByGiver) -> bool:
        """Returns whether anything has changed."""
        earlier = self.by_giver
        self.by_giver = {giver: handovers for giver, handovers in by_giver.items() if handovers}
        for giver in sorted(earlier.keys() | self.by_giver.keys()):
            handovers = self.by_giver.get(giver)
            store(self._db, Handovers, giver, Handovers(handovers) if handovers else None)
        return self.by_giver != earlier

    def operations(self, bridge: vswitch.Bridge) -> list[Operation]:
        key = BridgeIds.ovn_handovers
        lists = {giver: sorted(handovers) for giver, handovers in sorted(self.by_giver.items())}
        text = msgspec.json.encode(lists).decode() if lists else None
        if not self._is_restored or bridge.external_ids.get(key) == text:
            return []
        if text is None:
            return [Mutate(vswitch.Bridge, by_uuid(bridge.uuid), [Mutation("external_ids", "delete", (key,))])]
        return [set_keys(vswitch.Bridge, bridge.uuid, "external_ids", bridge.external_ids, {key: text})]
