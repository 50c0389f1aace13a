"""`save FILE.lab` keeps the databases and the machines, and `save FILE.toml` warns of the changes that it
cannot keep.
"""

import json

import pytest

from pyovn.lab import Mistake, load, save
from pyovn.lab.prompt import Prompt
from pyovn.lab.topology_file import read, simulated

TOPOLOGY = """
hosts = 2
[switch.web]
subnet = "10.0.1.0/24"
dhcp = true
vms = ["vm1", "vm2"]
[router.r1]
switches = ["web"]
outside = "172.16.0.10/24"
"""
INSERTION = json.dumps(["OVN_Northbound", {"op": "insert", "table": "Address_Set", "row": {"name": "raw"}}])


@pytest.fixture
def prompt(tmp_path):
    topology = read(TOPOLOGY)
    return Prompt(simulated(topology), topology, lambda name, data: (tmp_path / name).write_bytes(data))


def run(prompt, line):
    outcome = prompt.run(line)
    assert outcome.status == 0, outcome
    return outcome


def rows_of(network):
    dump = "ovsdb-client dump unix:/var/run/ovn/ovnnb_db.sock"
    tables = ("Logical_Switch", "Logical_Switch_Port", "Logical_Router", "NAT", "ACL", "DHCP_Options", "Address_Set")
    northbound = [network.must("node1", f"{dump} {table}") for table in tables]
    return northbound, network.must(
        "node1", "ovn-sbctl --columns=_uuid,logical_port,tunnel_key,chassis list Port_Binding"
    )


def test_saved_lab_has_the_same_rows_cables_and_reachability(prompt, tmp_path):
    run(prompt, f"node1 ovsdb-client transact unix:/var/run/ovn/ovnnb_db.sock '{INSERTION}'")
    run(prompt, """ovn-nbctl acl-add web to-lport 1000 'outport == "vm2" && tcp' drop""")
    run(prompt, "links vm1 delay=7ms")
    run(prompt, "vm2 ip addr add 10.0.1.77/24 dev vm2")
    assert run(prompt, "save x.lab").err == ""

    net = load(tmp_path / "x.lab")
    assert rows_of(net) == rows_of(prompt.cloud)
    vm1 = net.vms["vm1"]
    assert "time=14." in vm1.ping("10.0.1.77", 2).text and vm1.ping("172.16.0.1", 2)
    assert "ACL" in vm1.request(net.vms["vm2"], 80).why
    assert net.vm("vm3", "web").ping(vm1)


def test_host_that_was_off_stays_off_and_can_start(prompt, tmp_path):
    run(prompt, "stop node2")
    run(prompt, "save x.lab")
    resumed = Prompt(load(tmp_path / "x.lab"), None)
    assert "host node2 (off)" in run(resumed, "show").out
    run(resumed, "start node2")
    run(resumed, "vm1 ping -c 3 vm2")


def test_save_names_the_parts_that_it_cannot_keep(prompt, tmp_path):
    prompt.cloud.vms["vm1"].serve(80)
    run(prompt, "node2 ovs-vsctl add-br own && ovs-ofctl add-flow own ip,actions=drop")
    lost = save(prompt.cloud, tmp_path / "x.lab")
    assert sorted(lost) == ["the OpenFlow flows of own on node2", "the servers of vm1 on tcp/80"]


def test_saved_topology_loads_although_a_command_had_a_uuid(prompt, tmp_path):
    run(prompt, "vm1 ping -c 1 vm2")
    uuid = run(prompt, "ovn-nbctl create DHCP_Options cidr=10.9.0.0/24").out.strip()
    run(prompt, f"ovn-nbctl lsp-set-dhcpv4-options vm2 {uuid}")
    assert run(prompt, "save x.toml").err == ""
    assert "10.9.0.0/24" in load(tmp_path / "x.toml").nbctl("lsp-get-dhcpv4-options", "vm2")


def test_saved_topology_warns_of_a_change_that_it_lacks(prompt):
    prompt.cloud.nbctl("create", "Address_Set", "name=by_program")
    warning = run(prompt, "save x.toml").err
    assert warning.startswith("warning: ") and "Address_Set" in warning and "save NAME.lab" in warning


@pytest.mark.parametrize(
    ("damage", "message"),
    [
        (lambda text: text[: len(text) // 2], "cut off"),
        (lambda text: text.replace('"version": 1', '"version": 99'), "later release"),
        (lambda text: text.replace('"mtu": 1500', '"mtu": "large"'), "damaged"),
        (lambda text: text.replace("OVSDB JSON", "OVSDB NOSJ"), "damaged"),
    ],
)
def test_damaged_file_is_refused(prompt, tmp_path, damage, message):
    path = tmp_path / "x.lab"
    save(prompt.cloud, path)
    path.write_text(damage(path.read_text()))
    with pytest.raises(Mistake, match=message):
        load(path)


def test_change_that_waits_for_a_stopped_northd_still_waits_after_resuming(prompt, tmp_path):
    run(prompt, "stop node1 ovn-northd")
    run(prompt, "ovn-nbctl acl-add web to-lport 1000 icmp4 drop")
    run(prompt, "save x.lab")
    resumed = Prompt(load(tmp_path / "x.lab"), None)
    run(resumed, "vm1 ping -c 1 vm2")
    run(resumed, "start node1 ovn-northd")
    assert resumed.run("vm1 ping -c 1 vm2").status == 1
