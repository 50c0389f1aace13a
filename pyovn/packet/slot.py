"""The slots of a packet. A slot is an index into `PacketFields`, the list of integers that holds a packet's fields.
OpenFlow fields that are aliases or parts of one another use the same slot.

As in Open vSwitch, fields that never occur together also share a slot: ARP's addresses and operation use IPv4's slots,
ICMP's type and code use those of the transport ports, and ND's link-layer addresses use ARP's.

The slots are `Final` literals, so that mypyc can inline them in the compiled modules.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Final

# The input port and the pipeline's metadata.
IN_PORT: Final = 0
METADATA: Final = 1
PKT_MARK: Final = 2
CONJ_ID: Final = 3
SKB_PRIORITY: Final = 4
DP_HASH: Final = 5
RECIRC_ID: Final = 6
ACTSET_OUTPUT: Final = 7
PACKET_TYPE: Final = 8

# The tunnel that the packet arrived through or will leave through.
TUN_ID: Final = 9
TUN_SRC: Final = 10
TUN_DST: Final = 11
TUN_IPV6_SRC: Final = 12
TUN_IPV6_DST: Final = 13
TUN_FLAGS: Final = 14
TUN_TTL: Final = 15
TUN_TOS: Final = 16
TUN_GBP_ID: Final = 17
TUN_GBP_FLAGS: Final = 18

# Connection tracking state.
CT_STATE: Final = 19
CT_ZONE: Final = 20
CT_MARK: Final = 21
CT_LABEL: Final = 22
CT_NW_PROTO: Final = 23
CT_NW_SRC: Final = 24
CT_NW_DST: Final = 25
CT_IPV6_SRC: Final = 26
CT_IPV6_DST: Final = 27
CT_TP_SRC: Final = 28
CT_TP_DST: Final = 29

# Layer 2. An MPLS slot holds a label stack entry, a VLAN slot the TCI with 0x1000 set if the tag is present.
ETH_SRC: Final = 30
ETH_DST: Final = 31
ETH_TYPE: Final = 32
VLAN_TCI: Final = 33
VLAN_TCI1: Final = 34
MPLS_LSE: Final = 35
MPLS_LSE1: Final = 36
MPLS_LSE2: Final = 37

# Layer 3: IPv4 and IPv6, and ARP's addresses and opcode.
NW_SRC: Final = 38
NW_DST: Final = 39
IPV6_SRC: Final = 40
IPV6_DST: Final = 41
IPV6_LABEL: Final = 42
NW_PROTO: Final = 43
NW_TOS: Final = 44
NW_TTL: Final = 45
NW_FRAG: Final = 46

# Layer 4, and link-layer addresses in ARP and ND.
TP_SRC: Final = 47
TP_DST: Final = 48
TCP_FLAGS: Final = 49
ARP_SHA: Final = 50
ARP_THA: Final = 51
ND_TARGET: Final = 52
ND_RESERVED: Final = 53
ND_OPTIONS_TYPE: Final = 54

REG0: Final = 55
"""The first of 32 registers of 32 bits; a wide register is a run of two or four, most significant first."""
REGISTERS: Final = 32

TUN_METADATA0: Final = REG0 + REGISTERS
"""The first of 64 tunnel options."""
TUN_OPTIONS: Final = 64

SLOTS: Final = TUN_METADATA0 + TUN_OPTIONS
"""The length of a `PacketFields`."""

# Bits of NW_FRAG.
FRAG_ANY: Final = 1
FRAG_LATER: Final = 2

VLAN_PRESENT: Final = 0x1000
"""Set in the VLAN slot of a tagged packet, to distinguish untagged (0) from priority-tagged."""
