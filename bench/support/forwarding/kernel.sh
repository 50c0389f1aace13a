# shellcheck shell=sh
# The machines and services of services.sh with Linux itself between them: veth pairs, routing, nftables that knows connections, and
# between two hosts a VXLAN device. Sourced after hosts.sh.
say kernel
underlay

router() { # HOST ADDRESS
    node "$1" "$2"
    ip netns exec "$ID-$1" sysctl -q -w net.ipv4.ip_forward=1
    ip netns exec "$ID-$1" nft "add table ip filter;
        add chain ip filter forward { type filter hook forward priority 0; policy drop; };
        add rule ip filter forward th dport 7001 limit rate over 12000 mbytes/second burst 1000 mbytes drop;
        add rule ip filter forward th dport 7002 limit rate 20/second counter;
        add rule ip filter forward ct state established,related accept;
        add rule ip filter forward ct state new accept"
}

machine() { # HOST VM GATEWAY ADDRESS…
    host=$1 name=$2 gateway=$3
    shift 3
    ip netns add "$ID-$name"
    ip link add "$name" netns "$ID-$name" type veth peer name "$name" netns "$ID-$host"
    ip -n "$ID-$host" addr add "$gateway/32" dev "$name"
    ip -n "$ID-$host" link set "$name" up
    for address; do
        ip -n "$ID-$host" route add "$address/32" dev "$name"
        ip -n "$ID-$name" addr add "$address/32" dev "$name"
    done
    ip -n "$ID-$name" link set "$name" mtu 1442 up
    ip -n "$ID-$name" route add "$gateway" dev "$name"
    ip -n "$ID-$name" route add default via "$gateway"
}

tunnel() { # HOST OWN OTHER
    ip -n "$ID-$1" link add tunnel up type vxlan id 1 remote "192.168.209.11$3" dstport 4789 udpcsum dev eth0
    ip -n "$ID-$1" addr add "10.255.0.$2/24" dev tunnel
    ip -n "$ID-$1" route add 172.18.0.0/16 via "10.255.0.$3"
}

router hv1 192.168.209.111
machine hv1 vm1 172.18.100.1 172.18.100.10
machine hv1 vm4 172.18.100.1 172.18.100.40
machine hv1 vm5 192.0.2.1 192.0.2.50
if [ "$HOSTS" = 1 ]; then
    number=20
    machine hv1 vm2 172.18.200.1 172.18.200.20 172.18.200.21
else
    number=30
    router hv2 192.168.209.112
    machine hv2 vm3 172.18.200.1 172.18.200.30 172.18.200.31
    tunnel hv1 1 2
    tunnel hv2 2 1
    . "$BENCH/wire.sh"
fi
ip netns exec "$ID-hv1" nft "add table ip nat;
    add chain ip nat in { type nat hook prerouting priority -100; };
    add chain ip nat out { type nat hook postrouting priority 100; };
    add rule ip nat in ip daddr 172.18.0.100 dnat to numgen random mod 2 map { 0 : 172.18.200.$number, 1 : 172.18.200.$((number + 1)) };
    add rule ip nat out oifname vm5 snat to 192.0.2.1"
