"""`pyovn lab --nb` on the recorded databases of real clouds."""

import gzip
import shutil
import socket

import pytest

from pyovn.lab import load, save
from pyovn.lab.prompt import Prompt
from pyovn.ovsdb.storage.record import snapshot
from tests.clouds.answers import probes_in
from tests.commands.running import run_pyovn
from tests.diagnostics.clouds.recorded_clouds import RECORDINGS
from tests.lab.copies import copy_of, passes, sampled_comparisons
from tests.lab.health_checks import states, two_hosts

OPENSTACK = RECORDINGS / "openstack/databases/24"


@pytest.mark.long
@pytest.mark.parametrize(
    ("cloud", "moment"),
    [
        pytest.param("openstack", "24", marks=pytest.mark.essential),
        ("openstack", "14"),
        *(("lxd", moment) for moment in ("6", "10", "12")),
    ],
)
def test_packets_in_the_copy_fare_as_the_probes_in_the_real_cloud(cloud, moment):
    copy = copy_of(RECORDINGS / cloud / "databases" / moment)
    probes = [probe for probe in probes_in(RECORDINGS / cloud) if probe["databases"] == moment]
    results = [
        passes(copy, probe["port"], probe["destination"], probe["traffic"], probe.get("size", 0)) for probe in probes
    ]
    assert results == [probe["passes"] for probe in probes] != []


@pytest.mark.long
@pytest.mark.parametrize("databases", ["openstack/databases/24", "lxd/databases/12", "kubernetes/databases/27#n1"])
def test_packets_in_the_copy_agree_with_why_on_the_original_files(databases):
    comparisons = list(sampled_comparisons(f"{RECORDINGS}/{databases}", pairs=15, seed=0))
    assert [(question, verdict) for question, verdict, agrees in comparisons if agrees is False] == []
    assert sum(agrees is True for _, _, agrees in comparisons) >= 10


@pytest.mark.long
@pytest.mark.essential
def test_copy_starts_hosts_on_demand_fails_over_and_resumes(tmp_path):
    copy = copy_of(OPENSTACK)
    assert copy.hosts() == ["central"] and not copy.vms
    placement = {name: host for name, host, _ in copy.dormant_vms()}
    assert copy.find("web3").host == placement["web3"]
    assert "app1" not in copy.vms
    assert copy.find("web3").ping("1.1.1.1", 2)

    save(copy, tmp_path / "cloud.lab")
    resumed = load(tmp_path / "cloud.lab")
    assert resumed.find("app1").host == placement["app1"]
    gateway = next(host for name, host in resumed.routers.items() if resumed.shown_name(name) == "shop")
    sender = next(name for name in ("web1", "web3", "fast1") if placement.get(name, gateway) != gateway)
    assert resumed.find(sender).ping("1.1.1.1", 2)
    assert Prompt(resumed, None).run(f"stop {gateway}").status == 0
    resumed.wait(10)
    assert resumed.find(sender).ping("1.1.1.1", 2)


@pytest.mark.long
@pytest.mark.parametrize("sender", ["web3", "fast1"])
def test_standby_gateway_takes_over_whichever_hosts_have_started(sender):
    copy = copy_of(OPENSTACK)
    vm = copy.find(sender)
    (gateway,) = copy.routers.values()
    assert vm.ping("1.1.1.1", 2)
    copy.stop(gateway)
    copy.wait(10)
    assert vm.ping("1.1.1.1", 2)


@pytest.mark.long
def test_backends_of_a_load_balancer_serve_although_their_health_checks_begin_before_them(tmp_path):
    cloud = two_hosts()
    check = (
        "create Load_Balancer_Health_Check vip='\"10.9.9.9:80\"' options:interval=1 options:timeout=1 "
        "options:failure_count=1"
    )
    cloud.must("node1", "ovn-nbctl lb-add lb0 10.9.9.9:80 10.0.0.2:80 -- ls-lb-add net0 lb0")
    cloud.must("node1", "ovn-nbctl set load_balancer lb0 ip_port_mappings:10.0.0.2=p2:10.0.0.100")
    cloud.must("node2", "ip netns exec vm2 python3 -m http.server 80 &")
    cloud.must("node1", f"ovn-nbctl --id=@check {check} -- add Load_Balancer lb0 health_check @check")
    cloud.wait(6)
    assert states(cloud) == {"10.0.0.2": "online"}
    for name, database in (("nb.db", cloud.northbound()), ("sb.db", cloud.southbound())):
        (tmp_path / name).write_bytes(snapshot(database, 0, "a copy"))

    copy = copy_of(tmp_path)
    client = copy.find("p1")
    copy.find("node2")
    copy.wait(6)
    assert client.sh("curl -m 5 http://10.9.9.9/").out == "p2\n"


@pytest.mark.long
def test_physical_router_gets_no_route_to_addresses_behind_snat():
    copy = copy_of(OPENSTACK)
    assert not copy.find("outside").ping(copy.find("web3"))
    assert copy.take_notes() == []


@pytest.mark.long
def test_replies_return_to_a_routed_network_by_a_route_that_a_note_names(capsys):
    assert run_pyovn("lab", [f"--nb={RECORDINGS}/lxd/databases/6", "-c", "mail ping -c 2 1.1.1.1"]) == 0
    assert "assumes that the physical router routes 203.0.113.2 via 172.24.4.101" in capsys.readouterr().err


@pytest.mark.long
def test_copy_changes_no_file_and_opens_no_socket(tmp_path, monkeypatch, capsys):
    shutil.copytree(OPENSTACK, tmp_path / "cloud")
    before = {path: path.read_bytes() for path in (tmp_path / "cloud").iterdir()}
    for method in ("connect", "connect_ex", "bind"):
        monkeypatch.setattr(socket.socket, method, lambda *arguments: pytest.fail("the copy has used a real socket"))
    lines = ["ovn-nbctl set-connection ptcp:6641:127.0.0.1", "ovn-nbctl ls-add new", "web3 ping -c 2 1.1.1.1"]
    assert run_pyovn("lab", [f"--nb={tmp_path}/cloud", *(f"-c{line}" for line in lines)]) == 0
    assert {path: path.read_bytes() for path in (tmp_path / "cloud").iterdir()} == before


@pytest.mark.long
def test_copy_without_a_southbound_database_invents_hosts_and_says_so(tmp_path, capsys):
    northbound = tmp_path / "nb.db"
    northbound.write_bytes(gzip.decompress((OPENSTACK / "central-ovnnb_db.db.gz").read_bytes()))
    assert run_pyovn("lab", [f"--nb={northbound}", "-c", "web3 ping -c 2 1.1.1.1"]) == 0
    assert "without a southbound database" in capsys.readouterr().err


def test_copy_of_several_zones_is_refused_with_the_way_to_choose_one(capsys):
    assert run_pyovn("lab", [f"--nb={RECORDINGS}/kubernetes/databases/19", "-c", "show"]) == 2
    assert "a copy needs the files of one zone; --nb=PATH#TEXT" in capsys.readouterr().err


def test_file_that_is_no_database_is_refused_in_one_line(tmp_path, capsys):
    (tmp_path / "nb.db").write_text("hello\n")
    assert run_pyovn("lab", [f"--nb={tmp_path}/nb.db", "-c", "show"]) == 2
    assert capsys.readouterr().err.count("\n") == 1


def test_copy_without_a_southbound_database_works_although_a_host_is_named_central(tmp_path):
    cloud = load('hosts = 1\n[switch.web]\nsubnet = "10.0.1.0/24"\nvms = ["a", "b"]\n')
    cloud.nbctl("lsp-set-options", "a", "requested-chassis=central")
    (tmp_path / "nb.db").write_bytes(snapshot(cloud.northbound(), 0, "a copy"))
    copy = copy_of(tmp_path / "nb.db")
    assert copy.find("a").host == "central"
    assert copy.find("a").ping("10.0.1.3")
