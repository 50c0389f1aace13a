"""Generates pyovn-differences(7). docs/reference/limits.md has the common cases."""

from __future__ import annotations

from pyovn.manual.page import Heading, Page, Paragraph

_PARTS = (
    Heading("DESCRIPTION"),
    Paragraph(
        "These are the rare cases on which you may have to act before any message tells you. "
        "The manual has the common differences and the main limits."
    ),
    Heading("OVN-NORTHD"),
    Paragraph(
        "The keys of a switch's ports cycle up to 32,767 unless a host uses VXLAN. So if the first such host joins "
        "after a switch has had 2,047 ports, the newer ports need a `requested-tnl-key`. `pyovn problems` names them."
    ),
    Paragraph(
        "A delegated prefix is removed from `ipv6_prefix` and from router advertisements when you remove "
        "`options:prefix` or the router's last `options:prefix_delegation`. With pyovn's `ovn-controller`, it is also "
        "removed when its lease ends. A restarted `ovn-controller` or a new gateway does not know the lifetime, and "
        "keeps the prefix until the DHCPv6 server answers."
    ),
    Heading("OVSDB-SERVER"),
    Paragraph(
        "A database file is compacted when it exceeds 10 MiB and has doubled since its last compaction. Upstream also "
        "compacts about once a day, which would erase the log that `pyovn undo` reads. So a file keeps its size "
        "after most rows were deleted, until you run `ovsdb-server/compact`."
    ),
    Paragraph(
        "A client that waits for its turn at a busy server gets a newline every two seconds, so that its inactivity "
        "probe does not expire. The newline may also stand within a long message."
    ),
    Heading("OVS-VSWITCHD"),
    Paragraph(
        "A controller must resume a paused packet within a minute, because the switch keeps the continuation's state."
    ),
    Paragraph("`multipath` uses a hash of its own, so it can choose another link than upstream."),
    Paragraph(
        "`exit` or `controller(pause)` inside `clone` ends only the clone. Upstream also skips the actions after it."
    ),
    Paragraph(
        "A meter can have `dscp_remark` bands, but they have no effect and count no packets. "
        "Its `drop` bands still apply. Upstream refuses such a meter."
    ),
    Paragraph(
        "Tunnels use the kernel's routes and neighbors, even on a `netdev` bridge. "
        "So `ovs/route/add` and `tnl/neigh/set` work only with dummy devices."
    ),
    Paragraph(
        "A frame from a tunnel is not sent back to the local address on which it arrived. Unlike upstream, the switch "
        "does not check this after a flow has set `tun_dst`, or behind a patch port. So a frame can loop there."
    ),
    Paragraph(
        "A connection limit of 0 means no limit, as in the upstream kernel datapath. "
        "The upstream userspace datapath allows no connection then."
    ),
    Paragraph("If the `ofport_request` of a new port is already in use, the port gets another number and keeps it."),
    Heading("OVS-OFCTL"),
    Paragraph(
        "`vlan_vid=5` means the same as `dl_vlan=5`. Upstream, it matches no packet unless it is written as "
        "`vlan_vid=0x1005`."
    ),
    Paragraph(
        "Flows are sent in batches of 32 KB. If the switch rejects one, the rest of its batch is still added, unless "
        "you use `--bundle`."
    ),
    Heading("OVS-MONITOR-IPSEC"),
    Paragraph(
        "The monitor writes files named `ovs-ipsec-…` under `/etc/swanctl`, including copies of the key and the "
        "certificates. It does not touch `ipsec.conf` or other connections."
    ),
    Paragraph("It never starts or restarts strongSwan. It picks up renewed certificates within 15 seconds."),
    Heading("RARE LIMITS"),
    Paragraph(
        "A host whose `ovn-controller` is down keeps its old tunnel keys. If such a key gets a new owner, the host's "
        "packets can reach the wrong port. Keys are reused after 32,767 new ports in one switch, or 2,047 with VXLAN. "
        "They can be reused sooner with `requested-tnl-key`, with upstream's `ovn-northd`, after a restore of the "
        "northbound database, or if a switch loses its `external_ids` while `ovn-northd` is down."
    ),
    Paragraph(
        "As in OVN, a VLAN tenant switch with a load balancer and ACLs drops routed TCP replies from other hosts. "
        "Attach the load balancer only to the router. The switch's own VMs may then lose access to its VIPs."
    ),
    Paragraph(
        "`ovn-sbctl chassis-del` of a running host is a short failure of that host, as in OVN. Its routers fail over "
        "and back, which can reset connections through their load balancers. "
        "Its backends are offline until they have passed their health checks again."
    ),
    Paragraph(
        "Separate transactions for networks that are joined only by a provider network can take effect in the opposite "
        "order, if the first names a new address set or port group. "
        "To move a filter between them, use one transaction, or `--wait=hv` for the first."
    ),
    Paragraph(
        "During a live migration without an `activation-strategy`, a distributed floating IP does not work from the "
        "time the VM runs on the target until `requested-chassis` changes, as in OVN."
    ),
    Paragraph(
        "If one of the two hosts of a live migration runs upstream's `ovn-controller`, the floating IP of the VM's "
        "virtual port can fail, as in OVN. It works again when the VM announces the address after the migration."
    ),
    Paragraph(
        "Port forwarding to a router's external address does not work for that router's own VMs if they have a "
        "centralized floating IP, as in OVN. They must use the backend's internal address. If the load balancer is "
        "also attached to a backend's switch, the router's other VMs may not reach that backend's floating IP on the "
        "forwarded port."
    ),
    Paragraph(
        "With `redirect-type=bridged`, stateful ACLs on a VLAN tenant network break centralized NAT and port "
        "forwarding from outside, as in OVN."
    ),
    Paragraph(
        "With `ovn-chassis-mac-mappings`, if several routers share one subnet of a provider network, a frame that one "
        "of them has routed on another host can arrive with the MAC address of another one."
    ),
)


def page() -> Page:
    """pyovn-differences(7)."""
    return Page("pyovn-differences", 7, "rare differences from OVN and Open vSwitch that no message reports", _PARTS)
