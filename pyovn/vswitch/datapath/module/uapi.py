"""The constants of linux/openvswitch.h, without their prefixes."""

from __future__ import annotations


class Cmd:
    """Commands on datapaths, vports and flows."""

    NEW, DEL, GET, SET = range(1, 5)


class Dp:
    """OVS_DP_ATTR_*."""

    NAME, UPCALL_PID, STATS, MEGAFLOW_STATS, USER_FEATURES = range(1, 6)
    PER_CPU_PIDS = 8


class Vport:
    """OVS_VPORT_ATTR_*."""

    PORT_NO, TYPE, NAME, OPTIONS, UPCALL_PID, STATS, PAD, IFINDEX, NETNSID = range(1, 10)


class FlowAttr:
    """OVS_FLOW_ATTR_*."""

    KEY, ACTIONS, STATS, TCP_FLAGS, USED, CLEAR, MASK, PROBE, UFID, UFID_FLAGS = range(1, 11)


class PacketAttr:
    """OVS_PACKET_ATTR_*."""

    PACKET, KEY, ACTIONS, USERDATA = range(1, 5)
    PROBE, MRU, LEN, HASH = range(8, 12)


class Key:
    """OVS_KEY_ATTR_*."""

    (
        ENCAP,
        PRIORITY,
        IN_PORT,
        ETHERNET,
        VLAN,
        ETHERTYPE,
        IPV4,
        IPV6,
        TCP,
        UDP,
        ICMP,
        ICMPV6,
        ARP,
        ND,
        SKB_MARK,
        TUNNEL,
    ) = range(1, 17)
    (
        SCTP,
        TCP_FLAGS,
        DP_HASH,
        RECIRC_ID,
        MPLS,
        CT_STATE,
        CT_ZONE,
        CT_MARK,
        CT_LABELS,
        CT_ORIG_TUPLE_IPV4,
        CT_ORIG_TUPLE_IPV6,
    ) = range(17, 28)
    IPV6_EXTHDRS = 32


class Tunnel:
    """OVS_TUNNEL_KEY_ATTR_*."""

    (
        ID,
        IPV4_SRC,
        IPV4_DST,
        TOS,
        TTL,
        DONT_FRAGMENT,
        CSUM,
        OAM,
        GENEVE_OPTS,
        TP_SRC,
        TP_DST,
        VXLAN_OPTS,
        IPV6_SRC,
        IPV6_DST,
    ) = range(14)
    ERSPAN_OPTS = 15


class Action:
    """OVS_ACTION_ATTR_*."""

    OUTPUT, USERSPACE, SET, PUSH_VLAN, POP_VLAN, SAMPLE, RECIRC, HASH, PUSH_MPLS, POP_MPLS, SET_MASKED, CT, TRUNC = (
        range(1, 14)
    )
    PUSH_ETH, POP_ETH, CT_CLEAR = range(14, 17)
    METER, CLONE, CHECK_PKT_LEN, ADD_MPLS, DEC_TTL, DROP = range(19, 25)


class CtAttr:
    """OVS_CT_ATTR_*."""

    COMMIT, ZONE, MARK, LABELS, HELPER, NAT, FORCE_COMMIT, EVENTMASK, TIMEOUT = range(1, 10)


class NatAttr:
    """OVS_NAT_ATTR_*."""

    SRC, DST, IP_MIN, IP_MAX, PROTO_MIN, PROTO_MAX, PERSISTENT, PROTO_HASH, PROTO_RANDOM = range(1, 10)


class MeterAttr:
    """OVS_METER_ATTR_*."""

    ID, KBPS, STATS, BANDS, USED, CLEAR = range(1, 7)


class BandAttr:
    """OVS_BAND_ATTR_*."""

    TYPE, RATE, BURST, STATS = range(1, 5)


PACKET_CMD_EXECUTE = 3
METER_CMD_SET, METER_CMD_DEL, METER_CMD_GET = range(2, 5)
CT_LIMIT_CMD_SET, CT_LIMIT_CMD_DEL, CT_LIMIT_CMD_GET = range(1, 4)
CT_LIMIT_ATTR_ZONE_LIMIT = 1
ZONE_LIMIT_DEFAULT_ZONE = -1
VPORT_TYPE_NETDEV = 1
VPORT_TYPE_INTERNAL = 2
DP_F_UNALIGNED = 1
DP_F_VPORT_PIDS = 2
DP_F_DISPATCH_UPCALL_PER_CPU = 8
UFID_F_OMIT_MASK = 2
UFID_F_OMIT_ALL = 7
USERSPACE_ATTR_PID = 1
USERSPACE_ATTR_USERDATA = 2
SAMPLE_ATTR_PROBABILITY = 1
SAMPLE_ATTR_ACTIONS = 2
CHECK_PKT_LEN_ATTR_PKT_LEN, CHECK_PKT_LEN_ATTR_IF_GREATER, CHECK_PKT_LEN_ATTR_IF_LESS_EQUAL = range(1, 4)
HASH_ALG_L4 = 0
HASH_ALG_SYM_L4 = 1
METER_BAND_TYPE_DROP = 1
