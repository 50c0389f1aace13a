# Starts all daemons on one host, and builds a network and files with the names that the manual uses.
ip link add eth0 up type veth peer name wire
ip link set wire up
ip address add 192.0.2.1/24 dev eth0
ovn-ctl --no-monitor start_northd
ovn-ctl --no-monitor --encap-ip=192.0.2.1 --ovn-controller-system-id=node1 --timeout="$PATIENCE_S" join "$SB"

ovn-nbctl ls-add web -- ls-add db -- ls-add public -- lr-add r1 \
    -- lrp-add r1 r1-web 02:00:00:00:01:01 10.0.1.1/24 -- lsp-add-router-port web web-r1 r1-web \
    -- lrp-add r1 r1-db 02:00:00:00:02:01 10.0.2.1/24 -- lsp-add-router-port db db-r1 r1-db \
    -- lrp-add r1 r1-public 02:00:00:00:03:01 203.0.113.10/24 -- lsp-add-router-port public public-r1 r1-public \
    -- lsp-add-localnet-port public uplink physnet1 -- lrp-set-gateway-chassis r1-public node1 \
    -- lr-route-add r1 0.0.0.0/0 203.0.113.1 -- lr-nat-add r1 snat 203.0.113.10 10.0.0.0/16 \
    -- lb-add vip 10.0.9.1:80 10.0.1.4:80 tcp -- ls-lb-add web vip
ip link add eth1 up type veth peer name provider
ip link set provider up
ovs-vsctl add-br br-ex -- add-port br-ex eth1 -- set Open_vSwitch . external_ids:ovn-bridge-mappings=physnet1:br-ex

add_vm() {
    local name=$1 switch=$2 mac=$3 address=$4
    ip link add "$name" up mtu 1400 type veth peer name "$name-guest" address "$mac"
    ip link set "$name-guest" up
    ovn-nbctl lsp-add "$switch" "$name" -- lsp-set-addresses "$name" "$mac $address" \
        -- lsp-set-port-security "$name" "$mac $address"
    ovs-vsctl add-port br-int "$name" -- set Interface "$name" external_ids:iface-id="$name"
}
add_vm vm1 web 02:00:00:00:01:02 10.0.1.2
add_vm vm3 web 02:00:00:00:01:03 10.0.1.3
add_vm web1 web 02:00:00:00:01:04 10.0.1.4
add_vm db1 db 02:00:00:00:02:02 10.0.2.2
add_vm vm2 db 02:00:00:00:02:03 10.0.2.3
ovn-nbctl --id=@dhcp create DHCP_Options cidr=10.0.1.0/24 \
    options='{server_id=10.0.1.1, server_mac="02:00:00:00:01:01", router=10.0.1.1, lease_time=3600, mtu=1400}' \
    -- set Logical_Switch_Port vm1 dhcpv4_options=@dhcp
ovsdb-client backup "$NB" >nb.backup

ovn-nbctl pg-add databases db1 vm2 \
    -- acl-add databases to-lport 1001 'outport == @databases && ip4.src == 10.0.1.2 && tcp.dst == 5432' allow-related
ovn-nbctl acl-add databases to-lport 1000 'outport == @databases && ip' drop
eventually '[ -z "$(uuid Logical_Switch_Port type=\"\" up!=true)" ]'
ovn-nbctl --wait=hv sync

cp "$OVN_DBDIR/ovnnb_db.db" nb.db
cp "$OVN_DBDIR/ovnsb_db.db" sb.db
tar -czf copies.tar.gz nb.db sb.db
ovsdb-client get-schema "$NB" OVN_Northbound >nb.ovsschema
pyovn outside >outside.toml
printf '%s\n' 'must vm1 db tcp/5432  # A comment' 'never vm3 db1 all except udp/53' >policy.txt
cp policy.txt shop.reach
echo 'must vm3 db1 tcp/5432' >failing.txt
