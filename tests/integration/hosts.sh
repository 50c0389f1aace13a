# shellcheck shell=sh
# A central node, hosts and machines in network namespaces of their own. A script that describes a network sources this file,
# with ID and DIR set. It works with any implementation of the programs: those found first in PATH are run.
#
#   ID                      is the prefix of the namespaces' names
#   HERE                    is the directory of this file
#   DIR                     holds databases, sockets and logs, in a directory for each node
#   SCHEMAS                 holds the schema files
#   VSWITCHD=PROGRAM        the switch (default ovs-vswitchd of PATH)
#   OVSDB_SERVER=PROGRAM    the server of each host's database (default ovsdb-server of PATH)
#   DATAPATH=netdev         the bridges' datapath_type; the tunnels' address is then on a bridge of the switch itself
#   DEVICES=veth            machines are plugged in by veth pairs (default: by ports of type internal)
#   OFFLOADS=on             senders may leave checksums and segments to the switch even if DATAPATH is set
#   SWITCH_CONFIG=K=V       other_config of the switch before it starts
set -eu
VSWITCHD=${VSWITCHD:-ovs-vswitchd}
OVSDB_SERVER=${OVSDB_SERVER:-ovsdb-server}
DATAPATH=${DATAPATH:-}
DEVICES=${DEVICES:-internal}
OFFLOADS=${OFFLOADS:-}
SWITCH_CONFIG=${SWITCH_CONFIG:-}
mkdir -p "$DIR"

say() { echo "== $*"; }

eventually() { # COMMAND…: repeat it until it succeeds
    for _ in $(seq 1200); do
        "$@" >/dev/null 2>&1 && return
        sleep 0.1
    done
    echo "never succeeded: $*"
    return 1
}

pings() { # NAMESPACE COUNT PING-ARGUMENT…: each of them must be answered
    pings_from=$1; shift
    ip netns exec "$ID-$pings_from" sh "$HERE/pings.sh" "$@"
}

begin_pings() { # NAMESPACE INTERVAL ADDRESS: ping until `end_pings`, which prints how many were lost
    ip netns exec "$ID-$1" python3 "$HERE/paced_pings.py" "$2" "$3" >"$DIR/pings" &
    pinging=$!
    echo $pinging >"$DIR/central/pings.pid"
    eventually test -s "$DIR/pings"
}

end_pings() {
    rm "$DIR/central/pings.pid"
    kill $pinging
    wait $pinging
    cat "$DIR/pings"
}

settle() { # PORT…: wait until these ports are bound, and every host has followed
    for port; do
        shift
        set -- "$@" -- wait-until Logical_Switch_Port "$port" up=true
    done
    on central ovn-nbctl --timeout=120 "$@"
    on central ovn-nbctl --timeout=120 --wait=hv sync
}

patient_arp() { # NAMESPACE DEVICE: retry ARP longer, because Linux drops the queued packets after three seconds
    ip -n "$ID-$1" ntable change name arp_cache dev "$2" mcast_probes 120
}

reaches() { # NAMESPACE ADDRESS: wait for a first answer, which may cost packets while a router resolves the address
    eventually ip netns exec "$ID-$1" ping -c 1 -W 2 "$2"
}

stop() {
    status=$? pids=
    for pidfile in "$DIR"/*/*.pid; do
        [ -f "$pidfile" ] && pid=$(cat "$pidfile") && kill "$pid" 2>/dev/null && pids="$pids $pid" || true
    done
    for _ in $(seq 1200); do # wait for the daemons to exit, because they still write to the directory
        # shellcheck disable=SC2086  # a list of numbers
        [ -n "$pids" ] && kill -0 $pids 2>/dev/null || break
        sleep 0.05
    done
    for name in $(ip netns list | cut -d ' ' -f 1); do
        case $name in "$ID"-*) ip netns del "$name" 2>/dev/null || true ;; esac
    done
    rm -f "$DIR"/*.dhclient-pid
    exit $status
}
trap stop EXIT
trap 'exit 1' INT TERM

underlay() { # a Linux bridge in a namespace; each node has eth0 on it
    ip netns add "$ID-net"
    ip -n "$ID-net" link add br0 type bridge
    ip -n "$ID-net" link set br0 up
}

no_offloads() { # NAMESPACE DEVICE: a switch in user space sees frames whose checksums the sender left to the hardware
    [ -z "$DATAPATH" ] || [ -n "$OFFLOADS" ] || ip netns exec "$ID-$1" ethtool -K "$2" tx off >/dev/null 2>&1 || true
}

node() { # NAME ADDRESS
    ip netns add "$ID-$1"
    ip -n "$ID-$1" link set lo up
    ip link add eth0 netns "$ID-$1" type veth peer name "to-$1" netns "$ID-net"
    ip -n "$ID-net" link set "to-$1" master br0 up
    ip -n "$ID-$1" link set eth0 up
    patient_arp "$1" eth0
    no_offloads "$1" eth0
    [ -n "$DATAPATH" ] && [ "$1" != central ] || ip -n "$ID-$1" addr add "$2/24" dev eth0
    mkdir -p "$DIR/$1"
}

on() { # NODE COMMAND…: with that node's directories
    on_node=$1; shift
    OVS_RUNDIR=$DIR/$on_node OVN_RUNDIR=$DIR/$on_node OVS_DBDIR=$DIR/$on_node OVN_DBDIR=$DIR/$on_node \
        OVS_LOGDIR=$DIR/$on_node OVN_LOGDIR=$DIR/$on_node OVS_SYSCONFDIR=$DIR/$on_node \
        ip netns exec "$ID-$on_node" "$@"
}

central() { # ADDRESS: both databases and ovn-northd
    say central
    node central "$1"
    on central ovsdb-tool create "$DIR/central/ovnnb_db.db" "$SCHEMAS/ovn-nb.ovsschema"
    on central ovsdb-tool create "$DIR/central/ovnsb_db.db" "$SCHEMAS/ovn-sb.ovsschema"
    for db in nb sb; do
        name=OVN_Northbound table=NB_Global
        [ $db = nb ] || { name=OVN_Southbound; table=SB_Global; }
        on central ovsdb-server --detach --no-chdir --pidfile="$DIR/central/ovn${db}_db.pid" --log-file="$DIR/central/ovsdb-$db.log" \
            --remote=punix:"$DIR/central/ovn${db}_db.sock" --remote=db:$name,$table,connections \
            --unixctl="$DIR/central/ovn${db}_db.ctl" "$DIR/central/ovn${db}_db.db"
    done
    on central ovn-nbctl --no-leader-only init
    on central ovn-sbctl --no-leader-only init
    on central ovn-northd --detach --no-chdir --pidfile="$DIR/central/ovn-northd.pid" --log-file="$DIR/central/ovn-northd.log" \
        --ovnnb-db=unix:"$DIR/central/ovnnb_db.sock" --ovnsb-db=unix:"$DIR/central/ovnsb_db.sock" --unixctl="$DIR/central/ovn-northd.ctl"
    on central ovn-nbctl set-connection ptcp:6641:0.0.0.0
    on central ovn-sbctl set-connection ptcp:6642:0.0.0.0
    CENTRAL=$1
}

start_switch() { # HOST
    on "$1" "$VSWITCHD" --detach --no-chdir --pidfile="$DIR/$1/ovs-vswitchd.pid" --log-file="$DIR/$1/ovs-vswitchd.log" unix:"$DIR/$1/db.sock"
}

host() { # NAME ADDRESS: ovsdb-server, ovs-vswitchd and ovn-controller
    say "$1"
    node "$1" "$2"
    on "$1" ovsdb-tool create "$DIR/$1/conf.db" "$SCHEMAS/vswitch.ovsschema"
    on "$1" "$OVSDB_SERVER" --detach --no-chdir --pidfile="$DIR/$1/ovsdb-server.pid" --log-file="$DIR/$1/ovsdb-server.log" \
        --remote=punix:"$DIR/$1/db.sock" --remote=db:Open_vSwitch,Open_vSwitch,manager_options "$DIR/$1/conf.db"
    on "$1" ovs-vsctl --no-wait init
    [ -z "$SWITCH_CONFIG" ] || on "$1" ovs-vsctl --no-wait set open . other_config:"$SWITCH_CONFIG"
    start_switch "$1"
    if [ -n "$DATAPATH" ]; then
        on "$1" ovs-vsctl add-br br-phy -- set bridge br-phy datapath_type="$DATAPATH" -- add-port br-phy eth0
        # The bridge has the address, so its port eth0 must not answer ARP for it.
        ip netns exec "$ID-$1" sh -c 'echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore'
        ip -n "$ID-$1" addr add "$2/24" dev br-phy
        ip -n "$ID-$1" link set br-phy up
        no_offloads "$1" br-phy
    fi
    on "$1" ovs-vsctl add-br br-int -- set Bridge br-int fail-mode=secure ${DATAPATH:+datapath_type=$DATAPATH}
    on "$1" ovs-vsctl set open . external-ids:system-id="$1" external-ids:hostname="$1" \
        ${DATAPATH:+external-ids:ovn-bridge-datapath-type=$DATAPATH}
    on "$1" ovs-vsctl set open . external-ids:ovn-remote=tcp:"$CENTRAL":6642
    on "$1" ovs-vsctl set open . external-ids:ovn-encap-type=geneve
    on "$1" ovs-vsctl set open . external-ids:ovn-encap-ip="$2"
    on "$1" ovn-controller --detach --no-chdir --pidfile="$DIR/$1/ovn-controller.pid" --log-file="$DIR/$1/ovn-controller.log" unix:"$DIR/$1/db.sock"
    # `--wait=hv` waits only for the hosts that have registered.
    on central ovn-sbctl --timeout=120 wait-until Chassis_Private "$1"
}

vm() { # HOST VM PORT MAC ADDRESS GATEWAY
    ip netns add "$ID-$2"
    if [ "$DEVICES" = veth ]; then
        ip link add "$2" netns "$ID-$2" type veth peer name "$2" netns "$ID-$1"
        ip -n "$ID-$1" link set "$2" up
        on "$1" ovs-vsctl add-port br-int "$2"
    else
        on "$1" ovs-vsctl add-port br-int "$2" -- set interface "$2" type=internal
        ip -n "$ID-$1" link set "$2" netns "$ID-$2"
    fi
    # Without an IPv6 address it sends nothing by itself.
    ip netns exec "$ID-$2" ip link set "$2" address "$4" addrgenmode none
    ip netns exec "$ID-$2" ip addr add "$5/24" dev "$2"
    ip netns exec "$ID-$2" ip link set "$2" up
    no_offloads "$2" "$2"
    patient_arp "$2" "$2"
    ip netns exec "$ID-$2" ip route add default via "$6"
    on "$1" ovs-vsctl set Interface "$2" external_ids:iface-id="$3"
}
