#!/bin/bash
# Our LACP and STP against Linux's bonding and bridge, in each datapath; our ovs-monitor-ipsec with strongSwan, alone and under OVN.
# Arguments select cases. It needs a network namespace and a /run of its own: see run.sh.
set -u
. tests/integration/debian.sh
export OVS_RESOLV_CONF=/dev/null
work=$(mktemp -d) programs=$PWD/.venv/bin charon=$DEBIAN/usr/lib/ipsec/charon
modprobe -qa openvswitch geneve veth bridge cls_bpf sch_ingress nf_tables nf_conntrack_netlink 2>/dev/null
modprobe -qa xfrm_user esp4 gcm seqiv ghash_generic ctr aes_generic drbg jitterentropy_rng 2>/dev/null
modprobe -q bonding max_bonds=0

on() { OVS_RUNDIR=$work/$1 OVS_LOGDIR=$work/$1 OVS_DBDIR=$work/$1 nsenter --net="/run/netns/$1" "${@:2}"; }
ours() { on "$1" env OVN_{RUN,LOG,DB,SYSCONF}DIR="$work/$1" OVS_SYSCONFDIR="$work/$1" "$programs/$2" "${@:3}"; }
batch() { printf '%s\n' "${@:2}" | ip -n "$1" -batch -; }
vsctl() { on "$1" ovs-vsctl --timeout=120 "${@:2}"; }
appctl() { on a ovs-appctl "$@"; }
eventually() { local end=$((SECONDS + 60)); until "$@" >/dev/null 2>&1; do ((SECONDS < end)) || { echo "never: $*"; return 1; }; sleep 0.5; done; }
has() { "${@:2}" | grep -E -- "$1" >/dev/null; }
lacks() { ! has "$@"; }
reaches() { eventually on "$1" ping -c1 -W2 "${@:2}"; }
use() { vsctl a set open_vswitch . "other_config:datapath-provider=$1"; appctl dpif/show-provider | grep -qi "^[^(]*$1"; }
received() { on "$1" awk -v name="$2:" '$1 == name { print $3 }' /proc/net/dev; }
misses() { appctl dpctl/show | sed -n 's/.*missed:\([0-9]*\).*/\1/p'; }
enabled() { [ "$(appctl bond/show | sed -n 's/^member \(.*\): enabled/\1/p' | xargs)" = "$*" ]; }
both_carry() { (($(received b c1) - before[0] > 50 && $(received b c2) - before[1] > 50)); }

set_up() { # The switch on host a has the machine g; b is the other end of cables.
    for name in a b g; do
        mkdir "$work/$name"
        ip netns add $name
        on $name sysctl -qw net.ipv6.conf.default.disable_ipv6=1
    done
    batch a "link add g up type veth peer name eth0 netns g"
    batch g "link set eth0 up" "addr add 10.0.0.1/24 dev eth0"
    on a ovsdb-tool create
    on a ovsdb-server --remote="punix:$work/a/db.sock" --pidfile --detach -vconsole:off
    vsctl a --no-wait init -- add-br br0 -- add-port br0 g other_config:stp-enable=false
    on a "$PYTHON" -m pyovn.programs.ovs_vswitchd --pidfile --detach --log-file -vconsole:off
}

cables() { # Two cables from a to the device "far" of b, which has these arguments of ip-link.
    batch a "link add "{"c1 up type veth peer name c1","c2 up type veth peer name c2"}" netns b"
    batch b "link add far type $*" "link set "{c1,c2}" master far" "link set "{c1,c2,far}" up" "addr add 10.0.0.2/24 dev far"
    on g ip neigh flush all
}

case_lacp() {
    cables bond mode 802.3ad lacp_rate fast miimon 100 xmit_hash_policy layer3+4
    vsctl a add-bond br0 bond0 c1 c2 lacp=active bond_mode=balance-tcp other_config:lacp-time=fast
    for provider in module ebpf python; do
        use $provider
        eventually enabled c1 c2
        eventually has 'Number of ports: 2' on b cat /proc/net/bonding/far
        reaches g 10.0.0.2
        # 200 connections take both cables, and few of them miss.
        before=("$(received b c1)" "$(received b c2)" "$(misses)")
        on g bash -c 'for port in {1001..1200}; do echo >/dev/udp/10.0.0.2/$port; ((port > 1008)) || sleep 0.1; done'
        eventually both_carry
        (($(misses) - before[2] < 60))
        # The link stays up, but its partner falls silent.
        batch b "link set c1 nomaster" "link set c1 up"
        eventually enabled c2
        reaches g 10.0.0.2
        batch b "link set c1 down" "link set c1 master far"
    done
    vsctl a del-port bond0
    batch b "link del "{far,c1,c2}
}

case_stp() { # Linux is the root, so its times hold, and our second port blocks.
    cables bridge stp_state 1 priority 0 forward_delay 400 max_age 600 hello_time 100
    vsctl a set bridge br0 stp_enable=true -- add-port br0 c1 -- add-port br0 c2
    for provider in module ebpf python; do
        use $provider
        eventually has 'c1 +root +forwarding' appctl stp/show
        eventually has 'c2 +alternate +blocking' appctl stp/show
        reaches g 10.0.0.2
        before=$(received g eth0)
        # A loop would multiply these broadcasts; without BPDUs, c2 would forward after 14 s.
        on b ping -c 15 -w 15 10.0.0.9 >/dev/null || true
        (($(received g eth0) - before < 40))
        has 'c2 +alternate +blocking' appctl stp/show
    done
    # Now we are the root, and Linux blocks.
    batch b "link set far type bridge priority 65535"
    eventually has 'c2.*state blocking' on b bridge link
    reaches g 10.0.0.2
    vsctl a set bridge br0 stp_enable=false -- del-port c1 -- del-port c2
    batch b "link del "{far,c1,c2}
}

monitor() { # HOST: charon, with a /run of its own for its pid file, and our monitor.
    local root=$work/$1
    mkdir -p "$root"/{etc/swanctl,var/run}
    echo 'include conf.d/*.conf' >"$root/etc/swanctl/swanctl.conf"
    printf '%s\n' "charon {" "load = random nonce x509 constraints pubkey pkcs1 pem openssl pkcs8 hmac kdf gcm kernel-netlink socket-default vici" \
        "plugins { kernel-netlink { xfrm_acq_expires = 3" "} vici { socket = unix://$root/var/run/charon.vici" "} }" \
        "filelog { stderr { flush_line = yes" "} } }" >"$root/strongswan.conf"
    local -x STRONGSWAN_CONF=$root/strongswan.conf
    on "$1" unshare -m sh -c 'mount -t tmpfs run /run && exec "$0"' "$charon" >"$root/charon.log" 2>&1 &
    on "$1" "$PYTHON" -m pyovn.programs.ovs_monitor_ipsec --root-prefix="$root" --pidfile --detach --log-file -vconsole:off
}
ask() { on "$1" ovs-appctl -t ovs-monitor-ipsec "${@:2}"; }
secure() { # A-OPTION B-OPTION: how the tunnel's ends authenticate.
    for end in "a $1" "b $2"; do
        vsctl "${end::1}" --no-wait remove interface tun options psk remote_name remote_cert -- set interface tun "options:${end:2}"
        eventually ask "${end::1}" refresh
    done
}
encrypted() { reaches g 10.0.0.2 && has 'INSTALLED, TRANSPORT' ask a tunnels/show && none_in_clear; }
refused() { ! on g ping -c3 -W1 10.0.0.2 >/dev/null && none_in_clear; }
none_in_clear() { has 'packets 0 ' on "${1:-b}" nft list counter ip wire clear; }
count_clear() {
    on "$1" nft 'table ip wire { counter clear {}; chain in { type filter hook prerouting priority 0; udp dport 6081 meta secpath missing counter name clear; }; }'
}
has_strongswan() { [ -x "$charon" ] && [ -x /usr/sbin/swanctl ] || ! echo "skipped: strongSwan is missing"; }

case_ipsec() { # Host b has a database for its monitor, but Linux's own tunnel.
    has_strongswan || return 0
    batch a "link add wire up type veth peer name wire netns b" "addr add 192.0.2.1/24 dev wire"
    batch b "link set wire up" "addr add 192.0.2.2/24 dev wire" "link add far up type geneve id 7 remote 192.0.2.1" "addr add 10.0.0.2/24 dev far"
    count_clear b
    on b ovsdb-tool create
    on b ovsdb-server --remote="punix:$work/b/db.sock" --pidfile --detach -vconsole:off
    vsctl b --no-wait init -- add-br br0 -- add-port br0 tun -- set interface tun type=geneve options:{remote_ip=192.0.2.1,psk=x}
    (cd "$work" && "$PYTHON" -c 'from pyovn.programs.ovs_pki import run
for line in ("init", "req+sign a", "req+sign b", "req other", "self-sign other"): run(["-d", "pki", *line.split()])' >/dev/null)
    for host in a b; do
        vsctl $host --no-wait set open_vswitch . other_config:{certificate="$work/$host-cert.pem",private_key="$work/$host-privkey.pem"} \
            other_config:ca_cert="$work/pki/switchca/cacert.pem"
        monitor $host
    done
    vsctl a add-port br0 tun -- set interface tun type=geneve options:{remote_ip=192.0.2.2,local_ip=192.0.2.1,key=7,psk=x}
    secure 'psk="two words } \"#"' 'psk="two words } \"#"'
    on g ip neigh flush all
    for provider in python ebpf module; do
        use $provider
        encrypted
    done
    secure psk=one psk=another
    refused
    secure remote_name=b remote_name=a
    encrypted
    secure remote_name=c remote_name=a
    refused
    secure 'remote_name="%any"' remote_name=a
    has 'INVALID: .* not a host name' ask a tunnels/show
    refused
    vsctl b --no-wait set open_vswitch . other_config:{certificate="$work/other-cert.pem",private_key="$work/other-privkey.pem"}
    secure remote_name=other remote_name=a
    refused
    vsctl a set open_vswitch . other_config:ipsec_skb_mark=0/1
    secure "remote_cert=$work/other-cert.pem" "remote_cert=$work/a-cert.pem"
    encrypted
    on a ip xfrm policy | grep -A2 'dport 4789' | grep -q 'action block'
    ask a exit
    ask b exit
    # Without strongSwan's policies, the switch's own block the tunnel.
    for host in a b; do eventually lacks tmpl on $host ip xfrm policy; done
    for provider in python ebpf module; do
        use $provider
        refused
        before=$(received g eth0)
        on b ping -c2 -W1 -b 10.0.0.255 >/dev/null 2>&1 || true
        [ "$(received g eth0)" = "$before" ]
    done
    vsctl a remove interface tun options remote_cert
    eventually lacks 6081 on a ip xfrm policy
    reaches g 10.0.0.2
}

case_ovn_ipsec() { # As docs/guides/ipsec.md says, on invited hosts c and d with a machine each; c is the central node, too.
    has_strongswan || return 0
    for name in c d c1 d1; do
        mkdir "$work/$name"
        ip netns add $name
        on $name sysctl -qw net.ipv6.conf.default.disable_ipv6=1
    done
    batch c "link set lo up" "link add wire up type veth peer name wire netns d" "addr add 192.0.2.1/24 dev wire"
    batch d "link set lo up" "link set wire up" "addr add 192.0.2.2/24 dev wire"
    ours c ovn-ctl start_northd --no-monitor >/dev/null
    ours c ovn-nbctl ls-add net0
    local number=0
    for host in c d; do
        number=$((number + 1))
        ours $host ovn-ctl join --timeout=120 --no-monitor "$(ours c ovn-ctl invite --db-sb-addr=192.0.2.1 $host 2>/dev/null)" >/dev/null
        batch $host "link add vm up type veth peer name eth0 address 02:00:00:00:00:0$number netns ${host}1"
        batch ${host}1 "link set eth0 up mtu 1350" "addr add 10.0.0.$number/24 dev eth0"
        vsctl $host add-port br-int vm -- set interface vm external_ids:iface-id=$host
        ours c ovn-nbctl lsp-add net0 $host -- lsp-set-addresses $host "02:00:00:00:00:0$number 10.0.0.$number"
        count_clear $host
    done
    reaches c1 10.0.0.2
    ours c ovn-nbctl set nb_global . ipsec=true
    for host in c d; do eventually has 'action block' on $host ip xfrm policy; done
    for host in c d; do on $host nft reset counter ip wire clear >/dev/null; done
    lacks 'bytes from' on c1 ping -c3 -W1 10.0.0.2
    for host in c d; do
        eventually has 'tunnels cannot be encrypted' cat "$work/$host/ovn-controller.log"
        vsctl $host set open_vswitch . other_config:{certificate="$work/$host/ovn/host-cert.pem",private_key="$work/$host/ovn/host-privkey.pem"} \
            other_config:ca_cert="$work/$host/ovn/host-cacert.pem"
        monitor $host
    done
    for host in c d; do eventually has tmpl on $host ip xfrm policy; done
    reaches c1 10.0.0.2
    reaches c1 -s 1322 -M do 10.0.0.2
    for host in c d; do
        has 'INSTALLED, TRANSPORT' ask $host tunnels/show
        none_in_clear $host
    done
    ours c ovn-nbctl set nb_global . ipsec=false
    for host in c d; do eventually lacks 6081 on $host ip xfrm policy; done
    reaches c1 10.0.0.2
    lacks 'packets 0 ' on d nft list counter ip wire clear
}

run() { # Any command of a case that fails ends it.
    (set -eE; trap 'echo "line $LINENO: $BASH_COMMAND"' ERR; "$1")
    if [ $? = 0 ]; then echo "ok $1"; else echo "FAILED $1"; failed=1; fi
}
failed=0
uname -r
run set_up
[ $failed = 0 ] || exit 1
[ $# -gt 0 ] || set -- $(sed -n 's/^case_\([a-z_]*\)() {.*/\1/p' "$0")
for name; do run "case_$name"; done
if grep -E -A12 'Traceback|left out|kernel refuses' "$work"/*/*.log; then failed=1; fi
[ $failed = 0 ] || { tail -n 20 "$work"/*/*.log; appctl lacp/show; appctl stp/show; }
exit $failed
