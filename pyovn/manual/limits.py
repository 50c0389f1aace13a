"""Generates pyovn-limits(7). The manual's pages of the diagnostic commands have their main limits."""

from __future__ import annotations

from pyovn.manual import features
from pyovn.manual.page import Entry, Heading, Page, Paragraph

_PARTS = (
    Heading("PYOVN WHY, CHECK AND PREVIEW"),
    Entry(
        "Physical switches",
        "Where the logical flows decide, they are assumed to deliver each frame to the right host only.",
    ),
    Entry(
        "The hosts' pipeline",
        "It needs bound ports. It runs at most 12 times for a table or a `must` line, and never for a `never` line or "
        "a preview's comparison.",
    ),
    Entry("Previews", "They count unknown as blocked, and follow connections to only the two addresses of `internet`."),
    Entry("The fix below a table", "It is only for the table's example packet, and is not tested."),
    Entry(
        "The test of a NetworkPolicy",
        "It adds a policy for each further backend of a Service, and `effect` says if one still fails. "
        "It covers only this node's policies.",
    ),
    Entry("The test of a cloud's NAT fix", "It uses one sample address from each public prefix that an ACL names."),
    Entry("Upstream's userspace datapath", "Its limit on recirculations is ignored."),
    Entry("Forged packets", "The line `opens` leaves out those that a localport could send."),
    Entry(
        "Health checks",
        "Under upstream's ovn-northd, a machine on a provider network can forge the MAC address of the health checks, "
        "and bypass that network's ACLs. A `never` line counts such packets.",
    ),
    Entry(
        "Newer releases",
        "The answer is unknown if a northbound row that matches the packet has a column, option or value that pyovn "
        "does not know. Southbound options are not examined.",
    ),
    Entry("Faults of this host", "Tables and `pyovn check` read only the databases, even on a host of the path."),
    Heading("THE OUTSIDE"),
    Entry(
        "Senders without a port",
        "Their packets enter where OVN routes their address, or else by the provider network nearest to the target. "
        "Of several such networks, the one with the sender's subnet is chosen. A public address that no subnet or "
        "route places nearer is treated like `internet`.",
    ),
    Entry(
        "Other zones",
        "With the databases of one zone, the routers of another look like ordinary machines, and a fix can open "
        "traffic there that `opens` does not list. The hosts' pipeline and transit routers do not cross zones.",
    ),
    Heading("DATABASES, FILES AND ARCHIVES"),
    Entry(
        "Finding the databases",
        "`metrics`, `observe`, `traffic` and `undo` do not search the places of Kolla-Ansible, ovn-kubernetes and "
        "MicroOVN. No command does if `OVN_RUNDIR` is set.",
    ),
    Entry(
        "Memory",
        "A gzipped database is refused if it has more than 2 GiB when unpacked. A smaller one is read into memory, "
        "where a crafted file can take many times its unpacked size. For a file that you do not trust, set a limit "
        "with `ulimit -v`. A file that needs more is then refused.",
    ),
    Entry(
        "Not compared",
        "Most `options` and `other_config`, DHCP, DNS, QoS, templates, and the other columns of NAT rules. Rows that "
        "`ovn-northd` may rightly skip, such as a route with BFD, unless they have flows. Ports that only the "
        "northbound database has, in a group such as `any`. `problems` and `check --watch` do not compare running "
        "servers. A preview needs no comparison, because it compiles the northbound rows.",
    ),
    Entry(
        "Copies of a zone",
        "Databases with one `NB_Global.name` are copies, unless a port of one is remote in the other. "
        "A southbound file belongs to the copy with the most similar path; nothing else shows its age.",
    ),
    Heading("PYOVN WHY --HISTORY"),
    Entry(
        "Hosts",
        "The log has no history of the hosts. Earlier states are tested without hosts, and then with the present ones. "
        "If a change has unbound a VM's port, the answer is only a list of recent transactions near the path.",
    ),
    Heading("PYOVN WHY --PROBE"),
    Paragraph("See pyovn-probes(7)."),
    Heading("PYOVN DOCTOR"),
    Entry(
        "OpenFlow flows",
        "With pyovn's `ovn-controller`, missing and modified flows are faults, and added ones get a note. Groups are "
        "not compared.",
    ),
    Entry(
        "Settings",
        "It reads them from `external_ids`, and ignores `system-id-override` files and settings for one chassis name.",
    ),
    Entry("VMs", "It assumes that a VM uses the MTU and routes that DHCP offers."),
    Entry("Clusters", "Only the leader notices a member that hangs or has lost power."),
    Entry(
        "--probe",
        "It probes the tunnels and path MTUs of at most 16 peers, the next hops of 8 gateway ports, and 8 gateways "
        "that DHCP names. A tunnel is probed only if it is not flow-based, if a local VM has a distributed router, and "
        "if the other host is in the same availability zone and has a port of that router or of its switches.",
    ),
    Heading("KUBE-OVN"),
    Paragraph("Without the southbound database, each of these patched features makes some answers unknown."),
    Entry(
        "Routes with policy=src-ip rank below other routes",
        "Packets that take such a route, and also match a route with a shorter prefix.",
    ),
    Entry(
        "ls_ct_skip_dst_lport_ips, skip_conntrack_dst_cidrs",
        "Packets to a VIP that is in one of the router's subnets, or in a prefix that the option lists.",
    ),
    Entry("ls_dnat_mod_dl_dst", "Packets to a VIP on a switch that has no router."),
    Entry("node_local_dns_ip", "Packets to the address in that option."),
    Entry("bcast_arp_req_flood=false", "ARP requests that a switch would flood."),
    Entry("version_compatibility of 22.03 or older", "All packets."),
    Entry(
        "A load balancer with prefer_local_backend, or on a router with several gateway ports",
        "Packets to that load balancer's VIPs.",
    ),
    Entry(
        "A router port with bfd-only",
        "Packets to that port's address, and packets that match a routing policy with BFD.",
    ),
    Entry(
        "A router port without a gateway chassis, on a switch with a physical network",
        "Packets from the physical network to the router, and packets that the router sends back into the same switch.",
    ),
    Heading("PYOVN OBSERVE"),
    Paragraph(
        "Samples are limited, so that one flood does not hide other senders' drops. Filters apply after these limits."
    ),
    Entry(
        "Drops",
        "Each second, 50 from one source address and 200 from all ports. "
        "From one port, or one logical port behind a Geneve tunnel, 100, or 50 that are not IP.",
    ),
    Entry(
        "New connections",
        "Each second, 50 from one port, or one logical port behind a Geneve tunnel, and 200 from all ports.",
    ),
)


def page() -> Page:
    """pyovn-limits(7)."""
    return Page(
        "pyovn-limits", 7, "the rarer limits of the tools, the lab and the gateways", (*_PARTS, *features.LIMITS)
    )
