"""Actions that look up and learn MAC bindings (IP address to MAC) and FDB entries (MAC to port)."""

from __future__ import annotations

from typing import NamedTuple

from pyovn.core.value import Value
from pyovn.logical.actions.environment import EncodeEnvironment, OpenFlowActions
from pyovn.logical.actions.fields import encode_arguments
from pyovn.logical.actions.reader import OUTPORT, Reader, format_ref, subfield_of
from pyovn.logical.actions.userdata import Opcode, controller
from pyovn.logical.parser import FieldRef
from pyovn.logical.tables import Table
from pyovn.openflow import action as openflow
from pyovn.openflow.fields import FIELDS, Subfield, whole

FLAGS = FIELDS["reg10"]
LOOKUP_MAC_BIT = 6
LOOKUP_FDB_BIT = 8


class Binding(NamedTuple):
    """The address width, registers and opcode for the MAC bindings of one address family."""

    bits: int
    get_register: str
    learn_register: str
    opcode: Opcode


BINDINGS = {"arp": Binding(32, "reg0", "reg0", Opcode.PUT_ARP), "nd": Binding(128, "xxreg1", "xxreg0", Opcode.PUT_ND)}
"""Keyed by the protocol in the action's name. `get_…` passes the IP address in `get_register`; learning uses
`learn_register`.
"""


def _binding(keyword: str) -> Binding:
    return BINDINGS["nd" if "_nd" in keyword else "arp"]


def flag_bit(bit: int) -> Subfield:
    """One bit of the flags register, in which lookup tables leave their results."""
    return Subfield(FLAGS, bit, 1)


def clear_flag(bit: int) -> openflow.SetField:
    """The OpenFlow action that clears a result bit in the flags register."""
    return openflow.SetField(FLAGS, 0, 1 << bit)


class GetMac(Value, frozen=True):
    """`get_arp(PORT, IP);` or `get_nd(PORT, IP);`: set eth.dst to the MAC binding, or zero if there is none."""

    keyword: str
    port: FieldRef
    address: FieldRef

    def format(self) -> str:
        return f"{self.keyword}({format_ref(self.port)}, {format_ref(self.address)});"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        """Clear eth.dst and resubmit to the MAC binding table, which sets it if there is a binding."""
        register = _binding(self.keyword).get_register
        setup, restore = encode_arguments((subfield_of(self.port), "reg15"), (subfield_of(self.address), register))
        lookup: OpenFlowActions = [openflow.set_field("eth_dst", 0), openflow.Resubmit(table=Table.MAC_BINDING)]
        return setup + lookup + restore


class PutMac(Value, frozen=True):
    """`put_arp(PORT, IP, MAC);` or `put_nd(…);`: learn a MAC binding."""

    keyword: str
    port: FieldRef
    address: FieldRef
    mac: FieldRef

    def format(self) -> str:
        return f"{self.keyword}({format_ref(self.port)}, {format_ref(self.address)}, {format_ref(self.mac)});"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        """A packet-in with the port, the IP address and the MAC address in the fields where ovn-controller
        reads them.
        """
        binding = _binding(self.keyword)
        setup, restore = encode_arguments(
            (subfield_of(self.port), "reg14"),
            (subfield_of(self.address), binding.learn_register),
            (subfield_of(self.mac), "eth_src"),
        )
        return [*setup, controller(binding.opcode, environment), *restore]


class LookupMac(Value, frozen=True):
    """`R = lookup_arp(PORT, IP, MAC);` or `lookup_nd`: does this MAC binding exist?"""

    keyword: str
    target: FieldRef
    port: FieldRef
    address: FieldRef
    mac: FieldRef

    def format(self) -> str:
        arguments = ", ".join(format_ref(ref) for ref in (self.port, self.address, self.mac))
        return f"{format_ref(self.target)} = {self.keyword}({arguments});"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        """Resubmit to the MAC lookup table, then copy its result bit from the flags to the target."""
        register = _binding(self.keyword).learn_register
        setup, restore = encode_arguments(
            (subfield_of(self.port), "reg14"), (subfield_of(self.address), register), (subfield_of(self.mac), "eth_src")
        )
        answer = openflow.Move(flag_bit(LOOKUP_MAC_BIT), subfield_of(self.target))
        return [*setup, clear_flag(LOOKUP_MAC_BIT), openflow.Resubmit(table=Table.MAC_LOOKUP), answer, *restore]


class LookupMacIp(Value, frozen=True):
    """`R = lookup_arp_ip(PORT, IP);` or `lookup_nd_ip`: does any MAC binding for this address exist?"""

    keyword: str
    target: FieldRef
    port: FieldRef
    address: FieldRef

    def format(self) -> str:
        return f"{format_ref(self.target)} = {self.keyword}({format_ref(self.port)}, {format_ref(self.address)});"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        """Do the same lookup as `GetMac`, but keep only the result bit and restore eth.dst."""
        register = _binding(self.keyword).get_register
        setup, restore = encode_arguments((subfield_of(self.port), "reg15"), (subfield_of(self.address), register))
        return [
            *setup,
            openflow.Push(whole("eth_dst")),
            clear_flag(LOOKUP_MAC_BIT),
            openflow.Resubmit(table=Table.MAC_BINDING),
            openflow.Move(flag_bit(LOOKUP_MAC_BIT), subfield_of(self.target)),
            openflow.Pop(whole("eth_dst")),
            *restore,
        ]


class FdbTable(NamedTuple):
    """An FDB lookup table, and the register in which it leaves its result."""

    table: Table
    register: Subfield


FDB_TABLES = {
    "get_fdb": FdbTable(Table.GET_FDB, OUTPORT),
    "get_remote_fdb": FdbTable(Table.GET_REMOTE_FDB, whole("reg1")),
}


class GetFdb(Value, frozen=True):
    """`PORT = get_fdb(MAC);`: the port where the MAC address was learned, 0 if unknown."""

    keyword: str
    target: FieldRef
    mac: FieldRef

    def format(self) -> str:
        return f"{format_ref(self.target)} = {self.keyword}({format_ref(self.mac)});"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        """Resubmit to the FDB table, then copy the result register to the target."""
        table, register = FDB_TABLES[self.keyword]
        setup, restore = encode_arguments((subfield_of(self.mac), "eth_dst"))
        lookup: OpenFlowActions = [openflow.SetField(register.field, 0, register.mask), openflow.Resubmit(table=table)]
        target = subfield_of(self.target)
        return setup + lookup + restore + ([] if target == register else [openflow.Move(register, target)])


class PutFdb(Value, frozen=True):
    """`put_fdb(PORT, MAC);`: learn a MAC address on a port."""

    port: FieldRef
    mac: FieldRef

    def format(self) -> str:
        return f"put_fdb({format_ref(self.port)}, {format_ref(self.mac)});"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        """A packet-in with the port in reg14 and the MAC address in eth.src."""
        setup, restore = encode_arguments((subfield_of(self.port), "reg14"), (subfield_of(self.mac), "eth_src"))
        return [*setup, controller(Opcode.PUT_FDB, environment), *restore]


class LookupFdb(Value, frozen=True):
    """`R = lookup_fdb(PORT, MAC);`: was the MAC address learned on this port?"""

    target: FieldRef
    port: FieldRef
    mac: FieldRef

    def format(self) -> str:
        return f"{format_ref(self.target)} = lookup_fdb({format_ref(self.port)}, {format_ref(self.mac)});"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        """Resubmit to the FDB lookup table, then copy its result bit from the flags to the target."""
        setup, restore = encode_arguments((subfield_of(self.port), "reg14"), (subfield_of(self.mac), "eth_src"))
        answer = openflow.Move(flag_bit(LOOKUP_FDB_BIT), subfield_of(self.target))
        return [*setup, clear_flag(LOOKUP_FDB_BIT), openflow.Resubmit(table=Table.LOOKUP_FDB), *restore, answer]


def _arguments(reader: Reader, *widths: int) -> list[FieldRef]:
    """Parse `(FIELD, FIELD…)` with these widths in bits."""
    cursor = reader.cursor
    cursor.expect("(")
    fields: list[FieldRef] = []
    for bits in widths:
        if fields:
            cursor.expect(",")
        fields.append(reader.sized_field(bits))
    cursor.expect(")")
    return fields


def read_get_mac(reader: Reader) -> GetMac:
    """Parse `get_arp` or `get_nd`."""
    keyword = reader.cursor.take().name
    return GetMac(keyword, *_arguments(reader, 0, _binding(keyword).bits))


def read_put_mac(reader: Reader) -> PutMac:
    """Parse `put_arp` or `put_nd`."""
    keyword = reader.cursor.take().name
    return PutMac(keyword, *_arguments(reader, 0, _binding(keyword).bits, 48))


def read_lookup_mac(reader: Reader, target: FieldRef) -> LookupMac:
    """Parse `lookup_arp` or `lookup_nd`."""
    reader.result(target)
    keyword = reader.cursor.take().name
    return LookupMac(keyword, target, *_arguments(reader, 0, _binding(keyword).bits, 48))


def read_lookup_mac_ip(reader: Reader, target: FieldRef) -> LookupMacIp:
    """Parse `lookup_arp_ip` or `lookup_nd_ip`."""
    reader.result(target)
    keyword = reader.cursor.take().name
    return LookupMacIp(keyword, target, *_arguments(reader, 0, _binding(keyword).bits))


def read_get_fdb(reader: Reader, target: FieldRef) -> GetFdb:
    """Parse `get_fdb` or `get_remote_fdb`. The target is a port field or a 32-bit field."""
    reader.result(target, 32 if target.bits else 0)
    keyword = reader.cursor.take().name
    return GetFdb(keyword, target, *_arguments(reader, 48))


def read_put_fdb(reader: Reader) -> PutFdb:
    reader.cursor.at += 1
    return PutFdb(*_arguments(reader, 0, 48))


def read_lookup_fdb(reader: Reader, target: FieldRef) -> LookupFdb:
    reader.result(target)
    reader.cursor.at += 1
    return LookupFdb(target, *_arguments(reader, 0, 48))
