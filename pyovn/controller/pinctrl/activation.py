"""Records ports that were activated during a live migration, because their VM sent packets on this host."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.controller.binding.ports import NOTED, is_here, is_main
from pyovn.controller.facts import Activated, Fact
from pyovn.controller.host.chassis import set_keys
from pyovn.controller.host.settings import chassis_name
from pyovn.controller.pinctrl.learning import port_by_key
from pyovn.controller.pinctrl.request import INPORT, METADATA, Request
from pyovn.logical.hosts import listed
from pyovn.ovsdb.operation import Operation
from pyovn.query import Engine
from pyovn.schemas import sb


class Activations:
    """The ports activated here. Their flows change at once, before the southbound database confirms it."""

    def __init__(self, db: Engine) -> None:
        self._db = db
        self._spoken: dict[str, None] = {}

    def receive(self, request: Request) -> bool:
        """Handle a packet that activates a port."""
        port = port_by_key(self._db, request.read(METADATA), request.read(INPORT))
        if port is None:
            return False
        if port.uuid not in self._spoken:
            self._spoken[port.uuid] = None
            self._db.feed([Fact(Activated, port.uuid, None, Activated(port.uuid))])
        return True

    def operations(self) -> Iterator[Operation]:
        """The operations that add this chassis to `additional-chassis-activated`.

        A port is no longer tracked once this host is its main chassis, or once the port has left this host.
        """
        for ref in tuple(self._spoken):
            row = self._db.get(sb.PortBinding, ref)
            name = chassis_name(self._db)
            if row is None or name is None or not is_here(self._db, ref) or is_main(self._db, ref):
                del self._spoken[ref]
                self._db.feed([Fact(Activated, ref, Activated(ref), None)])
                continue
            noted = listed(row.options.get(NOTED))
            if name not in noted:
                yield set_keys(sb.PortBinding, ref, "options", row.options, {NOTED: ",".join((*noted, name))})
