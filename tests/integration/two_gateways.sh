# shellcheck shell=sh
# A distributed router with two gateways, hv1 before hv2, a VM on hv3, and a machine outside. Sourced when the three hosts exist.
nb() { on central ovn-nbctl "$@"; }

# The physical network is a second Linux bridge; each gateway has a wire to it, and so has the machine outside.
ip -n "$ID-net" link add br1 type bridge
ip -n "$ID-net" link set br1 up
ip netns add "$ID-out"
wire() { # NAMESPACE DEVICE
    ip link add "$2" netns "$ID-$1" type veth peer name "phy-$1" netns "$ID-net"
    ip -n "$ID-net" link set "phy-$1" master br1 up
    ip -n "$ID-$1" link set "$2" up
    ip netns exec "$ID-$1" ethtool -K "$2" tx off >/dev/null 2>&1 || true
}
wire out eth0
patient_arp out eth0
ip -n "$ID-out" link set lo up
ip -n "$ID-out" addr add 172.168.0.1/24 dev eth0
for gateway in hv1 hv2; do
    wire $gateway eth1
    datapath=$(on $gateway ovs-vsctl get Bridge br-int datapath_type)
    on $gateway ovs-vsctl add-br br-eth1 -- set Bridge br-eth1 datapath_type="$datapath" -- add-port br-eth1 eth1
    on $gateway ovs-vsctl set Open_vSwitch . external_ids:ovn-bridge-mappings=provider:br-eth1
done

# A gateway counts as gone after six seconds of silence; after the usual three, it may only be waiting for a processor.
nb set NB_Global . options:bfd-min-rx=500 options:bfd-mult=12
nb ls-add public -- lsp-add public ln-public -- lsp-set-type ln-public localnet -- lsp-set-addresses ln-public unknown \
    -- lsp-set-options ln-public network_name=provider
nb lr-add lr0 -- lrp-add lr0 lr0-public 00:00:20:20:12:13 172.168.0.200/24 -- lrp-add lr0 lr0-sw0 00:00:00:00:ff:01 10.1.0.1/24
nb lsp-add public public-lr0 -- lsp-set-type public-lr0 router -- lsp-set-addresses public-lr0 router -- lsp-set-options public-lr0 router-port=lr0-public
nb ls-add sw0 -- lsp-add sw0 sw0-lr0 -- lsp-set-type sw0-lr0 router -- lsp-set-addresses sw0-lr0 router -- lsp-set-options sw0-lr0 router-port=lr0-sw0
nb lsp-add sw0 sw0-vm5 -- lsp-set-addresses sw0-vm5 "02:00:00:00:00:05 10.1.0.5"
nb lr-nat-add lr0 dnat_and_snat 172.168.0.205 10.1.0.5
nb lrp-set-gateway-chassis lr0-public hv1 20 -- lrp-set-gateway-chassis lr0-public hv2 10
vm hv3 vm5 sw0-vm5 02:00:00:00:00:05 10.1.0.5 10.1.0.1
settle sw0-vm5

leader() { # whose port the gateway's is
    on central ovn-sbctl --bare --columns=chassis find Port_Binding logical_port=cr-lr0-public \
        | while read -r uuid; do [ -z "$uuid" ] || on central ovn-sbctl --bare --columns=name list Chassis "$uuid"; done
}
leads() { [ "$(leader)" = "$1" ]; }
served_by() { # GATEWAY: it has the port, and the machine outside reaches the one inside
    eventually leads "$1"
    reaches out 172.168.0.205
    pings out 3 -i 0.2 172.168.0.205
    echo "leader: $(leader)"
}
has_sessions() { [ "$(on "$1" ovs-vsctl --bare --columns=bfd_status find Interface type=geneve | grep -c ' state=up')" = "$2" ]; }
sessions_up() { # HV1 HV2 HV3: wait until each host has so many. Before all agree, the port may change hands again
    for name in hv1 hv2 hv3; do
        eventually has_sessions $name "$1"
        shift
    done
}
