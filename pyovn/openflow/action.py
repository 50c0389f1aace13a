"""OpenFlow actions and instructions, each as an immutable class.

An action list is a tuple of these in the order of execution; the empty tuple means `drop`. `actions/codec.py` encodes
them, `text/action_text.py` prints them.
"""

from __future__ import annotations

from pyovn.core.value import Value
from pyovn.openflow import ports
from pyovn.openflow.fields import FIELDS, Field, Subfield

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Final

THIS_TABLE: Final = 0xFF
"""The value of `table` in `Resubmit` and `Ct` if none is given."""


# Actions that output the packet or pass it to another table or group.


class Output(Value, frozen=True):
    """Output to a port (a 16-bit number, see `ports`); a controller gets at most `max_len` bytes."""

    port: int
    max_len: int = 0


class OutputTruncated(Value, frozen=True):
    """Output at most the first `max_len` bytes of the packet."""

    port: int
    max_len: int


class OutputField(Value, frozen=True):
    """Output to the port whose number is in the field."""

    source: Subfield
    max_len: int = 0


class Controller(Value, frozen=True):
    """Send the packet to a controller as a packet-in; with `pause`, processing waits until the controller
    resumes it.
    """

    max_len: int = 0xFFFF
    controller_id: int = 0
    reason: int = 1
    userdata: bytes = b""
    pause: bool = False
    meter_id: int | None = None


class Group(Value, frozen=True):
    """Process the packet through a group."""

    group_id: int


class Resubmit(Value, frozen=True):
    """Look up the packet in `table` with input port `port`; with `ct`, using the original direction of its
    connection.
    """

    port: int = ports.IN_PORT
    table: int = THIS_TABLE
    ct: bool = False


class Bundle(Value, frozen=True):
    """Choose one of the live ports in `members` by a hash of the packet.

    Output to that port, or write its number to `target` if given.
    """

    fields: str
    basis: int
    algorithm: str
    members: tuple[int, ...]
    target: Subfield | None = None


# Actions that modify header fields and metadata.


class SetField(Value, frozen=True):
    """Write `value` under `mask`, both as wide as the field.

    If `load` is set, the action is printed as `load:` and, before OpenFlow 1.5, encoded as NXAST_REG_LOAD.
    """

    field: Field
    value: int
    mask: int
    load: bool = False


class ModField(SetField, frozen=True):
    """An OpenFlow 1.0 or 1.1 action that sets one field. `word` is the action's keyword, a key of `MODIFIERS`.

    `mod_tp_src` and `mod_tp_dst` apply to any transport protocol; `knows_protocol` is set if the flow's match
    determines the protocol.
    """

    word: str = ""
    knows_protocol: bool = False


MODIFIERS = {
    "mod_dl_src": "eth_src", "mod_dl_dst": "eth_dst", "mod_nw_src": "ip_src", "mod_nw_dst": "ip_dst",
    "mod_nw_tos": "nw_tos", "mod_nw_ecn": "nw_ecn", "mod_nw_ttl": "nw_ttl", "mod_tp_src": "tcp_src",
    "mod_tp_dst": "tcp_dst", "set_mpls_label": "mpls_label", "set_mpls_tc": "mpls_tc", "set_mpls_ttl": "mpls_ttl",
}  # fmt: skip


def set_field(name: str, value: int, mask: int | None = None) -> SetField:
    """Set a field, or its bits under `mask`."""
    field = FIELDS[name]
    return SetField(field, value, field.full if mask is None else mask)


def load(target: Subfield, value: int) -> SetField:
    """Set some bits of a field: `load:value->target`."""
    return SetField(target.field, value << target.offset & target.mask, target.mask, load=True)


class Move(Value, frozen=True):
    """Copy bits from one field to another."""

    source: Subfield
    target: Subfield


class DeleteField(Value, frozen=True):
    """Remove a tunnel option."""

    field: Field


class Push(Value, frozen=True):
    """Push bits of a field on the stack."""

    source: Subfield


class Pop(Value, frozen=True):
    """Pop bits of a field from the stack."""

    target: Subfield


class DecTtl(Value, frozen=True):
    """Decrement the IP TTL; a packet whose TTL expires is sent to `controllers` and dropped."""

    controllers: tuple[int, ...] = (0,)


class SetTunnel(Value, frozen=True):
    """Set the tunnel key (NXAST_SET_TUNNEL, or SET_TUNNEL64 if it is `wide` or longer than 32 bits)."""

    tun_id: int
    wide: bool = False


class SetQueue(Value, frozen=True):
    """Set the queue of the output port."""

    queue_id: int


class PopQueue(Value, frozen=True):
    """Restore the default queue."""


class Enqueue(Value, frozen=True):
    """Output to a queue of a port."""

    port: int
    queue_id: int


class SetVlanVid(Value, frozen=True):
    """Set the VLAN id.

    With `pushes`, add a tag if there is none (`mod_vlan_vid`). `is_tagged` means that the flow's packets are known to
    have a tag.
    """

    vid: int
    pushes: bool = True
    is_tagged: bool = False


class SetVlanPcp(Value, frozen=True):
    """Set the VLAN priority; see `SetVlanVid`."""

    pcp: int
    pushes: bool = True
    is_tagged: bool = False


class PushVlan(Value, frozen=True):
    """Add a VLAN tag with id and priority 0."""

    eth_type: int = 0x8100


class PopVlan(Value, frozen=True):
    """Remove the outermost VLAN tag, if any.

    With `strips`, the action is printed under its OpenFlow 1.0 name, `strip_vlan`.
    """

    strips: bool = False


class PushMpls(Value, frozen=True):
    """Add an MPLS label."""

    eth_type: int = 0x8847


class PopMpls(Value, frozen=True):
    """Remove the outermost MPLS label; the payload has this Ethernet type."""

    eth_type: int


ETHERNET, BY_ETH_TYPE, NEXT_PROTOCOL = 0, 1 << 16, 0xFFFE
"""Packet types for `Encap` and `Decap`. `BY_ETH_TYPE` is combined with an Ethernet type in the low 16 bits.
`NEXT_PROTOCOL` means the payload type that the removed header names.
"""

ENCAPSULATIONS = {"ethernet": ETHERNET, "mpls": BY_ETH_TYPE | 0x8847, "mpls_mc": BY_ETH_TYPE | 0x8848}


class Encap(Value, frozen=True):
    """Add an outermost header, one of `ENCAPSULATIONS`."""

    packet_type: int


class Decap(Value, frozen=True):
    """Remove the outermost header. `packet_type` is the type of the remaining packet."""

    packet_type: int = NEXT_PROTOCOL


class DecMplsTtl(Value, frozen=True):
    """Decrement the MPLS TTL."""


# Connection tracking actions.


class Nat(Value, frozen=True):
    """Translate addresses; only valid within `Ct`.

    `kind` is "src", "dst", or "" to apply the connection's existing translation. `last_address` and `last_port` are
    empty or 0 unless a range is given.
    """

    kind: str = ""
    address: str = ""
    last_address: str = ""
    port: int = 0
    last_port: int = 0
    persistent: bool = False
    hash: bool = False
    random: bool = False


class Ct(Value, frozen=True):
    """Send the packet through connection tracking; the tracked copy continues in `table`.

    `actions` holds the `nat` action and the actions within `exec(...)`.
    """

    commit: bool = False
    force: bool = False
    zone: int | Subfield = 0
    table: int = THIS_TABLE
    alg: int = 0
    actions: tuple[Action, ...] = ()


class CtClear(Value, frozen=True):
    """Clear the packet's connection tracking state."""


# Actions for control flow, learning, sampling and debugging.


class Note(Value, frozen=True):
    """Bytes that the switch ignores. On the wire they are padded with zeros to a length of 6 + 8n."""

    data: bytes


class Clone(Value, frozen=True):
    """Run the actions on a copy of the packet."""

    actions: tuple[Action, ...]


class LearnMatch(Value, frozen=True):
    """Part of `Learn`: the new flow matches `target` against the packet's bits or a constant."""

    source: Subfield | int
    target: Subfield


class LearnLoad(Value, frozen=True):
    """Part of `Learn`: the new flow loads the packet's bits or a constant into `target`."""

    source: Subfield | int
    target: Subfield


class LearnOutput(Value, frozen=True):
    """Part of `Learn`: the new flow outputs to the port whose number is in the packet's bits."""

    source: Subfield


DELETE_LEARNED = 2
"""A flag of `Learn`: delete the learned flows when the last flow whose `learn` action has the same table and cookie is
removed.
"""


class Learn(Value, frozen=True):
    """Add or refresh a flow derived from the packet.

    Times in seconds; `flags`: 1 send flow removed, 2 delete learned, 4 write result.
    """

    table: int
    specs: tuple[LearnMatch | LearnLoad | LearnOutput, ...]
    priority: int = 0x8000
    idle_timeout: int = 0
    hard_timeout: int = 0
    fin_idle_timeout: int = 0
    fin_hard_timeout: int = 0
    cookie: int = 0
    flags: int = 0
    limit: int = 0
    result: Subfield | None = None


class Conjunction(Value, frozen=True):
    """Marks the flow as clause number `clause` (counted from 1) of the conjunctive match `conj_id`, which has `clauses`
    clauses.
    """

    conj_id: int
    clause: int
    clauses: int


class Sample(Value, frozen=True):
    """Send a sample of the packets to a collector set.

    Each packet is sampled with a probability of `probability` / 65536.
    """

    probability: int
    collector_set_id: int
    obs_domain_id: int | Subfield = 0
    obs_point_id: int | Subfield = 0
    sampling_port: int = ports.NONE
    direction: int = 0


class CheckPktLarger(Value, frozen=True):
    """Write one bit: whether the packet is longer than `length` bytes."""

    length: int
    target: Subfield


class Multipath(Value, frozen=True):
    """Choose one of `links` links by a hash of the packet, and write the link's number to `target`."""

    fields: str
    basis: int
    algorithm: str
    links: int
    arg: int
    target: Subfield


class FinTimeout(Value, frozen=True):
    """Shorten the flow's timeouts, in seconds, after a TCP FIN or RST."""

    idle_timeout: int
    hard_timeout: int


class Exit(Value, frozen=True):
    """Stop processing the packet."""


class DebugRecirc(Value, frozen=True):
    """For tests: continue after a recirculation."""


class DebugSlow(Value, frozen=True):
    """For tests: keep the packet out of the fast path."""


# Instructions, which wrap an action list in OpenFlow 1.1 and later.


class Meter(Value, frozen=True):
    """Apply a meter."""

    meter_id: int


class ClearActions(Value, frozen=True):
    """Clear the action set."""


class WriteActions(Value, frozen=True):
    """Add actions to the action set."""

    actions: tuple[Action, ...]


class WriteMetadata(Value, frozen=True):
    """Write the metadata field under a mask."""

    value: int
    mask: int = 0xFFFFFFFFFFFFFFFF


class GotoTable(Value, frozen=True):
    """Continue in a later table."""

    table: int


type Action = (
    "Output | OutputTruncated | OutputField | Controller | Group | Resubmit | Bundle | SetField | Move | DeleteField | "
    "Push | Pop | DecTtl | SetTunnel | SetQueue | PopQueue | Enqueue | SetVlanVid | SetVlanPcp | PushVlan | PopVlan | "
    "PushMpls | PopMpls | DecMplsTtl | Nat | Ct | CtClear | Note | Clone | Learn | Conjunction | Sample | "
    "CheckPktLarger | Multipath | FinTimeout | Exit | Meter | ClearActions | WriteActions | WriteMetadata | GotoTable "
    "| DebugRecirc | DebugSlow | Encap | Decap"
)
type Actions = tuple[Action, ...]

__all__ = [
    "MODIFIERS",
    "THIS_TABLE",
    "Action",
    "Actions",
    "Bundle",
    "CheckPktLarger",
    "ClearActions",
    "Clone",
    "Conjunction",
    "Controller",
    "Ct",
    "CtClear",
    "DebugRecirc",
    "DebugSlow",
    "DecMplsTtl",
    "DecTtl",
    "Decap",
    "DeleteField",
    "Encap",
    "Enqueue",
    "Exit",
    "FinTimeout",
    "GotoTable",
    "Group",
    "Learn",
    "LearnLoad",
    "LearnMatch",
    "LearnOutput",
    "Meter",
    "ModField",
    "Move",
    "Multipath",
    "Nat",
    "Note",
    "Output",
    "OutputField",
    "OutputTruncated",
    "Pop",
    "PopMpls",
    "PopQueue",
    "PopVlan",
    "Push",
    "PushMpls",
    "PushVlan",
    "Resubmit",
    "Sample",
    "SetField",
    "SetQueue",
    "SetTunnel",
    "SetVlanPcp",
    "SetVlanVid",
    "Subfield",
    "WriteActions",
    "WriteMetadata",
    "load",
    "set_field",
]  # fmt: skip
