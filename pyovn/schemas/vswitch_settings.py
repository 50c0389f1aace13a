"""The settings in map columns of the Open_vSwitch database: those of `ovn-controller` and those of `ovs-vswitchd`."""

from __future__ import annotations

from pyovn.schemas.setting import AGENT, IPSEC, SWITCH, Choice, Flag, Number, Settings, Text

_UINT32 = 4294967295
_MAC = "a MAC address"
_IP = "an IP address"
_LIST = "names, separated by commas"
_ANY_KEY = "a number, or `flow`"


class HostIds(Settings, of="Open_vSwitch.external_ids"):
    """Settings of `ovn-controller` on this host. A key with the suffix `-CHASSIS` applies only to the chassis of that
    name.
    """

    system_id = Text("system-id", "a name", readers=(AGENT, SWITCH))
    """The chassis' name."""

    hostname = Text("hostname", "a host name", readers=(AGENT,))
    """The host name that the southbound database shows."""

    rundir = Text("rundir", "a directory", readers=())
    """Written by ovs-vswitchd: the directory with its sockets."""

    ovn_remote = Text("ovn-remote", "remotes, separated by commas", readers=(AGENT,))
    """The connection methods of the southbound database, such as `ssl:10.0.0.1:6642`."""

    ovn_learned_remote = Text("ovn-learned-remote", "remotes, or `none`", readers=(AGENT,), only_here=True)
    """The members that this host has last learned from its cluster. While `ovn-remote` equals them, it follows the
    cluster's changes. Without this key, it does so if it names only members.
    """

    ovn_remote_probe_interval = Number("ovn-remote-probe-interval", 0, _UINT32, 5000, readers=(AGENT,))
    """The inactivity probe interval of the connection to the southbound database, in ms; 0 disables probes."""

    ovn_monitor_all = Flag("ovn-monitor-all", readers=(AGENT,))
    """Monitor the whole southbound database, not only the rows that this chassis needs."""

    ovn_encap_type = Choice("ovn-encap-type", "geneve", "vxlan", many=True, readers=(AGENT,))
    """The tunnel types by which other chassis may reach this one."""

    ovn_encap_ip = Text("ovn-encap-ip", "IP addresses, separated by commas", readers=(AGENT,))
    """The IP addresses of this chassis's tunnel endpoints."""

    ovn_encap_ip_default = Text("ovn-encap-ip-default", _IP, readers=(AGENT,))
    """With several addresses in `ovn-encap-ip`: the default for ports without `encap-ip`."""

    ovn_encap_csum = Flag("ovn-encap-csum", True, readers=(AGENT,))
    """Protect tunnels to this host by UDP checksums."""

    ovn_encap_tos = Text("ovn-encap-tos", "a number, or `inherit`", readers=(AGENT,))
    """Type of service of tunnel packets."""

    ovn_encap_df_default = Flag("ovn-encap-df_default", True, readers=(AGENT,))
    """Set the “don't fragment” bit in tunnel packets."""

    ovn_enable_flow_based_tunnels = Flag("ovn-enable-flow-based-tunnels", readers=(AGENT,))
    """Use one flow-based tunnel port for all remote chassis instead of one port per chassis."""

    ovn_bridge = Text("ovn-bridge", "a bridge's name", default="br-int", readers=(AGENT,))
    """The integration bridge; it is created if it does not exist."""

    ovn_bridge_datapath_type = Choice("ovn-bridge-datapath-type", "system", "netdev", readers=(AGENT,))
    """The `datapath_type` of the integration bridge."""

    ovn_bridge_remote = Text("ovn-bridge-remote", "a remote", readers=(AGENT,))
    """The OpenFlow connection method of the integration bridge; the default is its management socket."""

    ovn_bridge_remote_probe_interval = Number("ovn-bridge-remote-probe-interval", 0, _UINT32, readers=(AGENT,))
    """The inactivity probe interval of the OpenFlow connection to the integration bridge, in ms; 0 disables probes."""

    ovn_openflow_probe_interval = Number("ovn-openflow-probe-interval", 0, _UINT32, readers=())
    """No effect; see `ovn-bridge-remote-probe-interval`."""

    ovn_bridge_mappings = Text("ovn-bridge-mappings", "`NETWORK:BRIDGE`, separated by commas", readers=(AGENT,))
    """The bridge on this host that leads to each physical network."""

    ovn_uplink_failover = Flag("ovn-uplink-failover", True, readers=(AGENT,), only_here=True)
    """Yield the gateway ports of a physical network to a standby while that network has no carrier here, or while the
    next hop of a router's default route answers only the standby.
    """

    ovn_uplink_probe = Text(
        "ovn-uplink-probe", "`NETWORK:ADDRESS`, separated by commas", readers=(AGENT,), only_here=True
    )
    """Up to 16 next hops to probe. They replace the routers' default next hops on their physical networks."""

    ovn_copy_connections = Flag("ovn-copy-connections", True, readers=(AGENT,), only_here=True)
    """Copy the connections of each router from its active gateway to the next one, so that they survive a move.
    Only an explicit `true` gets a warning where that cannot work.
    """

    ovn_gateway_drain = Flag("ovn-gateway-drain", readers=(AGENT,), only_here=True)
    """Yield this host's gateway ports to the standbys, for maintenance. `pyovn drain` sets it."""

    ovn_chassis_mac_mappings = Text("ovn-chassis-mac-mappings", "`NETWORK:MAC`, separated by commas", readers=(AGENT,))
    """For each physical network, the source MAC address of packets that distributed routers send from this chassis."""

    ovn_cms_options = Text("ovn-cms-options", readers=(AGENT,))
    """Options for the CMS, such as `enable-chassis-as-gw`; they are copied to the southbound Chassis row."""

    ovn_transport_zones = Text("ovn-transport-zones", _LIST, readers=(AGENT,))
    """The chassis's transport zones. Tunnels are created only between chassis that have a zone in common."""

    ovn_is_interconn = Flag("ovn-is-interconn", readers=(AGENT,))
    """This host is a gateway to other availability zones."""

    ovn_match_northd_version = Flag("ovn-match-northd-version", readers=(AGENT,))
    """Apply changes only while `ovn-northd` has the same internal version. Otherwise the flows stay, and DHCP and other
    services continue."""

    ovn_cleanup_on_exit = Flag("ovn-cleanup-on-exit", True, readers=(AGENT,))
    """Remove tunnels, port bindings and the Chassis row when `ovn-controller` exits."""

    ovn_managed_flow_restore_wait = Flag("ovn-managed-flow-restore-wait", readers=(AGENT,))
    """Written by older releases that set `flow-restore-wait`. If it is found, both keys are removed."""

    ovn_ctl_chose_loopback = Flag("ovn-ctl-chose-loopback", readers=(AGENT,), only_here=True)
    """Set by `ovn-ctl join` if it found no better tunnel endpoint than 127.0.0.1. The next `join` then
    chooses again.
    """
    ovs_ctl_restores_flows = Flag("ovs-ctl-restores-flows", readers=(AGENT,), only_here=True)
    """Set by `ovs-ctl` while it restores saved OpenFlow flows. ovn-controller waits until that is done before it
    connects to ovs-vswitchd.
    """

    ct_zone_range = Text("ct-zone-range", "`FIRST-LAST`", readers=(AGENT,))
    """The conntrack zones that `ovn-controller` may use."""

    garp_max_timeout_sec = Number("garp-max-timeout-sec", 0, _UINT32, readers=(AGENT,))
    """The maximum interval between gratuitous ARPs, in seconds. If set, they are repeated indefinitely; with 0, only a
    few are sent.
    """

    arp_nd_max_timeout_sec = Number("arp-nd-max-timeout-sec", 0, _UINT32, 16, readers=(AGENT,))
    """The maximum interval between ARP and ND requests for next hops of ECMP routes, in seconds; with 0, only five are
    sent.
    """

    dynamic_routing_port_mapping = Text(
        "dynamic-routing-port-mapping", "`PORT:DEVICE`, separated by commas", readers=(AGENT,)
    )
    """Maps the names in router ports' `dynamic-routing-port-name` to network devices."""

    ovn_evpn_vxlan_ports = Text("ovn-evpn-vxlan-ports", "UDP ports, separated by commas", readers=(AGENT,))
    """The UDP ports of the VXLAN tunnels for EVPN."""

    ovn_evpn_local_ip = Text("ovn-evpn-local-ip", "`[VNI-]IP`, separated by commas", readers=(AGENT,))
    """The local VTEP address for EVPN, by VNI."""

    ovn_enable_lflow_cache = Flag("ovn-enable-lflow-cache", True, readers=())
    """No effect: compiled logical flows are always cached."""

    ovn_limit_lflow_cache = Number("ovn-limit-lflow-cache", 0, _UINT32, readers=())
    """No effect: the logical flow cache cannot be configured."""

    ovn_memlimit_lflow_cache_kb = Number("ovn-memlimit-lflow-cache-kb", 0, _UINT32, readers=())
    """No effect: the logical flow cache cannot be configured."""

    ovn_trim_limit_lflow_cache = Number("ovn-trim-limit-lflow-cache", 0, _UINT32, 10000, readers=())
    """No effect: the logical flow cache cannot be configured."""

    ovn_trim_wmark_perc_lflow_cache = Number("ovn-trim-wmark-perc-lflow-cache", 0, 100, 50, readers=())
    """No effect: the logical flow cache cannot be configured."""

    ovn_trim_timeout_ms = Number("ovn-trim-timeout-ms", 0, _UINT32, 30000, readers=())
    """No effect: memory is returned to the system when it is freed."""


class SwitchSettings(Settings, of="Open_vSwitch.other_config"):
    """Settings of `ovs-vswitchd`."""

    fast_path = Flag("fast-path", True, readers=(SWITCH,), only_here=True)
    """Let the kernel forward packets. False is the same as `datapath-provider=python`."""

    datapath_provider = Choice(
        "datapath-provider",
        "auto",
        "module",
        "ebpf",
        "shortcuts",
        "python",
        default="auto",
        readers=(SWITCH,),
        only_here=True,
    )
    """The datapath: Linux's openvswitch module, eBPF programs, or Python in ovs-vswitchd. `auto` uses the module if the
    host has it, unless ovs-vswitchd has used another datapath since the host was booted. Otherwise it uses eBPF, if the
    kernel accepts the programs. `shortcuts` is a former name of `ebpf`.
    """

    flow_restore_wait = Flag("flow-restore-wait", readers=(SWITCH, AGENT))
    """If this is true when ovs-vswitchd starts, it handles no packets and connects to no controllers until the key is
    false or removed. Meanwhile the kernel forwards by the datapath flows of the previous process, and the OpenFlow
    flows can be restored.
    """

    enable_statistics = Flag("enable-statistics", readers=(SWITCH,))
    """Write the keys `cpu`, `load_average` and `memory` of the column `statistics` every five seconds. The keys for
    processes and file systems are not written.
    """

    vlan_limit = Number("vlan-limit", 0, _UINT32, 1, readers=(SWITCH,))
    """The number of VLAN tags that flows can match; 0 means the maximum, 2."""

    max_idle = Number("max-idle", 500, _UINT32, 10000, readers=(SWITCH,))
    """Milliseconds after which an unused megaflow is removed. Without this key, the eBPF and Python datapaths keep up
    to 12,000 unused megaflows for ten minutes.
    """

    flow_limit = Number("flow-limit", 0, _UINT32, 200_000, readers=(SWITCH,))
    """The maximum number of megaflows. At the limit, packets that match no megaflow stay on the slow path."""

    stall_limit = Number("stall-limit", 0, 3600, 30, readers=(SWITCH,), only_here=True)
    """Seconds for which BFD and LACP continue while ovs-vswitchd makes no progress. With 0, they run in its main loop
    instead of a separate process.
    """

    bundle_idle_timeout = Number("bundle-idle-timeout", 0, _UINT32, 10, readers=(SWITCH,))
    """Seconds after which an OpenFlow bundle without new messages is discarded. 0 means the default."""

    certificate = Text("certificate", "a file", readers=(IPSEC,))
    """IPsec: this host's certificate, which has the host's name as a DNS name."""

    private_key = Text("private_key", "a file", readers=(IPSEC,))
    """IPsec: the private key of `certificate`."""

    ca_cert = Text("ca_cert", "a file", readers=(IPSEC,))
    """IPsec: the certificate of the CA that signs the other hosts' certificates."""

    ipsec_skb_mark = Text("ipsec_skb_mark", "VALUE/MASK", readers=(IPSEC,))
    """IPsec: tunnel packets with this mark are dropped unless they are encrypted."""

    dpdk_init = Text("dpdk-init", "`true`, `false` or `try`", readers=(SWITCH,))
    """No effect, and reported as unsupported if enabled: pyovn has no DPDK devices."""

    hw_offload = Flag("hw-offload", readers=(SWITCH,))
    """No effect, and reported as unsupported if enabled: pyovn does not offload flows to NICs."""

    stats_update_interval = Number("stats-update-interval", 5000, _UINT32, 5000, readers=())
    """No effect: counters in the database are brought up to date every five seconds."""

    ovn_chassis_idx = Text("ovn-chassis-idx-", "a character, or nothing", readers=(AGENT,))
    """Written by ovn-controller, with the chassis name appended to the key: an index that keeps tunnel names unique
    among the ovn-controller instances on this host.
    """


class BridgeConfig(Settings, of="Bridge.other_config"):
    """Settings of a bridge."""

    datapath_id = Text("datapath-id", "16 hexadecimal digits", readers=(SWITCH,))
    """The OpenFlow datapath id."""

    forward_bpdu = Flag("forward-bpdu", readers=(SWITCH,))
    """Let NORMAL forward frames to the reserved multicast addresses, such as those of STP."""

    hwaddr = Text("hwaddr", _MAC, readers=(SWITCH,))
    """The MAC address of the bridge's local port. By default it is the lowest address of the bridge's network cards, or
    else derived from the bridge's uuid.
    """

    mac_aging_time = Number("mac-aging-time", 1, _UINT32, 300, readers=(SWITCH,))
    """The idle time after which learned MAC addresses expire, in seconds."""

    mcast_snooping_aging_time = Number("mcast-snooping-aging-time", 1, _UINT32, 300, readers=(SWITCH,))
    """The seconds after which a port leaves a multicast group that it has not reported. It is limited to 15 to 3600."""

    mcast_snooping_table_size = Number("mcast-snooping-table-size", 1, _UINT32, 2048, readers=(SWITCH,))
    """The most multicast groups that one port can join. It is limited to 10 to 1,000,000."""

    mcast_snooping_disable_flood_unregistered = Flag("mcast-snooping-disable-flood-unregistered", readers=(SWITCH,))
    """Send the packets of a group without listeners only to multicast routers, instead of flooding them."""

    mac_table_size = Number("mac-table-size", 1, _UINT32, 8192, readers=(SWITCH,))
    """The maximum number of learned MAC addresses."""

    disable_in_band = Flag("disable-in-band", readers=())
    """Written by ovn-controller, so that Open vSwitch adds no hidden flows for reaching controllers. pyovn's
    ovs-vswitchd never adds any.
    """

    stp_system_id = Text("stp-system-id", _MAC, readers=(SWITCH,))
    """STP: the address in the bridge's identifier; by default the bridge's own."""

    stp_priority = Number("stp-priority", 0, 65535, 32768, readers=(SWITCH,))
    """STP: the bridge with the lowest priority becomes the root."""

    stp_hello_time = Number("stp-hello-time", 1, 10, 2, readers=(SWITCH,))
    """STP, as the root: the seconds between BPDUs."""

    stp_max_age = Number("stp-max-age", 6, 40, 20, readers=(SWITCH,))
    """STP, as the root: the lifetime of a BPDU, in seconds. A value below 2 * (hello time + 1) is raised to that."""

    stp_forward_delay = Number("stp-forward-delay", 4, 30, 15, readers=(SWITCH,))
    """STP, as the root: the seconds for which a port listens, and then learns. A value below maximum age / 2 + 1 is
    raised to that.
    """

    rstp_address = Text("rstp-address", _MAC, readers=(SWITCH,))
    """RSTP: the address in the bridge's identifier; by default the bridge's own."""

    rstp_priority = Number("rstp-priority", 0, 61440, 32768, readers=(SWITCH,))
    """RSTP: the bridge with the lowest priority becomes the root. It is rounded down to a multiple of 4096."""

    rstp_ageing_time = Number("rstp-ageing-time", 10, 1_000_000, readers=(SWITCH,))
    """RSTP: the aging time of learned MAC addresses, in seconds. It overrides `mac-aging-time`."""

    rstp_force_protocol_version = Number("rstp-force-protocol-version", 0, 2, 2, readers=(SWITCH,))
    """RSTP: with 0, the bridge speaks only STP."""

    rstp_max_age = Number("rstp-max-age", 6, 40, 20, readers=(SWITCH,))
    """RSTP, as the root: the number of bridges that a BPDU may pass; for bridges with STP, its lifetime in seconds."""

    rstp_forward_delay = Number("rstp-forward-delay", 4, 30, 15, readers=(SWITCH,))
    """RSTP, as the root: the forward delay on links with STP. A value below maximum age / 2 + 1 is raised to that."""

    rstp_transmit_hold_count = Number("rstp-transmit-hold-count", 1, 10, 6, readers=(SWITCH,))
    """RSTP: the number of BPDUs that a port may send at once; then it sends one each second."""


class PortConfig(Settings, of="Port.other_config"):
    """Settings of a port: VLANs, bonds and spanning trees."""

    mcast_snooping_flood = Flag("mcast-snooping-flood", readers=(SWITCH,))
    """Send all multicast to this port despite snooping, except for IGMP and MLD reports."""

    mcast_snooping_flood_reports = Flag("mcast-snooping-flood-reports", readers=(SWITCH,))
    """Send all IGMP and MLD reports to this port, even if it has no multicast router."""

    priority_tags = Text("priority-tags", "`never`, `if-nonzero` or `always`", readers=(SWITCH,))
    """When frames that leave without a VLAN get a priority tag (VLAN 0); by default never."""

    qinq_ethtype = Text("qinq-ethtype", "`802.1ad` or `802.1q`", readers=(SWITCH,))
    """VLAN mode `dot1q-tunnel`: the type of the outer tag; by default 802.1ad."""

    bond_hash_basis = Number("bond-hash-basis", 0, _UINT32, readers=(SWITCH,))
    """The basis of the hash that assigns traffic to a bond's members."""

    bond_primary = Text("bond-primary", "an interface's name", readers=(SWITCH,))
    """The bond member that is made active whenever it is up."""

    all_members_active = Flag("all-members-active", readers=(SWITCH,))
    """Accept broadcasts on every member of a bond, for peers that are not configured as a bond."""

    lacp_system_id = Text("lacp-system-id", _MAC, readers=(SWITCH,))
    """LACP: the system's address; by default the bridge's own."""

    lacp_system_priority = Number("lacp-system-priority", 1, 65535, readers=(SWITCH,))
    """LACP: the system priority; the system with the lower number selects the links. The default is 65534 for a bond,
    otherwise 65535.
    """

    lacp_time = Choice("lacp-time", "slow", "fast", default="slow", readers=(SWITCH,))
    """LACP: ask the partner to send an LACPDU every 30 s (`slow`) or every second (`fast`). A link expires after three
    missed LACPDUs.
    """

    lacp_fallback_ab = Flag("lacp-fallback-ab", readers=(SWITCH,))
    """LACP: fall back to `active-backup` while there is no LACP partner. If false, such a bond forwards no traffic."""

    stp_enable = Flag("stp-enable", True, readers=(SWITCH,))
    """STP: if false, the port does not take part in the spanning tree and always forwards."""

    stp_port_num = Number("stp-port-num", 1, 255, readers=(SWITCH,))
    """STP: the port number in the port identifier; by default the OpenFlow port number, if that is free and
    in range.
    """

    stp_port_priority = Number("stp-port-priority", 0, 255, 128, readers=(SWITCH,))
    """STP: the port priority. Among paths of equal cost, the neighboring bridge chooses the path through the port with
    the lowest value.
    """

    stp_path_cost = Number("stp-path-cost", 1, 65535, readers=(SWITCH,))
    """STP: the cost of the link; by default it follows from the speed."""

    rstp_enable = Flag("rstp-enable", True, readers=(SWITCH,))
    """RSTP: if false, the port does not take part in the spanning tree and always forwards."""

    rstp_port_num = Number("rstp-port-num", 1, 4095, readers=(SWITCH,))
    """RSTP: the port number in the port identifier; by default the OpenFlow port number, if that is free
    and in range.
    """

    rstp_port_priority = Number("rstp-port-priority", 0, 240, 128, readers=(SWITCH,))
    """RSTP: the port priority, rounded down to a multiple of 16. Among paths of equal cost, the neighboring bridge
    chooses the path through the port with the lowest value.
    """

    rstp_path_cost = Number("rstp-path-cost", 1, 200_000_000, readers=(SWITCH,))
    """RSTP: the cost of the link; by default it follows from the speed."""

    rstp_port_admin_edge = Flag("rstp-port-admin-edge", readers=(SWITCH,))
    """RSTP: treat the port as an edge port, which forwards at once, until it receives a BPDU."""

    rstp_port_auto_edge = Flag("rstp-port-auto-edge", True, readers=(SWITCH,))
    """RSTP: a port that receives no BPDU for three seconds becomes an edge port, and forwards."""

    rstp_port_mcheck = Flag("rstp-port-mcheck", readers=(SWITCH,))
    """RSTP: when this becomes true, a port that has fallen back to STP tries RSTP again."""

    rstp_admin_p2p_mac = Number("rstp-admin-p2p-mac", 0, 2, 1, readers=(SWITCH,))
    """RSTP: whether the link is point-to-point, which rapid transitions require: 0 no, 1 yes, 2 yes unless it is
    half-duplex.
    """

    rstp_admin_port_state = Flag("rstp-admin-port-state", True, readers=(SWITCH,))
    """RSTP: with false, the port is disabled."""


class InterfaceOptions(Settings, of="Interface.options"):
    """Settings of each interface type."""

    peer = Text("peer", "an interface's name", readers=(SWITCH,))
    """Type `patch`: the interface at the other end."""

    remote_ip = Text("remote_ip", "an IP address, or `flow`", readers=(SWITCH,))
    """Tunnels: the remote endpoint's address."""

    local_ip = Text("local_ip", "an IP address, or `flow`", readers=(SWITCH,))
    """Tunnels: the local endpoint's address."""

    key = Text("key", _ANY_KEY, readers=(SWITCH,))
    """Tunnels: the key (VNI) in both directions."""

    in_key = Text("in_key", _ANY_KEY, readers=(SWITCH,))
    """Tunnels: the key of packets that are received."""

    out_key = Text("out_key", _ANY_KEY, readers=(SWITCH,))
    """Tunnels: the key of packets that are sent."""

    dst_port = Number("dst_port", 1, 65535, readers=(SWITCH,))
    """Geneve and VXLAN: the UDP port; 6081 and 4789 if not set."""

    tos = Text("tos", "a number, or `inherit`", readers=(SWITCH,))
    """Tunnels: the outer type of service."""

    ttl = Text("ttl", "a number, or `inherit`", readers=(SWITCH,))
    """Tunnels: the outer time to live; 64 if not set."""

    df_default = Flag("df_default", True, readers=(SWITCH,))
    """Tunnels: set the “don't fragment” bit in the outer header."""

    csum = Flag("csum", readers=(SWITCH,))
    """Tunnels: protect outer headers by a checksum."""

    seq = Flag("seq", readers=(SWITCH,))
    """GRE: add sequence numbers."""

    erspan_ver = Number("erspan_ver", 1, 2, 1, readers=(SWITCH,))
    """ERSPAN: the version."""

    erspan_idx = Text("erspan_idx", "a hexadecimal number", readers=(SWITCH,))
    """ERSPAN version 1: the index, which identifies the mirrored port."""

    erspan_dir = Number("erspan_dir", 0, 1, readers=(SWITCH,))
    """ERSPAN version 2: the direction of the mirrored traffic."""

    erspan_hwid = Text("erspan_hwid", "a hexadecimal number", readers=(SWITCH,))
    """ERSPAN version 2: the hardware id, which identifies the switch."""

    psk = Text("psk", readers=(SWITCH, IPSEC))
    """IPsec: the pre-shared key."""

    remote_cert = Text("remote_cert", "a file", readers=(SWITCH, IPSEC))
    """IPsec: the other end's certificate."""

    remote_name = Text("remote_name", readers=(SWITCH, IPSEC))
    """IPsec: the common name in the remote endpoint's certificate."""

    packet_type = Choice("packet_type", "legacy_l2", "legacy_l3", "ptap", readers=(SWITCH,))
    """The type of packets that a tunnel carries. Only `legacy_l2`, Ethernet frames, is supported."""

    exts = Text("exts", _LIST, readers=(SWITCH,))
    """Extensions of VXLAN. None is supported."""

    ipsec_encapsulation = Text("ipsec_encapsulation", readers=(IPSEC,))
    """IPsec: with `yes`, ESP is sent in UDP."""

    ipsec_forceencaps = Text("ipsec_forceencaps", readers=(IPSEC,))
    """IPsec: another name for `ipsec_encapsulation`."""


class InterfaceIds(Settings, of="Interface.external_ids"):
    """Keys that bind an interface to a logical port, and the status of that binding."""

    iface_id = Text("iface-id", "a logical switch port's name", readers=(AGENT,))
    """The logical port to bind to this interface."""

    iface_id_ver = Text("iface-id-ver", readers=(AGENT,))
    """Must equal the logical port's `options:iface-id-ver`, if that is set."""

    encap_ip = Text("encap-ip", _IP, readers=(AGENT,))
    """The address in `ovn-encap-ip` that tunnels to this port use."""

    attached_mac = Text("attached-mac", _MAC, readers=())
    """The VM's MAC address, for other programs."""

    iface_status = Choice("iface-status", "active", "inactive", readers=())
    """Whether the interface is active, for other programs."""

    vm_id = Text("vm-id", readers=())
    """The identifier of the VM that owns the interface, for other programs."""

    ovn_installed = Flag("ovn-installed", readers=(AGENT,))
    """Written by ovn-controller: the flows of the interface's logical port are in the bridge."""

    ovn_installed_ts = Number("ovn-installed-ts", 0, 2**63 - 1, readers=())
    """When `ovn-installed` was set, in ms since 1970."""

    ovn_egress_iface = Flag("ovn-egress-iface", readers=(AGENT,))
    """Set up the QoS queues of logical ports on this interface even if its type is not `system`."""

    mirror_id = Text("mirror-id", "a name", readers=(AGENT,))
    """The interface receives the mirrored packets of the local mirrors whose `sink` is this name."""


class BFDConfig(Settings, of="Interface.bfd"):
    """Settings of an interface's BFD session (RFC 5880)."""

    enable = Flag("enable", readers=(SWITCH,))
    """Enable BFD on the interface."""

    min_rx = Number("min_rx", 1, _UINT32, 1000, readers=(SWITCH,))
    """The shortest interval at which packets are accepted, in ms."""

    min_tx = Number("min_tx", 1, _UINT32, 100, readers=(SWITCH,))
    """The shortest interval at which packets are sent, in ms."""

    mult = Number("mult", 1, 255, 3, readers=(SWITCH,))
    """The detection multiplier: the number of lost packets after which the session is down."""

    decay_min_rx = Number("decay_min_rx", 0, _UINT32, readers=(SWITCH,))
    """The receive interval while there is no other traffic, in ms; 0 disables this decay."""

    forwarding_if_rx = Flag("forwarding_if_rx", readers=(SWITCH,))
    """Treat any received packet, not only a BFD packet, as a sign that the peer is alive."""

    cpath_down = Flag("cpath_down", readers=(SWITCH,))
    """Signal the diagnostic “concatenated path down” to the peer."""

    check_tnl_key = Flag("check_tnl_key", readers=(SWITCH,))
    """Accept only BFD packets with tunnel key 0."""

    oam = Flag("oam", readers=(SWITCH,))
    """Set the OAM flag on BFD packets, in tunnels that have one."""

    bfd_local_src_mac = Text("bfd_local_src_mac", _MAC, readers=(SWITCH,))
    """Source MAC address of sent BFD packets."""

    bfd_local_dst_mac = Text("bfd_local_dst_mac", _MAC, default="00:23:20:00:00:01", readers=(SWITCH,))
    """Destination MAC address of sent BFD packets."""

    bfd_remote_dst_mac = Text("bfd_remote_dst_mac", _MAC, readers=(SWITCH,))
    """Accept only BFD packets to this MAC address."""

    bfd_src_ip = Text("bfd_src_ip", "an IPv4 address", default="169.254.1.1", readers=(SWITCH,))
    """Source IP address of sent BFD packets."""

    bfd_dst_ip = Text("bfd_dst_ip", "an IPv4 address", default="169.254.1.0", readers=(SWITCH,))
    """Destination IP address of sent BFD packets."""


class QoSConfig(Settings, of="QoS.other_config"):
    """Settings of a port's queues."""

    max_rate = Number("max-rate", 1, 2**63 - 1, readers=(SWITCH,))
    """The maximum rate of all queues together, in bit/s."""


class QueueConfig(Settings, of="Queue.other_config"):
    """Settings of one queue."""

    min_rate = Number("min-rate", 1, 2**63 - 1, readers=(SWITCH,))
    """The guaranteed rate, in bit/s."""

    max_rate = Number("max-rate", 1, 2**63 - 1, readers=(SWITCH,))
    """The maximum rate, in bit/s."""

    burst = Number("burst", 1, 2**63 - 1, readers=(SWITCH,))
    """The burst size, in bits."""

    priority = Number("priority", 0, _UINT32, readers=(SWITCH,))
    """The priority for spare bandwidth: the queue with the lowest number gets it first."""


class BridgeIds(Settings, of="Bridge.external_ids"):
    """State that `ovn-controller` stores in the integration bridge."""

    ovn_startup_ts = Number("ovn-startup-ts", 0, 2**63 - 1, readers=(AGENT,))
    """When ovn-controller started, in ms since 1970."""

    ovn_nb_cfg = Number("ovn-nb-cfg", 0, 2**63 - 1, readers=(AGENT,))
    """The latest `nb_cfg` whose flows are in the bridge."""

    ovn_nb_cfg_ts = Number("ovn-nb-cfg-ts", 0, 2**63 - 1, readers=())
    """When the flows for `ovn-nb-cfg` were installed, in ms since 1970."""

    ovn_handovers = Text("ovn-handovers", "JSON", readers=(AGENT,), only_here=True)
    """The physical networks that gateways have left to each other, so that a restart moves no router."""

    ct_zone = Number("ct-zone-", 0, 65535, readers=(AGENT,))
    """The conntrack zone of a logical port or of a datapath's NAT, whose name is appended to the key. It is stored so
    that it survives restarts.
    """


class PortIds(Settings, of="Port.external_ids"):
    """Keys that mark the ports that ovn-controller or ovs-tcpdump has added."""

    ovn_chassis_id = Text("ovn-chassis-id", "`CHASSIS@REMOTE-IP%LOCAL-IP`", readers=(AGENT, SWITCH))
    """The port is the tunnel to this chassis. Its BFD session stays down while the bridge has no flows."""

    ovn_tunnel_type = Text("ovn-tunnel-type", "a tunnel type", readers=(AGENT,))
    """The type of a flow-based tunnel port, which serves all chassis."""

    ovn_evpn_tunnel = Flag("ovn-evpn-tunnel", readers=(AGENT,))
    """The port is a tunnel to EVPN VTEPs."""

    ovn_localnet_port = Text("ovn-localnet-port", "a logical port's name", readers=(AGENT,))
    """The port is a patch port for this localnet port."""

    ovn_l2gateway_port = Text("ovn-l2gateway-port", "a logical port's name", readers=(AGENT,))
    """The port is a patch port for this L2 gateway."""

    ovn_l3gateway_port = Text("ovn-l3gateway-port", readers=(AGENT,))
    """Marks a patch port that an earlier release created for a gateway router; ovn-controller removes the port."""

    ovn_logical_patch_port = Text("ovn-logical-patch-port", readers=(AGENT,))
    """Marks a patch port that an earlier release created between logical datapaths; ovn-controller removes the port."""

    ovn_owned = Flag("ovn-owned", readers=(AGENT,))
    """ovn-controller has added the port for a mirror, and removes it with the mirror."""

    ovs_tcpdump = Flag("ovs-tcpdump", readers=("ovs-tcpdump",), only_here=True)
    """ovs-tcpdump(8) has added the port, and may remove it."""


class InterfaceConfig(Settings, of="Interface.other_config"):
    """Settings of an interface for LACP, and state that `ovn-controller` stores in its tunnel interfaces."""

    is_vtep = Flag("is-vtep", readers=(AGENT,))
    """The tunnel leads to a hardware VTEP."""

    lacp_port_id = Number("lacp-port-id", 1, 65535, readers=(SWITCH,))
    """LACP: the port id of the link; by default its OpenFlow port number."""

    lacp_port_priority = Number("lacp-port-priority", 1, 65535, 65535, readers=(SWITCH,))
    """LACP: the port priority. If a bond's links lead to several partners, the partner of the link with the lowest
    value is used.
    """

    lacp_aggregation_key = Number("lacp-aggregation-key", 1, 65535, readers=(SWITCH,))
    """LACP: only links with the same key are used together; by default the lowest OpenFlow number among the port's
    interfaces.
    """


class IPFIXConfig(Settings, of="IPFIX.other_config"):
    """Settings of an IPFIX exporter."""

    enable_input_sampling = Flag("enable-input-sampling", True, readers=(SWITCH,))
    """With `Bridge.ipfix`, sample packets when a port receives them."""

    enable_output_sampling = Flag("enable-output-sampling", True, readers=(SWITCH,))
    """With `Bridge.ipfix`, sample packets when a port sends them."""

    virtual_obs_id = Text("virtual_obs_id", readers=(SWITCH,))
    """A name for the observation point. It is not supported: ovs-vswitchd reports that, and sends records
    without it.
    """


class MirrorIds(Settings, of="Mirror.external_ids"):
    """Keys that mark the rows owned by `ovn-controller`."""

    ovn_owned = Flag("ovn-owned", readers=(AGENT,))
    """ovn-controller created this mirror, and may change or remove it."""


class QoSIds(Settings, of="QoS.external_ids"):
    """Keys that mark the rows owned by `ovn-controller`."""

    ovn_qos = Flag("ovn_qos", readers=(AGENT,))
    """ovn-controller created this row, and may change or remove it."""


class QueueIds(Settings, of="Queue.external_ids"):
    """Keys that mark the rows owned by `ovn-controller`."""

    ovn_port = Text("ovn_port", "a logical port's name", readers=(AGENT,))
    """The logical port for which ovn-controller created this queue."""
