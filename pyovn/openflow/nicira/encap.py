"""The actions `encap` and `decap` for Ethernet and MPLS, as bytes and as text."""

from __future__ import annotations

import re

from pyovn.openflow.action import ENCAPSULATIONS, NEXT_PROTOCOL, Action, Decap, Encap
from pyovn.openflow.actions.registry import decodes_nicira, encodes, nicira
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.text.action_text import syntax
from pyovn.openflow.text.tokens import parse_number

ENCAP = 46
DECAP = 47
_NAMES = {packet_type: name for name, packet_type in ENCAPSULATIONS.items()}


@encodes(Encap, Decap)
def _encode(action: Encap | Decap, version: int) -> bytes:
    return nicira(ENCAP if isinstance(action, Encap) else DECAP, action.packet_type.to_bytes(6, "big"))


@decodes_nicira(ENCAP, DECAP)
def _decode(data: bytes, version: int) -> Action:
    packet_type = int.from_bytes(data[12:16], "big")
    if data[9] == ENCAP and packet_type not in _NAMES:
        raise OpenFlowError(Fault.NXBAC_BAD_HEADER_TYPE, f"encap does not support packet type {packet_type:#x}")
    if len(data) > 16:
        raise OpenFlowError(Fault.NXBAC_UNKNOWN_ED_PROP, "encap and decap take no properties")
    return Encap(packet_type) if data[9] == ENCAP else Decap(packet_type)


def _parse_encap(text: str, names: object) -> Action:
    if text not in ENCAPSULATIONS:
        raise ValueError(f"encap({text}) is not supported: the headers are {', '.join(ENCAPSULATIONS)}")
    return Encap(ENCAPSULATIONS[text])


def _parse_decap(text: str, names: object) -> Action:
    found = re.fullmatch(r"packet_type\(ns=(\w+),\s*type=(\w+)\)", text)
    if text and not found:
        raise ValueError(f"Invalid decap argument: {text}")
    return Decap(parse_number(found[1], 16, "ns") << 16 | parse_number(found[2], 16, "type")) if found else Decap()


def _format_decap(action: Decap, names: object) -> str:
    namespace, kind = divmod(action.packet_type, 1 << 16)
    return (
        "decap()"
        if action.packet_type == NEXT_PROTOCOL
        else f"decap(packet_type(ns={namespace},type={kind and hex(kind)}))"
    )


syntax(Encap, lambda action, names: f"encap({_NAMES[action.packet_type]})", encap=_parse_encap)
syntax(Decap, _format_decap, decap=_parse_decap)
