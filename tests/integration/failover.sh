# shellcheck shell=sh
# A distributed router with two gateways, hv1 before hv2, and a third host that uses them. hv1's cable to the others is
# pulled and put back, and each time a machine outside pings one inside. Sourced by two_hosts.sh on its network.
#
#   THIRD=PROGRAM           the switch of the third host (default that of the others); a path means Open vSwitch's own
say failover
if [ -n "${THIRD:-}" ]; then
    VSWITCHD=$THIRD DATAPATH=netdev
    for name in central hv1 hv2; do ip netns exec "$ID-$name" ethtool -K eth0 tx off >/dev/null; done
fi
host hv3 192.168.209.113
. "$HERE/two_gateways.sh"

sessions_up 2 2 2
nb --wait=hv --timeout=120 sync
served_by hv1
say pulled
ip -n "$ID-net" link set to-hv1 down
sessions_up 0 1 1
served_by hv2
say put back
ip -n "$ID-net" link set to-hv1 up
sessions_up 2 2 2
nb --wait=hv --timeout=120 sync
served_by hv1
ip netns del "$ID-out"
