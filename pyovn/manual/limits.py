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
    Entry(
        "Sessions of hosts",
        "A missing session proves nothing while another client copies the whole database, as a relay, a backup server "
        "and a host with `ovn-monitor-all` do.",
    ),
    Entry("Removals", "At most 15 are tried. Port security, members of groups and VLANs are never removed."),
    Entry("Forged packets", "The line `opens` leaves out those that a localport could send."),
    Entry(
        "Health checks",
        "Under upstream's ovn-northd, a machine on a provider network can forge the MAC address of the health checks, "
        "and bypass that network's ACLs. A `never` line counts such packets.",
    ),
    Entry(
        "Flows that do not parse",
        "They make the answer unknown. A mistyped match in a release that pyovn knows does not, because "
        "`ovn-controller` ignores it too.",
    ),
    Entry(
        "Newer releases",
        "The answer is unknown if a northbound row that matches the packet has a column, option or value that pyovn "
        "does not know. Southbound options are not examined.",
    ),
    Entry(
        "The pairs of a preview",
        "Only the pairs whose packets can match a changed row are compared. Tenants behind SNAT see each other only "
        "as their NAT addresses. So a rule involves other tenants only if it applies to outgoing traffic, or if it "
        "admits these addresses to a floating IP.",
    ),
    Entry(
        "Port bindings under --check",
        "If a change alters port bindings, only one connection of a `must` line is tested in the hosts' pipeline.",
    ),
    Entry("Faults of this host", "Tables and `pyovn check` read only the databases, even on a host of the path."),
    Entry("Shared names", "An answer about one packet may show such a name without its ending `~ID`."),
    Heading("THE OUTSIDE"),
    Entry(
        "Senders without a port",
        "Their packets enter where OVN routes their address, or else by the provider network nearest to the target. "
        "Of several such networks, the one with the sender's subnet is chosen. A public address that no subnet or "
        "route places nearer is treated like `internet`.",
    ),
    Entry(
        "Fixed addresses",
        "A sender outside uses the target's floating IP, unless you name an address to which a route of the "
        "`--outside` file leads.",
    ),
    Entry(
        "Routes between VMs",
        "If traffic between two VMs needs a physical route that you have not described, the answer is unknown. If "
        "the target is a private address behind a logical router, it is no, and `depends` says that no route is "
        "assumed.",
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
    Entry("Isolated servers", "A server that is cut off from its cluster is refused, because its data may be old."),
    Entry(
        "Archives",
        "One is refused if it has more than 64 GiB when unpacked, a million members, 8 levels of nesting, 16 GiB of "
        "databases, or 2 GiB in one database. Links, sparse files and damaged databases are skipped. So are xz files "
        "that need more than 256 MiB of memory, and zip files whose list of members has more than 128 MiB. The "
        "collectors' layouts are tested with generated archives.",
    ),
    Entry(
        "Memory",
        "A gzipped database is refused if it has more than 2 GiB when unpacked. A smaller one is read into memory, "
        "where a crafted file can take many times its unpacked size. For a file that you do not trust, set a limit "
        "with `ulimit -v`. A file that needs more is then refused.",
    ),
    Entry(
        "The newest copy",
        "Among the members of one cluster, it is the one whose log has all committed entries, and then the highest "
        "term and index. Otherwise it is the one with the latest change. `--history` and previews use only committed "
        "entries.",
    ),
    Entry(
        "Databases out of use",
        "A Kubernetes node may still have the files of a former central database. These are left out if databases "
        "that are at least a day newer serve all their nodes. Any other database of that age is used, with a note. "
        "The nodes of a database are found from ovn-kubernetes's management ports, or else from its gateway routers.",
    ),
    Entry(
        "Compared between northbound and southbound",
        "Switches, routers and ports, with their types, addresses, port security and `enabled`. ACLs, and the members "
        "of port groups and address sets. Static routes and policies, with their next hops. The addresses, `match` "
        "and address sets of NAT rules. VIPs and backends. Global options such as `default_acl_drop`, and a file's "
        "`nb_cfg`. For a lost packet, the router and localnet ports on the rest of its way are compared too.",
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
    Entry("Without the option", "Only the states before the last eight transactions near the path are tested."),
    Entry(
        "Changes by daemons",
        "If the connection broke when a BFD status or a route of `ovn-ic` changed, pyovn names a user's transaction "
        "near the path from the 15 seconds before. This is a guess, and is not tested.",
    ),
    Entry(
        "Faults in another zone",
        "If the traffic passes as far as this zone shows, pyovn names the last change of its path. This is a guess, "
        "and is not tested.",
    ),
    Entry(
        "Long logs",
        "Above 64 transactions, it tests a sample of the states and bisects. "
        "It can then miss a short period in which the traffic passed, and says so.",
    ),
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
    Entry("Files", "The check `database files` needs `--sb`. The time limit for daemons does not apply to files."),
    Entry("VMs", "It assumes that a VM uses the MTU and routes that DHCP offers."),
    Entry("Clusters", "Only the leader notices a member that hangs or has lost power."),
    Entry("Central nodes", "One without `ovn-northd` has a fault, unless it is a cluster member."),
    Entry(
        "--probe",
        "It probes the tunnels and path MTUs of at most 16 peers, the next hops of 8 gateway ports, and 8 gateways "
        "that DHCP names. A tunnel is probed only if it is not flow-based, if a local VM has a distributed router, and "
        "if the other host is in the same availability zone and has a port of that router or of its switches.",
    ),
    Entry(
        "Firewalls",
        "A chain is named only if all rules before its verdict match on addresses, ports, devices and connection "
        "states. Of iptables, only the table `filter` is read.",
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
