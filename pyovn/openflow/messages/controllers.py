"""Messages for switches with several controllers: roles, controller ids, and each controller's choice of asynchronous
messages.
"""

from __future__ import annotations

from struct import Struct

from pyovn.core.value import IntEnum, Value
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.messages.bundles import InnerMessage
from pyovn.openflow.messages.groups import GroupMod, format_group_mod
from pyovn.openflow.messages.meters import MeterMod, format_meter_mod
from pyovn.openflow.messages.monitors import REMOVED_REASONS
from pyovn.openflow.text.action_text import PACKET_IN_REASONS
from pyovn.openflow.text.message_text import format_bits, name_or_number
from pyovn.openflow.versions import OF13, OF14
from pyovn.openflow.wire.layout import ONES64, CodedPart, PropertyList, WirePart, one_of, optional
from pyovn.openflow.wire.properties import encode_property, read_properties

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from pyovn.openflow.message_registry import Printing
    from pyovn.openflow.wire.layout import Members

_ROLES = ("nochange", "equal", "primary", "secondary")
_ROLE_REASONS = ("primary_request", "configuration_changed", "experimenter_data_changed")
_KINDS: dict[str, tuple[str, ...]] = {
    "PACKET_IN": PACKET_IN_REASONS,
    "PORT_STATUS": ("add", "delete", "modify"),
    "FLOW_REMOVED": REMOVED_REASONS,
    "ROLE_STATUS": _ROLE_REASONS,
    "TABLE_STATUS": ("", "", "", "vacancy_down", "vacancy_up"),
    "REQUESTFORWARD": ("group_mod_request", "meter_mod_request"),
}
"""For each type of asynchronous message, the names of its reason codes. The types are in the order of the attributes of
`AsyncConfig`.
"""


class Role(IntEnum):
    NOCHANGE = 0
    EQUAL = 1
    MASTER = 2
    SLAVE = 3


class RoleRequest(Message, frozen=True):
    """A request to set or query the controller's role."""

    role: Role
    generation_id: int | None = None


class RoleReply(Message, frozen=True):
    """The reply to `RoleRequest`, with the controller's current role."""

    role: Role
    generation_id: int | None = None


class RoleStatus(Message, frozen=True):
    """Notifies a controller that its role was changed, for example by another controller (OpenFlow 1.4)."""

    role: Role
    reason: int
    generation_id: int | None = None


class SetControllerId(Message, frozen=True):
    """Set the controller's id, to which `Controller` actions refer."""

    controller_id: int


class AsyncConfig(Value, frozen=True):
    """The asynchronous messages that a controller receives.

    Each attribute is a pair of bitmaps of reasons: one for the primary and equal roles, one for the secondary role.
    """

    packet_in: tuple[int, int] = (0, 0)
    port_status: tuple[int, int] = (0, 0)
    flow_removed: tuple[int, int] = (0, 0)
    role_status: tuple[int, int] = (0, 0)
    table_status: tuple[int, int] = (0, 0)
    request_forward: tuple[int, int] = (0, 0)

    @property
    def masks(self) -> list[int]:
        """All twelve masks as a flat sequence."""
        return [mask for name in self.__struct_fields__ for mask in getattr(self, name)]


def _config(masks: Sequence[int]) -> AsyncConfig:
    return AsyncConfig(*zip(masks[::2], masks[1::2]))


class SetAsync(Message, frozen=True):
    """Select the asynchronous messages to receive.

    `kept` lists the indexes in `AsyncConfig.masks` that the message leaves unchanged.
    """

    config: AsyncConfig
    kept: tuple[int, ...] = ()

    def applied_to(self, old: AsyncConfig) -> AsyncConfig:
        """The configuration that results from applying this message to `old`."""
        return _config([old.masks[at] if at in self.kept else mask for at, mask in enumerate(self.config.masks)])


class GetAsyncRequest(Message, frozen=True):
    """A request for the asynchronous message configuration."""


class GetAsyncReply(Message, frozen=True):
    """The controller's current asynchronous message configuration."""

    config: AsyncConfig


class RequestForward(Message, frozen=True):
    """Notifies a controller that another controller has changed a group or a meter."""

    message: GroupMod | MeterMod


def _allowed(at: int, version: int) -> int:
    """The bitmap of reasons that a version defines for the mask at index `at` of `AsyncConfig.masks`."""
    packet_in = flow_removed = 0x07
    if version >= OF14:
        packet_in = flow_removed = 0x3F
    elif version == OF13:
        flow_removed = 0x0F
    port_status = role_status = 0x07
    table_status = 0x18
    request_forward = 0x03

    # Each type of message has two masks: for the primary controller, and for the secondary ones.
    reasons = (packet_in, port_status, flow_removed, role_status, table_status, request_forward)
    return reasons[at // 2]


class _AsyncProperties(WirePart):
    """Encodes `AsyncConfig` as one property per mask, with the secondary role's mask first.

    With `strict`, unknown properties and bits are errors; otherwise they are ignored.
    """

    def __init__(self, *, strict: bool = False) -> None:
        self._strict = strict

    def read(self, data: bytes, at: int, version: int, members: Members) -> int:
        masks = {}
        for kind, payload in read_properties(data[at:]):
            if kind >= 2 * len(_KINDS) and not self._strict:
                continue
            if kind >= 2 * len(_KINDS):
                raise OpenFlowError(
                    Fault.OFPACFC_UNSUPPORTED, f"unknown async config property type {kind}", "ofp_connection"
                )
            if len(payload) != 4:
                raise OpenFlowError(
                    Fault.OFPBPC_BAD_LEN, f"async config property {kind} has {len(payload)} bytes instead of 4"
                )
            mask = int.from_bytes(payload)
            allowed = _allowed(kind, version)
            if mask & ~allowed and self._strict:
                fact = f"bad value {mask:#x} for {list(_KINDS)[kind // 2]} (allowed mask {allowed:#x})"
                raise OpenFlowError(Fault.OFPACFC_INVALID, fact, "ofp_connection")
            masks[kind ^ 1] = mask & allowed
        indexes = range(2 * len(_KINDS))
        members.update(
            config=_config([masks.get(at, 0) for at in indexes]), kept=tuple(at for at in indexes if at not in masks)
        )
        return len(data)

    def write(self, members: Members, version: int) -> bytes:
        masks = members["config"].masks
        kinds = (kind for kind in range(len(masks)) if kind ^ 1 not in members.get("kept", ()))
        return b"".join(
            encode_property(kind, (masks[kind ^ 1] & _allowed(kind, version)).to_bytes(4)) for kind in kinds
        )


def _async(m: SetAsync | GetAsyncReply, how: Printing) -> str:
    text = ""
    for side, role in enumerate(("primary", "secondary")):
        text += f"\n {role}:\n"
        for at, (kind, reasons) in enumerate(_KINDS.items()):
            mask = m.config.masks[2 * at + side] & _allowed(2 * at, how.version)
            text += f"{kind:>16}: {format_bits(mask, reasons) if mask else '(off)'}\n"
    return text


def _role(m: RoleRequest | RoleReply | RoleStatus, how: Printing) -> str:
    is_question = isinstance(m, RoleRequest) and m.role is Role.NOCHANGE
    return f" role={_ROLES[m.role]}" + (
        "" if m.generation_id is None or is_question else f" generation_id={m.generation_id}"
    )


def _forwarded(m: RequestForward, how: Printing) -> str:
    if isinstance(m.message, GroupMod):
        return f" reason=group_mod{format_group_mod(m.message, how)}"
    return f" reason=meter_mod{format_meter_mod(m.message, how)}"


_ROLE = one_of(Role, Fault.OFPRRFC_BAD_ROLE)
_GENERATION = optional(ONES64)
for _kind, _name, _is_reply in ((RoleRequest, "ROLE_REQUEST", 0), (RoleReply, "ROLE_REPLY", 1)):
    declare(
        _kind,
        _role,
        WireForm(
            f"OFPT_{_name}", "1.2+", 24 + _is_reply, "role:I 4x generation_id:Q", role=_ROLE, generation_id=_GENERATION
        ),
        WireForm(f"NXT_{_name}", "1.0+", 10 + _is_reply, "role:I", role=one_of(Role, Fault.OFPRRFC_BAD_ROLE, 1)),
    )
_STATUS = ("role:I reason:B 3x generation_id:Q", PropertyList({}))
declare(
    RoleStatus,
    lambda m, how: f"{_role(m, how)} reason={name_or_number(m.reason, _ROLE_REASONS)}",
    WireForm("ONFT_ROLE_STATUS", "1.3", 1911, *_STATUS, role=_ROLE, generation_id=_GENERATION),
    WireForm("OFPT_ROLE_STATUS", "1.4+", 30, *_STATUS, role=_ROLE, generation_id=_GENERATION),
)
declare(
    SetControllerId,
    lambda m, how: f" id={m.controller_id}",
    WireForm("NXT_SET_CONTROLLER_ID", "1.0+", 20, "6x controller_id:H"),
)

_SIX = Struct(">6I")
_MASKS = CodedPart(
    "config",
    lambda data, version: _config(_SIX.unpack(data)),
    lambda config, version: _SIX.pack(*(mask & _allowed(at, version) for at, mask in enumerate(config.masks[:6]))),
)
declare(
    SetAsync,
    _async,
    WireForm(
        "NXT_SET_ASYNC_CONFIG2", "1.0-1.3", 27, _AsyncProperties(), when=lambda m: m.kept or any(m.config.masks[6:])
    ),
    WireForm("OFPT_SET_ASYNC", "1.3", 28, _MASKS),
    WireForm("OFPT_SET_ASYNC", "1.4+", 28, _AsyncProperties(strict=True)),
    WireForm("NXT_SET_ASYNC_CONFIG", "1.0+", 19, _MASKS),
)
declare(GetAsyncRequest, None, WireForm("OFPT_GET_ASYNC_REQUEST", "1.3+", 26))
declare(
    GetAsyncReply,
    _async,
    WireForm("OFPT_GET_ASYNC_REPLY", "1.3", 27, _MASKS),
    WireForm("OFPT_GET_ASYNC_REPLY", "1.4+", 27, _AsyncProperties()),
)
_REQUEST = InnerMessage((GroupMod, MeterMod), "OFPT_REQUESTFORWARD", same_xid=False)
declare(
    RequestForward,
    _forwarded,
    WireForm("NXT_REQUESTFORWARD", "1.0-1.2", 132, _REQUEST),
    WireForm("ONFT_REQUESTFORWARD", "1.3", 2350, _REQUEST),
    WireForm("OFPT_REQUESTFORWARD", "1.4+", 32, _REQUEST),
)
