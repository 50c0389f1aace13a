#!/bin/sh
# A central node and two hosts, each in a network namespace of its own; four machines on two switches, a router
# between them; then a switch whose machines get their addresses by DHCP. hosts.sh says what else may be set.
#
#   two_hosts.sh ID DIR     ID makes the names of the namespaces, DIR holds databases, sockets and logs
#   AFTER=FILE              is sourced when all that has come
set -eu
ID=$1 DIR=$2 HERE=$(dirname "$0")
. "$HERE/hosts.sh"

underlay
central 192.168.209.110
host hv1 192.168.209.111
host hv2 192.168.209.112

say switches
on central ovn-nbctl ls-add ls1 -- lsp-add ls1 ls1-vm1 -- lsp-set-addresses ls1-vm1 02:ac:10:ff:00:10 -- lsp-set-port-security ls1-vm1 02:ac:10:ff:00:10
on central ovn-nbctl lsp-add ls1 ls1-vm2 -- lsp-set-addresses ls1-vm2 02:ac:10:ff:00:20 -- lsp-set-port-security ls1-vm2 02:ac:10:ff:00:20
on central ovn-nbctl ls-add ls2 -- lsp-add ls2 ls2-vm3 -- lsp-set-addresses ls2-vm3 02:ac:10:ff:10:10 -- lsp-set-port-security ls2-vm3 02:ac:10:ff:10:10
on central ovn-nbctl lsp-add ls2 ls2-vm4 -- lsp-set-addresses ls2-vm4 02:ac:10:ff:10:20 -- lsp-set-port-security ls2-vm4 02:ac:10:ff:10:20

say machines
vm hv1 vm1 ls1-vm1 02:ac:10:ff:00:10 172.18.100.10 172.18.100.1
vm hv1 vm4 ls2-vm4 02:ac:10:ff:10:20 172.18.200.20 172.18.200.1
vm hv2 vm2 ls1-vm2 02:ac:10:ff:00:20 172.18.100.20 172.18.100.1
vm hv2 vm3 ls2-vm3 02:ac:10:ff:10:10 172.18.200.10 172.18.200.1

say router
on central ovn-nbctl lr-add router1
for n in 1 2; do
    mac=02:ac:10:ff:00:01
    [ $n = 1 ] || mac=02:ac:10:ff:10:01
    on central ovn-nbctl lrp-add router1 router1-ls$n $mac 172.18.${n}00.1/24
    on central ovn-nbctl lsp-add ls$n ls$n-router1
    on central ovn-nbctl lsp-set-type ls$n-router1 router
    on central ovn-nbctl lsp-set-addresses ls$n-router1 $mac
    on central ovn-nbctl lsp-set-options ls$n-router1 router-port=router1-ls$n
done
settle ls1-vm1 ls1-vm2 ls2-vm3 ls2-vm4
on central ovn-nbctl show
on central ovn-sbctl show
on hv1 ovs-vsctl show

say pings
pings vm1 3 -i 0.3 172.18.100.20
reaches vm3 172.18.100.10
pings vm3 3 -i 0.3 172.18.100.10
reaches vm2 172.18.200.20
pings vm2 3 -i 0.3 172.18.200.20
pings vm1 1 172.18.200.1

say dhcp
on central ovn-nbctl ls-add net0
on central ovn-nbctl set logical_switch net0 other_config:subnet=10.0.0.0/24 other_config:exclude_ips=10.0.0.1..10.0.0.10
on central ovn-nbctl dhcp-options-create 10.0.0.0/24
CIDR_UUID=$(on central ovn-nbctl --bare --columns=_uuid find dhcp_options cidr=10.0.0.0/24)
on central ovn-nbctl dhcp-options-set-options "$CIDR_UUID" lease_time=3600 router=10.0.0.1 server_id=10.0.0.1 server_mac=c0:ff:ee:00:00:01

lease() { # HOST VM PORT MAC ADDRESS
    on central ovn-nbctl lsp-add net0 "$3"
    on central ovn-nbctl lsp-set-addresses "$3" "$4 dynamic"
    on central ovn-nbctl lsp-set-dhcpv4-options "$3" "$CIDR_UUID"
    on "$1" ovs-vsctl add-port br-int "$3" -- set interface "$3" type=internal mac="[\"$4\"]" external_ids:iface-id="$3"
    ip -n "$ID-$1" link set "$3" netns "$ID-$2"
    settle "$3"
    ip netns exec "$ID-$2" ip addr flush dev "$2"
    no_offloads "$2" "$3"
    patient_arp "$2" "$3"
    ip netns exec "$ID-$2" timeout 120 dhclient -1 -v -lf "$DIR/$3.leases" -pf "$DIR/$3.dhclient-pid" -sf "$LEASE_SCRIPT" "$3"
    ip netns exec "$ID-$2" ip -4 addr show dev "$3" | grep "inet $5/"
    # It goes on by itself, and writes who it is a little after it was let go.
    eventually test -s "$DIR/$3.dhclient-pid"
    kill "$(cat "$DIR/$3.dhclient-pid")"
}
lease hv1 vm1 port1 c0:ff:ee:00:00:11 10.0.0.11
lease hv1 vm4 port2 c0:ff:ee:00:00:12 10.0.0.12
lease hv2 vm2 port3 c0:ff:ee:00:00:13 10.0.0.13
pings vm2 3 -i 0.3 10.0.0.11

# More to try on the network while it stands.
[ -z "${AFTER:-}" ] || . "$AFTER"
say done
