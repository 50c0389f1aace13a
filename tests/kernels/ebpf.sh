#!/bin/bash
# Our eBPF datapath on a kernel that also has the openvswitch module, Geneve devices and VLANs, driven by Debian's tools. The peer is Linux
# itself. Arguments select cases. It needs a network namespace and a /run of its own: see run.sh.
set -u
. tests/integration/debian.sh
work=$(mktemp -d)
export OVS_RESOLV_CONF=/dev/null OVS_RUNDIR=$work OVS_LOGDIR=$work OVS_DBDIR=$work
modprobe -qa openvswitch geneve vxlan nf_conntrack_netlink nfnetlink_cttimeout 8021q veth cls_bpf sch_ingress nf_tables 2>/dev/null

on() { nsenter --net="/run/netns/$1" "${@:2}"; }
batch() { printf '%s\n' "${@:2}" | ip -n "$1" -batch -; }
vsctl() { ovs-vsctl --timeout=120 "$@"; }
flows() { printf '%s\n' "$@" | ovs-ofctl -O OpenFlow15 --bundle replace-flows br0 -; }
eventually() { local end=$((SECONDS + ${PATIENCE:-60})); until "$@" >/dev/null 2>&1; do ((SECONDS < end)) || { echo "never: $*"; return 1; }; sleep 0.2; done; }
has() { "${@:2}" | grep -E -- "$1" >/dev/null; }
reaches() { eventually on "$1" ping -c1 -W2 "${@:2}"; }
upcalls() { on a awk '/ovs-uplink/ { print $11 }' /proc/net/dev; }
received() { on g awk '/eth0/ { print $3 }' /proc/net/dev; }
use() { vsctl set open_vswitch . "other_config:datapath-provider=$1"; has "^$2" ovs-appctl dpif/show-provider; }

set_up() {
    for name in a b g; do
        ip netns add $name
        on $name sysctl -qw net.ipv6.conf.default.{accept_dad,router_solicitations}=0
    done
    batch a "link add wire up type veth peer name wire netns b" "addr add 192.0.2.1/24 dev wire" "addr add fc00::1/64 dev wire" \
        "link add g up type veth peer name eth0 netns g" "link add trunk up type veth peer name trunk netns b"
    batch b "link set wire up" "link set trunk up" "addr add 192.0.2.2/24 dev wire" "addr add fc00::2/64 dev wire"
    batch g "link set eth0 up" "addr add 10.0.0.1/24 dev eth0" "addr add fd00::1/64 dev eth0"
    for port in p1 p2; do
        batch a "link add $port type veth peer name $port-peer" "link set "{$port,$port-peer}" "{"addrgenmode none",up}
    done
    ovsdb-tool create
    on a ovsdb-server --remote="punix:$work/db.sock" --pidfile --detach -vconsole:off
    vsctl --no-wait init -- set open_vswitch . other_config:datapath-provider=ebpf -- add-br br0 -- set-fail-mode br0 secure \
        -- add-port br0 g -- add-port br0 p1 -- add-port br0 p2
    on a "$PYTHON" -m pyovn.programs.ovs_vswitchd --pidfile --detach --log-file -vconsole:off
    has ^eBPF ovs-appctl dpif/show-provider
    on g iperf3 -sD
}

case_tunnels() { # All MTUs are 1500, so the sender has to learn the tunnel's.
    flows actions=normal
    for tunnel in "vxlan 4789 192.0.2." "geneve 6081 192.0.2." "geneve 6081 fc00::"; do
        read -r kind port network <<<"$tunnel"
        vsctl --may-exist add-port br0 tun -- set interface tun "type=$kind" "options:remote_ip=\"${network}2\"" options:key=7
        batch b "link add far address 02:00:00:00:00:02 up type $kind id 7 dstport $port remote ${network}1" \
            "link set far mtu 1500" "addr add 10.0.0.2/24 dev far" "addr add fd00::2/64 dev far"
        reaches g 10.0.0.2
        reaches g fd00::2
        before=$(upcalls)
        on b iperf3 -c 10.0.0.1 -n 2M --bidir --connect-timeout 20000 >/dev/null
        (($(upcalls) - before < 100))
        has "mtu 14[35]0" ip -n g route get 10.0.0.2
        batch g "route flush cache"
        batch b "link del far"
    done
    vsctl del-port tun
}

case_a_geneve_device_joins_the_segments_from_a_wire() {
    vsctl add-port br0 tun -- set interface tun type=geneve options:remote_ip=192.0.2.2 options:key=7
    flows actions=normal
    batch b "link add far address 02:00:00:00:00:02 mtu 1450 up type geneve id 7 remote 192.0.2.1 udpcsum" "addr add 10.0.0.2/24 dev far"
    on b ethtool -K wire tx off >/dev/null
    on a ethtool -K wire gro on
    reaches g 10.0.0.2
    before=$(received)
    on b iperf3 -c 10.0.0.1 -n 4M --connect-timeout 20000 >/dev/null
    # 4 MB are 3,000 segments.
    (($(received) - before < 1500))
    batch b "link del far"
    vsctl del-port tun
}

case_fragments_stay_in_the_kernel() {
    vsctl add-port br0 tun -- set interface tun type=geneve options:remote_ip=192.0.2.2 options:key=7
    flows priority=0,actions=normal {ip,ipv6}",nw_frag=yes,actions=ct(commit,zone=1,table=1)" table=1,{icmp,icmp6},nw_frag=no,actions=normal
    batch b "link add far address 02:00:00:00:00:02 mtu 1400 up type geneve id 7 remote 192.0.2.1" "addr add 10.0.0.2/24 dev far" \
        "addr add fd00::2/64 dev far"
    batch g "link set eth0 mtu 1400"
    for address in 10.0.0.2 fd00::2; do
        reaches g -s 30000 $address
        before=$(upcalls)
        (($(on g ping -c 20 -A -W 20 -s 30000 -p 0123456789 $address | grep -c '^30008 bytes') >= 10))
        (($(upcalls) - before < 20))
    done
    batch g "link set eth0 mtu 1500"
    batch b "link del far"
    vsctl del-port tun
}

case_geneve_options() { # The peer sends each datagram back as it is.
    nsenter --net=/run/netns/b "$PYTHON" -ISc 'import socket; s = socket.socket(type=socket.SOCK_DGRAM); s.bind(("", 6081))
while True: s.sendto(s.recv(2000), ("192.0.2.1", 6081))' &
    ovs-ofctl add-tlv-map br0 '{class=0x102,type=0x80,len=4}->tun_metadata0'
    vsctl add-port br0 tun -- set interface tun type=geneve options:remote_ip=flow options:key=flow
    flows 'in_port=g,icmp,actions=set_field:192.0.2.2->tun_dst,set_field:9->tun_id,set_field:5->tun_metadata0,tun' \
        'in_port=tun,icmp,tun_id=9,tun_src=192.0.2.2,tun_metadata0=5,actions=drop'
    batch g "neigh replace 10.0.0.77 lladdr 02:00:00:00:00:77 dev eth0"
    eventually has :6081 on b ss -lun
    on g ping -c 1 -W 0.1 10.0.0.77 >/dev/null || true
    eventually has 'n_packets=1,.*tun_metadata0=0x5' ovs-ofctl dump-flows br0
    before=$(upcalls)
    on g ping -c 30 -i 0.01 -W 0.1 10.0.0.77 >/dev/null || true
    eventually has 'n_packets=31,.*tun_metadata0=0x5' ovs-ofctl dump-flows br0
    (($(upcalls) - before < 30))
    kill $!
    vsctl del-port tun
}

case_vlan_devices_of_a_port() {
    batch a "link add link trunk name trunk.7 up type vlan id 7" "addr add 10.7.0.1/24 dev trunk.7"
    batch b "link add link trunk name trunk."{7" up type vlan id 7",8" up type vlan id 8"} "addr add 10.7.0.2/24 dev trunk.7" \
        "addr add 10.0.0.8/24 dev trunk.8"
    vsctl add-port br0 trunk -- set port g tag=8
    flows actions=normal
    for provider in "python Python" "ebpf eBPF"; do
        use $provider
        reaches b 10.7.0.1
        reaches b 10.0.0.1
    done
    batch a "link add link trunk name trunk.8 up type vlan id 8" "addr add 10.0.0.9/24 dev trunk.8"
    reaches b 10.0.0.9
    batch a "link del trunk.8"
    reaches b 10.0.0.1
    batch b "link del trunk.8" # Its route to 10.0.0.0/24 would take the replies of later cases.
    vsctl del-port trunk -- clear port g tag
}

case_a_deleted_qdisc_comes_back() {
    flows "in_port=g,actions=drop"
    on a tc qdisc del dev g ingress 2>/dev/null || true
    eventually has 'n_packets=[1-9]' bash -c "nsenter --net=/run/netns/g ping -c1 -W0.1 -b 10.0.0.255; ovs-ofctl dump-flows br0"
}

case_new_connections_while_the_rtnl_lock_is_held() { # Each connection is a miss, and ports come and go meanwhile.
    vsctl add-port br0 tun -- set interface tun type=geneve options:remote_ip=192.0.2.2 options:key=7
    flows 'priority=9,tcp,actions=move:tcp_src->reg0[0..15],normal' priority=0,actions=normal
    batch b "link add far address 02:00:00:00:00:02 up type geneve id 7 remote 192.0.2.1" "addr add 10.0.0.2/24 dev far"
    for provider in "python Python" "ebpf eBPF"; do
        use $provider
        vsctl add-port br0 old -- set interface old type=internal
        reaches g 10.0.0.2
        "$PYTHON" -m tests.kernels.held_rtnl g b 10.0.0.2 \
            ovs-vsctl --no-wait del-port old -- add-port br0 new -- set interface new type=internal
        eventually ip -n a link show new
        vsctl del-port new
    done
    batch b "link del far"
    vsctl del-port tun
}

case_the_datapaths_agree() {
    on a "$PYTHON" -m tests.integration.conversations ${PROVIDERS:-ebpf python module}
}

run() { # Any command of a case that fails ends it.
    (set -eE; trap 'echo "line $LINENO: $BASH_COMMAND"' ERR; "$1")
    if [ $? = 0 ]; then echo "ok $1"; else echo "FAILED $1"; ovs-appctl coverage/show | grep ebpf_; failed=1; fi
}
failed=0
uname -r
run set_up
[ $# -gt 0 ] || set -- $(sed -n 's/^case_\(.*\)() {.*/\1/p' "$0")
for name; do [ $failed = 1 ] || run "case_$name"; done # One that fails leaves its devices in the way.
if grep -E -A12 'Traceback|left out' "$work/ovs-vswitchd.log"; then failed=1; fi
[ $failed = 0 ] || grep -E '\|(WARN|ERR)\||provider' "$work/ovs-vswitchd.log" | tail -n 30
exit $failed
