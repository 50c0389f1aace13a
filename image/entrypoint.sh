#!/bin/sh
# The first process of a container. It starts the daemons of a role, prints their logs, and stops them on SIGTERM or SIGINT.
# If a daemon stays down, it stops the others and exits with status 1, so that the container runtime can start the container again.
set -eu
# Long enough for a restart by ovn-ctl or ovs-ctl, or by a daemon's monitor.
MAX_DOWN_S=20
: "${OVN_CTL_OPTS:=}" "${OVS_CTL_OPTS:=}"

start_central() {
    ovn-ctl --rotate $OVN_CTL_OPTS start_northd
}

stop_central() {
    ovn-ctl $OVN_CTL_OPTS stop_northd
}

start_host() {
    ovs-ctl --rotate $OVS_CTL_OPTS start && ovn-ctl --rotate $OVN_CTL_OPTS start_controller
}

# The chassis, the flows and the datapath stay for the next container. A gateway first leaves its routers to its standby.
stop_host() {
    ovs-ctl $OVS_CTL_OPTS hand-over || true
    ovn-appctl --timeout=10 -t ovn-controller exit --restart || true
    ovs-ctl $OVS_CTL_OPTS save-flows || true
    ovs-ctl $OVS_CTL_OPTS stop
}

stopped_daemons() { # PIDFILE...
    for file; do
        { read -r pid <"$file" && kill -0 "$pid"; } 2>/dev/null || basename "$file" .pid
    done
}

# `wait` also reaps the daemons, which are this process's orphans, and lets a signal interrupt the pause.
watch() { # PIDFILE...
    down_s=0
    while [ $down_s -lt $MAX_DOWN_S ]; do
        sleep 1 &
        wait $!
        stopped=$(stopped_daemons "$@")
        [ -n "$stopped" ] && down_s=$((down_s + 1)) || down_s=0
    done
    echo "pyovn: not running for $MAX_DOWN_S seconds:" $stopped >&2
    return 1
}

case $#:${1:-} in
1:central)
    directories=/run/ovn
    logs="ovn/ovsdb-server-nb ovn/ovsdb-server-sb ovn/ovn-northd ovn/ovn-invitations"
    ;;
1:host)
    directories="/run/ovn /run/openvswitch"
    logs="openvswitch/ovsdb-server openvswitch/ovs-vswitchd ovn/ovn-controller"
    ;;
0: | *:central | *:host)
    echo "pyovn: the command must be central, host, or a program; options go in OVN_CTL_OPTS and OVS_CTL_OPTS" >&2
    exit 2
    ;;
*) exec "$@" ;;
esac

trap "stop_$1" EXIT
trap 'exit 0' TERM INT
tail -q -n 0 -F $(printf '/var/log/%s.log ' $logs) 2>/dev/null &
"start_$1"
watch $(find $directories -name '*.pid')
