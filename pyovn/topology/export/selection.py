"""Chooses the rows that an exported file describes."""

from __future__ import annotations

from collections import Counter
from typing import Any

from pyovn.core.listing import counted
from pyovn.topology.global_settings import settings_of
from pyovn.topology.names import unknown
from pyovn.topology.owners import CNI, LABEL, NOBODY, Owner, Owners, global_label
from pyovn.topology.rows import GLOBAL, IDS, KEYS_OF_NORTHD, SWITCH, Row, Snapshot, own_schema


class Selection:
    """The rows of one file, or those made by hand. The constructor raises `Mistake` for an unknown name."""

    def __init__(self, live: Snapshot, name: str) -> None:
        self.live = live
        self.owners = Owners(live)
        every = [row for row in live.rows.values() if row.table != GLOBAL]
        files = {self.owners[row].file for row in every} - {""}
        files |= {owner for key, owner in live.root.map(IDS).items() if key.startswith(f"{LABEL}:")}
        if name and name not in files:
            raise unknown("file", name, sorted(files), "applied files")
        self.name = name or (min(files) if len(files) == 1 else "")
        self._has_all_by_hand = not name
        self._me = Owner(file=self.name)
        self.borrowed: set[Row] = set()
        """The provider networks of others that have chosen ports, with their localnet ports."""
        self.rows = self._choose(every)
        left_out = Counter(self.owners[row] for row in every if row not in self.rows)
        self.notes = [self._note(owner, count) for owner, count in sorted(left_out.items())]
        has_cloud = any(owner.software not in ("", CNI) for owner in left_out)
        self.settings = self._settings(by_hand=self._has_all_by_hand and not has_cloud)

    def _is_eligible(self, row: Row) -> bool:
        return self.owners[row] in (self._me, NOBODY) and row.table in own_schema().tables

    def _choose(self, every: list[Row]) -> set[Row]:
        live = self.live
        starts = {self._me, NOBODY} if self._has_all_by_hand else {self._me}
        waiting = [row for row in every if live.is_root(row) and self.owners[row] in starts and self._is_eligible(row)]
        for switch in live.of(SWITCH):
            localnet_ports = live.localnet_ports(switch)
            if localnet_ports and switch not in waiting:
                held = [
                    row
                    for _, row in live.references(switch)
                    if self.owners[row] in starts and row not in localnet_ports
                ]
                if any(not live.is_root(row) for row in held):
                    self.borrowed |= {switch, *localnet_ports}
                    waiting += held
        chosen = set(waiting)
        while waiting:
            for _, target in live.references(waiting.pop()):
                is_part = live.is_root(target) or any(each in chosen for each in live.holders(target))
                if target not in chosen and is_part and self._is_eligible(target):
                    chosen.add(target)
                    waiting.append(target)
        return chosen | self.borrowed

    def _note(self, owner: Owner, count: int) -> str:
        rows = counted(count, "row")
        if owner.file and owner != self._me:
            return f"left out {rows} of {owner}; `pyovn export {owner.file}` prints that file"
        if owner.software:
            return f"left out {rows} of {owner}"
        return f"left out {rows} outside this file's switches and routers, or in tables of a newer release"

    def _settings(self, *, by_hand: bool) -> dict[tuple[str, ...], Any]:
        """The chosen settings of NB_Global."""
        root = self.live.root
        chosen = {}
        for setting, value in settings_of(root).items():
            owner = root.map(IDS).get(global_label(*setting), "")
            is_of_pyovn = setting[0] == IDS and setting[-1].startswith(("ovn-", LABEL))
            is_by_hand = not owner and not is_of_pyovn and setting[-1] not in KEYS_OF_NORTHD
            if (owner and owner == self.name) or (is_by_hand and by_hand):
                chosen[setting] = value
        return chosen
