#!/bin/bash
# Removing the Debian package leaves the kernel module's datapath for another switch, and purging it releases the NIC.
# It runs the maintainer scripts, which change /etc, so it is only for a guest: see guest.sh.
set -eEu -o pipefail
[ -d /job ] || { echo "purge.sh: not in a guest" >&2; exit 1; }
trap 'echo "FAILED in line $LINENO: $BASH_COMMAND"; ip -br link' ERR
export OVS_RESOLV_CONF=/dev/null
modprobe -qa openvswitch veth geneve tun sch_htb

# The package is not installed, so it has no diversions.
sed s/#DIVERTED#// debian/pyovn.postrm >/tmp/postrm
installed() { PATH=$(dirname "$PYTHON"):/usr/sbin:/usr/bin "$@"; }
state() { ls /sys/class/net; tc qdisc show dev card | cut -d ' ' -f 2; }

ip netns add admin
ip link add card up type veth peer name eth0 netns admin
ip -n admin address add 192.0.2.9/24 dev eth0
ip -n admin link set eth0 up
before=$(state)

installed ovs-ctl start --no-monitor >/dev/null
installed ovs-vsctl add-br br-ex -- add-port br-ex card qos=@q -- --id=@q create QoS type=linux-htb \
    -- add-port br-ex tap0 -- set Interface tap0 type=tap \
    -- add-port br-ex tunnel -- set Interface tunnel type=geneve options:remote_ip=192.0.2.9 >/dev/null
for name in ovs-system ovs-finish genev_sys_6081 tap0 htb; do state | grep -x $name >/dev/null; done
running=$(state | grep -vE '^(ovs-finish|ingress)')

installed sh debian/pyovn.prerm remove
installed sh /tmp/postrm purge
[ "$(state)" = "$running" ]
echo "ok: the guard is gone, and the datapath stays while an ovs-vswitchd is installed"

installed sh debian/pyovn.prerm remove
installed ovs-ctl start --no-monitor >/dev/null
installed ovs-vsctl set Open_vSwitch . external_ids:settled=yes
running=$(state)
PATH=/usr/sbin:/usr/bin sh /tmp/postrm purge
[ "$(state)" = "$running" ]
echo "ok: the datapath stays while an ovs-vswitchd runs"

installed ovs-ctl stop >/dev/null
installed sh debian/pyovn.prerm remove
PATH=/usr/sbin:/usr/bin sh /tmp/postrm purge
[ "$(state)" = "$before" ]
ip address add 192.0.2.1/24 dev card
ping -q -c 1 -w 60 192.0.2.9 >/dev/null
echo "ok: after the purge, the NIC works and no device is left"
