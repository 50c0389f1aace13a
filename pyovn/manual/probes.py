"""Generates pyovn-probes(7). The guide `docs/guides/probe.md` shows how to use probes."""

from __future__ import annotations

from pyovn.manual.page import Entry, Heading, Page, Paragraph

_PARTS = (
    Heading("PACKETS"),
    Paragraph("The question of `pyovn why --probe` decides which packet is sent, and what a yes needs."),
    Entry("VM TARGET, VM TARGET icmp", "A ping. A yes needs its reply."),
    Entry(
        "VM TARGET tcp/PORT",
        "A TCP SYN. A yes needs a SYN-ACK. A reset from the target counts too, and the answer then says that the port "
        "is closed.",
    ),
    Entry("VM TARGET udp/53", "A DNS query. A yes needs any DNS reply."),
    Entry("VM dns", "A query to the first usable server that DHCP names. A yes needs a reply without an error."),
    Entry("VM dns NAME", "A query for the name, in DHCP's domain. A yes needs an address."),
    Entry(
        "VM dhcp",
        "A DHCP discovery, and a DHCPv6 solicitation if the VM needs one. A yes needs an offer, and no other machine "
        "may answer ARP for the offered IPv4 address.",
    ),
    Entry("VM metadata", "A TCP SYN to the metadata service's IPv4 address. A yes needs a SYN-ACK."),
    Paragraph("An ICMP error, or a reset that OVN itself sends, never counts as a reply."),
    Paragraph(
        "A small ping or SYN is followed by one of the VM's full MTU. If an ICMP error asks for smaller packets, the "
        "probe obeys it, as the guest would."
    ),
    Paragraph(
        "Before a yes, the sender itself is tested. A guest must answer an ARP request for its address, with its "
        "port's MAC address. If the sender is this host's own port, the kernel must route the traffic through it."
    ),
    Heading("QUESTIONS TO THIS HOST"),
    Paragraph("These send nothing, and work with upstream's daemons too."),
    Entry(
        "The packet is lost in ovs-vswitchd",
        "`ofproto/trace` follows it through all bridges and recirculations. That shows the bridge and the flow. For a "
        "flow of OVN, it also shows the logical flow and its row.",
    ),
    Entry(
        "It takes a path that the databases do not predict",
        "The same trace shows the real path, and the row at which it turns off, such as a load balancer's affinity.",
    ),
    Entry(
        "It enters or leaves the host's own IP stack",
        "pyovn reads `ip route get`, `rp_filter`, the forwarding setting, and the chains of nftables or iptables. They "
        "show a missing or wrong route, the reverse path filter, and the chain that drops or rejects the packet.",
    ),
    Entry(
        "It leaves by a provider bridge",
        "The host's own addresses show a device that has the address of a router or VM.",
    ),
    Heading("TESTS OF SINGLE HOPS"),
    Paragraph("If no reply comes, further probes depend on how far the packet got."),
    Entry(
        "It was delivered to a local VM",
        "An ARP request goes straight to the VM's device. That shows a guest that is down, or has another IP or MAC "
        "address.",
    ),
    Entry(
        "It was sent into a tunnel",
        "One ping goes through the tunnel to the other host's instance of the router, and one to that host. They show "
        "a tunnel that is dead in either direction, an absent host, a NAT between the hosts, or the chain of this "
        "host's firewall that drops the packets.",
    ),
    Entry(
        "It was sent out of an uplink",
        "ARP requests ask for the next hop, from the router's or VM's MAC address and from the NIC's own. They show "
        "a missing VLAN or next hop, a hypervisor that filters MAC addresses, a stale or wrong static MAC binding, or "
        "a second owner of the address.",
    ),
    Heading("SAFETY"),
    Paragraph("These rules apply to `pyovn why --probe` and to `pyovn doctor --probe`."),
    Entry(
        "Targets",
        "A probe has one sender, one target and one port. Groups, port ranges and other UDP services are refused. Its "
        "packets go only to that target, to the hops of its path, and to the sender's own guest. `internet` means "
        "1.1.1.1 or 2606:4700:4700::1111.",
    ),
    Entry(
        "Connections",
        "It completes no TCP connection, and resets one that the target has accepted. A DHCP discovery changes no "
        "lease. It chooses a source port that no tracked connection of the VM, or of its routers on this host, is "
        "using.",
    ),
    Entry(
        "Addresses",
        "It uses the VM's own addresses. The guest receives the replies, and ignores them. It sends from the MAC "
        "address of a VM or router only on the host that has that port, so physical switches learn nothing wrong. It "
        "sends no ARP request from an IP address for which another machine answers, because that would take the "
        "other machine's traffic.",
    ),
    Entry(
        "Side effects",
        "It has only those of the VM's own traffic: MAC addresses are learned, and a load balancer with affinity "
        "remembers its choice.",
    ),
    Entry(
        "--capture",
        "It sends nothing. The kernel passes it only the packets with the question's addresses and port, and the ICMP "
        "errors and ARP or ND about them. It shows no payload, and ends at most 8 seconds after the first packet.",
    ),
    Heading("LIMITS"),
    Entry(
        "The guest",
        "A probe enters `ovs-vswitchd` behind the VM's device. It does not test the guest's routes, firewall, ingress "
        "policing or checksum offload; `--capture` does.",
    ),
    Entry(
        "NAT",
        "A trace does not see real connections. If a reply passes through NAT, pyovn can follow it only as far as the "
        "router that does the NAT.",
    ),
    Entry(
        "Firewalls",
        "A chain is named only if it certainly drops or rejects the packet. The host's own NAT rules are not followed.",
    ),
    Entry(
        "Captures",
        "A capture cannot tell an idle TCP connection from one whose large replies are lost on an earlier hop. So it "
        "answers yes only after a reply of the full size, after the connection's end, or on the target's host. Away "
        "from the sender's host, it answers yes only for TCP, whose sender acknowledges the reply.",
    ),
    Entry(
        "Large replies",
        "A TCP probe tests them only if the target is one VM that answers pings. Otherwise the answer says so.",
    ),
    Entry(
        "Occasional loss",
        "A probe waits two seconds in all, and uses one source port. So a yes does not rule out occasional loss. "
        "Random loss, one bad path in the physical network, or a very long delay can give a no that wrongly blames "
        "the size or the tunnel. Repeat the probe to tell these apart.",
    ),
    Entry(
        "Backends",
        "Only a load balancer is tried from eight source ports, which may miss one of many backends or routes. A ping "
        "takes only one of them.",
    ),
    Entry(
        "Routes of the host",
        "A host that routes its own provider subnet through OVN is not recognized. Compare `ip route get` with the "
        "bridge's addresses.",
    ),
    Entry(
        "Other hosts",
        "With upstream's database server, a probe cannot tell that another host has lost its southbound connection. "
        "If a new VM's port stays unbound, run `pyovn doctor` on its host.",
    ),
    Entry(
        "Devices",
        "The sender needs a kernel device, so vhost-user ports cannot send. "
        "Replies that a NIC offloads are not captured.",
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
    Entry("Services", "It sends no router solicitation, and asks the metadata service only by IPv4."),
)


def page() -> Page:
    """pyovn-probes(7)."""
    return Page("pyovn-probes", 7, "the packets that probes send, their safety and their limits", _PARTS)
