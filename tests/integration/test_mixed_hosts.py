"""Two hosts of one network, one with pyovn's ovs-vswitchd and one with upstream's, both with pyovn's ovn-controller."""

from __future__ import annotations

import random

import pytest

from tests.integration.needs import OPEN_VSWITCH, need
from tests.integration.network import network
from tests.integration.traffic import carried, connections

pytestmark = [pytest.mark.integration, pytest.mark.long, pytest.mark.essential]

NETWORK = (
    "underlay; central 192.168.209.110; host hv1 192.168.209.111",
    # Turn off checksum offload on the wire, because upstream's userspace datapath expects complete checksums.
    "for name in central hv1; do ip netns exec $ID-$name ethtool -K eth0 tx off >/dev/null; done",
    f"VSWITCHD={OPEN_VSWITCH} DATAPATH=netdev; host hv2 192.168.209.112",
    'nb() { on central ovn-nbctl "$@"; }',
    (
        "nb ls-add ls -- acl-add ls to-lport 1001 'ip4.src == 10.0.0.0/24' allow-related "
        "-- acl-add ls to-lport 1000 ip drop"
    ),
    (
        'port() { nb lsp-add ls $1 -- lsp-set-addresses $1 "$2 $3"; vm $4 $1 $1 $2 $3 10.0.0.1; '
        "ip -n $ID-$1 link set $1 mtu 1400; }"
    ),
    "port vm2 02:00:00:00:00:02 10.0.0.2 hv2; port vm4 02:00:00:00:00:04 10.0.0.4 hv2",
    "VSWITCHD=ovs-vswitchd DATAPATH=",
    "port vm1 02:00:00:00:00:01 10.0.0.11 hv1; port vm3 02:00:00:00:00:03 10.0.0.3 hv1",
    "settle vm1 vm2 vm3 vm4",
)
WAYS = [("vm1", "vm2", "10.0.0.2"), ("vm4", "vm3", "10.0.0.3")]


def test_pyovn_vswitchd_interoperates_with_open_vswitch(tmp_path):
    need(OPEN_VSWITCH)
    data = random.Random(1).randbytes(3_000_000)
    with network(tmp_path) as net:
        net.run(*NETWORK)
        for source, target, address in WAYS:
            assert "5 received" in net.run(f"pings {source} 5 -i 0.2 {address}")
            # A ping large enough to be fragmented.
            assert "3 received" in net.run(f"pings {source} 3 -i 0.2 -s 4000 {address}")
            with connections(net.namespace(source), net.namespace(target), address) as ((near, far),):
                assert carried(near, far, data) == data
                assert carried(far, near, data) == data
