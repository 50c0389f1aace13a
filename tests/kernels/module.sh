#!/bin/bash
# Our switch on Linux's openvswitch module, driven by Debian's tools, with Debian's switch as the peer. Arguments select cases.
# It needs a network namespace and a /run of its own: see run.sh.
set -u
. tests/integration/debian.sh
work=$(mktemp -d)
export OVS_RESOLV_CONF=/dev/null
modprobe -qa openvswitch geneve vxlan ip_gre nf_conntrack_netlink nfnetlink_cttimeout 8021q veth sctp esp4 xfrm_user echainiv authenc nft_ct cls_fw act_gact sch_ingress 2>/dev/null

on() { OVS_RUNDIR=$work/$1 OVS_LOGDIR=$work/$1 OVS_DBDIR=$work/$1 ip netns exec "$@"; }
vsctl() { on "$1" ovs-vsctl --timeout=120 "${@:2}"; }
appctl() { on "$1" ovs-appctl "${@:2}"; }
flows() { printf '%s\n' "${@:2}" | on "$1" ovs-ofctl -O OpenFlow15 --bundle replace-flows br0 -; }
eventually() { local end=$((SECONDS + 60)); until "$@" >/dev/null 2>&1; do ((SECONDS < end)) || { echo "never: $*"; return 1; }; sleep 0.2; done; }
has() { "${@:2}" | grep -E -- "$1" >/dev/null; }
lacks() { ! has "$@"; }
reaches() { eventually on "$1" ping -c1 -W2 "${@:2}"; }
blocked() { ! on "$1" ping -c2 -i0.2 -W1 "${@:2}" >/dev/null; }
kernel_flows() { on "$1" ovs-dpctl dump-flows; }
misses() { on "$1" ovs-dpctl show | sed -n 's/.*missed:\([0-9]*\).*/\1/p'; }
ours() { on "$1" "$PYTHON" -m pyovn.programs.ovs_vswitchd --pidfile --detach --log-file -vconsole:off; }
theirs() { on "$1" ovs-vswitchd --pidfile --detach --log-file="$work/$1/theirs.log" -vconsole:off; }
stop() { local pid; pid=$(cat "$work/$1/ovs-vswitchd.pid"); appctl "$1" exit; eventually test ! -e "/proc/$pid/fd/0"; }
transfer() { on "$1" iperf3 -c "$2" -n 4M --connect-timeout 20000 "${@:3}" >/dev/null; }
connect() { on "$1" timeout 20 bash -c "exec 3<>/dev/tcp/$2/$3"; }
peers() { "$PYTHON" -IS "$(dirname "$0")/peers.py" "$@"; }
received() { on "$1" cat "/sys/class/net/$2/statistics/rx_packets"; }

host() { # NAME SWITCH
    mkdir "$work/$1"
    ip netns add "$1"
    on "$1" ovsdb-tool create
    on "$1" ovsdb-server --remote="punix:$work/$1/db.sock" --pidfile --detach -vconsole:off
    vsctl "$1" --no-wait init -- add-br br0 -- set-fail-mode br0 secure
    "$2" "$1"
}
guest() { # HOST NUMBER
    ip netns add "g$2"
    on "g$2" sysctl -qw net.ipv6.conf.default.accept_dad=0 net.ipv6.conf.default.router_solicitations=0
    ip -n "$1" link add "p$2" up type veth peer name eth0 address "02:00:00:00:00:0$2" netns "g$2"
    printf '%s\n' "addr add 10.0.0.$2/24 dev eth0" "addr add fd00::$2/64 dev eth0" "link set eth0 mtu 1400 up" | ip -n "g$2" -batch -
    vsctl "$1" add-port br0 "p$2" -- set interface "p$2" "ofport_request=$2"
    on "g$2" iperf3 -sD
}
set_up() {
    # In a kernel's first ten seconds, Open vSwitch 3.1 counts no processors, and starts no thread for upcalls.
    until (($(cut -d. -f1 /proc/uptime) >= 10)); do sleep 1; done
    host a ours
    host b theirs
    guest a 1
    guest a 2
    guest b 3
    ip -n a link add wire up type veth peer name wire netns b
    ip -n a addr add 192.0.2.1/24 dev wire
    ip -n b addr add 192.0.2.2/24 dev wire
    ip -n b link set wire up
    on g2 "$PYTHON" -ISc 'import socket, time; s = socket.create_server(("", 80), backlog=500); time.sleep(3600)' &
    eventually has :80 on g2 ss -Hltn
    flows b actions=normal
    has "openvswitch module" appctl a dpif/show-provider
}

case_forwarding() {
    flows a actions=normal
    reaches g1 10.0.0.2
    reaches g1 fd00::2
    reaches g1 -s 4000 10.0.0.2
    transfer g1 10.0.0.2
    before=$(misses a)
    on g1 ping -c 300 -f 10.0.0.2 >/dev/null
    (($(misses a) - before < 50))
    has 'n_packets=[0-9]{3}' on a ovs-ofctl dump-flows br0
    has 'rx pkts=[0-9]{3}' on a ovs-ofctl dump-ports br0 1
    flows a actions=drop
    blocked g1 10.0.0.2
}

case_idle_flows_expire() {
    flows a actions=normal
    reaches g1 10.0.0.2
    has 'eth_type\(0x0800\)' kernel_flows a
    eventually lacks 'eth_type\(0x0800\)' kernel_flows a
}

tunnel() { # KIND
    flows a actions=normal
    vsctl a --may-exist add-port br0 tun -- set interface tun "type=$1" options:remote_ip=192.0.2.2 options:key=7 ofport_request=9
    vsctl b --may-exist add-port br0 tun -- set interface tun "type=$1" options:remote_ip=192.0.2.1 options:key=7 ofport_request=9
    reaches g1 10.0.0.3
}

case_tunnels() {
    for kind in gre vxlan geneve; do
        tunnel $kind
        transfer g1 10.0.0.3
    done
    for h in a b; do
        on $h ovs-ofctl add-tlv-map br0 '{class=0x102,type=0x80,len=4}->tun_metadata0'
        vsctl $h set interface tun bfd:enable=true
    done
    # The option is written before a recirculation, and read after one.
    flows a 'arp,actions=normal' 'in_port=1,ip,actions=set_field:5->tun_metadata0,ct(table=1)' 'table=1,in_port=1,actions=9' \
        'in_port=9,ip,actions=ct(table=1)' 'table=1,tun_metadata0=6,actions=1'
    flows b 'arp,actions=normal' 'ip,tun_metadata0=5,actions=3' 'ip,in_port=3,actions=set_field:6->tun_metadata0,9'
    reaches g1 10.0.0.3
    eventually has true vsctl a get interface tun bfd_status:forwarding
    flows b 'arp,actions=normal' 'ip,tun_metadata0=5,actions=3' 'ip,in_port=3,actions=set_field:4->tun_metadata0,9'
    appctl b revalidator/wait
    blocked g1 10.0.0.3
    # The flow for packets without an option does not take those with one.
    flows a 'priority=1,actions=normal' 'priority=2,tun_metadata0=4,actions=drop'
    flows b actions=normal
    reaches g1 10.0.0.3
    flows b 'priority=1,actions=normal' 'priority=2,ip,in_port=3,actions=set_field:4->tun_metadata0,9'
    appctl b revalidator/wait
    blocked g1 10.0.0.3
    flows b actions=normal
}

case_path_mtu() {
    tunnel geneve
    ip -n g1 link set eth0 mtu 1500
    on g1 ping -c 5 -i 0.3 -W 1 -s 1472 -M do 10.0.0.3 >/dev/null 2>&1 || true
    has 'mtu 1450' ip -n g1 route get 10.0.0.3
    ip -n g1 link set eth0 mtu 1400
}

case_gro() {
    tunnel geneve
    on b ethtool -K wire tx off >/dev/null
    on a ethtool -K wire gro on
    before=$(received g1 eth0)
    transfer g1 10.0.0.3 -R
    # 4 MB are 3,100 segments.
    (($(received g1 eth0) - before < 1500))
    on b ethtool -K wire tx on >/dev/null
}

case_the_hosts_ipsec() {
    tunnel geneve
    key=0x0123456789abcdef0123456789abcdef there='src 192.0.2.1 dst 192.0.2.2'
    ip -n b xfrm policy add $there proto udp dport 6081 dir in tmpl proto esp
    blocked g1 10.0.0.3
    for h in a b; do ip -n $h xfrm state add $there proto esp spi 7 enc 'ecb(cipher_null)' '' auth 'hmac(sha256)' $key; done
    ip -n a xfrm policy add $there proto udp dport 6081 dir out tmpl proto esp
    reaches g1 10.0.0.3
    transfer g1 10.0.0.3
    for h in a b; do ip -n $h xfrm policy flush; ip -n $h xfrm state flush; done
}

case_the_hosts_vlan_devices_and_filters() {
    flows a actions=normal
    printf '%s\n' "link add p1.8 link p1 up type vlan id 8" "addr add 10.8.0.9/24 dev p1.8" | ip -n a -batch -
    printf '%s\n' "link add v8 link eth0 up type vlan id 8" "addr add 10.8.0.1/24 dev v8" | ip -n g1 -batch -
    reaches g1 10.8.0.9
    reaches g1 10.0.0.2
    # Before Linux 6.6, the guard has added this qdisc already.
    on a tc qdisc replace dev p1 ingress
    on a tc filter add dev p1 ingress protocol ip u32 match ip dst 10.0.0.2 action drop
    blocked g1 10.0.0.2
    on a tc qdisc del dev p1 ingress
}

case_pkt_mark_from_and_to_the_host() {
    flows a 'priority=1,arp,actions=normal' 'ip,in_port=LOCAL,pkt_mark=42,actions=1' 'ip,in_port=1,actions=set_field:43->pkt_mark,LOCAL'
    printf '%s\n' "addr add 10.0.0.9/24 dev br0" "link set br0 up" | ip -n a -batch -
    reaches a -m 42 10.0.0.1
    blocked a 10.0.0.1
    on a tc qdisc add dev br0 ingress
    on a tc filter add dev br0 ingress protocol ip handle 43 fw action drop
    blocked a -m 42 10.0.0.1
    on a tc qdisc del dev br0 ingress
    ip -n a addr del 10.0.0.9/24 dev br0
}

balance() {
    bucket='bucket=actions=ct(commit,table=2,zone=5,nat(dst=10.0.0.2),exec(set_field:%d->ct_mark,set_field:0x10000000000000003->ct_label))'
    on a ovs-ofctl -O OpenFlow15 --may-create mod-group br0 "group_id=1,type=select,selection_method=dp_hash,$(printf "$bucket,$bucket" 1 2)"
    flows a 'priority=1,actions=normal' 'tcp,actions=ct(table=1,zone=5,nat)' 'table=1,tcp,ct_state=+trk+new,nw_dst=10.0.0.100,actions=group:1' \
        'table=1,ct_state=+trk+est,ct_label=0x10000000000000003,actions=normal' 'table=2,actions=normal'
    ip -n g1 neigh replace 10.0.0.100 lladdr 02:00:00:00:00:02 dev eth0
}

case_load_balancer() {
    balance
    transfer g1 10.0.0.100
    for _ in {1..30}; do connect g1 10.0.0.100 80; done
    (($(kernel_flows a | grep -c dp_hash) <= 2))
    for mark in 1 2; do has "dst=10.0.0.100.*src=10.0.0.2.*zone=5,mark=$mark,labels=0x10000000000000003" appctl a dpctl/dump-conntrack zone=5; done
    on a ovs-ofctl ct-flush-zone br0 5
    lacks ESTABLISHED appctl a dpctl/dump-conntrack zone=5
    (($(appctl a dpctl/dump-conntrack zone=5 | wc -l) < 10))
}

stateful() { # MATCH ACTIONS: only such packets of the first guest begin connections.
    flows a 'priority=1,arp,actions=normal' 'ip,actions=ct(table=1,zone=8,nat)' "table=1,in_port=1,ct_state=+new,$1,actions=$2" \
        'table=1,ct_state=+est,actions=normal' 'table=1,ip,ct_state=+rel,actions=ct(commit,zone=8),normal'
    ip -n g1 neigh replace 10.0.0.100 lladdr 02:00:00:00:00:02 dev eth0
}

case_fragments_behind_a_port_rule_and_a_vip() {
    stateful udp,udp_dst=5060 'ct(commit,zone=8,nat(dst=10.0.0.2)),2'
    for address in 10.0.0.2 10.0.0.100; do peers long_datagram $address; done
}

case_sctp() {
    stateful sctp,sctp_dst=3868 'ct(commit,zone=8,nat(dst=10.0.0.2)),2'
    peers sctp 10.0.0.100
}

case_ftp_helper() {
    stateful tcp,tcp_dst=21 'ct(commit,zone=8,alg=ftp),2'
    peers active_ftp 10.0.0.2
    has 'dport=21.*status=SEEN_REPLY.ASSURED.CONFIRMED.*helper=ftp' appctl a dpctl/dump-conntrack -m zone=8
}

case_conntrack_tool() {
    stateful tcp,tcp_dst=80 'ct(commit,zone=8),2'
    connect g1 10.0.0.2 80
    has 'dport=80' appctl a dpctl/dump-conntrack zone=8
    stateful tcp,tcp_dst=81 drop
    on a conntrack -D --zone 8 -p tcp --dport 80 >/dev/null 2>&1
    lacks 'dport=80' appctl a dpctl/dump-conntrack zone=8
}

case_zones_and_fragments() {
    flows a 'priority=1,actions=normal' 'icmp,actions=ct(table=1,zone=6)' 'table=1,icmp,in_port=1,ct_state=+new,actions=ct(commit,zone=6),2' \
        'table=1,ct_state=+est,actions=normal'
    vsctl a -- --id=@d create datapath datapath_version=0 -- set open_vswitch . datapaths:system=@d >/dev/null
    vsctl a add-zone-tp system zone=6 icmp_first=900
    reaches g1 -s 4000 10.0.0.2
    blocked g2 10.0.0.1
    has 'icmp.*type=8.*zone=6,timeout=[89][0-9][0-9]' appctl a dpctl/dump-conntrack -s
    appctl a dpctl/flush-conntrack zone=6
    appctl a dpctl/ct-set-limits zone=6,limit=1
    reaches g1 10.0.0.2
    blocked g1 10.0.0.2
    has 'zone=6,limit=1,count=1' appctl a dpctl/ct-get-limits
    known=$(appctl a dpctl/dump-conntrack zone=6 | sed 's/.*,id=\([0-9]*\).*/\1/')
    on a "$PYTHON" -c "from pyovn.vswitch.datapath.module.conntrack import Key, KernelConnections as C
assert [C(None).has(Key(zone, 4, 1, 0xA000001, 0xA000002, $known, 8), 0) for zone in (6, 7)] == [True, False]"
    appctl a dpctl/ct-del-limits zone=6
    reaches g1 10.0.0.2
}

case_one_guest_cannot_fill_the_conntrack_table() {
    # Like OVN's SNAT, the second zone commits every packet without a look-up.
    flows a 'priority=1,actions=normal' 'tcp,actions=ct(table=1,zone=11)' 'table=1,tcp,ct_state=+new,actions=ct(commit,zone=11),resubmit(,2)' \
        'table=1,ct_state=+est,actions=resubmit(,2)' 'table=2,tcp,actions=ct(commit,zone=12,table=3)' 'table=3,actions=normal'
    guest a 4
    on a conntrack -F 2>/dev/null
    size=$(sysctl -n net.netfilter.nf_conntrack_max)
    # Only the first namespace may change the size.
    sysctl -qw net.netfilter.nf_conntrack_max=600
    on a "$PYTHON" -IS "$(dirname "$0")/peers.py" fill_table 10.0.0.2 >"$work/filled" &
    filler=$!
    eventually has filled cat "$work/filled"
    has '10.0.0.1 in zone 11 has used its share' cat "$work/a/ovs-vswitchd.log"
    for _ in 1 2 3; do connect g4 10.0.0.2 80; done
    ! on g1 timeout 2 bash -c 'exec 3<>/dev/tcp/10.0.0.2/80' || false
    kill $(pgrep -P $filler) $filler 2>/dev/null || true
    on a conntrack -F 2>/dev/null
    connect g1 10.0.0.2 80
    sysctl -qw net.netfilter.nf_conntrack_max="$size"
    vsctl a del-port p4
}

case_actions_that_the_module_lacks() {
    ip -n g1 neigh flush dev eth0 nud all
    flows a 'priority=1,actions=normal' 'arp,arp_op=1,arp_tpa=10.0.0.77,actions=move:eth_src->eth_dst,set_field:02:00:00:00:00:77->eth_src,'`
        `'set_field:2->arp_op,move:arp_sha->arp_tha,move:arp_spa->arp_tpa,set_field:02:00:00:00:00:77->arp_sha,set_field:10.0.0.77->arp_spa,in_port'
    blocked g1 10.0.0.77
    eventually has 02:00:00:00:00:77 ip -n g1 neigh show 10.0.0.77
}

case_a_flow_that_the_kernel_refuses() {
    # Linux takes 16 nested actions. A clone without ct would be undone instead of nested.
    actions=2
    for n in {1..20}; do actions="clone(set_field:$n->pkt_mark,$actions,ct(zone=9)),output:LOCAL"; done
    flows a 'priority=1,actions=normal' "icmp,in_port=1,actions=$actions"
    reaches g1 10.0.0.2
    has ' 5 received' on g1 ping -c 5 -i 0.2 -W 20 10.0.0.2
    has datapath_flow_refused appctl a coverage/show
    [ "$(grep -c 'kernel refuses' "$work/a/ovs-vswitchd.log")" = 1 ]
    sed 's/kernel refuses/kernel refused, as it should,/' "$work/a/ovs-vswitchd.log" >"$work/log"
    cat "$work/log" >"$work/a/ovs-vswitchd.log"
}

case_a_full_upcall_socket() {
    flows a 'priority=1,actions=normal' 'icmp,in_port=1,actions=drop'
    ip -n g1 neigh replace 10.0.0.2 lladdr 02:00:00:00:00:02 dev eth0
    appctl a revalidator/purge
    kill -STOP "$(cat "$work/a/ovs-vswitchd.pid")"
    on g1 ping -q -c 3000 -l 3000 -i 0 -s 1300 -W 1 10.0.0.2 >/dev/null 2>&1 || true
    kill -CONT "$(cat "$work/a/ovs-vswitchd.pid")"
    eventually has 'lost:[1-9]' appctl a dpctl/show
    has 'rx pkts=.*drop=[1-9]' on a ovs-ofctl dump-ports br0 1
    flows a actions=normal
    reaches g1 10.0.0.2
}

case_a_packet_out_through_conntrack() {
    flows a 'in_port=LOCAL,udp,actions=ct(commit,zone=9,table=1)' 'table=1,ct_state=+new,actions=2'
    # Debian's ovs-dpctl has changed the dispatch of upcalls, which would hide a fault here.
    sleep 2
    on a ovs-ofctl packet-out br0 LOCAL 'resubmit(,0)' 50540000000a50540000000908004500001c000000000011a4cd0a0101010a0101020001000200080000
    eventually has 'n_packets=1,' on a ovs-ofctl dump-flows br0 table=1
}

case_samples() {
    vsctl a -- --id=@b get bridge br0 -- --id=@i create ipfix 'targets="192.0.2.2:4739"' \
        -- create flow_sample_collector_set id=1 bridge=@b ipfix=@i >/dev/null
    flows a 'priority=1,actions=normal' 'icmp,in_port=1,actions=sample(probability=16384,collector_set_id=1),2' 'tcp,actions=drop'
    appctl a observe/read me >/dev/null
    on g1 timeout 1 bash -c 'exec 3<>/dev/tcp/10.0.0.2/81' || true
    eventually has '"fate": "dropped", "in_port": "p1".*"dst_port": 81' appctl a observe/read me
    appctl a observe/stop me
    on g1 ping -q -c 200 -f 10.0.0.2 >/dev/null
    eventually has 'sampled pkts=[1-9][0-9],' on a ovs-ofctl dump-ipfix-flow br0
    vsctl a --all destroy flow_sample_collector_set
}

case_snooping_and_sflow() {
    flows a 'actions=normal'
    vsctl a -- --id=@s create sflow 'targets="192.0.2.2"' sampling=1 -- set bridge br0 sflow=@s mcast_snooping_enable=true >/dev/null
    on g2 ip address add 239.1.1.1/32 dev eth0 autojoin
    eventually has ' 2 .*IGMPv3 +239.1.1.1' appctl a mdb/show br0
    on g2 sysctl -qw net.ipv4.icmp_echo_ignore_broadcasts=0
    reaches g1 -I eth0 239.1.1.1
    eventually has 'dst=239.1.1.1.*actions:.*userspace\(.*\),[0-9]+$' kernel_flows a
    on g2 ip address del 239.1.1.1/32 dev eth0
    eventually lacks 239.1.1.1 appctl a mdb/show br0
    vsctl a clear bridge br0 sflow -- set bridge br0 mcast_snooping_enable=false
}

case_controller_and_meter() {
    on a ovs-ofctl -O OpenFlow15 add-meter br0 'meter=1,pktps,burst,stats,band=type=drop,rate=1,burst_size=5'
    flows a 'priority=1,actions=normal' 'icmp,in_port=1,actions=meter:1,set_field:9->reg3,set_field:0x2a->pkt_mark,controller,2'
    on a ovs-ofctl -P nxt_packet_in2 monitor br0 65535 --detach --pidfile >"$work/monitor" 2>&1
    reaches g1 10.0.0.2
    on g1 ping -c 50 -i 0.01 -W1 10.0.0.2 >/dev/null || true
    eventually has 'pkt_mark=0x2a,reg3=0x9,in_port=1' cat "$work/monitor"
    has '0: packet_count:[1-4][0-9] ' on a ovs-ofctl -O OpenFlow15 meter-stats br0
    on a ovs-appctl -t ovs-ofctl exit
}

case_remark_band_drops_nothing() {
    on a ovs-ofctl -O OpenFlow15 add-meter br0 'meter=2,pktps,burst,stats,band=type=dscp_remark,rate=1,burst_size=1,prec_level=1'
    flows a 'priority=1,actions=normal' 'icmp,in_port=1,actions=meter:2,2'
    reaches g1 10.0.0.2
    has ' 20 received' on g1 ping -c 20 -i 0.01 -W5 10.0.0.2
}

case_a_high_ingress_limit_keeps_forwarding() {
    flows a actions=normal
    # The transfer is four times the default burst.
    vsctl a set interface p1 ingress_policing_rate=10000000
    on g1 timeout 60 iperf3 -c 10.0.0.2 -n 4M >/dev/null
    reaches g1 -s 1300 10.0.0.2
    vsctl a set interface p1 ingress_policing_rate=0
}

case_internal_ports_and_vlans() {
    flows a actions=normal
    vsctl a add-port br0 in0 tag=7 -- set interface in0 type=internal
    ip -n a addr add 10.7.0.9/24 dev in0
    ip -n a link set in0 up
    printf '%s\n' "link add v7 link eth0 up type vlan id 7" "addr add 10.7.0.1/24 dev v7" | ip -n g1 -batch -
    reaches g1 10.7.0.9
    has 'push_vlan\(vid=7' kernel_flows a
    vsctl a add-port br0 none 2>/dev/null
    has 'No such device' vsctl a get interface none error
    ip -n a link add none type veth
    eventually has '^[1-9]' vsctl a get interface none ofport
}

case_working_ports_have_no_error() {
    eventually has driver_name vsctl a get interface p2 status
    lacks . vsctl a --bare --columns=error find interface 'name=p2'
}

case_the_hosts_connection_state() {
    # The host tracks its own packets once it has a rule that needs that.
    on a nft 'add table ip host; add chain ip host out { type filter hook output priority 0; }; add rule ip host out ct state new accept'
    printf '%s\n' "addr add 10.0.0.9/24 dev br0" "link set br0 up" | ip -n a -batch -
    flows a 'priority=1,actions=normal' 'icmp,in_port=LOCAL,ct_state=-trk,actions=drop'
    reaches a 10.0.0.1
    on a nft 'add chain ip host raw { type filter hook output priority -300; }; add rule ip host raw notrack'
    blocked a 10.0.0.1
    on a nft flush chain ip host raw
    flows a 'priority=1,actions=normal' 'icmp,in_port=LOCAL,actions=ct_clear,resubmit(,1)' 'table=1,ct_state=-trk,actions=1'
    reaches a 10.0.0.1
    has 'ct_state\([^)]*\+trk.*actions:ct_clear' kernel_flows a
    on a nft delete table ip host
    ip -n a addr del 10.0.0.9/24 dev br0
}

case_device_churn() {
    on a "$PYTHON" -m tests.integration.device_churn module 3 10
    vsctl a remove open_vswitch . other_config datapath-provider
}

case_swap_under_traffic() {
    balance
    ip -n a addr add 10.9.0.1/24 dev br0
    index=$(on a cat /sys/class/net/br0/ifindex)
    on g1 timeout 600 bash -c "exec 3<>/dev/tcp/10.0.0.100/80; touch $work/open; until [ -e $work/done ]; do sleep 0.5; done; printf x >&3; sleep 120" &
    eventually test -e "$work/open"
    port=$(on g1 ss -Htn state established dst 10.0.0.100 | awk '{ sub(/.*:/, "", $3); print $3 }')
    for switch in theirs ours ours; do
        stop a
        $switch a
        balance
        reaches g1 10.0.0.2
        connect g1 10.0.0.100 80
        has 10.9.0.1 ip -n a addr show br0
        [ "$index" = "$(on a cat /sys/class/net/br0/ifindex)" ]
        has "sport=$port,.*zone=5.*ESTABLISHED" appctl a dpctl/dump-conntrack
    done
    touch "$work/done"
    eventually has '^1$' bash -c "ip netns exec g2 ss -Htni state all sport = 80 dport = $port | grep -o 'bytes_received:[0-9]*' | cut -d: -f2"
}

ip_flows() { kernel_flows a | grep -c 'eth_type(0x0800)'; }
case_megaflows_are_kept_over_a_restart() {
    rules=('arp,actions=normal' 'ip,actions=ct(table=1,zone=9)' 'table=1,ip,ct_state=+new,actions=ct(commit,zone=9,table=2)'
        'table=1,ct_state=+est,actions=check_pkt_larger(1000)->reg0[0],resubmit(,2)' 'table=2,in_port=1,actions=2' 'table=2,in_port=2,actions=1')
    vsctl a set Open_vSwitch . other_config:max-idle=600000
    flows a "${rules[@]}"
    reaches g1 10.0.0.2
    for switch in ours theirs; do
        [ $switch = ours ] || { stop a; theirs a; flows a "${rules[@]}"; }
        for _ in 1 2; do on g1 ping -c3 -i0.2 -W2 10.0.0.2 >/dev/null; done
        stop a
        ours a
        flows a "${rules[@]}"
        has 'megaflow_inherited .*total: ([5-9]|[1-9][0-9])' appctl a coverage/show
        before=$(ip_flows)
        on g1 ping -c3 -i0.2 -W2 10.0.0.2 >/dev/null
        # Open vSwitch has the branches of check_pkt_len in one flow, so their keys are unknown.
        [ $switch = theirs ] || [ "$(ip_flows)" = "$before" ]
    done
    vsctl a remove Open_vSwitch . other_config max-idle
}

case_new_connections_while_the_rtnl_lock_is_held() {
    # Each connection is a miss, and ports come and go meanwhile.
    tunnel geneve
    flows a 'priority=9,tcp,actions=move:tcp_src->reg0[0..15],normal' priority=0,actions=normal
    vsctl a add-port br0 old -- set interface old type=internal
    OVS_RUNDIR=$work/a "$PYTHON" -m tests.kernels.held_rtnl g1 g3 10.0.0.3 \
        ovs-vsctl --no-wait del-port old -- add-port br0 new -- set interface new type=internal
    eventually ip -n a link show new
    vsctl a del-port new
    lacks ' (old|new):' ip -n a link
}

case_a_deleted_datapath_comes_back() {
    tunnel geneve
    on a ovs-dpctl del-dp ovs-system
    reaches g1 10.0.0.2
    ip -n a link del genev_sys_6081
    reaches g1 10.0.0.3
}

case_the_last_bridge_is_deleted_while_the_switch_is_stopped() {
    flows a actions=normal
    reaches g1 10.0.0.2
    stop a
    vsctl a --no-wait del-br br0
    ours a
    eventually blocked g1 10.0.0.2
    vsctl a add-br br0 -- set-fail-mode br0 secure
    for n in 1 2; do vsctl a add-port br0 "p$n" -- set interface "p$n" "ofport_request=$n"; done
    flows a actions=normal
    reaches g1 10.0.0.2
}

case_another_provider_and_back() {
    flows a actions=normal
    vsctl a set open_vswitch . other_config:fast-path=false
    has '^Python .*fast-path=false' appctl a dpif/show-provider
    lacks ovs-system ip -n a link
    reaches g1 10.0.0.2
    vsctl a set open_vswitch . other_config:fast-path=true other_config:datapath-provider=module
    has "openvswitch module" appctl a dpif/show-provider
    reaches g1 10.0.0.2
}

run() { # Any command of a case that fails ends it.
    (set -eE; trap 'echo "line $LINENO: $BASH_COMMAND"' ERR; "$1")
    if [ $? = 0 ]; then echo "ok $1"; else echo "FAILED $1"; kernel_flows a | head; failed=1; fi
}
failed=0
uname -r
run set_up
[ $failed = 0 ] || exit 1
[ $# -gt 0 ] || set -- $(sed -n 's/^case_\(.*\)() {/\1/p' "$0")
for name; do [ -e "$work/a/db.sock" ] && run "case_$name"; done
if grep -E -A12 'Traceback|left out|kernel refuses' "$work/a/ovs-vswitchd.log"; then failed=1; fi
[ $failed = 0 ] || { grep -vE '\|INFO\|' "$work/a/ovs-vswitchd.log" | tail -n 30; dmesg | grep openvswitch | tail; }
exit $failed
