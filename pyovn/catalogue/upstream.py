"""The deliberate differences from upstream's daemons that change an answer, and the tests that tell which
daemon runs.
"""

from __future__ import annotations

from enum import Enum

from pyovn.catalogue.hosts import Host, runs_controller, runs_pyovn
from pyovn.logical.expression import Compare
from pyovn.logical.uses import match_uses, sets_in
from pyovn.logical.version import INTERNAL_VERSION
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import GlobalIds, GlobalOptions

CONTROLLER = "ovn-controller"
NORTHD = "ovn-northd"


class Difference(Enum):
    """Upstream's program, its behavior, and the stage and priority of each logical flow that only pyovn's ovn-northd
    makes.
    """

    EMPTY_PORT_GROUP = CONTROLLER, "ignores a whole ACL if one of its port groups has no member on the switch"
    INTERCONNECTION = CONTROLLER, "makes no tunnels to other availability zones without ovn-is-interconn"
    ONLY_TAG = NORTHD, "26.03 erases a VLAN that has no tag_request"
    COMMA = NORTHD, "ignores the addresses after a comma"
    FUNCTION_GROUP = NORTHD, "ignores a drop or reject ACL that names a network function group"
    INVALID_ENTRY = CONTROLLER, "ignores an invalid entry of port_security, which can turn port security off"
    FORGED_HEALTH_CHECK = (
        NORTHD,
        "lets a machine pass ACLs with the MAC address of the health checks",
        ("ls_in_l2_lkup", 109),
    )
    VIP_ON_SNAT = NORTHD, "loses the replies to outgoing connections if the SNAT address is also a VIP without a port"
    OWN_ADDRESS = (
        NORTHD,
        "lets the router answer a VM's probe for an address that NAT maps to itself, so the VM may see a conflict",
    )
    ARP_PROXY = (
        NORTHD,
        "lets every host answer for an arp_proxy, so physical switches may learn the wrong host",
        ("ls_in_arp_rsp", 31),
    )
    FRAGMENTED_REPLY = (
        NORTHD,
        "leaves the backend's address in a fragmented reply through a gateway port",
        ("lr_out_undnat", 119),
    )
    INVALID_WITHOUT_NAT = (
        NORTHD,
        "lets a packet that conntrack finds invalid leave a gateway port with its private address",
        ("lr_out_egr_loop", 50),
        ("lr_out_egr_loop", 51),
        ("lr_out_egr_loop", 52),
        ("lr_out_egr_loop", 53),
    )
    LOCALNET_STATE = (
        NORTHD,
        "26.03 applies to-lport ACLs at a localnet port with the sender's conntrack state",
        ("ls_out_pre_acl", 111),
    )
    FLOATING_BACKEND = (
        NORTHD,
        "does not serve a distributed floating IP on a port on which its VM is a backend",
        ("lr_in_gw_redirect", 210),
        ("lr_out_post_undnat", 210),
    )
    BRIDGED_HAIRPIN = (
        NORTHD,
        "does not translate the source of a connection to the router's own NAT address with redirect-type=bridged",
        ("lr_in_unsnat", 34000),
        ("lr_in_dnat", 34000),
        ("lr_in_arp_resolve", 34000),
        ("lr_in_arp_request", 210),
    )

    def __init__(self, program: str, behavior: str, *own_flows: tuple[str, int]) -> None:
        self.sentence = f"upstream's {program} {behavior}"
        self.own_flows = own_flows


def runs_upstream(chassis: Host | sb.Chassis) -> bool:
    """Whether a host runs upstream's ovn-controller. Releases of pyovn before 26.3.8 count as upstream's."""
    return runs_controller(chassis) and not runs_pyovn(chassis)


def has_upstream_northd(root: nb.NBGlobal) -> bool:
    """Whether upstream's ovn-northd compiles a network that has hosts.

    One of its releases has pyovn's version, but records no key.
    """
    version = GlobalOptions.northd_internal_version(root.options)
    return bool(version) and (version != INTERNAL_VERSION or GlobalIds.ovn_last_tunnel_key not in root.external_ids)


def optional_groups(match: str) -> list[str]:
    """The port groups of a match, if it may select packets although one of them is empty.

    See `Difference.EMPTY_PORT_GROUP`.
    """
    # Without these characters, a match has no alternatives.
    if "@" not in match or not ("||" in match or "{" in match or "!(" in match.replace(" ", "")):
        return []
    uses = match_uses(match)
    required = sets_in(each for each in uses.conditions if isinstance(each, Compare))
    if set(required).issuperset(uses.port_groups):
        return []
    return list(uses.port_groups)
