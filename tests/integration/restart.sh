# shellcheck shell=sh
# A thousand packets a second cross the router while ovn-controller, ovn-northd and the databases are restarted one by one.
# Sourced by two_hosts.sh on its network.
ip netns exec "$ID-vm1" ip addr add 172.18.100.10/24 dev vm1 2>/dev/null || true
ip netns exec "$ID-vm1" ip route replace default via 172.18.100.1
pings vm1 3 -i 0.2 172.18.200.10
say restarts
begin_pings vm1 0.001 172.18.200.10
for host in hv1 hv2; do
    on $host ovn-appctl -t ovn-controller exit --restart
    eventually test ! -f "$DIR/$host/ovn-controller.pid"
    on $host ovn-controller --detach --no-chdir --pidfile="$DIR/$host/ovn-controller.pid" --log-file="$DIR/$host/ovn-controller.log" unix:"$DIR/$host/db.sock"
    on central ovn-nbctl --wait=hv --timeout=120 sync
done
on central ovn-appctl -t "$DIR/central/ovn-northd.ctl" exit
eventually test ! -f "$DIR/central/ovn-northd.pid"
on central ovn-northd --detach --no-chdir --pidfile="$DIR/central/ovn-northd.pid" --log-file="$DIR/central/ovn-northd.log" \
    --ovnnb-db=unix:"$DIR/central/ovnnb_db.sock" --ovnsb-db=unix:"$DIR/central/ovnsb_db.sock" --unixctl="$DIR/central/ovn-northd.ctl"
on central ovn-nbctl --wait=hv --timeout=120 sync
end_pings
