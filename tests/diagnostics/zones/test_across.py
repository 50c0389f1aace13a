"""The tools on the databases of several availability zones."""

import gc
import json
import subprocess
import sys
from functools import cache
from pathlib import Path

import pytest

from pyovn.command_io.sources import FileSource
from pyovn.diagnostics.tools.map.view import View
from pyovn.ovsdb.engine.database import Database
from pyovn.programs import map_server
from tests.commands.running import call_of
from tests.diagnostics.zones.nodes import node_files, run, write
from tests.runtime.processes import Place

POLICY = (
    "create Address_Set name=friends addresses=10.244.3.3 -- pg-add guarded shop_pod2",
    "acl-add guarded to-lport 1000 'outport == @guarded && tcp.dst == 22 && ip4.src != $friends' drop",
)
OTHER_SET = ("create Address_Set name=friends addresses=10.244.1.3 -- pg-add guarded shop_pod1",)
SERVICE = "lb-add web 10.96.0.1:80 10.244.2.3:22 -- ls-lb-add n1 web"
files = cache(node_files)


def cluster(directory, *changes):
    """Nodes with their further northbound and southbound commands."""
    for me, commands in enumerate(changes, 1):
        write(directory, me, files(me, tuple(range(1, len(changes) + 1)), *commands))
    return directory


@pytest.fixture(scope="module")
def three(tmp_path_factory):
    return cluster(tmp_path_factory.mktemp("three"), [(*OTHER_SET, SERVICE)], [POLICY], [])


def test_path_continues_in_the_zone_of_a_remote_port(three, capsys):
    status, text = run(capsys, f"why --nb={three} shop_pod1 shop_pod2 tcp/80")
    assert (status, text.splitlines()[0]) == (0, "yes: the configuration lets shop_pod1 reach shop_pod2")
    assert "switch transit → zone n2 → router cluster → switch n2 → shop_pod2" in text


def test_only_the_zones_on_the_path_are_loaded(three, capsys, monkeypatch):
    loaded = []
    load = FileSource.load
    monkeypatch.setattr(FileSource, "load", lambda source: loaded.append(source.name[-7:]) or load(source))
    status, text = run(capsys, f"why --nb={three} --no-preview shop_pod1 10.96.0.1 tcp/80")
    assert (status, loaded) == (1, ["x1_nbdb", "x1_sbdb", "x2_nbdb", "x2_sbdb"])
    assert "ip4.src != $friends\n" in text


def test_fix_names_its_zone_and_is_tested_across_zones(three, capsys):
    found = json.loads(run(capsys, f"why --nb={three} --json shop_pod1 shop_pod2 tcp/22")[1])
    assert (found["reached"], found["zone"], found["incomplete"]) == (False, "n2", [])
    assert found["effect"].startswith("the traffic passes") and found["effect"].endswith("compared only in zone n2")


@pytest.mark.long
def test_fix_and_preview_in_one_zone_say_that_the_others_are_left_out(tmp_path, capsys):
    cluster(tmp_path, [("acl-add n1 from-lport 1 tcp drop",)], [])
    one = f"--nb={tmp_path}/ovnkube-node-x1_nbdb --sb={tmp_path}/ovnkube-node-x1_sbdb"
    assert json.loads(run(capsys, f"why {one} --json shop_pod1 10.244.2.3 tcp/22")[1])["effect"].endswith(
        "compared only in this zone"
    )
    assert (
        json.loads(run(capsys, f"why --nb={tmp_path} --json shop_pod1 shop_pod2 tcp/22")[1])["effect"].count(
            "compared only"
        )
        == 1
    )
    assert (
        "VMs of other availability zones"
        in run(capsys, f"preview {one} lr-route-del cluster")[1].partition("Not examined:")[2]
    )
    (tmp_path / "lines").write_text("must shop_pod1 10.244.2.3")
    assert (
        "the part of line 1 that is in another" in run(capsys, f"preview {one} --check={tmp_path}/lines ls-add new")[1]
    )


@pytest.mark.parametrize(
    ("command", "status"),
    [
        ("preview --nb={} ls-add new", 1),
        ("why --nb={} --history shop_pod1 shop_pod2", 2),
        ("check --nb={} --watch {}", 2),
    ],
)
def test_command_for_one_zone_refuses_several(three, command, status, tmp_path, capsys):
    (tmp_path / "lines").write_text("must shop_pod1 shop_pod2")
    found, text = run(capsys, command.format(three, tmp_path / "lines"))
    assert (found, text.count("\n"), "of one zone" in text) == (status, 1, True), text


def test_each_zone_uses_its_own_address_sets(three, capsys):
    assert run(capsys, f"why --nb={three} shop_pod3 shop_pod2 tcp/22")[0] == 0


def test_tables_and_checks_span_zones(three, tmp_path, capsys):
    assert "blocked  shop_pod1  → shop_pod2" in run(capsys, f"why --nb={three} any,-internet @guarded tcp/22")[1]
    (tmp_path / "lines").write_text("must shop_pod1 shop_pod2,shop_pod3 tcp/80\nnever shop_pod1 shop_pod2 tcp/22")
    assert run(capsys, f"check --nb={three} --well-behaved {tmp_path}/lines")[0] == 0
    status, text = run(capsys, f"check --nb={three} {tmp_path}/lines")
    assert (status, "1 of 2 hold" in text, "zone:    n2" in text or "zone n2" in text) == (1, True, True)


def test_path_that_leaves_several_zones_is_unknown_and_one_zone_keeps_its_status(three, tmp_path, capsys):
    one, two = (f"--nb={three}/ovnkube-node-x{me}_nbdb --sb={three}/ovnkube-node-x{me}_sbdb" for me in (1, 2))
    (tmp_path / "lines").write_text("must shop_pod1 10.244.3.3")
    for given, expected in ((f"{two} {one}", 2), (one, 0)):
        status, text = run(capsys, f"why {given} --json shop_pod1 10.244.3.3")
        assert status == expected and "zone of n3; add that zone's ovnnb_db.db" in json.loads(text)["incomplete"][0]
        status, text = run(capsys, f"check {given} {tmp_path}/lines")
        assert status == expected and "zone of n3" in text


def test_table_of_one_zone_says_that_its_paths_are_incomplete(three, capsys):
    one = f"--nb={three}/ovnkube-node-x1_nbdb --sb={three}/ovnkube-node-x1_sbdb"
    status, text = run(capsys, f"why {one} shop_pod1 10.244.2.3 tcp/22,23")
    assert (
        status,
        text.splitlines()[0].endswith("unless another availability zone drops it"),
        "zone of n2" in text,
    ) == (0, True, True)
    found = json.loads(run(capsys, f"why {one} --json shop_pod1 10.244.2.3 tcp/22,23")[1])
    assert (len(found["incomplete"]), found["missing_zones"]) == (1, [])


@pytest.mark.long
def test_zone_that_was_not_given_is_named_by_problems_and_by_tables_of_groups(three, tmp_path, capsys):
    for me in (1, 2):
        write(tmp_path, me, files(me, (1, 2, 3)))
    for command, key in (("problems", "incomplete"), ("why --from any --to shop_pod2 tcp/80", "missing_zones")):
        assert "zone of n3" in run(capsys, f"{command} --nb={tmp_path}")[1]
        assert "zone of n3" not in run(capsys, f"{command} --nb={three}")[1]
        text = run(capsys, f"{command} --nb={tmp_path} --json")[1]
        (gap,) = json.JSONDecoder().raw_decode(text)[0][key]
        assert "zone of n3" in gap


@pytest.mark.long
def test_zones_with_one_name_are_no_copies(tmp_path, capsys):
    cluster(tmp_path, [("set NB_Global . name=global",)], [("set NB_Global . name=global",)])
    status, text = run(capsys, f"why --nb={tmp_path} shop_pod1 shop_pod2")
    assert (status, "copies" in text, "shop_pod2 on n2" in text) == (0, False, True), text


@pytest.mark.long
def test_northbound_files_alone_are_compiled(three, capsys):
    given = " ".join(f"--nb={three}/ovnkube-node-x{me}_nbdb" for me in (2, 1))
    assert [run(capsys, f"why {given} shop_pod1 shop_pod2 tcp/{port}")[0] for port in (80, 22)] == [0, 1]


def test_picture_has_one_box_for_a_shared_switch(three, capsys):
    status, text = run(capsys, f"graph --nb={three}")
    assert (status, text.count("└ switch transit") + text.count("├ switch transit")) == (0, 1)
    assert all(f"router cluster (n{me})" in text for me in (1, 2, 3)) and "in_zone" not in text


def test_zones_that_agree_have_no_errors(three, capsys):
    assert run(capsys, f"problems --nb={three} --fail-on-error")[0] == 0


SET = "create Address_Set name=shop external_ids:k8s.ovn.org/owner-type=Namespace addresses=10.244.1.3"


@pytest.mark.long
@pytest.mark.parametrize(
    ("northbound", "southbound", "status", "problem"),
    [
        ("lsp-del tstor-n1", "", 1, "zone n2: Logical_Switch transit: it has no remote port for tstor-n1 of zone n1"),
        (
            "set Logical_Switch_Port tstor-n1 options:requested-tnl-key=9",
            "",
            2,
            "it has the tunnel key 9, but 1 in zone n1",
        ),
        (
            "set Logical_Switch transit other_config:requested-tnl-key=16711684",
            "",
            2,
            "its switch has the tunnel key 16711684",
        ),
        (
            "lsp-set-addresses tstor-n1 '0a:58:64:58:00:09 100.88.0.1/16'",
            "",
            1,
            "it has the addresses 0a:58:64:58:00:09",
        ),
        ("lsp-set-options tstor-n1 requested-tnl-key=1", "", 1, "it is not bound to a host"),
        (
            "set Address_Set shop addresses=[]",
            "",
            0,
            "zone n2: Address_Set shop: unlike in zone n1, this set for shop lacks 10.244.1.3",
        ),
        (
            "",
            "--id=@e create Encap type=geneve ip=192.168.0.7 chassis_name=n1 -- set Chassis n1 encaps=@e",
            2,
            "endpoint 192.168.0.7, but",
        ),
    ],
)
def test_zones_that_disagree_are_reported(tmp_path, capsys, *, northbound, southbound, status, problem):
    write(tmp_path, 1, files(1, (1, 2), (SET,)))
    write(tmp_path, 2, node_files(2, (1, 2), filter(None, [SET, northbound]), filter(None, [southbound])))
    found, text = run(capsys, f"problems --nb={tmp_path} --fail-on-error")
    assert (found, problem in text) == (1, True), text
    assert run(capsys, f"why --nb={tmp_path} --no-preview shop_pod1 shop_pod2")[0] == status


@pytest.mark.long
@pytest.mark.parametrize("question", ["shop_pod1 shop_pod2", "shop_pod2 shop_pod1"])
@pytest.mark.parametrize(
    ("fault", "row"),
    [("lsp-del tstor-n1", "transit"), ("lsp-set-addresses tstor-n1 '0a:58:64:58:00:09 100.88.0.1/16'", "tstor-n1")],
)
def test_remote_port_that_is_missing_or_stale_is_the_cause(fault, row, question, tmp_path, capsys):
    found = json.loads(run(capsys, f"why --nb={cluster(tmp_path, [], [(fault,)])} --json {question}")[1])
    assert (found["row"]["name"], found["zone"], found["remedy"]) == (row, "n2", [])
    assert "--history" not in found["advice"][0]


@pytest.mark.long
def test_disagreement_is_only_a_note_if_another_row_drops_the_packet(tmp_path, capsys):
    cluster(tmp_path, [], [("lsp-del tstor-n1", "acl-add n2 to-lport 1 ip drop")])
    found = json.loads(run(capsys, f"why --nb={tmp_path} --json --no-preview shop_pod1 shop_pod2")[1])
    assert found["row"]["table"] == "ACL" and "no remote port for tstor-n1" in found["notes"][-1]


@pytest.mark.long
def test_missing_remote_chassis_is_not_replaced_by_another_node(tmp_path, capsys):
    cluster(tmp_path, [], [("set Logical_Switch_Port tstor-n1 options:requested-chassis=n1",), ("chassis-del n1",)], [])
    text = run(capsys, f"problems --nb={tmp_path}")[1]
    assert "chassis-add n1" in text and "requested-chassis=" not in text


@pytest.mark.long
@pytest.mark.parametrize(
    ("bound", "cause"),
    [
        ((), "no host is the gateway of rtos-n1"),
        (("cr-rtos-n1",), "has not claimed cr-stor-n1"),
        (("cr-rtos-n1", "cr-stor-n1"), ""),
    ],
)
def test_answers_and_tables_agree_on_the_chassisredirect_port_of_a_switch(bound, cause, tmp_path, capsys):
    cluster(tmp_path, [("lrp-set-gateway-chassis rtos-n1 n1",), tuple(f"lsp-bind {port} n1" for port in bound)], [])
    for traffic in ("tcp/80", "tcp/80,443"):
        status, text = run(capsys, f"why --nb={tmp_path} --no-preview shop_pod1 shop_pod2 {traffic}")
        assert (status, cause in text) == (bool(cause), True), text
    assert ("has not claimed cr-stor-n1" in run(capsys, f"problems --nb={tmp_path}")[1]) == (len(bound) == 1)


@pytest.mark.long
def test_missing_return_route_comes_before_the_snat_rule_to_which_the_reply_strays(tmp_path, capsys):
    gateway = (
        "lr-add GR -- set Logical_Router GR options:chassis=n2 -- lrp-add GR gtoj 0a:58:64:40:00:02 100.64.0.2/16",
        (
            "lsp-add-router-port join jtog gtoj -- lr-route-add GR 10.244.0.0/16 100.64.0.1 "
            "-- lr-nat-add GR snat 172.18.0.2 10.244.2.0/24"
        ),
        "--policy=src-ip lr-route-add cluster 10.244.2.0/24 100.64.0.2 -- lr-route-del cluster 10.244.1.0/24",
    )
    cluster(tmp_path, [], [gateway, ("lsp-bind gtoj n2 -- lsp-bind jtog n2",)])
    text = run(capsys, f"why --nb={tmp_path} --no-preview shop_pod1 shop_pod2 tcp/80")[1]
    assert text.startswith("no: cluster has no route to 10.244.1.3") and "translates only the reply" in text


def layer2(me, other):
    """A switch with a pod on each node."""
    own, remote = (
        f"lsp-add flat vm{n} -- lsp-set-addresses vm{n} '02:00:00:00:00:0{n} 10.9.0.{n}'" for n in (me, other)
    )
    return (
        "ls-add flat -- set Logical_Switch flat other_config:requested-tnl-key=16711690",
        own,
        f"lsp-set-options vm{me} requested-tnl-key={me}",
        remote,
        (
            f"lsp-set-type vm{other} remote -- lsp-set-options vm{other} requested-tnl-key={other} "
            f"requested-chassis=n{other}"
        ),
    )


@pytest.mark.long
def test_switch_that_spans_zones_applies_the_rules_of_each_port_in_its_own_zone(tmp_path, capsys):
    rule = "acl-add flat {} 1 'inport == \"vm1\" && tcp.dst == {}' drop".format
    first = (rule("from-lport", 1), rule("to-lport", 2))
    second = (rule("from-lport", 3), rule("to-lport", 4))
    cluster(tmp_path, [(*layer2(1, 2), *first)], [(*layer2(2, 1), *second)])
    assert [run(capsys, f"why --nb={tmp_path} vm1 vm2 tcp/{port}")[0] for port in (1, 2, 3, 4)] == [1, 0, 0, 1]
    assert "tcp/2,3\n" in run(capsys, f"why --nb={tmp_path} vm1 vm2 tcp/1-4")[1].replace("2-3", "2,3")
    for port, status in ((2, 1), (4, 0)):
        (tmp_path / "lines").write_text(f"never vm1 vm2 tcp/{port}")
        assert run(capsys, f"check --nb={tmp_path} --well-behaved {tmp_path}/lines")[0] == status
    (tmp_path / "lines").write_text("never vm1 vm2 tcp/4")
    assert run(capsys, f"check --nb={tmp_path} {tmp_path}/lines")[0] == 1, "a fragment has no port"


@pytest.mark.long
def test_vms_with_one_name_are_told_apart_by_their_zones(tmp_path, capsys):
    machine = "lsp-add n{0} db -- lsp-set-addresses db '02:00:00:00:0{0}:09 10.244.{0}.9'".format
    cluster(tmp_path, [(machine(1),)], [(machine(2), "acl-add n2 to-lport 1 'outport == \"db\" && ip' drop")])
    assert "did you mean db.n" in run(capsys, f"why --nb={tmp_path} shop_pod1 db")[1]
    assert run(capsys, f"why --nb={tmp_path} shop_pod2 db.n1")[0] == 0
    found = json.loads(run(capsys, f"why --nb={tmp_path} --json db.n1 db.n2")[1])
    assert 'outport == "db" ' in found["remedy"][0] and found["effect"].startswith("the traffic passes")


@pytest.mark.long
def test_zone_that_has_a_vip_on_the_physical_network_is_loaded(tmp_path, capsys):
    uplink = (
        "ls-add ext -- lsp-add-localnet-port ext uplink physnet -- lrp-add cluster out 02:00:00:00:09:0{0} "
        "203.0.113.{0}/24 -- lsp-add-router-port ext in out -- lrp-set-gateway-chassis out n{0} "
        "-- lr-nat-add cluster snat 203.0.113.{0} 10.244.{0}.0/24"
    ).format
    balancer = "lb-add web 203.0.113.9:80 10.244.2.3:80 -- lr-lb-add cluster web -- acl-add n2 to-lport 1 tcp drop"
    cluster(tmp_path, [(uplink(1),)], [(uplink(2), balancer)])
    assert (
        "no: ACL to-lport 1 of switch n2"
        in run(capsys, f"why --nb={tmp_path} --no-hosts --no-preview shop_pod1 203.0.113.9 tcp/80")[1]
    )


RECORDED = Path(__file__).parents[1] / "clouds/recordings/kubernetes/databases/27"


@pytest.mark.long
def test_network_policy_selects_a_pod_of_another_node_by_a_label(capsys):
    status, text = run(capsys, f"why --nb={RECORDED} shop/client-n2 shop/web-n1 tcp/80")
    assert (status, "pod client-n2 pyovn/pod=client-n2" in text, "ipBlock" in text, "the traffic passes" in text) == (
        1,
        True,
        False,
        True,
    )


@pytest.mark.long
@pytest.mark.parametrize(
    ("question", "status", "said"),
    [
        ("shop/client-n1 172.24.4.12 tcp/32347", 0, "zone n2"),
        ("shop/client-n1 172.24.4.12 tcp/31994", 2, "the node of k8s-n2 takes it from its physical network"),
        ("172.24.4.99 172.24.4.12 tcp/31994", 0, "shop/web-n2"),
        ("shop/client-n2 172.24.4.11 tcp/32347", 2, "the node of k8s-n2 forwards it to another node"),
        ("k8s-n1 172.24.4.12 tcp/32347", 2, "the node sends it straight to its physical network"),
        ("k8s-n2 172.24.4.11 tcp/32347", 2, "the node sends it straight to its physical network"),
    ],
)
def test_node_port_of_another_node_is_unknown_where_a_node_forwards_the_packet(question, status, said, capsys):
    """n1 is in shared gateway mode, and n2 in local mode. The service on port 31994 has the traffic policy Local."""
    found, text = run(capsys, f"why --nb={RECORDED} --no-preview {question}")
    assert (found, said in text) == (status, True), text


@pytest.mark.long
def test_pipeline_runs_within_a_zone_but_not_across_zones(capsys):
    assert "the connection works" in run(capsys, f"why --nb={RECORDED} --pipeline shop/client-n2 shop/web-n2 tcp/80")[1]
    assert (
        "passes another availability zone"
        in run(capsys, f"why --nb={RECORDED} --pipeline shop/client-n1 shop/web-n2 tcp/80")[1]
    )


@pytest.mark.long
def test_map_answers_across_zones_with_the_boxes_of_its_picture():
    network = call_of("map", f"--nb={RECORDED}").databases.network_of_bundle()
    drawn, boxes = network.drawn()
    view = View(*network.stores, is_live=False, drawn=drawn)
    found = map_server.ZoneQuestions(None, view, network, boxes)._answer(
        ["shop/client-n1", "shop/web-n2", "tcp/80"], [], tests_fix=False
    )
    titles = {place.id: place.title for place in view.seen().places}
    shown = [titles[box] for box in dict.fromkeys(json.loads(view.answer(found))["places"])]
    assert shown == ["n1", "ovn_cluster_router (n1)", "transit_switch", "ovn_cluster_router (n2)", "n2"]


@pytest.mark.long
def test_map_of_several_zones_says_that_it_does_not_follow_their_servers(tmp_path):
    place = Place(cluster(tmp_path, [], []))
    program = Path(sys.executable).with_name("pyovn")
    assert place.start("ovsdb-server", "--remote=punix:db.sock", "ovnkube-node-x1_nbdb").returncode == 0
    zones = f"--nb=unix:{tmp_path}/db.sock", f"--nb={tmp_path}/ovnkube-node-x2_nbdb"
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    with subprocess.Popen(
        [program, "map", *zones, f"--ovs=unix:{tmp_path}/none", "--port=0"], text=True, **streams
    ) as process:
        first = process.stdout.readline()
        process.terminate()
    place.end()
    assert "the servers are read only once" in first


@pytest.fixture
def loaded(monkeypatch):
    """The ends of the names of the northbound files that are loaded."""
    names = []
    load = FileSource.load

    def noting(source):
        if source.name.endswith("nbdb"):
            names.append(source.name[-7:])
        return load(source)

    monkeypatch.setattr(FileSource, "load", noting)
    return names


@pytest.mark.parametrize("ends", ["shop_pod1 shop_pdo3", "shop_pdo3 internet"])
def test_mistyped_name_is_refused_without_loading_the_other_zones(ends, three, loaded, capsys):
    status, text = run(capsys, f"why --nb={three} {ends}")
    assert (status, loaded, "did you mean shop_pod3" in text) == (2, ["x1_nbdb"], True), text


def test_check_loads_only_the_zones_of_its_lines(three, loaded, tmp_path, capsys):
    (tmp_path / "lines").write_text("must shop_pod1 shop_pod2\nmust shop_pod1 shop_pdo3")
    status, text = run(capsys, f"check --nb={three} {tmp_path}/lines")
    assert (status, loaded, "1 of 2 hold" in text) == (2, ["x1_nbdb", "x2_nbdb"], True), text


def test_problems_frees_each_zone_before_it_reads_the_next(three, capsys, monkeypatch):
    alive = []
    load = FileSource.load

    def counting(source):
        if source.name.endswith("nbdb"):
            alive.append(sum(isinstance(each, Database) for each in gc.get_objects()))
        return load(source)

    monkeypatch.setattr(FileSource, "load", counting)
    gc.collect()
    run(capsys, f"problems --nb={three}")
    assert alive == alive[:1] * 3
