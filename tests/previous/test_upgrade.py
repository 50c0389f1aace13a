"""The checkout's daemons take over the certificates, flows and eBPF maps of the previous release's daemons."""

import socket
from contextlib import ExitStack

import pytest

from tests.integration.traffic import inside
from tests.previous.hosts import NEW, OLD
from tests.waiting import PATIENCE_S

BRIDGE = """
ovs-ctl --no-monitor start
ovs-vsctl set Open_vSwitch . other_config:datapath-provider=ebpf
ovs-vsctl add-br br0 -- set-fail-mode br0 secure -- add-port br0 p1 -- add-port br0 p2
ovs-appctl dpctl/ct-set-limits zone=3,limit=77
ovs-ofctl add-tlv-map br0 '{class=0xffff,type=0,len=4}->tun_metadata5'
ovs-ofctl -OOpenFlow15 add-meter br0 meter=4,pktps,band=type=drop,rate=10
ovs-ofctl -OOpenFlow15 add-group br0 group_id=1,type=select,bucket=weight:3,output:p1
ovs-ofctl add-flow br0 table=5,actions=mod_vlan_vid:9,output:p1
ovs-ofctl -OOpenFlow15 add-flows br0 - <<END
arp actions=normal
tcp,in_port=p1 actions=ct(commit,zone=3,nat(src=10.0.0.1:10000-19999,random),exec(set_field:9->ct_mark),table=1)
tcp,in_port=p2 actions=ct(zone=3,nat,table=1)
table=1,tcp,ct_mark=9 actions=normal
table=3,cookie=7,tun_metadata5=7 actions=meter:4,group:1
END
"""
STATE = """
ovs-ofctl -OOpenFlow15 --no-stats dump-flows br0 | sort
ovs-ofctl -OOpenFlow15 dump-groups br0
ovs-ofctl -OOpenFlow15 dump-meters br0
ovs-ofctl dump-tlv-map br0
ovs-appctl dpctl/dump-conntrack
ovs-appctl dpctl/ct-get-limits
ovs-appctl dpctl/show | grep port
"""


def add_guest(host, guest, number):
    host.must(f"ip link add p{number} up type veth peer name eth0 netns {guest.namespace}")
    guest.must(f"ip address add 10.0.0.{number}/24 dev eth0 && ip link set eth0 up")
    return guest


def assert_connected(near, far):
    for sender, receiver in ((near, far), (far, near)):
        receiver.settimeout(PATIENCE_S)
        sender.send(b"x")
        assert receiver.recv(1) == b"x"


def test_switch_keeps_its_saved_flows_and_the_connections_and_ports_of_its_ebpf_maps(make_host):
    host = make_host(OLD)
    client = add_guest(host, make_host(OLD), 1)
    server = add_guest(host, make_host(OLD), 2)
    host.must(BRIDGE)
    provider = host.must("ovs-appctl dpif/show-provider")
    if not provider.startswith("eBPF"):
        pytest.skip(provider)

    with ExitStack() as sockets:
        with inside(server.namespace):
            listener = sockets.enter_context(socket.create_server(("10.0.0.2", 80)))
        with inside(client.namespace):
            near = sockets.enter_context(socket.create_connection(("10.0.0.2", 80), PATIENCE_S))
        listener.settimeout(PATIENCE_S)
        far = sockets.enter_context(listener.accept()[0])
        assert_connected(near, far)
        before = host.must(STATE)
        assert "mark=9,protoinfo=(state=ESTABLISHED)" in before
        host.must("ovs-ctl save-flows")
        host.kill_daemons()

        host.release = NEW
        host.must("ovs-ctl --no-monitor start")
        assert host.must("ovs-appctl dpif/show-provider").startswith("eBPF")
        assert host.must(STATE) == before
        assert_connected(near, far)


def test_central_node_keeps_its_cas_revocations_and_invitations(make_host):
    host = make_host(OLD)
    host.must("""
        ip address add 192.0.2.1/32 dev lo
        ovn-ctl --no-monitor start_northd
        ovn-ctl invite --db-sb-addr=192.0.2.1 invited >token
        ovs-pki --dir=$OVN_DBDIR/pki --unique req+sign valid
        ovs-pki --dir=$OVN_DBDIR/pki --unique req+sign removed
        ovn-ctl remove-host removed
    """)
    certificates = host.must("ovn-ctl list-certificates")
    assert "valid" in certificates
    host.kill_daemons()

    host.release = NEW
    host.must("ovn-ctl --no-monitor start_northd")
    assert host.must("ovn-ctl list-certificates") == certificates
    for name, status in (("valid", 0), ("removed", 1)):
        keys = f"-p {name}-privkey.pem -c {name}-cert.pem -C $OVN_DBDIR/pki/controllerca/cacert.pem"
        assert host.run(f"ovn-sbctl --db=ssl:192.0.2.1:6642 {keys} show").returncode == status

    assert "invited" in host.must("ovn-ctl list-invitations")
    host.must("ovn-ctl --no-monitor --encap-ip=192.0.2.1 --timeout=$PATIENCE_S join - <token")
    assert "invited" in host.must("ovn-sbctl show")
