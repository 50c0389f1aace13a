"""The databases that upstream releases wrote for one network: `VERSION.tar.xz` has `nb.db` and `sb.db`.

To record them from the upstream programs in a directory, run `PYOVN_REFERENCE=DIRECTORY python -m
tests.clients.releases VERSION`.
"""

from pathlib import Path

FOLDER = Path(__file__).parent

NETWORK = """
ovn-nbctl lr-add r1 -- ls-add web -- ls-add db -- ls-add public
attach() {
    ovn-nbctl lrp-add r1 r1-$1 $2 $3 -- lsp-add $1 $1-r1 -- lsp-set-type $1-r1 router -- lsp-set-addresses $1-r1 router \\
        -- lsp-set-options $1-r1 router-port=r1-$1
}
attach web 02:00:00:00:01:01 10.0.1.1/24; attach db 02:00:00:00:02:01 10.0.2.1/24; attach public 02:00:00:00:03:01 172.16.0.1/24
ovn-nbctl lsp-add public uplink -- lsp-set-type uplink localnet -- lsp-set-addresses uplink unknown \\
    -- lsp-set-options uplink network_name=physnet1
ovn-nbctl lrp-set-gateway-chassis r1-public node1 -- lr-route-add r1 0.0.0.0/0 172.16.0.254
ovn-nbctl lr-nat-add r1 snat 172.16.0.1 10.0.0.0/16 -- lr-nat-add r1 dnat_and_snat 172.16.0.10 10.0.1.2
vm() { ovn-nbctl lsp-add $1 $2 -- lsp-set-addresses $2 "$3" -- lsp-set-port-security $2 "$3"; }
vm web vm1 '02:00:00:00:01:02 10.0.1.2'; vm web vm2 '02:00:00:00:01:03 10.0.1.3'; vm db db1 '02:00:00:00:02:02 10.0.2.2'
ovn-nbctl pg-add clients vm1
ovn-nbctl pg-add servers db1
ovn-nbctl acl-add servers to-lport 1002 'outport == @servers && ip4.src == $clients_ip4 && tcp.dst == 5432' allow-related
ovn-nbctl acl-add servers to-lport 1001 'outport == @servers && ip' drop
ovn-nbctl lb-add sql 10.0.9.9:5432 10.0.2.2:5432 -- ls-lb-add web sql
ovn-nbctl set Logical_Switch web other_config:mcast_snop=true
"""  # noqa: E501
"""The test network. vm1 has a floating IP, and is the only VM that may reach db1. The switch web has a misspelled
setting.
"""

HOSTS = """
for n in 1 2; do
    ovn-sbctl chassis-add node$n geneve 192.0.2.$n -- set Chassis node$n other_config:ovn-bridge-mappings=physnet1:br-ex
done
ovn-nbctl --wait=sb sync
ovn-sbctl lsp-bind vm1 node1 -- lsp-bind vm2 node2 -- lsp-bind db1 node2 -- lsp-bind cr-r1-public node1
for port in vm1 vm2 db1 cr-r1-public; do ovn-sbctl set Port_Binding $port up=true; done
"""
"""A script that adds the southbound rows that ovn-controller would write on two hosts."""
