"""The guides to ACLs, DHCP, DNS, gateways and health checks, in the lab. Packets confirm what the pages say."""

import re

from pyovn.lab import Network, load
from pyovn.lab.prompt import Prompt
from pyovn.lab.topology_file import SMALL, read
from tests.docs.pages import ROOT, blocks, prose, sections
from tests.docs.reader import Reader, on_own_machine
from tests.docs.steps import play, steps

ACLS = "docs/guides/acls.md"
DHCP = "docs/guides/provider-network.md"
GATEWAYS = "docs/guides/gateways.md"
HEALTH_CHECKS = "docs/guides/health-checks.md"


def type_in(prompt, block):
    """Type a block's lines at the lab's prompt as the guide says; returns their exit statuses."""
    return {prompt.run(f"node1 {line}").status for line in block.splitlines()}


def check_in_ci(prompt, directory):
    export, job = blocks(ACLS, "Check in CI")
    assert type_in(prompt, export) == {0}
    copies = re.findall("`(copy .*?)`", prose(ROOT / ACLS))
    assert {prompt.run(line).status for line in copies} == {0}
    return on_own_machine(directory, job)


def test_acl_guide_can_be_typed_into_the_lab_and_its_check_notices_a_hole(tmp_path):
    net = load(SMALL)
    prompt = Prompt(net, read(SMALL), lambda name, data: (tmp_path / name).write_bytes(data))
    vm1, db1, db2 = (net.vms[name] for name in ("vm1", "db1", "db2"))
    for vm, port in ((db2, 22), (db2, 5432), (vm1, 80)):
        vm.serve(port)
    (harmful,) = steps(ACLS, "Refuse a harmful change")
    for step in steps(ACLS):
        outcomes = [prompt.run(f"node1 {line}") for line in step.command.splitlines()]
        assert {outcome.status for outcome in outcomes} == {int(step == harmful)}, step
        step.check("".join(outcome.out + outcome.err for outcome in outcomes))
    checked = check_in_ci(prompt, tmp_path)
    assert checked.returncode == 0, checked
    assert vm1.request(db2, 5432) and db2.request(vm1, 80)
    assert not vm1.request(db2, 22) and not db1.request(db2, 5432)

    net.must("node1", harmful.command.replace("--check=policy.txt", ""))
    assert vm1.request(db2, 22)
    checked = check_in_ci(prompt, tmp_path)
    assert checked.returncode == 1 and "all except tcp/5432" in checked.stdout, checked


def test_dhcp_guide_gives_a_vm_of_the_tutorial_its_address_and_names(tmp_path):
    net = Network()
    net.node("host1", "192.0.2.1", central=True)
    net.overlay()
    tutorial = "docs/tutorials/getting-started.md"
    first_vms = blocks(tutorial, "Connect two VMs")
    third_port = blocks(tutorial, "Add a second host")[0]
    for block in (*first_vms, third_port, *blocks(tutorial, "Add a load balancer")):
        net.must("host1", f"set -e\n{block}")

    play(Reader(net, tmp_path), DHCP, "Serve addresses by DHCP", "Serve names by DNS")
    assert "10.0.0.2/24" in net.must("host1", "ip -n vm2 address")


def test_guide_to_gateways_ends_with_a_working_router_and_no_problem(tmp_path):
    (topology,) = (code for _, language, code in sections(GATEWAYS) if language == "toml")
    net = load(topology)
    play(Reader(net, tmp_path), GATEWAYS)
    assert net.vms["vm1"].ping("172.16.0.1")
    assert "Chassis" not in net.must("compute", "pyovn problems")


def test_guide_to_health_checks_keeps_connections_away_from_a_dead_host(tmp_path):
    (topology,) = (code for _, language, code in sections(HEALTH_CHECKS) if language == "toml")
    net = load(topology)
    play(Reader(net, tmp_path), HEALTH_CHECKS)
    assert all(net.sh("client", "curl 10.9.0.1").status == 0 for _ in range(8))
    assert "because its host node3 is dead" in net.must("node1", "cat /var/log/ovn/ovn-northd.log")
