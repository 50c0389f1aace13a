"""The lab's methods work while the tested software changes the same database."""

import pytest

from pyovn.lab import Failed, Mistake, Network, load, save
from pyovn.schemas import nb


@pytest.fixture
def net():
    network = load("hosts = 2")
    network.switch("red", "10.0.0.0/24")
    return network


def add_foreign_router(net, switch="red"):
    net.nbctl("lr-add", "mine", "--", "lrp-add", "mine", "leg", "02:00:00:00:00:fe", "10.0.0.254/24")
    net.nbctl("lsp-add-router-port", switch, "to-mine", "leg")


def default_route(vm):
    return vm.sh("ip route show default").out.strip()


def test_switch_keeps_its_subnet_and_dhcp_outside_its_row(net):
    net.switch("blue", "10.0.1.0/24", dhcp=True)
    assert {key for row in net.rows(nb.LogicalSwitch) for key in row.external_ids} <= {
        "ovn-last-tunnel-key",
        "ovn-tunnel-key",
    }
    net.nbctl("set", "Logical_Switch", "blue", "external_ids={owner=me}")
    vm = net.vm("b", "blue")
    assert vm.address == "10.0.1.2"
    assert vm.guest.stack.leases.v4.lease
    net.router("r1", "red", "blue")
    assert net.vm("a", "red").ping(vm)


def test_default_route_of_the_lab_yields_to_the_users(net):
    add_foreign_router(net)
    vm = net.vm("a", "red")
    assert default_route(vm) == "default via 10.0.0.254 dev a"
    net.must("a", "ip route add default via 10.0.0.9")
    assert default_route(vm) == "default via 10.0.0.9 dev a"
    assert "File exists" in vm.sh("ip route add default via 10.0.0.8").err


@pytest.mark.parametrize(
    ("switch", "address", "gateway"), [("red", "10.0.0.1", "10.0.0.1"), ("theirs", "10.0.0.3", "10.0.0.254")]
)
def test_router_beside_a_foreign_one_is_the_gateway_only_of_the_labs_switch(net, switch, address, gateway):
    net.nbctl("ls-add", "theirs")
    add_foreign_router(net, switch)
    vm = net.vm("a", switch)
    net.router("r1", switch)
    assert net.nbctl("get", "Logical_Router_Port", f"r1-{switch}", "networks") == f'["{address}/24"]'
    assert default_route(vm) == f"default via {gateway} dev a"


def test_switch_has_one_object(net):
    blue = net.switch("blue", "10.0.1.0/24")
    assert net.vm("a", blue).switch is blue
    assert net.vm("b", "blue").switch is blue
    net.nbctl("set", "Logical_Switch", "blue", "name=green")
    assert net.switches["green"] is blue
    net.nbctl("ls-add", "theirs", "--", "lsp-add", "theirs", "p")
    assert net.vm("c", port="p").switch is net.switches["theirs"]


def test_names_of_other_tables_machines_and_guests_are_free(net):
    net.nbctl("lr-add", "tenant", "--", "ls-add", "web", "--", "ls-add", "edge")
    net.machine("box")
    net.guest("node1", "guest", "02:00:00:00:00:99", "10.0.0.99/24", port="p")
    for name in ("tenant", "box", "guest"):
        assert net.switch(name).name == name
    net.router("edge", "red")
    assert net.vm("web", "red").ping("10.0.0.1")


def test_things_of_the_lab_share_their_names(net):
    net.router("r1", "red")
    net.vm("a", "red")
    for name in ("red", "r1", "a", "node1"):
        for add in (net.switch, net.router, lambda name: net.vm(name, "red")):
            with pytest.raises(Mistake, match="exists already"):
                add(name)


ERRORS = {
    "name of a port": (lambda net: net.vm("taken", "red"), Failed),
    "name of a switch": (lambda net: net.switch("theirs"), Failed),
    "name of a router": (lambda net: net.router("mine"), Failed),
    "name of a guest": (lambda net: net.vm("guest", "red", host="node1"), Failed),
    "address of a port": (lambda net: net.vm("a", "red", address="10.0.0.7"), Failed),
    "deleted switch": (lambda net: net.vm("a", "gone"), Failed),
    "stopped host": (lambda net: net.vm("a", "red", host="node2"), Failed),
    "unknown host": (lambda net: net.sh("nope", "true"), Mistake),
    "unknown sender": (lambda net: net.why_not("nope", "10.0.0.7"), Mistake),
    "no node": (lambda net: Network().switch("red"), Failed),
}


@pytest.mark.parametrize(("call", "also"), ERRORS.values(), ids=ERRORS)
def test_refused_request_is_a_mistake_and_a_failure_if_its_command_would_fail(net, call, also):
    net.switch("gone")
    net.nbctl("lsp-add", "red", "taken", "--", "lsp-set-addresses", "taken", "02:00:00:00:00:07 10.0.0.7")
    net.nbctl("ls-add", "theirs", "--", "lr-add", "mine", "--", "ls-del", "gone")
    net.guest("node1", "guest", "02:00:00:00:00:99", "10.0.0.99/24", port="p")
    net.stop("node2")
    with pytest.raises(also) as caught:
        call(net)
    assert isinstance(caught.value, Mistake)


def test_empty_network_has_no_switches_or_routers():
    assert (Network().switches, Network().routers) == ({}, {})


def test_saved_lab_remembers_what_it_has_built(net, tmp_path):
    net.switch("blue", "10.0.1.0/24", dhcp=True)
    net.router("r1", "red")
    net.vm("a", "red")
    save(net, tmp_path / "net.lab")

    resumed = load(tmp_path / "net.lab")
    assert resumed.vms["a"].switch is resumed.switches["red"]
    assert str(resumed.vm("b", "blue").guest.stack.leases.v4.address) == "10.0.1.2/24"
    assert resumed.sh("a", "ip route add default via 10.0.0.9").status == 0
    with pytest.raises(Mistake, match="exists already"):
        resumed.switch("r1")
