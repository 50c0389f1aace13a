"""The metrics and special cases of features whose guides show only the usual use.

Other modules add them to their pages.
"""

from __future__ import annotations

from pyovn.manual.page import Entry, Heading, Paragraph

TRAFFIC = (
    Heading("METRICS"),
    Paragraph("""`pyovn metrics --traffic` exports these counters. A packet is new until its connection has had a
        reply. Bytes include the Ethernet header, but no tunnel header."""),
    Entry(
        "ovn_port_packets_total, ovn_port_bytes_total",
        "All frames that a port sends, even if they are dropped later, and the frames that are delivered to it.",
    ),
    Entry("ovn_port_security_dropped_packets_total", "Packets from or for a port that fail its `port_security`."),
    Entry(
        "ovn_port_policed_packets_total",
        "Frames from a port that its ingress policing drops. Upstream's switch counts them only with DPDK.",
    ),
    Entry(
        "ovn_gateway_port_packets_total, ovn_gateway_port_bytes_total",
        "Unicast frames for a router or its floating IPs, and all frames that it sends to the physical network.",
    ),
    Entry(
        "ovn_floating_ip_packets_total, ovn_floating_ip_bytes_total",
        "IP packets for and from a floating IP, even if an ACL drops them later.",
    ),
    Entry(
        "ovn_vip_new_packets_total, ovn_backend_new_packets_total",
        "The new packets to a VIP, and those that it has sent to each backend. With upstream's switch, the "
        "backends of a VIP that has more than 400 are not counted.",
    ),
    Entry(
        "ovn_acl_packets_total, ovn_acl_new_packets_total",
        "The packets that an ACL has decided, and the new ones that it has allowed. Replies of tracked connections"
        " do not count.",
    ),
    Entry(
        "ovn_qos_packets_total, ovn_qos_dropped_packets_total",
        "The packets that match a QoS rule with a rate limit, and those of them that the limit drops.",
    ),
    Heading("PORTS"),
    Paragraph("""A GSO packet counts once, with one header."""),
    Paragraph("""VMs, containers and local ports such as Neutron's metadata port have counters. A virtual port's
        packets count for its parent."""),
    Paragraph("""A `localnet` port has counters too. There, `in` means from the physical network, and each host
        counts the broadcasts that it receives."""),
    Paragraph("""During a live migration, packets for the VM can be delivered on both hosts. Each copy counts."""),
    Heading("GATEWAY PORTS AND FLOATING IPS"),
    Paragraph("""A gateway port has the tenant of its router's interfaces, if they agree."""),
    Paragraph("""The gateway ports are the distributed gateway ports and the ports of gateway routers, if their
        switch has a `localnet` port."""),
    Paragraph("""With `gateway_mtu`, the router's "packet too big" errors count as `in` too. Upstream's userspace
        switch then also counts the router's own packets two or four times."""),
    Paragraph("""A floating IP is a NAT rule of the type `dnat_and_snat`. SNAT rules and port forwardings have no
        bytes of their own; their packets count for the gateway port."""),
    Paragraph("""On a gateway router, which has `options:chassis`, only a stateless floating IP has the direction
        `out`. The flows cannot tell the replies of the others apart."""),
    Paragraph("""A packet from a VM to a floating IP or VIP of its own router can turn around at the gateway port.
        It then counts as `in` there, but not as `out`."""),
    Paragraph("""If the VM is also a backend of the router's load balancer, its packets from the backend's L4 port
        do not count for its floating IP."""),
    Paragraph("""`out` includes the packets that a rule's `match`, `allowed_ext_ips` or `exempted_ext_ips` leaves
        untranslated."""),
    Paragraph("""Connection tracking can join fragments, which then count as one packet."""),
    Heading("LOAD BALANCERS"),
    Paragraph("""A switch's load balancer counts on the client's host, and a router's on the gateway."""),
    Paragraph("""A repeated SYN counts as a new packet again, and so does each datagram of a UDP stream that gets no
        reply. Only upstream's userspace switch counts these once."""),
    Paragraph("""A load balancer with `use_stateless_nat` on several gateway ports has no connections, and so no
        counters."""),
    Heading("ACLS"),
    Paragraph("""A packet counts for only one ACL of each direction and tier. If several with the same priority
        match it, any of them may get the count. So an ACL without packets may merely be covered by another
        one."""),
    Paragraph("""An ACL whose match names no port also counts the packets from and for the switch's router ports,
        including replies."""),
    Paragraph("""A `to-lport` ACL counts a multicast once for each receiver."""),
    Paragraph("""With `persist-established`, only the packets that open a connection count."""),
    Heading("ROWS THAT SHARE A COUNTER"),
    Paragraph("""The flows cannot tell apart the ACLs of one switch with the same direction, tier, priority, match
        and action."""),
    Paragraph("""The same holds for the backends of VIPs that have the same list of backends. The VIPs themselves
        are counted apart."""),
    Paragraph("""It also holds for the direction `out` of floating IPs with the same logical IP."""),
    Paragraph("""Such rows get one series with the label `shared="true"`. Its other labels list the values of all
        rows, separated by commas."""),
    Paragraph("""Equal ACLs can be recognized only with the northbound database. Without it, all their packets count
        for one of them, even if they are on different switches."""),
    Heading("CHANGES BETWEEN TWO SCRAPES"),
    Paragraph("""The exporter reads the switch at each scrape, so a change can make it miss packets of one
        interval."""),
    Paragraph("""Packets between the last scrape and a flow's removal are missing."""),
    Paragraph("""If a flow is deleted and added again in the middle of a scrape, up to as many packets as the old
        flow had can be missing."""),
    Paragraph("""If a flow passes from one row to another, as when an ACL is replaced by one with the same match,
        its packets of that interval count for neither. A restart of pyovn's `ovn-controller` can do the same to
        backends."""),
    Paragraph("""If a row's tenant changes, the packets of that interval count for neither tenant."""),
    Paragraph("""In `pyovn traffic`, a flow that directly replaces another keeps that flow's counts. After a restart
        of pyovn's `ovn-controller`, a backend can likewise show the counts of another. The exporter leaves such
        counts out."""),
)
MAP = (
    Heading("METRICS"),
    Paragraph("The server has these metrics for Prometheus at `/metrics`."),
    Entry("ovn_database_connected{database}", "Whether the database is reachable."),
    Entry(
        "ovn_configuration_number{at}",
        "The latest configuration number (`nb_cfg`) in the northbound database, in the southbound database, and on"
        " all hosts.",
    ),
    Entry(
        "ovn_chassis_info{chassis, hostname}, ovn_chassis_ports{chassis}", "The hosts, and the number of ports on each."
    ),
    Entry(
        "ovn_chassis_configuration_number{chassis}, ovn_chassis_configuration_timestamp_seconds{chassis}",
        "The configuration number that a host has applied, and when it did.",
    ),
    Entry("ovn_logical_switches, ovn_logical_routers, ovn_ports{state}", "The size of the logical network."),
    Entry("ovn_problems{table, kind}", "Northbound rows that are invalid (`mistake`) or have no effect yet (`idle`)."),
    Entry(
        "ovs_interface_receive_bytes_total{device, port} and others",
        "Traffic, drops and errors of this host's interfaces.",
    ),
)
CNI = (
    Heading("COMMANDS OF THE CONTAINER RUNTIME"),
    Entry(
        "ADD",
        "Creates a veth pair and a logical port with port security. It waits until this host has installed the port's "
        "flows, but does not wait for other hosts.",
    ),
    Entry("DEL", "Removes the veth pair and the port, also after a failed ADD. It needs the northbound database."),
    Entry("GC", "Removes this host's attachments that the runtime no longer lists."),
    Entry(
        "CHECK",
        "Compares the devices, routes and ports with the result of ADD, and checks the daemons. It examines no ACLs "
        "or tunnels.",
    ),
    Entry(
        "STATUS",
        "Fails if the host, the configuration or a full subnet prevents an ADD. It can miss a stopped `ovn-northd`.",
    ),
    Heading("ERROR CODES"),
    Paragraph("The plugin adds three codes to those of the specification."),
    Entry("100", "A name or an address is already in use."),
    Entry("101", "A database has rejected a transaction."),
    Entry("102", "CHECK has found a difference."),
    Heading("ADDRESSES, ROUTES AND NAMES"),
    Paragraph("""The field `ipam` is not supported. You can request an IP or MAC address in three ways, of which the
        first wins: the capabilities `ips` and `mac`, the keys `ips` and `mac` in `args.cni`, and `IP` and `MAC` in
        `CNI_ARGS`."""),
    Paragraph("""A container ignores router advertisements. If it is attached to several networks, it keeps the
        default routes of the first one."""),
    Paragraph("""The logical port has the container's name in `external_ids:cni-name`. For a pod, that value is
        `NAMESPACE/POD`, and the DNS name is `POD.NAMESPACE`."""),
    Heading("CLEANING UP"),
    Paragraph("""`ovn-cni reclaim` deletes a port only if its veth pair is gone and the port is not `up`. So running
        containers keep their ports, even while the daemons are down."""),
    Paragraph("""A host reclaims only the ports that carry its present chassis name. After a host was removed or
        renamed, find its ports with `ovn-nbctl find Logical_Switch_Port external_ids:cni-chassis=CHASSIS`, and
        delete them with `ovn-nbctl lsp-del`. Then run `ovn-cni reclaim`, which deletes their DNS names."""),
    Paragraph("""The field `hostGateway` creates a device `gw-SWITCH` on the host. That device stays after the last
        container is gone. To remove it, run `ip link del gw-SWITCH` and then `ovn-cni reclaim`."""),
)
LIMITS = (
    Heading("A COPY OF A CLOUD IN THE LAB"),
    Paragraph("""VMs cannot start on a broken host. So the lab starts a host's VMs before it runs a command that may
        break the host. Examples are `stop HOST DAEMON`, `links HOST down`, and `systemctl stop` or `ovs-vsctl set`
        in the host's shell. A command that may cut off the databases on `central` starts all VMs. A program that
        changes a host through the lab's sockets starts none."""),
    Heading("GATEWAYS THAT YIELD OR COPY CONNECTIONS"),
    Paragraph("""A standby installs a port's flows only when it takes over, if it is an external port or has
        `redirect-type=bridged`. So it does for some routers if more than 30 pairs of a gateway and a set of physical
        networks come before it in their groups, counting itself."""),
    Paragraph("""A veth in a Linux bridge counts as a guest's port, and not as a NIC."""),
    Paragraph("""A gateway whose `ovn-controller` has restarted without the southbound database neither yields nor
        returns."""),
    Paragraph("""Connections that begin while two gateways are both active, as during a partition, can break."""),
    Paragraph("""An ARP probe has a source in 169.254.255.0/24. A next hop that ignores it gets one from 0.0.0.0 with
        the hardware type of IEEE 802, which systemd-networkd does not take for a conflict with its address. A next hop
        that later begins to ignore the first kind counts as dead for ten minutes, or until `ovn-controller` restarts.
        Only Linux has been tested as the next hop."""),
    Paragraph("""A router's connections are not copied if its ports are active on different gateways, or if it
        shares a conntrack zone (`snat-ct-zone`)."""),
    Heading("OTHER RELEASES OF OVN"),
    Paragraph("""Under the next release's `ovn-northd`, `ovn-controller` answers no ARP requests for EVPN. It accepts
        logical pipelines of up to 98 ingress and 78 egress tables."""),
    Paragraph("""`ovn-northd` does not wait for an old host that left before `ovn-northd` started."""),
    Paragraph("""With multicast snooping, a host's VMs miss their groups' traffic after `ovn-controller` is replaced,
        until the next query. The same happens after any restart."""),
    Heading("BACKENDS ON DEAD HOSTS"),
    Paragraph("""A witness does not count if the backend's host reports the same session as down, or has applied a
        newer `nb_cfg` than the witness. So a host that has lost only its tunnels keeps its backends, if it runs
        pyovn's `ovn-controller`."""),
)
