"""The settings in map columns of the northbound database."""

from __future__ import annotations

from pyovn.schemas.setting import AGENT, CLIENT, COMPILER, ZONES, Choice, ClampedNumber, Flag, Number, Settings, Text

_UINT32 = 4294967295
_MAX_TUNNEL_KEY = 16777215
PREFIXES = "prefixes, separated by commas"
INTERFACE = "the name of a network device"
ROUTES = ("connected", "connected-as-host", "static", "nat", "lb")


def _ip_version(text: str) -> int | None:
    from pyovn.packet.address_list import parse_host  # Imported here, so that the ctl programs start faster.

    ip = parse_host(text)
    return None if ip is None else ip.version


def _ip_fault(text: str) -> str:
    return "" if _ip_version(text) else "is not an IP address"


def _ipv6_fault(text: str) -> str:
    return "" if _ip_version(text) == 6 else "is not an IPv6 address"


class GlobalOptions(Settings, of="NB_Global.options"):
    """Settings of the whole deployment."""

    bfd_min_rx = Number("bfd-min-rx", 1, _UINT32, 1000, readers=(AGENT,))
    """BFD on tunnels: the shortest interval at which packets are accepted, in ms."""

    bfd_decay_min_rx = Number("bfd-decay-min-rx", 0, _UINT32, readers=(AGENT,))
    """BFD on tunnels: the receive interval while a tunnel carries no traffic, in ms; 0 disables this decay."""

    bfd_min_tx = Number("bfd-min-tx", 1, _UINT32, 100, readers=(AGENT,))
    """BFD on tunnels: the shortest interval at which packets are sent, in ms."""

    bfd_mult = Number("bfd-mult", 1, 255, 3, readers=(AGENT,))
    """BFD on tunnels: the detection multiplier, the number of lost packets after which a tunnel is down."""

    ignore_chassis_features = Flag("ignore_chassis_features")
    """Use all features, even if some chassis run an older release that does not support them."""

    ignore_old_chassis = Flag("ignore_old_chassis", only_here=True)
    """Take over the logical flows of an older release although the ovn-controller of some chassis is too old for the
    new flows. Such a chassis stops forwarding, unless it has `ovn-match-northd-version`.
    """

    mac_prefix = Text("mac_prefix", "three bytes of a MAC address")
    """The first three bytes of MAC addresses that OVN chooses, such as `0a:00:11`."""

    mac_binding_removal_limit = Number("mac_binding_removal_limit", 0, _UINT32)
    """The maximum number of aged MAC bindings removed in one transaction; 0 for no limit."""

    fdb_removal_limit = Number("fdb_removal_limit", 0, _UINT32)
    """The maximum number of aged FDB entries removed in one transaction; 0 for no limit."""

    controller_event = Flag("controller_event")
    """Report packets to load balancers without backends in the southbound table Controller_Event."""

    northd_probe_interval = Number("northd_probe_interval", 0, _UINT32, 5000)
    """The inactivity probe interval of ovn-northd's database connections, in ms; 0 disables probes."""

    ic_probe_interval = Number("ic_probe_interval", 0, _UINT32, 5000, readers=(ZONES,))
    """The inactivity probe interval of ovn-ic's connections to this availability zone's databases, in ms; 0 disables
    probes.
    """

    nbctl_probe_interval = Number("nbctl_probe_interval", -_UINT32, _UINT32, 120000, readers=())
    """No effect: ovn-nbctl sends no inactivity probes."""

    northd_trim_timeout = Number("northd_trim_timeout", 0, _UINT32, 30000, readers=())
    """No effect: memory is returned to the system when it is freed."""

    use_logical_dp_groups = Flag("use_logical_dp_groups", True, readers=())
    """No effect: a logical flow that is identical in several datapaths always has one southbound row."""

    use_parallel_build = Flag("use_parallel_build", readers=())
    """No effect. In upstream OVN, it makes ovn-northd compile flows in several threads."""

    ignore_lsp_down = Flag("ignore_lsp_down", True)
    """Answer ARP and ND for a VM even while its port is down."""

    use_ct_inv_match = Flag("use_ct_inv_match", True)
    """Let logical flows match on `ct.inv`. Some NICs cannot offload that match."""

    acl_ct_translation = Flag("acl_ct_translation")
    """Stateful ACLs match TCP, UDP and SCTP ports against the conntrack entry instead of the packet, so that non-first
    fragments match too.
    """

    default_acl_drop = Flag("default_acl_drop")
    """On switches with ACLs, drop packets that no ACL allows."""

    debug_drop_domain_id = Number("debug_drop_domain_id", 0, 255)
    """The upper 8 bits of the observation domain id in samples of dropped packets."""

    debug_drop_collector_set = Number("debug_drop_collector_set", 0, _UINT32)
    """The id of the Open vSwitch collector set that receives samples of dropped packets; 0 disables sampling."""

    use_common_zone = Flag("use_common_zone")
    """Routers use one conntrack zone for both directions of NAT, which some network cards need to offload it."""

    northd_backoff_interval_ms = Number("northd-backoff-interval-ms", 0, _UINT32, readers=())
    """No effect: ovn-northd processes every change incrementally, so it does not need to delay recomputation."""

    vxlan_mode = Flag("vxlan_mode", True)
    """Limit tunnel keys to the range of VXLAN if some chassis uses VXLAN. Set it to `false` if only VTEP gateways use
    VXLAN.
    """

    always_tunnel = Flag("always_tunnel")
    """Send packets for VMs on provider networks through tunnels instead of through the localnet port."""

    ecmp_nexthop_monitor_enable = Flag("ecmp_nexthop_monitor_enable")
    """Record the next hops of routes with `ecmp_symmetric_reply` in ECMP_Nexthop, and flush the connections of removed
    next hops.
    """

    enable_chassis_nb_cfg_update = Flag("enable_chassis_nb_cfg_update", True, readers=(COMPILER, AGENT))
    """Chassis report the `nb_cfg` that they have applied in Chassis_Private. `ovn-nbctl --wait=hv` needs this."""

    avoid_dead_hosts = Flag("avoid_dead_hosts", only_here=True)
    """A backend with a health check gets no new connections while two other hosts have lastingly lost their BFD
    sessions with its host. These hosts must run pyovn's ovn-controller. A VIP never loses its last backend in this way.
    """

    svc_monitor_mac = Text("svc_monitor_mac", "a MAC address")
    """Source MAC address of health checks; generated if not set."""

    svc_monitor_mac_dst = Text("svc_monitor_mac_dst", "a MAC address")
    """Destination MAC address of health checks of network functions; generated if not set."""

    svc_monitor_ip = Text("svc_monitor_ip", "an IP address")
    """Source IP address of health checks of network functions."""

    svc_monitor_ip_dst = Text("svc_monitor_ip_dst", "an IP address")
    """Destination IP address of health checks of network functions."""

    ic_route_adv = Flag("ic-route-adv", readers=(ZONES,))
    """Advertise this availability zone's routes to others."""

    ic_route_learn = Flag("ic-route-learn", readers=(ZONES,))
    """Learn routes of other availability zones."""

    ic_route_adv_default = Flag("ic-route-adv-default", readers=(ZONES,))
    """With `ic-route-adv`: also advertise default routes to other availability zones."""

    ic_route_learn_default = Flag("ic-route-learn-default", readers=(ZONES,))
    """With `ic-route-learn`: also learn default routes from other availability zones."""

    ic_route_adv_lb = Flag("ic-route-adv-lb", readers=(ZONES,))
    """Also advertise routes to the VIPs of load balancers to other availability zones."""

    ic_route_learn_lb = Flag("ic-route-learn-lb", readers=(ZONES,))
    """Also learn routes to the VIPs of load balancers from other availability zones."""

    ic_route_denylist = Text("ic-route-denylist", PREFIXES, readers=(ZONES,))
    """Neither advertise nor learn routes within these prefixes."""

    ic_route_blacklist = Text("ic-route-blacklist", PREFIXES, readers=(ZONES,))
    """Former name of `ic-route-denylist`."""

    install_ls_lb_from_router = Flag("install_ls_lb_from_router")
    """Apply a router's load balancers on its switches, too, so that packets need not reach the router first."""

    northd_internal_version = Text("northd_internal_version", readers=(AGENT,))
    """Written by ovn-northd: its internal version, which chassis with `ovn-match-northd-version` compare with their
    own.
    """

    max_tunid = Number("max_tunid", 0, _MAX_TUNNEL_KEY)
    """Written by ovn-northd: the highest tunnel key of a datapath."""


class SwitchConfig(Settings, of="Logical_Switch.other_config"):
    """Settings of a logical switch."""

    subnet = Text("subnet", "an IPv4 prefix")
    """Ports with the address `dynamic` get an IPv4 address of this subnet."""

    exclude_ips = Text("exclude_ips", "IPv4 addresses and ranges")
    """Addresses, and ranges such as `10.0.0.2..10.0.0.9`, that are excluded from dynamic assignment; blanks or commas
    separate them.
    """

    ipv6_prefix = Text("ipv6_prefix", "an IPv6 prefix")
    """Ports with the address `dynamic` get an IPv6 address in this prefix, derived from their MAC address."""

    mac_only = Flag("mac_only")
    """Ports with the address `dynamic` get a MAC address only."""

    dhcp_relay_port = Text("dhcp_relay_port", "a switch port's name")
    """The switch port that connects to the router that relays DHCP requests."""

    fdb_age_threshold = Number("fdb_age_threshold", 0, _UINT32)
    """The idle time after which learned MAC addresses (FDB) expire, in seconds; 0 for never."""

    ct_zone_limit = Number("ct-zone-limit", 0, _UINT32, readers=(COMPILER, AGENT))
    """The maximum number of connections in the conntrack zone of each port; 0 for no limit."""

    enable_stateless_acl_with_lb = Flag("enable-stateless-acl-with-lb")
    """Let stateless ACLs and load balancers work together: packets of unknown connections are not dropped."""

    dynamic_routing_vni = Number("dynamic-routing-vni", 0, _MAX_TUNNEL_KEY, -1, readers=(COMPILER, AGENT))
    """The VNI of the EVPN that the switch belongs to."""

    dynamic_routing_bridge_ifname = Text("dynamic-routing-bridge-ifname", INTERFACE, readers=(AGENT,))
    """EVPN: the Linux bridge on each chassis."""

    dynamic_routing_vxlan_ifname = Text("dynamic-routing-vxlan-ifname", "names of network devices", readers=(AGENT,))
    """EVPN: the VXLAN devices on each chassis."""

    dynamic_routing_advertise_ifname = Text("dynamic-routing-advertise-ifname", INTERFACE, readers=(AGENT,))
    """EVPN: the device on which the addresses of local VMs are advertised to the routing daemon."""

    dynamic_routing_fdb_prefer_local = Flag("dynamic-routing-fdb-prefer-local")
    """EVPN: prefer the switch's own FDB to MAC addresses learned from remote VTEPs."""

    dynamic_routing_arp_prefer_local = Flag("dynamic-routing-arp-prefer-local")
    """EVPN: prefer the router's own MAC bindings to neighbors learned from remote VTEPs."""

    dynamic_routing_redistribute = Choice("dynamic-routing-redistribute", "fdb", "ip", many=True)
    """EVPN: advertise the MAC addresses (`fdb`) and the IP addresses (`ip`) of local VMs. `fdb` includes the MAC
    addresses that the switch has learned on those VMs' ports and on localnet ports.
    """

    mcast_snoop = Flag("mcast_snoop")
    """Enable IGMP and MLD snooping: send a multicast group's packets only to the ports that have joined it."""

    mcast_querier = Flag("mcast_querier", True)
    """Send periodic IGMP and MLD queries. Needs `mcast_snoop` and `mcast_eth_src`."""

    mcast_flood_unregistered = Flag("mcast_flood_unregistered")
    """Flood packets for multicast groups that no port has joined."""

    mcast_table_size = Number("mcast_table_size", 1, 32766, 2048)
    """The maximum number of learned multicast groups."""

    mcast_idle_timeout = ClampedNumber("mcast_idle_timeout", 15, 3600, 300)
    """The time after which a multicast group without new reports expires, in seconds."""

    mcast_query_interval = ClampedNumber("mcast_query_interval", 1, 3600, 150)
    """Seconds between queries; half of `mcast_idle_timeout` if not set."""

    mcast_query_max_response = Number("mcast_query_max_response", 1, 10, 1)
    """The maximum response time in queries, in seconds."""

    mcast_eth_src = Text("mcast_eth_src", "a MAC address")
    """Source MAC address of IGMP and MLD queries."""

    mcast_ip4_src = Text("mcast_ip4_src", "an IPv4 address")
    """Source IPv4 address of IGMP queries."""

    mcast_ip6_src = Text("mcast_ip6_src", "an IPv6 address")
    """Source IPv6 address of MLD queries."""

    interconn_ts = Text("interconn-ts", "a transit switch's name", readers=(COMPILER, ZONES))
    """Written by ovn-ic: the name of the transit switch that this switch represents."""

    ic_vxlan_mode = Flag("ic-vxlan_mode")
    """Written by ovn-ic: availability zones reach each other through VXLAN."""

    requested_tnl_key = Number("requested-tnl-key", 1, _MAX_TUNNEL_KEY)
    """The tunnel key of the switch; assigned automatically if not set."""

    vlan_passthru = Flag("vlan-passthru")
    """Forward VLAN-tagged packets from VMs instead of dropping them."""

    broadcast_arps_to_all_routers = Flag("broadcast-arps-to-all-routers", True)
    """Send ARP and ND requests for unknown addresses to all routers, too."""


class SwitchPortOptions(Settings, of="Logical_Switch_Port.options"):
    """Settings of a port of a logical switch; some belong to one `type`."""

    router_port = Text("router-port", "a router port's name")
    """Type `router`: the router port at the other end."""

    nat_addresses = Text("nat-addresses", "`router` or addresses")
    """Type `router`: announce the router's NAT and load balancer addresses by gratuitous ARP and neighbor
    advertisements: `router`, or a MAC address and its IP addresses."""

    exclude_lb_vips_from_garp = Flag("exclude-lb-vips-from-garp")
    """With `nat-addresses=router`: do not announce VIPs of load balancers."""

    exclude_router_ips_from_garp = Flag("exclude-router-ips-from-garp")
    """With `nat-addresses=router`: do not announce the router port's own addresses."""

    arp_proxy = Text("arp_proxy", "[MAC] and IP addresses or prefixes")
    """Type `router`: answer ARP and ND for these addresses, with this MAC address if one is given."""

    enable_router_port_acl = Flag("enable_router_port_acl")
    """Type `router`: use conntrack for ACLs on this port, if its peer is a distributed gateway port."""

    ct_zone_limit = Number("ct-zone-limit", 0, _UINT32, readers=(COMPILER, AGENT))
    """The maximum number of connections in the port's conntrack zone; 0 for no limit. Overrides the
    switch's setting.
    """

    network_name = Text("network_name", "a physical network's name", readers=(COMPILER, AGENT))
    """Types `localnet` and `l2gateway`: the physical network, for which each chassis names a bridge in
    `ovn-bridge-mappings`.
    """

    ethtype = Choice("ethtype", "802.1q", "802.1ad", default="802.1q", readers=(AGENT,))
    """Type `localnet`: the EtherType of VLAN tags."""

    localnet_learn_fdb = Flag("localnet_learn_fdb")
    """Type `localnet`: learn MAC addresses behind the port."""

    l2gateway_chassis = Text("l2gateway-chassis", "a chassis' name", readers=(COMPILER, AGENT))
    """Type `l2gateway`: the chassis that joins the switch to the physical network."""

    vtep_physical_switch = Text("vtep-physical-switch", "a physical switch's name", readers=(COMPILER, AGENT))
    """Type `vtep`: the name of the VTEP gateway."""

    vtep_logical_switch = Text("vtep-logical-switch", "a logical switch's name", readers=(COMPILER, AGENT))
    """Type `vtep`: the logical switch on the VTEP gateway that the port connects to."""

    requested_chassis = Text("requested-chassis", "names of chassis", readers=(COMPILER, AGENT))
    """The chassis, by name or hostname, that may bind the port. For live migration, list several, separated by commas:
    all of them bind it.
    """

    activation_strategy = Choice("activation-strategy", "rarp", "garp", "na", many=True, readers=(AGENT,))
    """With several chassis in `requested-chassis` (live migration): each additional chassis blocks the port until the
    VM on it sends a packet of a listed type.
    """

    iface_id_ver = Text("iface-id-ver", readers=(AGENT,))
    """Bind only an interface whose `external_ids:iface-id-ver` has the same value."""

    qos_min_rate = Number("qos_min_rate", 0, 2**63 - 1, readers=(COMPILER, AGENT))
    """The guaranteed rate of the port's traffic to the physical network, in bit/s."""

    qos_max_rate = Number("qos_max_rate", 0, 2**63 - 1, readers=(COMPILER, AGENT))
    """The maximum rate of the port's traffic to the physical network, in bit/s."""

    qos_burst = Number("qos_burst", 0, 2**63 - 1, readers=(COMPILER, AGENT))
    """The burst size for `qos_max_rate`, in bits."""

    hostname = Text("hostname", "a host name")
    """The host name that DHCP gives the VM."""

    force_fdb_lookup = Flag("force_fdb_lookup")
    """With the address `unknown`: look up the port's configured MAC addresses in the FDB, too, instead of installing
    flows for them.
    """

    disable_garp_rarp = Flag("disable_garp_rarp", readers=(AGENT,))
    """Do not send gratuitous ARP or RARP for the VM on the physical network."""

    pkt_clone_type = Choice("pkt_clone_type", "mc_unknown")
    """Copy packets for this port to all ports with the address `unknown`."""

    disable_arp_nd_rsp = Flag("disable_arp_nd_rsp")
    """Let the VM answer ARP and ND for its addresses itself."""

    lsp_learn_fdb = Flag("lsp_learn_fdb", True)
    """With the address `unknown`: learn MAC addresses behind the port."""

    lsp_learn_mac = Flag("lsp_learn_mac", True, readers=())
    """No effect; use `lsp_learn_fdb`. The manual of OVN 26.03.2 gives this name, but its code does not read
    it either.
    """

    receive_multicast = Flag("receive_multicast", True)
    """Send multicast to this port."""

    is_nf = Flag("is-nf", readers=(COMPILER, AGENT))
    """The port belongs to a network function."""

    nf_linked_port = Text("nf-linked-port", "a switch port's name", readers=(AGENT,))
    """The other port of the network function."""

    vif_plug_type = Text("vif-plug-type", readers=())
    """No effect: pyovn's ovn-controller does not plug VIFs."""

    vif_plug_mtu_request = Text("vif-plug-mtu-request", readers=())
    """No effect: pyovn's ovn-controller does not plug VIFs."""

    virtual_ip = Text("virtual-ip", "an IP address")
    """Type `virtual`: the address that several VMs may hold, such as that of VRRP."""

    virtual_parents = Text("virtual-parents", "names of switch ports, separated by commas")
    """Type `virtual`: the ports of VMs that may claim `virtual-ip`."""

    mcast_flood = Flag("mcast_flood")
    """Send all multicast traffic except reports to this port, regardless of group membership. With `mcast_snoop`, set
    it on a localnet port if groups have members on the physical network.
    """

    mcast_flood_reports = Flag("mcast_flood_reports")
    """Send all multicast reports to this port, to which a multicast router may be attached."""

    requested_tnl_key = Number("requested-tnl-key", 1, 32767)
    """The port's tunnel key; assigned automatically if not set."""

    qdisc_queue_id = Number("qdisc_queue_id", 1, 61440)
    """Written by ovn-northd in older releases: the port's queue."""


class RouterOptions(Settings, of="Logical_Router.options"):
    """Settings of a logical router."""

    interconn_tr = Text("interconn-tr", "a transit router's name", readers=(COMPILER, ZONES))
    """Written by ovn-ic: the name of the transit router that this router represents."""

    chassis = Text("chassis", "a chassis' name", readers=(COMPILER, AGENT))
    """Makes the router a gateway router on this chassis."""

    dnat_force_snat_ip = Text("dnat_force_snat_ip", "IP addresses")
    """On a gateway router: after DNAT, also SNAT packets to this address, so that replies return through the same
    router.
    """

    lb_force_snat_ip = Text("lb_force_snat_ip", "`router_ip` or IP addresses")
    """On a gateway router: SNAT load-balanced packets to this address; `router_ip` means the address of the egress
    port.
    """

    mcast_relay = Flag("mcast_relay")
    """Relay IP multicast between the router's switches."""

    dynamic_neigh_routers = Flag("dynamic_neigh_routers")
    """Learn neighboring routers' MAC addresses by ARP and ND instead of installing flows for them."""

    always_learn_from_arp_request = Flag("always_learn_from_arp_request", True)
    """Learn neighbors from every ARP request. If `false`, learn only from requests for the router's own addresses."""

    requested_tnl_key = Number("requested-tnl-key", 1, _MAX_TUNNEL_KEY)
    """The tunnel key of the router; assigned automatically if not set."""

    snat_ct_zone = Number("snat-ct-zone", 0, 65535, -1, readers=(COMPILER, AGENT))
    """The router's conntrack zone for SNAT; 0 is the host's default zone."""

    mac_binding_age_threshold = Text("mac_binding_age_threshold", "seconds, by prefix")
    """The idle time after which MAC bindings expire, in seconds: one number, or `PREFIX:SECONDS;…;SECONDS`."""

    ct_zone_limit = Number("ct-zone-limit", 0, _UINT32, readers=(COMPILER, AGENT))
    """The maximum number of connections in each conntrack zone of the router; 0 for no limit."""

    dynamic_routing = Flag("dynamic-routing", readers=(COMPILER, AGENT))
    """Exchange routes with routing daemons on the chassis."""

    dynamic_routing_redistribute = Choice("dynamic-routing-redistribute", *ROUTES, many=True)
    """The kinds of routes that the router advertises."""

    dynamic_routing_redistribute_local_only = Flag("dynamic-routing-redistribute-local-only", readers=(COMPILER, AGENT))
    """A chassis advertises a route that is tied to a logical port (`tracked_port` in Advertised_Route) only if that
    port is bound locally.
    """

    dynamic_routing_vrf_name = Text("dynamic-routing-vrf-name", INTERFACE, readers=(AGENT,))
    """The VRF on each chassis that holds the routes."""

    dynamic_routing_vrf_id = Number("dynamic-routing-vrf-id", 1, _UINT32, readers=(COMPILER, AGENT))
    """The id of the VRF's routing table in the kernel."""

    dynamic_routing_no_learning = Flag("dynamic-routing-no-learning", readers=(COMPILER, AGENT))
    """Advertise routes, but do not learn any."""

    dynamic_routing_v4_prefix_nexthop = Text(
        "dynamic-routing-v4-prefix-nexthop", "an IP address", check=_ip_fault, readers=(COMPILER, AGENT)
    )
    """Next hop of advertised IPv4 routes. It may be an IPv6 address."""

    dynamic_routing_v6_prefix_nexthop = Text(
        "dynamic-routing-v6-prefix-nexthop", "an IPv6 address", check=_ipv6_fault, readers=(COMPILER, AGENT)
    )
    """Next hop of advertised IPv6 routes."""

    ct_commit_all = Flag("ct-commit-all")
    """Commit every connection through the router to conntrack, which some network cards need for hardware offload."""

    ic_route_filter_adv = Text("ic-route-filter-adv", PREFIXES, readers=(ZONES,))
    """Advertise only routes within these prefixes to other availability zones."""

    ic_route_filter_learn = Text("ic-route-filter-learn", PREFIXES, readers=(ZONES,))
    """Learn only routes within these prefixes from other availability zones."""

    ic_route_deny_adv = Text("ic-route-deny-adv", PREFIXES, readers=(ZONES,))
    """Do not advertise routes within these prefixes to other availability zones."""

    ic_route_deny_learn = Text("ic-route-deny-learn", PREFIXES, readers=(ZONES,))
    """Do not learn routes within these prefixes from other availability zones."""

    disable_garp_rarp = Flag("disable_garp_rarp", readers=(COMPILER, AGENT))
    """Do not send gratuitous ARP or RARP for the router's addresses on physical networks."""


class RouterPortOptions(Settings, of="Logical_Router_Port.options"):
    """Settings of a port of a logical router."""

    interconn_tr = Text("interconn-tr", "a transit router's name", readers=(ZONES,))
    """Written by ovn-ic: the transit router that the port belongs to."""

    reside_on_redirect_chassis = Flag("reside-on-redirect-chassis")
    """Traffic of this port's VLAN is routed on the gateway chassis, and gets there through the localnet port instead of
    a tunnel.
    """

    redirect_type = Choice("redirect-type", "overlay", "bridged", default="overlay", readers=(COMPILER, AGENT))
    """How packets reach the gateway chassis: by tunnel, or through the physical network."""

    mcast_flood = Flag("mcast_flood")
    """Send all multicast out of this port, regardless of group membership."""

    requested_tnl_key = Number("requested-tnl-key", 1, 32767)
    """The port's tunnel key; assigned automatically if not set."""

    dhcpv4_primary_ip = Text("dhcpv4_primary_ip", "an IPv4 address of the port", only_here=True)
    """With `dhcp_relay`: the address that the relay agent gives the server, which chooses the clients' subnet by it.
    The default is the first of `networks` in alphabetical order. If the port lacks the address, nothing is relayed.
    Upstream has this option after 26.03.
    """

    prefix_delegation = Flag("prefix_delegation", readers=(COMPILER, AGENT))
    """Ask for an IPv6 prefix by DHCPv6 (RFC 8415) on this port of a gateway."""

    prefix = Flag("prefix", readers=(COMPILER, AGENT))
    """Assign a delegated IPv6 prefix to this port."""

    route_table = Text("route_table", "a route table's name")
    """The route table whose static routes apply to packets that enter by this port. Connected routes apply in every
    table.
    """

    gateway_mtu = Number("gateway_mtu", 68, 65535)
    """The port's MTU: longer packets are answered with ICMP “fragmentation needed” or “packet too big”, for path MTU
    discovery.
    """

    gateway_mtu_bypass = Text("gateway_mtu_bypass", "a match")
    """Packets that match are not checked against `gateway_mtu`."""

    routing_protocol_redirect = Text("routing-protocol-redirect", "a switch port's name")
    """Packets of routing protocols to the port's addresses go to this switch port, where a routing daemon runs."""

    routing_protocols = Choice("routing-protocols", "BGP", "BFD", many=True)
    """The protocols that `routing-protocol-redirect` applies to."""

    ic_route_tag = Text("ic-route-tag", "a tag", readers=(ZONES,))
    """Mark routes of this port with a tag when they are advertised to other availability zones."""

    ic_route_filter_tag = Text("ic-route-filter-tag", "a tag", readers=(ZONES,))
    """Do not learn routes with this `ic-route-tag` on this port."""

    requested_chassis = Text("requested-chassis", "a chassis' name")
    """The chassis in another availability zone on which the port is bound. Setting it makes the router a transit
    router.
    """

    dynamic_routing_redistribute = Choice("dynamic-routing-redistribute", *ROUTES, many=True)
    """The kinds of routes that are advertised on this port; the default is the router's setting."""

    dynamic_routing_redistribute_local_only = Flag("dynamic-routing-redistribute-local-only", readers=(COMPILER, AGENT))
    """A chassis advertises a route that is tied to a logical port (`tracked_port` in Advertised_Route) only if that
    port is bound locally. The default is the router's setting.
    """

    dynamic_routing_maintain_vrf = Flag("dynamic-routing-maintain-vrf", readers=(COMPILER, AGENT))
    """ovn-controller creates and deletes the VRF for the port's routes."""

    dynamic_routing_port_name = Text("dynamic-routing-port-name", "a port's name", readers=(AGENT,))
    """Learn only routes whose output device belongs to this port, or is mapped to this name by the chassis's
    `dynamic-routing-port-mapping`.
    """

    dynamic_routing_no_learning = Flag("dynamic-routing-no-learning", readers=(COMPILER, AGENT))
    """Learn no routes on this port; the default is the router's setting."""

    ic_route_filter_adv = Text("ic-route-filter-adv", PREFIXES, readers=(ZONES,))
    """Advertise only routes within these prefixes to other availability zones."""

    ic_route_filter_learn = Text("ic-route-filter-learn", PREFIXES, readers=(ZONES,))
    """Learn only routes within these prefixes from other availability zones."""

    ic_route_deny_adv = Text("ic-route-deny-adv", PREFIXES, readers=(ZONES,))
    """Do not advertise routes within these prefixes to other availability zones."""

    ic_route_deny_learn = Text("ic-route-deny-learn", PREFIXES, readers=(ZONES,))
    """Do not learn routes within these prefixes from other availability zones."""


class RouterAdvertisements(Settings, of="Logical_Router_Port.ipv6_ra_configs"):
    """Settings of a router port's IPv6 router advertisements."""

    address_mode = Choice("address_mode", "slaac", "dhcpv6_stateful", "dhcpv6_stateless")
    """How VMs get IPv6 addresses. If it is not set, the port sends no router advertisements."""

    router_preference = Choice("router_preference", "HIGH", "MEDIUM", "LOW", default="MEDIUM")
    """The default router preference (RFC 4191)."""

    route_info = Text("route_info", "preferences and prefixes")
    """More specific routes, such as `HIGH-2001:db8::/48,LOW-2001:db8:1::/48` (RFC 4191)."""

    mtu = Number("mtu", 0, 65535)
    """The advertised MTU; 0 omits the option."""

    send_periodic = Flag("send_periodic")
    """Send router advertisements periodically, not only in reply to solicitations."""

    max_interval = ClampedNumber("max_interval", 4, 1800, 600)
    """The maximum interval between periodic advertisements, in seconds."""

    min_interval = ClampedNumber("min_interval", 3, 1350, 200)
    """The minimum interval between periodic advertisements, in seconds; a third of `max_interval` if not set."""

    rdnss = Text("rdnss", "an IPv6 address")
    """The DNS server (RFC 8106)."""

    dnssl = Text("dnssl", "domain names, separated by commas")
    """The domains to search (RFC 8106)."""


class LoadBalancerOptions(Settings, of="Load_Balancer.options"):
    """Settings of a load balancer."""

    reject = Flag("reject")
    """Refuse connections while there is no backend, instead of letting them time out."""

    event = Flag("event")
    """Report connections to a VIP without backends in the southbound table Controller_Event, so that a CMS can start a
    backend.
    """

    hairpin_snat_ip = Text("hairpin_snat_ip", "IP addresses", readers=(COMPILER, AGENT))
    """The source address of hairpin traffic, in which a backend reaches itself through the VIP; the default
    is the VIP.
    """

    skip_snat = Flag("skip_snat")
    """Leave this load balancer's packets out of the router's `lb_force_snat_ip`."""

    add_route = Flag("add_route")
    """Add routes to the VIPs on neighboring routers, so that they need no static routes."""

    neighbor_responder = Choice("neighbor_responder", "all", "reachable", "none", default="reachable")
    """For which VIPs routers answer ARP and ND: all, those in a subnet of the router, or none."""

    template = Flag("template")
    """VIPs and backends may contain template variables, whose values come from Chassis_Template_Var."""

    address_family = Choice("address-family", "ipv4", "ipv6", default="ipv4")
    """With `template`: the address family of the variables' values."""

    affinity_timeout = ClampedNumber("affinity_timeout", 0, 65535)
    """Session affinity: for how many seconds a client's new connections go to the same backend; 0 disables affinity."""

    ct_flush = Flag("ct_flush", readers=(AGENT,))
    """Flush a backend's conntrack entries when the backend is removed. Without the kernel module, a backend that has
    left every UDP load balancer loses its entries even without this option.
    """

    use_stateless_nat = Flag("use_stateless_nat")
    """On a router with several gateway ports: translate without connection tracking, so that replies may take another
    gateway.
    """

    distributed = Flag("distributed")
    """Each chassis sends connections only to its local backends. Needs `ip_port_mappings`."""


class HealthCheckOptions(Settings, of="Load_Balancer_Health_Check.options"):
    """The timing and thresholds of health checks of a load balancer's backends."""

    interval = Number("interval", 0, 2147483647, 5)
    """Seconds between checks."""

    timeout = Number("timeout", 0, 2147483647, 3)
    """Seconds after which a check has failed."""

    success_count = Number("success_count", 0, 2147483647, 1)
    """The number of successful checks after which the target is online."""

    failure_count = Number("failure_count", 0, 2147483647, 1)
    """The number of failed checks after which the target is offline."""


class PortHealthCheckOptions(HealthCheckOptions, of="Logical_Switch_Port_Health_Check.options"):
    """The timing and thresholds of health checks of a logical switch port."""


class FunctionHealthCheckOptions(HealthCheckOptions, of="Network_Function_Health_Check.options"):
    """The timing and thresholds of health checks of a network function."""


class ACLOptions(Settings, of="ACL.options"):
    """Settings of an ACL."""

    apply_after_lb = Flag("apply-after-lb")
    """`from-lport`: match packets after load balancing, when their destination is a backend."""

    persist_established = Flag("persist-established")
    """`allow-related`: keep allowing established connections even if the ACL no longer matches them."""

    log_related = Flag("log-related")
    """Also log replies and related packets. The ACL needs `log` and a unique `label`."""


class RouteOptions(Settings, of="Logical_Router_Static_Route.options"):
    """Settings of a static route."""

    ecmp_symmetric_reply = Flag("ecmp_symmetric_reply")
    """With ECMP routes, send replies to the next hop from which the connection arrived."""

    origin = Choice("origin", "connected", "static", readers=(COMPILER, ZONES))
    """Written by ovn-ic: whether the learned route is a connected or a static route in its own availability zone."""


class PolicyOptions(Settings, of="Logical_Router_Policy.options"):
    """Settings of a routing policy."""

    pkt_mark = Number("pkt_mark", 0, _UINT32)
    """Mark packets for other programs of the host (`pkt.mark`); the mark does not leave the host."""


class NATOptions(Settings, of="NAT.options"):
    """Settings of a NAT rule."""

    stateless = Flag("stateless")
    """`dnat_and_snat`: translate without connection tracking."""

    stateless_icmp_helper = Flag("stateless_icmp_helper", True, only_here=True)
    """With `stateless` and IPv4: ovn-controller also translates the packet that an arriving ICMP error quotes, so that
    path MTU discovery works. This applies while every chassis runs pyovn's ovn-controller.
    """

    add_route = Flag("add_route")
    """Add a route to the external address on neighboring routers, so that they need no static route."""


class DNSOptions(Settings, of="DNS.options"):
    """Settings of DNS records."""

    ovn_owned = Flag("ovn-owned", readers=(COMPILER, AGENT))
    """Pass no query for these names on to another server. A query for a missing address family is refused, and one for
    another type gets an empty reply.
    """


class GlobalIds(Settings, of="NB_Global.external_ids"):
    """The status that ovn-northd reports."""

    ovn_problems = Text("ovn-problems", "lines", readers=(CLIENT,), only_here=True)
    """The problems that chassis report, for `ovn-nbctl problems`."""

    ovn_problem_count = Number("ovn-problem-count", 0, _UINT32, readers=(CLIENT,), only_here=True)
    """The number of errors that ovn-northd has found in this database, plus the number of rows that it skips."""

    ovn_left_out = Text("ovn-left-out", "lines", readers=(CLIENT,), only_here=True)
    """The first 100 rows that ovn-northd skips because a database rejects them, for `ovn-nbctl problems`."""

    ovn_last_tunnel_key = Text("ovn-last-tunnel-key", "KEY[/LAPS]", only_here=True)
    """Written by ovn-northd once the network has hosts: the last tunnel key that it gave a switch or router, and how
    often it has gone through its cycle of keys. It continues after this key, because a host whose ovn-controller is
    down may still use the earlier ones.
    """

    ovn_resting_keys = Text("ovn-resting-keys", "KEY,…", only_here=True)
    """Written by ovn-northd: the tunnel keys of recently deleted switches and routers, which its cycle must skip."""

    ovn_vxlan_keys = Flag("ovn-vxlan-keys", only_here=True)
    """Written by ovn-northd: hosts use VXLAN, so new tunnel keys must be small even after the loss of the southbound
    database.
    """


class SwitchIds(Settings, of="Logical_Switch.external_ids"):
    """Keys that a CMS sets to give the switch a human-readable name, and the state of ovn-northd."""

    neutron_network_name = Text("neutron:network_name")
    """The network's name in OpenStack, which command lines and traces show, too."""

    ovn_last_tunnel_key = Text("ovn-last-tunnel-key", "KEY[/LAPS]", only_here=True)
    """Written by ovn-northd once the network has hosts: the last tunnel key that it gave a port here, as in
    NB_Global.
    """

    ovn_tunnel_key = Text("ovn-tunnel-key", "KEY", only_here=True)
    """Written by ovn-northd once the network has hosts: this row's own tunnel key, which it gets again after the loss
    of the southbound database.
    """


class SwitchPortIds(Settings, of="Logical_Switch_Port.external_ids"):
    """Keys that a CMS sets to give the port a human-readable name."""

    neutron_port_name = Text("neutron:port_name")
    """The port's name in OpenStack, which command lines and traces show, too."""


class RouterIds(Settings, of="Logical_Router.external_ids"):
    """Keys that a CMS sets to give the router a human-readable name, and the state of ovn-northd."""

    neutron_router_name = Text("neutron:router_name")
    """The router's name in OpenStack, which command lines and traces show, too."""

    ovn_last_tunnel_key = Text("ovn-last-tunnel-key", "KEY[/LAPS]", only_here=True)
    """Written by ovn-northd once the network has hosts: the last tunnel key that it gave a port here, as in
    NB_Global.
    """

    ovn_tunnel_key = Text("ovn-tunnel-key", "KEY", only_here=True)
    """Written by ovn-northd once the network has hosts: this row's own tunnel key, which it gets again after the loss
    of the southbound database.
    """


class RouteIds(Settings, of="Logical_Router_Static_Route.external_ids"):
    """Keys that identify the origin of a learned route."""

    ic_learned_route = Text("ic-learned-route", "a uuid", readers=(ZONES,))
    """Written by ovn-ic(8): the row of ovn-ic-sb(5) from which the route was learned."""
