"""Tests `pyovn metrics`: its values on the second host of a lab, its HTTP server, and its command line."""

import json
import socket
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest

from pyovn.command_io import local_system
from pyovn.command_io.local_system import LocalSystem
from pyovn.core.machine import Closed
from pyovn.core.management import Later
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck, OutOfTime
from pyovn.diagnostics.tools.monitoring.collectors import collect
from pyovn.diagnostics.tools.monitoring.exporter import Exporter
from pyovn.programs import metrics_server
from pyovn.runtime.certificates import read_certificate
from tests.commands.running import run_pyovn
from tests.diagnostics.doctor.exposition import values
from tests.diagnostics.doctor.lab_system import NEW_YEAR, LabSystem
from tests.diagnostics.map.http_client import Browser
from tests.diagnostics.why.small_network import in_lab

DATAPATH = '{datapath="system@ovs-system"}'
REQUEST = "GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n"


@pytest.fixture(scope="module")
def lab():
    return in_lab()


@pytest.fixture
def system(lab):
    return LabSystem(lab)


def test_healthy_host_exports_its_local_metrics_but_no_central_per_chassis_metrics(system):
    found = values(system)
    assert {
        value for name, value in found.items() if name.startswith(("ovn_collector", "ovn_controller", "ovn_database"))
    } == {1}
    assert (
        found['ovn_daemon_up{daemon="ovn-controller"}'] == 1
        and found['ovn_daemon_refused_rows{daemon="ovn-controller"}'] == 0
    )
    assert found[f"ovs_datapath_lost_packets_total{DATAPATH}"] == 0 and found[f"ovs_conntrack_limit{DATAPATH}"] > 0
    assert not any(name.startswith("ovn_chassis") for name in found)


def test_metrics_match_the_replies_of_the_daemons(system):
    system.arguments = ["ovn-controller", "--certificate=/host.pem"]
    system.replies |= {
        "end of /host.pem": "Jan  2 00:00:00 2027 GMT",
        "dpctl/show": "system@ovs-system:\n  lookups: hit:5 missed:9 lost:7\n  flows: 3\n",
        "coverage/read-counter long_poll_interval": "4\n",
        "debug/left-out": "OVNSB refuses a\nOVNSB refuses b\n",
        "debug/unusable-flows": "a\nb\nc\n",
        "ct-zone-list": 'a "b" 5\n',
        "dpctl/ct-get-limits system@ovs-system": "default limit=0\nzone=5,limit=100,count=96\n",
        "dpctl/ct-get-nconns system@ovs-system": "96\n",
    }
    zone = r'{datapath="system@ovs-system",zone="5",owner="a \"b\""}'
    expected = {
        'ovn_certificate_expiry_timestamp_seconds{file="/host.pem"}': NEW_YEAR + 86400,
        f"ovs_datapath_missed_packets_total{DATAPATH}": 9,
        f"ovs_datapath_lost_packets_total{DATAPATH}": 7,
        'ovn_daemon_long_iterations_total{daemon="ovs-vswitchd"}': 4,
        'ovn_daemon_refused_rows{daemon="ovn-controller"}': 2,
        'ovn_daemon_unusable_flows{daemon="ovn-controller"}': 3,
        f"ovs_conntrack_connections{DATAPATH}": 96,
        f"ovs_conntrack_zone_connections{zone}": 96,
        f"ovs_conntrack_zone_limit{zone}": 100,
    }
    assert expected.items() <= values(system).items()


def test_host_with_ipsec_exports_the_state_of_its_monitor_and_the_expiry_of_its_certificates(system, lab):
    system.files += ["/var/run/openvswitch/ovs-monitor-ipsec.pid", "/own.pem", "/ca.pem"]
    assert values(system)['ovn_daemon_up{daemon="ovs-monitor-ipsec"}'] == 0
    system.replies["tunnels/problems"] = "tunnels cannot be encrypted until strongSwan accepts the configuration\n"
    system.replies |= {f"end of /{name}.pem": "Jan  2 00:00:00 2027 GMT" for name in ("own", "ca")}
    lab.must("node2", "ovs-vsctl set Open_vSwitch . other_config:certificate=/own.pem other_config:ca_cert=/ca.pem")
    try:
        found = values(system)
    finally:
        lab.must("node2", "ovs-vsctl remove Open_vSwitch . other_config certificate ca_cert")
    assert found["ovs_ipsec_problems"] == 1
    assert {found[f'ovn_certificate_expiry_timestamp_seconds{{file="/{name}.pem"}}'] for name in ("own", "ca")} == {
        NEW_YEAR + 86400
    }


def test_chassis_with_a_paused_controller_exports_an_older_nb_cfg(system, lab):
    lab.must("node2", "ovn-appctl -t ovn-controller debug/pause")
    try:
        lab.must("node1", "ovn-nbctl --wait=sb sync")
        lab.wait(1)
        found = values(system, nb="unix:nb")
    finally:
        lab.must("node2", "ovn-appctl -t ovn-controller debug/resume")
    latest = found['ovn_configuration_number{at="southbound"}']
    assert [found[f'ovn_chassis_configuration_number{{chassis="node{number}"}}'] for number in (1, 2)] == [
        latest,
        latest - 1,
    ]


def test_host_that_has_lost_the_address_of_its_tunnel_endpoint_says_so(system):
    assert values(system)["ovn_tunnel_endpoint_usable"] == 1
    system.replies["ip -j address"] = system.replies["ip -j address"].replace("192.168.0.2", "192.168.0.9")
    assert values(system)["ovn_tunnel_endpoint_usable"] == 0


def test_failed_collector_is_flagged_and_its_metrics_are_omitted(system):
    silence = CannotCheck("no\nanswer")
    system.replies |= {"dpctl/show": silence, "dpctl/ct-get-nconns system@ovs-system": silence, "version": silence}
    found = values(system)
    assert [
        found[f'ovn_collector_success{{collector="{name}"}}'] for name in ("datapath", "conntrack", "interfaces")
    ] == [0, 0, 1]
    assert found['ovn_daemon_up{daemon="ovs-vswitchd"}'] == 0
    assert not any(name.startswith(("ovs_datapath", "ovs_conntrack")) for name in found)
    assert "# The collector datapath failed: no answer\n" in collect(Node(system, {}, {}))


def test_concurrent_scrapes_share_one_metrics_collection():
    collections = []
    exporter = Exporter(lambda: collections.append(Later()) or collections[-1])
    clients = [Browser(exporter, number) for number in (1, 2, 3)]
    assert [client.send(REQUEST) for client in clients] == [[], [], []] and len(collections) == 1
    exporter.receive(2, Closed(""), 0.0)
    collections[0].text = "a 1\n"
    collections[0].done = True
    exporter.tick(exporter.due())
    assert [(number, data.endswith(b"\r\n\r\na 1\n")) for number, data in exporter.take()] == [(1, True), (3, True)]
    clients[0].send(REQUEST)
    collections[1].finish("no memory")
    exporter.tick(exporter.due())
    assert exporter.take()[0][1].startswith(b"HTTP/1.1 503")


def test_wrong_path_or_hostname_starts_no_metrics_collection():
    client = Browser(Exporter(lambda: pytest.fail("a collection was started")))
    assert (client.get("/")[0], client.get("/metrics", Host="other.example")[0]) == (404, 403)


@pytest.mark.parametrize(
    "words", ["", "--nonsense", "host", "--port=many", "--port=70000", "--listen=1.2.3", "--name=host1"]
)
def test_bad_arguments_print_a_one_line_error(words, capsys, monkeypatch, tmp_path):
    for name in ("OVS_RUNDIR", "OVN_RUNDIR"):
        monkeypatch.setenv(name, str(tmp_path))
    assert run_pyovn("metrics", words.split()) == 1
    out, err = capsys.readouterr()
    assert (out, err.count("\n")) == ("", 1) and err.startswith("pyovn metrics: ")


@pytest.mark.parametrize("address", ["127.0.0.1:9000", "[::1]:9000", ":9000"])
def test_port_in_the_listen_address_gets_an_error_that_suggests_the_port_option(address, capsys):
    assert run_pyovn("metrics", [f"--listen={address}"]) == 1
    assert (
        capsys.readouterr().err
        == f"pyovn metrics: --listen={address}: give only an IP address here, and the port with --port\n"
    )


@pytest.mark.parametrize(
    ("reply", "value"),
    [
        ("ready\n", 1),
        ("failed: not registered: another machine uses the chassis name node2\n", 0),
        ("waiting: no OpenFlow connection to br-int\n", 0),
        (CannotCheck('"chassis-status" is not a valid command'), None),
    ],
)
def test_controller_ready_metric_follows_the_chassis_status_reply(system, reply, value):
    system.replies["chassis-status"] = reply
    found = values(system)
    assert found.get("ovn_controller_ready") == value
    assert found["ovn_controller_connected"] == found['ovn_collector_success{collector="controller"}'] == 1


@pytest.mark.parametrize(
    ("option", "reason"),
    [
        ("--port=many", "--port must be a number from 0 to 65535"),
        ("--port=70000", "--port must be a number from 0 to 65535"),
        ("--listen=host1", "--listen=host1: give only an IP address here, and the port with --port"),
    ],
)
def test_invalid_address_or_port_gets_an_error_that_names_the_option(option, reason, capsys):
    assert run_pyovn("metrics", [option]) == 1
    assert capsys.readouterr().err == f"pyovn metrics: {reason}\n"


def test_uplink_metric_follows_the_links_of_each_mapped_bridge():
    lab = in_lab()
    lab.must("node2", "ip link add up0 type veth peer name up1; ip link set up0 up; ip link set up1 up")
    lab.must(
        "node2",
        "ovs-vsctl add-br br-a -- add-port br-a up0 -- set open . external_ids:ovn-bridge-mappings=a:br-a,b:br-typo",
    )
    name = 'ovn_uplink_up{bridge="br-a",network="a"}'
    before = values(LabSystem(lab))
    lab.must("node2", "ip link set up0 down; sleep 2")
    assert (before[name], values(LabSystem(lab))[name], before['ovn_uplink_up{bridge="br-typo",network="b"}']) == (
        1,
        0,
        0,
    )


def test_underlay_metric_follows_the_link_of_the_tunnel_endpoint(system):
    assert values(system)["ovn_underlay_up"] == 1
    system.replies["ip -j address"] = system.replies["ip -j address"].replace('["UP"]', '["UP", "NO-CARRIER"]')
    assert values(system)["ovn_underlay_up"] == 0


def test_bfd_metrics_report_a_lost_gateway_and_a_silent_next_hop():
    lab = in_lab()
    lab.must("node1", "ovn-nbctl lr-add edge -- lrp-add edge out 02:00:00:00:09:01 10.9.0.1/24 -- ls-add beyond")
    lab.must(
        "node1", "ovn-nbctl lsp-add-router-port beyond to-edge out -- --bfd lr-route-add edge 0.0.0.0/0 10.9.0.2 out"
    )
    lab.must("node1", "ovn-nbctl lrp-set-gateway-chassis out node1 2 -- lrp-set-gateway-chassis out node2 1; sleep 10")

    def states(**options):
        return {name: value for name, value in values(LabSystem(lab), **options).items() if "_bfd_up" in name}

    ((name, value),) = states().items()
    assert value == 1 and name.startswith("ovs_bfd_up{") and 'peer="192.168.0.1"' in name
    lab.nodes["node1"].stop("ovs-vswitchd")
    lab.wait(10)
    assert states(nb="unix:nb") == {name: 0, 'ovn_route_bfd_up{port="out",peer="10.9.0.2"}': 0}


@pytest.mark.long
def test_scrape_waits_for_all_hung_daemons_at_once(tmp_path, monkeypatch, capsys):
    for name in ("OVS_RUNDIR", "OVN_RUNDIR", "OVS_DBDIR", "OVN_DBDIR"):
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.setattr(local_system, "socket_of", lambda _, target, env: str(tmp_path / f"{Path(target).stem}.ctl"))
    daemons = ("ovsdb-server", "ovs-vswitchd", "ovn-controller", "ovn-northd", "ovnnb_db", "ovnsb_db", "ovnsb_relay_db")
    with ExitStack() as stack:
        for name in (
            *(f"{daemon}.ctl" for daemon in daemons),
            "db.sock",
            "ovnnb_db.sock",
            "ovnsb_db.sock",
            "ovnsb_relay_db.sock",
        ):
            hung = stack.enter_context(socket.socket(socket.AF_UNIX))
            hung.bind(str(tmp_path / name))
            hung.listen()
        # Waiting for each of the eleven sockets in turn would pass this limit.
        monkeypatch.setattr(metrics_server, "TIMEOUTS_PER_SCRAPE", 6)
        assert run_pyovn("metrics", []) == 0
    text = capsys.readouterr().out
    assert all(f'ovn_daemon_up{{daemon="{name}"}} 0\n' in text for name in daemons) and "ran out of time" not in text


def test_collector_that_runs_out_of_time_fails_instead_of_reporting_daemons_as_down(system):
    with pytest.raises(OutOfTime):
        LocalSystem(30, limit_s=0.01).run("sleep", "20")
    system.replies["version"] = OutOfTime()
    found = values(system)
    assert found['ovn_collector_success{collector="daemons"}'] == 0 and not any(
        "ovn_daemon_up" in name for name in found
    )


def test_certificates_are_read_without_a_program(tmp_path, monkeypatch):
    sample = json.loads((Path(__file__).parents[2] / "api/data/invitations.json").read_text())
    (file := tmp_path / "cert.pem").write_text(sample["files"]["central-cert.pem"])
    monkeypatch.delattr(subprocess, "Popen")
    assert LocalSystem(30).certificate_end(str(file)) == read_certificate(file).ends
    with pytest.raises(CannotCheck, match="No such file"):
        LocalSystem(30).certificate_end(str(tmp_path / "missing"))
