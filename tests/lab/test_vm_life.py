"""A VM stops, starts, migrates and is removed."""

import pytest

from pyovn.lab import Mistake, load, save
from pyovn.lab.prompt import Prompt
from pyovn.lab.saved.saving import not_kept
from pyovn.lab.topology_file import read, simulated
from pyovn.schemas import sb

TOPOLOGY = 'hosts = 3\n[switch.web]\nsubnet = "10.0.1.0/24"\ndhcp = true\nvms = ["a", "b"]\n'


@pytest.fixture
def net():
    return load(TOPOLOGY)


def binding_of(net, port):
    """The host of a port, its additional hosts, and its options."""
    names = {row.uuid: row.name for row in net.rows(sb.Chassis)}
    (row,) = [row for row in net.rows(sb.PortBinding) if row.logical_port == port]
    return names.get(row.chassis), [names[uuid] for uuid in row.additional_chassis], net.find_port(port).options


def test_migration_has_two_phases_and_keeps_pings_servers_and_jobs(net):
    a, b = net.vms.values()
    b.serve(80)
    b.sh("ping -q -c 30 -i 0.1 10.0.1.2 &")
    net.prepare_migration(b, "node3")
    options = {"requested-chassis": "node2,node3", "activation-strategy": "rarp"}
    assert binding_of(net, "b") == ("node2", ["node3"], options)
    net.wait(1.05)
    with b.capture("eth.type == 0x8035") as announcements:
        net.migrate(b, "node3")
    assert len(announcements) == 1
    assert binding_of(net, "b") == ("node3", [], {})
    assert "30 packets transmitted, 30 received" in b.sh("fg").out
    assert a.request(b, 80).reply == b"b"
    assert net.must("node2", "ovs-vsctl find Interface name=b; ip netns list") == ""


def test_migration_leaves_the_options_to_a_program_that_has_set_them(net):
    net.nbctl("lsp-set-options", "b", "requested-chassis=node2,node3", "activation-strategy=rarp")
    net.migrate("b", "node3")
    assert binding_of(net, "b")[2]["requested-chassis"] == "node2,node3"
    assert net.vms["a"].ping(net.vms["b"])


def test_prepared_migration_survives_saving_and_can_be_cancelled(net, tmp_path):
    net.prepare_migration("b", "node3")
    assert save(net, tmp_path / "x.lab") == []
    resumed = load(tmp_path / "x.lab")
    resumed.migrate("b", "node3")
    assert resumed.vms["a"].ping("10.0.1.3")
    net.migrate("b", "node2")
    net.sync()
    assert binding_of(net, "b") == ("node2", [], {})


def test_nested_vm_moves_with_its_parent(net):
    net.switch("pods", "10.0.2.0/24")
    peer = net.vm("peer", "pods", host="node1")
    net.nbctl("lsp-add", "pods", "pod", "b", "7", "--", "lsp-set-addresses", "pod", "02:00:00:00:02:09 10.0.2.9")
    pod = net.vm("pod", port="pod")
    with pytest.raises(Mistake, match="nested"):
        net.migrate(pod, "node3")
    assert net.drain("node2", "node3") == [net.vms["b"], pod]
    assert peer.ping(pod)


def test_vm_starts_with_its_cable_and_with_the_vms_that_stopped_with_it(net, tmp_path):
    net.switch("pods", "10.0.2.0/24")
    for number in (7, 8):
        name = f"pod{number}"
        addresses = f"02:00:00:00:02:0{number} 10.0.2.{number}"
        net.nbctl("lsp-add", "pods", name, "b", str(number), "--", "lsp-set-addresses", name, addresses)
        net.vm(name, port=name)
    net.cable("b", "delay=7ms")
    net.stop("pod8")
    net.stop("b")
    save(net, tmp_path / "x.lab")
    for each in (net, load(tmp_path / "x.lab")):
        each.start("b")
        assert [vm.name for vm in each.running_vms()] == ["a", "b", "pod7"]
        assert "time=14." in each.vms["a"].ping("10.0.1.3", 2).text


def test_stopped_vm_releases_its_port_and_starts_where_the_port_has_gone(net):
    a, b = net.vms.values()
    b.serve(80)
    net.stop("b")
    assert a.ping(b).why == "b is stopped"
    assert binding_of(net, "b")[0] is None
    net.nbctl("lsp-set-options", "b", "requested-chassis=node3")
    net.start("b")
    assert b.host == "node3"
    assert "nothing listens" in a.request(b, 80).why


def test_removal_deletes_only_a_port_that_the_lab_has_created(net):
    net.remove("b")
    net.nbctl("lsp-add", "web", "p", "--", "lsp-set-addresses", "p", "02:00:00:00:00:50 10.0.1.50")
    net.remove(net.vm("b", port="p"))
    assert net.find_port("p")
    assert net.vm("b", "web").ping(net.vms["a"])


def test_vms_of_a_dead_host_boot_elsewhere_and_stay_there_when_it_returns(net):
    net.stop("node2")
    assert [(vm.name, vm.host) for vm in net.drain("node2")] == [("b", "node3")]
    net.start("node2")
    assert net.vms["a"].ping("10.0.1.3")
    assert binding_of(net, "b")[0] == "node3"
    assert net.must("node2", "ip netns list") == ""


@pytest.mark.parametrize(
    ("lines", "message"),
    [
        (["migrate b node2"], "b is on node2 already"),
        (["migrate b"], "usage: migrate VM HOST [prepare]"),
        (["remove node2"], "node2 is not a VM"),
        (["stop node3 ovn-controller", "migrate b node3"], "its ovn-controller does not run"),
        (["stop node3", "drain node2 node3"], "no VM was moved"),
        (["node2 ip link add x type veth peer name y netns b", "migrate b node3"], "y is tied to node2"),
    ],
)
def test_impossible_move_gets_one_line_and_changes_nothing(net, lines, message):
    prompt = Prompt(net, None)
    outcome = [prompt.run(line) for line in lines][-1]
    assert outcome.status == 1
    assert message in outcome.err
    assert binding_of(net, "b") == ("node2", [], {})


def test_capture_of_the_prompt_follows_a_vm_and_ends_there(net):
    prompt = Prompt(net, None)
    for line in ("tcpdump b icmp", "migrate b node3"):
        prompt.run(line)
    assert "[b] " in prompt.run("a ping -c 1 b").out
    prompt.run("tcpdump off")
    assert net.must("node3", "jobs") == ""


def test_saved_topology_repeats_the_commands_for_vms():
    topology = read(TOPOLOGY)
    prompt = Prompt(simulated(topology), topology)
    for line in ("migrate b node3", "remove a", "vm a switch=web host=node2", "stop a"):
        assert prompt.run(line).status == 0
    written = prompt.run("save")
    assert written.err == ""
    vms = load(written.out).vms.values()
    assert [(vm.name, vm.host, vm.is_running) for vm in vms] == [("b", "node3", True), ("a", "node2", False)]


def test_stop_and_start_accept_the_vm_itself(net):
    a, b = net.vms.values()
    net.stop(b)
    assert not b.is_running
    net.start(b)
    assert a.ping(b).received


def test_ping_that_loses_its_last_replies_ends_soon_after_its_last_request(net):
    a, b = net.vms.values()
    a.sh(f"ping -q -c 5 {b.addresses[0]} &")
    started = net.now
    net.wait(1.5)
    net.cable(b.name, "down")
    assert "5 packets transmitted, 2 received, 60% packet loss, time 4000ms" in a.sh("fg").out
    assert net.now - started == pytest.approx(5, abs=0.1)


def test_qdisc_of_an_uplink_applies_to_tunnels(net):
    a, b = net.vms.values()
    net.must(a.host, "tc qdisc add dev ens3 root netem loss 100%")
    assert not a.ping(b).received
    net.must(a.host, "tc qdisc del dev ens3 root")
    assert a.ping(b).received


@pytest.mark.parametrize(
    ("line", "named"),
    [
        ("ovs-appctl fdb/add br-int a 0 02:00:00:00:00:99", ["the changes of `fdb/add` on node1"]),
        ("ovs-appctl dpctl/ct-set-limits default=1", ["the changes of `dpctl/ct-set-limits` on node1"]),
        ("ovs-appctl dpctl/ct-set-maxconns 1", ["the changes of `dpctl/ct-set-maxconns` on node1"]),
        ("ovs-appctl bfd/set-forwarding false", ["the changes of `bfd/set-forwarding` on node1"]),
        ("ovs-appctl dpctl/ct-set-maxconns 1; ovs-ctl restart", []),
        ("ovs-appctl fdb/show br-int; ovs-appctl tnl/neigh/aging; ovs-dpctl flush-conntrack; pyovn doctor; true", []),
        ("ping -q -c 1 192.168.0.2 &", []),
    ],
)
def test_save_names_the_settings_of_the_switch_but_no_finished_job(net, line, named):
    net.must("node1", line)
    net.wait(5)
    assert not_kept(net) == named


def test_drain_spreads_the_vms_over_the_hosts():
    net = load('hosts = 3\n[switch.web]\nsubnet = "10.0.1.0/24"\n')
    for name in "abcd":
        net.vm(name, "web", host="node1")
    assert sorted(vm.host for vm in net.drain("node1")) == ["node2", "node2", "node3", "node3"]


def test_new_vm_gets_a_host_that_works_and_has_its_physical_network():
    net = load('hosts = 3\n[switch.pub]\nsubnet = "10.0.1.0/24"\n[physical.wire]\nhosts = ["node2", "node3"]\n')
    net.nbctl("lsp-add-localnet-port", "pub", "uplink", "wire")
    net.nbctl("lsp-add", "pub", "spare")
    assert net.vm("a", "pub").host == "node2"
    net.stop("node3", "ovn-controller")
    assert net.vm("b", port="spare").host == "node2"
    net.stop("node2")
    assert Prompt(net, None).run("vm c switch=pub").err == "warning: node1 does not reach the physical network wire\n"
