# shellcheck shell=sh
# Two hundred packets a second cross the router while each host's ovn-controller is replaced by the one in the directory OTHER,
# and back. Prints how many OpenFlow flows each of them has changed. Sourced by two_hosts.sh on its network.
ip netns exec "$ID-vm1" ip addr add 172.18.100.10/24 dev vm1 2>/dev/null || true
ip netns exec "$ID-vm1" ip route replace default via 172.18.100.1
pings vm1 3 -i 0.2 172.18.200.10

rules() { # HOST FILE: dump the flows without conjunction ids, which differ between implementations
    on "$1" ovs-ofctl --no-stats dump-flows br-int | sed 's/^ //; s/conj_id=[0-9]*/conj_id=N/; s/conjunction([0-9]*/conjunction(N/g' | sort > "$2"
}

relieve() { # HOST AGENT: replace the host's ovn-controller by this program
    on "$1" ovn-appctl -t ovn-controller exit --restart
    eventually test ! -f "$DIR/$1/ovn-controller.pid"
    on "$1" "$2" --detach --no-chdir --pidfile="$DIR/$1/ovn-controller.pid" --log-file="$DIR/$1/ovn-controller.log" unix:"$DIR/$1/db.sock"
    on central ovn-nbctl --wait=hv --timeout=120 sync
}

on central ovn-nbctl --wait=hv --timeout=120 sync
say restarts
begin_pings vm1 0.005 172.18.200.10
for host in hv1 hv2; do
    rules $host "$DIR/rules"
    for agent in "$OTHER/ovn-controller" ovn-controller; do
        relieve $host "$agent"
        rules $host "$DIR/rules-after"
        diff "$DIR/rules" "$DIR/rules-after" > "$DIR/changed" || head -20 "$DIR/changed"
        echo "$host: $(wc -l < "$DIR/rules") rules, $(grep -c '^[<>]' "$DIR/changed" || true) changed"
    done
done
end_pings
