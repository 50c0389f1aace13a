"""Registers how actions are encoded and decoded: one table from classes to encoders, one from type numbers to decoders.

Modules of this package register their actions; `actions/codec.py` imports them all.
"""

from __future__ import annotations

from _contextvars import ContextVar  # `contextvars` would add a twentieth to the start of `ovs-ofctl`.
from struct import Struct, error

from pyovn.core.caches import clearable_dict
from pyovn.openflow.error import NICIRA, ONF, Fault, OpenFlowError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from typing import Any, Final

    from pyovn.openflow.action import Action, Actions

    Encoder = Callable[[Any, int], bytes]
    """A function that encodes an action for an OpenFlow version, with header and padding."""
    Decoder = Callable[[bytes, int], Action]
    """A function that decodes one action, including its header, for an OpenFlow version."""

ENCODERS: Final[dict[type, Encoder]] = {}
STANDARD: Final[dict[tuple[int, bool], Decoder]] = {}
"""The decoders of standard actions, keyed by type and by whether the version is 1.0."""
VENDOR: Final[dict[int, Decoder]] = {}
"""The decoders of Nicira's actions, keyed by subtype."""

EXPERIMENTER: Final = 0xFFFF
ONF_COPY_FIELD: Final = 3200
"""The only experimenter action that is not Nicira's. It is registered in `VENDOR` too."""
_HEAD: Final = Struct(">HH")
_NICIRA_HEAD: Final = Struct(">HHIH")
_NICIRA_BODY: Final = Struct(">IH")


_not_imported = [
    "actions.standard_actions",
    "nicira.control",
    "actions.field_actions",
    "nicira.ct",
    "nicira.controller",
    "nicira.learn",
    "nicira.sample",
    "nicira.encap",
]


def registered[Key, Found](table: Mapping[Key, Found], key: Key, modules: list[str] = _not_imported) -> Found | None:
    """Look up a key in a registry, importing the modules in order until one has registered the key."""
    found = table.get(key)
    while found is None and modules:
        __import__(f"pyovn.openflow.{modules.pop(0)}")
        found = table.get(key)
    return found


def encodes[E: Encoder](*kinds: type) -> Callable[[E], E]:
    """A decorator that registers an encoder for the given action classes."""

    def register(encoder: E) -> E:
        ENCODERS.update(dict.fromkeys(kinds, encoder))
        return encoder

    return register


def decodes[D: Decoder](number: int, *, of10: bool = False) -> Callable[[D], D]:
    """Register a decoder for a standard action, of OpenFlow 1.0 or of all later versions."""

    def register(decoder: D) -> D:
        STANDARD[number, of10] = decoder
        return decoder

    return register


def decodes_nicira[D: Decoder](*subtypes: int) -> Callable[[D], D]:
    """Register a decoder for a Nicira action."""

    def register(decoder: D) -> D:
        VENDOR.update(dict.fromkeys(subtypes, decoder))
        return decoder

    return register


def nicira(subtype: int, body: bytes) -> bytes:
    """A Nicira action, padded with zeros to a multiple of 8 bytes."""
    size = 10 + len(body)
    pad = -size % 8
    return _NICIRA_HEAD.pack(EXPERIMENTER, size + pad, NICIRA, subtype) + body + bytes(pad)


def standard(number: int, body: bytes) -> bytes:
    """A standard action, padded with zeros to a multiple of 8 bytes."""
    size = 4 + len(body)
    pad = -size % 8
    return _HEAD.pack(number, size + pad) + body + bytes(pad)


def encode_actions(actions: Actions, version: int) -> bytes:
    """Encode an action list. Raises `OpenFlowError` for an action that the version does not have."""
    try:
        return b"".join([ENCODERS[type(action)](action, version) for action in actions])
    except KeyError as missing:
        if registered(ENCODERS, missing.args[0]) is not None:
            return encode_actions(actions, version)
        raise OpenFlowError(Fault.OFPBAC_BAD_TYPE, f"{missing.args[0].__name__} is not an action") from None


MAX_NESTING: Final = 100
"""The limit for action lists within actions such as `clone`, as in Open vSwitch. It bounds the recursion of all code
that walks actions.
"""

_nesting: Final = ContextVar("nesting", default=0)

_MAX_KEPT: Final = 4096
_MAX_KEPT_BYTES: Final = 64
_decoded: Final[dict[tuple[bytes, int], Action]] = clearable_dict()
"""A cache of short actions by bytes and version, because different lists consist mostly of the same actions. It has
none that contain actions, whose depth must be checked each time.
"""


def decode_actions(data: bytes, version: int) -> Actions:
    """Decode an action list. Raises `OpenFlowError` for an invalid action."""
    depth = _nesting.get()
    if depth > MAX_NESTING:
        raise OpenFlowError(Fault.OFPBAC_TOO_MANY, f"actions are nested more than {MAX_NESTING} deep")
    actions = []
    at = 0
    _nesting.set(depth + 1)
    try:
        while at < len(data):
            encoded = data[at : (at := at + int.from_bytes(data[at + 2 : at + 4]))]
            actions.append(_decoded.get((encoded, version)) or _decode_and_keep(encoded, version))
    finally:
        _nesting.set(depth)
    return tuple(actions)


def _decode_and_keep(data: bytes, version: int) -> Action:
    action = decode_action(data, version)
    if len(data) <= _MAX_KEPT_BYTES and not hasattr(action, "actions"):
        if len(_decoded) >= _MAX_KEPT:
            _decoded.clear()
        _decoded[data, version] = action
    return action


def decode_action(data: bytes, version: int) -> Action:
    """Decode one action. `data` must hold that action and nothing else."""
    try:
        kind, size = _HEAD.unpack_from(data)
        if size % 8 or size != len(data):
            raise error
        return (STANDARD.get((kind, version == 1)) or _decoder(data, kind, version))(data, version)
    except error:
        raise OpenFlowError(
            Fault.OFPBAC_BAD_LEN, f"bad length {len(data)} for an action with header {data[:4].hex()}"
        ) from None


def _decoder(data: bytes, kind: int, version: int) -> Decoder:
    if kind != EXPERIMENTER:
        decoder = registered(STANDARD, (kind, version == 1))
        if decoder is None:
            raise OpenFlowError(Fault.OFPBAC_BAD_TYPE, f"unknown action type {kind}")
        return decoder
    experimenter, subtype = _NICIRA_BODY.unpack_from(data, 4)
    if experimenter != NICIRA and (experimenter, subtype) != (ONF, ONF_COPY_FIELD):
        raise OpenFlowError(Fault.OFPBAC_BAD_VENDOR, f"action has unknown experimenter id {experimenter:#x}")
    decoder = registered(VENDOR, subtype)
    if decoder is None:
        raise OpenFlowError(Fault.OFPBAC_BAD_VENDOR_TYPE, f"unknown Nicira action subtype {subtype}")
    return decoder
