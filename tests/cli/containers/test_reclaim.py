"""`ovn-cni reclaim`, and the same step in ADD: it deletes the ports of containers that have vanished without DEL or GC,
and never those of running containers.
"""

import json
from itertools import count

import pytest

from pyovn.command_io import cni_reclaim
from tests.cli.containers.hosts import Faulty, addresses, cni, is_change, network, reaches, remains, remote, vanish

pytestmark = pytest.mark.long

FIXED = {"CNI_ARGS": "IP=10.5.0.61;K8S_POD_NAME=web"}


@pytest.fixture
def reclaim(tmp_path, capsys):
    """A function that runs `ovn-cni reclaim` on a directory with one network, and returns the printed port names."""

    def run(host, **fields):
        (tmp_path / "net0.conflist").write_text(
            json.dumps({"name": "net0", "plugins": [{"type": "ovn-cni", **fields}, {"type": "portmap"}]})
        )
        assert cni_reclaim.run(["reclaim", str(tmp_path)], {}, host) == 0
        return capsys.readouterr().out.split()

    return run


@pytest.mark.essential
def test_add_reuses_the_address_of_a_container_whose_del_failed(host):
    cni(host, "ADD", "a", FIXED, domain="internal")
    assert cni(host, "DEL", "a", northbound="tcp:127.0.0.1:1")["code"] == 11
    assert addresses(cni(host, "ADD", "b", FIXED))[0] == "10.5.0.61"
    assert len(remains(host)) == 3


def test_the_first_add_after_a_power_cut_reclaims_the_ports_of_all_networks():
    one, two = network(2)
    cni(two, "ADD", "a", FIXED, domain="internal", **remote(two))
    cni(two, "ADD", "b", name="other", switch="net0", **remote(two))
    one.net.sync()
    one.net.stop("node2")
    one.net.start("node2")
    two.sh("ip netns del a; ip netns del b; ip netns add c")
    assert addresses(cni(two, "ADD", "c", FIXED, **remote(two)))[0] == "10.5.0.61"
    assert len(remains(one)) == 1 and two.sh("ovs-vsctl list-ports br-int").count("cni") == 1


def test_reclaim_command_deletes_only_the_ports_of_dead_containers_on_its_own_host(reclaim):
    one, two = network(2)
    running = cni(one, "ADD", "a")
    before = remains(one)
    cni(one, "ADD", "b", FIXED, domain="internal")
    cni(two, "ADD", "b", **remote(two))
    for host in (one, two):
        vanish(host, "b")
    assert [len(reclaim(one)), len(reclaim(one)), len(reclaim(two, **remote(two)))] == [1, 0, 1]
    assert remains(one) == before and cni(one, "CHECK", prevResult=running) == {}


@pytest.mark.parametrize(
    "line", ["ovn-ctl stop_controller", "ovs-appctl -t ovs-vswitchd exit --cleanup", "ip -n a link set eth0 down"]
)
def test_a_running_container_keeps_its_ports_in_an_outage(host, reclaim, line):
    cni(host, "ADD")
    before = remains(host)
    host.sh(f"{line}; sleep 10")
    assert reclaim(host) == [] and remains(host) == before


def test_reclaim_in_the_wrong_network_namespace_keeps_the_ports_of_running_containers(host, reclaim):
    cni(host, "ADD")
    host.sh("sleep 1")
    before = remains(host)
    astray = Faulty(host, -1, None)
    astray.namespace = lambda: host.namespace("b")
    assert reclaim(astray) == [] and remains(host) == before


def test_reclaim_during_any_step_of_a_cni_add_keeps_the_ports_of_that_container(host, reclaim):
    for step in count():
        faulty = Faulty(host, step, lambda: (host.sh("sleep 1"), reclaim(host)), is_change)
        result = cni(faulty, "ADD")
        assert cni(host, "CHECK", prevResult=result) == {}, step
        cni(host, "DEL")
        if not faulty.has_struck:
            break


def test_a_container_that_starts_again_at_any_step_of_reclaiming_keeps_its_ports(host, reclaim):
    cni(host, "ADD", "a", FIXED, domain="internal")
    for step in count():
        vanish(host, "a")
        faulty = Faulty(host, step, lambda: cni(host, "ADD", "a", FIXED, domain="internal"))
        reclaim(faulty)
        if not faulty.has_struck:
            break
        assert len(remains(host)) == 4 and reaches(host, "a", "10.5.0.1"), step
    assert step > 5 and remains(host) == []


MISTAKES = [
    (["collect"], "", "unknown command 'collect'"),
    (["reclaim", "--all"], "", "unknown option '--all'"),
    (["reclaim", "good", "missing"], "", "missing: No such file or directory"),
    (["reclaim", "good", "bad"], "{\n", "bad: the configuration is not JSON"),
    (["reclaim", "good", "bad"], '{"type": "ovn-cni", "northbound": 5}', 'bad: "northbound" must be a string'),
    (["reclaim", "good", "/dev/zero"], "", "longer than 1048576 bytes"),
    (["reclaim", "bad"], '{"plugins": [5, {"type": "bridge"}]}', "no network in bad"),
    (["reclaim", "bad"], '{"type": "ovn-cni", "northbound": "tcp:127.0.0.1:1"}', "tcp:127.0.0.1:1"),
]


def test_reclaim_command_with_bad_input_prints_one_error_line_and_changes_nothing(host, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "good").write_text('{"type": "ovn-cni"}')
    cni(host, "ADD")
    vanish(host, "a")
    before = remains(host)
    for words, text, message in MISTAKES:
        (tmp_path / "bad").write_text(text)
        assert cni_reclaim.run(words, {}, host) == 1
        out, err = capsys.readouterr()
        assert out == "" and err.count("\n") == 1 and message in err, err
        assert remains(host) == before


def test_host_with_a_duplicate_chassis_name_does_not_delete_the_ports_of_the_original(reclaim):
    original, clone = network(2)
    running = cni(original, "ADD", "a")
    before = remains(original)
    name = original.sh("ovs-vsctl get Open_vSwitch . external_ids:system-id").strip()
    clone.sh(f"ovs-vsctl set Open_vSwitch . external_ids:system-id={name}")
    assert "is still up" in cni(clone, "ADD", "a", timeout=2, **remote(clone))["msg"]
    assert cni(clone, "DEL", "a", **remote(clone)) == {}
    assert reclaim(clone, **remote(clone)) == []
    assert remains(original) == before and cni(original, "CHECK", "a", prevResult=running) == {}
    clone.sh("sleep 10")
    assert "another machine uses the chassis name" in cni(clone, "ADD", "a", timeout=2, **remote(clone))["msg"]

    original.sh("ovn-ctl stop_controller; sleep 2")
    assert reclaim(clone, **remote(clone)) == []
    assert "another machine uses the chassis name" in cni(clone, "ADD", "a", timeout=2, **remote(clone))["msg"]
    assert cni(clone, "DEL", "a", **remote(clone)) == {}
    assert remains(original) == before


def test_reclaim_command_deletes_the_names_of_ports_that_an_operator_has_deleted(reclaim):
    one, two = network(2)
    cni(one, "ADD", "a", domain="internal")
    one.sh("ovn-nbctl create DNS records:printer=10.5.0.9")
    before = remains(one)
    cni(two, "ADD", "b", FIXED, domain="internal", **remote(two))
    port = one.sh("ovn-nbctl --bare --columns=name find Logical_Switch_Port external_ids:cni-name=web").strip()
    one.sh(f"ovn-nbctl lsp-del {port}")
    assert reclaim(one) == [] and remains(one) == before
    assert "printer" in one.sh("ovn-nbctl list DNS")


def test_add_reclaims_names_whose_ports_have_new_uuids_after_a_restore(host):
    cni(host, "ADD", "a", FIXED, domain="internal")
    row = host.sh("ovn-nbctl --bare --columns=_uuid list DNS").strip()
    host.sh(f"ovn-nbctl set DNS {row} external_ids:cni-port-uuid=before-the-restore")
    vanish(host, "a")
    cni(host, "ADD", "b")
    assert host.sh("ovn-nbctl list DNS") == ""


def test_host_that_changes_to_a_name_in_use_says_so_and_leaves_the_gateway_of_the_other_host():
    original, second = network(2)
    cni(original, "ADD", "a", hostGateway=True)
    cni(second, "ADD", "a", hostGateway=True, **remote(second))
    name = original.sh("ovs-vsctl get open . external_ids:system-id").strip()
    second.sh(f"ovs-vsctl set open . external_ids:system-id={name}; sleep 20")
    list_ports = "ovn-nbctl --bare --columns=_uuid list Logical_Switch_Port"
    before = original.sh(list_ports)
    for command, fields, code in (("STATUS", {}, 50), ("ADD", {}, 11), ("ADD", {"hostGateway": True}, 11)):
        answer = cni(second, command, "b", timeout=2, **fields, **remote(second))
        assert answer.get("code") == code and "another machine uses the chassis name" in answer["msg"], (
            command,
            fields,
        )
    assert original.sh(list_ports) == before
