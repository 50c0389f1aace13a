"""Replaces the long names that cloud systems generate by the friendly names in `external_ids`."""

from __future__ import annotations

import re

from pyovn.diagnostics.engine.trace.network import Network
from pyovn.diagnostics.model.database.ports import Datapath
from pyovn.logical.actions.services import is_uuid
from pyovn.logical.lexer import STRING_LITERAL, quote, unquote

SHORT = 6
"""The number of digits of a shortened uuid."""

_QUOTED = re.compile(STRING_LITERAL)


class Names:
    """Chooses the displayed names of ports and datapaths. If `wanted` is false, friendly names are not used."""

    def __init__(self, network: Network, wanted: bool = True) -> None:
        self._network = network
        self._wanted = wanted

    def friendly(self, text: str) -> str:
        """`text` with each quoted port name replaced by its friendly name, and each quoted UUID shortened."""
        return _QUOTED.sub(lambda found: self._shown(found[0]), text) if self._wanted and '"' in text else text

    def datapath(self, datapath: Datapath) -> str:
        """The name of a datapath; without friendly names, the uuid of its northbound row."""
        return datapath.friendly or datapath.name if self._wanted else datapath.northbound

    def _shown(self, literal: str) -> str:
        name = unquote(literal)
        if name and (port := self._network.port(name)) and port.friendly:
            return quote(port.friendly)
        return quote(name[:SHORT]) if is_uuid(name) else literal
