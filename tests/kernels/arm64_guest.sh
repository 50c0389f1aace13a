#!/bin/bash
# The part of arm64.sh that runs in the emulated machine, beside the unpacked bundle and the single file.
set -euo pipefail
here=$(dirname "$0")
export PATH=$here/pyovn/current/bin:$PATH OVS_RUNDIR=/run OVS_DBDIR=/run OVS_LOGDIR=/run
has() { # PATTERN COMMAND...
    local output
    output=$("${@:2}")
    grep -E -- "$1" <<<"$output" || { echo "FAILED: ${*:2}"; echo "$output"; exit 1; }
}
has aarch64 uname -m

echo "The bundle runs the lab:"
has '^12 of 12 pairs' pyovn lab -c pingall

echo "The single file answers a question:"
has '^yes: ' "$here"/pyovn/current/bin/python3.* -S "$here/tools.pyz" why --nb="$(pyovn sample openstack)" web1 db1 tcp/5432

echo "The bundle's switch forwards on the kernel module:"
modprobe -a openvswitch veth
ovsdb-tool create
ovsdb-server --remote=punix:/run/db.sock --pidfile --detach -vconsole:off
ovs-vsctl --no-wait init
ovs-vswitchd --pidfile --detach --log-file -vconsole:off
ovs-vsctl --timeout=300 add-br br0
for number in 1 2; do
    ip netns add vm$number
    ip link add port$number up type veth peer name eth0 netns vm$number
    ip -n vm$number address add 10.0.0.$number/24 dev eth0
    ip -n vm$number link set eth0 up
    ovs-vsctl --timeout=300 add-port br0 port$number
done
ovs-ofctl add-flow br0 'ip,ct_state=-trk,actions=ct(table=1)'
ovs-ofctl add-flow br0 'table=1,ip,actions=ct(commit),normal'
has "^Linux's openvswitch module" ovs-appctl dpif/show-provider
has ' [1-9][0-9]* received' ip netns exec vm1 ping -c 5 -w 60 10.0.0.2

# Only the kernel can forward these packets.
kill -STOP "$(cat /run/ovs-vswitchd.pid)"
has ' 20 received' ip netns exec vm1 ping -c 20 -i 0.05 10.0.0.2
kill -CONT "$(cat /run/ovs-vswitchd.pid)"
has 'icmp,orig=.src=10.0.0.1' ovs-appctl dpctl/dump-conntrack
echo "ok: Arm64"
