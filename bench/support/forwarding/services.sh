# shellcheck shell=sh
# What the benchmark adds to routed.sh: a load balancer, SNAT to a machine outside, a rate limit and a logged ACL for one port each, and a
# wire between the hosts. Sourced after hosts.sh.
#
#   ENCAP=vxlan             the tunnels' type
. "$HERE/routed.sh"
target=vm2 number=20
[ "$HOSTS" = 1 ] || target=vm3 number=30
second=172.18.200.$((number + 1))
both="02:ac:10:ff:02:$number 172.18.200.$number $second"
ip -n "$ID-$target" addr add "$second/24" dev $target
nb lsp-set-addresses $target "$both" -- lsp-set-port-security $target "$both" \
    -- lb-add vip 172.18.0.100 "172.18.200.$number,$second" -- ls-lb-add ls1 vip \
    -- ls-add out -- lrp-add router1 router1-out 02:ac:10:ff:03:01 192.0.2.1/24 -- lsp-add-router-port out out-router1 router1-out \
    -- lrp-set-gateway-chassis router1-out hv1 -- lr-nat-add router1 snat 192.0.2.1 172.18.0.0/16 \
    -- lsp-add out vm5 -- lsp-set-addresses vm5 "02:ac:10:ff:03:50 192.0.2.50" \
    -- qos-add ls1 from-lport 100 'tcp.dst == 7001 || udp.dst == 7001' rate=100000000 burst=10000000 \
    -- meter-add log drop 20 pktps -- --log --meter=log acl-add ls2 to-lport 1002 'tcp.dst == 7002 || udp.dst == 7002' allow-related
vm hv1 vm5 vm5 02:ac:10:ff:03:50 192.0.2.50 192.0.2.1
if [ "$HOSTS" = 2 ]; then
    for name in hv1 hv2; do on $name ovs-vsctl set open . external-ids:ovn-encap-type="${ENCAP:-geneve}"; done
    . "$BENCH/wire.sh"
fi
settle vm5
reaches vm1 192.0.2.50
reaches vm1 "172.18.200.$number"
