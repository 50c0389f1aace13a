"""The monitoring guide and the example alert rules, with Debian's Prometheus.

Its package would start a service, so it is only unpacked.
"""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from tests.clients.roots import Layer
from tests.docs.pages import ROOT, blocks
from tests.integration.needs import DEBIAN, OVSDB_SERVER, SYSTEM_PATH, need
from tests.waiting import PATIENCE_S

PAGE = "docs/guides/monitoring.md"
LAYER = Layer("prometheus", "true")
RULES_FILE = ROOT / "pyovn/diagnostics/tools/monitoring/alerts.yml"
RULES = {rule["alert"]: rule for group in yaml.safe_load(RULES_FILE.read_text())["groups"] for rule in group["rules"]}

NORTH, SOUTH = (f'ovn_configuration_number{{at="{place}bound"}}' for place in ("north", "south"))
CHASSIS = 'ovn_chassis_configuration_number{chassis="host1"}'
DAEMON = 'ovn_daemon_up{daemon="ovn-northd"}'
ZONE = "ovs_conntrack_zone"
MONTH_S = 30 * 86400
CASES = {
    "OvnMetricsMissing": ({"up": "0x20"}, {"up": "1x17 0 0 0"}),
    "OvnCollectorFailing": ({"ovn_collector_success": "0x20"}, {"ovn_collector_success": "1x10 0x9"}),
    "OvnDaemonDown": ({DAEMON: "1x10 0x9"}, {DAEMON: "1x19 0"}),
    "OvnDaemonGone": ({DAEMON: "1x10 stale", "up": "1x20"}, {DAEMON: "1x17 stale", "up": "1x17 0 0 0"}),
    "OvnDatabaseUnavailable": ({"ovn_database_connected": "1x10 0x9"}, {"ovn_database_connected": "1x19 0"}),
    "OvnDiskNearlyFull": tuple({"ovn_database_free_bytes": f"{megabytes << 20}x20"} for megabytes in (99, 101)),
    "OvnClusterMemberAbsent": (
        {"ovn_cluster_member_connected": "1x10 0x9"},
        {"ovn_cluster_member_connected": "1x16 0x3"},
    ),
    "OvnSecondCluster": ({"ovn_cluster_id_conflict": "0x10 1x9"}, {"ovn_cluster_id_conflict": "0x19 1"}),
    "OvnReplicationStopped": ({"ovn_replication_connected": "1x10 0x9"}, {"ovn_replication_connected": "1x19 0"}),
    "OvnRelayNotListening": ({"ovn_relay_closed_listeners": "0x10 1x9"}, {"ovn_relay_closed_listeners": "0x19 1"}),
    "OvnControllerDisconnected": ({"ovn_controller_connected": "1x10 0x9"}, {"ovn_controller_connected": "1x19 0"}),
    "OvnHostUnusable": tuple(
        {"ovn_controller_ready": ready, "ovn_controller_connected": "1x20"} for ready in ("0x20", "1x18 0 0")
    ),
    "OvnTunnelEndpointUnusable": ({"ovn_tunnel_endpoint_usable": "1x10 0x9"}, {"ovn_tunnel_endpoint_usable": "1x19 0"}),
    "OvnTunnelDown": ({"ovs_bfd_up": "1x10 0x9"}, {"ovs_bfd_up": "1x19 0"}),
    "OvnNextHopDown": ({"ovn_route_bfd_up": "1x10 0x9"}, {"ovn_route_bfd_up": "1x19 0"}),
    "OvnUplinkDown": ({"ovn_uplink_up": "1x10 0x9"}, {"ovn_uplink_up": "1x19 0"}),
    "OvnGatewayYielded": tuple(
        {"ovn_gateway_yielding": "0x10 1x9", "ovn_gateway_drained": drained} for drained in ("0x20", "1x20")
    ),
    "OvnGatewayCannotYield": ({"ovn_gateway_blocked": "0x10 1x9"}, {"ovn_gateway_blocked": "0x19 1"}),
    "OvnGatewayCopiesMissing": ({"ovn_gateway_missing_copies": "0x10 7x9"}, {"ovn_gateway_missing_copies": "0x18 7 7"}),
    "OvnGatewayLeftDrained": ({"ovn_gateway_drained": "1x1500"}, {"ovn_gateway_drained": "0x100 1x1400"}),
    "OvnUnderlayDown": ({"ovn_underlay_up": "1x10 0x9"}, {"ovn_underlay_up": "1x19 0"}),
    "OvnNorthdLagging": ({NORTH: "1+1x20", SOUTH: "5x20"}, {NORTH: "10+10x20", SOUTH: "9+10x20"}),
    "OvnHostLagging": ({SOUTH: "5x10 6x9", CHASSIS: "5x20"}, {SOUTH: "10+10x20", CHASSIS: "9+10x20"}),
    "OvnRowsRefused": ({"ovn_daemon_refused_rows": "0x10 1x9"}, {"ovn_daemon_refused_rows": "0x18 1 1"}),
    "OvnIpsecMisconfigured": ({"ovs_ipsec_problems": "0x10 1x9"}, {"ovs_ipsec_problems": "0x18 1 1"}),
    "OvnLongLoopIterations": (
        {"ovn_daemon_long_iterations_total": "0+2x20"},
        {"ovn_daemon_long_iterations_total": "500x15 3x4"},
    ),
    "OvnSlowPathLoss": (
        {"ovs_datapath_lost_packets_total": "0+600x20"},
        {"ovs_datapath_lost_packets_total": "0x17 9000x2"},
    ),
    "OvnPortsUnguarded": ({"ovs_datapath_unguarded_ports": "0x10 2x9"}, {"ovs_datapath_unguarded_ports": "0x19 2"}),
    "OvnConntrackTableNearlyFull": tuple(
        {"ovs_conntrack_connections": f"{n}x20", "ovs_conntrack_limit": "100x20"} for n in (71, 69)
    ),
    "OvnConntrackZoneNearlyFull": tuple(
        {f"{ZONE}_connections": f"{n}x20", f"{ZONE}_limit": "100x20"} for n in (91, 89)
    ),
    "OvnCertificateExpiring": tuple(
        {"ovn_certificate_expiry_timestamp_seconds": f"{end}x20"} for end in (MONTH_S, MONTH_S + 3600)
    ),
}
"""For each alert, two sets of series with one sample a minute. After 20 minutes, the first set fires only that alert,
and the second none.
"""
MINUTES = {"OvnGatewayLeftDrained": 1500}
"""The alerts that need longer than 20 minutes."""

PRIVATE_MACHINE = """
mount -t tmpfs none /run; ip link set lo up; ip address add 192.0.2.1/32 dev lo; ip address add 192.0.2.11/32 dev lo
for project in OVS OVN; do for kind in RUN LOG DB SYSCONF; do export "${project}_${kind}DIR=/run/$project/$kind"; done; done
monitor() {
    pyovn metrics --listen=0.0.0.0 &
    prometheus --config.file=prometheus.yml --storage.tsdb.path=/run/data --web.listen-address=127.0.0.1:9090 &
}
query() { promtool query instant -o json http://127.0.0.1:9090 "$1"; }
await_alert() {
    for _ in $(seq $TRIES); do query ALERTS >alerts.json && grep -q "$1" alerts.json && break; sleep 0.5; done
}
"""  # noqa: E501

SCRAPE = """
ovn-ctl start_northd --cluster-server={server} --db-sb-cluster-local-proto=unix --db-sb-cluster-local-addr=/run/raft
ovn-ctl start_sb_relay_ovsdb --db-sb-relay-remote=unix:/run/OVN/RUN/ovnsb_db.sock
ovn-ctl join
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=host1 -days 10 -keyout /run/key.pem -out /run/cert.pem
ovs-vsctl set-ssl /run/key.pem /run/cert.pem /run/cert.pem
ovs-vsctl add-br br-ex -- set open . external_ids:ovn-bridge-mappings=physnet1:br-ex external_ids:ovn-uplink-failover=true
ovs-vsctl add-port br-ex peer -- set interface peer type=geneve options:remote_ip=192.0.2.11 bfd:enable=true
ovn-nbctl lr-add r -- lrp-add r out 02:00:00:00:09:01 10.9.0.1/24 -- --bfd lr-route-add r 0.0.0.0/0 10.9.0.2 out
ovn-nbctl --wait=sb set Logical_Router r options:chassis=none
ovs-appctl dpctl/ct-set-limits zone=7,limit=100
ovs-ctl start-ovs-ipsec --ovs-monitor-ipsec-options=--root-prefix=/run/strongswan
{guide}
monitor
await_alert firing
query '{{instance=~".+"}}' >series.json
pyovn metrics | promtool check metrics
"""  # noqa: E501

BROKEN_RELAY = """
ovn-ctl start_sb_ovsdb
ovn-sbctl init -- set-connection ptcp:6642:192.0.2.11
ovn-ctl start_sb_relay_ovsdb --db-sb-relay-remote=unix:/run/OVN/RUN/ovnsb_db.sock
{guide}
monitor
await_alert OvnRelayNotListening
mv alerts.json without_listener.json
ovn-ctl restart_sb_relay_ovsdb --db-sb-relay-remote=unix:/run/nowhere.sock
await_alert OvnReplicationStopped
mv alerts.json without_source.json
"""
"""The relay's source has already taken the address of the listener. Later the relay gets a source that is down."""


@pytest.fixture(scope="module")
def path():
    subprocess.run(["sh", ROOT / "tests/integration/system.sh", "--unpack", "prometheus"], check=True)
    if not (DEBIAN / "bin/promtool").exists():
        pytest.skip("needs Debian's package prometheus")
    return f"{Path(sys.executable).parent}:{DEBIAN}/bin:{SYSTEM_PATH}"


def rule_test(series, alerts, minutes=20):
    def labelled(name):
        metric, _, labels = name.removesuffix("}").partition("{")
        return f'{metric}{{job="ovn",instance="a",{labels}}}'

    firing = [{"labels": f'{{alertname="{alert}"}}', "value": 1} for alert in alerts]
    return {
        "interval": "1m",
        "input_series": [{"series": labelled(name), "values": values} for name, values in series.items()],
        "promql_expr_test": [
            {
                "expr": 'count by (alertname) (ALERTS{alertstate="firing"})',
                "eval_time": f"{minutes}m",
                "exp_samples": firing,
            }
        ],
    }


def assert_rule_tests_pass(path, folder, tests):
    file = folder / "test.yml"
    file.write_text(yaml.safe_dump({"rule_files": [str(RULES_FILE)], "tests": tests}))
    done = subprocess.run(
        ["promtool", "test", "rules", file], env={"PATH": path}, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("alert", RULES)
def test_each_alert_fires_for_its_fault_and_not_for_a_harmless_condition(path, tmp_path, alert):
    faulty, harmless = CASES[alert]
    minutes = MINUTES.get(alert, 20)
    assert_rule_tests_pass(path, tmp_path, [rule_test(faulty, [alert], minutes), rule_test(harmless, [], minutes)])


def test_database_restore_that_lowers_nb_cfg_fires_no_alert(path, tmp_path):
    restores = (f"1450x{minute - 1} 12+1x{20 - minute}" for minute in range(15, 21))
    assert_rule_tests_pass(
        path, tmp_path, [rule_test(dict.fromkeys((NORTH, SOUTH, CHASSIS), values), []) for values in restores]
    )


def test_host_that_keeps_its_nb_cfg_from_before_a_restore_fires_the_lagging_alert(path, tmp_path):
    series = dict.fromkeys((NORTH, SOUTH), "1450x9 12+1x10") | {CHASSIS: "1450x20"}
    assert_rule_tests_pass(path, tmp_path, [rule_test(series, ["OvnHostLagging"])])


def run_with_prometheus(path, folder, script):
    """Run a script after `PRIVATE_MACHINE`, with the guide's configuration of Prometheus."""
    (config,) = blocks(PAGE, "Set up Prometheus", language="yaml")
    (folder / "prometheus.yml").write_text(f"global: {{scrape_interval: 5s, evaluation_interval: 1s}}\n{config}")
    private = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    done = subprocess.run(
        [*private, "sh", "-ec", PRIVATE_MACHINE + script],
        cwd=folder,
        env={"PATH": path, "TRIES": str(2 * PATIENCE_S)},
        capture_output=True,
        text=True,
        timeout=5 * PATIENCE_S,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr


def test_prometheus_scrapes_real_daemons_and_alerts_on_an_expiring_certificate(path, tmp_path):
    need("unshare", "openssl", OVSDB_SERVER)
    guide = "".join(blocks(PAGE, "Set up Prometheus", "Make lag visible"))
    run_with_prometheus(path, tmp_path, SCRAPE.format(guide=guide, server=OVSDB_SERVER))
    alerts, series = (json.loads((tmp_path / f"{name}.json").read_text()) for name in ("alerts", "series"))
    firing = {
        (each["metric"]["alertname"], each["metric"].get("file"))
        for each in alerts
        if each["metric"]["alertstate"] == "firing"
    }
    assert firing == {("OvnCertificateExpiring", "/run/cert.pem")}
    used = {name for rule in RULES.values() for name in re.findall(r"\bov[ns]_\w+", rule["expr"])}
    assert used <= {each["metric"]["__name__"] for each in series}
    states = [each for each in series if each["metric"]["__name__"] in ("ovn_daemon_up", "ovn_collector_success")]
    assert {each["value"][1] for each in states} == {"1"} and len(
        {each["metric"].get("daemon") for each in states} - {None}
    ) == 8


def test_prometheus_raises_the_alerts_of_a_real_relay_without_its_listener_or_its_source(path, tmp_path):
    """The alerts are still pending here. The tests of the rules show that they fire two minutes later."""
    need("unshare")
    run_with_prometheus(path, tmp_path, BROKEN_RELAY.format(guide="".join(blocks(PAGE, "Set up Prometheus"))))

    def alerts_in(name):
        return {each["metric"]["alertname"] for each in json.loads((tmp_path / f"{name}.json").read_text())}

    assert alerts_in("without_listener") == {"OvnRelayNotListening"}
    assert "OvnReplicationStopped" in alerts_in("without_source")


def test_metrics_unit_serves_metrics_after_a_reboot(machine):
    machine.join()
    machine.sh(blocks(PAGE, "Serve the metrics")[0])
    machine.reboot()
    fetch = 'busybox wget -q -O - --header "Host: $(uname -n):8643" http://127.0.0.1:8643/metrics'
    machine.until(f"{fetch} | grep -x 'ovn_controller_connected 1'")
