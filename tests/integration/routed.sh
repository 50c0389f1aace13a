# shellcheck shell=sh
# Machines on two switches and a router between them; stateful ACLs on both switches, so that each packet from one to the other
# passes connection tracking twice. Sourced after hosts.sh.
#
#   HOSTS=2                 there is a second host; vm3 is on it, the others are on the first
HOSTS=${HOSTS:-1}
underlay
central 192.168.209.110
host hv1 192.168.209.111
[ "$HOSTS" = 1 ] || host hv2 192.168.209.112

say routed
nb() { on central ovn-nbctl "$@"; }
nb lr-add router1
for n in 1 2; do
    nb ls-add ls$n -- lrp-add router1 router1-ls$n 02:ac:10:ff:0$n:01 172.18.${n}00.1/24 \
        -- lsp-add ls$n ls$n-router1 -- lsp-set-type ls$n-router1 router -- lsp-set-addresses ls$n-router1 router \
        -- lsp-set-options ls$n-router1 router-port=router1-ls$n
    for direction in from-lport to-lport; do
        nb acl-add ls$n $direction 1001 ip allow-related -- acl-add ls$n $direction 1000 ip drop
    done
done

machine() { # HOST VM SWITCH NUMBER: plugged in, with the MTU that a tunnel leaves
    nb lsp-add "ls$3" "$2" -- lsp-set-addresses "$2" "02:ac:10:ff:0$3:$4 172.18.${3}00.$4" -- lsp-set-port-security "$2" "02:ac:10:ff:0$3:$4 172.18.${3}00.$4"
    vm "$1" "$2" "$2" "02:ac:10:ff:0$3:$4" "172.18.${3}00.$4" "172.18.${3}00.1"
    ip -n "$ID-$2" link set "$2" mtu 1442
}
machine hv1 vm1 1 10
machine hv1 vm2 2 20
[ "$HOSTS" = 1 ] || machine hv2 vm3 2 30
machine hv1 vm4 1 40
[ "$HOSTS" = 1 ] || settle vm3
settle vm1 vm2 vm4
