#!/bin/sh
# Upgrades the active gateway hv1 under traffic. Its new ovn-controller starts only when the script lets it, as on a slow machine.
#
#   gateway_upgrade.sh ID DIR SCENARIO
#   OTHERS=DIRECTORY        upstream's programs, for hv2 and hv3
#   DRAINS=false            hv1 has no setting that lets it yield, so its switch has to carry out the standby
#   EARLIER=DIRECTORY       the programs that hv1 runs before the upgrade
set -eu
ID=$1 DIR=$2 SCENARIO=$3 HERE=$(dirname "$0")
. "$HERE/hosts.sh"
export OVN_SYSCONFDIR="$DIR"
ours=$PATH

underlay
central 192.168.209.110
PATH=${EARLIER:+$EARLIER:}$ours
host hv1 192.168.209.111
if [ -n "${OTHERS:-}" ]; then
    PATH=$OTHERS:$ours DATAPATH=netdev
    for name in central hv1; do no_offloads $name eth0; done
else
    PATH=$ours
fi
host hv2 192.168.209.112
host hv3 192.168.209.113
PATH=$ours
for name in hv1 hv2; do on $name ovs-vsctl set Open_vSwitch . external_ids:ovn-copy-connections="${DRAINS:-true}"; done
. "$HERE/two_gateways.sh"

# A VM on the gateway itself, which must reach the standby meanwhile.
nb lsp-add sw0 sw0-vm6 -- lsp-set-addresses sw0-vm6 "02:00:00:00:00:06 10.1.0.6" -- lr-nat-add lr0 dnat_and_snat 172.168.0.206 10.1.0.6
DEVICES=veth
vm hv1 vm6 sw0-vm6 02:00:00:00:00:06 10.1.0.6 10.1.0.1
settle sw0-vm6
sessions_up 2 2 2
served_by hv1
reaches out 172.168.0.206

mkdir "$DIR/slow"
cat >"$DIR/slow/sitecustomize.py" <<END
import os, sys, time
if sys.orig_argv[1].endswith("ovn-controller"):
    open("$DIR/starting", "w").close()
    for _ in range(2400):
        if not os.path.exists("$DIR/go"):
            time.sleep(0.1)
END

start_controller_slowly() { # COMMAND of ovn-ctl
    on hv1 env PYTHONPATH="$DIR/slow" ovn-ctl $1 &
    starting=$!
    eventually test -e "$DIR/starting"
}

finish_controller() {
    touch "$DIR/go"
    wait $starting
}

begin_probes() { # twenty a second, whether or not they are answered
    ip netns exec "$ID-out" ping -n -i 0.05 -w 600 172.168.0.205 >"$DIR/probes" &
    probing=$!
    echo $probing >"$DIR/central/probes.pid"
}

# ping's own count includes the replies that have left without NAT.
losses() { # DESTINATION
    awk -v sender="$1:" '$4 == sender && !/DUP/ { replies++ } /transmitted/ { print $1 - replies }'
}

end_probes() {
    rm "$DIR/central/probes.pid"
    kill -INT $probing
    wait $probing || true
    echo "lost in all: $(losses 172.168.0.205 <"$DIR/probes") of $(awk '/transmitted/ { print $1 }' "$DIR/probes")"
}

count_losses() { # SOURCE DESTINATION
    ip netns exec "$ID-out" ping -q -c 1 -w 15 -I "$1" "$2" >/dev/null || true
    echo "lost without a controller: $(ip netns exec "$ID-out" ping -n -c 100 -i 0.05 -W 10 -I "$1" "$2" | losses "$2")"
}

link_processes() {
    for pid in $(ip netns pids "$ID-hv1"); do
        if grep -qs pyovn-links "/proc/$pid/comm"; then echo "$pid"; fi
    done
}

has_one_new_link_process() { [ "$(link_processes | wc -l)" = 1 ] && [ "$(link_processes)" != "$old_link_process" ]; }
has_no_link_process() { [ -z "$(link_processes)" ]; }
has_returned() { # With a new switch, hv1 yields until its sessions are up, and tells that by their diagnostic.
    [ "$(on hv1 ovs-appctl bfd/show | grep -c -e 'Local Session State: up' -e 'Local Diagnostic: No Diagnostic')" = 4 ]
}
standby() { on hv1 ovs-appctl bfd/standby; }
limit_standby() { # SECONDS
    if [ "${DRAINS:-true}" = true ]; then
        on hv1 ovn-appctl -t ovn-controller gateway-hand-over "$1"
    else
        on hv1 ovs-appctl bfd/standby "$1"
    fi
}
cut_off() { ip -n "$ID-net" link set "to-$1" down; }

upgrade() { # COMMAND of ovn-ctl, after the switch has restarted
    start_controller_slowly "$1"
    # To answer a new neighbor, the router needs the ovn-controllers of the active gateway and of the VM's host.
    ip -n "$ID-out" addr add 172.168.0.2/24 dev eth0
    count_losses 172.168.0.2 172.168.0.205
    count_losses 172.168.0.1 172.168.0.206
    finish_controller
    sessions_up 2 2 2
    served_by hv1
    end_probes
    eventually has_one_new_link_process
    on hv1 ovs-ctl stop
    eventually has_no_link_process
}

old_link_process=$(link_processes)
say "$SCENARIO"
case $SCENARIO in
commands)
    begin_probes
    on hv1 ovs-ctl restart
    upgrade restart_controller
    ;;
units) # the commands of `systemctl reload`
    begin_probes
    for daemon in ovsdb-server ovs-vswitchd; do on hv1 ovs-ctl --supervised=$daemon restart; done
    upgrade "--supervised=ovn-controller restart_controller"
    ;;
image) # the commands of image/entrypoint.sh
    begin_probes
    on hv1 ovs-ctl hand-over
    on hv1 ovn-appctl -t ovn-controller exit --restart
    for command in save-flows stop start; do on hv1 ovs-ctl $command; done
    upgrade start_controller
    ;;
interrupted)
    on hv1 ovs-ctl restart
    served_by hv2
    # Shorten the time limit, whose default other tests cover.
    limit_standby 1
    served_by hv1
    ;;
standby_fails)
    on hv1 ovs-ctl restart
    limit_standby 3600
    served_by hv2
    cut_off hv2
    served_by hv1
    ;;
standby_is_down)
    cut_off hv2
    sessions_up 1 0 1
    on hv1 ovs-ctl restart
    standby
    served_by hv1
    ;;
standby_has_no_controller)
    on hv2 ovn-appctl -t ovn-controller exit --restart
    on hv1 ovs-ctl restart
    standby
    eventually has_returned
    served_by hv1
    ;;
esac
