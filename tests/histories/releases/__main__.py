"""Records the databases that an upstream OVN release produces for a sample network."""

from __future__ import annotations

import sys

from tests.histories.releases import FOLDER
from tests.northd.reference import central

NETWORK = """
ovn-sbctl chassis-add hv0 geneve 192.0.2.10 -- chassis-add hv1 geneve 192.0.2.11
ovn-nbctl set NB_Global . options:mac_prefix=0a:00:00
ovn-nbctl ls-add sw0 -- set Logical_Switch sw0 other_config:subnet=10.0.0.0/29 other_config:fdb_age_threshold=90000
ovn-nbctl ls-add sw1 -- set Logical_Switch sw1 other_config:subnet=10.0.1.0/24 other_config:requested-tnl-key=5000
ovn-nbctl ls-add sw2
ovn-nbctl lr-add lr0 -- set Logical_Router lr0 options:always_learn_from_arp_request=false
ovn-nbctl lr-add lr1
ovn-nbctl set Logical_Router lr0 options:dynamic-routing=true options:dynamic-routing-redistribute=static
ovn-nbctl set Logical_Router lr1 options:dynamic-routing=true options:dynamic-routing-redistribute=static
ovn-nbctl lrp-add lr0 rp0 02:00:00:00:00:01 10.0.0.1/24 -- lrp-add lr0 rp1 02:00:00:00:00:02 10.0.2.1/24
ovn-nbctl lrp-set-gateway-chassis rp1 hv0 2 -- lrp-set-gateway-chassis rp1 hv1 1
ovn-nbctl lsp-add sw0 p0 -- lsp-set-type p0 router -- lsp-set-addresses p0 router -- lsp-set-options p0 router-port=rp0
ovn-nbctl --bfd lr-route-add lr0 172.16.0.0/24 10.0.2.9 rp1
ovn-nbctl --ecmp lr-route-add lr0 172.16.1.0/24 10.0.2.7 -- --ecmp lr-route-add lr0 172.16.1.0/24 10.0.2.8
ovn-nbctl --route-table=t1 lr-route-add lr0 172.16.2.0/24 10.0.2.9 rp1
for n in 0 1 2 3 4 5 6; do ovn-nbctl --wait=sb lsp-add sw0 vm$n -- lsp-set-addresses vm$n dynamic; done
ovn-nbctl lsp-add sw1 vm7 -- lsp-set-addresses vm7 dynamic -- lsp-set-options vm7 requested-tnl-key=3000
ovn-nbctl lsp-add sw1 c0 vm7 0 -- lsp-add sw1 c1 vm7 0
ovn-nbctl lsp-add sw2 p1 -- lsp-set-addresses p1 unknown
ovn-nbctl pg-add pg0 vm0 vm7 -- acl-add pg0 to-lport 1000 'outport == @pg0 && ip4.src == $pg0_ip4' allow-related
ovn-nbctl meter-add m0 drop 10 pktps
for n in 0 1 2; do ovn-nbctl lb-add lb$n 172.20.0.$((n + 1)):80 10.0.0.2:8080; done
for n in 1 2; do ovn-nbctl --id=@b get Load_Balancer lb$n -- create Load_Balancer_Group name=lbg$n load_balancer=@b; done
ovn-nbctl ls-lb-add sw0 lb0
ovn-nbctl --id=@d create DNS records:vm0=10.0.0.2 -- add Logical_Switch sw0 dns_records @d
ovn-nbctl --wait=sb sync
ovn-nbctl --wait=sb remove Logical_Switch sw1 other_config requested-tnl-key -- clear Logical_Switch_Port vm7 options
ovn-sbctl lsp-bind vm0 hv0 -- lsp-bind vm7 hv1 -- lsp-bind cr-rp1 hv0
ovn-sbctl --id=@d get Datapath_Binding lr0 -- create MAC_Binding logical_port=rp0 ip=10.0.0.9 mac='"02:00:00:00:00:09"' datapath=@d
"""  # noqa: E501

with central() as node:
    node.shell(NETWORK)
    node.settle()
    node.archive(FOLDER / f"{sys.argv[1]}.tar.xz")
