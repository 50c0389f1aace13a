# shellcheck shell=sh
# Makes the underlay of hosts.sh like a cable: senders segment, so that no frame is longer than the MTU, and receivers have GRO.
for name in hv1 hv2; do
    ip netns exec "$ID-$name" ethtool -K eth0 tso off tx-udp_tnl-segmentation off tx-udp_tnl-csum-segmentation off gro on
    ip netns exec "$ID-net" ethtool -K "to-$name" tso off tx-udp_tnl-segmentation off tx-udp_tnl-csum-segmentation off
done >/dev/null
