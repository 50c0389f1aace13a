"""Generates pyovn-differences(7). docs/reference/limits.md has the common cases."""

from __future__ import annotations

from pyovn.manual.page import Entry, Heading, Page, Paragraph

_PARTS = (
    Heading("DESCRIPTION"),
    Paragraph(
        "Each entry names a case, and says first what pyovn does. "
        "The manual has the common differences and the main limits."
    ),
    Heading("OVN-NORTHD"),
    Entry(
        "A VM with a distributed dnat_and_snat rule is a backend of the router's load balancer",
        "It answers at both addresses. In OVN, the NAT address does not answer on the backend's port.",
    ),
    Entry(
        "A VIP without a port is also an SNAT address",
        "Outgoing connections work. In OVN, outgoing connections of the load balancer's protocol get no replies.",
    ),
    Entry(
        "With redirect-type=bridged, a VM behind centralized NAT connects to a NAT address of the same router",
        "The connection works. In OVN, the source is not translated, and the connection fails.",
    ),
    Entry(
        "A VM probes for its own IPv4 address, which a NAT rule maps to itself",
        "The router does not answer. In OVN, the router answers, and the VM sees an address conflict.",
    ),
    Entry(
        "A UDP backend sends a fragmented reply through a distributed gateway port",
        "The reply gets the VIP as its source, unless the load balancer is `distributed` or stateless, or has "
        "`skip_snat` or forced SNAT. In OVN, the reply leaves with the backend's address.",
    ),
    Entry(
        "You create a Learned_Route for a router without dynamic-routing",
        "The row is deleted at once. In OVN, the route applies until the next recomputation deletes it.",
    ),
    Entry(
        "DHCP options set a netmask",
        "The reply has that netmask. In OVN, the reply also has the netmask of `cidr`, and clients may use either.",
    ),
    Paragraph(
        "Once the network has had a host, tunnel keys are assigned in a cycle, so that a key is not reused at once. "
        "The position is in `external_ids:ovn-last-tunnel-key` of `NB_Global` and of each switch and router. "
        "These also have their own key in `ovn-tunnel-key`. Upstream's `ovn-northd` ignores both."
    ),
    Paragraph(
        "New switches and routers get keys of at most 4,095, which VXLAN can carry, while there are fewer than about "
        "3,500 of them. The keys 252 to 255 are assigned last, because dynamic routing cannot use those routing tables."
    ),
    Paragraph(
        "The keys of a switch's ports cycle up to 32,767 unless a host uses VXLAN. So if the first such host joins "
        "after a switch has had 2,047 ports, the newer ports need a `requested-tnl-key`. `pyovn problems` names them."
    ),
    Paragraph("When a tunnel key is reused, its new owner never inherits the previous owner's FDB rows."),
    Paragraph("`BFD.chassis_name` changes when the gateway moves to another chassis."),
    Paragraph(
        "Stateless NAT for IPv4 also translates the packet that an ICMP error quotes, if all hosts run pyovn's "
        "`ovn-controller`. `options:stateless_icmp_helper=false` of the NAT rule turns that off."
    ),
    Paragraph("The DHCP relay forwards the requests of clients that are rebinding."),
    Paragraph("`options:dhcpv4_primary_ip` of a router port chooses the DHCP relay's address, as in OVN after 26.03."),
    Entry(
        "A route or policy has a link-local next hop and no output_port",
        "It uses a port that leads to a physical network, preferably one with gateway chassis, and "
        "`ovn-nbctl problems` reports it. OVN uses an arbitrary port.",
    ),
    Paragraph(
        "Each IPv6 next hop of a static route has its own flow for neighbor solicitations, as in release 26.03.2, "
        "whose `ovn-controller` needs it."
    ),
    Paragraph(
        "A delegated prefix is removed from `ipv6_prefix` and from router advertisements when you remove "
        "`options:prefix` or the router's last `options:prefix_delegation`. With pyovn's `ovn-controller`, it is also "
        "removed when its lease ends. A restarted `ovn-controller` or a new gateway does not know the lifetime, and "
        "keeps the prefix until the DHCPv6 server answers."
    ),
    Paragraph(
        "`ovn-northd` and `ovn-ic` lack `--options`. They and `ovn-controller` lack `--dump-inc-proc-graph`, because "
        "they have no fixed graph of nodes. Upstream's daemons print a list for these options, and exit."
    ),
    Heading("OVN-CONTROLLER"),
    Entry(
        "ovn-northd 24.03 uses ct_label.blocked and similar fields, because the network has a VTEP gateway",
        "Installs these flows. Upstream's 26.03 no longer knows the fields, and leaves the flows out.",
    ),
    Entry(
        "system-id, ovn-encap-ip or ovn-encap-type is removed while it runs",
        "Keeps working with the last values of all removed settings, until those three are set again. If it starts "
        "without them, it leaves the flows and ports as they are. Upstream keeps its flows, but stops updating them.",
    ),
    Entry(
        "Several routers share a provider network, and a frame arrives from another host's address in "
        "ovn-chassis-mac-mappings",
        "Restores the MAC address of the router port to which the frame was redirected (`redirect-type=bridged`), or "
        "else of the one on the destination's subnet. If several ports or none fit, it prefers ports without a gateway "
        "chassis, and then the lowest MAC address. Upstream uses one arbitrary router for all frames.",
    ),
    Entry(
        "A new interface appears",
        "Sets `ovn-installed` only after the southbound database has accepted the port binding.",
    ),
    Entry(
        "A port with parent_name has a requested-chassis other than its parent's host",
        "Binds it with its parent. Upstream leaves it unbound.",
    ),
    Entry(
        "A port with parent_name is bound",
        "Sets `up` only when the switch has that port's flows, in addition to its parent's.",
    ),
    Entry(
        "Port_Binding.up is empty",
        "Sets it when the port is ready. Upstream leaves that to `ovn-northd`, in case it is too old to "
        "know the column.",
    ),
    Entry(
        "A change needs new patch ports or tunnels",
        "Reports `nb_cfg` only when they exist, so `--wait=hv` waits for the host's database too.",
    ),
    Entry(
        "An interface is removed, or gets another iface-id, while the southbound database is unreachable",
        "Removes the interface's flows immediately.",
    ),
    Entry(
        "The last port of a logical switch leaves the host, or a gateway router does",
        "Removes the flows and conntrack zones of the datapaths that are no longer local immediately, rather than at "
        "the next `recompute`.",
    ),
    Entry(
        "A port or datapath disappears while the host waits for southbound rows, or is missing after a reconnection or "
        "a new Chassis row",
        "Keeps its conntrack zone for up to 20 seconds, in case it returns. If the database is empty, or the host's "
        "gateway groups lack the new row, that time begins when `ovn-northd` has corrected it.",
    ),
    Entry(
        "The southbound database has no SB_Global row",
        "Keeps its flows, as upstream does, and logs the reason. It registers its chassis only when that row exists.",
    ),
    Entry(
        "The host is not a member of an HA chassis group",
        "Does not download the group's `ref_chassis`. "
        "A host therefore has two or three monitors of the southbound database. With `ovn-monitor-all` on upstream's "
        "`ovsdb-server`, it does download the column, because that costs this server less.",
    ),
    Entry("A packet has a wrong IP version or length", "Sends no reply."),
    Entry(
        "The row of a route's BFD session says up when ovn-controller starts",
        "Keeps that status for one detection time, at least 3 seconds. "
        "If the next hop has not answered by then, it writes `down`.",
    ),
    Entry(
        "A gateway joins its HA chassis groups, as after a clean restart",
        "Starts BFD with compute hosts and with gateways of lower priority only when the switch has the flows of its "
        "routers, so the standby gateway keeps the traffic until then, provided that it has a BFD session "
        "with a third host.",
    ),
    Entry(
        "A gateway regains contact with a backup gateway",
        "Repeats its gratuitous ARPs, even without the southbound database, because the backup may have announced the "
        "same addresses.",
    ),
    Entry("A BFD packet for a route has a TTL other than 255", "Ignores it (RFC 5881, section 5)."),
    Entry(
        "Packets wait for the MAC address of a next hop",
        "Buffers 32 packets for each next hop. It falls back to OVN's 4 when very many next hops are unresolved.",
    ),
    Entry(
        "Many ports of a provider network come up at once",
        "Sends all gratuitous ARPs to the physical network. Copies to the other ports of the same host are limited to "
        "a burst of 16, and then two a second. This takes one additional OpenFlow flow for each provider network.",
    ),
    Entry(
        "A VM claims a virtual port during the backoff after the previous claim",
        "Asks the VM for the address by ARP or ND when the backoff ends, and binds the port if it answers. "
        "Upstream drops the claim.",
    ),
    Entry(
        "A neighbor does not answer two unicast probes for its ageing MAC binding",
        "Sends the following probes by broadcast, which finds a changed MAC address.",
    ),
    Entry("ovn-match-northd-version is set", "Accepts an `ovn-northd` of both 26.03.2 and 26.03.3."),
    Entry("DNS replies", "Never sets the AD (authenticated data) flag."),
    Entry(
        "DNS names with ovn-owned",
        "Answers a query for another type, such as MX, TXT or HTTPS, with an empty reply. Upstream passes it on to the "
        "guest's DNS server.",
    ),
    Entry(
        "IGMP and MLD",
        "Creates no rows for groups that are always flooded (224.0.0.0/24, ff02::1). IGMP queries carry the router "
        "alert option. Queries state a robustness of 2, and MLD queries go to 33:33:00:00:00:01, where upstream uses "
        "33:33:00:00:00:00.",
    ),
    Entry(
        "Log messages caused by packets, other than ACL logs",
        "Logs at most 100 of each kind a minute, until you run `vlog/disable-rate-limit`.",
    ),
    Entry("inc-engine/show-stats, inc-engine/clear-stats", "Not supported."),
    Entry(
        "Two ports of a switch have the same MAC or IP address",
        "A port that is bound to a chassis gets the packets. If both are bound, the port whose flows reached the host "
        "first gets them.",
    ),
    Entry(
        "Several interfaces have the same iface-id",
        "The interface with the highest OpenFlow port number is used, which is usually the newest.",
    ),
    Entry(
        "An address set has a member that is not an address",
        "The member is logged and skipped. The other members apply.",
    ),
    Entry("A MAC address is learned on both a VM's port and a localnet port", "The VM's port keeps it."),
    Entry(
        "The chassis name is set in several places",
        "`--chassis` takes precedence, then the file `system-id-override` in `$OVN_SYSCONFDIR` (default `/etc`), then "
        "`external_ids:system-id`.",
    ),
    Paragraph(
        "Open vSwitch before 3.3 gets no flush that selects connections by mark or label. Upstream sends those, and "
        "Open vSwitch 3.1.0 then flushes without the filter."
    ),
    Heading("OVSDB-SERVER"),
    Paragraph(
        "An invalid remote on the command line or in the configuration file ends the start. Upstream's server logs it, "
        "and runs without it. `--remote=pfd:FD` serves an inherited socket, as in Open vSwitch 4.0."
    ),
    Paragraph(
        "A client with an RBAC role cannot take locks on a server of the southbound database. On upstream's server, a "
        "host can take the lock of `ovn-northd` or `ovn-ic`, and so stop that daemon."
    ),
    Paragraph(
        "A database file is compacted when it exceeds 10 MiB and has doubled since its last compaction. Upstream also "
        "compacts about once a day, which would erase the log that `pyovn undo` reads. So a file keeps its size "
        "after most rows were deleted, until you run `ovsdb-server/compact`."
    ),
    Paragraph(
        "Under `ovn-ctl`, a standalone southbound server keeps recent transactions (`--keep-history`), so that a host "
        "whose connection was cut gets only the changes that it missed."
    ),
    Paragraph(
        "A client that waits for its turn at a busy server gets a newline every two seconds, so that its inactivity "
        "probe does not expire. The newline may also stand within a long message."
    ),
    Paragraph(
        "A server that keeps transactions, such as a relay, also sends `update3` notifications without rows: after a "
        "change of conditions, and before a client's last transaction id would leave the history."
    ),
    Paragraph(
        'While a client waits for its turn to download rows, an `echo` with the id "echo" is answered ahead of '
        "earlier requests."
    ),
    Paragraph(
        "The additional request `look_ahead` follows a chain of rows in one round trip, for `ovn-controller`'s "
        "monitor conditions."
    ),
    Paragraph("The additional request `list_watched` tells `pyovn why` and `pyovn doctor` which hosts have a session."),
    Paragraph(
        "If two backup servers are set to replicate from each other, both report `connecting` until you promote one. "
        "Upstream servers do replicate in that case, so an empty or outdated file can overwrite the current one."
    ),
    Paragraph(
        "A relay of a standalone database gives each transaction an id of its own, so that a client that reconnects to "
        "it gets only the changes that it missed. Upstream relays pass on the id 0, and send all rows again."
    ),
    Paragraph(
        "A relay gives a silent source four times the probe interval while it awaits its first copy. The interval also "
        "doubles after each download that has timed out, so that even a very large database arrives."
    ),
    Heading("OVS-VSWITCHD"),
    Paragraph(
        "`NORMAL` removes a tag with VLAN id 0 unless the port's `priority-tags` allows it, and always keeps such a "
        "tag if it is a customer's inner tag. Upstream keeps either only if its priority is not 0."
    ),
    Paragraph(
        "With `vlan-limit=2`, a frame with two tags can get a third, except on eBPF, which drops it. Upstream removes "
        "the innermost tag."
    ),
    Paragraph("On eBPF, a frame of 14 or 15 bytes is lost if it misses the cache."),
    Paragraph(
        "If a MAC address returns to a port that still has a megaflow for it, the switch learns that from the "
        "megaflow's counters. That can take a second, and half a second with upstream."
    ),
    Paragraph(
        "Unlike the kernel module, eBPF counts the outer VLAN tag when it truncates a frame, and forwards frames that "
        "exceed the MTU by up to 4 bytes. With a Geneve device, it does not set the flag for critical options. It does "
        "not fragment a reassembled packet again if that gets an MPLS label. If Linux's ip_gre module is loaded, the "
        "host answers GRE packets with ICMP errors, although the switch forwards them."
    ),
    Paragraph(
        "A controller must resume a paused packet within a minute, because the switch keeps the continuation's state."
    ),
    Paragraph(
        "A `select` group spreads `dp_hash` values more evenly over its buckets, by using masks of several lengths. "
        "A trace picks a bucket with a hash of its own."
    ),
    Paragraph(
        "`check_pkt_larger` recirculates the packet, so a trace shows each of its two outcomes as a separate pass. "
        "Fields that are set after it keep their values when a `resubmit` returns; upstream discards them."
    ),
    Paragraph(
        "Megaflows always match only the necessary prefix of IPv4 and IPv6 addresses and of transport ports. "
        "`Flow_Table.prefixes`, which enables this upstream, has no effect."
    ),
    Paragraph("`multipath` uses a hash of its own, so it can choose another link than upstream."),
    Paragraph(
        "`exit` or `controller(pause)` inside `clone` ends only the clone. Upstream also skips the actions after it."
    ),
    Paragraph(
        "A modified group keeps its counters, and so does each bucket that keeps its id. "
        "Upstream resets the group's counters."
    ),
    Paragraph(
        "A meter can have `dscp_remark` bands, but they have no effect and count no packets. "
        "Its `drop` bands still apply. Upstream refuses such a meter."
    ),
    Paragraph(
        "`NORMAL` forwards the first frame whose source and destination are the same MAC address, because it learns "
        "the source after choosing the output ports. It drops the following ones, as upstream does with all."
    ),
    Paragraph(
        "During a large bundle or flow dump, the switch keeps handling packets, BFD and packets that a controller "
        "resumes, such as DHCP requests. Other OpenFlow requests and port changes wait. Two operations block "
        "everything until they finish: `bridge/dump-flows`, and reading the host's database after a reconnection."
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
        "`dpctl/ct-set-limits` and `ct-del-limits` refuse only the limits that the database sets. "
        "Upstream refuses all zones once the database has any limit."
    ),
    Paragraph(
        "A connection limit of 0 means no limit, as in the upstream kernel datapath. "
        "The upstream userspace datapath allows no connection then."
    ),
    Paragraph(
        "`ct(nat)` without `commit` leaves packets in state `new` unchanged, as the upstream kernel datapath does. "
        "The upstream userspace datapath translates a retransmitted SYN, which makes a client's first connection to a "
        "load balancer with `affinity_timeout` fail."
    ),
    Paragraph(
        "If `ct(commit)` fails, the packet is dropped, as in the upstream kernel datapath. "
        "The upstream userspace datapath lets it continue."
    ),
    Paragraph(
        "NAT searches its whole range of addresses and ports for a free combination. If it finds none, it tries only "
        "128 combinations for each packet during the next second, so that a flood cannot occupy the switch. "
        "Linux tries about as many."
    ),
    Paragraph("If the `ofport_request` of a new port is already in use, the port gets another number and keeps it."),
    Paragraph(
        "Error counters and tunnel routes are refreshed for 50 devices and tunnels every 5 seconds, in rotation. "
        "Link state changes are detected immediately."
    ),
    Paragraph("`ovs-ofctl queue-stats` lists queues without counters. Use `ovs-appctl qos/show` for the counters."),
    Paragraph(
        "A Geneve option whose value is 0 is not sent. On the eBPF datapath, a Geneve device cannot set the C bit "
        "of the header."
    ),
    Paragraph("ERSPAN headers are built from the interface's options, not from flows."),
    Paragraph("An LACP port reports that it is synchronized only once it has a partner, as IEEE 802.1AX requires."),
    Paragraph(
        "`mcast-snooping-table-size` limits the groups of each port, so that one guest cannot displace another's."
    ),
    Heading("CONNECTION TRACKING WITHOUT THE KERNEL MODULE"),
    Entry(
        "SCTP",
        "Only ports are tracked. The timeout is 10 seconds until the first reply, then 210. "
        "In Linux: states, verification tags and the checksum are checked.",
    ),
    Entry(
        "GRE, UDP-Lite and DCCP",
        "Tracked by addresses, with a timeout of 600 seconds. In Linux: tracked by key or ports, if the kernel was "
        "built for that.",
    ),
    Entry(
        "ICMP requests",
        "The code is ignored. ICMPv6 node information queries are invalid. "
        "In Linux, the code counts, and those queries are tracked.",
    ),
    Entry(
        "A UDP connection gets the longer timeout",
        "After 2 to 3 seconds. Its start is stored in whole seconds. In Linux: after 2 seconds.",
    ),
    Entry(
        "A reset inside the window, but not at the expected number",
        "Leaves 5 minutes, as newer kernels do. The receiver may ignore such a reset. "
        "In Linux: leaves 10 seconds on older kernels, such as 6.1.",
    ),
    Entry(
        "A server's reset with wrong numbers during the handshake",
        "Counts as a reply, and can close the connection. In Linux 7.3, it does neither.",
    ),
    Entry(
        "With dpctl/ct-enable-tcp-seq-chk, a segment whose data or acknowledgment is older than the window",
        "Invalid. The command comes from Open vSwitch's userspace datapath, and follows its rules. With nftables and "
        "`nf_conntrack_tcp_be_liberal=0`, it passes, even after a reset.",
    ),
    Entry(
        "With dpctl/ct-enable-tcp-seq-chk, an acknowledgment up to 66,000 bytes ahead of the tracked data",
        "Passes. Some data may have taken another path. With nftables and the same setting, invalid.",
    ),
    Entry(
        "A wrong checksum that equals the sum of the pseudo-header",
        "Valid. Checksum offload leaves this value, and its flag is lost in tunnels between veth devices. "
        "In Linux: invalid.",
    ),
    Entry(
        "ct_state after DNAT, in the original direction",
        "`+dnat`, as Open vSwitch's manual specifies. In Linux: `+dnat+snat`, even if the source is unchanged.",
    ),
    Entry(
        "A second ct in one zone, after actions have changed addresses or ports, and without ct_clear",
        "The packet is tracked anew. The earlier state is that of another connection or direction. "
        "In Linux: if the new tuple has a connection, the packet keeps its earlier `ct_state` and is not checked.",
    ),
    Entry(
        "The port that SNAT chooses when the packet's own is taken",
        "eBPF: random. Python: a hash of the tuple, so a later connection with that tuple gets the same port. "
        "The Python datapath is deterministic, for simulations and tests. In Linux: random.",
    ),
    Entry(
        "A router's ICMP error about a ping whose identifier collided with that of a translated ping",
        "Keeps the router's address. Only the identifier was translated. "
        "With nftables, its source becomes the destination of the ping.",
    ),
    Entry(
        "A port number in a DNAT rule, applied to a ping",
        "Ignored. The port is meant for TCP, UDP and SCTP. In Linux: becomes the ICMP identifier.",
    ),
    Entry(
        "An ICMP redirect about a translated connection",
        "Related, and translated like other ICMP errors. With nftables, dropped.",
    ),
    Entry(
        "An ICMPv6 error of a type above 4, or an error that quotes fewer than 8 bytes after the IP header",
        "Invalid. Such errors are not defined. With nftables, can be related.",
    ),
    Entry(
        "A fragment that is not an exact duplicate, but has only bytes that have already arrived",
        "eBPF: ignored. Python: the datagram is dropped. RFC 5722 allows an exception only for exact duplicates. "
        "With nftables, ignored, unless it spans fragments that arrived out of order.",
    ),
    Entry(
        "A first IPv6 fragment with only part of the TCP header",
        "Reassembled, and then tracked. With nftables, dropped.",
    ),
    Entry(
        "An empty IPv6 fragment that is marked as the last",
        "Ignored. It has no data, so nothing is stored for it. "
        "With nftables, its offset becomes the length of the datagram.",
    ),
    Entry(
        "Fragments that wait for reassembly",
        "eBPF: 128 datagrams, and `dpctl/ipf-set-max-nfrags` limits the fragments of each. Python: 1,000 fragments, or "
        "that setting. eBPF allocates its memory in advance. In Linux: `net.ipv4.ipfrag_high_thresh`.",
    ),
    Entry(
        "An incomplete IPv4 datagram",
        "Dropped after 30 seconds. Until then, it can spoil a later datagram with the same identification. In Linux: "
        "dropped after 30 seconds, or after 64 other fragments from its source (`net.ipv4.ipfrag_max_dist`).",
    ),
    Heading("ALL PROGRAMS"),
    Entry(
        "A daemon keeps logging the same message, as while it cannot reconnect",
        "It writes the message 100 times in the first hour, and then once an hour, with the number of dropped lines. "
        "After other news from the same module, such as a connection, it writes the message again a few times. "
        "ACL logs and debug messages are not limited. `vlog/disable-rate-limit` turns the limit off. "
        "Upstream stops logging failed attempts to connect after some seconds.",
    ),
    Entry(
        "The output goes to a pipe that nobody reads any more",
        "The program ends at once, silently, with the exit status 141. "
        "Upstream's ovn-nbctl continues, and exits with 0.",
    ),
    Entry(
        "A command of a database tool is misspelled",
        "Upstream's message is followed by the similar commands, in parentheses.",
    ),
    Entry(
        "The --db of ovn-nbctl or ovn-sbctl is a file, or has no colon",
        "The program reads that database file, and refuses changes. Upstream fails to connect.",
    ),
    Heading("OVN-TRACE"),
    Entry(
        "A packet goes to a forwarding group",
        "The trace continues to one of its ports. Upstream's ends at `fwd_group`.",
    ),
    Entry(
        "A patch port's peer names another port as its own peer",
        "The trace continues to the peer. Whether upstream's does depends on the order of the rows.",
    ),
    Heading("OVS-OFCTL"),
    Paragraph("It asks the switch for port and table names only when it needs them, so transaction ids can be lower."),
    Paragraph(
        "`dump-ports-desc PORT` and `dump-groups GROUP` print only that port or group, in every OpenFlow version."
    ),
    Paragraph(
        "`diff-flows` and `replace-flows` compare a file's flows in the form that the switch would report. "
        "A `set_field` and the equivalent `load` count as equal."
    ),
    Paragraph("On a pyovn bridge without a controller, `snoop` shows the sessions on the management socket."),
    Paragraph(
        "A packet inside a message is always printed as an Ethernet frame. "
        "The continuation of a paused packet is printed in hexadecimal."
    ),
    Paragraph("`compose-packet --bad-csum` accepts only IPv4 packets."),
    Paragraph(
        "It rejects `output` to a field that is wider than 64 bits, and a field without a value, such as "
        "`tun_metadata0` alone."
    ),
    Paragraph("Actions must be separated by a comma or a space, even after a closing parenthesis."),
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
    Paragraph("Apart from `ipsec_forceencaps`, `options:ipsec_…` settings are not supported, and the log says so."),
    Paragraph("`tunnels/show` does not print pre-shared keys."),
    Heading("RARE LIMITS"),
    Paragraph(
        "A host whose `ovn-controller` is down keeps its old tunnel keys. If such a key gets a new owner, the host's "
        "packets can reach the wrong port. Keys are reused after 32,767 new ports in one switch, or 2,047 with VXLAN. "
        "They can be reused sooner with `requested-tnl-key`, with upstream's `ovn-northd`, after a restore of the "
        "northbound database, or if a switch loses its `external_ids` while `ovn-northd` is down."
    ),
    Paragraph(
        "The key of a deleted switch or router is usually reused after some thousand new ones, and not before 500. "
        "That minimum does not hold if VXLAN leaves no other key, or if another implementation or a version before "
        "26.3.12 has deleted it. After thousands of deletions, the next 500 keys can therefore be above 4,095."
    ),
    Paragraph(
        "For its first port of a network, a host needs three round trips to the southbound server, where OVN needs "
        "two. It needs more if the network is behind a router with more than 32 ports. With upstream's "
        "`ovsdb-server` it needs about nine, unless it connects through a pyovn relay. Most of those are small "
        "selects, so they cost that server about as much CPU time as OVN's two."
    ),
    Paragraph(
        "As in OVN, a VLAN tenant switch with a load balancer and ACLs drops routed TCP replies from other hosts. "
        "Attach the load balancer only to the router. The switch's own VMs may then lose access to its VIPs."
    ),
    Paragraph(
        "While `ovsdb-server` serves 16 downloads, a further network client waits up to 5 seconds for every 16 "
        "clients before it."
    ),
    Paragraph(
        "Changes to ports wait while another program holds the kernel's RTNL lock, as during the deletion of many "
        "network namespaces, and so does `ovs-vsctl`. New connections on existing ports keep working, with two "
        "exceptions. They wait while the switch opens or replaces its datapath. On the kernel module, they also wait "
        "if the module itself is waiting for that lock, as after the deletion of a device that is still a port."
    ),
    Paragraph(
        "A restart of the Python datapath loses all tracked connections. "
        "Most are picked up again, but those that came from outside through a load balancer can be reset."
    ),
    Paragraph(
        "While a gateway keeps getting new routers, it reports `nb_cfg` tens of round trips late, so `--wait=hv` takes "
        "longer than with OVN. The flows are not delayed."
    ),
    Paragraph(
        "`ovn-sbctl chassis-del` of a running host is a short failure of that host, as in OVN. Its routers fail over "
        "and back, which can reset connections through their load balancers. "
        "Its backends are offline until they have passed their health checks again."
    ),
    Paragraph(
        "If a virtual port fails over and back within one round trip to the southbound server, it stays with the wrong "
        "parent until the right one announces the address again."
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
        "A port with `mcast_flood` can get a multicast packet twice, as in OVN, if its switch also has that option on "
        "a port to a router, or if the port also has `mcast_flood_reports` and a router of the switch has "
        "`mcast_relay`."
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
    Paragraph(
        "A host with a revoked certificate reconnects every second until you stop it. "
        "Only the southbound server logs the reason."
    ),
    Paragraph(
        "When the preferred member of an HA chassis group without a third host returns, nobody serves its ports until "
        "it has its flows."
    ),
    Paragraph(
        "In an eBPF tunnel without a kernel device, the last fragment of a datagram overtakes the others. "
        "If two incomplete datagrams then have the same addresses and IPv4 identification, one is lost."
    ),
)


def page() -> Page:
    """pyovn-differences(7)."""
    return Page("pyovn-differences", 7, "rare differences from OVN and Open vSwitch, and rare limits", _PARTS)
