"""VMs and builders on switches and ports that another program has created."""

import pytest

from pyovn.lab import Mistake, load
from pyovn.lab.prompt import Prompt

SWITCH = "neutron-6f1c2b1e-8a57-4d0c-9d52-0c8a3f2f7d11"
FIRST = "0b9e6c52-3f0d-4a55-8f0e-5f6f1f8c0a01"
SECOND = "0b9e6c52-3f0d-4a55-8f0e-5f6f1f8c0a02"


@pytest.fixture
def net():
    network = load("hosts = 2")
    network.nbctl("ls-add", SWITCH)
    for number, port in enumerate((FIRST, SECOND), 1):
        network.nbctl(
            "lsp-add", SWITCH, port, "--", "lsp-set-addresses", port, f"fa:16:3e:00:00:0{number} 10.0.0.1{number}"
        )
    return network


def test_vms_with_long_names_take_their_ports_addresses_and_obey_an_acl(net):
    client = net.vm("a-client-with-a-long-name", port=FIRST, host="node1")
    server = net.vm("a-client-with-a-long-name-too", port=SECOND, host="node2")
    server.serve(80)
    captured = server.capture("icmp4")
    assert (client.mac, client.address) == ("fa:16:3e:00:00:01", "10.0.0.11")
    assert client.ping(server).received == 1 and len(list(captured)) == 2
    assert client.request(server, 80).reply == server.name.encode()

    net.acl(SWITCH, "tcp.dst == 80", "drop")
    assert "ACL" in client.request(server, 80).why
    net.cable(server.name, "down")
    assert not client.ping(server)


def test_vm_gets_its_address_and_classless_routes_by_dhcp(net):
    options = ["lease_time=3600", "router=10.0.0.1", "server_id=10.0.0.1", "server_mac=fa:16:3e:00:00:fe"]
    routes = 'classless_static_route="{169.254.169.254/32,10.0.0.2, 0.0.0.0/0,10.0.0.3}"'
    dhcp = net.nbctl(
        "create", "DHCP_Options", "cidr=10.0.0.0/24", *(f"options:{each}" for each in (*options, routes))
    ).strip()
    net.nbctl("lsp-set-dhcpv4-options", FIRST, dhcp)
    vm = net.vm("vm", port=FIRST)
    table = vm.sh("ip route").out
    assert vm.guest.stack.leases.v4.lease and "169.254.169.254 via 10.0.0.2" in table
    assert "default via 10.0.0.3" in table and "via 10.0.0.1 " not in table


def test_vm_starts_on_the_requested_chassis_with_a_dynamic_address(net):
    net.nbctl("set", "Logical_Switch", SWITCH, "other_config:subnet=10.0.0.0/24")
    net.nbctl("lsp-add", SWITCH, "dynamic", "--", "lsp-set-addresses", "dynamic", "dynamic")
    net.nbctl("lsp-set-options", "dynamic", "requested-chassis=node2")
    vm = net.vm("vm", port="dynamic")
    assert vm.host == "node2" and vm.ping(net.vm("other", port=FIRST))


def test_prompt_knows_a_vm_on_a_port_like_any_other(net):
    prompt = Prompt(net, None)
    for line in (
        f"vm a port={FIRST}",
        f"vm b port={SECOND} host=node1",
        "a ping -c 1 b",
        "links a delay=1ms",
        "why a b",
    ):
        assert prompt.run(line).status == 0, line
    assert f"switch {SWITCH}" in prompt.run("show").out and "a, b" in prompt.run("show").out


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"port": "absent"}, "no port absent"),
        ({"port": FIRST}, "has the VM first already"),
        ({"port": SECOND, "host": "x"}, "no host x"),
    ],
)
def test_wrong_request_for_a_vm_changes_nothing(net, arguments, message):
    net.vm("first", port=FIRST)
    with pytest.raises(Mistake, match=message):
        net.vm("second", **arguments)
    assert list(net.vms) == ["first"]


def test_vm_takes_the_prefix_length_that_its_port_states(net):
    net.nbctl("lsp-set-addresses", FIRST, "fa:16:3e:00:00:01 10.8.0.2/16")
    net.nbctl("lsp-set-addresses", SECOND, "fa:16:3e:00:00:02 10.8.200.3/16")
    assert net.vm("a", port=FIRST).ping(net.vm("b", port=SECOND))


def test_vm_does_not_start_on_a_host_that_is_off(net):
    net.vm("a", port=FIRST, host="node1")
    net.stop("node2")
    with pytest.raises(Mistake, match="node2 is off"):
        net.vm("b", port=SECOND, host="node2")
    assert net.vm("b", port=SECOND).host == "node1"


def test_pingall_does_not_count_the_reply_of_another_vm_with_the_same_address(net):
    net.vm("a", port=FIRST)
    net.vm("b", port=SECOND)
    net.vm("stranger", net.switch("other", "10.0.0.0/24"), address="10.0.0.12")
    table = Prompt(net, None).run("pingall").out
    assert "a to stranger: another machine answers at 10.0.0.12" in table and table.endswith(
        "2 of 6 pairs reach each other\n"
    )
