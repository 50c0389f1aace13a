"""Generates pyovn-counters(7). `tests/docs/test_counters.py` compares its names with those that the daemons declare."""

from __future__ import annotations

from pyovn.manual.page import Entry, Heading, Page, Paragraph

COUNTERS = (
    Heading("COUNTERS OF ALL DAEMONS"),
    Entry("txn_incomplete", "Transactions that were sent. Upstream counts one again whenever it checks for the reply."),
    Entry(
        "txn_success, txn_error, txn_not_locked",
        "Transactions that were committed, refused, or refused for lack of a lock.",
    ),
    Entry("txn_try_again", "Transactions that failed because of the connection or a `wait` operation."),
    Entry("stream_open, pstream_open", "Connections and listeners that were opened."),
    Entry("unixctl_received, unixctl_replied", "Management commands."),
    Entry("poll_zero_timeout", "Iterations of the main loop that began without a wait."),
    Entry(
        "long_poll_interval", "Iterations that worked for a second or longer. The log has each one, with its CPU time."
    ),
    Entry("vconn_open, vconn_received, vconn_sent", "OpenFlow connections and messages."),
    Entry(
        "rconn_queued, rconn_sent",
        "OpenFlow messages after the Hello. They are equal, because the connection takes each message at once.",
    ),
    Entry("netlink_sent, netlink_received, nln_changed", "Netlink requests, datagrams and notifications."),
    Entry("netlink_overflow", "Overflows of a Netlink socket. Lost upcalls are counted by `dpctl/show` instead."),
    Heading("COUNTERS OF OVN-CONTROLLER"),
    Entry("lflow_run", "The times that all flows were sent."),
    Entry("pinctrl_total_pin_pkts, flow_extract", "Packets from the switch."),
    Entry(
        "pinctrl_drop_buffered_packets_map",
        "Next hops whose waiting packets were dropped, because too many are unresolved.",
    ),
    Entry(
        "pinctrl_drop_put_mac_binding, pinctrl_drop_put_vport_binding, pinctrl_drop_controller_event",
        "MAC bindings, claims of virtual ports and events that were dropped, because too many wait to be written.",
    ),
    Heading("COUNTERS OF OVS-VSWITCHD"),
    Entry("bridge_reconfigure, ofproto_flush", "Applied configurations, and bridges whose flows were all removed."),
    Entry(
        "ofproto_recv_openflow, ofproto_packet_out, ofproto_queue_req",
        "OpenFlow requests: all, packet-outs, and requests for queue statistics.",
    ),
    Entry("ofproto_dpif_expired", "OpenFlow flows that timed out."),
    Entry("ofproto_update_port", "Ports that were added, changed or removed."),
    Entry("ofproto_reinit_ports", "Checks of all ports, after the kernel has dropped notifications."),
    Entry("ofmonitor_pause, ofmonitor_resume", "Pauses of flow monitors."),
    Entry(
        "packet_in_overflow, connmgr_async_unsent",
        "Packet-ins that were dropped because the controller is behind, or because none listens.",
    ),
    Entry("flow_extract", "Upcalls from the kernel, and packet-outs."),
    Entry("xlate_actions", "Translations of a packet to a megaflow."),
    Entry("dpif_flow_put, dpif_flow_del", "Megaflows that were added or modified, and deleted."),
    Entry("dpif_flow_get, dpif_flow_flush", "Commands that read one megaflow, or delete all."),
    Entry(
        "dpif_execute, dpif_execute_with_help",
        "Packets that the daemon passed to the datapath, and those for which it had to carry out some actions itself.",
    ),
    Entry("dpif_flow_put_error, dpif_execute_error", "Megaflows and packets that the kernel refused."),
    Entry("dpif_port_add, dpif_port_del", "Ports of the datapath. Tunnels of one type share a port."),
    Entry("dpif_meter_set, dpif_meter_get, dpif_meter_del", "Operations on meters."),
    Entry(
        "upcall_slow_path",
        "Missed packets for which the kernel got no flow, so that the next such packet misses too. `dpctl/dump-flows` "
        "gives the reason.",
        "datapaths: module, eBPF",
    ),
    Entry("upcall_flow_limit_hit", "Megaflows that found no room."),
    Entry(
        "upcall_flow_limit_scaled, upcall_flow_limit_grew",
        "The times that the revalidator lowered the limit of megaflows, and raised it again.",
    ),
    Entry(
        "rev_flow_table, rev_mac_learning, rev_bond, rev_port_toggled, rev_stp, rev_rstp, rev_reconfigure",
        "Revalidations by cause. A change on which no megaflow depends causes none.",
    ),
    Entry(
        "mac_learning_learned, mac_learning_moved, mac_learning_expired, mac_learning_evicted, "
        "mac_learning_static_none_move",
        "Events of the MAC tables.",
    ),
    Entry(
        "mcast_snooping_learned, mcast_snooping_expired, mcast_snooping_damaged",
        "Ports that have joined a multicast group, entries that have expired, and IGMP or MLD messages that were "
        "dropped as invalid.",
    ),
    Entry(
        "netdev_get_stats, netdev_get_ethtool, netdev_get_hwaddr, netdev_get_ifindex, netdev_set_hwaddr",
        "Requests to the kernel about devices.",
    ),
    Entry(
        "drop_action_of_pipeline",
        "Packets that the OpenFlow tables dropped. pyovn also counts those that its megaflows drop in the kernel.",
    ),
    Entry(
        "drop_action_recursion_too_deep, drop_action_too_many_resubmit, drop_action_stack_too_deep",
        "Packets that exceeded a limit of the translation.",
    ),
    Entry(
        "drop_action_no_recirculation_context, datapath_drop_upcall_error",
        "Upcalls with an unknown recirculation id, or from an unknown port.",
    ),
    Entry(
        "tunnel_unknown_source",
        "Tunnel packets from an address that no tunnel has as its remote_ip. The log names the address.",
    ),
    Entry("drop_action_invalid_tunnel_metadata", "Packets with Geneve options that the bridge must refuse."),
    Entry(
        "conntrack_full, conntrack_l4csum_err",
        "Connections without room, and wrong TCP, UDP or ICMP checksums.",
        "datapaths: eBPF, Python",
    ),
    Entry("datapath_drop_meter", "Packets that a meter or ingress policing dropped.", "datapaths: eBPF, Python"),
    Entry(
        "datapath_drop_rx_invalid_packet",
        "Frames that are too short, or whose offload data is invalid.",
    ),
    Entry("datapath_drop_invalid_port", "Packets for a port that is gone.", "datapaths: eBPF"),
    Entry("datapath_drop_tunnel_pop_error", "Invalid tunnel packets that reached the daemon.", "datapaths: eBPF"),
    Entry("conntrack_invalid_tcp_flags", "Invalid combinations of TCP flags.", "datapaths: Python"),
    Entry("datapath_drop_recirc_error", "Packets with too many recirculations.", "datapaths: Python"),
    Entry(
        "drop_action_congestion",
        "Tunnel packets with a congestion mark that the inner packet cannot take.",
        "datapaths: Python",
    ),
    Entry("netdev_received, netdev_sent", "Batches of packets.", "datapaths: Python"),
)
MISSING_COUNTERS = (
    Heading("MISSING COUNTERS"),
    Entry(
        "util_xalloc, miniflow_malloc, seq_change, poll_create_node, hmap_*, hindex_*, cmap_*, ccmap_*, "
        "netlink_recv_jumbo, datapath_drop_lock_error",
        "They count the memory, buffers, hash tables and locks of the C implementation.",
    ),
    Entry(
        "ukey_*, upcall_ukey_*, dumped_*, revalidate_missed_dp_flow, revalidate_missing_dp_flow, "
        "handler_duplicate_upcall",
        "They count disagreements between upstream's handler threads, its revalidator threads and the datapath. "
        "pyovn has one thread and one record of its megaflows.",
    ),
    Entry(
        "txn_unchanged, txn_uncommitted, txn_aborted",
        "Upstream opens a transaction in each iteration. pyovn makes one only in order to send it.",
    ),
    Entry(
        "rconn_overflow, rconn_discarded",
        "OpenFlow connections have no queue of messages. `packet_in_overflow` counts the packet-ins that a slow "
        "controller loses.",
    ),
    Entry(
        "upcall_flow_limit_reduced, upcall_flow_limit_kill",
        "The limit of megaflows falls only in the way that `upcall_flow_limit_scaled` counts, and never causes all of "
        "them to be deleted.",
    ),
    Entry(
        "xlate_actions_oversize, xlate_actions_too_many_output",
        "Translation does not check the size of actions. A megaflow that is too large for the datapath is handled by "
        "the slow path.",
    ),
    Entry(
        "dpif_destroy, dpif_purge, dpif_flow_get_error, dpif_flow_del_error, route_table_dump, netdev_add_router, "
        "netdev_arp_lookup, netdev_set_ethtool, netdev_set_policing",
        "They count calls of upstream's internal interfaces, which have no counterpart.",
    ),
    Entry(
        "drop_action_bridge_not_found, drop_action_forwarding_disabled, drop_action_recirculation_conflict, "
        "drop_action_too_many_mpls_labels, drop_action_unsupported_packet_type, datapath_drop_invalid_tnl_port, "
        "datapath_drop_tunnel_push_error, datapath_drop_userspace_action_error, datapath_drop_sample_error, "
        "netdev_push_header_drops",
        "pyovn does not distinguish these causes of drops.",
    ),
    Entry(
        "conntrack_l3csum_err, ipf_l3csum_err, miniflow_extract_*, conntrack_tcp_seq_chk_*, "
        "conntrack_lookup_natted_miss, ipf_stuck_frag_list_purged",
        "They count single steps of upstream's packet parser and connection tracking. "
        "`dpctl/ipf-get-status` has the counters of fragments.",
    ),
    Entry(
        "netdev_soft_seg_*, netdev_geneve_tso_drops, netdev_vxlan_tso_drops, datapath_drop_tunnel_tso_recirc",
        "They belong to upstream's option userspace-tso-enable, which pyovn does not have.",
    ),
    Entry(
        "afxdp_*, vhost_tx_contention, tc_netlink_malformed_reply, datapath_drop_hw_miss_recover, "
        "datapath_drop_invalid_bond, datapath_drop_nsh_decap_error, rtbsd_changed",
        "There is no AF_XDP, DPDK, hardware offload, bond in the datapath, NSH, or BSD support.",
    ),
    Entry(
        "lockfile_*, process_start, raft_entry_serialize, txn_forward_*",
        "The exporter asks `ovs-vswitchd` for them, but they count events of `ovsdb-server`.",
    ),
)
STOPWATCHES = (
    Heading("STOPWATCHES"),
    Paragraph(
        "Results are computed when they are first needed, so a step includes the shared work that it was the "
        "first to need."
    ),
    Entry("flow-generation", "A whole iteration. Upstream's leaves out the following steps.", "ovn-controller"),
    Entry("flow-installation", "Sending changed flows to the switch.", "ovn-controller"),
    Entry("ofctrl-seqno-run", "Following the switch's confirmations.", "ovn-controller"),
    Entry(
        "if-status-mgr-update, if-status-mgr-run",
        "Following the ports that wait for their flows, and updating their `Port_Binding` rows.",
        "ovn-controller",
    ),
    Entry("pinctrl-run", "The timers and outgoing packets of DHCP, ARP and the other services.", "ovn-controller"),
    Entry(
        "patch-run, bfd-run, ct-zone-commit",
        "Updating patch ports, BFD settings and conntrack zones in the host's database.",
        "ovn-controller",
    ),
    Entry("ovn-northd-loop", "A whole iteration.", "ovn-northd"),
    Entry("ovnnb_db_run", "Compiling the changes, which includes the next two steps.", "ovn-northd"),
    Entry("build_flows_ctx", "Datapaths, ports, keys, addresses and the other southbound rows.", "ovn-northd"),
    Entry("build_lflows", "Logical flows.", "ovn-northd"),
    Entry("lflows_to_sb", "Comparing them with the southbound database.", "ovn-northd"),
    Entry("ovnsb_db_run", "Computing the status columns of the northbound database.", "ovn-northd"),
)
MISSING_STOPWATCHES = (
    Heading("MISSING STOPWATCHES"),
    Entry(
        "lflows_datapaths, lflows_ports, lflows_lbs, lflows_igmp, lflows_dp_groups, clear_lflows_ctx",
        "They measure the phases of upstream's full recomputation. "
        "pyovn computes the flows of all changed rows in one pass.",
    ),
)
_DESCRIPTION = (
    Heading("DESCRIPTION"),
    Paragraph(
        "These are the names of `coverage/show` and `stopwatch/show` that ovn-kubernetes and "
        "openstack-network-exporter read. Both report a missing counter as 0. "
        "`coverage/read-counter NAME` fails for a name that the daemon lacks."
    ),
    Paragraph(
        "With `other_config:enable-statistics=true`, the column `Open_vSwitch.statistics` has `cpu`, `load_average` "
        "and `memory`. It lacks upstream's `process_NAME` and `file_systems`."
    ),
    Paragraph(
        "`dpif-netdev/pmd-rxq-show`, `pmd-perf-show` and `pmd-sleep-show` succeed on every datapath, and "
        "list no thread."
    ),
)


def page() -> Page:
    """pyovn-counters(7)."""
    parts = (*_DESCRIPTION, *COUNTERS, *MISSING_COUNTERS, *STOPWATCHES, *MISSING_STOPWATCHES)
    return Page("pyovn-counters", 7, "counters and stopwatches that exporters read", parts)
