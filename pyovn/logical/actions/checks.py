"""Actions of the form `R = NAME();`, which perform a check or a lookup and store the result in the field R."""

from __future__ import annotations

from typing import NamedTuple

from pyovn.core.value import Value
from pyovn.logical.actions.environment import EncodeEnvironment, OpenFlowActions
from pyovn.logical.actions.neighbors import clear_flag, flag_bit
from pyovn.logical.actions.reader import Reader, format_ref, subfield_of
from pyovn.logical.actions.userdata import Opcode, controller, result_bit
from pyovn.logical.parser import FieldRef
from pyovn.logical.tables import Table
from pyovn.openflow import action as openflow
from pyovn.openflow.fields import Subfield, whole


class Question(NamedTuple):
    """An OpenFlow table that performs a check, and the bit of the flags register in which it leaves the result."""

    table: Table
    bit: int


QUESTIONS = {
    "chk_lb_hairpin": Question(Table.CHECK_LB_HAIRPIN, 7),
    "chk_lb_hairpin_reply": Question(Table.CHECK_LB_HAIRPIN_REPLY, 7),
    "check_in_port_sec": Question(Table.CHECK_IN_PORT_SECURITY, 12),
    "check_out_port_sec": Question(Table.CHECK_OUT_PORT_SECURITY, 12),
    "chk_ecmp_nh_mac": Question(Table.ECMP_NEXT_HOP_MAC, 13),
    "chk_ecmp_nh": Question(Table.ECMP_NEXT_HOP, 13),
    "chk_lb_aff": Question(Table.CHECK_LB_AFFINITY, 14),
}


class Check(Value, frozen=True):
    """`R = check_in_port_sec();` and the like: does port security drop the packet?"""

    keyword: str
    target: FieldRef

    def format(self) -> str:
        return f"{format_ref(self.target)} = {self.keyword}();"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        """Resubmit to the table of the check, then copy the resulting flag bit to the target."""
        table, bit = QUESTIONS[self.keyword]
        return [clear_flag(bit), openflow.Resubmit(table=table), openflow.Move(flag_bit(bit), subfield_of(self.target))]


class Original(NamedTuple):
    """An OpenFlow table that loads a property of the connection's first packet into the lowest `bits` of `register`."""

    table: Table
    bits: int
    register: str


ORIGINALS = {
    "ct_nw_dst": Original(Table.CT_ORIG_NW_DST_LOAD, 32, "xxreg1"),
    "ct_ip6_dst": Original(Table.CT_ORIG_IP6_DST_LOAD, 128, "xxreg1"),
    "ct_tp_dst": Original(Table.CT_ORIG_TP_DST_LOAD, 16, "xxreg1"),
    "ct_proto": Original(Table.CT_ORIG_PROTO_LOAD, 8, "xxreg1"),
    "ct_state_save": Original(Table.CT_STATE_SAVE, 8, "reg4"),
}


class CtOriginal(Value, frozen=True):
    """`R = ct_nw_dst();` and the like: an address or port before translation."""

    keyword: str
    target: FieldRef

    def format(self) -> str:
        return f"{format_ref(self.target)} = {self.keyword}();"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        """Resubmit to the lookup table and copy the result.

        The scratch register is saved and restored, unless it is the target or the action is `ct_state_save`.
        """
        table, bits, register = ORIGINALS[self.keyword]
        answer = Subfield(whole(register).field, 0, bits)
        target = subfield_of(self.target)
        clear: OpenFlowActions = [
            openflow.SetField(answer.field, 0, mask) for mask in ((1 << 64) - 1, (1 << 128) - (1 << 64)) if bits == 128
        ] or [openflow.SetField(answer.field, 0, answer.mask)]
        lookup = [*clear, openflow.Resubmit(table=table), openflow.Move(answer, target)]
        if answer == target or self.keyword == "ct_state_save":
            return lookup
        return [openflow.Push(answer), *lookup, openflow.Pop(answer)]


class CheckPktLarger(Value, frozen=True):
    """`R = check_pkt_larger(BYTES);`: is the packet longer?"""

    target: FieldRef
    length: int

    def format(self) -> str:
        return f"{format_ref(self.target)} = check_pkt_larger({self.length});"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        return [openflow.CheckPktLarger(self.length, subfield_of(self.target))]


class DnsLookup(Value, frozen=True):
    """`R = dns_lookup();`: turn the DNS query into its response if the network knows the name."""

    target: FieldRef

    def format(self) -> str:
        return f"{format_ref(self.target)} = dns_lookup();"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        """A packet-in that pauses the packet until ovn-controller has looked up the name."""
        return [controller(Opcode.DNS_LOOKUP, environment, result_bit(subfield_of(self.target)), pause=True)]


class CheckEvpnArp(Value, frozen=True):
    """`R = chk_evpn_arp(IP);` of a newer ovn-northd: may the switch answer ARP or ND for an address behind another
    VTEP? The result is always 0, so the request is flooded as in OVN 26.03.
    """

    target: FieldRef
    address: FieldRef

    def format(self) -> str:
        return f"{format_ref(self.target)} = chk_evpn_arp({format_ref(self.address)});"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        target = subfield_of(self.target)
        return [openflow.SetField(target.field, 0, target.mask)]


def read_check_evpn_arp(reader: Reader, target: FieldRef) -> CheckEvpnArp:
    reader.cursor.at += 1
    reader.result(target)
    reader.cursor.expect("(")
    address = reader.field()
    reader.cursor.expect(")")
    return CheckEvpnArp(target, address)


def read_check(reader: Reader, target: FieldRef) -> Check:
    """Parse an action that is listed in `QUESTIONS`, such as `check_in_port_sec()`."""
    keyword = reader.cursor.token.name
    reader.open_close(keyword)
    reader.result(target)
    return Check(keyword, target)


def read_ct_original(reader: Reader, target: FieldRef) -> CtOriginal:
    """Parse an action that is listed in `ORIGINALS`, such as `ct_nw_dst()`."""
    keyword = reader.cursor.token.name
    reader.open_close(keyword)
    reader.result(target, ORIGINALS[keyword].bits)
    return CtOriginal(keyword, target)


def read_check_pkt_larger(reader: Reader, target: FieldRef) -> CheckPktLarger:
    """Parse `check_pkt_larger(BYTES)`."""
    reader.cursor.at += 1
    reader.result(target)
    reader.cursor.expect("(")
    length = reader.plain_number()
    if length is None:
        # The length is missing. The message asks for `;` because upstream's does.
        raise reader.cursor.error("expecting `;'")
    reader.cursor.expect(")")
    return CheckPktLarger(target, length)


def read_dns_lookup(reader: Reader, target: FieldRef) -> DnsLookup:
    reader.open_close("dns_lookup")
    reader.result(target)
    reader.need("udp")
    return DnsLookup(target)
