"""The stages of the four logical pipelines.

A stage's number is its position in its pipeline; comments refer to stages by name, never by number. The southbound
database has the same names in lower case: `ls_in_…` switch ingress, `ls_out_…` switch egress, `lr_in_…` router ingress,
`lr_out_…` router egress.
"""

from __future__ import annotations

from enum import Enum, unique


@unique
class Stage(Enum):
    """The stages in the order in which a packet passes them. Each value describes the stage's purpose."""

    LS_IN_CHECK_PORT_SEC = (
        "Checks port security of the sender, and drops VLAN-tagged frames and invalid source addresses."
    )
    LS_IN_APPLY_PORT_SEC = "Drops packets that failed port security."
    LS_IN_MIRROR = "Clones packets from a mirrored port to the mirror's target."
    LS_IN_LOOKUP_FDB = "Looks up whether the source MAC address is learned on this port."
    LS_IN_PUT_FDB = "Learns the source MAC address."
    LS_IN_PRE_ACL = "Selects packets that stateful `from-lport` ACLs need in connection tracking."
    LS_IN_PRE_LB = "Selects packets that load balancers need in connection tracking."
    LS_IN_PRE_STATEFUL = "Sends the selected packets through connection tracking."
    LS_IN_ACL_HINT = "Writes the connection's state to register bits, so that each ACL needs few flows."
    LS_IN_ACL_EVAL = "Evaluates `from-lport` ACLs; the verdict is stored in registers."
    LS_IN_ACL_SAMPLE = "Samples packets that matched a `from-lport` ACL with sampling."
    LS_IN_ACL_ACTION = "Applies the verdict of `from-lport` ACLs: allow, drop, reject, or evaluate the next tier."
    LS_IN_QOS = "Applies DSCP marks and rate limits of `from-lport` QoS rules."
    LS_IN_CT_EXTRACT = "Stores protocol and port of new connections, for later fragments."
    LS_IN_LB_AFF_CHECK = "Looks up the client's backend for load balancers with session affinity."
    LS_IN_LB = "Chooses a backend for new connections to a VIP."
    LS_IN_LB_AFF_LEARN = "Stores the client's backend for session affinity."
    LS_IN_PRE_HAIRPIN = "Checks whether the chosen backend is the client itself."
    LS_IN_NAT_HAIRPIN = "Translates the source address of such hairpin traffic to the VIP, and back for replies."
    LS_IN_HAIRPIN = "Returns hairpin traffic to its input port."
    LS_IN_ACL_AFTER_LB_EVAL = (
        "Evaluates `from-lport` ACLs with `apply-after-lb`, which see the backend instead of the VIP."
    )
    LS_IN_ACL_AFTER_LB_SAMPLE = "Samples packets that matched such an ACL."
    LS_IN_ACL_AFTER_LB_ACTION = "Applies the verdict of such ACLs."
    LS_IN_PRE_NETWORK_FUNCTION = "Selects the active network function of a group."
    LS_IN_STATEFUL = "Commits connections that ACLs have allowed."
    LS_IN_NETWORK_FUNCTION = "Redirects packets to the network function."
    LS_IN_ARP_RSP = "Answers ARP requests and neighbor solicitations for known addresses."
    LS_IN_DHCP_OPTIONS = "Turns DHCP requests into replies."
    LS_IN_DHCP_RESPONSE = "Sends the DHCP replies back to the client."
    LS_IN_DNS_LOOKUP = "Turns DNS queries for known names into replies."
    LS_IN_DNS_RESPONSE = "Sends the DNS replies back to the client."
    LS_IN_EXTERNAL_PORT = "Lets only one chassis answer requests from external ports, which all localnet ports receive."
    LS_IN_L2_LKUP = "Chooses the output port or multicast group by the destination MAC address."
    LS_IN_L2_UNKNOWN = "Sends packets for unknown MAC addresses to ports with the address `unknown`, or drops them."

    LS_OUT_LOOKUP_FDB = "Looks up whether the source MAC address is learned on the remote input port."
    LS_OUT_PUT_FDB = "Learns the source MAC address on the remote input port."
    LS_OUT_PRE_ACL = "Selects packets that stateful `to-lport` ACLs need in connection tracking."
    LS_OUT_PRE_LB = "Selects replies from load balancer backends for connection tracking."
    LS_OUT_PRE_STATEFUL = "Sends the selected packets through connection tracking before they leave."
    LS_OUT_ACL_HINT = "Writes the connection's state to register bits for `to-lport` ACLs."
    LS_OUT_ACL_EVAL = "Evaluates `to-lport` ACLs; the verdict is stored in registers."
    LS_OUT_ACL_SAMPLE = "Samples packets that matched a `to-lport` ACL with sampling."
    LS_OUT_ACL_ACTION = "Applies the verdict of `to-lport` ACLs."
    LS_OUT_MIRROR = "Clones packets to a mirrored port to the mirror's target."
    LS_OUT_QOS = "Applies DSCP marks and rate limits of `to-lport` QoS rules."
    LS_OUT_PRE_NETWORK_FUNCTION = "Selects the active network function for packets to the port."
    LS_OUT_STATEFUL = "Commits connections that `to-lport` ACLs have allowed."
    LS_OUT_NETWORK_FUNCTION = "Redirects packets to the port's network function."
    LS_OUT_CHECK_PORT_SEC = "Checks port security of the receiver."
    LS_OUT_APPLY_PORT_SEC = "Drops packets that the receiver may not get, and delivers all others."

    LR_IN_ADMISSION = "Drops frames that are not addressed to the router port."
    LR_IN_LOOKUP_NEIGHBOR = "Looks up whether the sender of an ARP or ND packet is a known neighbor."
    LR_IN_LEARN_NEIGHBOR = "Learns the sender's MAC address."
    LR_IN_IP_INPUT = "Answers packets to the router itself, and drops packets that must not be forwarded."
    LR_IN_DHCP_RELAY_REQ = "Relays DHCP requests to the server."
    LR_IN_UNSNAT = "Translates the destination of replies to SNAT connections back."
    LR_IN_POST_UNSNAT = "Notes whether the packet has been through connection tracking."
    LR_IN_DEFRAG = "Sends packets to VIPs, and replies of ECMP routes, through connection tracking."
    LR_IN_CT_EXTRACT = "Stores protocol and port of new connections to a VIP, for later fragments."
    LR_IN_LB_AFF_CHECK = "Looks up the client's backend for the router's load balancers with session affinity."
    LR_IN_DNAT = "Translates destinations for load balancers and DNAT rules."
    LR_IN_LB_AFF_LEARN = "Stores the client's backend for the router's load balancers."
    LR_IN_ECMP_STATEFUL = "Stores the next hop of connections that arrive through an ECMP route, for their replies."
    LR_IN_ND_RA_OPTIONS = "Turns router solicitations into advertisements."
    LR_IN_ND_RA_RESPONSE = "Sends the router advertisements back."
    LR_IN_IP_ROUTING_PRE = "Selects the route table by the input port."
    LR_IN_IP_ROUTING = "Chooses next hop, source address and output port by the longest prefix."
    LR_IN_IP_ROUTING_ECMP = "Chooses one of several next hops of a route."
    LR_IN_POLICY = "Applies routing policies, which take precedence over routes."
    LR_IN_POLICY_ECMP = "Chooses one of several next hops of a policy."
    LR_IN_DHCP_RELAY_RESP_CHK = "Checks replies to relayed DHCP requests."
    LR_IN_DHCP_RELAY_RESP = "Delivers replies to relayed DHCP requests to the client."
    LR_IN_ARP_RESOLVE = "Looks up the next hop's MAC address."
    LR_IN_CHK_PKT_LEN = "Checks whether the packet exceeds the output port's MTU."
    LR_IN_LARGER_PKTS = "Answers too large packets with an ICMP error."
    LR_IN_GW_REDIRECT = "Sends packets for a distributed gateway port to the gateway chassis."
    LR_IN_NETWORK_ID = "Finds the output port's network that contains the next hop."
    LR_IN_ARP_REQUEST = "Sends an ARP request or neighbor solicitation if the next hop's MAC address is unknown."
    LR_IN_ECMP_STATEFUL_EGR = "Stores the next hop of connections that leave through an ECMP route."

    LR_OUT_CHK_DNAT_LOCAL = "Checks whether the packet still needs address translation on this chassis."
    LR_OUT_UNDNAT = "Translates the source of replies to DNAT connections back."
    LR_OUT_POST_UNDNAT = "Commits new connections that were not translated."
    LR_OUT_SNAT = "Translates sources for SNAT rules."
    LR_OUT_POST_SNAT = "Commits connections from outside in the SNAT zone."
    LR_OUT_EGR_LOOP = "Returns packets for NAT addresses to the router's ingress pipeline, and handles invalid packets."
    LR_OUT_DELIVERY = "Sends the packet out of its port."

    __hash__ = object.__hash__
    """Hash by identity, which is faster than `Enum`'s hashing of the name. Every flow hashes its stage."""

    @property
    def stage_name(self) -> str:
        """The name in external_ids:stage-name."""
        return NAMES[self]

    @property
    def pipeline(self) -> str:
        """`ingress` or `egress`."""
        return "ingress" if "_IN_" in self.name else "egress"

    @property
    def number(self) -> int:
        """The position in its pipeline: Logical_Flow's table_id."""
        return NUMBERS[self]


def _pipeline_of(stage: Stage) -> str:
    return stage.name[: stage.name.index("_", 3) + 1]


NAMES = {stage: stage.name.lower() for stage in Stage}
NUMBERS = {
    stage: number
    for pipeline in dict.fromkeys(map(_pipeline_of, Stage))
    for number, stage in enumerate(stage for stage in Stage if _pipeline_of(stage) == pipeline)
}
