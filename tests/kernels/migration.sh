#!/bin/bash
# A host on Linux's openvswitch module goes from Debian's Open vSwitch to ours, is restarted and upgraded, and goes back.
# It needs a network namespace and a /run of its own: see run.sh.
#
#   admin -- card  br-ex (192.0.2.1, the management address)  -- patch --  br-int  vm1, vm2
#
# All the time, peers.py keeps TCP connections busy, from the admin to the host and to vm1 and between the VMs, and sends forbidden pings.
set -eEu -o pipefail
. tests/integration/debian.sh
work=$(mktemp -d)
export OVS_RESOLV_CONF=/dev/null OVS_{RUN,LOG,DB,SYSCONF}DIR=$work
CARD=3c:ec:ef:00:00:01
modprobe -qa openvswitch veth sch_ingress cls_basic cls_matchall act_police 2>/dev/null || true
trap 'echo "FAILED in line $LINENO: $BASH_COMMAND"; tail -n 20 "$work"/*.log' ERR

ours() { "$(dirname "$PYTHON")/ovs-ctl" --system-id=random --no-monitor "$@" 2>&1 >/dev/null | lacks .; }
theirs() { "$OVS_PKGDATADIR/scripts/ovs-ctl" --system-id=random --no-monitor --no-record-hostname --no-mlockall "$@" >/dev/null; }
lacks() { ! grep -- "$1"; }
ofctl() { ovs-ofctl -O OpenFlow15 "$@"; }
batch() { printf '%s\n' "${@:2}" | ip -n "$1" -batch -; }

machine() { # NAME ADDRESS DEVICE-OF-THE-HOST [SETTINGS]
    ip netns add "$1"
    ip link add "$3" "${@:4}" up type veth peer name eth0 netns "$1"
    batch "$1" "addr add $2/24 dev eth0" "link set eth0 up"
}

set_up() {
    # In a kernel's first ten seconds, Open vSwitch 3.1 counts no processors, and starts no thread for upcalls.
    until (($(cut -d. -f1 /proc/uptime) >= 10)); do sleep 1; done
    mkdir "$work/openvswitch"
    ip netns attach host $$
    machine admin 192.0.2.9 card address $CARD
    machine vm1 192.0.2.11 vm1
    machine vm2 192.0.2.12 vm2
    theirs start
    ovs-vsctl add-br br-ex -- add-port br-ex card -- add-br br-int -- set-fail-mode br-int secure \
        -- add-port br-ex to-int -- set interface to-int type=patch options:peer=to-ex \
        -- add-port br-int to-ex -- set interface to-ex type=patch options:peer=to-int \
        -- add-port br-int vm1 -- add-port br-int vm2 -- set interface vm2 ingress_policing_rate=100000
    batch host "addr add 192.0.2.1/24 dev br-ex" "link set br-ex up"
    # Like a network that admits one address, the admin never learns another.
    batch admin "neigh add 192.0.2.1 lladdr $CARD dev eth0"
    ofctl add-flow br-ex priority=900,icmp,in_port=card,nw_dst=192.0.2.12,actions=drop
    ofctl add-tlv-map br-int '{class=0x102,type=0x80,len=4}->tun_metadata0'
    ofctl add-meter br-int meter=1,pktps,band=type=drop,rate=10000
    ofctl add-group br-int group_id=1,type=indirect,bucket=actions=normal
    ofctl add-flows br-int - <<END
priority=1,actions=normal
priority=2,tun_metadata0=5,actions=drop
tcp,actions=ct(table=1,zone=1)
table=1,tcp,tcp_dst=22,tcp_flags=+syn,ct_state=+trk+new,actions=meter:1,ct(commit,zone=1),group:1
table=1,ct_state=+trk+est,actions=group:1
END
    coproc PEERS { "$PYTHON" -IS tests/kernels/peers.py keep_busy 192.0.2.; }
    read -rt 120 -u "${PEERS[0]}"
}

state() {
    for dump in "--no-stats dump-flows br-"{ex,int} dump-{groups,meters,tlv-map}" br-int"; do ofctl $dump | grep -v xid= | sort; done
    ovs-vsctl --format=csv --columns=name,datapath_id list bridge -- --columns=name,ofport,ifindex,error list interface | grep -v ^to- | sort
    ip -brief link show br-ex
    ip -brief link show br-int
    ovs-vsctl get Open_vSwitch . other_config
}

check() { # STEP VERSION
    ovs-appctl version | grep -E "$2" >/dev/null
    echo >&"${PEERS[1]}"
    read -rt 120 -u "${PEERS[0]}" verdict
    [ "$verdict" = ok ] || { echo "$verdict"; false; }
    state | diff "$work/before" -
    ovs-vsctl show | lacks error
    echo "ok $1"
}

# The warnings of our daemons, and those of Open vSwitch's that it did not log before it met ours.
warnings() { cat "$work"/*.log | { grep -E '\|(WARN|ERR|EMER)\||Traceback' || true; } | cut -d'|' -f3- | sed 's/[0-9]\+/N/g' | sort -u; }

uname -r
set_up
state >"$work/before"
grep -q "^br-ex .* $CARD " "$work/before"
check "Open vSwitch" '\) [0-9.]+$'
tc filter show dev vm2 ingress | grep police >/dev/null

# The packages stop one switch before the other is there.
ours save-flows
theirs stop
warnings >"$work/usual"
ours start
check migration pyovn
tc filter show dev vm2 ingress | lacks police
ip link show ovs-finish >/dev/null

ours restart
check restart pyovn

# An upgrade of the package reloads these two units.
for daemon in ovsdb-server ovs-vswitchd; do ours --supervised=$daemon restart; done
check upgrade pyovn

ours save-flows "$work/kept"
ours remove-guard
ours stop
theirs --no-ovs-vswitchd start
sh "$work/kept/restore" wait
theirs --no-ovsdb-server start
sh "$work/kept/restore"
check "migration back" '\) [0-9.]+$'
tc filter show dev vm2 ingress | grep police >/dev/null
ip link | lacks ovs-finish

warnings | comm -13 "$work/usual" - | lacks .
echo "ok warnings"
