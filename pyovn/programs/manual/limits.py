"""Generates pyovn-limits(7). The manual's pages of the diagnostic commands have their main limits."""

from __future__ import annotations

from pyovn.programs.manual.page import Entry, Heading, Page, Paragraph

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
    Entry(
        "Copies of a zone",
        "Databases with one `NB_Global.name` are copies, unless a port of one is remote in the other. "
        "A southbound file belongs to the copy with the most similar path; nothing else shows its age.",
    ),
    Heading("PYOVN WHY --HISTORY"),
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
    Entry(
        "Devices",
        "The sender needs a kernel device, so vhost-user ports cannot send. "
        "Replies that a card offloads are not captured.",
    ),
    Entry(
        "IPsec",
        "Encrypted tunnel packets are not captured, so an answer does not say whether the probe has "
        "entered the tunnel.",
    ),
    Entry(
        "Bonds",
        "No request is sent from the MAC address of a bond's member, so a filter of MAC addresses looks like a "
        "dead next hop.",
    ),
    Entry(
        "Zones",
        "It reads the databases of one availability zone. Give a target in another zone by its address; "
        "no host there waits.",
    ),
    Entry(
        "Backends",
        "Eight source ports are tried, which may miss one of many backends or routes. A ping takes only one of them.",
    ),
    Entry("Services", "It sends no router solicitation, and asks the metadata service only by IPv4."),
    Heading("PYOVN DOCTOR"),
    Entry(
        "Settings",
        "It reads them from `external_ids`, and ignores `system-id-override` files and settings for one chassis name.",
    ),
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
    return Page("pyovn-limits", 7, "the rarer limits of the diagnostic commands", _PARTS)
