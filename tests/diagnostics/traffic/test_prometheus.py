"""The guide's queries on Debian's Prometheus, which scrapes the exporter of a host with real daemons."""

import json
import subprocess
import sys
from shlex import quote

import pytest

from pyovn.lab import topology_file
from pyovn.lab.real.real_network import RealNetwork
from tests.diagnostics.traffic.network import ping
from tests.docs.pages import ROOT, blocks
from tests.docs.steps import play
from tests.integration import needs
from tests.integration.needs import NAMESPACES
from tests.runtime.processes import PYOVN
from tests.waiting import eventually

PAGE = "docs/guides/monitoring.md"
PROMETHEUS, PROMTOOL = (needs.DEBIAN / "bin" / name for name in ("prometheus", "promtool"))
TOPOLOGY = """
hosts: 1
switch:
  shop: {subnet: 10.0.1.0/24, vms: [vm1]}
  lab: {subnet: 10.0.2.0/24, vms: [vm2]}
router:
  r1: {switches: [shop], outside: 172.16.0.10/24}
  r2: {switches: [lab], outside: 172.16.0.11/24}
"""
ROWS = """
set Logical_Switch_Port vm1 'external_ids:"neutron:project_id"=shop' 'external_ids:"neutron:port_name"=www'
set Logical_Switch_Port vm2 'external_ids:"neutron:project_id"=lab'
set Logical_Switch_Port shop-r1 'external_ids:"neutron:project_id"=shop'
set Logical_Switch_Port lab-r2 'external_ids:"neutron:project_id"=lab'
lr-nat-add r1 dnat_and_snat 172.16.0.20 10.0.1.2
lsp-set-port-security vm1 "$(ovn-nbctl lsp-get-addresses vm1)"
lb-add web 10.0.9.9:80 10.0.1.2:80 -- ls-lb-add shop web
--name=used acl-add shop from-lport 1 'inport == "vm1" && ip' allow-related
--name=unused acl-add shop from-lport 2 'udp.dst == 9' drop
"""
CONFIG = {
    "global": {"scrape_interval": "5s"},
    "scrape_configs": [{"job_name": "ovn", "static_configs": [{"targets": ["127.0.0.1:8643"]}]}],
}


@pytest.mark.integration
@pytest.mark.long
def test_guides_queries_find_the_busy_tenant_and_the_unused_acl():
    needs.need("unshare", "nsenter")
    subprocess.run(["sh", ROOT / "tests/integration/system.sh", "--unpack", "prometheus"], check=True)
    if not PROMTOOL.exists():
        pytest.skip("needs Debian's package prometheus")
    command = [*NAMESPACES, sys.executable, "-m", __name__]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 0, done.stderr


def main():
    net = RealNetwork(uses_own=True)
    topology_file.build(topology_file.read(TOPOLOGY), net)
    for line in ROWS.strip().splitlines():
        net.must("node1", f"ovn-nbctl --wait=hv {line}")
    play(lambda step: net.must("node1", step.command), PAGE, "Export the counters")
    net.must("node1", f"{PYOVN} metrics --traffic | {PROMTOOL} check metrics")

    net.must("node1", f"echo {quote(json.dumps(CONFIG))} >/run/prometheus.yml")
    options = "--config.file=/run/prometheus.yml --storage.tsdb.path=/run/data --web.listen-address=127.0.0.1:9090"
    for program in (f"{PYOVN} metrics --traffic --port=8643", f"{PROMETHEUS} {options}"):
        net.must("node1", f"{program} >/dev/null 2>&1 &")

    def query(text):
        """The labels and the value of each result."""
        outcome = net.sh("node1", f"{PROMTOOL} query instant -o json http://127.0.0.1:9090 {quote(text)}")
        return [(each["metric"], float(each["value"][1])) for each in json.loads(outcome.out or "[]")]

    eventually(lambda: query("ovn_acl_packets_total"))
    net.must("vm2", "ping -c 1 172.16.0.1")
    net.must("vm1", ping("172.16.0.1"))
    eventually(lambda: query('ovn_floating_ip_bytes_total{direction="out"} == 3 * 1042'))

    uplink, of_vms, floating_ips, unused = map(query, blocks(PAGE, "Queries", language="promql"))
    assert [labels["tenant"] for labels, value in uplink if value] == ["shop", "lab"], uplink
    sent = {labels["tenant"]: value for labels, value in of_vms if labels["direction"] == "out"}
    assert sent["shop"] >= 3 * 1042 and 0 < sent["lab"] < sent["shop"], sent
    assert [labels for labels, value in floating_ips if value] == [{"address": "172.16.0.20", "name": "www"}]
    ident = net.must("node1", "ovn-nbctl --bare --columns=_uuid find ACL name=unused")[:8]
    assert unused == [({"acl": ident}, 0)], unused


if __name__ == "__main__":
    main()
