"""Messages about the switch as a whole: its features, description and configuration."""

from __future__ import annotations

from pyovn.openflow.actions.bitmap import format_action_bits
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.messages.ports import PORT10, PORT11, format_ports
from pyovn.openflow.text.message_text import format_bits
from pyovn.openflow.versions import OF10, OF11, OF12, OF13, OF14, OF15
from pyovn.openflow.wire.layout import Derived, entries, implied

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.openflow.message_registry import Printing
    from pyovn.openflow.messages.ports import PortDesc
    from pyovn.openflow.wire.layout import Members, WirePart

FRAGMENT_MODES = ("normal", "drop", "reassemble", "nx-match")
"""The fragment handling modes, indexed by the lowest two bits of the configuration's flags."""
INVALID_TTL_TO_CONTROLLER = 4
"""A bit of `flags` in `SetConfig` and `GetConfigReply`, before OpenFlow 1.3."""
_CAPABILITIES = (
    "FLOW_STATS", "TABLE_STATS", "PORT_STATS", "GROUP_STATS", "", "IP_REASM", "QUEUE_STATS", "ARP_MATCH_IP",
    "PORT_BLOCKED", "BUNDLES", "FLOW_MONITORING",
)  # fmt: skip
_DEFINED = {OF10: 0xEF, OF11: 0xEF, OF12: 0x16F, OF13: 0x16F, OF14: 0x76F, OF15: 0x76F}
_USUAL = {OF10: 0xC7, OF11: 0xCF, OF12: 0x4F, OF13: 0x4F, OF14: 0x24F, OF15: 0x24F}
_MAX_PORTS = {OF10: 1364, OF11: 1023, OF12: 1023}
"""The most ports that fit into a features reply. If a reply has this many, the controller must send a `PortDescRequest`
to get all ports.
"""


class FeaturesRequest(Message, frozen=True):
    """A request for the switch's datapath id, number of tables and capabilities."""


class FeaturesReply(Message, frozen=True):
    """The switch's features.

    `capabilities` is a bitmap whose meaning depends on the version; None sends the capabilities of Open vSwitch. Only
    OpenFlow 1.0 has `actions`, and only versions before 1.3 have `ports`.
    """

    datapath_id: int
    tables: int = 254
    buffers: int = 0
    auxiliary_id: int = 0
    capabilities: int | None = None
    actions: int = 0xFFF
    ports: tuple[PortDesc, ...] = ()

    def has_all_ports(self, version: int) -> bool:
        """Whether `ports` is known to list all of the switch's ports.

        False from OpenFlow 1.3 on, and if the list has its maximum length.
        """
        return len(self.ports) < _MAX_PORTS.get(version, 0)


class GetConfigRequest(Message, frozen=True):
    """A request for the switch's fragment handling mode and `miss_send_len`."""


class GetConfigReply(Message, frozen=True):
    """The switch's configuration: `flags` has the fragment handling mode, and `miss_send_len` is the number of bytes
    sent on a table miss.
    """

    flags: int = 0
    miss_send_len: int = 128


class SetConfig(Message, frozen=True):
    """Set the switch's configuration; see `GetConfigReply`."""

    flags: int = 0
    miss_send_len: int = 128


class DescRequest(Message, frozen=True):
    """A request for the switch's manufacturer, hardware, software and serial number."""


class DescReply(Message, frozen=True):
    manufacturer: str = ""
    hardware: str = ""
    software: str = ""
    serial: str = ""
    datapath: str = ""


def _write_features(members: Members, version: int) -> None:
    members["ports"] = members["ports"][: _MAX_PORTS.get(version)]
    if members["capabilities"] is None:
        members["capabilities"] = _USUAL[version]


def _features(m: FeaturesReply, how: Printing) -> str:
    capabilities = format_bits((m.capabilities or 0) & _DEFINED[how.version], _CAPABILITIES)
    text = f" dpid:{m.datapath_id:016x}\nn_tables:{m.tables}, n_buffers:{m.buffers}"
    text += f", auxiliary_id:{m.auxiliary_id}" if m.auxiliary_id else ""
    text += f"\ncapabilities: {capabilities.replace('GROUP_STATS', 'STP') if how.version == OF10 else capabilities}\n"
    text += f"actions: {format_action_bits(m.actions, OF10)}\n" if m.actions else ""
    return text + format_ports(m.ports, how.version)


def _config(m: GetConfigReply | SetConfig, how: Printing) -> str:
    invalid_ttl = " invalid_ttl_to_controller" if m.flags & INVALID_TTL_TO_CONTROLLER and how.version < OF13 else ""
    return f" frags={FRAGMENT_MODES[m.flags & 3]}{invalid_ttl} miss_send_len={m.miss_send_len}"


def _check_config(members: Members, version: int) -> None:
    if members["flags"] > (7 if version < OF13 else 3):
        raise OpenFlowError(
            Fault.OFPSCFC_BAD_FLAGS, f"unknown bits in switch configuration flags {members['flags']:#x}"
        )


def _description(m: DescReply, how: Printing) -> str:
    titles = ("Manufacturer", "Hardware", "Software", "Serial Num", "DP Description")
    return "".join(f"\n{title}: {getattr(m, name)}" for title, name in zip(titles, m.__struct_fields__)) + "\n"


def _features_form(versions: str, *parts: str | WirePart) -> WireForm:
    head = "datapath_id:Q buffers:I tables:B"
    return WireForm(
        "OFPT_FEATURES_REPLY", versions, 6, head, implied(actions=0), *parts, Derived(write=_write_features)
    )


declare(FeaturesRequest, None, WireForm("OFPT_FEATURES_REQUEST", "1.0+", 5))
declare(
    FeaturesReply,
    _features,
    _features_form("1.0", "3x capabilities:I actions:I", entries("ports", PORT10)),
    _features_form("1.1-1.2", "3x capabilities:I 4x", entries("ports", PORT11)),
    _features_form("1.3+", "auxiliary_id:B 2x capabilities:I 4x"),
)
declare(GetConfigRequest, None, WireForm("OFPT_GET_CONFIG_REQUEST", "1.0+", 7))
declare(GetConfigReply, _config, WireForm("OFPT_GET_CONFIG_REPLY", "1.0+", 8, "flags:H miss_send_len:H"))
declare(SetConfig, _config, WireForm("OFPT_SET_CONFIG", "1.0+", 9, "flags:H miss_send_len:H", Derived(_check_config)))
declare(DescRequest, None, WireForm("OFPST_DESC request", "1.0+", 0))
declare(
    DescReply,
    _description,
    WireForm("OFPST_DESC reply", "1.0+", 0, "manufacturer:256s hardware:256s software:256s serial:32s datapath:256s"),
)
