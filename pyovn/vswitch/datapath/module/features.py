"""Probes the features of the kernel's module, by executing each action on a frame that is not sent anywhere."""

from __future__ import annotations

import errno
import struct

from pyovn.runtime.linux.netlink import attribute
from pyovn.vswitch.datapath.module import uapi
from pyovn.vswitch.datapath.module.encoding import execution, u32
from pyovn.vswitch.datapath.module.families import Families
from pyovn.vswitch.datapath.module.uapi import Action, CtAttr, Key, PacketAttr

_FRAME = bytes(12) + b"\x08\x00" + bytes.fromhex("4500001c0000000040110000c0000201c0000202 0009000900080000")
_BRANCHES = attribute(uapi.CHECK_PKT_LEN_ATTR_IF_GREATER, b"") + attribute(uapi.CHECK_PKT_LEN_ATTR_IF_LESS_EQUAL, b"")
_NEEDED = {
    "ct": attribute(Action.CT, b""),
    "nat": attribute(Action.CT, attribute(CtAttr.NAT, b"")),
    "ct_clear": attribute(Action.CT_CLEAR, b""),
    "clone": attribute(Action.CLONE, u32(Action.TRUNC, 64)),
    "check_pkt_len": attribute(
        Action.CHECK_PKT_LEN, attribute(uapi.CHECK_PKT_LEN_ATTR_PKT_LEN, struct.pack("=H", 1500)) + _BRANCHES
    ),
}
"""The actions that the module must support for OVN's packets to stay in the kernel. Linux has had them since 5.2, if it
is built with NAT.
"""


def check_actions(families: Families) -> None:
    """Raise `OSError` if the module lacks a required action.

    Meters and timeout policies are only tried when they are used.
    """
    if missing := [name for name, action in _NEEDED.items() if not _takes(families, action)]:
        raise OSError(errno.EOPNOTSUPP, f"the module lacks the actions {', '.join(missing)}")


def best_hash_algorithm(families: Families) -> int:
    """Prefer the symmetric hash, which is computed from the headers.

    The other algorithm may use the sending socket's hash, which changes at retransmissions.
    """
    is_symmetric = _takes(families, attribute(Action.HASH, struct.pack("=II", uapi.HASH_ALG_SYM_L4, 0)))
    return uapi.HASH_ALG_SYM_L4 if is_symmetric else uapi.HASH_ALG_L4


def _takes(families: Families, action: bytes) -> bool:
    body = execution(_FRAME, u32(Key.SKB_MARK, 0), action) + attribute(PacketAttr.PROBE, b"")
    try:
        families.request(families.packet, uapi.PACKET_CMD_EXECUTE, body)
    except OSError:
        return False
    return True
